import { copyFile, mkdtempDisposable, readdir } from "node:fs/promises";
import { join } from "node:path";

/*
 * LevelDB must write in order to open a database, even for reading. On a full disk, it gets a folder
 * in memory instead.
 */
const SCRATCH_PREFIX = "/dev/shm/swarmd-";
/** The names of LevelDB's own files. A database's folder may contain other files, too. */
const DATABASE_FILE = /^(CURRENT|MANIFEST-\d+|\d+\.(log|ldb|sst))$/;

/** Gives `use` an empty, private folder in memory, and removes it afterwards. */
export async function withScratchDir<T>(use: (dir: string) => Promise<T>): Promise<T> {
  await using dir = await mkdtempDisposable(SCRATCH_PREFIX);
  return await use(dir.path);
}

/** Gives `use` an in-memory copy of the closed database in `dir`, and removes the copy afterwards. */
export function withLevelCopy<T>(dir: string, use: (copy: string) => Promise<T>): Promise<T> {
  return withScratchDir(async copy => {
    for (const name of await readdir(dir)) {
      if (DATABASE_FILE.test(name)) await copyFile(join(dir, name), join(copy, name));
    }
    return use(copy);
  });
}
