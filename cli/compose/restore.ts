import { MS_PER_MINUTE } from "../../src/base/units.ts";
import type { ProjectRestoreView, RestoreProgress } from "../../src/model/answers/project-data.ts";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { runsContinuously } from "../../src/model/service/role.ts";
import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { composeCommand, undoCommand } from "../../src/model/text/compose-commands.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { dateText, parseAt, whenText, zoneText } from "../format/backup-times.ts";
import { parseTime } from "../format/typed-time.ts";
import { NO_REPORTS } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { localUser } from "../releases/provenance.ts";
import { SupersededError, waitForRelease } from "../releases/release-wait.ts";
import { type RollbackFlags, releaseNumber } from "../releases/releases.ts";
import { statusOf } from "./open.ts";

export interface UndoFlags extends RollbackFlags {
  readonly yes?: boolean;
  readonly at?: string;
  /** As `failedUp` returns it. */
  readonly failedUp?: number | null;
}

/** Which data a command wants, as the query says it. */
interface Wish {
  /** 0: the obvious data. */
  readonly at: number;
  readonly rollback?: true;
  readonly to?: number;
}

const POLL_MS = 100;

/** `swarmd compose restore`. */
export function restore(context: CliContext, name: string, flags: UndoFlags): Promise<void> {
  return undo(context, name, { at: wishedTime(context, flags) }, flags);
}

export function wishedTime(context: CliContext, { at }: Pick<UndoFlags, "at">): number {
  if (at === undefined) return 0;
  if (parseTime(at, context.nowMs()).firstMs > context.nowMs() + MS_PER_MINUTE)
    context.warn(`warning: ${at} is in the future, so it stands for the newest data`);
  return parseAt(at, context.nowMs());
}

/** `swarmd compose rollback --data`. */
export function rollBackWithData(
  context: CliContext,
  name: string,
  number: string | undefined,
  flags: UndoFlags,
): Promise<void> {
  return undo(
    context,
    name,
    { at: wishedTime(context, flags), rollback: true, to: releaseNumber(name, number) },
    flags,
  );
}

/** For `swarmd bucket restore`. Returns the project's services, which start afterwards. */
export async function restoreLostDirectories(
  context: CliContext,
  name: string,
): Promise<readonly string[]> {
  // An interrupted run may have left a restore that is under way.
  let id = (await restoresOf(context, name)).find(({ state }) => state === "running")?.id;
  if (id === undefined) {
    const query = { lostDirectories: true, interruptJobs: true, user: localUser() };
    const view = await context
      .client()
      .own("POST /swarmd/v1/stacks/{name}/restore", { params: { name }, query });
    for (const { name: directory, host, bytes, atMs } of view.volumes) {
      const when = whenText(atMs, context.nowMs());
      context.out(
        `Restoring ${directory} (${formatBytes(bytes)}) on ${host}, as it was at ${when}.\n`,
      );
    }
    id = view.id;
  }
  await awaitRestore(context, name, id, {});
  return (await statusOf(context, name)).specs.filter(runsContinuously).map(({ Name }) => Name);
}

async function undo(
  context: CliContext,
  name: string,
  wish: Wish,
  flags: UndoFlags,
): Promise<void> {
  const open = flags.dryRun === true ? undefined : await openRestore(context, name, wish);
  if (open !== undefined) context.out(`The restore of ${name} is already in progress\n`);
  if (open !== undefined && flags.interruptJobs === true)
    await context.client().own("POST /swarmd/v1/stacks/{name}/consent", {
      params: { name },
      query: { interruptJobs: true },
    });
  const waits = flags.dryRun !== true && flags.detach !== true;
  const before = waits ? await reportsBefore(context, { stack: name }) : NO_REPORTS;
  const plan = open === undefined ? await start(context, name, wish, flags) : undefined;
  if (!waits) return;
  if (plan?.isDone) {
    await waitForRelease(context, name, 0, flags);
    return;
  }
  const done = await awaitRestore(context, name, (open ?? plan)?.id ?? "", flags);
  const wayBack = wayBackLines(name, done);
  const wait = { ...flags, before, isRollback: true };
  const siteNotes = await waitForRelease(context, name, done.release, wait).catch(
    (error: unknown) => {
      if (error instanceof SupersededError) return null;
      throw new CliError([faultText(error), "The data is restored.", ...wayBack].join("\n"));
    },
  );
  if (siteNotes === null) {
    // A deployment does not undo a restore, so the project only has to work with its code.
    context.out(
      `The data of ${name} is restored. Another deployment has changed the services since.\n`,
    );
    await waitForRelease(context, name, 0, wait);
    return;
  }
  const { specs } = await statusOf(context, name);
  const stopped = specs.filter(showsStop).map(({ Name }) => Name);
  context.out(
    `${[...resultLines(name, done, { ...plan, stopped, siteNotes }), ...wayBack].join("\n")}\n`,
  );
}

function resultLines(
  name: string,
  { returnsTo }: RestoreProgress,
  {
    stopped,
    siteNotes,
    otherCode,
    staying = [],
    unseenJobs = [],
  }: Partial<ProjectRestoreView> & Readonly<Record<"stopped" | "siteNotes", readonly string[]>>,
): readonly string[] {
  const todo = (what: string, services: readonly string[], verb: string): readonly string[] => {
    const names = services.map(service => unscoped(name, service)).join(", ");
    return names === "" ? [] : [`${what}: ${names}. To start: ${composeCommand(name, verb)}`];
  };
  const what = returnsTo ? `is back at release ${returnsTo}, with its data` : "is restored";
  const except = staying.length > 0 ? `, except for ${staying.join(", ")}` : "";
  const caveats = [
    ...(otherCode
      ? [`the data still has what ${otherCode} did to it and may not fit the code`]
      : []),
    ...siteNotes,
  ];
  return [
    ...todo("Still stopped", stopped, "start"),
    `${name} ${what}${except}${caveats.length > 0 ? `, but ${caveats.join(", and ")}` : ""}.`,
    ...todo("Not yet run on this data", unseenJobs, "up"),
  ];
}

/** A rollback that is repeated continues the first one, and does not undo it. */
async function openRestore(
  context: CliContext,
  name: string,
  wish: Wish,
): Promise<RestoreProgress | undefined> {
  const last = (await restoresOf(context, name)).at(-1);
  if (last === undefined || Boolean(last.returnsTo) !== Boolean(wish.rollback)) return undefined;
  if (wish.to && wish.to !== last.returnsTo) return undefined;
  // Another time may mean other data.
  if ((wish.at > 0 || !wish.rollback) && wish.at !== Math.floor(last.atMs)) return undefined;
  if (last.state === "running") return last;
  const { release } = await statusOf(context, name);
  return release?.number === last.release && release.state === "deploying" ? last : undefined;
}

async function restoresOf(context: CliContext, name: string): Promise<readonly RestoreProgress[]> {
  return (await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params: { name } }))
    .restores;
}

/** Shows the plan, asks, and starts the restore. */
async function start(
  context: CliContext,
  name: string,
  wish: Wish,
  flags: UndoFlags,
): Promise<ProjectRestoreView> {
  const { interruptJobs, timeout, yes = false, dryRun = false } = flags;
  const send = async (more: object): Promise<ProjectRestoreView> => {
    const query = { ...wish, interruptJobs, ifOff: yes, user: localUser(), ...more };
    try {
      return await context
        .client()
        .own("POST /swarmd/v1/stacks/{name}/restore", { params: { name }, query });
    } catch (error) {
      if (!isRefusal(error, "backup-running")) throw error;
    }
    await awaitUpload(context, name, timeout);
    return send(more);
  };
  const failedUp = wish.to === 0 && wish.at === 0 ? (flags.failedUp ?? null) : null;
  const hasTime = wish.rollback === true && wish.at > 0;
  const plan = dryRun || !yes || hasTime || failedUp !== null;
  const isOwn = failedUp !== null && failedUp === (await statusOf(context, name)).release?.number;
  const view = await send({ plan, ...(isOwn && { lastRelease: failedUp }) });
  if (failedUp !== null && failedUp !== view.lastRelease) {
    const text = `the last compose up in this directory failed without making release ${view.lastRelease}`;
    const command = undoCommand(name, view.returnsTo, view.atMs);
    if (yes)
      throw new CliError(
        `${text}, so nothing was changed. To undo that release all the same:\n  ${command}`,
      );
    context.warn(`warning: ${text}`);
  }
  context.out(planText(name, view, context.nowMs()));
  if (dryRun || !plan || view.isDone) return view;
  if (!yes) await confirm(context, "Continue?");
  // Only what was shown: a further backup or release may have come meanwhile.
  const force = !yes && view.silentHosts.length > 0;
  return send({ lastRelease: view.lastRelease, at: Math.floor(view.atMs), force });
}

function awaitUpload(
  context: CliContext,
  name: string,
  timeout: string | undefined,
): Promise<void> {
  return follow(context, { afterwards: "Nothing was changed.", timeout }, async progress => {
    const { volumes } = await context
      .client()
      .own("GET /swarmd/v1/stacks/{name}/data", { params: { name } });
    if (volumes.every(({ state }) => state !== "running")) return undefined;
    progress.tell("Waiting for the upload of the backup");
    return new Pending("the backup must be uploaded");
  });
}

function planText(name: string, view: ProjectRestoreView, nowMs: number): string {
  const { returnsTo, atMs, isOneMoment, discardsSinceMs } = view;
  if (view.isDone)
    return `${name} has already returned to release ${returnsTo} and the data of ${dateText(atMs)}.\n`;
  const volumes = view.volumes.map(volume => {
    const time = isOneMoment ? "" : `, of ${dateText(volume.atMs)}`;
    return `  ${volume.name} on ${volume.host}: ${formatBytes(volume.bytes)}${time}`;
  });
  const lines = [
    `${name} returns to ${returnsTo ? `release ${returnsTo} and ` : ""}the data of ${whenText(atMs, nowMs)}:`,
    ...view.changes.map(line => `  ${line}`),
    ...volumes,
    ...(isOneMoment
      ? []
      : ["These volumes are not from one moment, so they may not fit each other."]),
    ...view.notes,
    `This discards all writes since ${dateText(discardsSinceMs)} ${zoneText(discardsSinceMs)}. ` +
      "The present data is kept under other names.",
    "All services stop while the data is replaced.",
    ...view.silentHosts.map(
      host => `Make sure that ${host} is off: it may still run some of them.`,
    ),
  ];
  return `${lines.join("\n")}\n`;
}

function awaitRestore(
  context: CliContext,
  name: string,
  id: string,
  { timeout, quiet }: UndoFlags,
): Promise<RestoreProgress> {
  const afterwards = "The restore continues without this command. See: swarmd volume moves";
  return follow(context, { afterwards, timeout, quiet, everyMs: POLL_MS }, async progress => {
    const found = (await restoresOf(context, name)).find(other => other.id === id);
    if (found === undefined)
      throw new CliError(
        "the restore is no longer recorded, and may have succeeded: see swarmd compose history",
      );
    const { state, text, keptAs } = found;
    if (state === "done") return found;
    if (found.phase === "accepted")
      throw new CliError(
        `the restore has failed half-way, and a user has accepted the data as it is: ${text}`,
      );
    if (state === "failed")
      throw new CliError(
        `the restore has failed: ${text}\n${name} keeps its services and its data.`,
      );
    if (state === "torn") {
      const earlier =
        keptAs.length === 0 ? "" : ` Where one was replaced, its data is in ${keptAs.join(" ")}.`;
      throw new CliError(
        `the restore has failed half-way: ${text}\nThe services stay stopped, because the volumes ` +
          `may not fit each other.${earlier}\nFor the command that restores all of them: swarmd status`,
      );
    }
    progress.tell(`${name}: ${text}`);
    return new Pending(text);
  });
}

function wayBackLines(name: string, { undo, keptAs }: RestoreProgress): readonly string[] {
  return [
    ...(undo ? [`To undo this: ${undoCommand(name, undo.release, undo.atMs)}`] : []),
    ...(keptAs.length > 0
      ? [`The replaced data stays until you run: swarmd volume rm ${keptAs.join(" ")}`]
      : []),
  ];
}
