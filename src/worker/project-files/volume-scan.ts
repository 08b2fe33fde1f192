import { createHash } from "node:crypto";
import type { BigIntStats } from "node:fs";
import { opendir, readlink } from "node:fs/promises";
import type { FileEntry } from "../../model/node/file-entry.ts";
import { FILES_MAX_BYTES } from "../../model/service/options/project-files.ts";
import type { FileTree } from "../../model/volumes/fill-plan.ts";
import type { Directory } from "./directory.ts";
import { hashOf } from "./new-files.ts";
import { OWN_PREFIX } from "./volume-manifest.ts";

/** An entry that none of the trees has. */
const UNKNOWN: FileEntry = { kind: "other", hash: "", bytes: 0, mode: 0 };

export interface VolumeScan {
  readonly tree: FileTree;
  /** The state of each entry before it was read. */
  readonly stats: ReadonlyMap<string, BigIntStats>;
}

/** Reads those parts of a volume that are in one of the trees. The rest may be large. */
export async function scanVolume(
  root: Directory,
  known: readonly ReadonlyMap<string, FileEntry | null>[],
): Promise<VolumeScan> {
  const tree = new Map<string, FileEntry>();
  const stats = new Map<string, BigIntStats>();
  const visit = async (dir: Directory, prefix: string): Promise<void> => {
    for await (const { name } of await opendir(dir.path)) {
      const path = `${prefix}${name}`;
      if (path.startsWith(OWN_PREFIX)) continue;
      const versions = known.flatMap(one => one.get(path) ?? []);
      if (versions.length === 0) tree.set(path, UNKNOWN);
      const found = versions.length === 0 ? null : await dir.stat(name);
      if (found === null) continue;
      stats.set(path, found);
      tree.set(path, await entryOf(dir, name, found, versions));
      if (found.isDirectory()) await dir.below(name, inner => visit(inner, `${path}/`));
    }
  };
  await visit(root, "");
  return { tree, stats };
}

async function entryOf(
  dir: Directory,
  name: string,
  found: BigIntStats,
  versions: readonly FileEntry[],
): Promise<FileEntry> {
  const entry = { hash: "", bytes: Number(found.size), mode: Number(found.mode) };
  if (found.isDirectory()) return { ...entry, kind: "directory" };
  if (found.isSymbolicLink())
    return { ...entry, kind: "link", hash: hashOf(await readlink(dir.at(name))) };
  if (!found.isFile()) return { ...entry, kind: "other" };
  if (!versions.some(({ bytes }) => bytes === entry.bytes)) return { ...entry, kind: "file" };
  const hash = await dir.read(name, FILES_MAX_BYTES, async content => {
    const sum = createHash("sha256");
    for await (const chunk of content) sum.update(chunk);
    return sum.digest("hex");
  });
  return { ...entry, kind: "file", hash: hash ?? "" };
}
