import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { AFTER_LABEL } from "../../../model/service/options/start-order.ts";
import { readService } from "../../../model/service/read-service.ts";
import {
  cycleText,
  cycleThrough,
  findDependency,
  neverMeets,
} from "../../../model/service/start-order.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";

/**
 * Refuses a service that would wait for itself, or for a condition that can never be met. The
 * services that it names may still be missing, because the docker command line creates those of a
 * stack in any order.
 */
export function checkStartOrder(view: StateView, spec: NamedSpec, id: string): void {
  const { startsAfter: dependencies, main } = readService(spec);
  if (dependencies.length === 0 && main === null) return;
  for (const { name, condition, optional } of dependencies) {
    const service = findDependency(full => view.serviceByName(full), spec, name);
    const why = service === undefined || optional ? null : neverMeets(service.spec, condition);
    if (why !== null) throw refused(`service ${service?.spec.Name} ${why}`);
  }
  const cycle = cycleThrough(view, { id, spec });
  if (cycle !== null) throw refused(cycleText(cycle));
}

function refused(why: string): Error {
  return rpcError("invalid_argument", `label ${AFTER_LABEL}: ${why}`);
}
