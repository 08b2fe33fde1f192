import { constants } from "node:fs";
import { access, lstat, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { errnoOf, orMissing, SwarmError } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { boundedText, fieldsOf, jsonOf, textMapOf } from "../../../model/api/untrusted.ts";
import type { PromoteJob, RoundJob } from "../../../model/node/standby-work.ts";
import { flush, replaceFile, syncDir } from "../../../system/files/durable.ts";
import { removeTree } from "../../../system/files/remove-tree.ts";
import { checkUnused } from "../../volumes/host/folders.ts";
import {
  failureOf,
  outputOf,
  type ProgramOptions,
  runProgram,
  WITH_DAEMON,
} from "../../volumes/host/programs.ts";
import type { Transfer } from "../../volumes/host/rsync.ts";
import { Stages } from "../../volumes/host/stages.ts";
import type { Arrivals } from "./arrivals.ts";
import { isUnchangedSince } from "./changes.ts";
import { digestOf } from "./digest.ts";
import { KnownVolumes } from "./known-volumes.ts";
import { omittedFrom } from "./omissions.ts";
import { btrfs, removeSubvolume } from "./pool.ts";
import { type PlacedVolume, type PoolingDeps, straysOf, subvolumeOf } from "./pooling.ts";
import { RoundDigests } from "./round-digests.ts";

const LABELS_MAX = 100;
/** The suffix of an empty file beside a round whose data may not be on the disk yet. */
const PENDING = ".pending";

/** Receives in a chroot, so that the other node's stream can reach only the snapshots of its own standby. */
const RECEIVE = 'mount --bind "$0" "$0" && exec btrfs receive -e --chroot "$0"';

/**
 * Sends, receives and promotes the *rounds* of standbys on this node. A round is a read-only btrfs
 * snapshot of the volumes, kept as `rounds-STANDBY/ROUND` in the pool of both the home and the standby.
 */
export class Snapshots {
  readonly digests: RoundDigests;
  readonly volumes: KnownVolumes;
  readonly #deps: PoolingDeps;
  readonly #stages: Stages;

  constructor(deps: PoolingDeps) {
    this.#deps = deps;
    this.volumes = new KnownVolumes(deps);
    this.#stages = new Stages(deps.engine);
    this.digests = new RoundDigests({
      clock: deps.clock,
      find: async (standbyId, round, signal) =>
        (await this.#all(standbyId, signal)).get(round) ?? null,
      digest: digestOf,
    });
  }

  /** The ids of the standby's complete snapshots. */
  async list(standbyId: string, signal: AbortSignal): Promise<readonly string[]> {
    const complete: string[] = [];
    for (const [round, path] of await this.#all(standbyId, signal))
      if (await isComplete(path)) complete.push(round);
    return complete;
  }

  /** Whether the round has all that was written to the subvolume until now. */
  isCurrent(
    standbyId: string,
    round: string,
    subvolume: string,
    signal: AbortSignal,
  ): Promise<boolean> {
    return isUnchangedSince(
      subvolume,
      join(roundsIn(dirname(subvolume), standbyId), round),
      signal,
    );
  }

  /** Removes these rounds and all incomplete ones, except a round whose digest is being computed. */
  async drop(standbyId: string, rounds: readonly string[], signal: AbortSignal): Promise<void> {
    const all = await this.#all(standbyId, signal);
    // The loop below skips a round whose digest is being computed, and leaves it to a later call. If all
    // rounds are dropped, no later call comes, so cancel the digest instead.
    if ((await this.list(standbyId, signal)).every(round => rounds.includes(round)))
      this.digests.cancel(standbyId);
    for (const [round, path] of all) {
      if (round === this.digests.roundBeingRead(standbyId)) continue;
      if (rounds.includes(round) || !(await isComplete(path))) await removeRound(path, signal);
    }
  }

  /** Sends or receives one round over the stream. */
  transfer(job: RoundJob, stream: Duplex, signal: AbortSignal): Promise<void> {
    return this.#deps.pool.use(async (mount, { sizer, arrivals }) => {
      const dir = roundsIn(mount, job.standbyId);
      if ((await orMissing(stat(dir))) === null) await btrfs(["subvolume", "create", dir], signal);
      // Remove what failed rounds have left. A standby keeps all complete rounds. A home has the data
      // itself, so it keeps only the parent (the round whose changes are sent now), the round that the
      // leader has recorded, and one whose digest is being computed.
      for (const [round, path] of await this.#all(job.standbyId, signal)) {
        const isNeeded =
          job.action === "send-round"
            ? [job.parent, job.recorded, this.digests.roundBeingRead(job.standbyId)].includes(round)
            : await isComplete(path);
        if (!isNeeded) await removeRound(path, signal);
      }
      if (job.action === "receive-round") return receive(job, { dir, stream, signal }, arrivals);
      const command = await this.#prepareSend(job, dir, signal);
      try {
        await sizer.sending(() => runBtrfs(command, { stream, signal }));
      } catch (error) {
        // Remove the snapshot, which would retain the blocks of files that are deleted before the next round.
        await removeRound(join(dir, job.round), signal);
        throw error;
      }
    }, signal);
  }

  /**
   * Installs a writable clone of a round as volumes, by way of *stages* (temporary volumes). The round is
   * unchanged, so a failure can be retried.
   */
  async promote(job: PromoteJob, signal: AbortSignal): Promise<void> {
    const { pool, ids } = this.#deps;
    const { stageId, standbyId } = job;
    const snapshot = await this.#roundOrNewest(standbyId, job.round, signal);
    if (snapshot === undefined)
      throw new SwarmError("not_found", "the standby's copy is missing in the node's pool");
    await this.#stages.discard(id => id === stageId, signal);
    await pool.use(async mount => {
      const subvolume = join(mount, `data-${ids.newId()}`);
      const volumes = [];
      for (const { name, as, keptAs } of job.volumes) {
        const { folder, labels } = await readEntry(snapshot, standbyId, name);
        await this.#stages.link(stageId, as, { subvolume, folder }, signal);
        volumes.push({ name: as, folder, labels, needsEmpty: false, ...(keptAs && { keptAs }) });
      }
      await btrfs(["subvolume", "snapshot", snapshot, subvolume], signal);
      for (const name of await readdir(subvolume)) {
        const isUsed = volumes.some(({ folder }) => folder === name);
        if (!isUsed) await removeTree(join(subvolume, name));
      }
      await this.#stages.install(stageId, volumes, signal);
    }, signal);
  }

  /** Takes the round's snapshot, and returns the command that sends it. */
  async #prepareSend(
    { standbyId, round, parent, names, isLast }: Extract<RoundJob, { action: "send-round" }>,
    dir: string,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const volumes = await this.volumes.placesOf(names, signal);
    const subvolume = subvolumeOf(volumes);
    if (subvolume === undefined || volumes.length < names.length || straysOf(volumes).length > 0)
      throw new SwarmError("failed_precondition", "not all volumes are in the pool");
    // `dataFolderOf` throws if a volume's data is missing from the pool.
    for (const { volume } of volumes) await dataFolderOf(volume);
    if (isLast) {
      await checkUnused(this.#deps.engine, names, signal);
      const omitted = await omittedFrom(volumes, signal);
      if (omitted !== null) throw new SwarmError("failed_precondition", omitted);
    }
    await writeManifest(manifestIn(subvolume, standbyId), volumes);
    await btrfs(["subvolume", "snapshot", "-r", subvolume, join(dir, round)], signal);
    // Without a parent, the whole snapshot is sent.
    const base = parent === "" ? [] : ["-p", join(dir, parent)];
    return ["sh", "-c", 'exec btrfs send "$@" >&3', "sh", ...base, join(dir, round)];
  }

  /** The path of the round, or else of the newest round: a restored state may name one that was replaced. */
  async #roundOrNewest(
    standbyId: string,
    round: string,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const complete: { readonly path: string; readonly number: number }[] = [];
    for (const [id, path] of await this.#all(standbyId, signal)) {
      if (!(await isComplete(path))) continue;
      if (id === round) return path;
      complete.push({
        path,
        number: Number(await outputOf(["btrfs", "inspect-internal", "rootid", path], signal)),
      });
    }
    // btrfs numbers its subvolumes in the order of their creation.
    return complete.sort((a, b) => b.number - a.number)[0]?.path;
  }

  /** The paths of the standby's snapshots, by id. */
  async #all(standbyId: string, signal: AbortSignal): Promise<ReadonlyMap<string, string>> {
    const mount = await this.#deps.pool.find(signal);
    if (mount === null) return new Map();
    const dir = roundsIn(mount, standbyId);
    const entries = (await orMissing(readdir(dir, { withFileTypes: true }))) ?? [];
    const folders = entries.filter(entry => entry.isDirectory());
    return new Map(folders.map(({ name }) => [name, join(dir, name)]));
  }
}

function roundsIn(mount: string, standbyId: string): string {
  return join(mount, `rounds-${standbyId}`);
}

async function receive(
  { standbyId, round, bytes }: Extract<RoundJob, { action: "receive-round" }>,
  { dir, stream, signal }: Transfer,
  arrivals: Arrivals,
): Promise<void> {
  await markPending(dir, round);
  try {
    await arrivals.receive({ standbyId, dir, bytes }, stream, signal, write =>
      runBtrfs(["unshare", "--mount", "sh", "-c", RECEIVE, dir], { write, signal }),
    );
  } catch (error) {
    // The next round may go to another node, and live data may need the room now.
    await removeRound(join(dir, round), signal);
    await btrfs(["filesystem", "sync", dir], signal);
    throw error;
  }
  if (!(await isReadOnly(join(dir, round))))
    throw new SwarmError("failed_precondition", "the snapshot has not arrived");
  await flush(dir, signal);
  await rm(join(dir, round + PENDING));
  await syncDir(dir);
}

async function runBtrfs(command: readonly string[], options: ProgramOptions): Promise<void> {
  const end = await runProgram([...WITH_DAEMON, ...command], options);
  const stderr = end.stderr.replace(/^(At subvol|At snapshot|Chroot to) .*\n/gm, "");
  if (end.code !== 0) throw failureOf("btrfs", { ...end, stderr });
}

/** Marks a round as pending. Also removes the marks of rounds whose stream broke before its first byte. */
async function markPending(dir: string, round: string): Promise<void> {
  const names = await readdir(dir);
  for (const name of names.filter(entry => entry.endsWith(PENDING)))
    if (!names.includes(basename(name, PENDING))) await rm(join(dir, name));
  await writeFile(join(dir, round + PENDING), "");
  await syncDir(dir);
}

async function removeRound(path: string, signal: AbortSignal): Promise<void> {
  await removeSubvolume(path, signal);
  await rm(path + PENDING, { force: true });
}

/**
 * Whether a round is read-only and not pending. The flag is not enough: `btrfs receive` commits it
 * while the files' data is still in the page cache.
 */
async function isComplete(path: string): Promise<boolean> {
  return (await isReadOnly(path)) && (await orMissing(lstat(path + PENDING))) === null;
}

async function isReadOnly(path: string): Promise<boolean> {
  try {
    await access(path, constants.W_OK);
    return false;
  } catch (error) {
    if (errnoOf(error) === "EROFS") return true;
    if (errnoOf(error) === "ENOENT") return false;
    throw error;
  }
}

/** The manifest tells the standby which folder each volume has, and its labels. */
function manifestIn(subvolume: string, standbyId: string): string {
  return join(subvolume, `volumes-${standbyId}.json`);
}

async function writeManifest(path: string, volumes: readonly PlacedVolume[]): Promise<void> {
  const entries = volumes.map(({ volume, place }) => {
    return [volume.Name, { folder: place?.folder, labels: volume.Labels ?? {} }];
  });
  const text = JSON.stringify(Object.fromEntries(entries));
  if ((await orMissing(readFile(path, "utf8"))) !== text) await replaceFile(path, text);
}

/** Reads a volume's entry in the snapshot's manifest. Another node wrote it, so no link is followed. */
async function readEntry(
  snapshot: string,
  standbyId: string,
  name: string,
): Promise<{ readonly folder: string; readonly labels: Readonly<Record<string, string>> }> {
  const path = manifestIn(snapshot, standbyId);
  const file = await orMissing(lstat(path));
  const text = file?.isFile() && file.size < MIB ? await readFile(path, "utf8") : "{}";
  const entry = fieldsOf(fieldsOf(jsonOf(text))[name]);
  const folder = boundedText(entry["folder"]);
  const data = join(snapshot, folder, "_data");
  const isFolder = async (dir: string): Promise<boolean> =>
    (await orMissing(lstat(dir)))?.isDirectory() === true;
  if (/^\w+$/.test(folder) && (await isFolder(dirname(data))) && (await isFolder(data)))
    return { folder, labels: textMapOf(entry["labels"], LABELS_MAX) };
  throw new SwarmError("not_found", `the standby's copy does not have volume ${name}`);
}
