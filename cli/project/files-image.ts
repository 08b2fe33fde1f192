import { createHash } from "node:crypto";
import { closeSync, constants, openSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { Readable } from "node:stream";
import { type Headers, pack } from "tar-stream";
import { contentDigest } from "../../src/images/content.ts";
import { FILES_PATH } from "../../src/model/service/options/project-files.ts";
import { CliError } from "../errors.ts";
import type { FileSource } from "./core/sources.ts";
import { contentOf, LocalDataError, type PathContent, type PathEntry } from "./path-content.ts";

const EPOCH = new Date(0);
const NO_LINK = constants.O_RDONLY | constants.O_NOFOLLOW;

/** An image with the files of one mounted path. The same files always give the same image. */
export interface FilesImage {
  /** With its digest. */
  readonly image: string;
  readonly bytes: number;
  readonly leftOut: readonly string[];
  /** For `docker load`. */
  archive(): Promise<Readable>;
}

type TarFile = readonly [header: Headers, content: Buffer];

export async function packFiles(
  source: FileSource,
  projectDirectory: string,
  architecture: string,
): Promise<FilesImage> {
  const { root, entries, leftOut } = readContent(source, projectDirectory);
  const files = withMountPoints(entries, source.covered).map(entry => tarFileOf(root, entry));
  const layer = Buffer.concat(await tar(files));
  const Layers = [`sha256:${createHash("sha256").update(layer).digest("hex")}`];
  const created = EPOCH.toISOString();
  const config = {
    architecture,
    os: "linux",
    created,
    config: {},
    rootfs: { type: "layers", diff_ids: Layers },
    history: [{ created }],
  };
  const manifest = [{ Config: "config.json", RepoTags: [source.name], Layers: ["layer.tar"] }];
  const digest = contentDigest({
    Architecture: architecture,
    Os: "linux",
    RootFS: { Layers },
    Config: null,
  });
  const archive = async (): Promise<Readable> =>
    Readable.from(
      await tar([
        [{ name: "layer.tar" }, layer],
        [{ name: "config.json" }, Buffer.from(JSON.stringify(config))],
        [{ name: "manifest.json" }, Buffer.from(JSON.stringify(manifest))],
      ]),
    );
  const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
  return { image: `${source.name}@${digest}`, bytes, leftOut, archive };
}

function readContent({ path, shown, covered }: FileSource, projectDirectory: string): PathContent {
  try {
    return contentOf(path, projectDirectory, covered);
  } catch (error) {
    if (!(error instanceof LocalDataError)) throw error;
    throw new CliError(`${shown} cannot be sent to the hosts: ${error.message}`);
  }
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
      if (!byPath.has(path)) byPath.set(path, { path, kind: "directory", mode: 0o755, bytes: 0 });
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
  const archive = pack();
  for (const [header, content] of files)
    archive.entry({ ...header, mtime: EPOCH, uid: 0, gid: 0 }, content);
  archive.finalize();
  const parts: Buffer[] = [];
  for await (const part of archive) parts.push(part);
  return parts;
}
