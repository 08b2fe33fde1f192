import type { NamedSpec } from "../model/api/service-spec.ts";
import { withStoredDigest } from "../model/service/edit-spec.ts";
import { OFF } from "../model/service/options/backup.ts";
import { readService } from "../model/service/read-service.ts";
import { knownSchedule } from "../model/service/schedule.ts";
import { apiSpecOf } from "../model/service/stopped-spec.ts";
import type { StateView } from "../model/state/view.ts";
import { normalizeServiceSpec, validateServiceSpec } from "../model/validation/service.ts";
import { readDueTimes } from "../orchestrator/due-times.ts";
import { resolveNetworks } from "./core/conflicts/references.ts";
import { findService } from "./core/lookup.ts";
import { withoutStaleAddresses } from "./core/services/closed-ports.ts";
import { withMainService } from "./core/services/companions.ts";

export interface SentSpec {
  /** Docker's JSON, not validated yet. */
  readonly spec: unknown;
  /** Used when the spec has no name. */
  readonly fallbackName: string;
}

/**
 * Normalizes and validates the spec that a client has sent. Errors come in Docker's order: form, networks,
 * the service to update, rules. `ref` names that service, and is null for a new one. The caller checks the
 * references to secrets and configs.
 */
export function readSpec(
  view: StateView,
  { spec: input, fallbackName }: SentSpec,
  ref: string | null = null,
): NamedSpec {
  const given = normalizeServiceSpec(input);
  const named = given.Name === "" ? { ...given, Name: fallbackName } : given;
  const sent = withMainService(view, resolveNetworks(view, named), input);
  const present = ref === null ? undefined : apiSpecOf(findService(view, ref));
  const spec =
    present === undefined ? sent : withoutStaleAddresses(withStoredDigest(sent, present), present);
  validateServiceSpec(spec, present);
  checkDueTimes(view, spec);
  return spec;
}

/** Validates cron and backup schedules, even while swarm-cronjob runs: swarmd uses its labels later. */
function checkDueTimes(view: StateView, spec: NamedSpec): void {
  const schedule = knownSchedule(view, spec);
  if (schedule !== null) readDueTimes(schedule.expression, schedule.timezone);
  const backups = readService(spec).backup.schedule ?? OFF;
  if (backups !== OFF) readDueTimes(backups, "UTC");
}
