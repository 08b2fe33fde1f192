import { readService, type UpdatePolicy } from "../../model/service/read-service.ts";
import type { Service } from "../../model/state/rows.ts";

/** The settings that apply now: those for rollbacks while one runs. */
export function updatePolicyOf(service: Pick<Service, "spec" | "updateStatus">): UpdatePolicy {
  const { update, rollback, fixedAddresses } = readService(service.spec);
  const state = service.updateStatus?.state;
  if (state !== "rollback_started" && state !== "rollback_paused") return update;
  // The earlier image may be gone. But no container can be prepared while another one has its address.
  const mayPrepare = rollback.order === "stop-first" && fixedAddresses.length === 0;
  return mayPrepare ? { ...rollback, order: "prepare-first" } : rollback;
}

/** Whether a slot may have a prepared task beside the one that runs. */
export function preparesFirst(service: Pick<Service, "spec" | "updateStatus">): boolean {
  return updatePolicyOf(service).order === "prepare-first";
}

/**
 * The settings while an update watches its first new task (`swarmd.update.canary`). Null if it does
 * not: in a rollback, all tasks follow at once.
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
