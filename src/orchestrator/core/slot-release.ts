import { tiesOf } from "../../model/service/slot-volumes.ts";
import type { Change } from "../../model/state/change.ts";
import type { Service, SlotVolume, Task } from "../../model/state/rows.ts";
import { isTerminal, isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { occupiesNode } from "../../scheduler/core/node-info.ts";
import { compareByAge } from "./draft.ts";
import { isGone, keepsTasks, mayRun, nodeOf } from "./nodes.ts";
import { lastContainer } from "./slot-home.ts";

/** The reasons why a slot stays on its node. */
export interface Hold {
  /** Empty if the slot is free. */
  readonly nodeId: string;
  readonly volumes: readonly SlotVolume[];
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
  const namesakes = view.departingServices(spec.Name ?? "").map(service => service.id);
  const all = [...new Set([id, ...namesakes])].flatMap(one => view.tasksOfService(one));
  return all.filter(task => task.slot === slot).sort(compareByAge);
}

export function holdOf(view: StateView, service: Service, slot: number): Hold {
  const tasks = tasksOfSlot(view, service, slot);
  const volumes = tiesOf(view, service, slot);
  const silent = tasks.filter(task => {
    return occupiesNode(task) && mayRun(view, task) && isGone(nodeOf(view, task.nodeId));
  });
  const running = tasks.find(task => {
    return (
      isWanted(task.desiredState) && occupiesNode(task) && keepsTasks(nodeOf(view, task.nodeId))
    );
  });
  const nodeId = volumes[0]?.nodeId ?? silent[0]?.nodeId ?? "";
  return { nodeId, volumes, silent, running: running ?? null };
}

/**
 * The changes that let the slot run on another node. Its volumes stay on the old one. Tasks on
 * nodes that are down count as ended, because the user has confirmed this.
 */
export function releaseChanges(
  view: StateView,
  service: Service,
  slot: number,
  nowMs: number,
): readonly Change[] {
  const { volumes, silent } = holdOf(view, service, slot);
  const last = lastContainer(tasksOfSlot(view, service, slot));
  const ended = silent.filter(({ status }) => !isTerminal(status.state));
  return [
    ...ended.map(({ id, status }): Change => {
      const err = "the slot was released while the node was down";
      const end = { state: "orphaned", timestampMs: nowMs, message: "task orphaned", err } as const;
      return { op: "taskStatus", id, status: { ...status, ...end } };
    }),
    ...volumes.map(({ id }): Change => {
      const fields = { releasedTask: last?.id ?? "" };
      return { op: "patch", table: "volumes", id, fields };
    }),
  ];
}
