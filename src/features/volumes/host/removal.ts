import { type Clock, sleep } from "../../../base/clock.ts";
import { isSwarmError, orNull, SwarmError } from "../../../base/errors.ts";
import { poolPlaceOf, removePooledData } from "../../../engine/pool-links.ts";
import { inspectVolume } from "../../../engine/volumes.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import type { Engine } from "./folders.ts";

/** How long a removal waits while the volume is in use. The containers of ended tasks may still have it. */
const IN_USE_TIMEOUT_MS = 10_000;
const IN_USE_POLL_MS = 250;

/**
 * Removes a volume from this node's Engine. Succeeds if it does not exist. Throws the Engine's error if
 * a container keeps it.
 */
export async function removeVolume(
  { name }: { readonly name: string },
  { engine, clock }: { readonly engine: Engine; readonly clock: Clock },
  signal: AbortSignal,
): Promise<object> {
  const untilMs = clock.monoMs() + IN_USE_TIMEOUT_MS;
  for (;;) {
    try {
      await removeFromPool(engine, name, signal);
      await engine.docker(signal).getVolume(encodeURIComponent(name)).remove();
      return {};
    } catch (error) {
      if (isSwarmError(error, "not_found")) return {};
      // The Engine reports a volume in use as a conflict, which arrives here as `already_exists`.
      const isInUse = isSwarmError(error, "already_exists");
      if (!isInUse || clock.monoMs() > untilMs) throw error;
      await removeEnded(engine, name, signal);
      await sleep(clock, IN_USE_POLL_MS, signal);
    }
  }
}

/** Removes a volume's data from the pool, unless a container has the volume. The Engine cannot check this. */
async function removeFromPool(engine: Engine, name: string, signal: AbortSignal): Promise<void> {
  const volume = await inspectVolume(engine, name, signal);
  const place = volume && (await poolPlaceOf(volume));
  if (place === null) return;
  const filters = { volume: [name] };
  const [user] = await engine.docker(signal).listContainers({ all: true, filters });
  if (user === undefined) return removePooledData(place);
  throw new SwarmError("already_exists", `remove ${name}: volume is in use - [${user.Id}]`);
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
