import { sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { withLinked } from "../../base/linked-controller.ts";
import { type AskForImage, fetchImages } from "../../images/before-stop.ts";
import { needsOfMove } from "../../images/core/needs.ts";
import { type Change, MAX_CHANGES_PER_TRANSACTION } from "../../model/state/change.ts";
import type { Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { isRoutine, isSlowWorker } from "../../model/volumes/moves.ts";
import { failParts } from "../../model/volumes/project-restores.ts";
import { interruptedTasks } from "../../orchestrator/core/move-planner.ts";
import { runningStepsAfter } from "../../orchestrator/core/stop-order.ts";
import { commitChanges, forgetChanges } from "./core/move-end.ts";
import { checkComplete } from "./core/move-plan.ts";
import { copyInPlace, copyToTarget, download, flushSource, inRounds } from "./move-copy.ts";
import { install, overwritingOlderState, replacingPresentData } from "./move-install.ts";
import { endWait, type MoverDeps, OpenMove, type Step } from "./open-move.ts";
import { allPartsOf, PROJECT_STEPS } from "./project-steps.ts";

/**
 * The order of steps for each kind of move. Besides a `move` to another node, there are `use` (choose an
 * existing copy), `import` (a tar archive), `restore` (a backup), `failover` (to the standby), and `pool`
 * and `unpool` (into and out of the node's btrfs pool). Here, a *worker* is a service that nobody calls,
 * such as a queue worker.
 */

const RETRY_MS = 1_000;
/** Pulls are polled often, because a node reports a failed pull only to a request that is open just then. */
const PULL_POLL_MS = 100;

interface Steps {
  /** The steps while the tasks still run. A move without such steps begins in the phase `stopping`. */
  readonly copying: readonly Step[];
  readonly stopped: readonly Step[];
}

const copyIntoPool = copyInPlace(true);
const copyOutOfPool = copyInPlace(false);

function lastRound(copy: (move: OpenMove, isLast: boolean) => Promise<void>): Step {
  return move => copy(move, true);
}

const STEPS: Readonly<Record<VolumeMove["kind"], Steps>> = {
  move: {
    copying: [flushSource, inRounds(copyToTarget)],
    stopped: [install(overwritingOlderState)],
  },
  use: { copying: [], stopped: [] },
  import: { copying: [], stopped: [install(replacingPresentData)] },
  restore: { copying: [download], stopped: [install(replacingPresentData)] },
  failover: { copying: [], stopped: [install(replacingPresentData)] },
  pool: {
    copying: [flushSource, inRounds(copyIntoPool)],
    stopped: [lastRound(copyIntoPool)],
  },
  unpool: {
    copying: [flushSource, inRounds(copyOutOfPool)],
    stopped: [lastRound(copyOutOfPool)],
  },
};

/**
 * Runs one move from its current phase to its end (docs/design/volumes.md).
 *
 * @param signals - abort when the move has ended, and when the leader's term ends.
 */
export function runMove(
  { id, kind, project }: VolumeMove,
  deps: MoverDeps,
  signals: readonly AbortSignal[],
): Promise<void> {
  const { copying, stopped } = STEPS[kind];
  return withLinked(signals, async signal => {
    const move = new OpenMove(id, deps, signal);
    try {
      // `endWait` clears what an earlier leader was waiting for. The images are awaited twice, because a
      // release during the copy may change them. A move that is a part of a project's restore has steps of
      // its own.
      const live = [endWait, awaitImages, ...copying, awaitImages, finishWork, stopTasks];
      const first = move.row.phase === "copying" ? live : [];
      const steps = project ? PROJECT_STEPS : [...first, awaitStop, ...stopped, commit];
      for (const step of steps) await step(move);
    } catch (error) {
      await fail(move, errorMessage(error));
    }
  });
}

async function awaitImages(move: OpenMove): Promise<void> {
  const { jobs, deps, signal } = move;
  const { view } = deps.store;
  const ask: AskForImage = (nodeId, question) => jobs.ask(nodeId, question, signal);
  for (;;) {
    const { lack: message, isPulling } = await fetchImages(view, needsOfMove(view, move.row), ask);
    if (message === "") return endWait(move);
    if (!isPulling) throw new SwarmError("failed_precondition", message);
    if (move.row.message !== message) await move.patch({ message });
    await sleep(deps.clock, PULL_POLL_MS, signal);
  }
}

/**
 * Waits for jobs, then stops slow workers. If a job starts just before they stop, this repeats, because
 * the job may need the workers.
 */
async function finishWork(move: OpenMove): Promise<void> {
  do {
    await awaitJobs(move);
    await stopWorkers(move);
  } while (runningJob(move.deps.store.view, move.row) !== undefined);
}

/**
 * The name of a running job that the move would disturb. A job that is stopped or loses its database
 * starts over, and not every job survives that.
 */
function runningJob(view: StateView, move: VolumeMove): string | undefined {
  const tasks = interruptedTasks(view, move);
  // First look for a running job that depends on an interrupted service, then for an interrupted job.
  const [step] = tasks
    .filter(task => isServing(view, task))
    .flatMap(({ serviceId }) => view.table("services").get(serviceId) ?? [])
    .flatMap(service => runningStepsAfter(view, service));
  return step?.spec.Name ?? tasks.find(task => task.desiredState === "complete")?.serviceName;
}

async function awaitJobs(move: OpenMove): Promise<void> {
  const { view } = move.deps.store;
  const job = runningJob(view, move.row);
  if (job === undefined) return;
  await move.patch({ waitsFor: "job", message: `waits for the end of job ${job}` });
  await move.until(row => runningJob(view, row) === undefined);
}

/** Lets workers that are slow to stop finish first, while the other services still run. */
async function stopWorkers(move: OpenMove): Promise<void> {
  const { view } = move.deps.store;
  const isSlow = (task: Task): boolean => isSlowWorker(view, task);
  const tasks = interruptedTasks(view, move.row);
  const worker = tasks.find(isSlow)?.serviceName;
  // If only slow workers are interrupted, there is no other service to keep running meanwhile.
  if (worker === undefined || tasks.every(isSlow)) return;
  // `waitsFor: "workers"` is also what makes the orchestrator stop the slow workers (`stopsWorkers`).
  await move.patch({ waitsFor: "workers", message: `lets ${worker} finish its work first` });
  await move.until(
    row => !interruptedTasks(view, row).some(isSlow) || runningJob(view, row) !== undefined,
  );
  if (runningJob(view, move.row) !== undefined) return;
  // Copy again, so that the changes made while waiting do not lengthen the downtime.
  const copying = isRoutine(move.row) ? STEPS[move.row.kind].copying : [];
  for (const step of [...copying, awaitImages]) await step(move);
}

function stopTasks(move: OpenMove): Promise<void> {
  // The commit checks this again, but failing now spares the tasks a useless pause.
  checkComplete(move.deps.store.view, move.row);
  return move.patch({ phase: "stopping", waitsFor: null, message: "" });
}

function awaitStop(move: OpenMove): Promise<void> {
  return move.until(({ phase }) => phase === "stopped");
}

async function commit(move: OpenMove): Promise<void> {
  const { view } = move.deps.store;
  // First mark the old tasks that ran on the abandoned copies, so that they no longer make their nodes a
  // home of the volumes. That may take several transactions.
  const nextBatch = (): readonly Change[] =>
    forgetChanges(view, move.row).slice(0, MAX_CHANGES_PER_TRANSACTION);
  while (nextBatch().length > 0) await move.write(nextBatch);
  await move.write(() => {
    checkComplete(view, move.row);
    return commitChanges(view, move.row);
  });
}

/** Records the failure. The tasks wait for this record, so it is retried as long as this manager leads. */
async function fail(move: OpenMove, message: string): Promise<void> {
  const { clock, logger } = move.deps;
  while (!move.signal.aborted) {
    try {
      if (move.row.project)
        return await move.write(() => failParts(move.deps.store.view, allPartsOf(move), message));
      return await move.patch({ phase: "failed", message });
    } catch (error) {
      if (isSwarmError(error, "canceled")) return;
      logger.warn("cannot record that a move has failed", { error: errorMessage(error) });
    }
    await sleep(clock, RETRY_MS);
  }
}
