import { NO_IDS } from "../../../base/ids.ts";
import { hasCallers } from "../../../model/service/callers.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { ServiceDraft } from "../../../orchestrator/core/draft.ts";
import { needsTask } from "../../../orchestrator/core/outlook.ts";

/**
 * Whether the service's update is paused only because its tasks have exited with 0. External cron tools run
 * a service with the restart condition `none` by forcing an update. As in swarm mode, the update pauses
 * when a task exits early, whatever its exit code. That is expected if every replica has the new spec and
 * none has failed.
 */
export function isPausedBySuccess(view: StateView, service: Service, nowMs: number): boolean {
  if (service.updateStatus?.state !== "paused") return false;
  const settings = readService(service.spec);
  if (settings.restart.condition !== "none" || hasCallers(settings)) return false;
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  const dirtyCheck = new DirtyCheck(view, service);
  const newestTasks = draft
    .slots()
    .filter(slot => needsTask(draft, slot))
    .flatMap(slot => slot.tasks.slice(-1));
  const ended = newestTasks.filter(({ status }) => isTerminal(status.state));
  return (
    ended.length > 0 &&
    ended.every(({ status }) => status.state === "complete") &&
    !newestTasks.some(task => dirtyCheck.isDirty(task))
  );
}
