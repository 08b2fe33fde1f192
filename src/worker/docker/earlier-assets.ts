import type { Clock } from "../../base/clock.ts";
import { waitAtMost } from "../../base/deadline.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { ImagePuller } from "../../images/puller.ts";
import { nameOnNode } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { registryOf } from "../../model/text/reference.ts";
import type { TaskWork } from "../core/task-work.ts";
import type { TaskProjectFiles } from "./project-files.ts";

/** How long a start waits for earlier images. They mostly share their layers with the task's own. */
export const FETCH_PATIENCE_MS = 5_000;

export interface EarlierAssetsDeps {
  readonly images: Pick<ImagePuller, "fetchSpare" | "onlyCopyOf">;
  /** Absent: no task gets assets. */
  readonly projectFiles?: Pick<TaskProjectFiles, "copyAssets">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface AssetOutcome {
  readonly notes: readonly string[];
  /** The copy has failed, so the container may have a part of a file. */
  readonly isBroken: boolean;
}

/** Gets the images from which a task takes assets. A slow transfer continues, for later tasks. */
export async function fetchEarlierImages(
  { assigned: { spec, task, earlierImages = [] }, registryAuth }: TaskWork,
  { images, clock, logger }: EarlierAssetsDeps,
  signal: AbortSignal,
): Promise<void> {
  // An adopted container has its assets.
  if (earlierImages.length === 0 || task.adopts !== undefined) return;
  // The credentials must not reach another registry.
  const authFor = (image: string): string =>
    registryOf(image) === registryOf(readService(spec).image) ? (registryAuth ?? "") : "";
  const fetch = (image: string): Promise<void> =>
    images.fetchSpare(image, authFor(image), signal).catch((error: unknown) => {
      logger.info("cannot get an image for its assets", { image, error: errorMessage(error) });
    });
  // Without a digest, a pull may bring other content than the release had.
  const fetches = earlierImages.filter(image => image.includes("@")).map(fetch);
  await waitAtMost(clock, FETCH_PATIENCE_MS, Promise.all(fetches), signal);
}

/** Gives a new container the assets of earlier images. Failures become notes: the task must still start. */
export async function addEarlierAssets(
  containerId: string,
  { assigned: { spec, earlierImages = [] } }: TaskWork,
  { images, projectFiles, logger }: EarlierAssetsDeps,
  signal: AbortSignal,
): Promise<AssetOutcome> {
  const { assets: directories, image: own, name: service } = readService(spec);
  if (directories.length === 0 || !projectFiles) return { notes: [], isBroken: false };
  const onNode = async (image: string): Promise<string> =>
    nameOnNode((await images.onlyCopyOf(image, signal)) ?? image);
  let outcome: AssetOutcome;
  try {
    const earlier = await Promise.all(
      earlierImages.map(async image => ({ image: await onNode(image), title: titleOf(image) })),
    );
    const copy = { containerId, image: await onNode(own), earlier, directories };
    outcome = { notes: await projectFiles.copyAssets(copy, signal), isBroken: false };
  } catch (error) {
    signal.throwIfAborted();
    outcome = { notes: [`it has no earlier assets: ${errorMessage(error)}`], isBroken: true };
  }
  for (const note of outcome.notes) logger.warn("a container lacks assets", { service, note });
  return outcome;
}

/** Builds of a service have the same name, so the start of the digest stays. */
function titleOf(image: string): string {
  return image.replace(/@\w+:(\w{12})\w*$/, "@$1");
}
