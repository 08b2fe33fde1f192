import { constants, existsSync } from "node:fs";
import { access, mkdir, readFile, rm, stat, symlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { ClassicLevel } from "classic-level";
import { errorMessage, isDiskFull, SwarmError } from "../../base/errors.ts";
import { withScratchDir } from "../../system/files/level-scratch.ts";

/** Mode bits that give other users access. */
const OTHERS = 0o077;

/** The data directory, reserved for this process until `release`. */
export interface DataDirLock {
  release(): Promise<void>;
}

/**
 * Creates the directory with mode 0700 and locks it. The lock is LevelDB's kernel file lock, so it is
 * released when the process ends. Throws failed_precondition, with the holder's pid, if it is taken.
 */
export async function lockDataDir(dataDir: string): Promise<DataDirLock> {
  try {
    await makeDirs(dataDir);
    const { mode } = await stat(dataDir);
    if ((mode & OTHERS) !== 0) {
      throw new Error("it is accessible to other users: `chmod 700` it");
    }
    // LevelDB's own error would not say that the file system is read-only.
    await access(dataDir, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    throw new SwarmError(
      "failed_precondition",
      `cannot use the data directory ${dataDir}: ${errorMessage(error)}`,
    );
  }
  const pidFile = join(dataDir, "daemon.pid");
  const lock = await openLock(join(dataDir, "lock")).catch(async (error: unknown) => {
    throw await lockError(dataDir, pidFile, error);
  });
  await writeFile(pidFile, `${process.pid}\n`, { mode: 0o600 }).catch((error: unknown) => {
    if (!isDiskFull(error)) throw error;
    // The pid file is optional: it only improves the error message of a second daemon.
    return rm(pidFile, { force: true });
  });
  return { release: () => lock.close() };
}

/**
 * Takes the lock by opening a LevelDB database in `dir`. Opening writes files, which fails on a full disk.
 * Then the database is opened in a scratch directory instead, with a symlink to the same LOCK file. So other
 * daemons of any release are still locked out.
 */
async function openLock(dir: string): Promise<ClassicLevel> {
  const openAt = async (location: string): Promise<ClassicLevel> => {
    const db = new ClassicLevel(location);
    await db.open();
    return db;
  };
  try {
    return await openAt(dir);
  } catch (error) {
    const file = resolve(dir, "LOCK");
    if (!isDiskFull(error) || !existsSync(file)) throw error;
    return withScratchDir(async scratch => {
      await symlink(file, join(scratch, "LOCK"));
      return openAt(scratch);
    });
  }
}

/** Like `mkdir -p`. Node's recursive mkdir hangs where the kernel refuses new names, as under /proc. */
async function makeDirs(path: string): Promise<void> {
  const make = (): Promise<void> => mkdir(path, { mode: 0o700 });
  await make()
    .catch(async (error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT" || dirname(path) === path) throw error;
      await makeDirs(dirname(path));
      await make();
    })
    .catch(async (error: NodeJS.ErrnoException) => {
      const exists = error.code === "EEXIST" && (await stat(path)).isDirectory();
      if (!exists) throw error;
    });
}

async function lockError(dataDir: string, pidFile: string, error: unknown): Promise<SwarmError> {
  const cause = error instanceof Error ? error.cause : undefined;
  const locked = cause instanceof Error && "code" in cause && cause.code === "LEVEL_LOCKED";
  if (!locked) {
    const why = cause instanceof Error ? cause.message : errorMessage(error);
    return new SwarmError(
      "failed_precondition",
      `cannot use the data directory ${dataDir}: ${why}`,
      {},
      error,
    );
  }
  const pid = await readFile(pidFile, "utf8").then(
    text => ` (pid ${text.trim()})`,
    () => "",
  );
  return new SwarmError(
    "failed_precondition",
    `another swarmd${pid} uses the data directory ${dataDir}: stop it, or give this one another ` +
      "--data-dir",
  );
}
