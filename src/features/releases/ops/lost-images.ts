import { errorMessage } from "../../../base/errors.ts";
import type { OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { clusterImagesOf, isMember } from "../../../images/core/rights.ts";
import { lostImagesText } from "../../../model/answers/stack-views.ts";
import { askAll } from "../../../model/node/ask.ts";
import { nameOnNode } from "../../../model/service/options/cluster-image.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { bucketOf } from "../../../model/volumes/backups.ts";

/**
 * Finds the built images of earlier releases that a prune or a full disk has removed, so that no rollback
 * can return to those releases. The nodes and the bucket are asked each time. A stored answer would go
 * stale, because deploying the same code brings an image back.
 */

/**
 * By release number: the services whose image or files are on no running node and not in the bucket. With
 * `reserves`, the nodes protect the images that they have from removal for a while.
 */
export async function lostImages(
  ctx: OperationContext,
  releases: readonly Release[],
  { reserves = false } = {},
): Promise<Readonly<Record<number, readonly string[]>>> {
  const all = [...new Set(releases.flatMap(({ services }) => services.flatMap(clusterImagesOf)))];
  const nodeIds = ctx.view
    .table("nodes")
    .unordered()
    .filter(({ status }) => status.state !== "down")
    .map(({ id }) => id);
  const managers = nodeIds.filter(id => isMember(ctx.view, id));
  const workers = nodeIds.filter(id => !isMember(ctx.view, id));
  const notOn = (ids: readonly string[], images: readonly string[]): Promise<readonly string[]> =>
    notOnNodes(ctx, ids, { images, reserves });
  // Each place is asked only for the images that the one before lacks: managers, workers, and then the
  // bucket.
  const notOnManagers = await notOn(managers, all);
  const lost = await notInBucket(ctx, await notOn(workers, notOnManagers));
  return Object.fromEntries(
    releases.flatMap(({ number, services }) => {
      const names = services
        .filter(spec => clusterImagesOf(spec).some(image => lost.includes(image)))
        .map(({ Name }) => Name);
      return names.length === 0 ? [] : [[number, names]];
    }),
  );
}

/** The images that none of the nodes has. Empty if a node does not answer, because it may have them all. */
async function notOnNodes(
  { asker, signal }: OperationContext,
  nodeIds: readonly string[],
  asked: { readonly images: readonly string[]; readonly reserves: boolean },
): Promise<readonly string[]> {
  if (asked.images.length === 0 || asker === null) return [];
  const { answers, silent } = await askAll(
    asker,
    nodeIds,
    { kind: "find-images", ...asked },
    signal,
  );
  const found = new Set([...answers.values()].flatMap(({ images }) => images));
  return silent.size > 0 ? [] : asked.images.filter(image => !found.has(image));
}

/** The images that the bucket does not have. Empty if the bucket does not answer. */
async function notInBucket(
  { view, catalog, warn, signal }: OperationContext,
  images: readonly string[],
): Promise<readonly string[]> {
  const bucket = bucketOf(view);
  if (images.length === 0 || bucket === undefined) return images;
  try {
    const stored = await catalog.images(bucket, signal);
    return images.filter(image => !stored.includes(nameOnNode(image)));
  } catch (error) {
    signal.throwIfAborted();
    warn(`no host has some images, and the bucket cannot be asked: ${errorMessage(error)}`);
    return [];
  }
}

/**
 * Refuses to return to a release that has lost an image. Otherwise the nodes protect its images for a
 * while.
 */
export async function reserveImages(ctx: OperationContext, target: Release): Promise<void> {
  const { number, commit } = target;
  const services = (await lostImages(ctx, [target], { reserves: true }))[number];
  if (services === undefined) return;
  refusePlainly(
    `cannot return to release ${number}: ${lostImagesText(services)}. A prune or a full disk has ` +
      `removed them. Deploy ${commit ? `commit ${commit}` : "its code"} again`,
  );
}
