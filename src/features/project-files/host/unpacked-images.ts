import { lstat, mkdir, readdir, readFile, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { orMissing } from "../../../base/errors.ts";
import { Turns } from "../../../base/turns.ts";
import type { FileEntry } from "../../../model/node/file-entry.ts";
import type { FileTree } from "../../../model/project-files/fill-plan.ts";
import { nameOnNode } from "../../../model/service/options/cluster-image.ts";
import { FILES_PATH } from "../../../model/service/options/project-files.ts";
import { syncDir } from "../../../system/files/durable.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";
import type { ImageReader } from "./image-reader.ts";
import { createFile, hashOf, PRIVATE_DIRECTORY } from "./new-files.ts";
import { ROOT, unpack } from "./unpack.ts";

const NAME_DIGITS = 32;
/** The suffix of a directory that is being written or removed. */
const PARTIAL = ".partial";
const IMAGE_FILE = "image";
const TREE_FILE = "tree.json";

/** The files of an image on this host. They never change. */
export interface Unpacked {
  readonly image: string;
  readonly owner: FileOwner;
  /** The file or directory. */
  readonly path: string;
  readonly isFile: boolean;
  readonly mode: number;
  /** The entries below `path`. A single file has one entry, whose path is empty. */
  tree(): Promise<FileTree>;
}

/** Resolves when this node has the image. */
export type FetchImage = (image: string, signal: AbortSignal) => Promise<void>;

/**
 * Keeps the unpacked files of projects in a private directory. Each image and owner has a subdirectory with
 * the files (`ROOT`), the image's name (`IMAGE_FILE`), and the list of the files (`TREE_FILE`).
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

  /** Unpacks the image unless that was done before. */
  get(image: string, owner: FileOwner, signal: AbortSignal): Promise<Unpacked> {
    const key = `${hashOf(image).slice(0, NAME_DIGITS)}-${owner.uid}-${owner.gid}`;
    const dir = join(this.#dir, key);
    const path = join(dir, ROOT);
    return this.#turns.take(key, async () => {
      if ((await orMissing(lstat(dir))) === null) await this.#unpack(image, owner, dir, signal);
      const found = await lstat(path);
      const tree = (): Promise<FileTree> => readTree(dir);
      return { image, owner, path, isFile: found.isFile(), mode: found.mode, tree };
    });
  }

  async #unpack(image: string, owner: FileOwner, dir: string, signal: AbortSignal): Promise<void> {
    await this.#fetch(image, signal);
    const partial = `${dir}${PARTIAL}`;
    await removeAll(partial);
    await mkdir(partial, { recursive: true, mode: PRIVATE_DIRECTORY });
    try {
      const name = nameOnNode(image);
      const tree = await this.#reader.open(name, signal, read =>
        unpack(read(FILES_PATH), partial, owner, signal),
      );
      await createFile(join(partial, IMAGE_FILE), [Buffer.from(name)], null);
      await createFile(join(partial, TREE_FILE), [Buffer.from(JSON.stringify([...tree]))], null);
      await syncDir(partial);
      await rename(partial, dir);
      await syncDir(this.#dir);
      await syncDir(dirname(this.#dir));
    } finally {
      await removeAll(partial);
    }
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

function removeAll(dir: string): Promise<void> {
  return rm(dir, { recursive: true, force: true });
}

/** Reads `TREE_FILE`, and makes its paths relative to `ROOT`. `ROOT` itself is kept only if it is a file. */
async function readTree(dir: string): Promise<FileTree> {
  const entries: [string, FileEntry][] = JSON.parse(await readFile(join(dir, TREE_FILE), "utf8"));
  const content = entries.filter(([path, { kind }]) => path !== ROOT || kind === "file");
  return new Map(content.map(([path, entry]) => [path.slice(ROOT.length + 1), entry]));
}
