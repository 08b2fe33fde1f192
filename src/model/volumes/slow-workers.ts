import { databaseDirectories } from "../service/database-servers.ts";
import { SERVICE_DEFAULTS } from "../service/defaults.ts";
import { readService } from "../service/read-service.ts";
import { servicesAfter } from "../service/start-order.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import { withCompanions } from "./users.ts";

/** Whether the service is like a queue worker: no visitor and no other service is known to call it. */
function isBackground(view: StateView, service: Pick<Service, "id" | "spec">): boolean {
  return withCompanions(view, service).every(one => {
    const { ports, usesIngress, traefikRoutes } = readService(one.spec);
    const isCalled =
      usesIngress ||
      ports.length > 0 ||
      traefikRoutes.length > 0 ||
      servicesAfter(view, one).length > 0;
    return !isCalled && databaseDirectories(one.spec).length === 0;
  });
}

/** Whether the service is such a worker, and may take long to finish its work when it stops. */
export function stopsSlowly(view: StateView, service: Pick<Service, "id" | "spec">): boolean {
  const { isJob, container } = readService(service.spec);
  const isLong = (container.StopGracePeriod ?? 0) > SERVICE_DEFAULTS.stopGracePeriodNs;
  return isLong && !isJob && isBackground(view, service);
}
