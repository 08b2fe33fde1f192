import { lstat } from "node:fs/promises";
import type { Clock } from "../../../base/clock.ts";
import { errnoOf, orMissing } from "../../../base/errors.ts";
import { KIB } from "../../../base/units.ts";
import type { DockerEngine } from "../../../engine/docker-engine.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { inspectVolume, whyNotPlainFolder } from "../../../engine/volumes.ts";
import {
  PATH_STATES_MAX,
  type PathState,
  type PathVolumeAnswer,
  type PathVolumeFacts,
  type PathVolumeQuestion,
} from "../../../model/node/path-volumes.ts";
import type { AnswerTo, QuestionFields } from "../../../model/node/questions.ts";
import { PATH_LABEL } from "../../../model/project-files/file-traits.ts";
import { type FillManifest, SEEDED, sentSoFar } from "../../../model/project-files/fill-plan.ts";
import { Directory } from "./directory.ts";
import { KnownHashes } from "./known-hashes.ts";
import { hasMountedFile, mountedFileOf } from "./mounted-file.ts";
import { writtenSince } from "./recent-writes.ts";
import { isEmpty, storedManifest } from "./volume-manifest.ts";
import { storedOwners } from "./volume-owners.ts";
import { occupiedPaths, scanVolume } from "./volume-scan.ts";

/** The size of a page of a listing, which must fit into a message. */
const PAGE_BYTES = 400 * KIB;
const NO_PAGE = { content: [], total: 0 } as const;

/** Answers the managers' read-only requests about the content of volumes that hold project paths. */
export class VolumeReports {
  readonly #engine: Pick<DockerEngine, "docker">;
  /** The listing of each volume, cached until its last page has been requested. */
  readonly #listings = new Map<string, readonly PathState[]>();
  readonly #hashes: KnownHashes;
  readonly #clock: Clock;

  constructor(engine: Pick<DockerEngine, "docker">, clock: Clock) {
    this.#hashes = new KnownHashes(clock);
    this.#engine = engine;
    this.#clock = clock;
  }

  /**
   * Tells what a volume holds, and lists a page of its paths if the request has an `offset`. The volume's
   * *manifest* records which files deployments have written, and which paths have become data.
   */
  async answer(question: PathVolumeQuestion, signal: AbortSignal): Promise<PathVolumeAnswer> {
    const volume = await inspectVolume(this.#engine, question.name, signal);
    if (volume === null) return { ...NO_PAGE, facts: null };
    const dir = await dataFolderOf(volume);
    // A volume is reported as data unless its content shows otherwise.
    const asData: PathVolumeFacts = {
      path: volume.Labels?.[PATH_LABEL] ?? "",
      holds: "data",
      data: [],
    };
    // A volume with another driver or with driver options is not read, because that may hang.
    if (whyNotPlainFolder(volume) !== null) return { ...NO_PAGE, facts: asData };
    const wantsListing = question.offset !== undefined;
    const readContent = async (root: Directory): Promise<PathVolumeAnswer> => {
      const manifest = await storedManifest(root);
      // A *seeded* volume got the project's files once, and has been data since. Its files are listed all
      // the same: if the listing shows that no container has written to it, the path may become a read-only
      // mount.
      if (manifest?.image === SEEDED && wantsListing)
        return { ...(await this.#page(root, { ...manifest, data: [] }, question)), facts: asData };
      // Without a manifest, or with the empty path among its data paths, the whole volume is data.
      if (manifest === null || manifest.data.includes(""))
        return {
          ...NO_PAGE,
          facts: (await isEmpty(root)) ? { ...asData, holds: "nothing" } : asData,
        };
      const holds = (await hasMountedFile(dir, manifest)) ? "file" : "files";
      const page = wantsListing ? await this.#page(root, manifest, question) : NO_PAGE;
      const { data, leftBy } = manifest;
      return { ...page, facts: { ...asData, holds, data, ...(leftBy && { leftBy }) } };
    };
    const readAll = async (root: Directory): Promise<PathVolumeAnswer> => {
      const { facts, ...page } = await readContent(root);
      const owners = [...(await storedOwners(root)).values()].flat();
      return {
        ...page,
        facts: facts && { ...facts, ...(owners.length > 0 && { owners }) },
        ...(question.inner && { occupied: await occupiedPaths(root, question.inner) }),
      };
    };
    return Directory.use(dir, readAll).catch((error: unknown) => {
      if (!isOutOfReach(error, dir)) throw error;
      return { ...NO_PAGE, facts: asData };
    });
  }

  /**
   * Looks for a write within the last `withinMs`. Returns one such path, or none. If the volume holds a
   * single file, its path is the empty string.
   */
  async recentWrites(
    { name, subpath, withinMs, isData }: QuestionFields<"recent-writes">,
    signal: AbortSignal,
  ): Promise<AnswerTo<"recent-writes">> {
    const sinceMs = this.#clock.nowMs() - withinMs;
    const volume = await inspectVolume(this.#engine, name, signal);
    if (volume === null || whyNotPlainFolder(volume) !== null) return { paths: [] };
    const dir = await dataFolderOf(volume);
    const isFile = (await orMissing(lstat(mountedFileOf(dir)))) !== null;
    const path = await Directory.use(dir, root =>
      root.below(subpath, top => writtenSince(top, { sinceMs, isData }, this.#clock)),
    );
    return { paths: path === null ? [] : [isFile ? "" : path] };
  }

  async #page(
    root: Directory,
    manifest: FillManifest,
    { name, offset = 0 }: PathVolumeQuestion,
  ): Promise<Pick<PathVolumeAnswer, "content" | "total">> {
    const cached = offset > 0 ? this.#listings.get(name) : undefined;
    const all = cached ?? (await statesOf(root, manifest, this.#hashes));
    const content: PathState[] = [];
    let bytes = 0;
    for (const state of all.slice(offset)) {
      bytes += Buffer.byteLength(JSON.stringify(state));
      if (bytes > PAGE_BYTES) break;
      content.push(state);
    }
    if (offset + content.length < all.length) this.#listings.set(name, all);
    else this.#listings.delete(name);
    return { content, total: all.length };
  }
}

/**
 * Whether the error means that swarmd cannot access the volume's directory, as when it runs in a
 * container or without root. Such a daemon cannot have filled the volume either.
 */
export function isOutOfReach(error: unknown, dir: string): boolean {
  const isDenied = ["ENOENT", "EACCES"].includes(errnoOf(error));
  return isDenied && (error as NodeJS.ErrnoException).path === dir;
}

/** For each path, the entry that a deployment has `sent`, and the entry that is there `now`. */
async function statesOf(
  root: Directory,
  manifest: FillManifest,
  hashes: KnownHashes,
): Promise<readonly PathState[]> {
  const { tree } = await scanVolume(root, [manifest.sent, manifest.pending], { hashes });
  const known = sentSoFar(manifest, tree);
  return [...new Set([...known.keys(), ...tree.keys()])].slice(0, PATH_STATES_MAX).map(path => {
    const [sent, now] = [known.get(path), tree.get(path)];
    return { path, ...(sent && { sent }), ...(now && { now }) };
  });
}
