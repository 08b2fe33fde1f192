import {
  compareTaskStates,
  type DesiredState,
  isTerminal,
  isWanted,
} from "../../src/model/state/task-state.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending } from "../follow.ts";
import { nameTasks } from "../tasks.ts";
import type { ApiNode, ApiTask } from "../types.ts";

const POLL_MS = 500;

/** Returns the replicas that the node has now. Call it before the node is drained. */
export async function replicasOn(
  context: CliContext,
  { ID }: ApiNode,
): Promise<ReadonlySet<string>> {
  // Tasks of global services have no slot, and do not move.
  const tasks = await context.client().get<ApiTask[]>("/tasks");
  const own = tasks.filter(task => isLeft(task, ID) && (task.Slot ?? 0) > 0);
  return new Set(own.map(slotOf));
}

/**
 * Waits until a drained node runs nothing and its `replicas` run elsewhere. Replicas that no other
 * node can run are named, and not waited for.
 */
export function untilEmpty(
  context: CliContext,
  node: ApiNode,
  replicas: ReadonlySet<string>,
  timeout: string | undefined,
  afterwards = "Draining continues in the background.",
): Promise<void> {
  const name = node.Description?.Hostname ?? node.ID;
  const client = context.client();
  return follow(context, { afterwards, timeout, everyMs: POLL_MS }, async progress => {
    const { Status } = await client.get<ApiNode>(`/nodes/${node.ID}`);
    if (Status.State === "down")
      throw new CliError(`${name} is down: its tasks may still be running`);
    const tasks = await client.get<ApiTask[]>("/tasks");
    const open = tasks.filter(task =>
      isOn(task, node.ID) ? isLeft(task, node.ID) : replicas.has(slotOf(task)) && isComing(task),
    );
    const left: string[] = [];
    const starting = new Set<string>();
    for (const { name: replica, task } of await nameTasks(client, open, false)) {
      const { State, Err = "" } = task.Status;
      if (isOn(task, node.ID)) left.push(`${replica} has not stopped on ${name}`);
      else if (State === "pending" && Err) progress.warn(`${replica} runs nowhere else: ${Err}`);
      else starting.add(`${replica} does not run elsewhere yet`);
    }
    const parts = [...left, ...starting];
    if (parts.length === 0) return;
    const late = `${name} is not empty within ${timeout}:\n${parts.join("\n")}`;
    return new Pending(parts.join(", "), late);
  });
}

const slotOf = ({ ServiceID, Slot = 0 }: ApiTask): string => `${ServiceID} ${Slot}`;

/** A replica that waits for its volume has the node, too, but does not run there yet. */
function isOn({ NodeID, Status }: ApiTask, nodeId: string): boolean {
  return NodeID === nodeId && compareTaskStates(Status.State, "assigned") >= 0;
}

function isLeft(task: ApiTask, nodeId: string): boolean {
  return isOn(task, nodeId) && !isTerminal(task.Status.State);
}

/** Whether the task is wanted, and does not serve yet. */
function isComing({ DesiredState, Status: { State, Health = "" } }: ApiTask): boolean {
  const runs = isTerminal(State) || (State === "running" && Health === "");
  return !runs && isWanted(DesiredState as DesiredState);
}
