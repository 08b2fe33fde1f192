import { localMounts } from "../../src/model/service/local-volumes.ts";
import { readService, type ServiceSettings } from "../../src/model/service/read-service.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import type { ApiService } from "../types.ts";

const DATA_HINT =
  "To move a service with its data: swarmd volume move VOLUME NODE\n" +
  "To let it fail over to another host, add the label swarmd.data=standby\n";

/** After hosts were added, says which services will not use them, and why. */
export async function explainStayingServices(
  context: CliContext,
  client: ApiClient,
): Promise<void> {
  const plan = await client.own("GET /swarmd/v1/rebalance", { query: { services: "" } });
  if (plan.skipped.length === 0) return;
  const reasons = new Map(plan.skipped.map(({ service, reason }) => [service, reason]));
  const staying = (await client.get<ApiService[]>("/services"))
    .map(({ Spec }) => readService(Spec))
    // Global services and later jobs use new hosts by themselves. Companions follow their service.
    .filter(
      ({ mode, schedule, main }) => mode === "replicated" && schedule === null && main === null,
    )
    .filter(({ name, replicas }) => reasons.has(name) && replicas > 0);
  if (staying.length === 0) return;
  context.out("\nThese services do not move to the new hosts:\n");
  const names = staying.map(({ name }) => name).sort();
  for (const [reason, alike] of Map.groupBy(names, name => reasons.get(name))) {
    context.out(`  ${alike.join(", ")}: ${reason}\n`);
  }
  const keepsVolume = (service: ServiceSettings): boolean =>
    service.data === "keep" || (service.replicas === 1 && localMounts(service, null).length > 0);
  if (staying.some(service => keepsVolume(service) && !service.stateful && !service.hasStandby))
    context.out(DATA_HINT);
}
