import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { isClusterImage } from "../model/service/options/cluster-image.ts";
import type { ImageAnswer } from "./content.ts";
import { isCopy, mayHaveCopy } from "./core/registry-copies.ts";
import type { ImageStore } from "./store.ts";

/** Maximum concurrent transfers. Further nodes wait, or ask other managers that have the image by then. */
const TRANSFERS_MAX = 2;
/**
 * GET returns the image `name` as an archive, without its first `skip` layers if that is possible. HEAD
 * returns its size and the digests of its layers, in headers.
 */
export const IMAGE_PATH = "/image";
export const SIZE_HEADER = "image-size";
export const LAYERS_HEADER = "image-layers";
/** The digests of the same layers as the archive has them, which differ if they are compressed. */
export const BLOBS_HEADER = "image-blobs";
/** Returns those of the images `name` that services need, one on each line. */
export const NEEDED_PATH = "/needed";
/** Returns the image of the cluster that equals the registry's image `name`, for that `architecture`. */
export const COPY_PATH = "/copy";

export interface ImageGiverDeps {
  readonly store: ImageStore;
  /** Tries to recover a missing image that a node asks for. */
  readonly recover?: (image: string, nodeId: string, signal: AbortSignal) => Promise<void>;
  /** Whether the node may have the image. */
  readonly mayTake: (image: string, nodeId: string) => boolean;
  /** The names on nodes (`nameOnNode`) of all images that services need. */
  readonly needed: () => ReadonlySet<string>;
  readonly logger: Logger;
}

/**
 * The HTTP server on managers from which other nodes download *images of the cluster*, those that are named
 * by a digest of their content and need no registry. taker.ts is the client.
 */
export class ImageGiver {
  readonly #deps: ImageGiverDeps;
  readonly #server: Server;
  /** The node at the other end of each connection. */
  readonly #nodes = new WeakMap<object, string>();
  #transfers = 0;

  constructor(deps: ImageGiverDeps) {
    this.#deps = deps;
    this.#server = createServer((request, response) => void this.#answer(request, response));
  }

  /** Serves HTTP on a connection of this node. */
  accept(stream: Duplex, nodeId: string): void {
    this.#nodes.set(stream, nodeId);
    this.#server.emit("connection", stream);
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const ended = new AbortController();
    response.on("close", () => ended.abort());
    try {
      await this.#give(request, response, ended.signal);
    } catch (error) {
      if (!ended.signal.aborted) {
        this.#deps.logger.warn("cannot send an image", { error: errorMessage(error) });
      }
      if (response.headersSent) response.destroy();
      else reply(response, 500, errorMessage(error));
    }
  }

  /** Finds the image, and tries to recover it if it is missing, as after a prune. */
  async #find(image: string, nodeId: string, signal: AbortSignal): Promise<ImageAnswer | null> {
    const { store, recover } = this.#deps;
    const found = await store.find(image, signal);
    if (found !== null || recover === undefined) return found;
    await recover(image, nodeId, signal);
    return store.find(image, signal);
  }

  /** Serves one request for `NEEDED_PATH`, `COPY_PATH` or `IMAGE_PATH`. */
  async #give(
    request: IncomingMessage,
    response: ServerResponse,
    signal: AbortSignal,
  ): Promise<void> {
    const { store, mayTake, needed, logger } = this.#deps;
    const nodeId = this.#nodes.get(request.socket) ?? "";
    const url = new URL(request.url ?? "", "http://manager");
    if (url.pathname === NEEDED_PATH) {
      const all = needed();
      const names = url.searchParams.getAll("name").filter(name => all.has(name));
      return reply(response, 200, names.join("\n"));
    }
    const image = url.searchParams.get("name") ?? "";
    if (![IMAGE_PATH, COPY_PATH].includes(url.pathname) || !mayTake(image, nodeId)) {
      return reply(response, 403, `no task of this node runs ${image}`);
    }
    if (url.pathname === COPY_PATH) {
      const architecture = url.searchParams.get("architecture") ?? "";
      const copy = mayHaveCopy(image) ? await store.offerPulled(image, architecture, signal) : null;
      return reply(response, copy === null ? 404 : 200, copy ?? "this manager lacks it");
    }
    // A *copy* is a manager's copy of an image from a registry. `mayTake` allows it by its name alone, but
    // the store finds images by digest. So check that the digest belongs to that name, or a node could get
    // any image.
    const isGenuine =
      isClusterImage(image) && (!isCopy(image) || (await store.hasNamed(image, signal)));
    const found = isGenuine ? await this.#find(image, nodeId, signal) : null;
    if (found === null) return reply(response, 404, "this manager lacks it");
    const layers = found.RootFS.Layers ?? [];
    if (request.method === "HEAD") {
      const blobs = await store.blobsOf(found, signal);
      const facts = {
        [SIZE_HEADER]: await store.sizeOf(found, signal),
        [LAYERS_HEADER]: layers.join(" "),
        [BLOBS_HEADER]: blobs.join(" "),
      };
      return void response.writeHead(200, { ...CLOSE, ...facts }).end();
    }
    const skip = Number(url.searchParams.get("skip"));
    if (this.#transfers >= TRANSFERS_MAX) return reply(response, 503, "this manager is busy");
    this.#transfers += 1;
    try {
      const archive = await store.archive(image, found, skip, signal);
      try {
        // If the node has already disconnected, "close" would never fire below.
        signal.throwIfAborted();
        archive.on("error", error => {
          logger.warn("an image transfer was interrupted", { image, error: errorMessage(error) });
          response.destroy();
        });
        response.writeHead(200, CLOSE);
        archive.pipe(response);
        await once(response, "close");
      } finally {
        archive.destroy();
      }
    } finally {
      this.#transfers -= 1;
    }
  }
}

/** Each connection serves one request. */
const CLOSE = { Connection: "close" } as const;

function reply(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, CLOSE);
  response.end(text);
}
