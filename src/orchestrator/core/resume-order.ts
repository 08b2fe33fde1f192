import { MS_PER_MINUTE } from "../../base/units.ts";
import { readService } from "../../model/service/read-service.ts";
import { declaredRole, roleOf } from "../../model/service/role.ts";
import {
  allDependencies,
  CONDITION_TEXTS,
  type FoundDependency,
  reaches,
} from "../../model/service/start-order.ts";
import { isStopped } from "../../model/service/stopping.ts";
import type { Service } from "../../model/state/rows.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import type { VolumeMove } from "../../model/state/volume-rows.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import {
  interruptedServices,
  isUnderWay,
  keepsOrder,
  stopsTasks,
  stopsWorkers,
} from "../../model/volumes/moves.ts";
import { stopsSlowly } from "../../model/volumes/slow-workers.ts";
import type { ServiceDraft } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";

/**
 * Starts services in the order of their dependencies after a move or a restore has stopped them
 * (docs/design/interruptions.md). A "step" is a service that does its work once, such as a migration.
 */

/** The longest wait for a dependency. A server must not stay down because its database fails a check. */
const WAIT_MAX_MS = 2 * MS_PER_MINUTE;

/** Why the prepared tasks of the service must not start yet, for users. Null if they may. */
export function resumeWait(draft: ServiceDraft): string | null {
  const { view, service } = draft;
  const moves = view.table("moves");
  const dependencies = moves.size === 0 ? [] : allDependencies(view, service);
  if (dependencies.length === 0) return null;
  for (const move of moves.unordered().filter(keepsOrder)) {
    const interrupted = new Set(interruptedServices(view, move).map(({ id }) => id));
    if (!interrupted.has(service.id) && declaredRole(service.spec) !== "step") continue;
    const awaited = dependencies.find(
      dependency => interrupted.has(dependency.service.id) && mustAwait(draft, dependency, move),
    );
    if (awaited === undefined) continue;
    return waitReason("service", {
      services: `${awaited.service.spec.Name} ${CONDITION_TEXTS[awaited.condition]}`,
    });
  }
  return null;
}

/** Whether the service must still wait for this dependency, which the move has interrupted. */
function mustAwait(draft: ServiceDraft, dependency: FoundDependency, move: VolumeMove): boolean {
  const { view, service, nowMs } = draft;
  const role = declaredRole(service.spec);
  if (!startsAgain(view, dependency.service, move)) return false;
  // So far the move stops only slow background workers. Only they, jobs and scheduled jobs wait.
  if (stopsWorkers(move)) return role !== null || stopsSlowly(view, service);
  if (isUnderWay(move)) return stopsTasks(move);
  const isBack = view
    .tasksOfService(dependency.service.id)
    .some(task => isWanted(task.desiredState) && reaches(view, task, dependency.condition));
  if (isBack) return false;
  // A step would fail without a required dependency, so its wait has no limit.
  if (role === "step" && !dependency.optional) return true;
  const leftMs = WAIT_MAX_MS - elapsedMs(nowMs, move.updatedAtMs);
  if (leftMs > 0) draft.wakeAt(nowMs + leftMs);
  return leftMs > 0;
}

/** Whether the service is a server that will run again after the move. */
function startsAgain(
  view: StateView,
  service: Service,
  { stopped = [], acceptedBy }: VolumeMove,
): boolean {
  const { spec } = service;
  if (roleOf(view, service) !== "server") return false;
  if (!isStopped(spec)) return readService(spec).replicas !== 0;
  // `compose start` accepts the data of a failed restore before it starts the services.
  return stopped.includes(spec.Name) || acceptedBy !== undefined;
}
