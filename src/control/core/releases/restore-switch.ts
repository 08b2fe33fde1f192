import { errorMessage, isSwarmError } from "../../../base/errors.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isStopped, started, stopped } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import type { PlanContext } from "../../../model/state/planner.ts";
import type { AsideVolume, DataBefore, Release } from "../../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../../model/state/releases.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { ProjectRestore, VolumeMove } from "../../../model/state/volume-rows.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import {
  failParts,
  isPastReturn,
  leftStopped,
  restoreMovesOf,
} from "../../../model/volumes/project-restores.ts";
import {
  heldTasks,
  lossOf,
  type MoveStep,
  patchMove,
} from "../../../orchestrator/core/move-planner.ts";
import { isGone, nodeOf } from "../../../orchestrator/core/nodes.ts";
import { occupiesNode } from "../../../scheduler/core/node-info.ts";
import { checkReferences } from "../conflicts/references.ts";
import { updateServiceChanges } from "../services/service-rows.ts";
import { appendRelease, isStep, servicesOfStack } from "./history.ts";
import { runningJobs, runsOfJob } from "./running-jobs.ts";
import { changeLines, type Step, stepChanges } from "./steps.ts";
import { stepsWithData } from "./undo-steps.ts";

interface Restore extends ProjectRestore, PlanContext {
  readonly view: StateView;
  /** The first one records the services that are stopped. */
  readonly parts: readonly [VolumeMove, ...VolumeMove[]];
}

/** Stops the services when all stages are filled, and gives them their specs when all are installed. */
export function planSwitch(view: StateView, stack: string, ctx: PlanContext): readonly Change[] {
  const [first, ...others] = restoreMovesOf(view, stack).filter(isUnderWay);
  if (first?.project === undefined || first.step === "switched") return [];
  const parts = [first, ...others] as const;
  const restore = { ...first.project, ...ctx, view, parts };
  const failure = failureOf(restore);
  if (failure !== "") return failParts(view, parts, failure);
  if (parts.some(({ step }) => step === undefined)) return [];
  const job = first.phase === "copying" ? awaitedJob(restore) : undefined;
  if (job !== undefined) {
    const message = `waits for the end of job ${job}`;
    return first.message === message ? [] : [patchMove(first, { message })];
  }
  const stops = stopServices(restore);
  const isReady = parts.every(({ step }) => step === "installed") && !isAnyRunning(view, first);
  return stops.length === 0 && isReady ? switchServices(restore) : stops;
}

/** Why the restore cannot go on. After the first order to install, it waits for a node that is down. */
function failureOf(restore: Restore): string {
  const { view, parts, stack, returnsTo } = restore;
  const mayWait = ({ toId }: VolumeMove): boolean =>
    isPastReturn(parts) && nodeOf(view, toId) !== undefined;
  const loss = parts.map(move => (mayWait(move) ? "" : lossOf(view, move))).find(Boolean);
  if (loss !== undefined || returnsTo === undefined) return loss ?? "";
  if (targetOf(restore) === undefined) return `${stack} no longer has release ${returnsTo}`;
  try {
    for (const { after } of stepsOf(restore)) if (after !== undefined) checkReferences(view, after);
    return "";
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return `cannot return to release ${returnsTo}: ${errorMessage(error)}`;
  }
}

/** Its own release has the same specs, and may have pushed out the one to which it returns. */
function targetOf({ view, stack, id, returnsTo }: Restore): Release | undefined {
  return releasesOf(view, stack).findLast(
    one => one.number === returnsTo || one.restored?.id === id,
  );
}

function stepsOf(restore: Restore): readonly Step[] {
  const target = restore.returnsTo === undefined ? undefined : targetOf(restore);
  return target === undefined ? [] : stepsWithData(restore.view, target, restore.nowMs);
}

/** A job that is stopped runs again from its start, which it may not bear. */
function awaitedJob({ view, parts, stack, interruptsJobs }: Restore): string | undefined {
  if (interruptsJobs) return undefined;
  const held = parts.flatMap(move => heldTasks(view, move));
  return (
    runningJobs(view, stack)[0] ??
    runningOneOff(view, stack) ??
    held.find(task => task.desiredState === "complete")?.serviceName
  );
}

/** `compose run` has the present code, and reaches the database also without a volume. */
function runningOneOff(view: StateView, stack: string): string | undefined {
  return view
    .table("services")
    .unordered()
    .filter(({ spec }) => stackOf(spec.Labels) === stack && readService(spec).oneOff !== null)
    .find(service => runsOfJob(view, service).length > 0)?.spec.Name;
}

/** A job ends by itself, and a companion with its main service. */
function isStoppable(spec: NamedSpec): boolean {
  const { isJob, schedule, main } = readService(spec);
  return main === null && (!isJob || schedule !== null) && !isStopped(spec);
}

function withStopped({ stopped: known = [] }: VolumeMove, names: readonly string[]): MoveStep {
  return { stopped: [...new Set([...known, ...names])] };
}

/** Also those that were started meanwhile. Not steps and suspended schedules: a start would run them. */
function stopServices({ view, stack, parts, nowMs }: Restore): readonly Change[] {
  const running = servicesOfStack(view, stack).filter(
    one => isStoppable(one.spec) && !isStep(view, one) && one.schedule?.suspended !== true,
  );
  const [first, ...others] = parts;
  // It takes over the services that a failed restore has left stopped.
  const names = [...running.map(({ spec }) => spec.Name), ...leftStopped(view, stack)];
  const hold = { phase: "stopping", message: "" } as const;
  const isFirst = first.phase === "copying";
  return [
    ...(isFirst || running.length > 0
      ? [patchMove(first, { ...withStopped(first, names), ...(isFirst && hold) })]
      : []),
    ...running.flatMap(one =>
      updateServiceChanges(one, { spec: stopped(one.spec), updateStatus: null }, { view, nowMs }),
    ),
    ...others.filter(({ phase }) => phase === "copying").map(move => patchMove(move, hold)),
  ];
}

function isAnyRunning(view: StateView, { stopped: names = [] }: VolumeMove): boolean {
  return names
    .flatMap(name => view.tasksOfService(view.serviceByName(name)?.id ?? ""))
    .some(task => occupiesNode(task) && !isGone(nodeOf(view, task.nodeId)));
}

/** Records the release, and gives the services its specs. They stay stopped. */
function switchServices(restore: Restore): readonly Change[] {
  const { view, parts, returnsTo, nowMs, ids } = restore;
  const steps = stepsOf(restore);
  const unstopped = steps.flatMap(({ after }) => (after && isStoppable(after) ? after.Name : []));
  // A service that returns is recorded as stopped before it exists.
  const record = withStopped(parts[0], unstopped);
  const all = steps.map(step =>
    step.after && isStoppable(step.after) ? { ...step, after: stopped(step.after) } : step,
  );
  const rollback = `the stack returns to release ${returnsTo}, with its data`;
  return [
    patchMove(parts[0], record),
    ...releaseChanges(restore, all, record.stopped ?? []),
    ...all.flatMap(step => stepChanges(step, { view, nowMs }, { ids, all, rollback })),
    { op: "patch", table: "moves", id: parts[0].id, fields: { step: "switched" } },
  ];
}

function releaseChanges(
  restore: Restore,
  steps: readonly Step[],
  watched: readonly string[],
): readonly Change[] {
  const { view, parts, stack, id, atMs, by, returnsTo } = restore;
  const releases = releasesOf(view, stack);
  const repeated = returnsTo === undefined ? currentOf(releases) : targetOf(restore);
  if (repeated === undefined || releases.at(-1)?.restored?.id === id) return [];
  const kept = servicesOfStack(view, stack).filter(one => steps.every(step => step.before !== one));
  const specs = [...kept.map(({ spec }) => spec), ...steps.flatMap(({ after }) => after ?? [])];
  const names = parts.flatMap(move => move.names).sort();
  return appendRelease(restore, stack, {
    origin: returnsTo === undefined ? "restore" : "rollback",
    by,
    ...(repeated.commit && { commit: repeated.commit }),
    services: specs.map(spec => (watched.includes(spec.Name) ? started(spec) : spec)),
    watched,
    changes: [...changeLines(stack, steps), `data: ${names.join(", ")}`],
    returnsTo: repeated.number,
    restored: { id, atMs },
    dataBefore: dataSetAside(restore),
  }).changes;
}

/** Undefined if that is not all of the earlier data: a part is on another node, or was replaced before. */
function dataSetAside({
  view,
  parts,
  stack,
  nowMs,
}: Restore): Omit<DataBefore, "release"> | undefined {
  const volumes = parts.flatMap(({ names, toId: nodeId, asideNames }) =>
    names.map((name, i): AsideVolume => ({ name, nodeId, keptAs: asideNames?.[i] ?? "" })),
  );
  const isWhole = volumes.every(({ name, nodeId }) => homesOf(view, name)[0]?.nodeId === nodeId);
  if (!isWhole || restoreMovesOf(view, stack).some(({ isTorn }) => isTorn)) return undefined;
  return { atMs: nowMs, isOneMoment: true, volumes };
}
