import { type BackupRow, backupRows, NOT_IN_USE } from "../../src/model/answers/bucket-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { agoText, backedUpText, dateText, pauseText } from "../format/backup-times.ts";
import { humanDuration } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { formatTable } from "../format/table.ts";
import { unsavedLines } from "../format/unsaved.ts";
import { startChecksText } from "./start-checks.ts";

export function lastText({ last, schedule }: BackupRow, nowMs: number): string {
  if (schedule === "off") return "off";
  if (last === null) return "never";
  return `${agoText(last.atMs, nowMs)}${last.hasOldDump ? " (old dump)" : ""}`;
}

function columnsAt(nowMs: number): readonly Column<BackupRow>[] {
  const next = ({ isBusy, dueMs = null }: BackupRow): string => {
    if (isBusy || (dueMs !== null && dueMs <= nowMs)) return "now";
    return dueMs === null ? "" : `in ${humanDuration(dueMs - nowMs).toLowerCase()}`;
  };
  return [
    { name: "Name", title: "VOLUME", of: ({ name }) => name },
    { name: "Schedule", title: "SCHEDULE", of: ({ schedule = "" }) => schedule },
    { name: "Last", title: "LAST BACKUP", of: backup => lastText(backup, nowMs) },
    { name: "Size", title: "SIZE", of: ({ last }) => (last ? formatBytes(last.bytes) : "") },
    {
      name: "Pause",
      title: "PAUSE",
      of: ({ last }) => (last?.pauseMs ? pauseText(last.pauseMs) : ""),
    },
    { name: "Next", title: "NEXT", of: next },
    {
      name: "Checked",
      title: "CHECKED",
      of: ({ check, last }) =>
        check ? agoText(check.atMs, nowMs) : last && check === null ? "not yet" : "",
    },
    { name: "Problem", title: "PROBLEM", of: ({ problem = "" }) => problem },
  ];
}

/** `swarmd bucket status`. It fails if anything needs attention, so that scripts notice. */
export async function showStatus(context: CliContext, flags: ListFlags): Promise<void> {
  const bucket = await context.client().own("GET /swarmd/v1/bucket");
  const { address, backups, unsaved, startsWeekly, startChecks = [] } = bucket;
  if (address === "")
    throw new CliError("no bucket is set, so nothing is backed up: see swarmd bucket set --help");
  const isPlain = flags.format === undefined && flags.json !== true;
  const weekly = startsWeekly ? "Each compose project is started from it once a week.\n" : "";
  if (isPlain) context.out(`Bucket: ${address}\n${weekly}\n`);
  printList(context, backupRows(bucket), columnsAt(context.nowMs()), flags, ({ name }) => name);
  const starts = startChecksText(startChecks, context.nowMs());
  if (isPlain && starts !== "") context.out(`\n${starts}`);
  const faulty = [
    ...backups.filter(({ problem }) => problem !== "").map(({ name }) => name),
    ...startChecks
      .filter(({ results }) => results.some(({ verdict }) => verdict === "failed"))
      .map(({ project }) => `${project} (to try again: swarmd bucket check --start)`),
  ];
  const lines = [
    ...(faulty.length > 0 ? [`backups need attention: ${faulty.join(", ")}`] : []),
    ...unsavedLines(unsaved),
  ];
  if (lines.length > 0) throw new CliError(lines.join("\n"));
}

/** How the work on one volume has ended. */
type Outcome = { readonly done: string } | { readonly problem: string };

const OUT_OF_USE: Outcome = { problem: "it is no longer backed up" };
const OLD_DUMP: Outcome = {
  problem:
    "its service did not run, so the backup has only the previous dump. Start it, and back up again",
};

/** Tells the end of each. Throws if one has a problem. */
async function followBackups(
  context: CliContext,
  names: readonly string[],
  timeout: string | undefined,
  way: {
    readonly isOpen: (backup: BackupRow) => boolean;
    /** `backup` is undefined if the status no longer lists the volume. */
    readonly outcomeOf: (name: string, backup: BackupRow | undefined) => Promise<Outcome>;
  },
): Promise<void> {
  const open = new Set(names);
  const problems: string[] = [];
  const afterwards = "The work continues in the background. See: swarmd bucket status";
  await follow(context, { afterwards, timeout }, async () => {
    const backups = backupRows(await context.client().own("GET /swarmd/v1/bucket"));
    for (const name of open) {
      const backup = backups.find(other => other.name === name);
      if (backup !== undefined && way.isOpen(backup)) continue;
      const outcome = await way.outcomeOf(name, backup);
      open.delete(name);
      if ("problem" in outcome) problems.push(`${name}: ${outcome.problem}`);
      else context.out(`${name}: ${outcome.done}\n`);
    }
    return open.size === 0 ? null : new Pending(`the work on ${[...open].join(", ")} must end`);
  }).catch((error: unknown) => problems.push(faultText(error)));
  if (problems.length > 0) throw new CliError(problems.join("\n"));
}

/** An empty name means everything. */
export async function backUp(context: CliContext, volume: string, timeout?: string): Promise<void> {
  const { backups, unused = [] } = await context.client().own("GET /swarmd/v1/bucket");
  const names = await context.client().own("POST /swarmd/v1/bucket/backup", { query: { volume } });
  // A project that is down gets no further backups, but users run this before they give up their hosts.
  const stale = unused
    .filter(({ last }) => volume === "" && last?.hasOldDump)
    .map(({ name }) => name);
  await followBackups(context, [...names, ...stale], timeout, {
    isOpen: ({ isBusy = false }) => isBusy,
    outcomeOf: async (name, backup) => {
      if (backup?.failure) return { problem: backup.failure.message };
      if (backup?.last?.hasOldDump) return OLD_DUMP;
      const { unsentAtMs } = backups.find(before => before.name === name) ?? {};
      if (unsentAtMs !== undefined) return uploadOutcome(context, name, unsentAtMs);
      if (backup === undefined || backup.schedule === NOT_IN_USE) return OUT_OF_USE;
      return { done: backedUpText(backup) };
    },
  });
}

/** An upload leaves the status both when it succeeds and when it is given up, so only the bucket can tell. */
async function uploadOutcome(context: CliContext, name: string, atMs: number): Promise<Outcome> {
  const all = await context
    .client()
    .own("GET /swarmd/v1/bucket/volumes/{name}", { params: { name } });
  const sent = all.find(backup => backup.atMs === atMs);
  if (sent === undefined) return { problem: "its last copy has not reached the bucket" };
  return { done: backedUpText({ last: { atMs, bytes: sent.bytes, pauseMs: 0 } }) };
}

export async function checkBucket(context: CliContext): Promise<void> {
  const names = await context.client().own("POST /swarmd/v1/bucket/check");
  await followBackups(context, names, undefined, {
    isOpen: ({ isChecking = false }) => isChecking,
    outcomeOf: async (_, backup) => {
      if (backup === undefined || backup.schedule === NOT_IN_USE) return OUT_OF_USE;
      const { problem = "" } = backup.check ?? {};
      return problem === "" ? { done: "the newest backup is complete" } : { problem };
    },
  });
}

export async function listBackups(context: CliContext, name: string): Promise<void> {
  const all = await context
    .client()
    .own("GET /swarmd/v1/bucket/volumes/{name}", { params: { name } });
  const rows = all.map(({ id, atMs, bytes, isLive, isForeign }) => [
    dateText(atMs),
    agoText(atMs, context.nowMs()),
    formatBytes(bytes),
    isLive ? "no" : "yes",
    id.slice(0, 8) + (isForeign ? " (of another cluster)" : ""),
  ]);
  context.out(formatTable(["TIME", "AGE", "SIZE", "PAUSED", "SNAPSHOT"], rows));
}
