import { errorMessage, isSwarmError } from "../../../base/errors.ts";
import { checkReferences } from "../../../control/core/conflicts/references.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { stopChanges } from "../../../control/core/services/run-state.ts";
import { isUndone } from "../../../model/service/code.ts";
import { readService } from "../../../model/service/read-service.ts";
import { declaredRole, roleOf } from "../../../model/service/role.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import type { Intent } from "../../../model/service/stopped-spec.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Plan, PlanContext } from "../../../model/state/planner.ts";
import { EMPTY_PLAN } from "../../../model/state/planner.ts";
import type { DataBefore, Release, ReplacedVolume } from "../../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { occupiesNode } from "../../../model/state/serving.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { VolumeMove } from "../../../model/state/volume-rows.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import type { Restore } from "../../../model/volumes/project-restores.ts";
import {
  failParts,
  isIrreversible,
  leftStopped,
  partialRestoreOf,
  readRestores,
} from "../../../model/volumes/project-restores.ts";
import { lossOf, type MoveStep, patchMove } from "../../../orchestrator/core/move-planner.ts";
import { isGone, isUp, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { stopsLater } from "../../../orchestrator/core/stop-order.ts";
import { markUndone, unseenJobs } from "../../backups/core/undone-jobs.ts";
import { appendRelease } from "./history.ts";
import { endRuns, planJobWait } from "./restore-jobs.ts";
import { changeLines, endsStopped, type Step, stepChanges } from "./steps.ts";
import { stepsWithData } from "./undo-steps.ts";

/**
 * The middle of a project's restore: the services stop, and then *switch* to the specs that belong to the
 * restored data (docs/design/undo.md).
 *
 * A restore has one move, called a *part*, for each node. A part first downloads the data into temporary
 * volumes, called stages (step `filled`), and then swaps them with the real volumes (step `installed`).
 * The first part also records what concerns the whole restore, such as the names of the stopped services.
 */

interface OpenRestore extends Restore, PlanContext {
  readonly view: StateView;
}

/** Stops the services when all stages are filled, and gives them their specs when all are installed. */
export function planSwitch(view: StateView, stack: string, ctx: PlanContext): Plan {
  const open = readRestores(view, stack).find(({ parts }) => parts.some(isUnderWay));
  if (open === undefined || open.parts[0].step === "switched") return EMPTY_PLAN;
  const restore = { ...open, ...ctx, view };
  const failure = failureOf(restore);
  if (failure !== null) return { ...EMPTY_PLAN, changes: failParts(view, open.parts, failure) };
  if (open.phase === "fetching") return EMPTY_PLAN;
  const wait = open.phase === "waiting" ? planJobWait(view, open, ctx.nowMs) : null;
  return wait ?? { ...EMPTY_PLAN, changes: stopAndSwitch(restore) };
}

function stopAndSwitch(restore: OpenRestore): readonly Change[] {
  const { view, stack, parts } = restore;
  const stops = stopServices(restore);
  const isReady = parts.every(({ step }) => step === "installed") && !isAnyRunning(view, stack);
  const hasStopped = stops.length === 0 && servicesToStop(view, stack).length === 0;
  return hasStopped && isReady ? switchServices(restore) : stops;
}

/**
 * Why the restore must fail, or null. Once any node has been told to install its data, a node that is down
 * no longer fails the restore: the restore waits for it.
 */
function failureOf(restore: OpenRestore): string | null {
  const { view, parts, stack, returnsTo } = restore;
  const mayWait = ({ toId }: VolumeMove): boolean =>
    isIrreversible(parts) && nodeOf(view, toId) !== undefined;
  const loss = parts.map(move => (mayWait(move) ? null : lossOf(view, move))).find(Boolean);
  if (loss) return loss;
  // A restore of only the data needs no earlier release.
  if (returnsTo === undefined) return null;
  if (targetOf(restore) === undefined) return `${stack} no longer has release ${returnsTo}`;
  try {
    for (const { after } of stepsOf(restore)) if (after !== undefined) checkReferences(view, after);
    return null;
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return `cannot return to release ${returnsTo}: ${errorMessage(error)}`;
  }
}

/**
 * The release to which the restore returns. Once the restore has recorded its own release, that is taken
 * instead: it has the same specs, and the old one may have been deleted to make room for it.
 */
function targetOf({ view, stack, id, returnsTo }: OpenRestore): Release | undefined {
  return releasesOf(view, stack).findLast(
    release => release.number === returnsTo || release.restored?.id === id,
  );
}

function stepsOf(restore: OpenRestore): readonly Step[] {
  const target = restore.returnsTo === undefined ? undefined : targetOf(restore);
  return target === undefined
    ? []
    : stepsWithData(restore.view, target, restore.nowMs, restore.history);
}

/**
 * Whether the restore must stop the service. A job ends by itself, and a companion (a service that runs
 * beside the tasks of a `main` service) ends with that service.
 */
function isStoppable({ spec, isStopped }: Intent): boolean {
  return readService(spec).main === null && declaredRole(spec) !== "step" && !isStopped;
}

function withStopped({ stopped: known = [] }: VolumeMove, names: readonly string[]): MoveStep {
  return { stopped: [...new Set([...known, ...names])] };
}

/**
 * The services that must still be stopped, including any that were started meanwhile. Services that run once
 * (the role `step`) and suspended schedules are left alone, because starting them again would run them.
 */
function servicesToStop(view: StateView, stack: string): readonly Service[] {
  return servicesOfStack(view, stack).filter(
    service =>
      isStoppable(service) &&
      roleOf(view, service) !== "step" &&
      service.schedule?.suspended !== true,
  );
}

function stopServices({ view, stack, parts, nowMs }: OpenRestore): readonly Change[] {
  const [first, ...others] = parts;
  // Services stop in order (`stopsLater`). One without a running task does not wait for its turn, because
  // it could otherwise start on half-restored data.
  const next = servicesToStop(view, stack).filter(
    service =>
      !view.tasksOfService(service.id).some(task => isUp(view, task)) ||
      !stopsLater(view, service, first),
  );
  // This restore takes over the services that a failed restore has left stopped.
  const names = [...next.map(({ spec }) => spec.Name), ...leftStopped(view, stack)];
  const stopping = { phase: "stopping", waitsFor: null, message: "" } as const;
  const isFirstStop = first.phase === "copying";
  return [
    ...(isFirstStop || next.length > 0
      ? [patchMove(first, { ...withStopped(first, names), ...(isFirstStop && stopping) })]
      : []),
    ...next.flatMap(service => stopChanges(service, { view, nowMs })),
    ...others.filter(({ phase }) => phase === "copying").map(move => patchMove(move, stopping)),
  ];
}

function isAnyRunning(view: StateView, stack: string): boolean {
  if (endRuns(view, stack).length > 0) return true;
  return servicesOfStack(view, stack)
    .filter(service => isStopped(service) || isScheduled(service))
    .flatMap(({ id }) => view.tasksOfService(id))
    .some(task => occupiesNode(task) && !isGone(nodeOf(view, task.nodeId)));
}

/** Records the release, and gives the services its specs. They stay stopped. */
function switchServices(restore: OpenRestore): readonly Change[] {
  const { view, parts, returnsTo, nowMs, ids } = restore;
  const steps = stepsOf(restore);
  const mustStop = (step: Step): boolean =>
    step.after !== undefined && isStoppable({ spec: step.after, isStopped: endsStopped(step) });
  const unstopped = steps.filter(mustStop).flatMap(({ after }) => after?.Name ?? []);
  // The restore starts the services in its list `stopped` at its end. Add those that the steps create
  // again, before they exist, so that they are started with the others.
  const record = withStopped(parts[0], unstopped);
  const all = steps.map(step => (mustStop(step) ? { ...step, isStopped: true } : step));
  const rollback = `the stack returns to release ${returnsTo}, with its data`;
  return [
    patchMove(parts[0], record),
    ...releaseChanges(restore, all, record.stopped ?? []),
    ...jobMarks(restore, steps),
    ...all.flatMap(step => stepChanges(step, { view, nowMs }, { ids, all, rollback })),
    { op: "patch", table: "moves", id: parts[0].id, fields: { step: "switched" } },
  ];
}

/**
 * Marks a completed job as undone if the restored data lacks its work, so that the next deployment runs it
 * again. Removes the mark if the restored data has that work.
 */
function jobMarks(restore: OpenRestore, steps: readonly Step[]): readonly Change[] {
  const { view, stack, history } = restore;
  const unseen = unseenJobs(restore, stack, history);
  const isUnchanged = (service: Service): boolean =>
    steps.every(({ before }) => before !== service);
  const hasWrongMark = (service: Service): boolean =>
    isUndone(service) !== unseen.includes(service);
  return servicesOfStack(view, stack)
    .filter(service => isUnchanged(service) && hasWrongMark(service))
    .map(service =>
      isUndone(service) ? patchOf("services", service, { undoneRun: "" }) : markUndone(service),
    );
}

/** Appends the release that records the restore, unless an earlier plan has already done so. */
function releaseChanges(
  restore: OpenRestore,
  steps: readonly Step[],
  watched: readonly string[],
): readonly Change[] {
  const { view, parts, stack, id, atMs, by, returnsTo } = restore;
  const releases = releasesOf(view, stack);
  const repeated = returnsTo === undefined ? currentOf(releases) : targetOf(restore);
  if (repeated === undefined || releases.at(-1)?.restored?.id === id) return [];
  const kept = servicesOfStack(view, stack).filter(service =>
    steps.every(step => step.before !== service),
  );
  const specs = [...kept.map(({ spec }) => spec), ...steps.flatMap(({ after }) => after ?? [])];
  const names = parts.flatMap(move => move.names).sort();
  return appendRelease(restore, stack, {
    origin: returnsTo === undefined ? "restore" : "rollback",
    by,
    ...(repeated.commit && { commit: repeated.commit }),
    services: specs,
    watched,
    // The restore starts the watched services at its end.
    stopped: [],
    changes: [...changeLines(stack, steps), `data: ${names.join(", ")}`],
    returnsTo: repeated.number,
    restored: { id, atMs },
    ...(restore.history && { began: restore.history }),
    dataBefore: replacedData(restore),
  }).changes;
}

/**
 * The data that the restore has set aside, for its undo. Undefined if that is incomplete, because a
 * volume's home was on another node, or an earlier restore has replaced a part.
 */
function replacedData({
  view,
  parts,
  stack,
  nowMs,
}: OpenRestore): Omit<DataBefore, "release"> | undefined {
  const volumes = parts.flatMap(({ names, toId: nodeId, asideNames }) =>
    names.map((name, i): ReplacedVolume => ({ name, nodeId, keptAs: asideNames?.[i] ?? "" })),
  );
  const isWhole = volumes.every(
    ({ name, nodeId }) => isDirectory(name) || homesOf(view, name)[0]?.nodeId === nodeId,
  );
  if (!isWhole || partialRestoreOf(view, stack)) return undefined;
  return { atMs: nowMs, isOneMoment: true, volumes };
}
