import { NO_IDS } from "../../base/ids.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { sameContainers } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import { isOutdated } from "../../model/service/restarts.ts";
import { sameTasks } from "../../model/service/spec-equality.ts";
import type { RowEvent } from "../../model/state/change.ts";
import { openSwitchOf, releasesOf } from "../../model/state/releases.ts";
import type { Service, Task } from "../../model/state/rows.ts";
import { isServing } from "../../model/state/serving.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { ServiceDraft } from "./draft.ts";
import { FreePlaces } from "./free-places.ts";

/**
 * A service's part in the *switch* of a release (docs/design/switch.md): its old tasks stay beside the new
 * ones, and the release says which *side* has the traffic. The tasks of the other side are *spare*.
 */

export type Side = "old" | "new";

/** Whether a deployment of this spec can run a new task beside each of the service's serving tasks. */
export function maySwitch(
  view: StateView,
  service: Service,
  spec: NamedSpec,
  nowMs: number,
): boolean {
  const { provesSuccessors, startsFirst, stateful, update, updateCanaryMs } = readService(spec);
  if (!provesSuccessors || !startsFirst || stateful) return false;
  // The user wants visitors to try the new version, or wants it whatever happens.
  if (updateCanaryMs > 0 || update.failureAction === "continue" || update.maxFailureRatio >= 1)
    return false;
  const isReplaced = (task: Task): boolean =>
    !sameContainers(specOfTask(view, task)?.spec, spec, task.slot) &&
    isOutdated(view, { ...service, spec }, task);
  const serving = view.tasksOfService(service.id).filter(task => isServing(view, task));
  const old = serving.filter(isReplaced);
  const free = new FreePlaces(
    new ServiceDraft(view, { ...service, spec }, { nowMs, ids: NO_IDS }),
    old.length,
  );
  const missing = 2 * old.length - serving.length;
  const hasRoom = !free.limited || Array.from({ length: missing }).every(() => free.take(null));
  return old.some(task => !task.isSpare) && hasRoom;
}

/** The side that should have the service's traffic. Null if its update rolls as in swarm mode. */
export function sideOf(draft: ServiceDraft): Side | null {
  const { view, service } = draft;
  const { provesSuccessors, name } = readService(service.spec);
  if (!provesSuccessors) return null;
  // While the update waits for dependencies, the draft has the spec that still runs.
  const { spec, startWait } = view.table("services").get(service.id) ?? service;
  // Spare tasks of a release that has failed or was replaced must not take over.
  const isUnwanted = (task: Task): boolean =>
    task.isSpare === true &&
    !isOutdated(view, service, task) &&
    Boolean(startWait || task.siteFailure);
  if (draft.slots().some(({ wanted }) => wanted.some(isUnwanted))) return "old";
  const release = releasesOf(view, stackOf(service.spec.Labels)).at(-1);
  const open = openSwitchOf(release);
  if (open === null || open.serves === "ending" || !open.services.includes(name)) return null;
  const released = release?.services.find(({ Name }) => Name === name);
  const isAsReleased = released !== undefined && sameTasks(released, spec);
  const isRollback = service.updateStatus?.state.startsWith("rollback") === true;
  // Another service waits for the volume of the old tasks, and the release waits for that service.
  if (!isAsReleased || isRollback || draft.givesUpVolume) return null;
  // A restart stops each task before its successor starts, so it must go slot by slot.
  const isRestarted = (task: Task): boolean =>
    isOutdated(view, service, task) &&
    sameContainers(draft.specOf(task.specVersion), service.spec, task.slot);
  return draft.slots().some(({ wanted }) => wanted.some(isRestarted)) ? null : open.serves;
}

/** Marks the tasks of the side without traffic. A task that must stop keeps its mark. */
export function planSpares(draft: ServiceDraft): void {
  const { view, service } = draft;
  const side = sideOf(draft);
  // No task of this release exists yet, and those of a replaced release stay as they were.
  if (side !== null && view.table("services").get(service.id)?.startWait) return;
  const tasks = draft.slots().flatMap(({ wanted }) => wanted);
  const isOnSide = (task: Task): boolean => isOutdated(view, service, task) === (side === "old");
  const hasServer = side !== null && tasks.some(task => isOnSide(task) && isServing(view, task));
  // A long plan is written in parts, so the tasks that get the traffic come first.
  for (const task of tasks) if (!hasServer || isOnSide(task)) draft.setSpare(task, false);
  for (const task of tasks) if (hasServer && !isOnSide(task)) draft.setSpare(task, true);
}

/** The ids of the services whose side this change of a release may have changed. */
export function switchKeysOf(event: RowEvent, view: StateView): readonly string[] {
  if (event.table !== "releases") return [];
  const [before, after] = [event.before, event.after].map(row => openSwitchOf(row ?? undefined));
  if (before === after) return [];
  const names = [before, after].flatMap(open => open?.services ?? []);
  return names.flatMap(name => view.serviceByName(name)?.id ?? []);
}
