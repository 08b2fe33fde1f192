import { MS_PER_S } from "../../../base/units.ts";
import type { NamedSpec, PortConfig } from "../../../model/api/service-spec.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Intent } from "../../../model/service/stopped-spec.ts";
import type { Change } from "../../../model/state/change.ts";
import { newTask } from "../../../model/state/new-task.ts";
import type { Task } from "../../../model/state/rows.ts";
import { findNode } from "../lookup.ts";
import { createServiceChanges, FIRST_SPEC_VERSION, type Moment } from "../services/service-rows.ts";

/** A task that a service had in Docker's swarm mode. */
export interface PastTask {
  /** Its id in this cluster. */
  readonly id: string;
  readonly slot: number;
  /** Empty if the node has left. */
  readonly nodeId: string;
  readonly state: "complete" | "failed" | "shutdown";
  /** The id of the task that continues its work on the same node. Absent: none does. */
  readonly nextId?: string;
}

/** What a service brings along from swarm mode. */
export interface ServicePast {
  /** The published ports, with the numbers that the swarm has assigned. */
  readonly ports: readonly PortConfig[];
  readonly tasks: readonly PastTask[];
}

/**
 * Creates a service with its ended tasks from swarm mode. The planners read from these tasks where the
 * service's volumes are, and whether a job is complete.
 */
export function createWithPast(
  id: string,
  { spec, isStopped }: Intent<NamedSpec>,
  { ports, tasks }: ServicePast,
  moment: Moment,
): readonly Change[] {
  const rows = tasks.flatMap(task => rowsOf(id, spec, task, moment));
  return [
    ...createServiceChanges(id, spec, moment, { ports, isStopped }),
    ...rows.map((row): Change => ({ op: "create", table: "tasks", row })),
  ];
}

function rowsOf(
  serviceId: string,
  spec: NamedSpec,
  { id, slot, nodeId, state, nextId }: PastTask,
  { view, nowMs }: Moment,
): readonly Task[] {
  const { isJob, isGlobal, mounts, name: serviceName, stateful } = readService(spec);
  const wanted = isJob ? "complete" : "running";
  const first = newTask(nowMs, {
    id,
    serviceId,
    serviceName,
    specVersion: FIRST_SPEC_VERSION,
    jobIteration: 0,
    slot,
    nodeId: nodeId === "" ? "" : findNode(view, nodeId).id,
    desiredState: wanted,
    startAfterMs: 0,
    ...(stateful && { stateful }),
  });
  const ended: Task = {
    ...first,
    desiredState: isJob && state === "complete" ? wanted : "shutdown",
    status: { ...first.status, state, message: "ran in swarm mode" },
    runningSinceMs: nowMs - MS_PER_S,
    endedAtMs: nowMs,
  };
  if (nextId === undefined) return [ended];
  // `awaitsFirstRun` keeps the successor on the node with its data until it has run there.
  const hasData = !isGlobal && mounts.some(({ Source }) => Source);
  return [ended, { ...first, id: nextId, ...(hasData && { awaitsFirstRun: true }) }];
}
