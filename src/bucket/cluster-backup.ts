import { once } from "node:events";
import { type Readable, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { neededImages } from "../images/core/rights.ts";
import type { ImageStore } from "../images/store.ts";
import type { NodeImages } from "../images/taker.ts";
import type { RestoredCluster } from "../model/answers/bucket-views.ts";
import { loadFailure } from "../model/answers/load-messages.ts";
import type { Snapshot } from "../model/node/backup-work.ts";
import { givenName, nameOnNode } from "../model/service/options/cluster-image.ts";
import { type BucketAccess, CLUSTER_BACKUP } from "../model/state/bucket-rows.ts";
import type { StateView } from "../model/state/view.ts";
import { loadBackup } from "../recovery/backup.ts";
import { repositoryOf } from "../recovery/repositories.ts";
import { checkAccess } from "./core/address.ts";
import { DEFAULT_POLICY } from "./core/policy.ts";
import { expired, snapshotsIn, type Tagged, tagsOf, tagValues } from "./core/snapshots.ts";
import { checkRestic, Restic } from "./restic.ts";

/**
 * The repository of the cluster. Each state is a snapshot with the file of `swarmd backup`, and has a
 * tag `needs=` for each of its images. An image is uploaded once, as a snapshot with the tag `image=`.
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

/** The leader's work with that repository. Nothing is written to its disk. */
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

  /** Returns the size of the state. It is saved even if an image is not, and then this throws. */
  async backUp(access: BucketAccess, generation: number, signal: AbortSignal): Promise<number> {
    const { view, takeState, clock } = this.#deps;
    const restic = await resticOf(access, this.#options.cacheDir, this.#deps.clock, signal);
    const faults: string[] = [];
    const stored = neededImages(view).size === 0 ? [] : await restic.snapshots();
    const known = new Set(stored.flatMap(one => tagValues(one, "image")));
    // A deployment during an upload may need further images.
    const lacking = (): string | undefined =>
      [...neededImages(view)].find(image => !known.has(nameOnNode(image)));
    for (let image = lacking(); image !== undefined; image = lacking()) {
      const name = givenName(image);
      known.add(nameOnNode(image));
      await this.#upload(restic, image, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        faults.push(`image ${name} is not in the bucket: ${errorMessage(error)}`);
      });
    }
    const needs = [...neededImages(view)].map(image => `needs=${nameOnNode(image)}`);
    const atMs = clock.nowMs();
    let bytes = 0;
    const write = async (input: Writable): Promise<void> => {
      bytes = 0;
      for await (const chunk of await takeState(signal)) {
        bytes += chunk.length;
        if (!input.write(chunk)) await once(input, "drain");
      }
    };
    const own = tagsOf({ atMs, bytes: 0, generation, isLive: false });
    const tags = [...own, `cluster=${this.#options.clusterId}`, ...needs];
    await restic.backUp({ file: STATE_FILE, write }, atMs, tags);
    if (faults[0] !== undefined) throw new SwarmError("failed_precondition", faults[0]);
    return bytes;
  }

  async #upload(restic: Restic, image: string, signal: AbortSignal): Promise<void> {
    const { images, clock } = this.#deps;
    await images.taker.take(image, signal);
    const found = await images.store.find(image, signal);
    if (found === null) throw new SwarmError("not_found", "no manager has it");
    const write = async (input: Writable): Promise<void> => {
      const archive = await images.store.archive(image, found, 0, signal);
      // The archive uses its buffer again as soon as a write is done, and ends its receiver.
      const receiver = writerTo(input);
      archive.on("error", error => receiver.destroy(error));
      archive.pipe(receiver);
      await finished(receiver).finally(() => archive.destroy());
    };
    await restic.backUp({ file: IMAGE_FILE, write }, clock.nowMs(), [`image=${nameOnNode(image)}`]);
  }

  /** Removes old states, and the images that no other state needs. */
  async expire(access: BucketAccess, signal: AbortSignal): Promise<void> {
    const restic = await resticOf(access, this.#options.cacheDir, this.#deps.clock, signal);
    const all = await restic.snapshots();
    const states = snapshotsIn(all);
    const old = expired(states, DEFAULT_POLICY.keep);
    const kept = states.filter(one => !old.includes(one));
    const needed = new Set(kept.flatMap(one => tagValues(one, "needs")));
    const unused = all.filter(one => tagValues(one, "image").some(name => !needed.has(name)));
    await restic.forget([...old, ...unused].map(({ id }) => id));
  }

  /** Reads the newest state and its images. restic compares the checksums of all that it reads. */
  async verify(access: BucketAccess, signal: AbortSignal): Promise<void> {
    const restic = await resticOf(access, null, this.#deps.clock, signal);
    const { state, images } = await newestIn(restic);
    await restic.dump(state.id, STATE_FILE, async file => {
      await loadBackup(file, "", this.#deps);
    });
    for (const [name, id] of images) {
      if (id === undefined) throw new SwarmError("not_found", `image ${name} is not in the bucket`);
      await restic.dump(id, IMAGE_FILE, file => finished(file.resume()));
    }
  }
}

function writerTo(input: Writable): Writable {
  return new Writable({ write: (chunk, _, done) => void input.write(chunk, done) });
}

async function resticOf(
  access: BucketAccess,
  cacheDir: string | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<Restic> {
  await checkRestic(signal);
  return new Restic(repositoryOf(access, CLUSTER_BACKUP), cacheDir, clock, signal);
}

interface Newest {
  readonly state: Snapshot & Tagged;
  /** By name: the id of the image's snapshot. */
  readonly images: ReadonlyMap<string, string | undefined>;
}

async function newestIn(restic: Restic): Promise<Newest> {
  const all = await restic.snapshots();
  const [state] = snapshotsIn(all);
  if (state === undefined)
    throw new SwarmError("not_found", "the bucket has no backup of a cluster");
  const idOf = (name: string): string | undefined =>
    all.find(one => tagValues(one, "image").includes(name))?.id;
  return { state, images: new Map(tagValues(state, "needs").map(name => [name, idOf(name)])) };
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
  const restic = await resticOf(access, null, clock, signal);
  const { state, images } = await newestIn(restic);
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
