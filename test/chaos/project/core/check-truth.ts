import { listed } from "../../../../src/base/text.ts";
import {
  contains,
  type Finding,
  hasAction,
  overlap,
  type ProjectHistory,
  type Report,
  type Span,
  STORES,
  type Visit,
} from "./history.ts";
import type { FaultKind } from "./plan.ts";

/** The delays of problems and of their notifications, with time for a new leader. */
const STATUS_DELAY_MS = 150_000;
const MESSAGE_DELAY_MS = 210_000;
const QUIET_MS = 30_000;
const LONGEST_QUIET_MS = 30 * 60_000;
const TWO_BACKUPS_MS = 60_000;
const ABSENCES = new Set<FaultKind | undefined>([
  "kill-leader",
  "power-cut",
  "cut-off",
  "standby-off",
  "one-link",
]);

const isOfHost = (key: string): boolean => key.startsWith("host/");

/** The spans in which all of these visits have failed. */
function outagesOf(visits: readonly Visit[]): readonly Span[] {
  const outages = new Map<number, Span>();
  let sinceMs: number | null = null;
  for (const { error, startMs } of visits) {
    sinceMs = error === "" ? null : (sinceMs ?? startMs);
    if (sinceMs !== null) outages.set(sinceMs, { startMs: sinceMs, endMs: startMs });
  }
  return [...outages.values()];
}

/** When the reports first named no problem, from `delayMs` into the outage. */
function silenceIn(outage: Span, reports: readonly Report[], delayMs: number): number | null {
  const due = { startMs: outage.startMs + delayMs, endMs: outage.endMs };
  if (due.startMs > due.endMs) return null;
  if (!reports.findLast(({ atMs }) => atMs <= due.startMs)?.problems.length) return due.startMs;
  // `status` sees a recovery a little before a visitor does.
  const certain = { ...due, endMs: due.endMs - QUIET_MS };
  return (
    reports.find(({ atMs, problems }) => contains(certain, atMs) && problems.length === 0)?.atMs ??
    null
  );
}

function silences({ rounds, visits, statuses, messages }: ProjectHistory): readonly Finding[] {
  const intended = rounds.filter(
    round => hasAction(round, "down-up") || hasAction(round, "restore-stopped"),
  );
  const sources = [
    ["status", statuses, STATUS_DELAY_MS],
    ["the receiver", messages, MESSAGE_DELAY_MS],
  ] as const;
  return [...STORES, "page"].flatMap(name =>
    outagesOf(visits.filter(({ target }) => target === name))
      .filter(outage => !intended.some(round => overlap(round, outage)))
      .flatMap(outage =>
        sources.flatMap(([who, reports, delayMs]) => {
          const atMs = silenceIn(outage, reports, delayMs);
          return atMs === null
            ? []
            : { atMs, text: `visits of ${name} fail, and ${who} names no problem` };
        }),
      ),
  );
}

function falseAlarms({ rounds }: ProjectHistory): readonly Finding[] {
  const jumps = rounds.filter(({ fault }) => fault?.kind === "clock-jump");
  return rounds.flatMap(round => {
    const { fault, commands, before, after, startMs, endMs } = round;
    const isUndisturbed = fault === null && !hasAction(round, "replace-host");
    const isWell = isUndisturbed && after.isWorking && commands.every(({ code }) => code === 0);
    // A backup that began under a wrong clock has that time, and looks old until the next has ended.
    const isMisdated = jumps.some(
      jump => jump.endMs < endMs && endMs < jump.endMs + TWO_BACKUPS_MS,
    );
    // A project's backups wait for a move of one of its volumes, so after a long one two are really missing.
    const hasWaited = hasAction(round, "drain", "move") && endMs - startMs > TWO_BACKUPS_MS;
    const mayBeLate = isMisdated || hasWaited;
    const named = after.problems.filter(key => !(mayBeLate && key.startsWith("backup/")));
    if (!isWell || before.problems.length > 0 || named.length === 0) return [];
    return { atMs: endMs, text: `all is well, but status names ${listed(named)}` };
  });
}

/** The rounds in which a host was away so briefly that no sample of `status` has seen it. */
function unseenAbsences({ rounds, statuses }: ProjectHistory): readonly Span[] {
  const seen = statuses.filter(({ problems }) => problems.some(isOfHost));
  return rounds
    .filter(round => hasAction(round, "replace-host") || ABSENCES.has(round.fault?.kind))
    .filter(round => !seen.some(({ atMs }) => contains(round, atMs)));
}

/** While its alarm is open, each restart of a service counts as a return. `status` shows none of them. */
function unseenRestarts({ rounds, messages }: ProjectHistory, key: string): readonly Span[] {
  const sentMs = messages.find(({ problems }) => problems.includes(key))?.atMs ?? 0;
  return rounds
    .flatMap(({ commands, faulty }): readonly Span[] => (faulty ? [...commands, faulty] : commands))
    .filter(({ endMs }) => key.startsWith("tasks/") && endMs > sentMs);
}

/** The end of a problem is sent later each time that it has come back. The samples may have missed one. */
function staleAlarms(history: ProjectHistory): readonly Finding[] {
  const { statuses, messages, ending } = history;
  if (ending === null) return [];
  return (messages.at(-1)?.problems ?? []).flatMap(key => {
    const has = (report?: Report): boolean => report?.problems.includes(key) === true;
    const unseen = isOfHost(key) ? unseenAbsences(history) : unseenRestarts(history, key);
    const seen = statuses.filter((one, i) => has(one) && !has(statuses[i - 1]));
    const times = seen.length + unseen.length;
    const seenMs = statuses.findLast(one => one.problems.length > 0)?.atMs ?? 0;
    const lastMs = unseen.reduce((latestMs, { endMs }) => Math.max(latestMs, endMs), seenMs);
    const dueMs = lastMs + Math.min(QUIET_MS * 2 ** times, LONGEST_QUIET_MS) + QUIET_MS;
    return ending.atMs <= dueMs
      ? []
      : { atMs: dueMs, text: `the receiver has not learned that ${key} is over` };
  });
}

export function checkTruth(history: ProjectHistory): readonly Finding[] {
  return [...silences(history), ...falseAlarms(history), ...staleAlarms(history)];
}

export function checkRest({ ending }: ProjectHistory): readonly Finding[] {
  if (ending === null) return [];
  const { atMs, isWorking, problems, leftovers } = ending;
  return [
    ...(isWorking ? [] : ["the advice of status has not made the site work"]),
    ...problems.map(key => `the advice of status has not ended ${key}`),
    ...leftovers.map(text => `left over: ${text}`),
  ].map(text => ({ atMs, text }));
}
