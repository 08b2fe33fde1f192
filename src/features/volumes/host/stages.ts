import { createHash } from "node:crypto";
import { lstat, readFile, rmdir, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { orMissing, orNull, SwarmError } from "../../../base/errors.ts";
import {
  dataFolderOf,
  dataPathOf,
  type PoolPlace,
  poolPlaceOf,
} from "../../../engine/pool-links.ts";
import { type EngineVolume, inspectVolume } from "../../../engine/volumes.ts";
import type { Installation } from "../../../model/node/volume-work.ts";
import { replaceFile, syncDir } from "../../../system/files/durable.ts";
import { packManifest } from "../../project-files/host/manifest-place.ts";
import { removeLists } from "./file-list.ts";
import {
  checkUnused,
  type Engine,
  exchangeFolders,
  isEmptyFolder,
  plainVolume,
} from "./folders.ts";
import { outputOf } from "./programs.ts";
import { removeVolume } from "./trash.ts";

/** Marks a volume as a stage. The label's value is the id of the stage. */
const STAGE_LABEL = "swarmd.stage";
const HASH_CHARS = 12;
/**
 * A file next to the directory of each stage that belongs to a move. It contains one of:
 * - `filling BOOT`: the stage is being filled. Data written before this boot of the host may be
 *   incomplete.
 * - `complete INODE`: the directory with this inode has the new data. An exchange keeps the inode, so
 *   the volume that now has it shows how far the installation got.
 */
const NOTE_FILE = "swarmd-stage";

/**
 * Manages stages. A stage is a temporary volume on the same file system that collects a volume's new
 * data. So no container ever sees half of the data, and a failure leaves the old data intact.
 */
export class Stages {
  readonly #engine: Engine;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /**
   * Returns the stage's directory, and creates the stage if necessary. It survives a restart of the
   * daemon.
   */
  async open(stageId: string, name: string, signal: AbortSignal): Promise<string> {
    const stage = await this.#create(stageName(stageId, name), { [STAGE_LABEL]: stageId }, signal);
    const dir = await dataFolderOf(stage);
    const note = await readNote(stage);
    const filling = `filling ${await readFile("/proc/sys/kernel/random/boot_id", "utf8")}`;
    if (note === filling) return dir;
    // Incomplete data from before this boot may have been damaged by a power cut, so start again.
    const isSound = note === (await completeNote(stage)) || (await isEmptyFolder(dir));
    if (!isSound) await outputOf(["find", dir, "-mindepth", "1", "-delete"], signal);
    await replaceFile(notePath(stage), filling);
    return dir;
  }

  /** Opens a scratch stage, which the next start of the daemon removes unless it has been completed. */
  async openScratch(stageId: string, name: string, signal: AbortSignal): Promise<string> {
    const labels = { [STAGE_LABEL]: stageId };
    return dataFolderOf(await this.#create(stageName(stageId, name), labels, signal));
  }

  /** Records that the stage's data is whole, final and on disk. Only complete stages are installed. */
  async complete(stageId: string, name: string, signal: AbortSignal): Promise<void> {
    const stage = await inspectVolume(this.#engine, stageName(stageId, name), signal);
    if (stage === null) throw goneError(name);
    await replaceFile(notePath(stage), await completeNote(stage));
  }

  /** The directory of a complete stage. Throws if its data is gone. */
  async folderOfComplete(stageId: string, name: string, signal: AbortSignal): Promise<string> {
    const stage = await inspectVolume(this.#engine, stageName(stageId, name), signal);
    if (stage === null || (await readNote(stage)) !== (await completeNote(stage)))
      throw goneError(name);
    return dataFolderOf(stage);
  }

  /** Whether the stage was completed, even if its data has left it since. */
  async wasCompleted(stageId: string, name: string, signal: AbortSignal): Promise<boolean> {
    const stage = await inspectVolume(this.#engine, stageName(stageId, name), signal);
    return stage !== null && (await readNote(stage)).startsWith("complete");
  }

  /** Moves the data of a complete stage, if it has any, into the new volume `keptAs`. Safe to repeat. */
  async keep(stageId: string, name: string, keptAs: string, signal: AbortSignal): Promise<void> {
    const { Name, Mountpoint } = await plainVolume(this.#engine, stageName(stageId, name), signal);
    if (await mayHaveData(Mountpoint)) await this.setAside(Name, keptAs, signal);
  }

  async exists(stageId: string, name: string, signal: AbortSignal): Promise<boolean> {
    return (await inspectVolume(this.#engine, stageName(stageId, name), signal)) !== null;
  }

  /** Creates the stage as a link to `place` in the pool, unless it has a place already. Returns its place. */
  async link(
    stageId: string,
    name: string,
    place: PoolPlace,
    signal: AbortSignal,
  ): Promise<PoolPlace> {
    const stage = await this.#create(stageName(stageId, name), { [STAGE_LABEL]: stageId }, signal);
    const known = await poolPlaceOf(stage);
    if (known !== null) return known;
    await rmdir(stage.Mountpoint);
    await symlink(dataPathOf(place), stage.Mountpoint);
    return place;
  }

  async #create(Name: string, Labels: Labels, signal: AbortSignal): Promise<EngineVolume> {
    await this.#engine.docker(signal).createVolume({ Name, Labels });
    return plainVolume(this.#engine, Name, signal);
  }

  /** Completes the stages and installs them, for a job that has just filled them. */
  async install(
    stageId: string,
    volumes: readonly Installation[],
    signal: AbortSignal,
  ): Promise<void> {
    for (const { name } of volumes) await this.complete(stageId, name, signal);
    await this.installComplete(stageId, volumes, signal);
  }

  /**
   * Swaps each stage's data into its volume, or finishes an interrupted swap. Afterwards the stages
   * hold the old data, and must be discarded. With `keptAs`, the old data goes to a volume of that name.
   */
  async installComplete(
    stageId: string,
    volumes: readonly Installation[],
    signal: AbortSignal,
  ): Promise<void> {
    const swaps: (readonly [string, string])[] = [];
    const names: string[] = [];
    // The folders that have the new data now. They are synced even if no swap is left to do, because an
    // interrupted attempt may have swapped them without syncing.
    const changed: string[] = [];
    for (const volume of volumes) {
      const { name, labels, needsEmpty, keptAs } = volume;
      const holder = await this.#holderOf(stageId, volume, signal);
      if (holder === null) throw goneError(name);
      // For a volume in the pool (the btrfs file system for standbys), this path is a symbolic link. Links
      // are exchanged like folders.
      const fresh = holder.Mountpoint;
      changed.push(fresh);
      // An earlier attempt has installed this volume.
      if (holder.Name === name) continue;
      const place = await poolPlaceOf(holder);
      // Remove the copy's file lists, which would otherwise end up in every snapshot.
      if (place !== null) await removeLists(dataPathOf(place));
      const { Mountpoint: dir } = await this.#create(name, labels, signal);
      const hasData = await mayHaveData(dir);
      if (needsEmpty && hasData)
        throw new SwarmError("failed_precondition", `volume ${name} is not empty any more`);
      if (hasData && keptAs !== undefined && holder.Name !== keptAs) {
        // Swap by way of `keptAs`, so that the old data is never in a stage, which may be removed.
        const replaced = await this.#emptyVolume(keptAs, signal);
        swaps.push([fresh, replaced], [replaced, dir]);
      } else swaps.push([fresh, dir]);
      names.push(name);
    }
    await checkUnused(this.#engine, names, signal);
    // Do everything that can fail before the first swap, because the volumes must change together.
    // `packManifest` puts the record of a project's files into the folder, so that it stays with the data.
    for (const dir of new Set(swaps.flat())) await packManifest(dir);
    for (const [a, b] of swaps) await exchangeFolders(a, b);
    for (const dir of new Set([...changed, ...swaps.flat()])) await syncDir(dirname(dir));
  }

  /** Whether an installation has begun: the data of at least one stage has been swapped out of it. */
  async isInstalling(
    stageId: string,
    volumes: readonly Installation[],
    signal: AbortSignal,
  ): Promise<boolean> {
    for (const volume of volumes) {
      const holder = await this.#holderOf(stageId, volume, signal);
      if (holder !== null && holder.Name !== stageName(stageId, volume.name)) return true;
    }
    return false;
  }

  /** The volume that has the complete data of the stage now. Null if there is none. */
  async #holderOf(
    stageId: string,
    { name, keptAs }: Installation,
    signal: AbortSignal,
  ): Promise<EngineVolume | null> {
    const stage = await inspectVolume(this.#engine, stageName(stageId, name), signal);
    if (stage === null) return null;
    const note = await readNote(stage);
    if (note === (await completeNote(stage))) return stage;
    for (const other of keptAs === undefined ? [name] : [name, keptAs]) {
      const volume = await inspectVolume(this.#engine, other, signal);
      if (volume !== null && note === (await completeNote(volume))) return volume;
    }
    return null;
  }

  async #emptyVolume(name: string, signal: AbortSignal): Promise<string> {
    const { Mountpoint: dir } = await this.#create(name, {}, signal);
    if (!(await mayHaveData(dir))) return dir;
    throw new SwarmError("failed_precondition", `volume ${name} exists, and is not empty`);
  }

  /** Moves the volume's data into the new volume `keptAs`, and leaves the volume empty. Safe to repeat. */
  async setAside(name: string, keptAs: string, signal: AbortSignal): Promise<void> {
    await checkUnused(this.#engine, [name], signal);
    const volume = await orNull(plainVolume(this.#engine, name, signal));
    const isDone = (await inspectVolume(this.#engine, keptAs, signal)) !== null;
    if (volume === null || (isDone && !(await mayHaveData(volume.Mountpoint)))) return;
    const dir = await this.#emptyVolume(keptAs, signal);
    await packManifest(volume.Mountpoint);
    await exchangeFolders(volume.Mountpoint, dir);
    for (const changed of [dir, volume.Mountpoint]) await syncDir(dirname(changed));
  }

  /** Removes the stages for which `isOver` is true. */
  async discard(
    isOver: (stageId: string, isScratch: boolean) => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const docker = this.#engine.docker(signal);
    const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
      await docker.listVolumes({ filters: { label: [STAGE_LABEL] } });
    for (const volume of Volumes ?? []) {
      const { Name, Labels } = volume;
      const id = Labels?.[STAGE_LABEL] ?? "";
      // Check the name too, because users can put any label on their own volumes.
      if (!Name.startsWith(prefixOf(id))) continue;
      const isScratch = (await readNote(volume)) === "";
      if (isOver(id, isScratch)) await removeVolume(this.#engine, Name, signal);
    }
  }
}

type Labels = Installation["labels"];

function goneError(name: string): SwarmError {
  return new SwarmError("not_found", `the new data of volume ${name} is gone`);
}

function notePath({ Mountpoint }: EngineVolume): string {
  return join(dirname(Mountpoint), NOTE_FILE);
}

/** The content of `NOTE_FILE`. Empty for a scratch stage, which has none. */
async function readNote(stage: EngineVolume): Promise<string> {
  return (await orMissing(readFile(notePath(stage), "utf8"))) ?? "";
}

async function completeNote({ Mountpoint }: EngineVolume): Promise<string> {
  return `complete ${(await lstat(Mountpoint, { bigint: true })).ino}\n`;
}

/** False only for an empty directory. A link into a pool that is not mounted may hide data. */
async function mayHaveData(dir: string): Promise<boolean> {
  return (await orMissing(isEmptyFolder(dir))) !== true;
}

function prefixOf(stageId: string): string {
  return `swarmd-stage-${stageId}-`;
}

function stageName(stageId: string, name: string): string {
  return prefixOf(stageId) + createHash("sha256").update(name).digest("hex").slice(0, HASH_CHARS);
}
