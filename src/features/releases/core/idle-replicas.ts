import { type IdSource, NO_IDS } from "../../../base/ids.ts";
import type { Moment } from "../../../control/core/services/service-rows.ts";
import { runsContinuously } from "../../../model/service/role.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Service } from "../../../model/state/rows.ts";
import { ServiceDraft, type Slot } from "../../../orchestrator/core/draft.ts";
import { needsTask } from "../../../orchestrator/core/outlook.ts";
import { createInSlot } from "../../../orchestrator/core/restart.ts";
import { isExhausted } from "../../../orchestrator/core/restart-policy.ts";

/**
 * A replica is *idle* if a user has stopped it with `docker stop`, or if it has ended and its restart policy
 * does not start it again. As with docker compose, `start` and `up` start it, whatever its exit code was and
 * however long it has run.
 */

function idleSlots(draft: ServiceDraft): readonly Slot[] {
  if (!runsContinuously(draft.service.spec) || isStopped(draft.service)) return [];
  const isStoppedByHand = ({ wanted }: Slot): boolean =>
    wanted.length > 0 && wanted.every(({ status }) => status.isStoppedByHand);
  return draft
    .slots()
    .filter(slot => isStoppedByHand(slot) || (needsTask(draft, slot) && isExhausted(draft, slot)));
}

/**
 * How many replicas of the service are idle. If `all` are, a restart of the service starts them, which also
 * waits for its dependencies. If only `some` are, `idleStarts` does, and leaves the others running.
 */
export function idleShare({ view, nowMs }: Moment, service: Service): "none" | "some" | "all" {
  const draft = new ServiceDraft(view, service, { nowMs, ids: NO_IDS });
  if (idleSlots(draft).length === 0) return "none";
  return draft.slots().some(({ wanted }) => wanted.length > 0) ? "some" : "all";
}

/** Gives each idle replica a new task of the version that it ran, which adopts its container. */
export function idleStarts(
  { view, nowMs }: Moment,
  service: Service,
  ids: IdSource,
): readonly Change[] {
  const draft = new ServiceDraft(view, service, { nowMs, ids });
  for (const slot of idleSlots(draft)) {
    const { specVersion } = slot.tasks.at(-1) ?? service;
    for (const task of slot.wanted) draft.setDesired(task, "shutdown");
    createInSlot(draft, { ...slot, specVersion }, 0, "running");
  }
  return draft.finish().changes;
}
