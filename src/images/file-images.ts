import { createHash } from "node:crypto";
import { constants, createReadStream } from "node:fs";
import {
  access,
  type DisposableTempDir,
  mkdir,
  mkdtempDisposable,
  readdir,
  readFile,
  rename,
  rm,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { errorMessage, isSwarmError, orMissing, SwarmError } from "../base/errors.ts";
import { Turns } from "../base/turns.ts";
import { MIB, MS_PER_DAY, MS_PER_MINUTE } from "../base/units.ts";
import type { DockerEngine, EngineBody } from "../engine/docker-engine.ts";
import { givenName, nameOnNode } from "../model/service/options/cluster-image.ts";
import { replaceFile, syncDir } from "../system/files/durable.ts";
import { archiveFiles, digestOf, jsonBytes } from "./archive-index.ts";
import type { ArchiveFile } from "./archive-writer.ts";
import { FILES_CREATED, filesConfig, filesDigest, type ImageAnswer } from "./content.ts";
import { differentImage } from "./damaged-copies.ts";
import type { EngineImagesDeps } from "./engine-images.ts";
import { type ReceivedLayer, receiveLayer } from "./received-layer.ts";

const FOLDER = "swarmd-files";
const LAYER_FILE = "layer.tar";
const RECORD_FILE = "image.json";
/** Has the images that are arriving. */
const PARTIAL = "partial";
const PRIVATE_DIRECTORY = 0o700;
/** The Engine may restart with another folder. */
const ROOT_KEPT_MS = MS_PER_MINUTE;
/** The release of a push may wait for hours, or never come. */
const AWAITED_MS = MS_PER_DAY;
const OUT_OF_REACH = ["ENOENT", "EACCES", "EPERM", "EROFS"];

interface ImageRecord extends ReceivedLayer {
  /** With its digest. */
  readonly image: string;
}

export interface FileImage extends ImageAnswer {
  readonly layerFile: string;
}

/**
 * Keeps the images of projects' paths, each as the one file of its layer. No container runs them, and the
 * Engine would take seconds to unpack thousands of files, and as long to read them back.
 *
 * They lie in the Engine's folder. So they count for the disk of all other images, and like those they
 * outlast the node's state, which a restore from a file relies on. A `name` is as from `nameOnNode`.
 */
export class FileImages {
  readonly #engine: Pick<DockerEngine, "docker">;
  readonly #deps: EngineImagesDeps;
  readonly #turns = new Turns();
  /** The names of the images whose layer this process has written or verified. */
  readonly #intact = new Set<string>();
  /** For each given name, the last push, until a service uses it. */
  readonly #awaited = new Map<string, { readonly name: string; readonly untilMs: number }>();
  #folder: { readonly path: string | null; readonly untilMs: number } | null = null;
  #hasSpooled = false;

  constructor(engine: Pick<DockerEngine, "docker">, deps: EngineImagesDeps) {
    this.#engine = engine;
    this.#deps = deps;
  }

  /** Null if swarmd cannot write to the Engine's folder, as in a container. The Engine keeps all then. */
  async #findFolder(signal: AbortSignal): Promise<string | null> {
    const nowMs = this.#deps.clock.monoMs();
    if (this.#folder !== null && nowMs < this.#folder.untilMs) return this.#folder.path;
    const { DockerRootDir: root = "" } = await this.#engine.docker(signal).info();
    const isWritable = (await orMissing(access(root, constants.W_OK), OUT_OF_REACH)) !== null;
    this.#folder = { path: isWritable ? join(root, FOLDER) : null, untilMs: nowMs + ROOT_KEPT_MS };
    return this.#folder.path;
  }

  /** Null if the image is not here. A damaged one is removed, so that the node fetches it again. */
  async find(name: string, signal: AbortSignal): Promise<FileImage | null> {
    const folder = await this.#findFolder(signal);
    return folder === null ? null : this.#turns.take(name, () => this.#examine(folder, name));
  }

  async #examine(folder: string, name: string): Promise<FileImage | null> {
    const dir = join(folder, keyOf(name));
    const record = await recordIn(dir);
    if (record === null) return null;
    const found = answerOf(record, join(dir, LAYER_FILE));
    if (this.#intact.has(name) || (await orMissing(hashOf(found.layerFile))) === record.layer) {
      this.#intact.add(name);
      return found;
    }
    this.#deps.logger.warn("removed a damaged image", { image: name });
    await discard(dir);
    return null;
  }

  async names(signal: AbortSignal): Promise<readonly string[]> {
    return (await this.#records(signal)).map(({ image }) => nameOnNode(image));
  }

  async totalBytes(signal: AbortSignal): Promise<number> {
    return (await this.#records(signal)).reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async #records(signal: AbortSignal): Promise<readonly ImageRecord[]> {
    const folder = await this.#findFolder(signal);
    if (folder === null) return [];
    const records: ImageRecord[] = [];
    for (const key of (await orMissing(readdir(folder))) ?? []) {
      const record = await recordIn(join(folder, key));
      if (record !== null) records.push(record);
    }
    return records;
  }

  /** Stores the image durably. Returns false, with the archive unread, if only the Engine can keep it. */
  add(image: string, archive: EngineBody, signal: AbortSignal): Promise<boolean> {
    const imageOf = (digest: string): string => {
      if (image.endsWith(`@${digest}`)) return image;
      throw differentImage(image);
    };
    return this.#receive(archive, imageOf, signal);
  }

  /** Like `add`, for a name without a digest. The image stays for a day, unless it is used or replaced. */
  addPushed(given: string, archive: EngineBody, signal: AbortSignal): Promise<boolean> {
    const imageOf = (digest: string): string => {
      const untilMs = this.#deps.clock.monoMs() + AWAITED_MS;
      this.#awaited.set(given, { name: nameOnNode(`${given}@${digest}`), untilMs });
      return `${given}@${digest}`;
    };
    return this.#receive(archive, imageOf, signal);
  }

  async #receive(
    archive: EngineBody,
    imageOf: (digest: string) => string,
    signal: AbortSignal,
  ): Promise<boolean> {
    const folder = await this.#findFolder(signal);
    if (folder === null) return false;
    try {
      await using spool = await this.#newSpool(folder);
      const made = join(spool.path, "image");
      await mkdir(made);
      const places = { spool: spool.path, target: join(made, LAYER_FILE) };
      const layer = await receiveLayer(archive, places, signal);
      const image = imageOf(filesDigest(layer.architecture, layer.layer));
      await replaceFile(join(made, RECORD_FILE), JSON.stringify({ ...layer, image }));
      await this.#moveIn(made, folder, nameOnNode(image));
      return true;
    } catch (error) {
      signal.throwIfAborted();
      if (isSwarmError(error)) throw error;
      const text = `cannot store the files of a project: ${errorMessage(error)}`;
      throw new SwarmError("failed_precondition", text, {}, error);
    }
  }

  /** An intact copy that is here stays, so that no crash leaves the node without one. */
  #moveIn(made: string, folder: string, name: string): Promise<void> {
    return this.#turns.take(name, async () => {
      if ((await this.#examine(folder, name)) !== null) return;
      const dir = join(folder, keyOf(name));
      await discard(dir);
      await rename(made, dir);
      await syncDir(folder);
      await syncDir(dirname(folder));
      this.#intact.add(name);
    });
  }

  /** An empty directory. The first call removes what a crash has left of others. */
  #newSpool(folder: string): Promise<DisposableTempDir> {
    const parent = join(folder, PARTIAL);
    return this.#turns.take(PARTIAL, async () => {
      if (!this.#hasSpooled) await rm(parent, { recursive: true, force: true });
      this.#hasSpooled = true;
      await mkdir(parent, { recursive: true, mode: PRIVATE_DIRECTORY });
      return mkdtempDisposable(`${parent}/`);
    });
  }

  markUsed(image: string): void {
    if (this.#awaited.get(givenName(image))?.name === nameOnNode(image))
      this.#awaited.delete(givenName(image));
  }

  /** Returns false if the image is not here, or stays. */
  async remove(name: string, signal: AbortSignal): Promise<boolean> {
    const folder = await this.#findFolder(signal);
    const nowMs = this.#deps.clock.monoMs();
    for (const [given, { untilMs }] of this.#awaited)
      if (untilMs <= nowMs) this.#awaited.delete(given);
    if (folder === null || this.#awaited.values().some(push => push.name === name)) return false;
    return this.#turns.take(name, async () => {
      this.#intact.delete(name);
      const dir = join(folder, keyOf(name));
      const wasHere = (await recordIn(dir)) !== null;
      await discard(dir);
      return wasHere;
    });
  }
}

export function isFileImage(found: ImageAnswer): found is FileImage {
  return "layerFile" in found;
}

/** The archive that `docker save` would write, without its first `skip` layers. */
export function filesOfFileImage(
  { Architecture, RootFS, Size: length, layerFile: path }: FileImage,
  name: string,
  skip: number,
): readonly ArchiveFile[] {
  const [digest = ""] = RootFS.Layers ?? [];
  const layer = { digest, sizeBytes: length, parts: () => [{ path, length }] };
  return archiveFiles(name, jsonBytes(filesConfig(Architecture, digest)), [layer], skip);
}

/** The record goes last, so that the next sweep finds what a crash has left. */
async function discard(dir: string): Promise<void> {
  await rm(join(dir, LAYER_FILE), { force: true });
  await rm(dir, { recursive: true, force: true });
}

function keyOf(name: string): string {
  return createHash("sha256").update(name).digest("hex");
}

/** Null if the directory has no complete image. */
async function recordIn(dir: string): Promise<ImageRecord | null> {
  const text = await orMissing(readFile(join(dir, RECORD_FILE), "utf8"), ["ENOENT", "ENOTDIR"]);
  try {
    return text === null ? null : JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

function answerOf({ image, architecture, layer, bytes }: ImageRecord, file: string): FileImage {
  return {
    Id: digestOf(jsonBytes(filesConfig(architecture, layer))),
    RepoTags: [nameOnNode(image)],
    Created: FILES_CREATED,
    Architecture: architecture,
    Os: "linux",
    Size: bytes,
    RootFS: { Layers: [layer] },
    Config: null,
    layerFile: file,
  };
}

async function hashOf(path: string): Promise<string> {
  const hash = createHash("sha256");
  await pipeline(createReadStream(path, { highWaterMark: MIB }), hash);
  return `sha256:${hash.digest("hex")}`;
}
