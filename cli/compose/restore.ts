import type { ProjectRestoreView, RestoreProgress } from "../../src/model/answers/project-data.ts";
import { isRefusal } from "../../src/model/api/answer-notes.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { dateText, parseAt, whenText } from "../format/backup-times.ts";
import { localUser } from "../releases/provenance.ts";
import { waitForRelease } from "../releases/release-wait.ts";
import { type RollbackFlags, releaseNumber } from "../releases/releases.ts";
import { statusOf } from "./open.ts";

export interface UndoFlags extends RollbackFlags {
  readonly yes?: boolean;
  readonly at?: string;
}

/** Which data a command wants, as the query says it. */
type Wish = { readonly at: number } | { readonly rollback: true; readonly to: number };

const POLL_MS = 100;

/** `swarmd compose restore`. */
export function restore(context: CliContext, name: string, flags: UndoFlags): Promise<void> {
  const at = flags.at === undefined ? 0 : parseAt(flags.at, context.nowMs());
  return undo(context, name, { at }, flags);
}

/** `swarmd compose rollback --data`. */
export function rollBackWithData(
  context: CliContext,
  name: string,
  number: string | undefined,
  flags: UndoFlags,
): Promise<void> {
  return undo(context, name, { rollback: true, to: releaseNumber(name, number) }, flags);
}

async function undo(
  context: CliContext,
  name: string,
  wish: Wish,
  flags: UndoFlags,
): Promise<void> {
  const open = flags.dryRun === true ? undefined : await openRestore(context, name, wish);
  if (open !== undefined) context.out(`The restore of ${name} is already in progress\n`);
  const id = open?.id ?? (await start(context, name, wish, flags));
  if (id === "" || flags.detach === true) return;
  const done = await awaitRestore(context, name, id, flags);
  const wayBack = wayBackText(done);
  await waitForRelease(context, name, done.release, flags).catch((error: unknown) => {
    // Another deployment may have followed, which `rollback --data` would undo instead.
    const undoIt = done.isUndoable
      ? "To undo this, see the releases: swarmd compose history\n"
      : "";
    const kept = wayBackText({ ...done, isUndoable: false });
    throw new CliError(`${faultText(error)}\nThe data is restored. ${undoIt}${kept}`.trimEnd());
  });
  const { services } = await statusOf(context, name);
  const stopped = services.flatMap(one => (one.text === "stopped" ? unscoped(name, one.name) : []));
  if (stopped.length > 0)
    context.out(`Still stopped: ${stopped.join(", ")}. To start: swarmd compose start\n`);
  const what = done.returnsTo
    ? `is back at release ${done.returnsTo}, with its data`
    : "is restored";
  context.out(`${name} ${what}.\n${wayBack}${wayBack && "\n"}`);
}

/** A rollback that is repeated continues the first one, and does not undo it. */
async function openRestore(
  context: CliContext,
  name: string,
  wish: Wish,
): Promise<RestoreProgress | undefined> {
  if (!("rollback" in wish)) return undefined;
  const last = (await restoresOf(context, name)).at(-1);
  if (!last?.returnsTo || (wish.to !== 0 && wish.to !== last.returnsTo)) return undefined;
  if (last.state === "running") return last;
  const { release } = await statusOf(context, name);
  return release?.number === last.release && release.state === "deploying" ? last : undefined;
}

async function restoresOf(context: CliContext, name: string): Promise<readonly RestoreProgress[]> {
  return (await context.client().own("GET /swarmd/v1/stacks/{name}/data", { params: { name } }))
    .restores;
}

/** Shows the plan, asks, and returns the id of the restore. Empty for a dry run. */
async function start(
  context: CliContext,
  name: string,
  wish: Wish,
  flags: UndoFlags,
): Promise<string> {
  const { interruptJobs, timeout, yes = false, dryRun = false } = flags;
  const send = (query: object): Promise<ProjectRestoreView> =>
    context.client().own("POST /swarmd/v1/stacks/{name}/restore", {
      params: { name },
      query: { ...wish, interruptJobs, user: localUser(), ...query },
    });
  const first = { plan: dryRun || !yes, force: yes };
  let view: ProjectRestoreView | undefined;
  while (view === undefined) {
    view = await send(first).catch(async (error: unknown) => {
      if (!isRefusal(error, "backup-running")) throw error;
      await awaitUpload(context, name, timeout);
      return undefined;
    });
  }
  context.out(planText(name, view, context.nowMs()));
  if (dryRun || yes) return view.id;
  await confirm(context, "Continue?");
  // Only what was shown: a further backup or release may have come meanwhile.
  const shown = { lastRelease: view.lastRelease, force: view.silentHosts.length > 0 };
  return (await send("at" in wish ? { ...shown, at: view.atMs } : shown)).id;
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
  const { returnsTo, atMs, isOneMoment } = view;
  const volumes = view.volumes.map(one => {
    const time = isOneMoment ? "" : `, of ${dateText(one.atMs)}`;
    return `  ${one.name} on ${one.host}: ${formatBytes(one.bytes)}${time}`;
  });
  const lines = [
    `${name} returns to ${returnsTo ? `release ${returnsTo} and ` : ""}the data of ${whenText(atMs, nowMs)}:`,
    ...view.changes.map(line => `  ${line}`),
    ...volumes,
    ...(isOneMoment
      ? []
      : ["These volumes are not from one moment, so they may not fit each other."]),
    ...view.notes,
    `This discards all writes since ${dateText(atMs)}. The present data is kept under other names.`,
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
    const found = (await restoresOf(context, name)).find(one => one.id === id);
    if (found === undefined)
      throw new CliError(
        "the restore is no longer recorded, and may have succeeded: see swarmd compose history",
      );
    const { state, text, keptAs } = found;
    if (state === "done") return found;
    if (state === "failed")
      throw new CliError(
        `the restore has failed: ${text}\n${name} keeps its services and its data.`,
      );
    if (state === "torn") {
      const earlier =
        keptAs.length === 0 ? "" : ` Where one was replaced, its data is in ${keptAs.join(" ")}.`;
      throw new CliError(
        `the restore has failed half-way: ${text}\nThe services stay stopped, because the volumes ` +
          `may not fit each other.${earlier}\nRun this command again to restore all of them.`,
      );
    }
    progress.tell(`${name}: ${text}`);
    return new Pending(text);
  });
}

function wayBackText({ isUndoable, keptAs }: RestoreProgress): string {
  const lines = [
    isUndoable && "To undo this: swarmd compose rollback --data",
    keptAs.length > 0 &&
      `The replaced data stays until you run: swarmd volume rm ${keptAs.join(" ")}`,
  ];
  return lines.filter(Boolean).join("\n");
}
