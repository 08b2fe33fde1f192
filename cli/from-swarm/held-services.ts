import type { NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { recreated, withReplicas } from "../../src/model/service/edit-spec.ts";
import { filtersQuery } from "../client.ts";
import { CliError } from "../errors.ts";
import { until } from "../hosts/until.ts";
import type { ApiService, ApiTask } from "../types.ts";
import { withDataLabels } from "./core/copies.ts";
import {
  hasLimitedRestarts,
  namesakeIn,
  type TakeoverHold,
  takeoverHoldOf,
  withHold,
} from "./core/holds.ts";
import { byService, isLive } from "./core/slots.ts";
import { settingsOf, type Workload } from "./core/swarm.ts";
import { runningTasks, setAvailability, untilRunning } from "./nodes.ts";
import { swarmManager, type Takeover } from "./takeover.ts";

/** Starts the swarm's services on the nodes that their holds name (`core/holds.ts`). */

export interface Held extends TakeoverHold {
  readonly id: string;
  readonly name: string;
  readonly isGlobal: boolean;
  /** Whether a replica may start elsewhere if its node is not active. */
  readonly mayMove: boolean;
}

/** A task that has ended would keep its slot, unless the tasks change. */
export function holdService(takeover: Takeover, id: string, hold: TakeoverHold): Promise<void> {
  return update(takeover, id, Spec =>
    withHold(hasLimitedRestarts({ Spec }) ? recreated(Spec) : Spec, hold),
  );
}

/** An update would repeat a job. For other services, labels restart nothing. */
export async function returnDataLabels(
  takeover: Takeover,
  old: Workload,
  present: Workload,
): Promise<void> {
  for (const service of old.services.filter(other => !settingsOf(other).isJob)) {
    const copy = namesakeIn(present, service)?.Spec;
    if (copy === undefined || withDataLabels(service.Spec, copy) === service.Spec) continue;
    await update(takeover, service.ID, spec => withDataLabels(spec, copy));
  }
}

function isStepwise({ isOrdered, nodes }: TakeoverHold): boolean {
  return isOrdered && new Set(nodes).size > 1;
}

/** Returns the held services when no task of them waits that could get a wrong node. */
export async function readHeld(
  takeover: Takeover,
  allowEmpty: readonly string[],
): Promise<readonly Held[]> {
  const swarm = swarmManager(takeover);
  const held: Held[] = [];
  const emptied: Held[] = [];
  for (const service of await swarm.get<ApiService[]>("/services")) {
    const hold = takeoverHoldOf(service.Spec);
    if (hold === null) continue;
    const { name, replicas, isGlobal, mounts } = settingsOf(service);
    const isFree = allowEmpty.includes(name);
    const mayMove = isFree || mounts.length === 0;
    const present = {
      ...hold,
      ...(isFree && { running: 0 }),
      id: service.ID,
      name,
      isGlobal,
      mayMove,
    };
    held.push(present);
    // An interrupted run may have stopped in the middle of a step.
    if (isStepwise(hold) && replicas > 0) await holdService(takeover, service.ID, hold);
    if (isStepwise(hold) || replicas === 0) emptied.push(present);
  }
  const listed = takeover.hosts.map(host => host.swarm.NodeID);
  const mayRun = (task: ApiTask): boolean =>
    isLive(task) || (task.Status.State === "running" && listed.includes(task.NodeID ?? ""));
  await until(takeover.context, async () => {
    const tasks = byService(await swarm.get<ApiTask[]>("/tasks"));
    const left = emptied.find(({ id }) => tasks.get(id)?.some(mayRun));
    return left === undefined ? "" : `the tasks of ${left.name} must end`;
  });
  return held;
}

/** Starts the replicas whose nodes are among the active ones. Returns why some do not run. */
export async function startHeld(
  takeover: Takeover,
  held: readonly Held[],
  active: readonly string[],
): Promise<readonly string[]> {
  // Within its nodes, the swarm gives each a task before it gives one a second.
  for (const { id, nodes, replicas, isGlobal } of held.filter(other => !isStepwise(other))) {
    const count =
      nodes.length === 0 ? replicas : nodes.filter(node => active.includes(node)).length;
    if (isGlobal) await update(takeover, id, recreated);
    else if (count > 0) await scale(takeover, id, count);
  }
  const failures: string[] = [];
  for (const service of held.filter(isStepwise)) {
    await startStepwise(takeover, service, active).catch((error: unknown) => {
      if (!(error instanceof CliError) || takeover.context.interrupt.aborted) throw error;
      failures.push(error.message);
    });
  }
  return failures;
}

/** Constraints cannot name a node for each slot. So a slot gets its task while the other nodes pause. */
async function startStepwise(
  takeover: Takeover,
  { id, name, nodes, mayMove }: Held,
  active: readonly string[],
): Promise<void> {
  const swarm = swarmManager(takeover);
  const own = active.filter(node => nodes.includes(node));
  let placed = 0;
  try {
    for (const wanted of nodes) {
      const node = own.includes(wanted) ? wanted : own.find(() => mayMove);
      if (node === undefined) return;
      await setAvailability(
        swarm,
        own.filter(other => other !== node),
        "pause",
      );
      await setAvailability(swarm, [node], "active");
      await scale(takeover, id, placed + 1);
      await until(takeover.context, async () => {
        const tasks = await swarm.get<ApiTask[]>("/tasks", {
          filters: filtersQuery([`service=${id}`]),
        });
        const task = tasks.filter(isLive).find(({ Slot }) => Slot === placed + 1);
        return task?.NodeID === node
          ? ""
          : `${name} must start on the host with its data: ${task?.Status.Err}`;
      });
      placed += 1;
    }
  } catch (error) {
    await scale(takeover, id, placed);
    throw error;
  } finally {
    await setAvailability(swarm, own, "active");
  }
}

/**
 * Releases the services when they run: until then, a task that fails could be replaced on another host.
 * Returns why the others stay held.
 */
export async function releaseHeld(
  takeover: Takeover,
  held: readonly Held[],
  active: readonly string[],
): Promise<readonly string[]> {
  const swarm = swarmManager(takeover);
  const absent = ({ nodes }: Held): number => nodes.filter(node => !active.includes(node)).length;
  const waiting = held.filter(other => absent(other) > 0 && !other.mayMove);
  const failures = waiting.map(
    ({ name }) => `${name} waits for a node with its data, which is not active`,
  );
  const started = held
    .filter(other => !waiting.includes(other))
    .map(other => ({ ...other, running: other.running - absent(other) }));
  await untilRunning(takeover, swarm, started).catch((error: unknown) => {
    if (!(error instanceof CliError) || takeover.context.interrupt.aborted) throw error;
    failures.push(error.message);
  });
  const tasks = await swarm.get<ApiTask[]>("/tasks");
  const [counts, ofService] = [runningTasks(tasks), byService(tasks)];
  for (const { id, name, running, nodes, mayMove } of started) {
    if ((counts.get(id) ?? 0) < running) continue;
    if (
      nodes.length > 0 &&
      !mayMove &&
      ofService.get(id)?.some(task => isLive(task) && !task.NodeID)
    ) {
      failures.push(`${name} cannot start on the host with its data`);
      continue;
    }
    // Constraints that the tasks still meet restart nothing.
    await update(takeover, id, spec => withHold(spec, null));
    // Otherwise a rollback would bring the hold back.
    await update(takeover, id, spec => spec);
  }
  return failures;
}

function scale(takeover: Takeover, id: string, replicas: number): Promise<void> {
  return update(takeover, id, spec => withReplicas(spec, replicas));
}

/** The swarm itself writes to a service after each update, so the next one may have to be repeated. */
function update(
  takeover: Takeover,
  id: string,
  edit: (spec: NamedSpec) => ServiceSpec,
): Promise<void> {
  const swarm = swarmManager(takeover);
  return until(takeover.context, async () => {
    const { Spec, Version } = await swarm.get<ApiService>(`/services/${id}`);
    await swarm.post(`/services/${id}/update`, edit(Spec), { version: Version.Index });
    return "";
  });
}
