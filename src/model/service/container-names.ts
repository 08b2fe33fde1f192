import type { ServiceSpec } from "../api/service-spec.ts";
import { releasesOf } from "../state/releases.ts";
import type { Service, Task } from "../state/rows.ts";
import { stackOf, unscoped } from "../state/stack-names.ts";
import { isTerminal } from "../state/task-state.ts";
import { type StateView, specOfTask } from "../state/view.ts";
import { readService } from "./read-service.ts";
import { isStopped } from "./stopping.ts";
import { stopsByHand } from "./stops-by-hand.ts";

/** The names by which scripts for docker compose find containers (docs/design/containers.md). */

/** The `container_name` of each service, from the newest release that has any. Undefined if none has. */
export function containerNamesOf(
  view: StateView,
  stack: string,
): Readonly<Record<string, string>> | undefined {
  return releasesOf(view, stack).findLast(({ containerNames }) => containerNames)?.containerNames;
}

/** The compose project of the task. Null if its service was not deployed by `swarmd compose`. */
function projectOf(view: StateView, task: Task): string | null {
  const { isCompose, labels } = readService(specOfTask(view, task)?.spec);
  return isCompose ? stackOf(labels) : null;
}

export function containerNameOf(view: StateView, task: Task): string | undefined {
  const stack = projectOf(view, task);
  return stack === null ? undefined : containerNamesOf(view, stack)?.[task.serviceName];
}

/** Whether docker compose would give the task's container this name, such as `shop-db-1`. */
export function hasComposeName(view: StateView, task: Task, name: string): boolean {
  const stack = projectOf(view, task);
  if (stack === null) return false;
  // A task of a global service has slot 0, and counts as the first container.
  const numbered = numberedName(stack, task.serviceName, task.slot || 1);
  return name === numbered || name === containerNameOf(view, task);
}

function numberedName(stack: string, service: string, slot: number): string {
  return `${stack}-${unscoped(stack, service)}-${slot}`;
}

/**
 * The service that `docker start NAME` starts: a stopped one whose first container docker compose would give
 * this name, even if it has none yet, or one with a replica of that name that was stopped by hand.
 */
export function stoppedServiceNamed(view: StateView, name: string): Service | undefined {
  const hasName = ({ spec }: Service): boolean => {
    const stack = stackOf(spec.Labels);
    const given = containerNamesOf(view, stack)?.[spec.Name];
    return name === given || name === numberedName(stack, spec.Name, 1);
  };
  const isMeant = (service: Service): boolean =>
    isStopped(service) ? hasName(service) : endedStopNamed(view, service, name) !== undefined;
  return view
    .table("services")
    .unordered()
    .find(service => !service.pendingDelete && isMeant(service));
}

/** A task that had to end after `docker stop`, as in a drain, so that no Engine can start its container. */
export function endedStopNamed(view: StateView, { id }: Service, name: string): Task | undefined {
  return stopsByHand(view, id).find(
    task => isTerminal(task.status.state) && hasComposeName(view, task, name),
  );
}

/** The name that `compose run --name` has given a one-off job. It is stored as the first network alias. */
export function runNameOf(spec: ServiceSpec | undefined): string | undefined {
  const { oneOff, labels, networks } = readService(spec);
  return oneOff === null || stackOf(labels) === "" ? undefined : networks[0]?.Aliases[0];
}

export function hasRunName(view: StateView, task: Task, name: string): boolean {
  return runNameOf(specOfTask(view, task)?.spec) === name;
}
