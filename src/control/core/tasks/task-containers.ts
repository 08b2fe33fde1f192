import { SwarmError } from "../../../base/errors.ts";
import { hasComposeName, hasRunName } from "../../../model/service/container-names.ts";
import { readService } from "../../../model/service/read-service.ts";
import { taskName } from "../../../model/service/task-context.ts";
import type { Task } from "../../../model/state/rows.ts";
import { compareByAge } from "../../../model/state/task-age.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";

/** Names listed in an error. */
const MAX_CANDIDATES = 8;

/**
 * Finds a task by its container's name (`web.2.<task id>`), a prefix of that name (`web.2`, `web`), its
 * compose name, its id, or a prefix of the container id. As in Docker, a name wins over an id prefix.
 * In a compose project, a container hides the one that it replaces as soon as it has a process, because
 * `up -d` returns then. Among several matches, running tasks that should run win. Next come running tasks
 * that are stopping on a ready node, because their successors do not run yet. Returns null if none matches.
 * Throws invalid_argument if several are left.
 */
export function findTaskContainer(
  view: StateView,
  ref: string,
  isSeen: (task: Task) => boolean = () => true,
): Task | null {
  if (ref === "") return null;
  const tasks = view
    .table("tasks")
    .unordered()
    .filter(task => task.status.containerId !== "" && isSeen(task));
  const byTask = (task: Task): boolean => task.serviceId !== "" && isNameOf(taskName(task), ref);
  const byCompose = (task: Task): boolean => hasComposeName(view, task, ref);
  // A name from `compose run --name` is not reserved, so it must not hide the name of a service.
  const byRun = (task: Task): boolean => hasRunName(view, task, ref);
  const byPrefix = (task: Task): boolean => task.status.containerId.startsWith(ref);
  const byId = (task: Task): boolean => task.id === ref || task.status.containerId === ref;
  const test = [byId, byTask, byCompose, byRun].find(matches => tasks.some(matches)) ?? byPrefix;
  const matches = withoutReplaced(view, lastOfEachContainer(tasks.filter(test)));
  const alive = matches.filter(task => !isTerminal(task.status.state));
  const wanted = alive.filter(task => isWanted(task.desiredState));
  const isRunning = (task: Task): boolean => task.status.state === "running";
  const isUp = ({ nodeId }: Task): boolean =>
    view.table("nodes").get(nodeId)?.status.state === "ready";
  const byPreference = [
    wanted.filter(isRunning),
    alive.filter(task => isRunning(task) && isUp(task)),
    wanted,
    alive,
  ];
  const preferred = byPreference.find(tasks => tasks.length > 0) ?? matches;
  if (preferred.length <= 1) return preferred[0] ?? null;
  // As with docker compose, such a name means the newest container of the first replica.
  if (test === byCompose && new Set(preferred.map(({ serviceId }) => serviceId)).size === 1)
    return preferred.toSorted((a, b) => b.slot - a.slot).at(-1) ?? null;
  // Runs that have ended give their name up, but stay for their logs.
  if (test === byRun && alive.length === 0)
    return preferred.toSorted((a, b) => a.createdAtMs - b.createdAtMs).at(-1) ?? null;
  const names = preferred.map(taskName).sort();
  const more = names.length > MAX_CANDIDATES ? ` and ${names.length - MAX_CANDIDATES} more` : "";
  const list = names.slice(0, MAX_CANDIDATES).join(", ");
  const text = `${ref} is ambiguous, it matches: ${list}${more}`;
  throw new SwarmError("invalid_argument", text, { by: test === byPrefix ? "id" : "name" });
}

function withoutReplaced(view: StateView, tasks: readonly Task[]): readonly Task[] {
  const successors = tasks.filter(
    task =>
      isWanted(task.desiredState) &&
      !isTerminal(task.status.state) &&
      task.status.pid > 0 &&
      readService(specOfTask(view, task)?.spec).isCompose,
  );
  const replaces = (next: Task, task: Task): boolean =>
    next.serviceId === task.serviceId &&
    (next.slot || next.nodeId) === (task.slot || task.nodeId) &&
    next.specVersion > task.specVersion;
  return tasks.filter(task => !successors.some(next => replaces(next, task)));
}

/** The newest task of each container. The tasks of a compose service reuse one container. */
function lastOfEachContainer(tasks: readonly Task[]): readonly Task[] {
  const byAge = tasks.toSorted(compareByAge);
  return [...new Map(byAge.map(task => [task.status.containerId, task])).values()];
}

/** Whether `ref` is the name of the container, of its slot or of its service. */
export function isNameOf(container: string, ref: string): boolean {
  return `${container}.`.startsWith(`${ref}.`);
}
