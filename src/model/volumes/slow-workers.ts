import { SERVICE_DEFAULTS } from "../service/defaults.ts";
import { readService } from "../service/read-service.ts";
import { roleOf } from "../service/role.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { withCompanions } from "./users.ts";

/**
 * Whether the service is a background worker, such as a queue consumer, with a long stop grace period. A
 * move stops such workers first, so that the other services are not down while they finish.
 */
export function stopsSlowly(view: StateView, service: Pick<Service, "id" | "spec">): boolean {
  const { container } = readService(service.spec);
  const isLong = (container.StopGracePeriod ?? 0) > SERVICE_DEFAULTS.stopGracePeriodNs;
  return isLong && withCompanions(view, service).every(part => roleOf(view, part) === "worker");
}
