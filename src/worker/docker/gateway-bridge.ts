import { Backoff } from "../../base/backoff.ts";
import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, isSwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";

/** The bridge that connects containers on overlay networks to the outside (libnetwork's name). */
export const GATEWAY_BRIDGE = "docker_gwbridge";

const RETRY = { baseMs: 500, maxMs: 30_000 };

/** As libnetwork creates it. Containers do not reach each other through it. */
const BRIDGE = {
  Name: GATEWAY_BRIDGE,
  Driver: "bridge",
  CheckDuplicate: true,
  Options: {
    "com.docker.network.bridge.enable_icc": "false",
    "com.docker.network.bridge.enable_ip_masquerade": "true",
    "com.docker.network.bridge.name": GATEWAY_BRIDGE,
  },
};

/**
 * Creates the gateway bridge if it is missing, as an Engine does when it joins a swarm. An existing
 * one keeps the user's options. Retries until it succeeds.
 */
export async function ensureGatewayBridge(
  engine: DockerEngine,
  deps: { readonly clock: Clock; readonly rng: Rng; readonly logger: Logger },
  signal: AbortSignal,
): Promise<void> {
  const backoff = new Backoff(RETRY, deps.rng);
  while (!signal.aborted) {
    try {
      await engine.docker(signal).createNetwork(BRIDGE);
      return;
    } catch (error) {
      if (signal.aborted || isSwarmError(error, "already_exists")) return;
      deps.logger.info("cannot create the gateway bridge yet", { error: errorMessage(error) });
    }
    await sleep(deps.clock, backoff.nextMs(), signal).catch(() => undefined);
  }
}
