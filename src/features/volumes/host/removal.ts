import { type Clock, sleep } from "../../../base/clock.ts";
import { isSwarmError, orNull } from "../../../base/errors.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import type { Engine } from "./folders.ts";
import { type DeleteFiles, detachVolume } from "./trash.ts";

/** How long a removal waits while the volume is in use. The containers of ended tasks may still have it. */
const IN_USE_TIMEOUT_MS = 10_000;
const IN_USE_POLL_MS = 250;

/** Like `detachVolume`, for a volume that tasks have used until a moment ago. */
export async function detachWhenFree(
  name: string,
  { engine, clock }: { readonly engine: Engine; readonly clock: Clock },
  signal: AbortSignal,
): Promise<DeleteFiles> {
  const untilMs = clock.monoMs() + IN_USE_TIMEOUT_MS;
  for (;;) {
    try {
      return await detachVolume(engine, name, signal);
    } catch (error) {
      // The Engine reports a volume in use as a conflict, which arrives here as `already_exists`.
      const isInUse = isSwarmError(error, "already_exists");
      if (!isInUse || clock.monoMs() > untilMs) throw error;
      await removeEnded(engine, name, signal);
      await sleep(clock, IN_USE_POLL_MS, signal);
    }
  }
}

/** Removes the volume's ended containers. Their tasks stay, so a completed job does not run again. */
async function removeEnded(engine: Engine, name: string, signal: AbortSignal): Promise<void> {
  const docker = engine.docker(signal);
  const filters = { volume: [name], label: [CLUSTER_LABEL], status: ["exited", "created"] };
  for (const { Id } of await docker.listContainers({ all: true, filters })) {
    // Ignore conflicts: the agent may be removing the container too, or somebody has started it.
    await orNull(docker.getContainer(Id).remove()).catch((error: unknown) => {
      if (!isSwarmError(error, "unavailable") && !isSwarmError(error, "already_exists"))
        throw error;
    });
  }
}
