import { TaskGroup } from "../../base/async.ts";
import { sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import { againIfStale, type OperationContext } from "../../control/context.ts";
import { forkRequest } from "../../model/forks/rename.ts";
import { type Change, patchOf } from "../../model/state/change.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { releasesOf } from "../../model/state/releases.ts";
import { onChanges } from "../../state/on-changes.ts";
import { deployProject } from "../releases/ops/deploy.ts";
import { clearObjects } from "./clear.ts";
import { copyData } from "./copy-data.ts";
import { type CopyDeps, removeData } from "./copy-removal.ts";
import { isDoneJob, requestOf, sourceOf } from "./core/source.ts";
import { whyOutOfReach } from "./refusals.ts";

/** The leader's duty that carries each fork through its states. A new leader repeats the present step. */

const RETRY_MS = 2 * MS_PER_S;
/** How long a copy waits for a node without a session, as after a change of the leader. */
const PATIENCE_MS = MS_PER_MINUTE;

export interface ForkDeps extends CopyDeps {
  /** The context for operations in the name of the user `by`, without limits on their rights. */
  readonly context: (by: string, signal: AbortSignal) => OperationContext;
}

/** The work on one fork. */
interface Run {
  readonly goal: string;
  readonly stop: () => void;
}

/** Changes when a user wants something else of the fork, so that the work in progress must end. */
function goalOf(fork: Fork | undefined): string {
  return `${fork?.requestId} ${fork?.state === "removing"}`;
}

function hasWork({ state, awaitsRelease }: Fork): boolean {
  return state === "started" ? awaitsRelease === true : state !== "failed" && state !== "removed";
}

/** Runs on the leader, until the signal aborts. */
export async function runForks(deps: ForkDeps, signal: AbortSignal): Promise<void> {
  const { store, clock } = deps;
  const group = new TaskGroup(signal);
  const runs = new Map<string, Run>();
  let wake = (): void => undefined;
  const start = (fork: Fork): void =>
    group.start("fork", async leading => {
      using ended = new LinkedController(leading);
      runs.set(fork.id, { goal: goalOf(fork), stop: () => ended.abort() });
      try {
        await carry(deps, fork, ended.signal);
      } catch (error) {
        if (!ended.signal.aborted) {
          deps.logger.warn("cannot record the state of a fork", { error: errorMessage(error) });
          await sleep(clock, RETRY_MS, leading);
        }
      }
      runs.delete(fork.id);
      wake();
    });
  const step = async (inner: AbortSignal): Promise<number | null> => {
    const forks = store.view.table("forks");
    for (const [id, run] of runs) if (run.goal !== goalOf(forks.get(id))) run.stop();
    for (const fork of forks.unordered()) if (hasWork(fork) && !runs.has(fork.id)) start(fork);
    const temporary = forks
      .unordered()
      .filter(one => one.expiresAtMs > 0 && one.state !== "removing");
    for (const fork of temporary.filter(({ expiresAtMs }) => expiresAtMs <= clock.nowMs()))
      await store.submit([patchOf("forks", fork, { state: "removing", message: "" })], inner);
    // The clock of the host may jump, so the wait is short.
    return temporary.length === 0 ? null : MS_PER_MINUTE;
  };
  const onWake = (given: () => void): void => {
    wake = given;
  };
  const duty = {
    tables: ["forks"],
    failure: "cannot remove a temporary fork",
    step,
    onWake,
  } as const;
  group.start("forks", inner => onChanges(duty, deps, inner));
  await group.ended().finally(() => group.close());
}

/** Takes the steps toward the fork's goal. A copy or deployment may fail, but a removal is tried forever. */
async function carry(deps: ForkDeps, first: Fork, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  let silentSinceMs: number | null = null;
  for (;;) {
    const fork = store.view.table("forks").get(first.id);
    if (fork === undefined || goalOf(fork) !== goalOf(first) || !hasWork(fork)) return;
    try {
      await advanceFork(deps, fork, signal);
      silentSinceMs = null;
    } catch (error) {
      signal.throwIfAborted();
      const message = errorMessage(error);
      silentSinceMs ??= clock.monoMs();
      const mayPass = isPassing(error) && clock.monoMs() - silentSinceMs < PATIENCE_MS;
      if (mayPass || fork.state === "clearing" || fork.state === "removing") {
        await waitWith(deps, fork, message, signal);
      } else {
        logger.warn("a fork has failed", { fork: fork.id, error: message });
        await record(deps, fork, { state: "failed", message, awaitsRelease: false }, signal);
      }
    }
  }
}

function isPassing(error: unknown): boolean {
  return (["unavailable", "not_leader", "unknown_outcome"] as const).some(code =>
    isSwarmError(error, code),
  );
}

/** Takes the step that the fork's state asks for. */
async function advanceFork(deps: ForkDeps, fork: Fork, signal: AbortSignal): Promise<void> {
  if (fork.state === "copying") {
    const dataAtMs = await copyData(deps, fork, signal);
    return record(
      deps,
      fork,
      { state: "started", message: "", dataAtMs, awaitsRelease: true },
      signal,
    );
  }
  const ctx = deps.context(fork.by, signal);
  if (fork.state === "started") {
    if (releasesOf(ctx.view, fork.id).length === 0) await deploy(ctx, fork, deps.ids.newId());
    return record(deps, fork, { message: "", awaitsRelease: false }, signal);
  }
  if (!(await clearObjects(ctx, fork)))
    return waitWith(deps, fork, "its tasks have not stopped", signal);
  await removeData(deps, fork, signal);
  if (fork.state === "clearing")
    return record(deps, fork, { state: "copying", message: "" }, signal);
  await change(deps, fork, signal, endOf);
}

/** A lasting fork leaves its name, or a script's `down -v && up` would start production's file unsealed. */
function endOf(fork: Fork): Change {
  if (fork.purpose !== "staging")
    return { op: "delete", table: "forks", id: fork.id, ifVersion: fork.version };
  const emptied = { message: "", nodeId: "", volumes: [], allowed: [], host: "" };
  return patchOf("forks", fork, { ...emptied, state: "removed" });
}

/** Makes the fork's first release. */
async function deploy(ctx: OperationContext, fork: Fork, id: string): Promise<void> {
  const source = sourceOf(ctx.view, fork);
  const request = forkRequest(requestOf(ctx.view, source), fork);
  const withSkippedRun = (one: Change): Change =>
    one.op === "create" && one.table === "services" && isDoneJob(one.row.spec)
      ? { ...one, row: { ...one.row, skipsFirstRun: true } }
      : one;
  const { commit = "" } = source.release;
  await deployProject(
    { ...ctx, submit: changes => ctx.submit(changes.map(withSkippedRun)) },
    { name: fork.id, id, request, commit, isPlan: false, takesOver: false },
  );
}

/** Tells users what the fork waits for, and pauses before the next try. */
async function waitWith(
  deps: ForkDeps,
  fork: Fork,
  reason: string,
  signal: AbortSignal,
): Promise<void> {
  const message = whyOutOfReach(deps.store.view, fork) ?? reason;
  if (message !== fork.message) await record(deps, fork, { message }, signal);
  await sleep(deps.clock, RETRY_MS, signal);
}

function record(
  deps: ForkDeps,
  fork: Fork,
  fields: Partial<Pick<Fork, "state" | "message" | "dataAtMs" | "awaitsRelease">>,
  signal: AbortSignal,
): Promise<void> {
  return change(deps, fork, signal, present => patchOf("forks", present, fields));
}

/** Changes the row, unless a user has refreshed or removed the fork since `fork` was read. */
function change(
  { store }: ForkDeps,
  fork: Fork,
  signal: AbortSignal,
  changeOf: (present: Fork) => Change,
): Promise<void> {
  return againIfStale(async () => {
    const present = store.view.table("forks").get(fork.id);
    if (present !== undefined && goalOf(present) === goalOf(fork))
      await store.submit([changeOf(present)], signal);
  });
}
