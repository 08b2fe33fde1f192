import { hasComposeName, hasRunName } from "../../../model/service/container-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { taskName } from "../../../model/service/task-context.ts";
import { hostnameOf, type Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { compareByAge } from "../../../model/state/task-age.ts";
import type { StateView } from "../../../model/state/view.ts";

/** A shorter prefix of an id may be meant as a name, such as `db`. */
const CONTAINER_ID = /^[0-9a-f]{12,}$/;

export interface ContainerOwner {
  readonly service: string;
  /** Null unless the commands of `compose` reach the service. */
  readonly project: string | null;
  readonly host: string;
  readonly containerId: string;
}

/**
 * The service of the newest container with this name or id. Unlike in `findTaskContainer`, the name of a
 * service does not count, because scripts run `docker rm -f web` before they create their own `web`.
 */
export function containerOwner(view: StateView, ref: string): ContainerOwner | null {
  const isMeant = (task: Task): boolean =>
    taskName(task) === ref ||
    hasComposeName(view, task, ref) ||
    hasRunName(view, task, ref) ||
    (CONTAINER_ID.test(ref) && task.status.containerId.startsWith(ref));
  const tasks = view.table("tasks").unordered();
  const task = tasks
    .filter(other => other.status.containerId !== "" && isMeant(other))
    .sort(compareByAge)
    .at(-1);
  if (task === undefined) return null;
  const service = view.table("services").get(task.serviceId);
  const node = view.table("nodes").get(task.nodeId);
  // The container of a removed service is about to be deleted, and Terraform expects "No such container".
  if (service === undefined || service.pendingDelete || node === undefined) return null;
  const { isCompose, oneOff, labels } = readService(service.spec);
  return {
    service: service.spec.Name,
    project: isCompose && oneOff === null ? stackOf(labels) : null,
    host: hostnameOf(node),
    containerId: task.status.containerId,
  };
}
