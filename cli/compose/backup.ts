import {
  type ListedProjectBackup,
  oldDumpText,
  type ProjectData,
  type ProjectVolume,
} from "../../src/model/answers/project-data.ts";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { composeCommand, exactTime } from "../../src/model/text/compose-commands.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { agoText, backedUpText, dateText } from "../format/backup-times.ts";
import { formatTable } from "../format/table.ts";
import { unsavedLines } from "../format/unsaved.ts";
import { type ProjectFlags, projectName } from "./open.ts";

export interface BackupFlags extends WaitFlags {
  readonly list?: boolean;
}

/** Another backup, a release or a change of the leader may come between. */
const ATTEMPTS_MAX = 3;
/** A release waits for this poll. */
const POLL_MS = 50;
/** How long new code waits for a backup without which it may start. */
const PATIENCE = "30s";
const NOT_ONE_MOMENT =
  "The volumes are not from one moment: a host was slow or down, or a label has turned a pause off";

/** `swarmd compose backup`. */
export async function backup(
  context: CliContext,
  project: ProjectFlags,
  flags: BackupFlags,
): Promise<void> {
  const name = await projectName(context, project);
  if (flags.list === true) return listBackups(context, name);
  const afterwards =
    "A backup that has begun continues in the background. See: swarmd compose backup --list";
  const data = await backUp(context, name, ({ state }) => state === "ended", {
    ...flags,
    afterwards,
  });
  const { volumes } = data;
  for (const volume of volumes)
    if (volume.failure === "") context.out(`${volume.name}: ${backedUpText(volume)}\n`);
  checkComplete(name, data);
  // Each host has its own time for the copy, and only the latest one selects them all.
  const times = volumes.flatMap(({ copy }) => copy?.atMs ?? []);
  if (times.length === volumes.length) {
    const at = exactTime(Math.ceil(Math.max(...times)));
    context.out(`To export from this backup: swarmd volume export VOLUME --at ${at}\n`);
  }
  if (!isOneMoment(volumes)) return context.warn(NOT_ONE_MOMENT);
  context.out(`${name} is backed up, as it was at ${timeOf(volumes)}.\n`);
}

/** Lets the hosts copy what they can without a pause. `afterBackup` continues from there. */
export async function prepareBackup(context: CliContext, name: string): Promise<void> {
  const input = { params: { name }, query: { prepare: true } };
  try {
    await context.client().own("POST /swarmd/v1/stacks/{name}/backups", input);
  } catch (error) {
    context.warn(`The backup begins after the images are sent: ${faultText(error)}`);
  }
}

interface BackupWait extends WaitFlags {
  readonly afterwards: string;
  readonly hint?: string;
  /** A backup that was prepared will do. The caller must check that it has a moment. */
  readonly claim?: boolean;
}

/** Requests a backup, and waits until each of its volumes passes the test. */
async function backUp(
  context: CliContext,
  name: string,
  isEnough: (volume: ProjectVolume) => boolean,
  { afterwards, timeout, hint = "", claim = false }: BackupWait,
): Promise<ProjectData> {
  const params = { name };
  let isRequested = false;
  return follow(context, { afterwards, timeout, everyMs: POLL_MS }, async () => {
    if (!isRequested)
      await context
        .client()
        .own("POST /swarmd/v1/stacks/{name}/backups", { params, query: { claim } });
    isRequested = true;
    const data = await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params });
    const open = data.volumes.filter(volume => !isEnough(volume));
    if (open.length === 0) return data;
    return new Pending(
      open.some(({ state }) => state === "waiting")
        ? `an earlier backup, a check or a move of the volumes of ${name} must end${hint}`
        : `the backup of ${open.map(volume => volume.name).join(", ")} must end${hint}`,
    );
  });
}

function failureLines(volumes: readonly ProjectVolume[]): readonly string[] {
  return volumes.flatMap(({ name, failure }) => (failure === "" ? [] : `${name}: ${failure}`));
}

/** Throws unless the backup has all data of the project that needs one. */
function checkComplete(name: string, data: ProjectData): void {
  const lines = [
    ...failureLines(data.volumes),
    ...unsavedLines(data.unsaved),
    ...data.oldDumps.map(service => `${oldDumpText(service)}. Start it, and back up again`),
  ];
  if (lines.length > 0) throw new CliError(lines.join("\n"));
  if (data.volumes.length === 0)
    throw new CliError(`${name} has no volume that is backed up any more`);
}

/** Null unless the copies are of one backup. */
function momentOf(volumes: readonly ProjectVolume[]): number | null {
  const [moment = null, ...others] = new Set(volumes.map(({ copy }) => copy?.moment));
  return others.length === 0 ? moment : null;
}

function isOneMoment(volumes: readonly ProjectVolume[]): boolean {
  return momentOf(volumes) !== null && volumes.every(({ copy }) => copy?.isTogether);
}

function timeOf(volumes: readonly ProjectVolume[]): string {
  return dateText(Math.min(...volumes.flatMap(({ copy }) => copy?.atMs ?? [])));
}

/**
 * Returns the moment of a new backup once the hosts have their copies. Null if another came between, and 0
 * if nothing can be backed up.
 */
async function copyData(
  context: CliContext,
  name: string,
  timeout: string | undefined,
  hint: string,
): Promise<number | null> {
  const isCopied = ({ state, copy }: ProjectVolume): boolean =>
    state === "ended" || (state === "running" && copy !== null);
  const data = await backUp(context, name, isCopied, {
    timeout,
    hint,
    afterwards: "",
    claim: true,
  });
  const { volumes, unsaved, oldDumps } = data;
  for (const service of oldDumps) context.warn(`warning: ${oldDumpText(service)}`);
  // A directory that has had backups fails like a volume. Data that never had one does not stop releases.
  const lapsed = unsaved.filter(({ hadBackups }) => hadBackups);
  const failures = [...failureLines(volumes), ...unsavedLines(lapsed)];
  if (failures.length > 0) throw new CliError(failures.join("\n"));
  for (const line of unsavedLines(unsaved)) context.warn(line);
  if (volumes.length === 0) return 0;
  const moment = momentOf(volumes);
  if (moment === null) return null;
  context.out(
    `Saved the data of ${timeOf(volumes)}, for ${composeCommand(name, "rollback --data")}\n`,
  );
  if (!isOneMoment(volumes)) context.warn(NOT_ONE_MOMENT);
  return moment;
}

/**
 * Backs up the project, and calls `deploy` with that moment. If the backup is not needed, and fails or
 * is slow, `deploy` gets 0.
 */
export async function afterBackup<T>(
  context: CliContext,
  name: string,
  { timeout, isNeeded }: WaitFlags & { readonly isNeeded: boolean },
  deploy: (moment: number) => Promise<T>,
): Promise<T> {
  const giveUp = (reason: string): number => {
    if (isNeeded || context.interrupt.aborted) {
      const advice = isNeeded ? ". To deploy without a backup, add --no-backup" : "";
      throw new CliError(
        `the backup before the release has failed:\n${reason}\nNo service was changed${advice}`,
      );
    }
    context.warn(`warning: the new code starts without a backup of this moment: ${reason}`);
    return 0;
  };
  const [limit, hint] = isNeeded ? [timeout, " (--no-backup does not wait)"] : [PATIENCE, ""];
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const moment = await copyData(context, name, limit, hint).catch((error: unknown) =>
      giveUp(faultText(error)),
    );
    try {
      if (moment !== null) return await deploy(moment);
    } catch (error) {
      if (!isRefusal(error, "backup-outdated")) throw error;
    }
  }
  return deploy(giveUp(`it was interrupted ${ATTEMPTS_MAX} times`));
}

/** A release does not wait for the upload of its backup, which may fail meanwhile. */
export async function warnOfLostBackup(
  context: CliContext,
  name: string,
  { release, moment }: { readonly release: number; readonly moment: number },
  isNew: (volume: string) => boolean = () => false,
): Promise<void> {
  const what = `The backup before release ${release}`;
  const params = { name };
  try {
    const data = await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params });
    const volumes = data.volumes.filter(volume => !isNew(volume.name));

    const isHeld = ({ unsentAtMs }: ProjectVolume): boolean => unsentAtMs !== undefined;
    if (
      volumes.every(
        volume => isHeld(volume) || (volume.copy?.moment === moment && volume.failure === ""),
      )
    ) {
      const [failure] = failureLines(volumes);
      if (failure) context.warn(`${what} stays on its hosts until the bucket takes it: ${failure}`);
      else if (volumes.some(isHeld)) context.out(`${what} is still being uploaded\n`);
      return;
    }
    const all = await context.client().own("GET /swarmd/v1/stacks/{name}/backups", { params });
    if (all.some(({ precedes, lacks }) => precedes === release && lacks.length === 0)) return;
    context.warn(
      `${what} has not reached the bucket, so swarmd compose rollback --data cannot undo it`,
    );
  } catch (error) {
    context.warn(`${what} may not have reached the bucket: ${faultText(error)}`);
  }
}

function noteOf({ precedes, lacks, isOneMoment: isOne }: ListedProjectBackup): string {
  const notes = [
    precedes > 0 && `before release ${precedes}`,
    !isOne && "not one moment",
    lacks.length > 0 && `lacks ${lacks.join(", ")}`,
  ];
  return notes.filter(Boolean).join("; ");
}

async function listBackups(context: CliContext, name: string): Promise<void> {
  const all = await context
    .client()
    .own("GET /swarmd/v1/stacks/{name}/backups", { params: { name } });
  const rows = all.map(entry => [
    dateText(entry.atMs),
    agoText(entry.atMs, context.nowMs()),
    String(entry.release || "-"),
    formatBytes(entry.bytes),
    noteOf(entry),
  ]);
  context.out(formatTable(["TIME", "AGE", "RELEASE", "SIZE", "NOTE"], rows));
}
