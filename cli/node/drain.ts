import {
  compareTaskStates,
  type DesiredState,
  isTerminal,
  isWanted,
} from "../../src/model/state/task-state.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { patiently } from "../patience.ts";
import { endOfWait } from "../service/progress.ts";
import { nameTasks } from "../tasks.ts";
import type { ApiNode, ApiTask } from "../types.ts";

const POLL_MS = 500;

/** The tasks that a drained node still has, and where its replicas go. */
interface Look {
  readonly isDown: boolean;
  /** Tasks that have not ended on the node. */
  readonly left: readonly ApiTask[];
  /** Replicas without a running task elsewhere, by name. The reason is empty while they start. */
  readonly missing: ReadonlyMap<string, string>;
}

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
 * node can run are named, and not waited for. Returns false if the user ended the wait.
 */
export async function untilEmpty(
  context: CliContext,
  node: ApiNode,
  replicas: ReadonlySet<string>,
  timeout: string | undefined,
): Promise<boolean> {
  const untilMs = endOfWait(context, timeout);
  const name = node.Description?.Hostname ?? node.ID;
  const told = new Set<string>();
  const tell = (line: string): void => {
    if (!told.has(line)) context.warn(line);
    told.add(line);
  };
  while (!context.signal.aborted) {
    const { isDown, left, missing } = await patiently(context, () =>
      look(context, node.ID, replicas),
    );
    if (isDown) throw new CliError(`${name} is down: its tasks may still be running`);
    for (const [replica, reason] of missing) {
      if (reason !== "") tell(`${replica} runs nowhere else: ${reason}`);
    }
    const starting = [...missing].filter(([, reason]) => reason === "").map(([replica]) => replica);
    if (left.length + starting.length === 0) {
      context.out(`${name} no longer runs any tasks.`);
      return true;
    }
    if (context.nowMs() >= untilMs) {
      const tasks = await nameTasks(context.client(), left, false);
      const parts = [
        ...tasks.map(task => `${task.name} has not stopped on ${name}`),
        ...starting.map(replica => `${replica} does not run elsewhere yet`),
      ];
      throw new CliError(`${name} is not empty within ${timeout}:\n${parts.join("\n")}`);
    }
    await context.sleep(POLL_MS);
  }
  context.out("Draining continues in the background.\n");
  return false;
}

const slotOf = ({ ServiceID, Slot = 0 }: ApiTask): string => `${ServiceID} ${Slot}`;

/** A replica that waits for its volume has the node, too, but does not run there yet. */
function isOn({ NodeID, Status }: ApiTask, nodeId: string): boolean {
  return NodeID === nodeId && compareTaskStates(Status.State, "assigned") >= 0;
}

function isLeft(task: ApiTask, nodeId: string): boolean {
  return isOn(task, nodeId) && !isTerminal(task.Status.State);
}

async function look(
  context: CliContext,
  nodeId: string,
  replicas: ReadonlySet<string>,
): Promise<Look> {
  const client = context.client();
  const node = await client.get<ApiNode>(`/nodes/${nodeId}`);
  const tasks = await client.get<ApiTask[]>("/tasks");
  const left = tasks.filter(task => isLeft(task, nodeId));
  const moving = tasks.filter(task => {
    const { State, Health = "" } = task.Status;
    const runs = isTerminal(State) || (State === "running" && Health === "");
    return (
      !runs &&
      isWanted(task.DesiredState as DesiredState) &&
      !isOn(task, nodeId) &&
      replicas.has(slotOf(task))
    );
  });
  const named = await nameTasks(client, moving, false);
  const missing = named.map(({ name, task: { Status } }) => {
    return [name, Status.State === "pending" ? (Status.Err ?? "") : ""] as const;
  });
  return { isDown: node.Status.State === "down", left, missing: new Map(missing) };
}
