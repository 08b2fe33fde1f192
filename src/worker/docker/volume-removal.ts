import { type Clock, sleep } from "../../base/clock.ts";
import { isSwarmError } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { Question } from "../../model/node/questions.ts";

/** Time for the containers of ended tasks to be removed. They keep their volumes until then. */
const IN_USE_TIMEOUT_MS = 10_000;
const IN_USE_POLL_MS = 250;

/**
 * Removes a volume from this node's Engine. Succeeds if it does not exist. Throws the Engine's error if
 * a container keeps it.
 */
export async function removeVolume(
  { name }: Question<"remove-volume">,
  { engine, clock }: { readonly engine: DockerEngine; readonly clock: Clock },
  signal: AbortSignal,
): Promise<object> {
  const untilMs = clock.monoMs() + IN_USE_TIMEOUT_MS;
  for (;;) {
    try {
      await engine.docker(signal).getVolume(encodeURIComponent(name)).remove();
      return {};
    } catch (error) {
      if (isSwarmError(error, "not_found")) return {};
      const isInUse = isSwarmError(error, "already_exists");
      if (!isInUse || clock.monoMs() > untilMs) throw error;
      await sleep(clock, IN_USE_POLL_MS, signal);
    }
  }
}
