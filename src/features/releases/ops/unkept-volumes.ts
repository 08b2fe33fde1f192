import { askerOf, type OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { askNode } from "../../../model/node/ask.ts";
import { needsVolumeCheck, unkeptVolumeText } from "../../../model/service/image-volumes.ts";
import { creatorOf } from "../../../model/service/kept-containers.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { Service } from "../../../model/state/rows.ts";
import { unscoped } from "../../../model/state/stack-names.ts";

/**
 * STORED(0.6): see `mayHaveUnkeptVolumes`. Refuses to end containers whose successors would start without
 * their data.
 */
export async function refuseUnkeptVolumes(
  ctx: OperationContext,
  stack: string,
  services: readonly Service[],
): Promise<void> {
  const { view, signal } = ctx;
  const named = services
    .flatMap(({ spec }) => readService(spec).mounts)
    .map(({ Source }) => Source);
  for (const { id, spec } of services.filter(service => needsVolumeCheck(service.spec))) {
    const own = unscoped(stack, spec.Name);
    const running = view
      .tasksOfService(id)
      .filter(({ status }) => ["starting", "running"].includes(status.state))
      .filter(({ nodeId }) => view.table("nodes").get(nodeId)?.status.state !== "down");
    for (const [nodeId, ofNode] of Map.groupBy(running, task => task.nodeId)) {
      const tasks = ofNode.map(creatorOf);
      const question = { kind: "compose-mounts", project: stack, paths: [], tasks } as const;
      const { mounts } = await askNode(askerOf(ctx), nodeId, question, signal);
      // Containers of docker compose have a directory.
      const lost = mounts.find(
        ({ service, directory, isRunning, volume }) =>
          service === own && directory === "" && isRunning && !named.includes(volume),
      );
      if (lost !== undefined)
        refusePlainly(unkeptVolumeText({ ...lost, host: nodeHostname(view, nodeId) }));
    }
  }
}
