import type { ServiceSpec } from "../api/service-spec.ts";
import type { Task } from "../state/rows.ts";
import { compareByAge } from "../state/task-age.ts";
import { compareTaskStates, isTerminal, isWanted } from "../state/task-state.ts";
import { isSupported, runsOlder } from "../state/versions.ts";
import type { StateView } from "../state/view.ts";
import { joinedNameOf } from "./options/companion.ts";

/**
 * Chooses the task in whose network namespace a one-off job runs: as with docker compose, the first
 * replica with a started container, and during a release its new one. Returns the reason if there is none,
 * and null if the spec joins no task.
 */
export function taskToJoin(view: StateView, spec: ServiceSpec): Task | string | null {
  const name = joinedNameOf(spec.Labels ?? {});
  if (name === null) return null;
  const nodeOf = ({ nodeId }: Task) => view.table("nodes").get(nodeId);
  const [task] = view
    .tasksOfService(view.serviceByName(name)?.id ?? "")
    .filter(other => hasOwnNamespace(other) && (nodeOf(other)?.status.state ?? "down") !== "down")
    .sort((a, b) => a.slot - b.slot || compareByAge(b, a));
  if (task === undefined)
    return `cannot join the network of service ${name}, because it does not run: start it first`;
  const node = nodeOf(task);
  return node && isSupported(node) ? task : runsOlder(`the host of service ${name}`);
}

/** A shared namespace does not count, because access was checked only for the named service. */
function hasOwnNamespace({
  desiredState,
  status: { state },
  mainTaskId,
  joinedTaskId,
}: Task): boolean {
  const isStarted = compareTaskStates(state, "starting") >= 0 && !isTerminal(state);
  return isStarted && isWanted(desiredState) && (mainTaskId ?? joinedTaskId) === undefined;
}
