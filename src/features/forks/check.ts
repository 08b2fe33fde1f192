import { sleep } from "../../base/clock.ts";
import { startDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError } from "../../base/errors.ts";
import { listed, shortened } from "../../base/text.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import { againIfStale } from "../../control/context.ts";
import type { LogSource } from "../../control/ports.ts";
import type { StartResult } from "../../model/state/bucket-rows.ts";
import { patchOf } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { Service } from "../../model/state/rows.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { bucketOf } from "../../model/volumes/backups.ts";
import { onChanges } from "../../state/on-changes.ts";
import { dueStart, recordStart } from "../backups/core/start-checks.ts";
import { awaitOutcome, type WatchDeps } from "./check-watch.ts";
import { leftOutNotes, unlessOfHost } from "./core/check-faults.ts";
import { startFork } from "./create.ts";
import type { ForkDeps } from "./duty.ts";
import { refusedLookups } from "./refused-lookups.ts";

/**
 * The leader's duty behind `swarmd bucket check --start`: it starts one project after the other from the
 * bucket, in a temporary fork, and records the result. A new leader continues with the fork that it finds.
 */

export interface CheckDeps extends WatchDeps, Pick<ForkDeps, "ids"> {
  readonly logs: LogSource;
}

const RECHECK_MS = MS_PER_MINUTE;
/** Nodes need this long to connect to a new leader, and a plan without them would be refused. */
const SESSIONS_MS = 15 * MS_PER_S;
/** How long the next check waits for the room that the last fork takes. */
const REMOVAL_MS = 5 * MS_PER_MINUTE;
const LOG_MS = 10 * MS_PER_S;
/** The results of all projects share one row, so each is small. */
const LOG_LINES = 15;
const LINE_CHARS = 200;
const TEXT_CHARS = 600;
/** With its suffix, a fork's name leaves room for those of its services. */
const PREFIX_CHARS = 20;

/** Runs on the leader, until the signal aborts. */
export function runStartChecks(deps: CheckDeps, signal: AbortSignal): Promise<void> {
  const { store, clock } = deps;
  const { view } = store;
  const connectedMs = clock.monoMs() + SESSIONS_MS;
  const step = async (): Promise<number | null> => {
    const forks = view
      .table("forks")
      .unordered()
      .filter(({ purpose }) => purpose === "check");
    const open = forks.find(({ state }) => state !== "removing");
    const project = open?.of ?? dueStart(view, clock.nowMs());
    if (project === undefined) return bucketOf(view)?.startsWeekly ? RECHECK_MS : null;
    if (clock.monoMs() < connectedMs) await sleep(clock, connectedMs - clock.monoMs(), signal);
    else if (open !== undefined) await finish(deps, open, signal);
    else if (forks.some(({ updatedAtMs }) => Math.abs(clock.nowMs() - updatedAtMs) < REMOVAL_MS))
      return RECHECK_MS;
    else await begin(deps, project, signal);
    return 0;
  };
  const failure = "cannot start a project from its backup";
  return onChanges({ tables: ["bucket", "forks"], failure, step }, deps, signal);
}

/** Creates the project's fork, or records why it cannot have one. */
async function begin(deps: CheckDeps, project: string, signal: AbortSignal): Promise<void> {
  const { store, clock, ids } = deps;
  const id = ids.newId();
  const prefix = project.slice(0, PREFIX_CHARS).replace(/[^a-z0-9]/g, "-");
  const args = { name: `${prefix}-check-${id.slice(0, 4)}`, id, request: { Of: project } };
  try {
    await startFork(deps.context("the check of backups", signal), { ...args, isCheck: true });
  } catch (error) {
    // The fork may exist after such an error.
    if (signal.aborted || isSwarmError(error, "unknown_outcome")) throw error;
    const result: StartResult = {
      verdict: "unproven",
      atMs: clock.nowMs(),
      durationMs: 0,
      backupAtMs: 0,
      text: shortened(errorMessage(error), TEXT_CHARS),
      notes: [],
      log: [],
    };
    const bucket = bucketOf(store.view);
    if (bucket) await store.submit([recordStart(store.view, bucket, project, result)], signal);
  }
}

/** Records the fork's outcome, and has it removed in the same transaction. */
async function finish(deps: CheckDeps, fork: Fork, signal: AbortSignal): Promise<void> {
  const { store, clock, carrier } = deps;
  const { view } = store;
  const bucketSinceMs = bucketOf(view)?.createdAtMs;
  const outcome = await awaitOutcome(deps, fork, signal);
  const { verdict, text, service, notes = [] } = unlessOfHost(view, fork, outcome);
  const atMs = clock.nowMs();
  const refused = verdict === "proven" ? [] : await refusedLookups(carrier, view, fork, signal);
  const result: StartResult = {
    verdict,
    atMs,
    durationMs: Math.max(0, atMs - fork.createdAtMs),
    backupAtMs: fork.dataAtMs,
    text: shortened(text, TEXT_CHARS),
    notes: [
      ...notes,
      ...leftOutNotes(view, fork),
      ...(refused.length > 0 ? [`The fork's seal refused to look up ${listed(refused)}`] : []),
    ].map(note => shortened(note, TEXT_CHARS)),
    log: service ? await endOfLog(deps, service, signal) : [],
  };
  await againIfStale(async () => {
    const [bucket, present] = [bucketOf(view), view.table("forks").get(fork.id)];
    const isSameBucket = bucket !== undefined && bucket.createdAtMs === bucketSinceMs;
    const changes = [
      ...(isSameBucket ? [recordStart(view, bucket, fork.of, result)] : []),
      ...(present ? [patchOf("forks", present, { state: "removing", message: "" })] : []),
    ];
    if (changes.length > 0) await store.submit(changes, signal);
  });
}

/** The last lines of the service's newest task that has ended, or else of its newest one. */
async function endOfLog(
  { store, clock, logs }: CheckDeps,
  { id }: Service,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const tasks = store.view
    .tasksOfService(id)
    .filter(({ status }) => status.containerId !== "")
    .toSorted(compareByAge);
  const task = tasks.findLast(({ status }) => isTerminal(status.state)) ?? tasks.at(-1);
  if (task === undefined) return [];
  using deadline = startDeadline(clock, "the log", LOG_MS, signal);
  const options = { stdout: true, stderr: true, follow: false, tail: LOG_LINES, sinceMs: 0 };
  const request = { serviceIds: [], taskIds: [task.id], options };
  const lines: string[] = [];
  try {
    for await (const batch of logs.subscribe(request, deadline.signal)) {
      for (const { data } of batch)
        lines.push(new TextDecoder().decode(data).trimEnd().replaceAll("\t", " "));
    }
  } catch (error) {
    signal.throwIfAborted();
    lines.push(`(the log is incomplete: ${errorMessage(error)})`);
  }
  return lines
    .filter(line => line !== "")
    .slice(-LOG_LINES)
    .map(line => shortened(line, LINE_CHARS));
}
