import { posix } from "node:path";
import { assert } from "../../../base/errors.ts";
import { accessOf } from "../../../model/project-files/file-traits.ts";
import { type FileTree, parentOf } from "../../../model/project-files/fill-plan.ts";
import type { FileOwner } from "../../../worker/core/file-owner.ts";
import type { FileState } from "./file-states.ts";
import type { NewEntry } from "./new-entries.ts";
import type { Ownership } from "./new-files.ts";
import type { Origin } from "./unpack.ts";

/**
 * Lays out the writes of a fill in its *stage*, a private directory on the volume's file system. They are
 * synced there, and then renamed into the volume. A new directory moves with all its content.
 */

export interface Move {
  /** In the volume. */
  readonly path: string;
  /** The name in the stage. Null for a directory that exists, and only gets the ownership. */
  readonly staged: string | null;
  readonly ownership: Ownership;
}

export interface StagedWrites {
  /** What the stage must have. */
  readonly entries: readonly NewEntry[];
  readonly moves: readonly Move[];
}

interface Facts {
  readonly origins: ReadonlyMap<string, Origin>;
  /** The user of the task, and the owner of the volume's own directory. */
  readonly user: FileOwner;
  readonly top: FileOwner;
  /** What the volume has at a path after the fill's removals. */
  existing(path: string): FileState | undefined;
}

/** @param writes - a directory comes before its content. */
export function stagedWrites(
  writes: FileTree,
  { origins, user, top, existing }: Facts,
): StagedWrites {
  const entries: NewEntry[] = [];
  const moves: Move[] = [];
  const owners = new Map<string, FileOwner>([["", top]]);
  // The path in the stage of each new directory.
  const places = new Map<string, string>();
  for (const [path, entry] of writes) {
    const [old, origin, parent] = [existing(path), origins.get(path), parentOf(path)];
    assert(origin !== undefined, "a fill writes only entries of its image");
    // Prefer the current owner: a container's entrypoint may have given the files to another user.
    const above = owners.get(parent) ?? existing(parent) ?? user;
    const { uid, gid } = old ?? (Number(above.uid) === 0 ? user : above);
    const access = accessOf(entry.access);
    const mode = entry.mode | (access.mode ?? 0);
    const ownership = { uid: Number(uid), gid: Number(gid), ...access, mode };
    if (entry.kind === "directory") owners.set(path, ownership);
    if (old?.kind === "directory") {
      moves.push({ path, staged: null, ownership });
      continue;
    }
    const inside = places.get(parent);
    const staged =
      inside === undefined ? String(moves.length) : `${inside}/${posix.basename(path)}`;
    if (inside === undefined) moves.push({ path, staged, ownership });
    if (entry.kind === "directory") places.set(path, staged);
    entries.push({ path: staged, origin, ownership });
  }
  return { entries, moves };
}
