import { readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { orMissing } from "../../../base/errors.ts";
import { jsonOf } from "../../../model/api/untrusted.ts";
import type { Snapshot } from "../../../model/node/backup-work.ts";

/**
 * Types and files for the local copies of volumes that backups read. The features `backups` and `standby`
 * share them.
 */

/** Describes the local copy that a backup has made of a volume. It is stored as a file next to the copy. */
export interface CopyNote {
  readonly name: string;
  readonly jobId: string;
  readonly pauseMs: number;
  readonly facts: Omit<Snapshot, "id" | "bytes" | "length" | "writer">;
  /** Whether the next backup builds on this copy. True of a shadow copy, but not of a clone or snapshot. */
  readonly isReused: boolean;
}

export async function readCopyNote(dir: string): Promise<CopyNote | null> {
  const text = await orMissing(readFile(notePath(dir), "utf8"));
  return text === null ? null : ((jsonOf(text) as CopyNote | undefined) ?? null);
}

/** A snapshot of volumes in the pool, which therefore need no shadow copy. */
export interface VolumeSnapshot {
  /** The folder of each volume, in the order of the names. */
  readonly folders: readonly string[];
  remove(): Promise<void>;
}

/** Wraps the taking of a snapshot, for example to pause containers around it. */
export type AroundSnapshot = (take: (signal: AbortSignal) => Promise<void>) => Promise<void>;

export const notePath = (dir: string): string => join(dirname(dir), "held");
