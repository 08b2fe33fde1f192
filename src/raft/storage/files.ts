import { mkdir, open, readdir, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { syncDir } from "../../system/files/durable.ts";

/** Only the owner may read log and snapshots, because they contain secrets of the cluster. */
export const DIR_MODE = 0o700;
export const FILE_MODE = 0o600;

/** The methods of an open file that are used here. Node's `FileHandle` has them. */
export interface OpenFile {
  /** May read fewer bytes than requested. Returns 0 at the end. */
  read(
    buffer: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ readonly bytesRead: number }>;
  /** Writes at `position`, or after the last write. May write fewer bytes than requested. */
  write(
    buffer: Uint8Array,
    offset: number,
    length: number,
    position?: number,
  ): Promise<{ readonly bytesWritten: number }>;
  sync(): Promise<void>;
  stat(): Promise<{ readonly size: number }>;
  close(): Promise<void>;
}

/** The file system that the storage uses: the real one, or one that a simulation can crash. */
export interface Files {
  /** Creates the folder and its parents, durably. */
  ensureDir(dir: string): Promise<void>;
  /** Makes changes of names in `dir` durable: created, renamed and removed files. */
  syncDir(dir: string): Promise<void>;
  /** "create" fails if the file exists, "update" with ENOENT if it does not. */
  open(path: string, how: "read" | "update" | "create"): Promise<OpenFile>;
  list(dir: string): Promise<readonly string[]>;
  rename(from: string, to: string): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(path: string): Promise<void>;
}

const FLAGS = { read: "r", update: "r+", create: "wx+" } as const;

export const nodeFiles: Files = {
  ensureDir,
  syncDir,
  open: (path, how) => open(path, FLAGS[how], FILE_MODE),
  list: dir => readdir(dir),
  rename,
  remove: path => rm(path, { force: true }),
};

async function ensureDir(dir: string): Promise<void> {
  const firstCreated = await mkdir(dir, { recursive: true, mode: DIR_MODE });
  if (firstCreated === undefined) return;
  // Sync the parent of each new folder, from the deepest up to the one that existed before.
  const top = dirname(firstCreated);
  for (let at = dirname(dir); ; at = dirname(at)) {
    await syncDir(at);
    if (at === top || at === dirname(at)) return;
  }
}
