import {
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestOptions,
  request,
} from "node:http";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { type BackoffOptions, backoffMs } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { withDeadline } from "../base/deadline.ts";
import { errorMessage, isSwarmError, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { OnRead } from "../base/on-read.ts";
import { givenName } from "../model/service/options/cluster-image.ts";
import { isFilesImage } from "../model/service/options/project-files.ts";
import { ArchiveFlow } from "./archive-flow.ts";
import type { ImageArchives } from "./archives.ts";
import type { Purpose } from "./core/limits.ts";
import { copyNameOf } from "./core/registry-copies.ts";
import { damagedImage } from "./damaged-copies.ts";
import {
  BLOBS_HEADER,
  COPY_PATH,
  IMAGE_PATH,
  LAYERS_HEADER,
  NEEDED_PATH,
  SIZE_HEADER,
} from "./giver.ts";
import type { ImageRoom } from "./room.ts";
import { SharedTransfers } from "./shared-transfers.ts";
import type { ImageStore } from "./store.ts";

/** Backoff before the managers are asked again. */
const RETRY: BackoffOptions = { baseMs: 500, maxMs: 4_000 };
/** How long to keep retrying while managers do not answer. A leader election takes less. */
const SILENCE_MAX_MS = 30_000;

export interface ImageTakerDeps {
  readonly store: ImageStore;
  readonly room: Pick<ImageRoom, "transfer">;
  /** Archive files of some images, from which this node can load them again after a prune. */
  readonly archives?: Pick<ImageArchives, "reload">;
  /** On a manager: gets an image that no manager has. Returns false if it cannot. */
  readonly rescue?: (image: string, purpose: Purpose, signal: AbortSignal) => Promise<boolean>;
  /** The other managers, the best first. */
  readonly managers: () => readonly string[];
  /** Opens an encrypted connection to a manager. `onread`: as for net.Socket. */
  readonly dial: (addr: string, onread?: OnRead) => Promise<Duplex>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The headers of a manager's answer list two digests for each of an image's up to 127 layers. */
const HEADERS_MAX_BYTES = 64 * 1024;

/**
 * - `absent`: the manager does not have the image.
 * - `later`: it may give it later.
 */
type Outcome = "taken" | "absent" | "later";

/**
 * Downloads images of the cluster, those that no registry has, from managers by HTTP. It runs on every
 * node, and giver.ts is the managers' side. A HEAD request tells the image's size and layers. A GET request
 * then fetches its archive, without the first layers if this node has them.
 */
export class ImageTaker {
  readonly #deps: ImageTakerDeps;
  readonly #transfers = new SharedTransfers();

  constructor(deps: ImageTakerDeps) {
    this.#deps = deps;
  }

  /** Resolves when this node has the image. Rejects if no manager has it, or if the disk is full. */
  take(image: string, signal: AbortSignal, purpose: Purpose = "need"): Promise<void> {
    return this.#transfers.join(image, purpose, own => this.#take(image, purpose, own), signal);
  }

  /**
   * Runs on a manager that lacks an image for which another node asks, and tries to load it from its
   * archive file. If a worker asks and no other manager has the image, this also runs `rescue`, because
   * workers ask only managers. A manager that asks runs its own rescue. The image may still be missing
   * afterwards.
   */
  async recover(image: string, isForWorker: boolean, signal: AbortSignal): Promise<void> {
    const isReloaded = await this.#deps.archives?.reload(image, "need", signal);
    if (isReloaded || !isForWorker) return;
    // The worker can get the image from another manager.
    if ((await this.holders(image, signal)).length > 0) return;
    await this.take(image, signal).catch((error: unknown) => {
      if (!isSwarmError(error, "failed_precondition")) throw error;
    });
  }

  copyOf(image: string, signal: AbortSignal): Promise<string | null> {
    return this.#deps.store.copyOf(image, signal);
  }

  /** Gets a manager's copy of a registry's image. Returns false if no manager offers one. */
  async takeCopy(image: string, signal: AbortSignal, purpose: Purpose): Promise<boolean> {
    const { store, managers, clock } = this.#deps;
    const path = `${pathOf(COPY_PATH, [image])}&architecture=${await store.architecture(signal)}`;
    const offerOf = (addr: string): Promise<string> =>
      withDeadline(clock, "the offer of a copy", SILENCE_MAX_MS, signal, async limit => {
        const answer = await this.#ask(addr, { path, signal: limit });
        const body = await text(answer);
        if (answer.statusCode === 200 && givenName(body) === copyNameOf(image)) return body;
        throw new SwarmError("not_found", body);
      });
    // Ignore errors: the caller reports the registry's refusal, which is the real cause.
    const [offer] = await Promise.allSettled([Promise.any(managers().map(offerOf))]);
    if (offer.status === "fulfilled") await this.take(offer.value, signal, purpose);
    return offer.status === "fulfilled";
  }

  /** The addresses of the other managers that have the image. */
  async holders(image: string, signal: AbortSignal): Promise<readonly string[]> {
    const addrs = this.#deps.managers();
    const path = pathOf(IMAGE_PATH, [image]);
    const asked = await Promise.allSettled(
      addrs.map(async addr => {
        const { statusCode } = await this.#ask(addr, { method: "HEAD", path, signal });
        return statusCode === 200;
      }),
    );
    return addrs.filter((_addr, i) => {
      const answer = asked[i];
      return answer?.status === "fulfilled" && answer.value;
    });
  }

  /** Which of this node's images (`nameOnNode`) the cluster's services still need. */
  async needed(names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    for (const addr of this.#deps.managers()) {
      try {
        const answer = await this.#ask(addr, { path: pathOf(NEEDED_PATH, names), signal });
        const body = await text(answer);
        if (answer.statusCode === 200) return names.filter(name => body.split("\n").includes(name));
      } catch (error) {
        if (!isSwarmError(error, "unavailable")) throw error;
      }
    }
    throw new SwarmError("unavailable", "no manager says which images are needed");
  }

  /**
   * Fetches the image, and replaces it once if it is damaged. Even a new copy can be, because the
   * Engine reuses layers that a power cut has truncated.
   */
  async #take(image: string, purpose: Purpose, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    for (const isLastTry of [false, true]) {
      let found = await store.findAny(image, signal);
      if (found === null) await this.#fetch(image, purpose, signal);
      found ??= await store.findAny(image, signal);
      const damage = found && (await store.damaged.damageOf(found));
      if (found === null || damage === null) return;
      const canReplace = !isLastTry && (await this.holders(image, signal)).length > 0;
      const isRemoved = canReplace && (await store.damaged.remove(found, signal));
      if (!isRemoved) throw damagedImage(givenName(image), damage);
    }
  }

  /**
   * Gets the image from this node's archive file, else from a manager, else by `rescue`. The managers are
   * asked again for as long as one says `later`, and for `SILENCE_MAX_MS` while one does not answer.
   */
  async #fetch(image: string, purpose: Purpose, signal: AbortSignal): Promise<void> {
    const { archives, rescue, managers, clock } = this.#deps;
    if (await archives?.reload(image, purpose, signal)) return;
    let silentSinceMs = clock.monoMs();
    for (let tries = 0; ; tries += 1) {
      const failures: string[] = [];
      let isComing = false;
      for (const addr of managers()) {
        try {
          const outcome = await this.#takeFrom(addr, image, purpose, signal);
          if (outcome === "taken") return;
          if (outcome === "later") isComing = true;
        } catch (error) {
          if (!isSwarmError(error, "unavailable")) throw error;
          failures.push(`${addr}: ${errorMessage(error)}`);
        }
      }
      if (isComing) silentSinceMs = clock.monoMs();
      const mayStillAnswer = failures.length > 0 && clock.monoMs() - silentSinceMs < SILENCE_MAX_MS;
      if (!isComing && !mayStillAnswer) {
        if (await rescue?.(image, purpose, signal)) return;
        const name = givenName(image);
        const text =
          failures.length === 0
            ? `no manager has the image ${name}`
            : `no manager could send the image ${name} (${failures.join("; ")})`;
        throw new SwarmError("failed_precondition", text);
      }
      await sleep(clock, backoffMs(RETRY, tries), signal);
    }
  }

  async #takeFrom(
    addr: string,
    image: string,
    purpose: Purpose,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const path = pathOf(IMAGE_PATH, [image]);
    const { statusCode, headers } = await this.#ask(addr, { method: "HEAD", path, signal });
    if (statusCode === 404) return "absent";
    // Treat a refusal as temporary, because that manager may not know the newest tasks yet.
    if (statusCode !== 200) throw new SwarmError("unavailable", `it refuses (${statusCode})`);
    const transfer = { image, purpose, sizeBytes: Number(headers[SIZE_HEADER]) };
    return this.#deps.room.transfer(transfer, own => this.#load(addr, image, headers, own), signal);
  }

  async #load(
    addr: string,
    image: string,
    headers: IncomingHttpHeaders,
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { store, logger, dial } = this.#deps;
    const path = pathOf(IMAGE_PATH, [image]);
    const listOf = (name: string): string[] =>
      String(headers[name] ?? "")
        .split(" ")
        .filter(Boolean);
    const layers = listOf(LAYERS_HEADER);
    // The image of a path needs its layer as a file, whatever the Engine has.
    const countKnown = async (): Promise<number> =>
      isFilesImage(image) ? 0 : store.countKnownLayers(layers, listOf(BLOBS_HEADER), signal);
    const skip = await countKnown();
    const archive = new ArchiveFlow();
    try {
      const status = await archive.ask(onread => dial(addr, onread), `${path}&skip=${skip}`);
      if (status !== 200) return "later";
      const layersLeft = layers.length - skip;
      logger.info("loading an image from a manager", { image, manager: addr, layers: layersLeft });
      await store.load(image, archive, signal);
      return "taken";
    } catch (error) {
      // Retry if somebody has meanwhile removed the local image that had the skipped layers.
      if ((await countKnown()) < skip) return "later";
      throw error;
    } finally {
      archive.destroy();
    }
  }

  async #ask(addr: string, options: RequestOptions): Promise<IncomingMessage> {
    const stream = await this.#deps.dial(addr);
    return new Promise((resolve, reject) => {
      const asking = request({
        ...options,
        maxHeaderSize: HEADERS_MAX_BYTES,
        createConnection: () => stream,
      });
      asking.on("response", resolve);
      asking.on("error", error => {
        reject(new SwarmError("unavailable", errorMessage(error), {}, error));
      });
      asking.end();
    });
  }
}

function pathOf(path: string, names: readonly string[]): string {
  return `${path}?${new URLSearchParams(names.map((name): [string, string] => ["name", name]))}`;
}
