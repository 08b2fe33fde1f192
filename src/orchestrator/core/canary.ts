import { endedByItself } from "../../model/service/lifetime.ts";
import type { UpdatePolicy } from "../../model/service/read-service.ts";
import { isNotReady } from "../../model/service/task-counts.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { DirtyCheck } from "./dirty.ts";
import type { ServiceDraft, Slot } from "./draft.ts";
import { elapsedMs } from "./elapsed.ts";
import { HeldVersions } from "./held-versions.ts";
import { isAway } from "./nodes.ts";
import { canaryPolicyOf } from "./policy.ts";
import { bySettling, measureCanary, type Progress, type SlotResult } from "./update-progress.ts";

/**
 * With `swarmd.update.canary`, an update first replaces a single task, the canary. The other slots keep the
 * old spec until the canary has run for the given time. Until then, the new spec is "unproven".
 */

export interface CanaryStep {
  readonly policy: UpdatePolicy;
  readonly progress: Progress;
}

/**
 * The policy and progress of an update in its canary phase. Null if the update has no such phase, or has
 * passed it. Of several new tasks, the canary is the one that has run longest.
 */
export function canaryStep(
  draft: ServiceDraft,
  check: DirtyCheck,
  slots: readonly Slot[],
): CanaryStep | null {
  const policy = canaryPolicyOf(draft.service);
  if (policy === null) return null;
  const progress = measureCanary(draft, check, policy, slots);
  const { dirty, results } = progress;
  // `dirty` are the slots that still need the update, and `results` has the first new task of the others.
  // Without a result, the canary is yet to be started.
  if (results.length === 0) return dirty.length === 0 ? null : { policy, progress };
  // A canary phase continues if the service is scaled down until only the canary is left.
  // `isOnTrial` is the stored mark of that phase.
  if (dirty.length === 0 && draft.service.updateStatus?.isOnTrial !== true) return null;
  // A new leader does not repeat a canary phase that has passed.
  const { state, isOnTrial = false } = draft.service.updateStatus ?? {};
  const isOver = state === "updating" && !isOnTrial;
  const [first] = results.filter(result => isEvidence(draft.view, result)).sort(bySettling);
  // With a parallelism of 0, no further slot is updated.
  const waiting = { policy: { ...policy, parallelism: 0 }, progress };
  if (first === undefined) return waiting;
  const observedMs = isOver
    ? elapsedMs(draft.nowMs, first.settledAtMs ?? 0)
    : draft.nowMs - first.watchedFromMs;
  const isAcceptable = first.failure === null || policy.failureAction === "continue";
  const hasPassed = observedMs >= policy.monitorMs && !isNotReady(first.task) && isAcceptable;
  return hasPassed ? null : waiting;
}

/**
 * Whether the result can prove the new version. A task that was lost with its host cannot, because nobody
 * knows how long it ran.
 */
function isEvidence(view: StateView, { task, settledAtMs }: SlotResult): boolean {
  const isLost = isTerminal(task.status.state) ? !endedByItself(task) : isAway(view, task);
  return settledAtMs !== null && !isLost;
}

/** Lets slots keep their earlier spec while the update is paused or has not passed its canary phase. */
export function holdBackUnproven(draft: ServiceDraft): void {
  if (isUnproven(draft)) draft.held = new HeldVersions(draft.view, draft.service);
}

function isUnproven(draft: ServiceDraft): boolean {
  const state = draft.service.updateStatus?.state ?? "updating";
  if (state !== "updating") return state === "paused";
  if (canaryPolicyOf(draft.service) === null) return false;
  return canaryStep(draft, new DirtyCheck(draft.view, draft.service), draft.slots()) !== null;
}
