import { createHash } from "node:crypto";
import { readFile, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { allOf } from "../../../base/async.ts";
import {
  errorMessage,
  isDiskFull,
  isSwarmError,
  orMissing,
  orNull,
  SwarmError,
} from "../../../base/errors.ts";
import type { EngineVolume } from "../../../engine/volumes.ts";
import { LeftOutError } from "../../../model/node/volume-work.ts";
import { isDirectory, readDirectory } from "../../../model/volumes/directories.ts";
import { copyManifest } from "../../project-files/host/manifest-place.ts";
import { findDirectory } from "../../volumes/host/directories.ts";
import type { DirectoryOptions } from "../../volumes/host/directory-restore.ts";
import { type Engine, folderOf, isEmptyFolder } from "../../volumes/host/folders.ts";
import { bytesOf, needRoom } from "../../volumes/host/measure.ts";
import { PausedCopy } from "../../volumes/host/paused-copy.ts";
import { runProgram } from "../../volumes/host/programs.ts";
import { CLONE, copyFolder, prepareNextRound } from "../../volumes/host/rsync.ts";
import { removeVolume } from "../../volumes/host/trash.ts";
import type { JointPart } from "./joint-part.ts";
import { type PauseDeps, whilePaused } from "./pause.ts";

/**
 * A shadow copy holds a volume at one moment, for restic to read at its own pace. It is a volume itself, so
 * it is on the same file system (docs/design/bucket.md).
 *
 * It is made in two rounds: most files are copied while the containers run, and what has changed since is
 * copied while they are paused. It stays, so that the next backup copies only changes. On a file system with
 * reflinks it is a *clone*, which shares its blocks with the volume and is made anew each time.
 */

/**
 * Marks a shadow copy; the value is the original's name. Existing hosts have this label, so do not
 * change it.
 */
const SHADOW_COPY_LABEL = "swarmd.still";
const HASH_CHARS = 16;
/** One restart of a task can spoil two attempts: one by its stop, and one by its start. */
const ATTEMPTS_MAX = 3;

export function shadowCopyName(name: string): string {
  return `swarmd-still-${createHash("sha256").update(name).digest("hex").slice(0, HASH_CHARS)}`;
}

/** Whether the volume is a shadow copy. The name is checked too, because users can set any label. */
export function isShadowCopy({ Name, Labels }: EngineVolume): boolean {
  return Name === shadowCopyName(Labels?.[SHADOW_COPY_LABEL] ?? "");
}

interface ShadowCopy {
  readonly from: string;
  readonly to: string;
  /** Identifies the source. It changes when the volume gets another directory, and with each boot. */
  readonly origin: string;
  /** Null if no pause follows, so that the copy is finished. */
  readonly rest: PausedCopy | null;
}

/** Copies of several volumes that were taken at the same time. */
export interface Moment {
  /** The folders of the copies, in the order of the volumes' names. */
  readonly folders: readonly string[];
  readonly atMs: number;
  readonly pauseMs: number;
}

/** Volumes in the standby pool, whose snapshot is taken in the same pause as the shadow copies. */
interface Pooled {
  readonly names: readonly string[];
  readonly take: (signal: AbortSignal) => Promise<void>;
}

type OpenCopy = (name: string, signal: AbortSignal) => Promise<string>;

/** The folder of the shadow copy, which is created if necessary. */
async function openShadowCopy(engine: Engine, name: string, signal: AbortSignal): Promise<string> {
  const Name = shadowCopyName(name);
  await engine.docker(signal).createVolume({ Name, Labels: { [SHADOW_COPY_LABEL]: name } });
  return folderOf(engine, Name, signal);
}

export async function removeShadowCopy(engine: Engine, name: string): Promise<void> {
  // Use a separate signal, because the copy of a canceled job must be removed too.
  await removeVolume(engine, shadowCopyName(name), new AbortController().signal);
}

export class ShadowCopies {
  readonly #runDir: string;
  readonly #ownDirs: readonly string[];
  readonly #deps: PauseDeps;
  readonly #open: OpenCopy;
  /** The volumes whose shadow copies are clones. */
  readonly #cloned = new Set<string>();

  /** @param open - returns the folder for the copy of a source, if that is not its shadow copy. */
  constructor({ runDir, ownDirs = [] }: DirectoryOptions, deps: PauseDeps, open?: OpenCopy) {
    this.#open = open ?? ((name, signal) => openShadowCopy(deps.engine, name, signal));
    this.#runDir = runDir;
    this.#ownDirs = ownDirs;
    this.#deps = deps;
  }

  /**
   * Throws unless the directory can be copied. Its first copy must leave as much room as it takes: nobody
   * has planned the Engine's disk for a directory that may be on another one.
   */
  async checkDirectory(name: string, bucket: string, signal: AbortSignal): Promise<void> {
    const from = await this.#directoryOf(name, bucket.startsWith("/") ? [bucket] : [], signal);
    const to = await this.#open(name, signal);
    try {
      const bytes = (await bytesOf(from, signal)) - (await bytesOf(to, signal));
      await needRoom(to, (await isEmptyFolder(to)) ? 2 * bytes : bytes, `a copy of ${from}`);
    } catch (error) {
      signal.throwIfAborted();
      throw new LeftOutError([name], errorMessage(error));
    }
  }

  async #directoryOf(
    name: string,
    reserved: readonly string[],
    signal: AbortSignal,
  ): Promise<string> {
    const dir = await findDirectory(
      this.#deps.engine,
      name,
      [...this.#ownDirs, ...reserved],
      signal,
    );
    if (dir === null) throw new LeftOutError([name], `${readDirectory(name).path} does not exist`);
    return dir;
  }

  /** Copies all volumes at one moment. With a limit of 0, their containers are not paused. */
  async take(
    names: readonly string[],
    limitMs: number,
    signal: AbortSignal,
    part?: JointPart,
    pooled?: Pooled,
  ): Promise<Moment> {
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await this.#takeOnce(names, limitMs, signal, part, pooled);
      } catch (error) {
        // The volumes may need a shorter pause without the directories.
        const directories = names.filter(isDirectory);
        const isMixed = directories.length > 0 && (directories.length < names.length || pooled);
        if (isMixed && (isDiskFull(error) || isSwarmError(error, "deadline_exceeded")))
          throw new LeftOutError(directories, errorMessage(error));
        if (isDiskFull(error)) throw noRoomForCopy(names, error);
        // Retry on `unavailable`: a task has started or ended meanwhile, for example in an update.
        if (attempt === ATTEMPTS_MAX || !isSwarmError(error, "unavailable")) throw error;
      }
    }
  }

  isClone(name: string): boolean {
    return this.#cloned.has(name);
  }

  /**
   * Removes the shadow copies that are clones. The next backup cannot reuse them, and they would use
   * more and more disk space as the service overwrites blocks.
   */
  async release(names: readonly string[]): Promise<void> {
    for (const name of names) {
      if (this.#cloned.delete(name)) await removeShadowCopy(this.#deps.engine, name);
    }
  }

  async #takeOnce(
    names: readonly string[],
    limitMs: number,
    signal: AbortSignal,
    part?: JointPart,
    pooled?: Pooled,
  ): Promise<Moment> {
    const { clock } = this.#deps;
    const shadowCopies: ShadowCopy[] = [];
    let atMs = clock.nowMs();
    await using started = new AsyncDisposableStack();
    for (const name of names) {
      const shadowCopy = await this.#prepare(name, limitMs > 0, signal);
      started.use(shadowCopy.rest);
      shadowCopies.push(shadowCopy);
    }
    await part?.ready(signal);
    const copyRest = async (inner: AbortSignal): Promise<void> => {
      atMs = clock.nowMs();
      await pooled?.take(inner);
      await PausedCopy.finish(
        shadowCopies.flatMap(({ rest }) => rest ?? []),
        inner,
      );
    };
    const finish = (inner: AbortSignal): Promise<void> =>
      allOf([copyRest(inner), ...(part ? [part.hold(limitMs, inner)] : [])]);
    const paused = { names: [...names, ...(pooled?.names ?? [])], limitMs };
    const pauseMs = limitMs === 0 ? 0 : await whilePaused(paused, finish, this.#deps, signal);
    if (limitMs === 0) await pooled?.take(signal);
    for (const { from, to, origin } of shadowCopies) {
      await copyManifest(from, to);
      if ((await originOf(from)) === origin) continue;
      throw new SwarmError("unavailable", "the volume's data was replaced during the copy");
    }
    return { folders: shadowCopies.map(({ to }) => to), atMs, pauseMs };
  }

  /** Does the part of the copy that can be done while the containers run. */
  async #prepare(name: string, willPause: boolean, signal: AbortSignal): Promise<ShadowCopy> {
    const { engine, clock } = this.#deps;
    const from = await (isDirectory(name)
      ? this.#directoryOf(name, [], signal)
      : folderOf(engine, name, signal));
    const to = await this.#open(name, signal);
    const origin = await originOf(from);
    // The file `flushed` says which source the last copy was made of, and when that was flushed.
    const notePath = join(dirname(to), "flushed");
    const note = (await orMissing(readFile(notePath, "utf8"))) ?? "";
    // A directory may be on another file system than its copy, and a volume in the pool is.
    const isNear = !isDirectory(name) && (await stat(from)).dev === (await stat(to)).dev;
    const isClone = willPause && isNear && (await canClone(dirname(to), signal));
    const copy = { from, to, runDir: this.#runDir };
    if (isClone) this.#cloned.add(name);
    else await checkRoom(name, from, to, signal);
    // A file that was being written during the last backup may have changed since without a new mtime. So
    // files from the time of that flush on are compared again. If the last copy had another source, the
    // time 0 has all files compared.
    const [lastOrigin, lastFlushMs] = note.split(" ");
    const unsureSinceMs = lastOrigin === origin ? Number(lastFlushMs) || 0 : 0;
    await prepareNextRound(to, unsureSinceMs, signal);
    await writeFile(notePath, `${origin} ${clock.nowMs()}`);
    if (willPause)
      return {
        from,
        to,
        origin,
        rest: await PausedCopy.start({ ...copy, isClone }, clock, signal),
      };
    // This is the only round, so only files that have vanished may be missing.
    await copyFolder(copy, "vanished", signal);
    return { from, to, origin, rest: null };
  }
}

function noRoomForCopy(names: readonly string[], cause: unknown): SwarmError {
  const text =
    `the node's disk is full, and a backup first copies ${names.join(", ")} there: free space on ` +
    "that node (see `docker system df`). Earlier backups are not affected";
  return new SwarmError("resource_exhausted", text, {}, cause);
}

async function originOf(dir: string): Promise<string> {
  const boot = await readFile("/proc/sys/kernel/random/boot_id", "utf8");
  const { ino, birthtimeMs } = await stat(dir);
  return `${boot.trim()}/${ino}/${birthtimeMs}`;
}

async function canClone(dir: string, signal: AbortSignal): Promise<boolean> {
  const [probe, copy] = [join(dir, "probe"), join(dir, "probe-copy")];
  try {
    await writeFile(probe, "probe");
    return (await runProgram([...CLONE, probe, copy], { signal })).code === 0;
  } finally {
    for (const path of [probe, copy]) await rm(path, { force: true });
  }
}

/** Throws unless the copy fits, because a full disk would stop the very database that is being backed up. */
async function checkRoom(
  name: string,
  from: string,
  to: string,
  signal: AbortSignal,
): Promise<void> {
  const [all, what] = [await bytesOf(from, signal), `a copy of volume ${name}`];
  // If all of the volume fits, the walk through the last copy is spared.
  if ((await orNull(needRoom(to, all, what), "resource_exhausted")) === null)
    await needRoom(to, all - (await bytesOf(to, signal)), what);
}

/** Removes all shadow copies, except those of these volumes. */
export async function keepShadowCopies(
  engine: Engine,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const docker = engine.docker(signal);
  const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } =
    await docker.listVolumes({ filters: { label: [SHADOW_COPY_LABEL] } });
  for (const { Name, Labels } of (Volumes ?? []).filter(isShadowCopy)) {
    if (!names.includes(Labels?.[SHADOW_COPY_LABEL] ?? ""))
      await removeVolume(engine, Name, signal);
  }
}
