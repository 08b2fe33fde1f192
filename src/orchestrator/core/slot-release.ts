import { readService } from "../../model/service/read-service.ts";
import type { Change } from "../../model/state/change.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { compareByAge } from "../../model/state/task-age.ts";
import { isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import type { SlotVolume } from "../../model/state/volume-rows.ts";
import { awaitsRestore, giveUpData } from "../../model/volumes/backups.ts";
import { leaveChanges, tasksMounting } from "../../model/volumes/homes.ts";
import { tiesOf } from "../../model/volumes/slot-volumes.ts";
import { supersede } from "../../model/volumes/superseded.ts";
import { isTiedTo, namesOfSlot, withCompanions } from "../../model/volumes/users.ts";
import { awaitsEnds, isGone, keepsTasks, mayRun, nodeOf } from "./nodes.ts";
import { lastContainer } from "./slot-home.ts";

/**
 * Releases a slot from its node at the user's request, so that its replica can start elsewhere without its
 * data. `pinOf` says what ties the slot to the node, and `releaseChanges` removes those ties.
 */

/** The reasons why a slot stays on its node. */
export interface SlotPin {
  /** Empty if the slot is free. */
  readonly nodeId: string;
  readonly volumes: readonly SlotVolume[];
  /** The names of volumes that no node has, and that wait to be restored from a backup. */
  readonly awaited: readonly string[];
  /** Tasks that may still run on a node that is down. */
  readonly silent: readonly Task[];
  /** The task that runs on a node that is up, or will run there. */
  readonly running: Task | null;
}

/** Tasks of the slot by age, also those of a removed service of the same name. */
export function tasksOfSlot(
  view: StateView,
  { id, spec }: Pick<Service, "id" | "spec">,
  slot: number,
): readonly Task[] {
  const namesakes = view.departingServices(spec.Name).map(service => service.id);
  const all = [...new Set([id, ...namesakes])].flatMap(serviceId => view.tasksOfService(serviceId));
  return all.filter(task => task.slot === slot).sort(compareByAge);
}

/**
 * What ties the slot to its node: kept volumes, whose tasks wait for their data, and tasks that may still
 * run.
 */
export function pinOf(view: StateView, service: Service, slot: number): SlotPin {
  const ties = withCompanions(view, service).flatMap(part => tiesOf(view, part, slot));
  const kept = [...new Set(ties)].filter(({ name }) => isTiedTo(view, service, name));
  // The user may have restored some of the volumes on another node. So if any volume is out of reach, only
  // those out of reach are given up, and the slot keeps the others.
  const away = kept.filter(({ nodeId }) => !keepsTasks(nodeOf(view, nodeId)));
  const names = withCompanions(view, service).flatMap(part => namesOfSlot(part, slot));
  const awaited = [...new Set(names)].filter(name => awaitsRestore(view, name));
  const isAnyUnreachable = away.length > 0 || awaited.length > 0;
  const volumes = isAnyUnreachable ? away : kept;
  // A release moves all tasks that mount these volumes, also those of other services.
  const users = volumes.flatMap(({ nodeId, name }) => tasksMounting(view, nodeId, [name]));
  const sharing = users.filter(task => !readService(specOfTask(view, task)?.spec).isGlobal);
  const own = awaitsEnds(view, service) ? tasksOfSlot(view, service, slot) : [];
  const tasks = [...new Set([...own, ...sharing])];
  const silent = tasks.filter(task => {
    return occupiesNode(task) && mayRun(view, task) && isGone(nodeOf(view, task.nodeId));
  });
  const running = tasks.find(task => {
    return (
      isWanted(task.desiredState) && occupiesNode(task) && keepsTasks(nodeOf(view, task.nodeId))
    );
  });
  const nodeId = volumes[0]?.nodeId ?? silent[0]?.nodeId ?? "";
  return { nodeId, volumes, awaited, silent, running: running ?? null };
}

/**
 * The changes that let the slot run on another node. Its volumes are not deleted, but recorded as left behind
 * on the old node. Tasks on nodes that are down count as ended, because the user has confirmed this.
 */
export function releaseChanges(
  view: StateView,
  service: Service,
  slot: number,
  nowMs: number,
): readonly Change[] {
  const { volumes, awaited, silent } = pinOf(view, service, slot);
  const last = lastContainer(tasksOfSlot(view, service, slot));
  return [
    ...giveUpData(view, [...new Set([...volumes.map(({ name }) => name), ...awaited])], nowMs),
    ...silent.map(task => givenUp(task, "the slot was released while the node was down", nowMs)),
    ...volumes.flatMap((volume): readonly Change[] => {
      const isRemoved = nodeOf(view, volume.nodeId) === undefined;
      if (isRemoved) return [supersede(view, volume)];
      return leaveChanges(view, volume, { releasedTask: last?.id ?? "" });
    }),
  ];
}

/** Marks a task on a node that is down as orphaned. */
export function givenUp({ id, status }: Task, err: string, nowMs: number): Change {
  const end = { state: "orphaned", timestampMs: nowMs, message: "task orphaned", err } as const;
  return { op: "taskStatus", id, status: { ...status, ...end } };
}
