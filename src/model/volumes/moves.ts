import { isIn } from "../../base/lookups.ts";
import type { NamedSpec } from "../api/service-spec.ts";
import type { DiskAmount } from "../node/volume-work.ts";
import { readService } from "../service/read-service.ts";
import { declaredRole, roleOf, runsContinuously } from "../service/role.ts";
import { isStopped } from "../service/stopping.ts";
import { isWhollyStopped } from "../service/stops-by-hand.ts";
import { mayHaveStarted } from "../state/job-start.ts";
import type { Service, Task } from "../state/rows.ts";
import { isServing } from "../state/serving.ts";
import { stackOf } from "../state/stack-names.ts";
import { compareTaskStates } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import type { MovePhase, VolumeMove } from "../state/volume-rows.ts";
import { writesTo } from "./directories.ts";
import { stopsSlowly } from "./slow-workers.ts";
import { namesOfSlot, servicesOfVolumes, withCompanions } from "./users.ts";

/**
 * A *move* is any operation that changes a volume's home or data while its tasks are stopped: a move to
 * another node, but also an import, a restore or a failover. These functions tell which tasks a move
 * stops, and which services it must start again (docs/design/volumes.md).
 *
 * The *home* is the node whose copy the tasks use, and the *target* is the node that has the data
 * afterwards. The target gets the data in a hidden volume, and finally *installs* it in place of the real
 * one's. *Slow workers* are background services, such as queue consumers, with a long stop grace period.
 * They stop first, so that the other services are not down while they finish.
 */

/** The most volumes in one move, because their records change in one transaction. */
export const MOVED_AT_ONCE_MAX = 50;

interface KindRules {
  /**
   * - `new home`: the same data is on another node.
   * - `other data`: the tasks continue with different data, and all other copies become unused.
   * - `in place`: the data stays the same, on the same node.
   */
  readonly result: "new home" | "other data" | "in place";
  /** The phases in which a user can cancel the move, until the target has the order to install. */
  readonly cancelableIn: readonly MovePhase[];
  /** The tasks on the target keep running, because their data does not change. */
  readonly sparesTarget?: true;
}

/** What each kind of move means for the state. `move-run.ts` has its steps. */
export const MOVE_KINDS: Readonly<Record<VolumeMove["kind"], KindRules>> = {
  move: { result: "new home", cancelableIn: ["copying", "stopping", "stopped"] },
  use: { result: "other data", cancelableIn: [], sparesTarget: true },
  import: { result: "other data", cancelableIn: [] },
  restore: { result: "other data", cancelableIn: ["copying"] },
  failover: { result: "other data", cancelableIn: [] },
  pool: { result: "in place", cancelableIn: [] },
  unpool: { result: "in place", cancelableIn: [] },
};

/** Whether the move keeps the data as it is. Such a move is not urgent. */
export function isRoutine({ kind }: VolumeMove): boolean {
  return MOVE_KINDS[kind].result !== "other data";
}

/** Whether the move does no work at present. Its message says what it waits for. */
export function isWaiting({ phase, step, waitsFor }: VolumeMove): boolean {
  // "filled": the restore of a project has fetched its data for this node.
  return phase === "copying" && (step === "filled" || Boolean(waitsFor));
}

/** Whether the move has not ended. */
export function isUnderWay({ phase }: VolumeMove): boolean {
  return phase !== "done" && phase !== "failed";
}

/** Whether no task of the move's volumes may run. */
export function stopsTasks({ phase }: VolumeMove): boolean {
  return phase === "stopping" || phase === "stopped";
}

/** The move that has not ended, and gives the volume other data or copies from it. */
export function moveOf(view: StateView, name: string): VolumeMove | undefined {
  const moves = view.table("moves").unordered();
  const concerns = ({ names, backups = [] }: VolumeMove): boolean =>
    isIn(names, name) || backups.some(({ copyOf }) => copyOf === name);
  return moves.find(move => isUnderWay(move) && concerns(move));
}

/** The refusal if one of the volumes has a move that has not ended. Else null. */
export function whyMoving(view: StateView, names: readonly string[]): string | null {
  const name = names.find(volume => moveOf(view, volume) !== undefined);
  return name === undefined ? null : `volume ${name} is being moved: see swarmd volume moves`;
}

/** The fields of a move that decide which tasks it stops. */
export type MoveScope = Pick<VolumeMove, "kind" | "names" | "fromId" | "toId">;

/** Whether the task must not run while the move switches its volumes. */
export function isInterruptedBy(view: StateView, task: Task, move: MoveScope): boolean {
  const spec = specOfTask(view, task)?.spec;
  if (spec === undefined) return false;
  const isOnTarget = task.nodeId === move.toId;
  if (MOVE_KINDS[move.kind].sparesTarget && isOnTarget) return false;
  // `unpool` copies a volume out of the target's storage for standbys. Tasks on other nodes do not use that
  // copy.
  if (move.kind === "unpool" && !isOnTarget && task.nodeId !== "") return false;
  // A global service has a separate copy on each node, so its tasks on other nodes keep running.
  if (readService(spec).isGlobal && !isOnTarget && task.nodeId !== move.fromId) return false;
  return withCompanions(view, { id: task.serviceId, spec }).some(
    service =>
      namesOfSlot(service, task.slot).some(name => isIn(move.names, name)) ||
      move.names.some(name => writesTo(service.spec, name)),
  );
}

/** The users of the move's volumes. The restore of a project interrupts all of its services. */
export function interruptedServices(
  view: StateView,
  { names, project }: VolumeMove,
): readonly Service[] {
  const services = view.table("services");
  const users = servicesOfVolumes(view, names).flatMap(id => services.get(id) ?? []);
  const others = project
    ? services.unordered().filter(({ spec }) => stackOf(spec.Labels) === project.stack)
    : [];
  return [...new Set([...users, ...others])];
}

/** The services that the move has interrupted, and that are going to run again, but do not yet. */
export function servicesToResume(view: StateView, move: VolumeMove): readonly Service[] {
  if (move.phase === "copying") return [];
  return interruptedServices(view, move).filter(service => {
    const { id, spec, pendingDelete } = service;
    if (pendingDelete || !runsContinuously(spec)) return false;
    // A stopped service runs again only if this move has stopped it.
    if (isStopped(service)) return move.stopped?.includes(spec.Name);
    const isBack =
      view.tasksOfService(id).some(task => isServing(view, task)) || isWhollyStopped(view, id);
    // A "step" does its work once, like a migration, so it is not expected back.
    return readService(spec).replicas !== 0 && !isBack && roleOf(view, { id, spec }) !== "step";
  });
}

/**
 * Whether tasks stop and start in dependency order. A failover does all at once, as after any host's
 * failure.
 */
export function keepsOrder({ kind }: VolumeMove): boolean {
  return kind !== "failover";
}

/**
 * The move for which the task must stop, or must not start. That is one of:
 * - a move of its volumes that is in a phase without tasks;
 * - a move of its volumes that waits for slow workers, if the task is one or is a job without a node yet;
 * - a restore of its project, if the task is a job that has not started.
 */
export function interruptingMove(view: StateView, task: Task): VolumeMove | undefined {
  const moves = view.table("moves");
  if (moves.size === 0) return undefined;
  // A new job is held back along with slow workers: it may need them, and the move would wait for it.
  const isJob = task.desiredState === "complete" || readService(specOfTask(view, task)?.spec).isJob;
  const isNewJob = isJob && compareTaskStates(task.status.state, "assigned") < 0;
  const stops = (move: VolumeMove): boolean =>
    stopsTasks(move) || (stopsWorkers(move) && (isNewJob || isSlowWorker(view, task)));
  const direct = moves.unordered().find(move => stops(move) && isInterruptedBy(view, task, move));
  const isNextRun = isJob && !mayHaveStarted(task);
  return direct ?? (isNextRun ? delayingRestore(view, specOfTask(view, task)?.spec) : undefined);
}

/**
 * The restore of a project that must end before this job starts. Even without a volume, a migration
 * would lose its database half-way.
 */
export function delayingRestore(
  view: StateView,
  spec: NamedSpec | undefined,
): VolumeMove | undefined {
  if (!outlastsRestore(spec)) return undefined;
  return view
    .table("moves")
    .unordered()
    .find(move => stopsTasks(move) && move.project?.stack === stackOf(spec?.Labels));
}

/** Whether a restore only delays this job. Scheduled runs and those of `compose run` are stopped instead. */
export function outlastsRestore(spec: NamedSpec | undefined): boolean {
  return declaredRole(spec) === "step" && readService(spec).oneOff === null;
}

/** Whether the slow workers must not run, while the other tasks still do. */
export function stopsWorkers(move: VolumeMove | null): boolean {
  return move?.phase === "copying" && move.waitsFor === "workers";
}

/** Whether the task stops before the others of a move, which would otherwise be down while it finishes. */
export function isSlowWorker(view: StateView, task: Task): boolean {
  const spec = specOfTask(view, task)?.spec;
  return spec !== undefined && stopsSlowly(view, { id: task.serviceId, spec });
}

/** Whether `interruptingMove` may give another answer after this change of a move. */
export function changesInterruption(before: VolumeMove | null, after: VolumeMove | null): boolean {
  return before?.phase !== after?.phase || stopsWorkers(before) !== stopsWorkers(after);
}

/** Rates for estimating how long rsync takes to compare changed files (docs/data/backups.md). */
const COMPARED_BYTES_PER_MS = 400_000;
const FILES_PER_MS = 22;

export function lastCopyMs({ bytes, files }: DiskAmount): number {
  return Math.ceil(bytes / COMPARED_BYTES_PER_MS + files / FILES_PER_MS);
}
