import type { Role } from "../../../model/access/person.ts";
import { roleOn } from "../../../model/access/projects.ts";
import { hasComposeName, hasRunName } from "../../../model/service/container-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { taskName } from "../../../model/service/task-context.ts";
import type { Network, Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { specOfTask } from "../../../model/state/view.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { sees, shownContainer, shownTask } from "../../access/sight.ts";
import { ADMINS, ofContainer, ofService, ofTask } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { type TaskFilter, taskFilter, valuesOf } from "../../core/filters.ts";
import { findTask } from "../../core/lookup.ts";
import { Sites } from "../../core/services/sites.ts";
import { containerOwner } from "../../core/tasks/container-owner.ts";
import { findTaskContainer } from "../../core/tasks/task-containers.ts";
import { operation } from "../../operation.ts";
import type { Filters, Ref, TaskContainer, TaskView } from "../../views.ts";

function listTasks(
  ctx: OperationContext,
  args: { readonly filters: Filters },
): readonly TaskView[] {
  const { view } = ctx;
  const filter = taskFilter(view, args.filters);
  const upToDate = filter.upToDate ? new UpToDate(view) : null;
  const sites = new SiteProblems(ctx);
  const found: TaskView[] = [];
  for (const task of candidates(view, filter)) {
    if (!matches(view, filter, task) || upToDate?.has(task) === false) continue;
    found.push({ ...taskView(view, task), ...sites.of(task) });
  }
  return found;
}

/** The smallest set of tasks that an index offers for this filter. */
function candidates(view: StateView, filter: TaskFilter): Iterable<Task> {
  if (filter.serviceIds !== null) {
    return filter.serviceIds.flatMap(id => [...view.tasksOfService(id)]);
  }
  if (filter.nodeIds !== null) return filter.nodeIds.flatMap(id => [...view.tasksOfNode(id)]);
  return view.table("tasks").all();
}

function matches(view: StateView, filter: TaskFilter, task: Task): boolean {
  if (filter.nodeIds !== null && !filter.nodeIds.includes(task.nodeId)) return false;
  const runtime = task.serviceId === "" ? "attachment" : "container";
  return filter.test(task, specOfTask(view, task)?.spec.Labels, runtime);
}

/**
 * The docker command's filter `_up-to-date`: tasks that an update would not replace. For a job, only
 * tasks of its current run match. Otherwise the command would consider a global job complete.
 */
class UpToDate {
  readonly #view: StateView;
  readonly #checks = new Map<string, DirtyCheck>();

  constructor(view: StateView) {
    this.#view = view;
  }

  has(task: Task): boolean {
    const { serviceId } = task;
    const service = this.#view.table("services").get(serviceId);
    if (service?.jobIteration !== task.jobIteration) return false;
    const check = this.#checks.getOrInsertComputed(
      serviceId,
      () => new DirtyCheck(this.#view, service),
    );
    return !check.isDirty(task);
  }
}

/** Finds why the sites of a running task do not work. Docker's clients show this in the list of tasks. */
class SiteProblems {
  readonly #view: StateView;
  readonly #sites: Sites;
  readonly #known = new Map<string, string>();

  constructor({ view, nowMs }: Pick<OperationContext, "view" | "nowMs">) {
    this.#view = view;
    this.#sites = new Sites(view, nowMs);
  }

  of(task: Task): Pick<TaskView, "siteProblem"> {
    if (!isServing(this.#view, task)) return {};
    const text = this.#known.getOrInsertComputed(task.serviceId, () => {
      const service = this.#view.table("services").get(task.serviceId);
      const sites = service === undefined ? [] : this.#sites.ofService(service);
      return sites
        .filter(({ problem }) => problem !== "")
        .map(({ host, path, problem }) => `https://${host}${path}: ${problem}`)
        .join("; ");
    });
    return text === "" ? {} : { siteProblem: text };
  }
}

function taskView(view: StateView, task: Task): TaskView {
  const spec = specOfTask(view, task)?.spec ?? null;
  const mode = spec === null ? "replicated" : readService(spec).mode;
  const networks: Record<string, Network> = {};
  for (const { networkId } of task.networks) {
    const network = view.table("networks").get(networkId);
    if (network !== undefined) networks[networkId] = network;
  }
  return { task, spec, job: mode.endsWith("-job"), networks };
}

function getTask(ctx: OperationContext, args: Ref): TaskView {
  return taskView(ctx.view, findTask(ctx.view, args.ref));
}

function taskContainer(
  ctx: OperationContext,
  args: Ref & { readonly role?: Role },
): TaskContainer | null {
  const { person } = ctx;
  const isSeen = ({ serviceName }: Task): boolean =>
    person === null || roleOn(person, serviceName) !== null;
  const task = findTaskContainer(ctx.view, args.ref, isSeen);
  return task && containerOf(ctx.view, task, args.ref);
}

function containerOf(view: StateView, task: Task, ref: string): TaskContainer {
  const { serviceId, nodeId, status } = task;
  const found = { name: taskName(task), serviceId, nodeId, containerId: status.containerId };
  const isComposeName = [hasComposeName, hasRunName].some(has => has(view, task, ref));
  return isComposeName ? { ...found, isComposeName } : found;
}

/** The container that `docker stop` and `start` may change: a kept one, whose task is alive. */
function keptContainer({ view }: OperationContext, { ref }: Ref): TaskContainer | null {
  const task = containerOwner(view, ref) && findTaskContainer(view, ref);
  if (task === null || !readService(specOfTask(view, task)?.spec).keepsContainer) return null;
  const { state, pid } = task.status;
  const goesOn = task.desiredState === "running" && !isTerminal(state) && pid > 0;
  return goesOn ? containerOf(view, task, ref) : null;
}

/** The task that has this name from `compose run --name`. */
function namedRun({ view }: OperationContext, { ref }: { readonly ref: string }) {
  const hasName = (task: Task): boolean => hasRunName(view, task, ref);
  // Return early, because `findTaskContainer` throws for an ambiguous name that may be the Engine's.
  if (!view.table("tasks").unordered().some(hasName)) return null;
  const task = findTaskContainer(view, ref);
  if (task === null || !hasName(task)) return null;
  return { taskId: task.id, serviceId: task.serviceId, hasEnded: isTerminal(task.status.state) };
}

export const TASK_OPERATIONS = {
  /** For `docker rm`, which must also work without a leader. */
  "task.namedRun": operation({ kind: "local", access: ADMINS, run: namedRun }),
  "task.keptContainer": operation({ kind: "local", access: ADMINS, run: keptContainer }),
  "task.containerOwner": operation({
    kind: "local",
    access: ADMINS,
    run: ({ view }: OperationContext, { ref }: Ref) => containerOwner(view, ref),
  }),
  "task.list": operation({
    kind: "read",
    access: {
      role: "view",
      // The filter refuses unknown services.
      on: (asked, { filters }) =>
        valuesOf(filters, "service").flatMap(ref => ofService(asked, { ref })),
      show: (asked, views) =>
        views
          .filter(view => sees(asked, view.task.serviceName))
          .map(view => shownTask(asked, view)),
    },
    run: listTasks,
  }),
  "task.get": operation({
    kind: "read",
    access: { role: "view", on: ofTask, show: shownTask },
    run: getTask,
  }),
  /** The task that owns a container, or null. `role` is the role that the caller's next step needs. */
  "task.container": operation({
    kind: "local",
    access: {
      role: ({ role = "view" }) => role,
      on: ofContainer,
      show: (asked, found) => found && shownContainer(asked, found),
    },
    run: taskContainer,
  }),
};
