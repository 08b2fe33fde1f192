import type { ServiceSpec } from "../api/service-spec.ts";
import type { Service, StartWait, Task, UpdateStatus } from "../state/rows.ts";
import { isServing } from "../state/serving.ts";
import { scoped, stackOf } from "../state/stack-names.ts";
import { isWanted } from "../state/task-state.ts";
import type { StateView } from "../state/view.ts";
import { type Dependency, dependenciesOf, type StartCondition } from "./options/start-order.ts";
import { readService, type ServiceSettings } from "./read-service.ts";
import { sameTasks } from "./spec-equality.ts";
import type { Intent } from "./stopped-spec.ts";
import { isStopped } from "./stopping.ts";

/**
 * Resolves the dependencies between services (the label `swarmd.after`, or `depends_on` in a compose
 * file), finds cycles among them, and decides when the tasks of a service must wait for its dependencies.
 */

/** The services that a name in a label can mean, by priority: in stack `shop`, `db` is `shop_db` or `db`. */
export function fullNames({ Labels: labels }: ServiceSpec, name: string): readonly string[] {
  const stack = stackOf(labels);
  return stack === "" ? [name] : [scoped(stack, name), name];
}

type Named = Pick<Service, "id" | "spec">;

/**
 * Finds the service for a name in a label: one of the same stack by its short name, or one of
 * another stack by its full name.
 */
export function findDependency<S extends Named>(
  byName: (name: string) => S | undefined,
  spec: ServiceSpec,
  name: string,
): S | undefined {
  const [own = "", foreign] = fullNames(spec, name);
  const found = byName(own);
  if (found !== undefined || foreign === undefined) return found;
  const other = byName(foreign);
  const isInStack = stackOf(other?.spec.Labels) !== "";
  return isInStack ? other : undefined;
}

/**
 * The names of the services after which this one starts. A companion (a sidecar) starts after its main
 * service, even without `swarmd.after`.
 */
export function startsAfter(spec: ServiceSpec): readonly string[] {
  const { main, startsAfter: dependencies } = readService(spec);
  const names = dependencies.map(({ name }) => name);
  return main === null ? names : [...names, main];
}

/**
 * The dependency cycle that `service` would be in with its new spec, as names that begin and end with its
 * own. Null if there is none.
 */
export function cycleThrough(
  view: Pick<StateView, "serviceByName" | "departingServices">,
  service: Named,
): readonly string[] | null {
  const byName = (name: string): Named | undefined =>
    name === service.spec.Name
      ? service
      : (view.serviceByName(name) ?? view.departingServices(name)[0]);
  /**
   * For each service that the search has reached: the one that depends on it, and through which it was
   * found.
   */
  const foundFrom = new Map<Named, Named>();
  const unvisited = [service];
  for (let other = unvisited.pop(); other !== undefined; other = unvisited.pop()) {
    for (const name of startsAfter(other.spec)) {
      const next = findDependency(byName, other.spec, name);
      if (next === undefined || foundFrom.has(next)) continue;
      foundFrom.set(next, other);
      if (next === service) return namesBetween(service, foundFrom);
      unvisited.push(next);
    }
  }
  return null;
}

/** The names on the way from the service back to itself. */
function namesBetween(service: Named, foundFrom: ReadonlyMap<Named, Named>): readonly string[] {
  const names = [service.spec.Name];
  for (let other = foundFrom.get(service); other !== undefined; other = foundFrom.get(other)) {
    names.push(other.spec.Name);
    if (other === service) break;
  }
  return names.reverse();
}

/**
 * The full names of the services after which this one starts. The state's index calls this for each
 * change on every manager, so it does not read the whole spec.
 */
export function awaitedNames(spec: ServiceSpec): readonly string[] {
  return dependenciesOf(spec.Labels ?? {}).flatMap(({ name }) => fullNames(spec, name));
}

/** The services, also those being removed, that start after the one of this name. */
export function servicesAfter(view: StateView, { id, spec: { Name = "" } }: Named): Service[] {
  return view.dependentsOf(Name).filter(other => other.id !== id);
}

export interface FoundDependency extends Dependency {
  readonly service: Service;
}

/**
 * The direct and indirect dependencies. The indirect ones matter, because an application often names only
 * its migration, and not its database. Empty if the service is in a cycle.
 */
export function allDependencies(view: StateView, service: Named): readonly FoundDependency[] {
  return dependenciesThrough(view, service, () => true);
}

/**
 * The long-running services that should run before this one starts: its dependencies, and those of the jobs
 * among them. If `web` waits for the job `migrate`, and that waits for `db`, the result is `db`.
 */
export function startDependencies(view: StateView, service: Named): readonly FoundDependency[] {
  const isJob = ({ spec }: Named): boolean => readService(spec).isJob;
  return dependenciesThrough(view, service, isJob).filter(
    found => !isJob(found.service) && readService(found.service.spec).schedule === null,
  );
}

/** The jobs that are the `pre_start` hooks of the service, the last one first. */
export function preStartHooks(view: StateView, service: Named): readonly Service[] {
  if (readService(service.spec).startsAfter.length === 0) return [];
  const isHook = ({ spec }: Named): boolean => readService(spec).preStartOf === service.spec.Name;
  return dependenciesThrough(view, service, isHook)
    .map(found => found.service)
    .filter(isHook);
}

/** The direct dependencies, and those of each dependency that passes `isFollowed`. Empty in a cycle. */
function dependenciesThrough(
  view: StateView,
  service: Named,
  isFollowed: (dependency: Named) => boolean,
): readonly FoundDependency[] {
  const found: FoundDependency[] = [];
  const seen = new Set([service]);
  // The loop also visits the services that it adds to the set.
  for (const { spec } of seen) {
    for (const dependency of readService(spec).startsAfter) {
      const next = findDependency(name => view.serviceByName(name), spec, dependency.name);
      if (next === undefined) continue;
      if (next.id === service.id) return [];
      if (isFollowed(next)) seen.add(next);
      found.push({ ...dependency, service: next });
    }
  }
  return found;
}

/** The reverse of `allDependencies`. */
export function allDependents(view: StateView, service: Named): readonly Service[] {
  const found = new Set(servicesAfter(view, service));
  for (const other of found) {
    if (other.id === service.id) return [];
    for (const next of servicesAfter(view, other)) found.add(next);
  }
  return [...found];
}

export const CONDITION_TEXTS: Readonly<Record<StartCondition, string>> = {
  started: "to start",
  healthy: "to be healthy",
  completed: "to complete",
};

/**
 * For the condition `healthy`, whether the task has passed its own checks. It may still fail those of its
 * sites, which the dependent may be about to repair, as a migration does. For the other conditions, only
 * whether its process has started.
 */
export function reaches(view: StateView, task: Task, condition: StartCondition): boolean {
  if (condition === "healthy") return isServing(view, task) || task.status.isAwaitingSites === true;
  return task.status.pid > 0 || task.runningSinceMs > 0 || task.status.state === "complete";
}

/** Whether a task of the service meets the condition at this moment. */
export function isAvailable(view: StateView, { id }: Named, condition: StartCondition): boolean {
  const isAlive = ({ desiredState, status, nodeId }: Task): boolean =>
    isWanted(desiredState) &&
    status.pid > 0 &&
    status.hasExited !== true &&
    view.table("nodes").get(nodeId)?.status.state !== "down";
  return view.tasksOfService(id).some(task => isAlive(task) && reaches(view, task, condition));
}

/** The error for a dependency cycle. `names` begins and ends with the same service. */
export function cycleText(names: readonly string[]): string {
  const [first, ...others] = names.slice(0, -1);
  if (others.length === 0) return `service ${first} would wait for itself`;
  return `services ${[first, ...others].join(", ")} would wait for each other`;
}

/**
 * Whether the spec contains a health check. A check in the image does not count, because it is
 * unknown here.
 */
export function hasCheck({ container: { Healthcheck: health }, checks }: ServiceSettings): boolean {
  const isOff = health?.Test?.[0] === "NONE";
  return (health !== undefined && !isOff) || checks.ready !== undefined;
}

/** Why a service with this spec can never reach the condition, as the end of a sentence. Null if it can. */
export function neverMeets(spec: ServiceSpec, condition: StartCondition): string | null {
  const service = readService(spec);
  if (condition === "started") return null;
  if (service.schedule !== null) return "runs on a schedule: only its start can be waited for";
  if (condition === "completed") {
    return service.isJob ? null : "never completes: it is not a job (mode replicated-job)";
  }
  if (service.isJob) return "is a job: wait until it has started or completed";
  if (hasCheck(service)) return null;
  return (
    "has no check that tells when it is healthy: give it a health check or the label swarmd.ready. " +
    "If its image has a HEALTHCHECK, set an option of the health check, such as its retries"
  );
}

/**
 * The field `startWait` of a new or updated service. Null if its tasks may start at once. `runs` is the
 * spec version that keeps running during the wait, or 0 for none.
 */
export function nextStartWait(
  service: Service | null,
  { spec, isStopped: stops }: Intent,
  {
    nowMs,
    runsAsJob,
    isRestart = false,
  }: { readonly nowMs: number; readonly runsAsJob: boolean; readonly isRestart?: boolean },
): StartWait | null {
  if (readService(spec).startsAfter.length === 0 || stops) return null;
  const since = { sinceMs: nowMs, reason: "" };
  // A new or stopped service has no tasks that could keep running.
  if (service === null || isStopped(service)) return { ...since, runs: 0 };
  const before = service.startWait ?? null;
  // An update during a wait begins the wait again, and the same old version keeps running.
  if (before !== null) return { ...since, runs: before.runs };
  // An update that replaces no tasks has nothing to wait for.
  if (!isRestart && sameTasks(service.spec, spec)) return null;
  return { ...since, runs: runsAsJob ? 0 : service.specVersion };
}

/** The update status that users see while an update waits for dependencies. Null if none waits. */
export function waitingUpdate({ startWait }: Service): UpdateStatus | null {
  // The reason is empty until the leader has examined the service.
  if (!startWait || startWait.reason === "") return null;
  const { sinceMs: startedAtMs, reason: message } = startWait;
  return { state: "updating", startedAtMs, completedAtMs: 0, message };
}

/** Whether the task must not start yet, because its service waits for another one. */
export function isHeldBack({ startWait }: Service, { specVersion }: Task): boolean {
  if (!startWait) return false;
  return specVersion > startWait.runs;
}
