import type { ListedProjectBackup, ProjectVolume } from "../../src/model/answers/project-data.ts";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { ApiError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { agoText, backedUpText, dateText } from "../format/backup-times.ts";
import { formatTable } from "../format/table.ts";
import { type ProjectFlags, projectName } from "./open.ts";

export interface BackupFlags extends WaitFlags {
  readonly list?: boolean;
}

/** Another backup, a release or a change of the leader may come between. */
const ATTEMPTS_MAX = 3;
/** A release waits for this poll. */
const POLL_MS = 50;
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
  const afterwards = "The backup continues in the background. See: swarmd compose backup --list";
  const volumes = await backUp(context, name, ({ state }) => state === "ended", {
    ...flags,
    afterwards,
  });
  for (const one of volumes)
    if (one.failure === "") context.out(`${one.name}: ${backedUpText(one)}\n`);
  const failures = failureLines(volumes);
  if (failures.length > 0) throw new CliError(failures.join("\n"));
  if (!isOneMoment(volumes)) return context.warn(NOT_ONE_MOMENT);
  context.out(`${name} is backed up, as it was at ${timeOf(volumes)}.\n`);
}

/** Requests a backup, and waits until each of its volumes passes the test. */
async function backUp(
  context: CliContext,
  name: string,
  isEnough: (volume: ProjectVolume) => boolean,
  { afterwards, timeout }: WaitFlags & { readonly afterwards: string },
): Promise<readonly ProjectVolume[]> {
  const params = { name };
  await context.client().own("POST /swarmd/v1/stacks/{name}/backups", { params });
  return follow(context, { afterwards, timeout, everyMs: POLL_MS }, async () => {
    const { volumes } = await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params });
    if (volumes.length === 0)
      throw new CliError(`${name} has no volume that is backed up any more`);
    const open = volumes.filter(one => !isEnough(one));
    if (open.length === 0) return volumes;
    return new Pending(
      open.some(({ state }) => state === "waiting")
        ? `an earlier backup, a check or a move of the volumes of ${name} must end`
        : `the backup of ${open.map(one => one.name).join(", ")} must end`,
    );
  });
}

function failureLines(volumes: readonly ProjectVolume[]): readonly string[] {
  return volumes.flatMap(({ name, failure }) => (failure === "" ? [] : `${name}: ${failure}`));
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

/** Backs up the project, and calls `deploy` with that moment as soon as the hosts have their copies. */
export async function afterBackup<T>(
  context: CliContext,
  name: string,
  flags: WaitFlags,
  deploy: (moment: number) => Promise<T>,
): Promise<T> {
  const afterwards = "No service was changed. To deploy without a backup, add --no-backup";
  const fail = (reasons: readonly string[]): CliError =>
    new CliError(["the backup before the release has failed:", ...reasons, afterwards].join("\n"));
  const isCopied = ({ state, copy }: ProjectVolume): boolean =>
    state === "ended" || (state === "running" && copy !== null);
  for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
    const volumes = await backUp(context, name, isCopied, { ...flags, afterwards }).catch(
      (error: unknown) => {
        throw error instanceof ApiError ? fail([error.message]) : error;
      },
    );
    if (failureLines(volumes).length > 0) throw fail(failureLines(volumes));
    const moment = momentOf(volumes);
    if (moment === null) continue;
    context.out(`Saved the data of ${timeOf(volumes)}, for swarmd compose rollback --data\n`);
    if (!isOneMoment(volumes)) context.warn(NOT_ONE_MOMENT);
    try {
      return await deploy(moment);
    } catch (error) {
      if (!isRefusal(error, "backup-outdated")) throw error;
    }
  }
  throw fail([`it was interrupted ${ATTEMPTS_MAX} times`]);
}

/** A release does not wait for the upload of its backup, which may fail meanwhile. */
export async function warnOfLostBackup(
  context: CliContext,
  name: string,
  { release, moment }: { readonly release: number; readonly moment: number },
): Promise<void> {
  const what = `The backup before release ${release}`;
  const params = { name };
  try {
    const { volumes } = await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params });
    if (volumes.every(({ copy, failure }) => copy?.moment === moment && failure === "")) return;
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
  const rows = all.map(one => [
    dateText(one.atMs),
    agoText(one.atMs, context.nowMs()),
    String(one.release || "-"),
    formatBytes(one.bytes),
    noteOf(one),
  ]);
  context.out(formatTable(["TIME", "AGE", "RELEASE", "SIZE", "NOTE"], rows));
}
