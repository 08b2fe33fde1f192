import { type ApiClient, filtersQuery, orNull } from "./client.ts";
import type { CliContext } from "./context.ts";
import { type NamedTask, taskColumns } from "./format/columns.ts";
import { type ListFlags, printList } from "./format/list.ts";
import type { ApiNode, ApiService, ApiTask } from "./types.ts";

/**
 * Returns `web.2`. As in docker, the id of the task's node replaces slot 0. Before the task has a node,
 * the name lacks that part.
 */
export function taskName(service: string, { Slot = 0, NodeID = "" }: ApiTask): string {
  const place = Slot === 0 ? NodeID : String(Slot);
  return place === "" ? service : `${service}.${place}`;
}

/** Returns the newest task with a name such as `web.2`; null if there is none. */
export async function newestTask(client: ApiClient, name: string): Promise<ApiTask | null> {
  const service = name.replace(/\.[^.]*$/, "");
  if (service === name) return null;
  const query = { filters: filtersQuery([`service=${service}`]) };
  const tasks = (await orNull(client.get<ApiTask[]>("/tasks", query))) ?? [];
  const [newest = null] = tasks
    .filter(task => taskName(service, task) === name)
    .sort((a, b) => Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
  return newest;
}

/** Names tasks and sorts them as docker does: by service and slot, the newest first. */
export async function nameTasks(
  client: ApiClient,
  tasks: readonly ApiTask[],
  noResolve: boolean,
): Promise<NamedTask[]> {
  const specs = new Map<string, ApiService["Spec"]>();
  const nodes = new Map<string, string>();
  const resolves = !noResolve && tasks.length > 0;
  if (resolves || tasks.some(({ Status }) => Status.PortStatus?.Ports?.length)) {
    for (const { ID, Spec } of await client.get<ApiService[]>("/services")) specs.set(ID, Spec);
  }
  if (resolves) {
    for (const node of await client.get<ApiNode[]>("/nodes")) {
      nodes.set(node.ID, node.Description?.Hostname ?? node.ID);
    }
  }
  const named = tasks.map(task => {
    const service = (resolves ? specs.get(task.ServiceID)?.Name : undefined) ?? task.ServiceID;
    const nodeName = nodes.get(task.NodeID ?? "") ?? task.NodeID ?? "";
    return { task, base: taskName(service, task), nodeName };
  });
  named.sort(
    (a, b) =>
      a.base.localeCompare(b.base, "en", { numeric: true }) ||
      Date.parse(b.task.CreatedAt) - Date.parse(a.task.CreatedAt),
  );
  let previous = "";
  return named.map(({ task, base, nodeName }) => {
    const indentedName = base === previous ? ` \\_ ${base}` : base;
    previous = base;
    return { task, name: base, indentedName, nodeName, spec: specs.get(task.ServiceID) };
  });
}

export interface TaskListFlags extends ListFlags {
  readonly resolve: boolean;
  readonly trunc: boolean;
}

/** Prints a list of tasks: `ps`, `service ps`, `node ps` and `stack ps`. */
export async function printTasks(
  context: CliContext,
  tasks: readonly ApiTask[],
  flags: TaskListFlags,
): Promise<void> {
  const named = await nameTasks(context.client(), tasks, !flags.resolve);
  const columns = taskColumns({ nowMs: context.nowMs(), noTrunc: !flags.trunc });
  printList(context, named, columns, flags, ({ task }) => task.ID);
}
