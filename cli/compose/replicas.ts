import { showsStop } from "../../src/model/service/stopped-spec.ts";
import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { downLines, isReachable, type PlacedTask, placedTasks } from "./hosts.ts";
import type { Deployed } from "./selection.ts";

/** The container that a replica has now, as docker compose would list it. */
export interface Replica {
  readonly task: PlacedTask;
  readonly containerId: string;
  /** Such as `shop-db-1`. Managers find the container by it. */
  readonly name: string;
  readonly isRunning: boolean;
}

/** The fields of the Engine's answer that the lists show. */
export interface Inspected {
  readonly Image: string;
  readonly State: {
    readonly Status: string;
    readonly ExitCode: number;
    readonly Health?: { readonly Status: string };
  };
}

function isRunning({ Status, isLost }: PlacedTask): boolean {
  return (
    !isLost &&
    !isTerminal(Status.State) &&
    (Status.State === "running" || Boolean(Status.ContainerStatus?.PID))
  );
}

/** The tasks of each replica. */
export function byReplica(tasks: readonly PlacedTask[]): PlacedTask[][] {
  const keyOf = ({ service, Slot, NodeID }: PlacedTask): string => `${service}.${Slot || NodeID}`;
  return [...Map.groupBy(tasks, keyOf).values()];
}

/** Of each replica, the newest container that runs, or else its newest one. */
export function replicasOf(stack: string, tasks: readonly PlacedTask[]): readonly Replica[] {
  return byReplica(tasks).flatMap(all => {
    const byAge = all
      .filter(({ Status }) => Status.ContainerStatus?.ContainerID)
      .sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
    const task = byAge.findLast(isRunning) ?? byAge.at(-1);
    if (task === undefined) return [];
    return {
      task,
      containerId: task.Status.ContainerStatus?.ContainerID ?? "",
      name: `${stack}-${unscoped(stack, task.service)}-${task.Slot || 1}`,
      isRunning: isRunning(task),
    };
  });
}

/** Null if the container is gone, or its host is down. */
export async function inspectReplica(
  context: CliContext,
  { task, containerId }: Replica,
): Promise<Inspected | null> {
  return task.isLost
    ? null
    : orNull(context.client().get<Inspected>(`/containers/${containerId}/json`));
}

export interface IndexFlags {
  readonly index?: string;
}

/** During a start-first update, a replica has two containers. */
export function newestOfEachReplica(tasks: readonly PlacedTask[]): PlacedTask[] {
  return byReplica(tasks).map(own =>
    own.reduce((a, b) => (Date.parse(b.CreatedAt) > Date.parse(a.CreatedAt) ? b : a)),
  );
}

/**
 * The containers of a service: first those of its newest version, and among them those that are ready. New
 * code may need a migration before it can become ready. With `orStopped`, stopped containers count
 * if none runs. Throws if the service has no container.
 */
export async function containersOf(
  context: CliContext,
  { stack, chosen, outdatedTasks }: Deployed,
  service: string,
  { index, orStopped = false }: IndexFlags & { readonly orStopped?: boolean },
): Promise<readonly [PlacedTask, ...PlacedTask[]]> {
  if (index !== undefined && chosen.some(({ Mode }) => Mode?.Global !== undefined)) {
    const text = `${service} is a global service, and its containers have no numbers`;
    throw new CliError(`${text}: leave out --index`, EXIT_USAGE);
  }
  const names = chosen.map(({ Name }) => Name);
  const tasks = (await placedTasks(context, stack, names)).filter(
    ({ Slot }) => index === undefined || String(Slot) === index,
  );
  const down = downLines(stack, tasks);
  const isOutdated = ({ ID }: PlacedTask): boolean => outdatedTasks.includes(ID);
  const [first, ...others] = newestOfEachReplica(tasks.filter(isReachable)).sort(
    (a, b) =>
      Number(isOutdated(a)) - Number(isOutdated(b)) || a.Status.State.localeCompare(b.Status.State),
  );
  if (first === undefined) {
    const [stopped] = orStopped && down.length === 0 ? replicasOf(stack, tasks) : [];
    if (stopped !== undefined) return [stopped.task];
    const what = index === undefined ? "service" : `replica ${index} of service`;
    const next = chosen.some(showsStop) ? `start ${service}` : "ps";
    const text = `${what} ${service} is not running: swarmd compose ${next}`;
    throw new CliError([text, ...down].join("\n"));
  }
  for (const line of down) context.warn(`warning: ${line}`);
  if (isOutdated(first))
    context.warn(
      `warning: this container still runs an earlier version of ${service}: swarmd compose ps`,
    );
  return [first, ...others];
}
