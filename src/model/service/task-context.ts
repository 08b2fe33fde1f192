import type { AssignedTask } from "../node/assignment.ts";
import type { Task } from "../state/rows.ts";
import type { GoStruct } from "../text/go-template/values.ts";
import { placeholderContext } from "../text/template.ts";

/** The values of the node that containers can use. */
export interface NodeFacts {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly hostname: string;
  readonly os: string;
  readonly architecture: string;
}

/** A task and its node. Placeholders get their values from them. */
export interface TaskOnNode {
  readonly assigned: AssignedTask;
  readonly node: NodeFacts;
}

type TaskPlace = Pick<Task, "slot" | "nodeId">;

/**
 * Swarm mode's name for a task: `service.slot.taskid`, or `service.nodeid.taskid` for global
 * services.
 */
export function taskName(task: TaskPlace & Pick<Task, "id" | "serviceName">): string {
  return `${task.serviceName}.${slotName(task)}.${task.id}`;
}

function slotName({ slot, nodeId }: TaskPlace): string {
  return slot === 0 && nodeId !== "" ? nodeId : String(slot);
}

/** Returns the values for the placeholders in this task's spec. */
export function templateContext({
  assigned,
  node,
}: {
  readonly assigned: AssignedTask;
  readonly node: Omit<NodeFacts, "clusterId">;
}): GoStruct {
  const { task, spec } = assigned;
  return placeholderContext({
    service: { id: task.serviceId, name: task.serviceName, labels: spec.Labels ?? {} },
    node: { ...node, id: node.nodeId },
    task: { id: task.id, name: taskName(task), slot: slotName(task) },
  });
}
