import { rm } from "node:fs/promises";
import { dirname } from "node:path";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { inspectVolume } from "../../../engine/volumes.ts";
import { flush, replaceFile, syncDir } from "../../../system/files/durable.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import {
  type CopyNote,
  notePath,
  readCopyNote,
  type VolumeSnapshot,
} from "../../volumes/host/snapshot.ts";
import { removeShadowCopy, shadowCopyName } from "./shadow-copies.ts";

/**
 * The copy of a volume from just before a release or a `down` cannot be made again, so its node *holds*
 * (keeps) it until the bucket has it. A *note*, a JSON file next to the copy, proves that the copy is
 * complete, even after a restart.
 */

export interface NotedCopy extends CopyNote {
  readonly dir: string;
}

interface HeldCopy extends NotedCopy {
  remove(): Promise<void>;
}

/**
 * Lists the snapshots that backups have left in the standby pool. If the pool is broken, it rejects only
 * if one of `names` is in the pool.
 */
export type ListSnapshots = (
  signal: AbortSignal,
  names?: readonly string[],
) => Promise<readonly VolumeSnapshot[]>;

export class HeldCopies {
  readonly #engine: Engine;
  readonly #snapshots: ListSnapshots;

  constructor(engine: Engine, snapshots: ListSnapshots) {
    this.#engine = engine;
    this.#snapshots = snapshots;
  }

  /** Writes the copies to disk, and then their notes. */
  async hold(copies: readonly NotedCopy[], signal: AbortSignal): Promise<void> {
    for (const { dir, ...note } of copies) {
      await flush(dir, signal);
      await replaceFile(notePath(dir), JSON.stringify(note));
    }
  }

  /** The held copies of these volumes, in the order of the names. Volumes without one are left out. */
  async find(names: readonly string[], signal: AbortSignal): Promise<readonly HeldCopy[]> {
    const places: VolumeSnapshot[] = [];
    for (const name of names) {
      const volume = await inspectVolume(this.#engine, shadowCopyName(name), signal);
      if (volume === null) continue;
      places.push({
        folders: [await dataFolderOf(volume)],
        remove: () => removeShadowCopy(this.#engine, name),
      });
    }
    // The copy of an ordinary volume is a second volume, its shadow copy. A volume in the standby pool has
    // a snapshot there instead.
    if (places.length < names.length) places.push(...(await this.#snapshots(signal, names)));
    const all = (await Promise.all(places.map(copiesIn))).flat();
    return names.flatMap(name => all.find(copy => copy.name === name) ?? []);
  }

  /** As `find`, but only the copies of one moment. */
  async findAt(
    names: readonly string[],
    atMs: number,
    signal: AbortSignal,
  ): Promise<readonly HeldCopy[]> {
    return (await this.find(names, signal)).filter(({ facts }) => facts.atMs === atMs);
  }

  /**
   * Stops holding the copies, and removes them, except for those that the next backup builds on
   * (`isReused`). The notes are removed first, so that a changing or half-removed copy never counts as
   * complete.
   */
  async release(copies: readonly HeldCopy[]): Promise<void> {
    for (const { dir } of copies) {
      await rm(notePath(dir), { force: true });
      await syncDir(dirname(dir));
    }
    for (const copy of copies) if (!copy.isReused) await copy.remove();
  }

  /** Removes the pool's backup snapshots, except those of these volumes. No backup may be running. */
  async keepSnapshots(names: readonly string[], signal: AbortSignal): Promise<void> {
    for (const snapshot of await this.#snapshots(signal)) {
      if (!(await copiesIn(snapshot)).some(({ name }) => names.includes(name)))
        await snapshot.remove();
    }
  }
}

async function copiesIn({ folders, remove }: VolumeSnapshot): Promise<readonly HeldCopy[]> {
  // A snapshot of the pool has several volumes, which may be uploaded one by one.
  const removeLast = async (): Promise<void> => {
    if (!(await Promise.all(folders.map(readCopyNote))).some(Boolean)) await remove();
  };
  const copies = folders.map(async dir => {
    const note = await readCopyNote(dir);
    return note === null ? [] : [{ ...note, dir, remove: removeLast }];
  });
  return (await Promise.all(copies)).flat();
}
