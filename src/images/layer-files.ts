import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { lstat, readFile, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { pipeline } from "node:stream";
import { createGunzip } from "node:zlib";
import { SwarmError } from "../base/errors.ts";
import { LineSplitter } from "../base/lines.ts";
import { MAX_LINE_CHARS } from "../engine/json-lines.ts";
import { type ArchiveLayer, archiveFiles } from "./archive-index.ts";
import type { ArchiveFile, Part } from "./archive-writer.ts";
import type { ImageAnswer } from "./content.ts";

/**
 * Reads an image from the files of an Engine that keeps layers with overlay2. The Engine's API exports
 * only whole images, and writes each to the disk first.
 *
 * Docker has used these files since 1.10: `imagedb/content/sha256/ID` is the configuration, and
 * `layerdb/sha256/CHAIN/tar-split.json.gz` has the archive of a layer without the content of files.
 */
export const DRIVER = "overlay2";

/** The `type` of the lines that hold raw bytes of the archive. The other lines stand for files. */
const BYTES = 2;

/** A line of `tar-split.json.gz`. */
interface SplitLine {
  readonly type: number;
  readonly name?: string;
  /** In place of `name` if that is not UTF-8: its bytes in base64. */
  readonly name_raw?: string;
  readonly size?: number;
  readonly payload: string | null;
}

interface Layer {
  readonly digest: string;
  readonly split: string;
  /** The folder of the layer's files. */
  readonly dir: string;
}

interface StoredLayers {
  readonly database: string;
  readonly layers: readonly Layer[];
}

type FilePart = Exclude<Part, Buffer>;

const STATS_AT_ONCE = 64;

/** Caches the archive size of layers by digest. Computing it takes a pass over the list of files. */
const sizes = new Map<string, number>();

/**
 * The archive that `docker save` would write for an image of this name, without its first `skip`
 * layers. Null for other drivers.
 */
export async function filesOfImage(
  image: ImageAnswer,
  name: string,
  skip: number,
): Promise<readonly ArchiveFile[] | null> {
  const stored = layersOf(image);
  if (stored === null) return null;
  const layers: ArchiveLayer[] = [];
  for (const layer of stored.layers) layers.push(await layerFile(layer));
  const config = await readFile(join(stored.database, "imagedb/content", ...image.Id.split(":")));
  return archiveFiles(name, config, layers, skip);
}

/** Where the Engine has an image's layers, the lowest first. Null for other drivers. */
export function layersOf({ GraphDriver, RootFS }: ImageAnswer): StoredLayers | null {
  const { UpperDir, LowerDir } = GraphDriver?.Data ?? {};
  if (GraphDriver?.Name !== DRIVER || UpperDir === undefined) return null;
  const dirs = [UpperDir, ...(LowerDir?.split(":") ?? [])].reverse();
  // The Engine has `ROOT/overlay2/LAYER/diff` and `ROOT/image/overlay2`.
  const database = join(dirname(dirname(dirname(UpperDir))), "image", DRIVER);
  const digests = RootFS.Layers ?? [];
  const layers = chainsOf(digests).map((chain, i) => ({
    digest: digests[i] ?? "",
    split: join(database, "layerdb", ...chain.split(":"), "tar-split.json.gz"),
    dir: dirs[i] ?? "",
  }));
  return { database, layers };
}

/** A file that is shorter than when the layer was unpacked, as after a power cut. Null if there is none. */
export async function truncatedFile(layer: Layer): Promise<string | null> {
  // Check the Engine's own metadata files first. They are never empty when intact.
  const files: FilePart[] = [{ path: join(dirname(layer.dir), "link"), length: 1 }];
  if (await isShort({ path: layer.split, length: 1 })) return layer.split;
  /** Checks the collected files at once, and empties the list. */
  const firstShort = async (): Promise<string | null> => {
    const batch = files.splice(0);
    const at = (await Promise.all(batch.map(isShort))).indexOf(true);
    return batch[at]?.path.toString() ?? null;
  };
  for await (const part of partsOf(layer)) {
    if (!Buffer.isBuffer(part)) files.push(part);
    const short = files.length < STATS_AT_ONCE ? null : await firstShort();
    if (short !== null) return short;
  }
  return firstShort();
}

async function isShort({ path, length }: FilePart): Promise<boolean> {
  const found = await lstat(path);
  return found.isFile() && found.size < length;
}

/** The chain ids that name layers in `layerdb`. Each is a hash of a layer and all layers below it. */
function chainsOf(layers: readonly string[]): readonly string[] {
  const chains: string[] = [];
  for (const layer of layers) {
    const below = chains.at(-1);
    const hash = createHash("sha256").update(`${below} ${layer}`);
    chains.push(below === undefined ? layer : `sha256:${hash.digest("hex")}`);
  }
  return chains;
}

async function layerFile(layer: Layer): Promise<ArchiveLayer> {
  let sizeBytes = sizes.get(layer.digest) ?? 0;
  if (sizeBytes === 0) {
    for await (const lines of linesOf(layer))
      for (const line of lines) sizeBytes += line.size ?? bytesOf(line).length;
    sizes.set(layer.digest, sizeBytes);
  }
  return { digest: layer.digest, sizeBytes, parts: () => partsOf(layer) };
}

/** Yields a layer's archive as bytes and files. Paths are latin1 strings, because names need not be UTF-8. */
async function* partsOf(layer: Layer): AsyncGenerator<Part, void> {
  const root = await realpath(layer.dir, "latin1");
  /** The folder of the last file: its name in the layer, and its real path. */
  let present = { name: "", path: "" };
  for await (const lines of linesOf(layer)) {
    for (const line of lines) {
      const length = line.size ?? 0;
      if (length === 0) {
        yield bytesOf(line);
        continue;
      }
      const name = nameOf(line);
      const folder = dirname(name);
      if (folder !== present.name) {
        const path = await realpath(Buffer.from(join(root, folder), "latin1"), "latin1");
        present = { name: folder, path };
        // An image may have links that lead to other files of this host.
        if (!`${path}/`.startsWith(`${root}/`)) {
          throw new SwarmError("failed_precondition", `${name} points outside its layer`);
        }
      }
      yield { path: Buffer.from(join(present.path, basename(name)), "latin1"), length };
    }
  }
}

function nameOf({ name = "", name_raw: raw }: SplitLine): string {
  const bytes = raw === undefined ? Buffer.from(name) : Buffer.from(raw, "base64");
  return bytes.toString("latin1");
}

function bytesOf({ type, payload }: SplitLine): Buffer {
  return Buffer.from(type === BYTES ? (payload ?? "") : "", "base64");
}

/** Yields many lines at a time, because a promise for each would cost more than parsing it. */
async function* linesOf({ split }: Layer): AsyncGenerator<readonly SplitLine[], void> {
  const chunks = pipeline(createReadStream(split), createGunzip(), () => undefined);
  const splitter = new LineSplitter(MAX_LINE_CHARS);
  const parsed = (lines: readonly string[]): readonly SplitLine[] =>
    lines.filter(line => line.trim() !== "").map(line => JSON.parse(line));
  for await (const chunk of chunks) yield parsed(splitter.push(chunk));
  yield parsed([splitter.finish()]);
}
