import { join } from "node:path";
import { errorMessage } from "../base/errors.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import type { DockerEngine } from "../engine/docker-engine.ts";
import type { Disk } from "../model/state/disk.ts";
import { ImageArchives } from "./archives.ts";
import { EngineImages } from "./engine-images.ts";
import { FileImages } from "./file-images.ts";
import { ImageHolds } from "./holds.ts";
import { LastImages } from "./last-images.ts";
import { PulledImages } from "./pulled-images.ts";
import { ImagePuller } from "./puller.ts";
import { PushedTags } from "./pushed-tags.ts";
import { ImageReservations } from "./reservations.ts";
import { ImageRoom, type ImageRoomDeps } from "./room.ts";
import { ImageStore } from "./store.ts";
import { ImageTaker, type ImageTakerDeps } from "./taker.ts";

/** How long the image folder is cached. The Engine may restart with another one. */
const FOLDER_KEPT_MS = MS_PER_MINUTE;

/** The images of a node, and its ways to get others. */
export interface NodeImages extends Pick<ImageRoomDeps, "measure"> {
  readonly store: ImageStore;
  readonly files: FileImages;
  readonly holds: ImageHolds;
  readonly archives: ImageArchives;
  readonly taker: ImageTaker;
  readonly puller: ImagePuller;
  readonly pulled: PulledImages;
  readonly room: ImageRoom;
  readonly reservations: ImageReservations;
}

export interface NodeImagesDeps
  extends Omit<ImageTakerDeps, "store" | "room" | "archives">,
    Pick<ImageRoomDeps, "report"> {
  readonly engine: DockerEngine;
  readonly readDisk: (path: string) => Promise<Disk | null>;
}

/**
 * Creates and connects the parts that handle the images of a node.
 *
 * @param dir - for archives, and the lists of the images that swarmd has brought.
 */
export function nodeImages(dir: string, deps: NodeImagesDeps): NodeImages {
  const { engine, clock, logger } = deps;
  const images = new EngineImages(engine, deps);
  const measure = meterOf(images, deps);
  const discardPartial = (): Promise<void> =>
    images.discardPartial(new AbortController().signal).catch((error: unknown) => {
      logger.warn("cannot remove the layers of a canceled pull", { error: errorMessage(error) });
    });
  const room = new ImageRoom({ ...deps, measure, discardPartial });
  const pushed = new PushedTags(join(dir, "pushed-images.json"), logger);
  const last = new LastImages(join(dir, "last-images.json"), logger);
  const pulled = new PulledImages(join(dir, "pulled-images.json"), deps);
  const files = new FileImages(engine, deps);
  const store = new ImageStore(engine, deps, pushed, last, files);
  const reservations = new ImageReservations(clock);
  const archives = new ImageArchives(join(dir, "image-archives"), { ...deps, store, room });
  const taker = new ImageTaker({ ...deps, store, room, archives });
  const puller = new ImagePuller({ ...deps, taker, pulled, room, reservations });
  return {
    store,
    files,
    holds: new ImageHolds(engine),
    archives,
    taker,
    puller,
    pulled,
    room,
    reservations,
    measure,
  };
}

/**
 * Returns a function that measures the image disk. Only its first call waits for the Engine, which
 * answers slowly while it unpacks an image.
 */
function meterOf(
  images: EngineImages,
  { readDisk, clock, logger }: NodeImagesDeps,
): NodeImages["measure"] {
  let known: string | null = null;
  let dueMs = 0;
  const failed = (error: unknown): null => {
    logger.debug("cannot measure the disk of images", { error: errorMessage(error) });
    return null;
  };
  const learn = async (): Promise<void> => {
    dueMs = clock.monoMs() + FOLDER_KEPT_MS;
    known = (await images.folder(new AbortController().signal).catch(failed)) ?? known;
  };
  return async () => {
    if (known === null) await learn();
    else if (clock.monoMs() >= dueMs) void learn();
    const folder = known;
    if (folder === null) return null;
    const disk = await readDisk(folder).catch(failed);
    return disk && { ...disk, folder };
  };
}
