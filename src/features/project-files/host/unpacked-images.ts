import { lstat, mkdir, readdir, readFile, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { orMissing } from "../../../base/errors.ts";
import { Turns } from "../../../base/turns.ts";
import { type FileTree, SINGLE_FILE } from "../../../model/project-files/fill-plan.ts";
import { nameOnNode } from "../../../model/service/options/cluster-image.ts";
import { FILES_PATH } from "../../../model/service/options/project-files.ts";
import { syncDir } from "../../../system/files/durable.ts";
import { removeTree } from "../../../system/files/remove-tree.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";
import { Directory } from "./directory.ts";
import type { ImageReader } from "./image-reader.ts";
import { createEntries } from "./new-entries.ts";
import { createFile, hashOf, PRIVATE_DIRECTORY } from "./new-files.ts";
import { type ImageEntry, type Origin, ROOT, unpack } from "./unpack.ts";

const NAME_DIGITS = 32;
/** The suffix of a directory that is being written or removed. */
const PARTIAL = ".partial";
const IMAGE_FILE = "image";
const ENTRIES_FILE = "entries.json";
const CONTENT_FILE = "content";

/** The files of an image, as a source for fills. They never change. */
export interface ImageFiles {
  readonly image: string;
  /** Whether the mounted path is a single file, and its mode. */
  readonly isFile: boolean;
  readonly mode: number;
  /** The entries by their paths in a volume. */
  readonly tree: FileTree;
  readonly origins: ReadonlyMap<string, Origin>;
  /** The file to which the origins refer. */
  readonly contentFile: string;
}

/** Resolves when this node has the image. */
export type FetchImage = (image: string, signal: AbortSignal) => Promise<void>;

/**
 * Keeps the files of projects in a private directory. Each subdirectory has its image's name (`IMAGE_FILE`),
 * and one of two forms of the files:
 * - For volumes: a list (`ENTRIES_FILE`) and all content in one file (`CONTENT_FILE`). So a release creates
 *   only the files that it changes.
 * - For read-only mounts: the real files (`ROOT`), once for each owner.
 */
export class UnpackedImages {
  readonly #dir: string;
  readonly #reader: Pick<ImageReader, "open" | "has">;
  readonly #fetch: FetchImage;
  readonly #turns = new Turns();

  constructor(dir: string, reader: Pick<ImageReader, "open" | "has">, fetch: FetchImage) {
    this.#fetch = fetch;
    this.#dir = dir;
    this.#reader = reader;
  }

  /** The form for volumes. */
  async filesOf(image: string, signal: AbortSignal): Promise<ImageFiles> {
    const dir = await this.#keep(image, "content", signal, async (partial, entries) => {
      await createFile(join(partial, ENTRIES_FILE), [Buffer.from(JSON.stringify(entries))], null);
    });
    const entries: ImageEntry[] = JSON.parse(await readFile(join(dir, ENTRIES_FILE), "utf8"));
    const { kind, mode = 0 } = entries[0]?.entry ?? {};
    const isFile = kind === "file";
    const inner = isFile ? entries : entries.slice(1);
    const pathOf = ({ path }: ImageEntry): string => path.slice(ROOT.length + 1) || SINGLE_FILE;
    return {
      image,
      isFile,
      mode,
      tree: new Map(inner.map(one => [pathOf(one), one.entry])),
      origins: new Map(inner.map(one => [pathOf(one), one.origin])),
      contentFile: join(dir, CONTENT_FILE),
    };
  }

  /** The form for read-only mounts. Returns the path of the file or directory. */
  async pathOf(image: string, owner: FileOwner, signal: AbortSignal): Promise<string> {
    const form = `${owner.uid}-${owner.gid}`;
    const dir = await this.#keep(image, form, signal, async (partial, entries) => {
      const content = join(partial, CONTENT_FILE);
      const owned = entries.map(({ path, entry: { mode }, origin }) => ({
        path,
        origin,
        ownership: { ...owner, mode },
      }));
      await Directory.use(partial, root => createEntries(root, owned, content, signal));
      await rm(content);
    });
    return join(dir, ROOT);
  }

  /** Returns the subdirectory of a form. For a new one, unpacks the image, and `finish` adds the rest. */
  #keep(
    image: string,
    form: string,
    signal: AbortSignal,
    finish: (partial: string, entries: readonly ImageEntry[]) => Promise<void>,
  ): Promise<string> {
    const key = `${hashOf(image).slice(0, NAME_DIGITS)}-${form}`;
    const dir = join(this.#dir, key);
    return this.#turns.take(key, async () => {
      if ((await orMissing(lstat(dir))) !== null) return dir;
      await this.#fetch(image, signal);
      const partial = `${dir}${PARTIAL}`;
      await removeAll(partial);
      await mkdir(partial, { recursive: true, mode: PRIVATE_DIRECTORY });
      try {
        const name = nameOnNode(image);
        const entries = await this.#reader.open(name, signal, read =>
          unpack(read(FILES_PATH), join(partial, CONTENT_FILE)),
        );
        await finish(partial, entries);
        await createFile(join(partial, IMAGE_FILE), [Buffer.from(name)], null);
        await syncDir(partial);
        await rename(partial, dir);
        await syncDir(this.#dir);
        await syncDir(dirname(this.#dir));
        return dir;
      } finally {
        await removeAll(partial);
      }
    });
  }

  /** Whether this node has ever unpacked an image. */
  async exists(): Promise<boolean> {
    return (await orMissing(lstat(this.#dir))) !== null;
  }

  /** Removes the files of images that the node no longer has, unless a container mounts them. */
  async sweep(isMounted: (path: string) => Promise<boolean>, signal: AbortSignal): Promise<void> {
    for (const name of await readdir(this.#dir)) {
      const key = name.replace(PARTIAL, "");
      const dir = join(this.#dir, key);
      await this.#turns.take(key, async () => {
        await removeAll(`${dir}${PARTIAL}`);
        const image = await orMissing(readFile(join(dir, IMAGE_FILE), "utf8"));
        if (image === null || (await this.#reader.has(image, signal))) return;
        if (await isMounted(join(dir, ROOT))) return;
        // Rename before removing, so that a crash leaves no partial tree under the final name.
        await rename(dir, `${dir}${PARTIAL}`);
        await syncDir(this.#dir);
        await removeAll(`${dir}${PARTIAL}`);
      });
    }
  }
}

async function removeAll(dir: string): Promise<void> {
  if ((await orMissing(lstat(dir))) !== null) await removeTree(dir);
}
