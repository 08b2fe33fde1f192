import type { ImageStatus } from "../model/node/image-status.ts";
import type { Question } from "../model/node/questions.ts";
import { isClusterImage, withoutClusterDigests } from "../model/service/options/cluster-image.ts";
import type { StateView } from "../model/state/view.ts";
import { hostOf } from "../model/volumes/standbys.ts";
import { type ImageNeed, nodesToAsk } from "./core/needs.ts";
import { imageQuestion } from "./core/orders.ts";
import { mayTake } from "./core/rights.ts";

/**
 * Has nodes pull images before a move, drain, restore or rollback stops a service, so that the service
 * can start again. In an answer, `lack` says why the image is missing, and is empty if it is there.
 */

export type AskForImage = (nodeId: string, question: Question<"get-image">) => Promise<ImageStatus>;

const PRESENT: ImageStatus = { lack: "" };

/** Asks the nodes to pull the images. Returns the first failure, else a pull in progress, else success. */
export async function fetchImages(
  view: StateView,
  needs: readonly ImageNeed[],
  ask: AskForImage,
): Promise<ImageStatus> {
  const answers = await Promise.all(needs.map(need => fetchImage(view, need, ask)));
  const missing = answers.filter(({ lack }) => lack !== "");
  return missing.find(({ isPulling }) => !isPulling) ?? missing[0] ?? PRESENT;
}

async function fetchImage(
  view: StateView,
  need: ImageNeed,
  ask: AskForImage,
): Promise<ImageStatus> {
  const { service, image, registryAuth } = need;
  let failure: ImageStatus | undefined;
  for (const nodeId of nodesToAsk(view, need)) {
    // A manager that only holds a copy pulls it as a spare, so that it does not fill its disk.
    const isSpare = !need.nodeIds.includes(nodeId);
    const answer = await ask(nodeId, {
      ...imageQuestion(view, image, registryAuth),
      ...(isSpare && { isSpare }),
    });
    if (answer.lack === "") return PRESENT;
    const what = `the image ${withoutClusterDigests(image)} of ${service}`;
    const reason = `node ${hostOf(view, nodeId)} lacks ${what}: ${answer.lack}`;
    // A worker gets an image of the cluster only from managers, and only for its tasks. If a manager has
    // already failed to provide it, waiting for this worker's pull is pointless.
    const isFutile =
      failure !== undefined && isClusterImage(image) && !mayTake(view, image, nodeId);
    if (answer.isPulling && !isFutile) return { ...answer, lack: reason };
    failure ??= { lack: reason };
  }
  return failure ?? PRESENT;
}
