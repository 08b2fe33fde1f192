import { essentialImages, keyOf } from "../../images/core/ranks.ts";
import { clusterImagesOf } from "../../images/core/rights.ts";
import { lostImagesText } from "../../model/answers/stack-views.ts";
import { askAll } from "../../model/node/ask.ts";
import type { Release } from "../../model/state/release-rows.ts";
import type { OperationContext } from "../context.ts";
import { refusePlainly } from "../core/errors.ts";

/**
 * Managers that lack room give up the built images of older releases. That is asked and not recorded,
 * because a deployment of the same code brings an image back.
 */

/** By the number of a release: the services whose image or files no running manager has. */
export async function lostImages(
  { view, asker, signal }: OperationContext,
  releases: readonly Release[],
  reserves = false,
): Promise<Readonly<Record<number, readonly string[]>>> {
  const essential = essentialImages(view);
  const all = new Set(releases.flatMap(({ services }) => services.flatMap(clusterImagesOf)));
  const images = [...all].filter(image => !essential.has(keyOf(image)));
  if (images.length === 0 || asker === null) return {};
  const managers = [...view.table("members").all()]
    .map(({ nodeId }) => nodeId)
    .filter(id => view.table("nodes").get(id)?.status.state !== "down");
  const question = { kind: "find-images", images, reserves } as const;
  const { answers, silent } = await askAll(asker, managers, question, signal);
  // A manager that does not answer may have them.
  if (silent.size > 0 || answers.size === 0) return {};
  const found = new Set([...answers.values()].flatMap(answer => answer.images));
  const isLost = (image: string): boolean => images.includes(image) && !found.has(image);
  return Object.fromEntries(
    releases.flatMap(({ number, services }) => {
      const names = services.filter(one => clusterImagesOf(one).some(isLost)).map(one => one.Name);
      return names.length === 0 ? [] : [[number, names]];
    }),
  );
}

/** Refuses the return to a release that has lost an image. Otherwise the managers keep its images for now. */
export async function reserveImages(ctx: OperationContext, target: Release): Promise<void> {
  const { number, commit } = target;
  const services = (await lostImages(ctx, [target], true))[number];
  if (services === undefined) return;
  refusePlainly(
    `cannot return to release ${number}: ${lostImagesText(services)}. A manager gives up older ` +
      `releases when its disk lacks room. Deploy ${commit ? `commit ${commit}` : "its code"} again`,
  );
}
