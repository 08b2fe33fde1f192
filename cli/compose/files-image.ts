import { createHash, hash } from "node:crypto";
import { closeSync, constants, openSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { Readable } from "node:stream";
import { type Header, pack } from "tar-stream";
import { filesConfig, filesDigest } from "../../src/images/content.ts";
import type { FileEntry } from "../../src/model/node/file-entry.ts";
import {
  ACCESS_LABEL,
  CHECKOUT_LABEL,
  KEYS_LABEL,
  pathsLabel,
  traitLabels,
} from "../../src/model/project-files/file-traits.ts";
import { type FileTree, SINGLE_FILE } from "../../src/model/project-files/fill-plan.ts";
import { FILES_PATH } from "../../src/model/service/options/project-files.ts";
import { CliError } from "../errors.ts";
import { gzipped } from "../layers/compress.ts";
import type { FileSource } from "./core/sources.ts";
import { hasDatabaseName } from "./databases.ts";
import {
  contentOf,
  type ListPath,
  LocalDataError,
  type PathContent,
  type PathEntry,
} from "./path-content.ts";

const EPOCH = new Date(0);
const BLANK: PathContent = {
  root: "",
  entries: [{ path: "", kind: "file", mode: 0o644, bytes: 0 }],
  leftOut: [],
  keys: [],
  databases: [],
};
const NO_LINK = constants.O_RDONLY | constants.O_NOFOLLOW;

/** An image with the files of one mounted path. The same files always give the same image. */
export interface FilesImage {
  /** With its digest. */
  readonly image: string;
  readonly bytes: number;
  readonly leftOut: readonly string[];
  readonly keys: readonly string[];
  readonly databases: readonly string[];
  /** For the mounts of a volume that gets the files. */
  readonly labels: Readonly<Record<string, string>>;
  /** As such a volume has them. */
  tree(): FileTree;
  /** For `docker load`. */
  archive(isCompressed?: boolean): Promise<Readable>;
}

type TarFile = readonly [header: Pick<Header, "name"> & Partial<Header>, content: Buffer];

export async function packFiles(
  source: FileSource,
  projectDirectory: string,
  architecture: string,
  list: ListPath = contentOf,
): Promise<FilesImage> {
  const { path, shown, covered, fills } = source;
  const read = (purpose: "read" | "follow"): PathContent =>
    fills?.isBlank ? BLANK : list(path, projectDirectory, covered, purpose);
  let content: PathContent;
  try {
    content = read(fills === undefined ? "read" : "follow");
  } catch (error) {
    if (!(error instanceof LocalDataError)) throw error;
    throw new CliError(`${shown} cannot be sent to the hosts: ${error.message}`);
  }
  const points = covered.filter(inner => fills === undefined || !hasDatabaseName(inner));
  const packed = await imageOf({ ...source, covered: points }, content, architecture);
  const deployed = fills?.deployed ?? [];
  const isSpecial =
    content.databases.length > 0 || points.length < covered.length || ACCESS_LABEL in packed.labels;
  if (!isSpecial || deployed.length === 0 || deployed.includes(packed.image)) return packed;
  // STORED(0.3): it has packed volumes like read-only paths. Unchanged files keep that image.
  try {
    const earlier = await imageOf(source, read("read"), architecture);
    return deployed.includes(earlier.image) ? earlier : packed;
  } catch (error) {
    if (error instanceof LocalDataError) return packed;
    throw error;
  }
}

async function imageOf(
  source: FileSource,
  { root, entries, leftOut, keys, databases, checkout }: PathContent,
  architecture: string,
): Promise<FilesImage> {
  const all = withMountPoints(entries, source.covered);
  const files = all.map(entry => tarFileOf(root, entry));
  const parts = await tar(files);
  const layerHash = parts.reduce((sum, part) => sum.update(part), createHash("sha256"));
  const layerDigest = `sha256:${layerHash.digest("hex")}`;
  const config = filesConfig(architecture, layerDigest);
  const manifest = [{ Config: "config.json", RepoTags: [source.name], Layers: ["layer.tar"] }];
  const archive = async (isCompressed = false): Promise<Readable> => {
    const layer = Buffer.concat(parts);
    return Readable.from(
      await tar([
        [{ name: "layer.tar" }, isCompressed ? await gzipped(layer) : layer],
        [{ name: "config.json" }, Buffer.from(JSON.stringify(config))],
        [{ name: "manifest.json" }, Buffer.from(JSON.stringify(manifest))],
      ]),
    );
  };
  const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  const tree = (): FileTree =>
    new Map(
      all.flatMap(({ path, ...entry }, i): [string, FileEntry][] => {
        const [header, content = ""] = files[i] ?? [];
        const isDirectory = entry.kind === "directory";
        const sum = isDirectory ? "" : hash("sha256", header?.linkname ?? content);
        return path === "" && isDirectory ? [] : [[path || SINGLE_FILE, { ...entry, hash: sum }]];
      }),
    );
  const image = `${source.name}@${filesDigest(architecture, layerDigest)}`;
  const labels = {
    ...traitLabels(all),
    ...pathsLabel(KEYS_LABEL, keys),
    ...(checkout && { [CHECKOUT_LABEL]: checkout }),
  };
  return { image, bytes, leftOut, keys, databases, labels, tree, archive };
}

/** The Engine cannot create a mount point in a read-only mount. */
function withMountPoints(
  entries: readonly PathEntry[],
  covered: readonly string[],
): readonly PathEntry[] {
  const byPath = new Map(entries.map(entry => [entry.path, entry]));
  for (const mountPoint of ["", ...covered]) {
    let path = "";
    for (const name of mountPoint.split("/")) {
      if (byPath.has(path) && byPath.get(path)?.kind !== "directory") break;
      path = path === "" ? name : `${path}/${name}`;
      byPath.getOrInsert(path, { path, kind: "directory", mode: 0o755, bytes: 0 });
    }
  }
  return [...byPath.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

function tarFileOf(root: string, { path, kind, mode, bytes }: PathEntry): TarFile {
  const name = posix.join(FILES_PATH, path).slice(1);
  const place = join(root, path);
  const empty = Buffer.alloc(0);
  if (kind === "directory") return [{ name: `${name}/`, type: "directory", mode }, empty];
  if (kind === "link")
    return [{ name, type: "symlink", mode, linkname: readlinkSync(place) }, empty];
  if (bytes === 0) return [{ name, type: "file", mode }, empty];
  const file = openSync(place, NO_LINK);
  try {
    return [{ name, type: "file", mode }, readFileSync(file)];
  } finally {
    closeSync(file);
  }
}

async function tar(files: readonly TarFile[]): Promise<Buffer[]> {
  const parts: Buffer[] = [];
  const archive = pack().on("data", part => parts.push(part as Buffer));
  const ended = new Promise<void>((resolve, reject) =>
    archive.on("end", resolve).on("error", reject),
  );
  // Each entry is a stream. Thousands that wait for their turn would triple the time.
  for (const [header, content] of files)
    await new Promise(done =>
      archive.entry({ ...header, mtime: EPOCH, uid: 0, gid: 0 }, content, done),
    );
  archive.finalize();
  await ended;
  return parts;
}
