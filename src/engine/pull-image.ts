import { SwarmError } from "../base/errors.ts";
import type { Ask, DockerEngine } from "./docker-engine.ts";

/**
 * Pulls an image from its registry.
 *
 * @param query - the parameters of `POST /images/create`.
 * @param responseTimeoutMs - the Engine sends nothing until the registry has answered.
 */
export async function pullImage(
  engine: DockerEngine,
  query: Readonly<Record<string, string>>,
  registryAuth: string,
  signal: AbortSignal,
  responseTimeoutMs?: number,
): Promise<void> {
  const authconfig = registryAuth === "" ? undefined : { base64: registryAuth };
  // Send an empty body: with an unread body, the Engine would not notice that the pull was canceled.
  const pull: Ask = docker => docker.createImage({ _query: query, _body: {}, authconfig });
  for await (const message of await engine.messages(pull, signal, responseTimeoutMs)) {
    const { errorDetail: failure } = message as {
      readonly errorDetail?: { readonly message?: string };
    };
    if (failure !== undefined) {
      throw new SwarmError("failed_precondition", failure.message ?? "the pull failed");
    }
  }
}
