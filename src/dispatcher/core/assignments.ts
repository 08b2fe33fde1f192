import { isIn } from "../../base/lookups.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import type {
  AssignedTask,
  AssignmentChange,
  DependencyKind,
} from "../../model/node/assignment.ts";
import { containerNameOf } from "../../model/service/container-names.ts";
import { earlierImagesOf } from "../../model/service/earlier-images.ts";
import { withHostname, withLogDriver } from "../../model/service/edit-spec.ts";
import { sameContainers } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import type { Release } from "../../model/state/release-rows.ts";
import type { Config, Secret, Task } from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { startTerms } from "./start-terms.ts";

/** A node's assignments are the tasks that it must run, and their dependencies: secrets and configs. */

/** The fields of a task that its node acts on. If they are unchanged, nothing is sent. */
function taskFingerprint(task: Task): string {
  return JSON.stringify([
    task.desiredState,
    task.specVersion,
    task.networks,
    task.assignedGeneric,
    task.startAfterMs,
    task.awaitedAnswers?.length,
    task.isGraceOver,
    task.grace?.ms,
  ]);
}

/** Whether a change of a task must be sent to its node. Most status changes came from the node itself. */
export function concernsNodes(before: Task | null, after: Task | null): boolean {
  if (before === null || after === null) return true;
  return !(
    before.nodeId === after.nodeId &&
    before.desiredState === after.desiredState &&
    before.specVersion === after.specVersion &&
    before.networks === after.networks &&
    before.assignedGeneric === after.assignedGeneric &&
    before.startAfterMs === after.startAfterMs &&
    before.awaitedAnswers === after.awaitedAnswers &&
    before.clientWait === after.clientWait &&
    before.isGraceOver === after.isGraceOver &&
    before.grace === after.grace &&
    belongsToAssignments(before) === belongsToAssignments(after) &&
    isTerminal(before.status.state) === isTerminal(after.status.state)
  );
}

/** The tasks whose containers may need other names after this change of a release. */
export function renamedTasks(
  view: StateView,
  before: Release | null,
  after: Release | null,
): readonly Task[] {
  if (!after?.containerNames || before?.containerNames === after.containerNames) return [];
  return after.services.flatMap(({ Name }) =>
    view.tasksOfService(view.serviceByName(Name)?.id ?? ""),
  );
}

/** Whether the task belongs in its node's assignments. Ended tasks do, because their containers hold logs. */
function belongsToAssignments(task: Task): boolean {
  return compareTaskStates(task.status.state, "assigned") >= 0 && task.status.state !== "orphaned";
}

/** Fills in the cluster's defaults for tasks: Docker's SwarmSpec.TaskDefaults, and the limit of logs. */
function withTaskDefaults(view: StateView, task: Task, spec: ServiceSpec): AssignedTask {
  const [cluster] = view.table("cluster").all();
  const LogDriver = cluster?.spec.TaskDefaults.LogDriver;
  return {
    task,
    spec: LogDriver?.Name ? withLogDriver(spec, LogDriver) : spec,
    ...(cluster?.logLimitBytes !== undefined && { logLimitBytes: cluster.logLimitBytes }),
  };
}

/**
 * Whether a task of a compose service must end because the service has changed and needs another container.
 * The node then skips the `pre_stop` commands, as docker compose does.
 */
function isReplaced(view: StateView, task: Task, spec: ServiceSpec): boolean {
  if (isWanted(task.desiredState) || !readService(spec).keepsContainer) return false;
  const service = view.table("services").get(task.serviceId);
  return service !== undefined && !service.pendingDelete && !sameContainers(spec, service.spec);
}

/** What the node was last told about a task. */
interface SentTask {
  readonly fingerprint: string;
  readonly dependencies: readonly string[];
}

function dependencyKey(kind: DependencyKind, id: string): string {
  return `${kind}:${id}`;
}

type Dependencies = readonly string[];

const NONE: Dependencies = [];
const dependenciesBySpec = new WeakMap<ServiceSpec, Dependencies>();

/** Keys of the secrets and configs that a task may read until it ends. Tasks of a spec share the list. */
function dependenciesOf(task: Task, spec: ServiceSpec): Dependencies {
  if (isTerminal(task.status.state) || task.desiredState === "remove") return NONE;
  const known = dependenciesBySpec.get(spec);
  if (known !== undefined) return known;
  const { secrets, configs } = readService(spec);
  const keys = new Set<string>();
  for (const ref of secrets) {
    if (ref.SecretID !== undefined) keys.add(dependencyKey("secret", ref.SecretID));
  }
  for (const ref of configs) {
    if (ref.ConfigID !== undefined) keys.add(dependencyKey("config", ref.ConfigID));
  }
  const dependencies = [...keys];
  dependenciesBySpec.set(spec, dependencies);
  return dependencies;
}

/**
 * Remembers what one node was sent, and computes the next changes. Secrets and configs are sent
 * before the first task that uses them, and withdrawn after the last.
 */
export class NodeAssignments {
  readonly #nodeId: string;
  readonly #tasks = new Map<string, SentTask>();
  /** By `dependencyKey`: how many of the sent tasks use the secret or config. */
  readonly #dependencyUsers = new Map<string, number>();
  /** Whether a task is *draining*: it must end, but other nodes may still send it connections. */
  #draining: (taskId: string) => boolean = () => false;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** All assignments of the node, for a new session. */
  complete(
    view: StateView,
    draining: (taskId: string) => boolean = () => false,
  ): AssignmentChange[] {
    this.#draining = draining;
    this.#tasks.clear();
    this.#dependencyUsers.clear();
    return this.#diff(
      view,
      view.tasksOfNode(this.#nodeId).map(task => task.id),
    );
  }

  /** The changes of `taskIds` since the last message. */
  incremental(
    view: StateView,
    taskIds: Iterable<string>,
    draining: (taskId: string) => boolean = () => false,
  ): AssignmentChange[] {
    this.#draining = draining;
    return this.#diff(view, taskIds);
  }

  /**
   * The changes for these tasks, in this order: new dependencies, tasks, withdrawn dependencies. Records
   * them as sent.
   */
  #diff(view: StateView, taskIds: Iterable<string>): AssignmentChange[] {
    const dependencyUpdates: AssignmentChange[] = [];
    const taskChanges: AssignmentChange[] = [];
    const released = new Set<string>();
    for (const taskId of taskIds) {
      const task = this.#taskAsSent(view, taskId);
      const sent = this.#tasks.get(taskId);
      const spec = task === undefined ? undefined : specOfTask(view, task);
      if (
        task === undefined ||
        spec === undefined ||
        task.nodeId !== this.#nodeId ||
        !belongsToAssignments(task)
      ) {
        // The task is gone, or is not for this node. Withdraw it if the node was sent it.
        if (sent === undefined) continue;
        this.#tasks.delete(taskId);
        this.#release(sent.dependencies, released);
        taskChanges.push({ action: "remove", kind: "task", id: taskId });
        continue;
      }
      const dependencies = dependenciesOf(task, spec.spec);
      for (const key of dependencies) {
        if (sent !== undefined && isIn(sent.dependencies, key)) continue;
        const item = this.#acquire(view, key);
        released.delete(key);
        if (item !== null) dependencyUpdates.push(item);
      }
      if (sent !== undefined) {
        this.#release(
          sent.dependencies.filter(key => !isIn(dependencies, key)),
          released,
        );
      }
      const containerName = containerNameOf(view, task);
      const fingerprint = taskFingerprint(task) + (containerName ?? "");
      this.#tasks.set(taskId, { fingerprint, dependencies });
      if (sent?.fingerprint !== fingerprint) {
        const earlierImages = earlierImagesOf(view, task);
        const item: AssignedTask = {
          ...withTaskDefaults(view, task, withHostname(spec.spec)),
          ...(containerName !== undefined && { containerName }),
          ...(isReplaced(view, task, spec.spec) && { isReplaced: true }),
          ...(earlierImages.length > 0 && { earlierImages }),
          ...startTerms(view, task, spec.spec),
        };
        taskChanges.push({ action: "update", kind: "task", item });
      }
    }
    return [...dependencyUpdates, ...taskChanges, ...removals(released)];
  }

  /** The task as its node should see it. A draining task is still sent with the desired state "running". */
  #taskAsSent(view: StateView, taskId: string): Task | undefined {
    const task = view.table("tasks").get(taskId);
    if (task === undefined || !this.#draining(taskId)) return task;
    return { ...task, desiredState: "running" };
  }

  /** Counts one more user of the dependency. Returns the change to send if it is the first. */
  #acquire(view: StateView, key: string): AssignmentChange | null {
    const users = this.#dependencyUsers.get(key) ?? 0;
    this.#dependencyUsers.set(key, users + 1);
    if (users > 0) return null;
    const { kind, id } = splitKey(key);
    const item: Secret | Config | undefined =
      kind === "secret" ? view.table("secrets").get(id) : view.table("configs").get(id);
    if (item === undefined) return null;
    return kind === "secret"
      ? { action: "update", kind: "secret", item }
      : { action: "update", kind: "config", item };
  }

  /** Counts one user less of each dependency, and adds those without a user to `released`. */
  #release(keys: readonly string[], released: Set<string>): void {
    for (const key of keys) {
      const users = (this.#dependencyUsers.get(key) ?? 0) - 1;
      if (users > 0) {
        this.#dependencyUsers.set(key, users);
        continue;
      }
      this.#dependencyUsers.delete(key);
      released.add(key);
    }
  }
}

function splitKey(key: string): { readonly kind: DependencyKind; readonly id: string } {
  const at = key.indexOf(":");
  return { kind: key.startsWith("secret:") ? "secret" : "config", id: key.slice(at + 1) };
}

function removals(keys: Iterable<string>): AssignmentChange[] {
  return [...keys].map(key => ({ action: "remove" as const, ...splitKey(key) }));
}

/**
 * Packs encoded changes into messages of at most `maxBytes`. A larger change gets a message of its
 * own. Returns at least one message, because an empty set of assignments must be sent too.
 */
export function chunkChanges(encoded: readonly string[], maxBytes: number): string[][] {
  const chunks: string[][] = [];
  let current: string[] = [];
  let bytes = 0;
  for (const change of encoded) {
    if (current.length > 0 && bytes + change.length > maxBytes) {
      chunks.push(current);
      current = [];
      bytes = 0;
    }
    current.push(change);
    bytes += change.length;
  }
  chunks.push(current);
  return chunks;
}
