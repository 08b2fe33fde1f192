import { refusePlainly } from "../../../control/core/errors.ts";
import { findDependency, startsAfter } from "../../../model/service/start-order.ts";
import { type Service, specRowId } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isKept, mountedNames } from "../../../model/volumes/users.ts";
import { formerWriters } from "../../../orchestrator/core/handover.ts";

/**
 * Finds deadlocks in a deployment that passes a kept volume from one service, the *giver*, to another, the
 * *taker*. Two waits can form a cycle: the taker starts after the giver's old tasks have ended, and these
 * keep running until the giver's dependencies have started.
 */

/** The state before and after the deployment. */
export interface States {
  readonly before: StateView;
  readonly after: StateView;
}

export interface Handover {
  readonly giver: Service;
  readonly taker: Service;
  readonly volume: string;
}

/** The handovers of a service whose old tasks stay while it waits for its dependencies. */
export function handoversOf(states: States, giver: Service): readonly Handover[] {
  const { after } = states;
  const running = after.table("serviceSpecs").get(specRowId(giver.id, giver.startWait?.runs ?? 0));
  if (running === undefined) return [];
  return [...mountedNames({ id: giver.id, spec: running.spec }).keys()]
    .filter(volume => !mountedNames(giver).has(volume) && isKept(after, volume))
    .flatMap(volume => after.servicesMounting(volume).map(taker => ({ giver, taker, volume })))
    .filter(handover => takerWaits(states, handover));
}

/** Refuses the handover if its giver waits for its taker, directly or by way of others in `all`. */
export function checkHandover(states: States, handover: Handover, all: readonly Handover[]): void {
  const { giver, taker, volume } = handover;
  // A deadlock that exists already must not bar the deployment of other services.
  if (!isChanged(states, giver) && !isChanged(states, taker)) return;
  const byTaker = Map.groupBy(all, other => other.taker);
  const own = dependenciesOf(states.after, giver);
  // The loop also visits the services that it adds to the set.
  const awaited = new Set(own);
  for (const service of awaited) {
    const givers = byTaker.get(service)?.map(other => other.giver) ?? [];
    for (const waiting of [service, ...givers])
      for (const dependency of dependenciesOf(states.after, waiting)) awaited.add(dependency);
  }
  if (!awaited.has(taker)) return;
  const after = own.includes(taker) ? "it" : "a service that waits for it";
  refusePlainly(
    `it gives volume ${volume} to ${taker.spec.Name} and starts after ${after}, so each would wait ` +
      "for the other. Deploy once without that dependency, and then add it",
  );
}

function dependenciesOf(view: StateView, { spec }: Service): readonly Service[] {
  return startsAfter(spec).flatMap(
    name => findDependency(full => view.serviceByName(full), spec, name) ?? [],
  );
}

function isChanged({ before }: States, { id, specVersion }: Service): boolean {
  return before.table("services").get(id)?.specVersion !== specVersion;
}

/** Whether the taker starts only after the giver's old tasks. It does not if both have shared the volume. */
function takerWaits(states: States, handover: Handover): boolean {
  const { before, after } = states;
  const { taker, volume } = handover;
  const old = before.servicesMounting(volume).find(({ id }) => id === taker.id);
  if (old === undefined) return true;
  // An earlier deployment has put the volume into the taker's spec.
  const tasks = before.tasksOfService(taker.id);
  const isPrepared = tasks.some(({ desiredState }) => desiredState === "ready");
  if (isPrepared && hasWriter(before, { ...handover, taker: old })) return true;
  if (!isChanged(states, taker)) return false;
  const hasWorkedWithIt =
    mountedNames({ id: taker.id, spec: taker.previousSpec ?? taker.spec }).has(volume) ||
    tasks.some(({ status }) => status.state === "running");
  return !hasWorkedWithIt || hasWriter(after, handover);
}

function hasWriter(view: StateView, { giver, taker }: Handover): boolean {
  for (const { task } of formerWriters(view, taker)) if (task.serviceId === giver.id) return true;
  return false;
}
