import { createHash } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { open, readFile, rename } from "node:fs/promises";
import { join, posix } from "node:path";
import { Readable, Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { extract } from "tar-stream";
import { firstOf } from "../base/first-of.ts";
import { MB, MIB } from "../base/units.ts";
import type { EngineBody } from "../engine/docker-engine.ts";
import { fieldsOf } from "../model/api/untrusted.ts";
import { FILES_MAX_BYTES } from "../model/service/options/project-files.ts";
import { compressionOf, MAGIC_BYTES } from "./archive-index.ts";

/** Besides the content of its files, a layer has their headers. */
const LAYER_MAX_BYTES = 2 * FILES_MAX_BYTES;
const JSON_MAX_BYTES = MIB;
/** No Engine saves an image of one layer in as many. */
const ENTRIES_MAX = 50;

export interface ReceivedLayer {
  readonly architecture: string;
  /** The digest of the uncompressed layer. */
  readonly layer: string;
  readonly bytes: number;
}

interface SavedFile {
  readonly path: string;
  readonly digest: string;
  readonly bytes: number;
}

/**
 * Takes the only layer out of an untrusted archive of `docker save`, and syncs it, uncompressed, as the file
 * `target`. The archive's other files stay in the empty directory `spool`.
 */
export async function receiveLayer(
  archive: EngineBody,
  { spool, target }: Readonly<Record<"spool" | "target", string>>,
  signal: AbortSignal,
): Promise<ReceivedLayer> {
  const files = await saveFiles(archive, spool, signal);
  const fileAt = (name: unknown): SavedFile => {
    const file = files.get(posix.normalize(String(name)));
    if (file === undefined) throw invalid(`it lacks the file ${name}`);
    return file;
  };
  const items = await jsonOf(fileAt("manifest.json"));
  const { Config, Layers } = fieldsOf(Array.isArray(items) && items.length === 1 && items[0]);
  if (!Array.isArray(Layers) || Layers.length !== 1)
    throw invalid("it must have one image with one layer");
  const { architecture, rootfs } = fieldsOf(await jsonOf(fileAt(Config)));
  const { path, digest, bytes } = await uncompressed(fileAt(Layers[0]), signal);
  if (String(fieldsOf(rootfs)["diff_ids"]) !== digest)
    throw invalid("its layer differs from its configuration");
  await using file = await open(path, "r");
  await file.sync();
  await rename(path, target);
  return { architecture: String(architecture), layer: digest, bytes };
}

/** Returns the files by their names in the archive. In the directory, their names are numbers. */
async function saveFiles(
  archive: EngineBody,
  dir: string,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, SavedFile>> {
  const files = new Map<string, SavedFile>();
  const entries = extract();
  // An archive that is not a stream uses its buffer again as soon as a write is done.
  const kept = (bytes: Buffer): Buffer =>
    archive instanceof Readable ? bytes : Buffer.from(bytes);
  const copy = new Transform({ transform: (bytes, _, done) => done(null, kept(bytes)) });
  const { promise: failure, reject } = Promise.withResolvers<never>();
  archive.on("error", reject);
  const saveAll = async (): Promise<void> => {
    let [count, room] = [0, LAYER_MAX_BYTES];
    for await (const entry of entries) {
      const { name, type, size = 0 } = entry.header;
      [count, room] = [count + 1, room - size];
      if (count > ENTRIES_MAX || room < 0) throw invalid("it is too large");
      const saved = await save(entry as AsyncIterable<Buffer>, join(dir, String(count)), signal);
      if (type === "file") files.set(posix.normalize(name), saved);
    }
  };
  const saving = [saveAll(), pipeline(copy, entries, { signal })];
  archive.pipe(copy);
  try {
    await firstOf([failure, Promise.all(saving)]);
    return files;
  } finally {
    copy.destroy();
    // The caller removes the directory next.
    await Promise.allSettled(saving);
  }
}

async function save(
  content: AsyncIterable<Buffer>,
  path: string,
  signal: AbortSignal,
): Promise<SavedFile> {
  const hash = createHash("sha256");
  let bytes = 0;
  async function* measured(): AsyncGenerator<Buffer, void> {
    for await (const chunk of content) {
      bytes += chunk.length;
      if (bytes > LAYER_MAX_BYTES) throw invalid(`its layer has over ${LAYER_MAX_BYTES / MB} MB`);
      hash.update(chunk);
      yield chunk;
    }
  }
  await pipeline(measured, createWriteStream(path, { highWaterMark: MIB }), { signal });
  return { path, digest: `sha256:${hash.digest("hex")}`, bytes };
}

async function uncompressed(layer: SavedFile, signal: AbortSignal): Promise<SavedFile> {
  await using file = await open(layer.path, "r");
  const { buffer: start } = await file.read(Buffer.alloc(MAGIC_BYTES));
  if (compressionOf(start) !== "gzip") return layer;
  const content = createReadStream(layer.path).compose(createGunzip());
  return await save(content, `${layer.path}.tar`, signal);
}

async function jsonOf({ path, bytes }: SavedFile): Promise<unknown> {
  if (bytes > JSON_MAX_BYTES) throw invalid("its description is too large");
  return JSON.parse(await readFile(path, "utf8"));
}

function invalid(reason: string): Error {
  return new Error(`the archive is not valid: ${reason}`);
}
