import { unscoped } from "../../src/model/state/stack-names.ts";
import { isTerminal } from "../../src/model/state/task-state.ts";
import { orNull } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { PlacedTask } from "./hosts.ts";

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
