import { once } from "node:events";
import type { Readable, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Clock } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { essentialImages, keyOf } from "../../images/core/ranks.ts";
import { neededImages } from "../../images/core/rights.ts";
import type { NodeImages } from "../../images/node-images.ts";
import type { ImageSource } from "../../images/rescue.ts";
import type { ImageStore } from "../../images/store.ts";
import type { RestoredCluster } from "../../model/answers/bucket-views.ts";
import { loadFailure } from "../../model/answers/load-messages.ts";
import type { Snapshot } from "../../model/node/backup-work.ts";
import { givenName, nameOnNode } from "../../model/service/options/cluster-image.ts";
import { type Bucket, type BucketAccess, CLUSTER_BACKUP } from "../../model/state/bucket-rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { bucketOf } from "../../model/volumes/backups.ts";
import { loadBackup } from "../../recovery/backup.ts";
import { resticRepository } from "../../recovery/repositories.ts";
import { checkAccess } from "./core/address.ts";
import { writerOf } from "./core/receipts.ts";
import { type Tagged, tagsOf, tagValues } from "./core/snapshots.ts";
import { BackupRepository } from "./repository.ts";
import { checkRestic, type Restic } from "./restic.ts";

/**
 * Backs up the cluster's state and its images to one restic repository. Each state is a snapshot that
 * contains the file of `swarmd backup`, with a tag `needs=NAME` for each image that it needs. An image is
 * uploaded once, as a snapshot with the tag `image=NAME`.
 */

const STATE_FILE = "state";
const IMAGE_FILE = "image.tar";

export interface ClusterBackupDeps {
  readonly view: StateView;
  readonly takeState: (signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  readonly images: Pick<NodeImages, "store" | "taker">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface SavedState {
  readonly atMs: number;
  readonly bytes: number;
  /** Why an image is not in the bucket; null if all are. The state is useful even without its images. */
  readonly fault: string | null;
}

/** Backs up and verifies the cluster's state and images on the leader, without writing them to its disk. */
export class ClusterBackup {
  readonly #options: { readonly clusterId: string; readonly cacheDir: string };
  readonly #deps: ClusterBackupDeps;

  constructor(
    options: { readonly clusterId: string; readonly cacheDir: string },
    deps: ClusterBackupDeps,
  ) {
    this.#options = options;
    this.#deps = deps;
  }

  async backUp(bucket: Bucket, generation: number, signal: AbortSignal): Promise<SavedState> {
    const { view, takeState, clock } = this.#deps;
    const { restic } = await open(bucket, this.#options.cacheDir, clock, signal);
    const faults: string[] = [];
    const stored = neededImages(view).size === 0 ? [] : await restic.snapshots();
    const known = new Set(stored.flatMap(snapshot => tagValues(snapshot, "image")));
    const seen = new Set<string>();
    const skipped = new Set<string>();
    // The list is read anew after each image, because a deployment during an upload may add images.
    const next = (): string | undefined => [...neededImages(view)].find(image => !seen.has(image));
    for (let image = next(); image !== undefined; image = next()) {
      seen.add(image);
      try {
        if (await this.#shouldSkip(image, signal)) skipped.add(image);
        else if (!known.has(nameOnNode(image))) await this.#upload(restic, image, signal);
      } catch (error) {
        signal.throwIfAborted();
        // The error does not matter if an earlier backup has uploaded the image.
        if (known.has(nameOnNode(image))) continue;
        faults.push(`image ${givenName(image)} is not in the bucket: ${errorMessage(error)}`);
      }
    }
    const needs = [...neededImages(view)]
      .filter(image => !skipped.has(image))
      .map(image => `needs=${nameOnNode(image)}`);
    const atMs = clock.nowMs();
    let bytes = 0;
    // This runs a second time if restic finds the repository locked, so it resets `bytes`.
    const write = async (input: Writable): Promise<void> => {
      bytes = 0;
      for await (const chunk of await takeState(signal)) {
        bytes += chunk.length;
        if (!input.write(chunk)) await once(input, "drain");
      }
    };
    const own = tagsOf({ atMs, bytes: 0, generation, isLive: false, writer: writerOf(bucket) });
    const tags = [...own, `cluster=${this.#options.clusterId}`, ...needs];
    await restic.backUp({ file: STATE_FILE, write }, atMs, tags);
    return { atMs, bytes, fault: faults[0] ?? null };
  }

  /**
   * Whether to leave out an image that this node lacks, and that neither a service nor the previous release
   * uses. A restore loads all images of a state onto one host, so a state must not name more than fit on
   * this disk.
   */
  async #shouldSkip(image: string, signal: AbortSignal): Promise<boolean> {
    const { view, images } = this.#deps;
    return !essentialImages(view).has(keyOf(image)) && !(await images.store.has(image, signal));
  }

  async #upload(restic: Restic, image: string, signal: AbortSignal): Promise<void> {
    const { images, clock } = this.#deps;
    await images.taker.take(image, signal);
    const found = await images.store.find(image, signal);
    if (found === null) throw new SwarmError("not_found", "no manager has it");
    const write = (input: Writable): Promise<void> =>
      images.store.writeArchive(image, found, input, signal);
    await restic.backUp({ file: IMAGE_FILE, write }, clock.nowMs(), [`image=${nameOnNode(image)}`]);
  }

  /** Gives `load` the archive of an image. Returns false if the bucket lacks it. */
  readonly imageSource: ImageSource = async (image, load, signal) => {
    const bucket = bucketOf(this.#deps.view);
    if (bucket === undefined) return false;
    const { restic } = await open(bucket, this.#options.cacheDir, this.#deps.clock, signal);
    const all = await restic.snapshots();
    const found = all.find(snapshot => tagValues(snapshot, "image").includes(nameOnNode(image)));
    if (found !== undefined) await restic.dump(found.id, IMAGE_FILE, load);
    return found !== undefined;
  };

  /** Reads the newest state and its images as a test. restic verifies the checksums of all that it reads. */
  async verify(access: BucketAccess, signal: AbortSignal): Promise<void> {
    const { restic, state, images } = await newestIn(access, this.#deps.clock, signal);
    await restic.dump(state.id, STATE_FILE, async file => {
      await loadBackup(file, "", this.#deps);
    });
    for (const [name, id] of images) {
      if (id === undefined) throw new SwarmError("not_found", `image ${name} is not in the bucket`);
      await restic.dump(id, IMAGE_FILE, file => finished(file.resume()));
    }
  }
}

async function open(
  access: BucketAccess,
  cacheDir: string | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<BackupRepository> {
  await checkRestic(signal);
  return new BackupRepository(resticRepository(access, CLUSTER_BACKUP), cacheDir, clock, signal);
}

interface Newest {
  readonly restic: Restic;
  readonly state: Snapshot & Tagged;
  /** By name: the id of the image's snapshot, or undefined if the bucket lacks it. */
  readonly images: ReadonlyMap<string, string | undefined>;
}

/** The newest state and its images. Read from the bucket itself, without restic's cache. */
async function newestIn(access: BucketAccess, clock: Clock, signal: AbortSignal): Promise<Newest> {
  const repository = await open(access, null, clock, signal);
  const { all, complete } = await repository.contents();
  const [state] = complete;
  if (state === undefined)
    throw new SwarmError("not_found", "the bucket has no backup of a cluster");
  const idOf = (name: string): string | undefined =>
    all.find(snapshot => tagValues(snapshot, "image").includes(name))?.id;
  const images = new Map(tagValues(state, "needs").map(name => [name, idOf(name)]));
  return { restic: repository.restic, state, images };
}

/**
 * Gives the Engine the images of the newest state, and then passes that state to `restore`. An image
 * can be built again, so a missing one is only a warning.
 */
export async function fetchCluster(
  access: BucketAccess,
  restore: (file: AsyncIterable<Uint8Array>) => Promise<string>,
  { store, clock }: { readonly store: Pick<ImageStore, "loadAny">; readonly clock: Clock },
  signal: AbortSignal,
): Promise<RestoredCluster> {
  checkAccess(access);
  const { restic, state, images } = await newestIn(access, clock, signal);
  const warnings: string[] = [];
  const load = async (archive: Readable): Promise<void> => {
    const failure = (await store.loadAny(archive, signal)).map(loadFailure).find(Boolean);
    if (failure) throw new SwarmError("failed_precondition", failure);
  };
  for (const [name, id] of images) {
    try {
      if (id === undefined) throw new SwarmError("not_found", "it is not in the bucket");
      await restic.dump(id, IMAGE_FILE, load);
    } catch (error) {
      signal.throwIfAborted();
      warnings.push(`cannot restore image ${name}: ${errorMessage(error)}`);
    }
  }
  let nodeId = "";
  await restic.dump(state.id, STATE_FILE, async file => {
    nodeId = await restore(file);
  });
  return { nodeId, atMs: state.atMs, warnings };
}
