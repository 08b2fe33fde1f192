import type { Duplex, Readable } from "node:stream";
import type { Clock } from "../base/clock.ts";
import { errorMessage, isDiskFull, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { MS_PER_MINUTE } from "../base/units.ts";
import type { TunnelTarget } from "../model/node/tunnel.ts";
import { isClusterImage, nameOnNode } from "../model/service/options/cluster-image.ts";
import type { StateView } from "../model/state/view.ts";
import type { TunnelEnd } from "../rpc/tunnel/dialer.ts";
import { CheckedArchive } from "./checked-archive.ts";
import type { Purpose } from "./core/limits.ts";
import { isMember } from "./core/rights.ts";
import type { ImageRoom } from "./room.ts";
import type { ImageStore } from "./store.ts";

/** Time between searches for one image, because each search asks all workers and the bucket. */
export const SEARCH_REST_MS = 5 * MS_PER_MINUTE;

/** Passes the archive of an image to `load`. Returns false if this source does not have it. */
export type ImageSource = (
  image: string,
  load: (archive: Readable) => Promise<void>,
  signal: AbortSignal,
) => Promise<boolean>;

export interface ImageRescueDeps {
  readonly view: StateView;
  readonly store: Pick<ImageStore, "load">;
  readonly room: Pick<ImageRoom, "transfer">;
  readonly openTunnel: (id: string, target: TunnelTarget, signal: AbortSignal) => Promise<Duplex>;
  readonly bucket: ImageSource;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs on a manager, and recovers an image that no registry has and all managers have lost, as after a
 * prune. It asks the workers first, and then the bucket with the cluster's backups.
 */
export class ImageRescue {
  readonly #deps: ImageRescueDeps;
  /** For each image that was not found, the time until which only a task's need causes another search. */
  readonly #restingUntilMs = new Map<string, number>();

  constructor(deps: ImageRescueDeps) {
    this.#deps = deps;
  }

  /** Searches for the image. Returns false if no source has it. Throws if it does not fit. */
  async fetch(image: string, purpose: Purpose, signal: AbortSignal): Promise<boolean> {
    const { room, clock } = this.#deps;
    for (const [known, untilMs] of this.#restingUntilMs)
      if (untilMs <= clock.monoMs()) this.#restingUntilMs.delete(known);
    if (purpose !== "need" && this.#restingUntilMs.has(image)) return false;
    const isFound = await room.transfer(
      { image, purpose },
      own => this.#search(image, own),
      signal,
    );
    if (!isFound) this.#restingUntilMs.set(image, clock.monoMs() + SEARCH_REST_MS);
    return isFound;
  }

  async #search(image: string, signal: AbortSignal): Promise<boolean> {
    const { store, logger } = this.#deps;
    // Accept only this name, so that a worker cannot overwrite other images of this manager.
    const checkName = async (name: string): Promise<void> => {
      if (name !== nameOnNode(image))
        throw new SwarmError("data_loss", `its archive also has the image ${name}`);
    };
    const load = (archive: Readable): Promise<void> =>
      store.load(image, new CheckedArchive(archive, checkName), signal);
    for (const [from, source] of this.#sources()) {
      try {
        if (!(await source(image, load, signal))) continue;
        logger.info("an image that no manager had has returned", { image, from });
        return true;
      } catch (error) {
        signal.throwIfAborted();
        if (isDiskFull(error)) throw error;
        logger.warn("cannot get an image back", { image, from, error: errorMessage(error) });
      }
    }
    return false;
  }

  #sources(): readonly (readonly [name: string, source: ImageSource])[] {
    const { view, bucket } = this.#deps;
    const workers = [...view.table("nodes").all()]
      .filter(({ id, status }) => status.state === "ready" && !isMember(view, id))
      .map(({ id }) => [`node ${id}`, this.#worker(id)] as const);
    return [...workers, ["the bucket", bucket]];
  }

  /**
   * A worker as a source, which is reached through a tunnel of its session. A worker without the image
   * refuses the tunnel.
   */
  #worker(nodeId: string): ImageSource {
    return async (image, load, signal) => {
      const { openTunnel, logger } = this.#deps;
      const refused = (error: unknown): null => {
        logger.debug("a node gives no image", { node: nodeId, image, error: errorMessage(error) });
        return null;
      };
      const stream = await openTunnel(nodeId, { kind: "image", image }, signal).catch(refused);
      if (stream !== null) await load(stream).finally(() => stream.destroy());
      return stream !== null;
    };
  }
}

/**
 * The worker's side of a rescue. Once the tunnel is open, `join` writes the image's archive into it. Throws
 * `not_found` unless this node has the image.
 */
export async function reachImage(
  store: Pick<ImageStore, "find" | "writeArchive">,
  image: string,
  signal: AbortSignal,
): Promise<TunnelEnd> {
  const found = isClusterImage(image) ? await store.find(image, signal) : null;
  if (found === null) throw new SwarmError("not_found", "this node lacks the image");
  const join = (stream: Duplex): void => {
    const closed = new AbortController();
    // Read and drop any input, because a stream that nobody reads does not notice its end.
    stream.on("close", () => closed.abort()).resume();
    store.writeArchive(image, found, stream, closed.signal).then(
      () => stream.end(),
      // Just close the stream: the manager reports the truncated archive.
      () => stream.destroy(),
    );
  };
  return { join, abandon: () => undefined };
}
