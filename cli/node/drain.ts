import { compareTaskStates, isTerminal } from "../../src/model/state/task-state.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type Wait, type WaitFlags } from "../follow.ts";
import type { Reports } from "../outcome/core/operation.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { nameTasks } from "../tasks.ts";
import type { ApiNode, ApiTask } from "../types.ts";

const POLL_MS = 500;

/** The services that must leave a node, and how well they work. */
interface Drain {
  readonly node: ApiNode;
  readonly services: readonly string[];
  readonly before: Reports;
}

/** Waits until other nodes have the images of the node's tasks. Throws if they cannot get one. */
export async function fetchImagesForDrain(
  context: CliContext,
  node: ApiNode,
  { timeout }: WaitFlags,
): Promise<void> {
  const name = node.Description?.Hostname ?? node.ID;
  const unchecked = `swarmd node update --availability drain ${name}`;
  const afterwards = `Nothing was changed. To drain the node anyway: ${unchecked}`;
  const params = { ref: node.ID };
  await follow(context, { afterwards, timeout }, async () => {
    const { lack: reason, isPulling } = await context
      .client()
      .own("POST /swarmd/v1/nodes/{ref}/prepare-drain", { params });
    if (reason === "") return;
    if (isPulling) return new Pending(reason);
    throw new CliError(`${reason}\n${afterwards}`);
  });
}

/** Call it before the node is drained. */
export async function prepareDrain(context: CliContext, node: ApiNode): Promise<Drain> {
  const tasks = await context.client().get<ApiTask[]>("/tasks");
  const services = [
    ...new Set(tasks.filter(task => isLeft(task, node.ID)).flatMap(task => task.ServiceID || [])),
  ];
  return { node, services, before: await reportsBefore(context, { services }) };
}

/**
 * Waits until a drained node runs nothing and its services work elsewhere. Services that no other
 * node can run are named, and not waited for.
 */
export async function awaitDrain(
  context: CliContext,
  { node, services, before }: Drain,
  wait: Wait,
): Promise<void> {
  const name = node.Description?.Hostname ?? node.ID;
  const client = context.client();
  await follow(context, { ...wait, everyMs: POLL_MS }, async () => {
    const { Status } = await client.get<ApiNode>(`/nodes/${node.ID}`);
    if (Status.State === "down")
      throw new CliError(`${name} is down: its tasks may still be running`);
    const tasks = await client.get<ApiTask[]>("/tasks");
    const left = await nameTasks(
      client,
      tasks.filter(task => isLeft(task, node.ID)),
      false,
    );
    if (left.length === 0) return;
    const lines = left.map(replica => `${replica.name} has not stopped on ${name}`);
    return new Pending(
      lines.join(", "),
      `${name} is not empty within ${wait.timeout}:\n${lines.join("\n")}`,
    );
  });
  await awaitOutcome(context, { kind: "drain", services, before }, { ...wait, everyMs: POLL_MS });
}

/** A replica that waits for its volume has the node, too, but does not run there yet. */
function isOn({ NodeID, Status }: ApiTask, nodeId: string): boolean {
  return NodeID === nodeId && compareTaskStates(Status.State, "assigned") >= 0;
}

function isLeft(task: ApiTask, nodeId: string): boolean {
  return isOn(task, nodeId) && !isTerminal(task.Status.State);
}
