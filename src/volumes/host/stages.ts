import { createHash } from "node:crypto";
import { dirname } from "node:path";
import { orNull, SwarmError } from "../../base/errors.ts";
import { type EngineVolume, inspectVolume } from "../../engine/volumes.ts";
import { syncDir } from "../../files/durable.ts";
import type { Installation } from "../../model/node/volume-work.ts";
import { checkUnused, type Engine, exchangeFolders, folderOf, isEmptyFolder } from "./folders.ts";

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
    const Name = stageName(stageId, name);
    await this.#engine.docker(signal).createVolume({ Name, Labels: { [STAGE_LABEL]: stageId } });
    return folderOf(this.#engine, Name, signal);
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
      const dir = await folderOf(engine, name, signal);
      if (needsEmpty && !(await isEmptyFolder(dir))) {
        throw new SwarmError("failed_precondition", `volume ${name} is not empty any more`);
      }
      const isKept = keptAs !== undefined && !(await isEmptyFolder(dir));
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
    const dir = await folderOf(this.#engine, name, signal);
    if (!(await isEmptyFolder(dir))) {
      throw new SwarmError("failed_precondition", `volume ${name} exists, and is not empty`);
    }
    await exchangeFolders(stage.Mountpoint, dir);
    return dir;
  }

  /** Removes the stages whose ids pass the test. */
  async discard(isOver: (stageId: string) => boolean, signal: AbortSignal): Promise<void> {
    const docker = this.#engine.docker(signal, REMOVAL_TIMEOUT_MS);
    const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
      await docker.listVolumes({ filters: { label: [STAGE_LABEL] } });
    for (const { Name, Labels } of Volumes ?? []) {
      const id = Labels?.[STAGE_LABEL] ?? "";
      // Users choose the labels of their volumes, but not such a name.
      if (Name.startsWith(prefixOf(id)) && isOver(id))
        await orNull(docker.getVolume(Name).remove());
    }
  }
}

/** A stage may have millions of files. */
export const REMOVAL_TIMEOUT_MS = 3_600_000;

function prefixOf(stageId: string): string {
  return `swarmd-stage-${stageId}-`;
}

function stageName(stageId: string, name: string): string {
  return prefixOf(stageId) + createHash("sha256").update(name).digest("hex").slice(0, HASH_CHARS);
}
