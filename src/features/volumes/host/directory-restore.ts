import { access, chmod, chown, constants, mkdir, stat } from "node:fs/promises";
import { dirname } from "node:path";
import type { Clock } from "../../../base/clock.ts";
import { errorMessage, orMissing, SwarmError } from "../../../base/errors.ts";
import type { Installation, MeasuredVolume } from "../../../model/node/volume-work.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { readDirectory } from "../../../model/volumes/directories.ts";
import { flush } from "../../../system/files/durable.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import { containersWriting, findDirectory } from "./directories.ts";
import { type Engine, isEmptyFolder } from "./folders.ts";
import { bytesOf, needRoom } from "./measure.ts";
import { copyFolder, overwriteFolder, prepareNextRound } from "./rsync.ts";
import { Stages } from "./stages.ts";

/**
 * The only code that writes to a directory of the host. A directory may be a mount point, or on another
 * file system than the stage with its new content, so the two cannot be exchanged like volumes. Instead its
 * present content is copied into a second stage, which becomes a volume, and only then is it overwritten.
 */

export interface DirectoryOptions {
  readonly runDir: string;
  /** The folders of swarmd itself, which no directory may overlap. */
  readonly ownDirs?: readonly string[];
}

/** The name of the stage for the directory's present content. */
function presentOf(name: string): string {
  return `present ${name}`;
}

export class DirectoryRestore {
  readonly #options: DirectoryOptions;
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #stages: Stages;

  constructor(options: DirectoryOptions, deps: { readonly engine: Engine; readonly clock: Clock }) {
    this.#options = options;
    this.#engine = deps.engine;
    this.#clock = deps.clock;
    this.#stages = new Stages(deps.engine);
  }

  /** Describes a directory for the guard. One that does not exist counts as empty. */
  async describe(
    name: string,
    signal: AbortSignal,
    measure?: (dir: string) => Promise<MeasuredVolume["size"]>,
  ): Promise<MeasuredVolume> {
    const { stack } = readDirectory(name);
    // The restore stops the tasks of its own project, and no others.
    const containers = (await containersWriting(this.#engine, [name], signal))
      .filter(({ isUp, labels }) => isUp && !(labels[CLUSTER_LABEL] && stackOf(labels) === stack))
      .map(container => container.name);
    const facts = { name, size: null, labels: {}, containers };
    try {
      const dir = await this.#find(name, signal);
      if (dir === null) return { ...facts, obstacle: "", isEmpty: true };
      const size = (await measure?.(dir)) ?? null;
      return { ...facts, obstacle: "", isEmpty: await isEmptyFolder(dir), size };
    } catch (error) {
      signal.throwIfAborted();
      return { ...facts, obstacle: errorMessage(error), isEmpty: false };
    }
  }

  /**
   * Does what can fail or take long while the services still run: checks the room for the filled stage, and
   * copies most of the present content. With `staysEmpty`, the stage gets the directory's owner and mode.
   */
  async prepare(
    stageId: string,
    { name, staysEmpty }: { readonly name: string; readonly staysEmpty: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { path } = readDirectory(name);
    const from = await this.#find(name, signal);
    const fresh = await this.#stages.open(stageId, name, signal);
    const presentBytes = from === null ? 0 : await bytesOf(from, signal);
    if (from !== null) {
      const to = await this.#stages.open(stageId, presentOf(name), signal);
      await needRoom(to, presentBytes - (await bytesOf(to, signal)), `a copy of ${path}`);
      const flushedAtMs = this.#clock.nowMs();
      await flush(from, signal);
      await copyFolder({ from, to, runDir: this.#options.runDir }, "any", signal);
      await prepareNextRound(to, flushedAtMs, signal);
    }
    if (from !== null && staysEmpty) {
      const { uid, gid, mode } = await stat(from);
      await chown(fresh, uid, gid);
      await chmod(fresh, mode);
    }
    const place = from ?? (await existingAbove(path));
    // Throws for a read-only file system.
    await access(place, constants.W_OK);
    await needRoom(place, (await bytesOf(fresh, signal)) - presentBytes, path);
  }

  /** Sets the content of all directories aside, and then gives them that of their stages. Safe to repeat. */
  async install(
    stageId: string,
    directories: readonly Installation[],
    signal: AbortSignal,
  ): Promise<void> {
    const names = directories.map(({ name }) => name);
    const writer = (await containersWriting(this.#engine, names, signal)).find(({ isUp }) => isUp);
    if (writer !== undefined)
      refuse(`container ${writer.name} can write to ${names.join(" or ")}: stop it first`);
    const copies: { readonly from: string; readonly to: string }[] = [];
    // No directory changes before all are set aside, because a link may make two of them the same.
    for (const { name, keptAs } of directories) {
      if (keptAs === undefined)
        refuse(`the order does not say where to keep the content of ${name}`);
      const from = await this.#stages.folderOfComplete(stageId, name, signal);
      const to = await this.#findOrCreate(name, signal);
      await this.#setAside(stageId, { name, keptAs, dir: to }, signal);
      copies.push({ from, to });
    }
    for (const copy of copies) await overwriteFolder(copy, signal);
  }

  async #setAside(
    stageId: string,
    { name, keptAs, dir }: Readonly<Record<"name" | "keptAs" | "dir", string>>,
    signal: AbortSignal,
  ): Promise<void> {
    const present = presentOf(name);
    // After an interrupted attempt, the directory may have a part of the new content already.
    if (!(await this.#stages.wasCompleted(stageId, present, signal))) {
      const to = await this.#stages.open(stageId, present, signal);
      await copyFolder({ from: dir, to, runDir: this.#options.runDir }, "none", signal);
      await flush(to, signal);
      await this.#stages.complete(stageId, present, signal);
    }
    await this.#stages.keep(stageId, present, keptAs, signal);
  }

  #find(name: string, signal: AbortSignal): Promise<string | null> {
    return findDirectory(this.#engine, name, this.#options.ownDirs ?? [], signal);
  }

  async #findOrCreate(name: string, signal: AbortSignal): Promise<string> {
    const { path } = readDirectory(name);
    await mkdir(path, { recursive: true });
    return (await this.#find(name, signal)) ?? refuse(`${path} was removed`);
  }
}

async function existingAbove(path: string): Promise<string> {
  const parent = dirname(path);
  return (await orMissing(stat(parent))) === null ? existingAbove(parent) : parent;
}

function refuse(reason: string): never {
  throw new SwarmError("failed_precondition", reason);
}
