import { readService, type UpdatePolicy } from "../../model/service/read-service.ts";
import type { Service } from "../../model/state/rows.ts";

/** The update settings of the service, or its rollback settings during a rollback. */
export function updatePolicyOf(service: Pick<Service, "spec" | "updateStatus">): UpdatePolicy {
  const { update, rollback, fixedAddresses } = readService(service.spec);
  const state = service.updateStatus?.state;
  if (state !== "rollback_started" && state !== "rollback_paused") return update;
  // A rollback prepares the new task first, because the earlier image may be gone. That is impossible
  // with a fixed address, which the old container still holds.
  const mayPrepare = rollback.order === "stop-first" && fixedAddresses.length === 0;
  return mayPrepare ? { ...rollback, order: "prepare-first" } : rollback;
}

/** Whether a slot may have a prepared task beside the one that runs. */
export function preparesFirst(service: Pick<Service, "spec" | "updateStatus">): boolean {
  return updatePolicyOf(service).order === "prepare-first";
}

/**
 * The settings for the canary phase of an update (`swarmd.update.canary`). Null if the service has no
 * canary, and during a rollback.
 */
export function canaryPolicyOf(
  service: Pick<Service, "spec" | "updateStatus">,
): UpdatePolicy | null {
  const { update, updateCanaryMs } = readService(service.spec);
  if (updateCanaryMs === 0 || updatePolicyOf(service) !== update) return null;
  return {
    ...update,
    parallelism: 1,
    delayMs: updateCanaryMs,
    monitorMs: updateCanaryMs,
    maxFailureRatio: 0,
  };
}

/** Whether an update or rollback of the service has paused after failures. */
export function isHalted({ updateStatus }: Service): boolean {
  return updateStatus?.state === "paused" || updateStatus?.state === "rollback_paused";
}
