import { SwarmError } from "../../../base/errors.ts";
import { NO_IDS } from "../../../base/ids.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { askAll } from "../../../model/node/ask.ts";
import { authOf } from "../../../model/service/edit-spec.ts";
import { isClusterImage } from "../../../model/service/options/cluster-image.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isServing } from "../../../model/state/serving.ts";
import { ServiceDraft } from "../../../orchestrator/core/draft.ts";
import { FreePlaces } from "../../../orchestrator/core/free-places.ts";
import type { OperationContext } from "../../context.ts";
import { nodeHostname } from "../../core/lookup.ts";

/**
 * A successor that needs the address, host port or room of its task cannot be prepared beside it. So the
 * nodes get the image before a rollback to `spec` begins. One that does not answer blocks no rollback.
 */
export async function fetchEarlierImage(ctx: OperationContext, spec: NamedSpec): Promise<void> {
  const { view, nowMs, asker, signal } = ctx;
  const service = view.serviceByName(spec.Name);
  const { image, fixedAddresses } = readService(spec);
  // Managers keep the images that no registry has.
  if (service === undefined || asker === null || isClusterImage(image)) return;
  if (image === readService(service.spec).image) return;
  const draft = new ServiceDraft(view, { ...service, spec }, { nowMs, ids: NO_IDS });
  if (fixedAddresses.length === 0 && !new FreePlaces(draft).limited) return;
  const serving = view.tasksOfService(service.id).filter(task => isServing(view, task));
  const nodeIds = [...new Set(serving.map(({ nodeId }) => nodeId))];
  const question = { kind: "get-image", image, registryAuth: authOf(spec) } as const;
  for (const [nodeId, { lack }] of (await askAll(asker, nodeIds, question, signal)).answers) {
    if (lack === "") continue;
    throw new SwarmError(
      "failed_precondition",
      `nothing is rolled back, because ${nodeHostname(view, nodeId)} lacks the image ${image} of ` +
        `${spec.Name}: ${lack}. Try again when the host has it`,
    );
  }
}
