import type { Clock } from "../../base/clock.ts";
import { timeoutSignal, withDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { DockerEngine } from "../../engine/docker-engine.ts";
import { VolumeHold } from "../../engine/volume-hold.ts";
import { ImageHolds } from "../../images/holds.ts";
import { CLUSTER_LABEL } from "../../worker/core/container-config.ts";

const NODE_LABEL = "com.docker.swarm.node.id";
/** Time for the Engine to remove the containers. Any that remain after it are left in place. */
const REMOVE_TIMEOUT_MS = 20_000;

/**
 * Removes a node's containers when a locked manager leaves its cluster, and so no worker runs to do
 * that. A failure is logged, and the node leaves anyway.
 */
export async function removeLeftContainers(
  node: { readonly nodeId: string; readonly clusterId: string },
  engineSocket: string,
  signal: AbortSignal,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  const engine = new DockerEngine({ socketPath: engineSocket }, { clock });
  const label = [`${CLUSTER_LABEL}=${node.clusterId}`, `${NODE_LABEL}=${node.nodeId}`];
  const remove = async (id: string, inner: AbortSignal): Promise<void> => {
    try {
      await engine.docker(inner).getContainer(id).remove({ force: true, v: true });
    } catch (error) {
      if (!isSwarmError(error, "not_found")) throw error;
    }
  };
  try {
    await withDeadline(clock, "removing containers", REMOVE_TIMEOUT_MS, signal, async inner => {
      const found = await engine.docker(inner).listContainers({ all: true, filters: { label } });
      await Promise.all(found.map(({ Id }) => remove(Id, inner)));
    });
  } catch (error) {
    logger.warn("containers of the former cluster remain", { error: errorMessage(error) });
  }
}

/** Removes the containers that protect the cluster's images and volumes from the Engine's prunes. */
export async function removeHolds(
  engine: DockerEngine,
  deps: { readonly clock: Clock; readonly logger: Logger },
): Promise<void> {
  const signal = timeoutSignal(deps.clock, "removing containers", REMOVE_TIMEOUT_MS);
  try {
    await new VolumeHold({ ...deps, engine }).keepOnly([], signal);
    await new ImageHolds(engine).keepOnly([], signal);
  } catch (error) {
    deps.logger.warn("containers that keep images or volumes remain", {
      error: errorMessage(error),
    });
  }
}
