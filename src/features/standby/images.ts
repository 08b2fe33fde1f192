import { withSignal } from "../../base/async.ts";
import { waitAtMost } from "../../base/deadline.ts";
import { errorMessage } from "../../base/errors.ts";
import { imageQuestion } from "../../images/core/orders.ts";
import { askNode } from "../../model/node/ask.ts";
import { withoutClusterDigests } from "../../model/service/options/cluster-image.ts";
import { hostOf, imagesToTakeOver } from "../../model/volumes/standbys.ts";
import type { StandbyDeps } from "./lease.ts";

/** How long a round waits for an answer about an image. After that, it uses the previous answer. */
const ANSWER_WAIT_MS = 1_000;
/** The backoff after a failed pull, because registries have rate limits. */
const BACKOFF_MS = 30_000;
const REMEDY = "Push it to a registry that the node reaches, or use swarmd image push";

interface Image {
  /** The node's last answer. Undefined before the first one. */
  answer?: { readonly whyMissing: string | null };
  asking: Promise<void> | null;
  restUntilMs: number;
}

/**
 * Makes the standby's node pull the services' images in advance, as their registry may fail with the
 * home.
 */
export class StandbyImages {
  readonly #deps: StandbyDeps;
  /** What the nodes have answered, by `nodeId/image`. */
  readonly #images = new Map<string, Image>();

  constructor(deps: StandbyDeps) {
    this.#deps = deps;
  }

  /** Why the node could not start the services of the volumes. Null if it has all their images. */
  async whyMissingOn(
    nodeId: string,
    names: readonly string[],
    signal: AbortSignal,
  ): Promise<string | null> {
    const { view } = this.#deps.store;
    const wanted = [...imagesToTakeOver(view, names)];
    const keys = new Set(wanted.map(([image]) => `${nodeId}/${image}`));
    for (const key of this.#images.keys()) if (!keys.has(key)) this.#images.delete(key);
    const reasons = wanted.map(async ([image, registryAuth]) => {
      const reason = await this.#whyMissing({ nodeId, image, registryAuth }, signal);
      return (
        reason &&
        `node ${hostOf(view, nodeId)} lacks the image ${withoutClusterDigests(image)}: ${reason}. ${REMEDY}`
      );
    });
    return (await Promise.all(reasons)).find(Boolean) ?? null;
  }

  async #whyMissing(
    { nodeId, image, registryAuth }: Readonly<Record<"nodeId" | "image" | "registryAuth", string>>,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { carrier, clock } = this.#deps;
    const known = this.#images.getOrInsertComputed(`${nodeId}/${image}`, (): Image => {
      return { asking: null, restUntilMs: 0 };
    });
    if (known.answer && clock.monoMs() < known.restUntilMs) return known.answer.whyMissing;
    const ask = async (): Promise<void> => {
      try {
        const question = imageQuestion(this.#deps.store.view, image, registryAuth);
        const { lack } = await askNode(carrier, nodeId, question, signal);
        known.answer = { whyMissing: lack || null };
        if (lack !== "") known.restUntilMs = clock.monoMs() + BACKOFF_MS;
      } catch (error) {
        known.answer = { whyMissing: errorMessage(error) };
      }
      known.asking = null;
    };
    known.asking ??= ask();
    if (known.answer === undefined) await withSignal(known.asking, signal);
    else await waitAtMost(clock, ANSWER_WAIT_MS, known.asking, signal);
    return known.answer?.whyMissing ?? null;
  }
}
