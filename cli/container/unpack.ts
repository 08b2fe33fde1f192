import { lstatSync, lutimesSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { extract } from "tar-fs";
import { errorMessage } from "../../src/base/errors.ts";
import { CliError } from "../errors.ts";
import { realContent, withRealName } from "./sparse-files.ts";

/** The part of an entry's header that says where the entry goes. */
export interface TarHeader {
  name: string;
  readonly type?: string;
  linkname?: string;
  readonly mode?: number;
  readonly mtime?: Date;
}

/** Options that the types of tar-fs lack. */
export const KEEP_MODES: object = { umask: 0 };
const OWN_FILES: object = { chown: false };
const WITH_HOLES: object = { mapStream: realContent };

interface Link {
  readonly target: string;
  readonly mtime: Date;
}

/**
 * Unpacks an archive of the cluster into a folder. The files belong to the user of this command and
 * keep their modes, but no set-user-id bits: the user may be root.
 *
 * Symbolic links keep their target, also one outside the folder. They are created after all files, so
 * that no entry of the archive is written through a link.
 */
export async function unpack(
  archive: Readable,
  folder: string,
  map: <H extends TarHeader>(header: H) => H,
): Promise<void> {
  const links = new Map<string, Link>();
  const isLink = (path: string, header?: TarHeader): boolean => {
    const target = header?.linkname ?? "";
    const mtime = header?.mtime ?? new Date();
    // A hard link to a symbolic link becomes another symbolic link.
    const linked = header?.type === "link" ? links.get(join(folder, join("/", target))) : undefined;
    const link = header?.type === "symlink" ? { target, mtime } : linked;
    if (link === undefined) links.delete(path);
    else links.set(path, link);
    return link !== undefined;
  };
  try {
    const options = { ...KEEP_MODES, ...OWN_FILES, ...WITH_HOLES, ignore: isLink };
    await pipeline(
      archive,
      extract(folder, { ...options, map: headers => map(withRealName(headers)) }),
    );
    for (const [path, link] of links) createLink(folder, path, link);
  } catch (error) {
    throw new CliError(`the copy in ${folder} is incomplete: ${errorMessage(error)}`);
  }
}

function createLink(folder: string, path: string, { target, mtime }: Link): void {
  const parent = dirname(path);
  const expected = join(realpathSync(folder), parent.slice(folder.length));
  if (realpathSync(parent) !== expected) throw new Error(`${parent} is a link`);
  if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory()) {
    throw new Error(`${path} is a directory and cannot be replaced by a link`);
  }
  rmSync(path, { force: true });
  symlinkSync(target, path);
  lutimesSync(path, mtime, mtime);
}
