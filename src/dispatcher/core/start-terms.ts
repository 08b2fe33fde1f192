import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type { AssignedTask } from "../../model/node/assignment.ts";
import { readService } from "../../model/service/read-service.ts";
import { fullNames, servicesAfter } from "../../model/service/start-order.ts";
import { releasesOf } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";

/** What a node must know of other tasks and services to judge the start of a task. */
export function startTerms(
  view: StateView,
  task: Task,
  spec: ServiceSpec,
): Pick<AssignedTask, "formerPorts" | "mustPassHooks"> {
  const service = view.table("services").get(task.serviceId);
  if (service === undefined || task.runningSinceMs > 0 || isTerminal(task.status.state)) return {};
  const { checksHealthEarly, hooks } = readService(spec);
  const isAwaited = checksHealthEarly && isAwaitedHealthy(view, service);
  const mustPassHooks = hooks.post_start !== undefined && isOfNewRelease(view, service, task);
  return {
    ...(isAwaited && { formerPorts: formerPorts(view.tasksOfService(service.id)) }),
    ...(mustPassHooks && { mustPassHooks }),
  };
}

function isAwaitedHealthy(view: StateView, service: Service): boolean {
  const last = releasesOf(view, stackOf(service.spec.Labels)).at(-1);
  if (last?.awaitedHealthy?.includes(service.spec.Name)) return true;
  return servicesAfter(view, service).some(({ spec }) =>
    readService(spec).startsAfter.some(
      ({ name, condition }) =>
        condition === "healthy" && fullNames(spec, name).includes(service.spec.Name),
    ),
  );
}

/** Caches `formerPorts`, because all replicas of a service may be assigned at once. */
const FORMER_PORTS = new WeakMap<readonly Task[], readonly number[]>();

/** The ports of all tasks that have run. The last task alone may lack one that a rollback brings back. */
function formerPorts(tasks: readonly Task[]): readonly number[] {
  return FORMER_PORTS.getOrInsertComputed(tasks, () => {
    const ran = tasks.filter(({ runningSinceMs }) => runningSinceMs > 0);
    return [...new Set(ran.flatMap(({ status }) => status.listening ?? []))];
  });
}

/** Whether a `compose up` that is still being judged has made the task. No hook may fail a rollback. */
function isOfNewRelease(view: StateView, { spec, specVersion }: Service, task: Task): boolean {
  const last = releasesOf(view, stackOf(spec.Labels)).at(-1);
  if (last?.state !== "deploying" || last.origin !== "compose up") return false;
  return last.watched.includes(spec.Name) && task.specVersion === specVersion && !task.isRollback;
}
