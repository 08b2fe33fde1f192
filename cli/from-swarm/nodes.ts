import { NS_PER_MS } from "../../src/base/units.ts";
import { compareTaskStates, isTerminal } from "../../src/model/state/task-state.ts";
import { type ApiClient, filtersQuery } from "../client.ts";
import { CliError } from "../errors.ts";
import { TIMEOUT_MS, until } from "../hosts/until.ts";
import { updateNode } from "../node/update.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { isLive, isRunning } from "./core/slots.ts";
import { containerName, type ListedContainer, settingsOf } from "./core/swarm.ts";
import type { SwarmHost, Takeover } from "./takeover.ts";

/** Stopping and starting the tasks of either side, by the availability of its nodes. */

export async function setAvailability(
  client: ApiClient,
  ids: readonly string[],
  Availability: string,
): Promise<void> {
  for (const id of ids) await updateNode(client, id, spec => ({ ...spec, Availability }));
}

export function idsOf(nodes: readonly ApiNode[]): readonly string[] {
  return nodes.map(({ ID }) => ID);
}

/**
 * Waits until the Engines run no task of this side, and none is about to start. Only the Engines know that:
 * a manager gives up on the tasks of a silent node.
 */
export async function untilStopped(
  { context, hosts }: Takeover,
  client: ApiClient,
  services: readonly ApiService[],
  nodeIdOf: (host: SwarmHost) => string,
): Promise<void> {
  const graceNs = services.map(service => settingsOf(service).container.StopGracePeriod ?? 0);
  const timeoutMs = TIMEOUT_MS + Math.max(0, ...graceNs) / NS_PER_MS;
  const lost = (): SwarmHost | undefined => hosts.find(({ remote }) => remote.connection.hasEnded);
  const missing = async (): Promise<string> => {
    if (lost() !== undefined) return "";
    const tasks = await client.get<ApiTask[]>("/tasks");
    const reasons = await Promise.all(hosts.map(host => stillRunning(host, nodeIdOf(host), tasks)));
    return reasons.filter(Boolean).join("; ");
  };
  await until(context, missing, { timeoutMs });
  const host = lost();
  if (host !== undefined)
    throw new CliError(`${host.remote.name} does not answer, and may still run tasks`);
}

async function stillRunning(
  { engine, remote }: SwarmHost,
  nodeId: string,
  tasks: readonly ApiTask[],
): Promise<string> {
  const mayStart = (task: ApiTask): boolean =>
    task.Status.State === "running"
      ? isLive(task)
      : compareTaskStates(task.Status.State, "assigned") >= 0 && !isTerminal(task.Status.State);
  if (tasks.some(task => task.NodeID === nodeId && mayStart(task)))
    return `the tasks on ${remote.name} must stop`;
  const filters = filtersQuery([`label=com.docker.swarm.node.id=${nodeId}`]);
  const running = await engine.get<ListedContainer[]>("/containers/json", { filters });
  return running.length === 0
    ? ""
    : `${running.map(containerName).join(", ")} on ${remote.name} must stop`;
}

/** The number of running tasks by service id. */
export function runningTasks(tasks: readonly ApiTask[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const { ServiceID } of tasks.filter(isRunning))
    counts.set(ServiceID, (counts.get(ServiceID) ?? 0) + 1);
  return counts;
}

export interface WantedTasks {
  /** Of the service. */
  readonly id: string;
  readonly name: string;
  readonly running: number;
}

/** Waits until each service of the swarm runs this many tasks. Swarm mode tells nothing more. */
export function untilRunning(
  { context }: Takeover,
  client: ApiClient,
  wanted: readonly WantedTasks[],
): Promise<void> {
  return until(context, async () => {
    const tasks = await client.get<ApiTask[]>("/tasks");
    const counts = runningTasks(tasks);
    const short = wanted.filter(({ id, running }) => (counts.get(id) ?? 0) < running);
    const reasons = short.map(({ id, name, running }) => {
      const error = tasks.findLast(({ ServiceID, Status }) => ServiceID === id && Status.Err)
        ?.Status.Err;
      return `${name} runs ${counts.get(id) ?? 0} of ${running} tasks${error ? ` (${error})` : ""}`;
    });
    return reasons.join("; ");
  });
}
