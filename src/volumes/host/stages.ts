import { createHash } from "node:crypto";
import { rmdir, symlink } from "node:fs/promises";
import { dirname } from "node:path";
import { orMissing, orNull, SwarmError } from "../../base/errors.ts";
import {
  dataPathOf,
  type PoolPlace,
  poolPlaceOf,
  removePooledData,
} from "../../engine/pool-links.ts";
import { type EngineVolume, inspectVolume } from "../../engine/volumes.ts";
import { syncDir } from "../../files/durable.ts";
import type { Installation } from "../../model/node/volume-work.ts";
import {
  checkUnused,
  type Engine,
  exchangeFolders,
  folderOf,
  isEmptyFolder,
  plainVolume,
} from "./folders.ts";

/** Its value is the id of the stage. */
const STAGE_LABEL = "swarmd.stage";
const HASH_CHARS = 12;

/**
 * New data for a volume grows in a stage: a volume of its own, which is on the same file system. So no
 * container ever finds half of the data, and a failure leaves the old data whole.
 */
export class Stages {
  readonly #engine: Engine;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Returns the folder of the stage, which is created if necessary. */
  async open(stageId: string, name: string, signal: AbortSignal): Promise<string> {
    return folderOf(this.#engine, await this.#create(stageId, name, signal), signal);
  }

  /** A new stage will have its data at that place of the pool. Returns the place that the stage has. */
  async link(
    stageId: string,
    name: string,
    place: PoolPlace,
    signal: AbortSignal,
  ): Promise<PoolPlace> {
    const stage = await plainVolume(
      this.#engine,
      await this.#create(stageId, name, signal),
      signal,
    );
    const known = await poolPlaceOf(stage);
    if (known !== null) return known;
    await rmdir(stage.Mountpoint);
    await symlink(dataPathOf(place), stage.Mountpoint);
    return place;
  }

  async #create(stageId: string, name: string, signal: AbortSignal): Promise<string> {
    const Name = stageName(stageId, name);
    await this.#engine.docker(signal).createVolume({ Name, Labels: { [STAGE_LABEL]: stageId } });
    return Name;
  }

  /** Gives each volume the data of its stage. The stages then have the old data, and must be discarded. */
  async install(
    stageId: string,
    volumes: readonly Installation[],
    signal: AbortSignal,
  ): Promise<void> {
    const engine = this.#engine;
    await checkUnused(
      engine,
      volumes.map(({ name }) => name),
      signal,
    );
    const swaps: { readonly fresh: string; readonly dir: string }[] = [];
    for (const { name, labels, needsEmpty, keptAs } of volumes) {
      const stage = await inspectVolume(engine, stageName(stageId, name), signal);
      if (stage === null)
        throw new SwarmError("not_found", `the new data of volume ${name} is gone`);
      await engine.docker(signal).createVolume({ Name: name, Labels: labels });
      // Links into the pool are exchanged like folders.
      const { Mountpoint: dir } = await plainVolume(engine, name, signal);
      if (needsEmpty && (await mayHaveData(dir))) {
        throw new SwarmError("failed_precondition", `volume ${name} is not empty any more`);
      }
      const isKept = keptAs !== undefined && (await mayHaveData(dir));
      const fresh = isKept ? await this.#moveTo(keptAs, stage, signal) : stage.Mountpoint;
      swaps.push({ fresh, dir });
    }
    // The volumes belong together, so none changes before all that can be refused is done.
    for (const { fresh, dir } of swaps) await exchangeFolders(fresh, dir);
    for (const { dir } of swaps) await syncDir(dirname(dir));
  }

  /** The new data goes there first. So the old data is never in a stage, which may be removed. */
  async #moveTo(name: string, stage: EngineVolume, signal: AbortSignal): Promise<string> {
    await this.#engine.docker(signal).createVolume({ Name: name });
    const { Mountpoint: dir } = await plainVolume(this.#engine, name, signal);
    if (await mayHaveData(dir)) {
      throw new SwarmError("failed_precondition", `volume ${name} exists, and is not empty`);
    }
    await exchangeFolders(stage.Mountpoint, dir);
    return dir;
  }

  /** Gives the volume's data to a new one, and leaves it empty. It may be repeated. */
  async setAside(name: string, keptAs: string, signal: AbortSignal): Promise<void> {
    await checkUnused(this.#engine, [name], signal);
    const volume = await orNull(plainVolume(this.#engine, name, signal));
    const isDone = (await inspectVolume(this.#engine, keptAs, signal)) !== null;
    if (volume === null || (isDone && !(await mayHaveData(volume.Mountpoint)))) return;
    const dir = await this.#moveTo(keptAs, volume, signal);
    for (const changed of [dir, volume.Mountpoint]) await syncDir(dirname(changed));
  }

  /** Removes the stages whose ids pass the test. */
  async discard(isOver: (stageId: string) => boolean, signal: AbortSignal): Promise<void> {
    const docker = this.#engine.docker(signal, REMOVAL_TIMEOUT_MS);
    const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
      await docker.listVolumes({ filters: { label: [STAGE_LABEL] } });
    for (const volume of Volumes ?? []) {
      const { Name, Labels } = volume;
      const id = Labels?.[STAGE_LABEL] ?? "";
      // Users choose the labels of their volumes, but not such a name.
      if (!Name.startsWith(prefixOf(id)) || !isOver(id)) continue;
      const place = await poolPlaceOf(volume);
      if (place !== null) await removePooledData(place);
      await orNull(docker.getVolume(Name).remove());
    }
  }
}

/** A stage may have millions of files. */
export const REMOVAL_TIMEOUT_MS = 3_600_000;

/** Nobody knows what is behind a link into a pool that is not mounted. */
async function mayHaveData(dir: string): Promise<boolean> {
  return (await orMissing(isEmptyFolder(dir))) !== true;
}

function prefixOf(stageId: string): string {
  return `swarmd-stage-${stageId}-`;
}

function stageName(stageId: string, name: string): string {
  return prefixOf(stageId) + createHash("sha256").update(name).digest("hex").slice(0, HASH_CHARS);
}
