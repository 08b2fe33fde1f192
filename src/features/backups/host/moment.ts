import { allOf } from "../../../base/async.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { isSwarmError } from "../../../base/errors.ts";
import { MS_PER_HOUR } from "../../../base/units.ts";
import { type CopiedSource, HOLD_MS, type MomentJob } from "../../../model/node/backup-work.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { checkBound, checkInner } from "../../volumes/host/directories.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import { uninterrupted } from "../../volumes/host/jobs.ts";
import type { AroundSnapshot, VolumeSnapshot } from "../../volumes/host/snapshot.ts";
import { runBefore } from "./before.ts";
import type { JointPart } from "./joint-part.ts";
import { type PauseDeps, whilePaused } from "./pause.ts";
import type { Moment, ShadowCopies } from "./shadow-copies.ts";

/** Makes local copies of volumes at one moment, for a backup or a fork (docs/design/bucket.md). */

/** A dump that hangs must not prevent the backups of the node's other volumes for long. */
const BEFORE_LIMIT_MS = 3 * MS_PER_HOUR;

export interface SnapshotPool {
  /** Returns null for volumes that are not in the pool. With `copyId`, the snapshot is not a backup's. */
  snapshot(
    names: readonly string[],
    signal: AbortSignal,
    around: AroundSnapshot,
    copyId?: string,
  ): Promise<VolumeSnapshot | null>;
}

interface MomentDeps extends PauseDeps {
  readonly pool?: SnapshotPool;
}

interface Means {
  /** Undefined unless the job follows the leader's cues. */
  readonly part: JointPart | undefined;
  readonly copies: ShadowCopies;
  readonly copyId?: string;
}

interface Taken extends Moment {
  /** The snapshot of the pool with the folders of the volumes, if there is one. The caller removes it. */
  readonly pooled: VolumeSnapshot | null;
  readonly wasPaused: boolean;
}

/** Throws unless a copy of the directory has all that its services see. */
export async function checkMounts(
  engine: Engine,
  { name, boundBy = [], inner = [] }: CopiedSource,
  signal: AbortSignal,
): Promise<void> {
  await checkBound(engine, name, boundBy, signal);
  await checkInner(name, inner);
}

/** Runs the job's dumps, and then copies its sources. */
export async function takeMoment(
  job: MomentJob,
  means: Means,
  deps: MomentDeps,
  signal: AbortSignal,
): Promise<Taken> {
  for (const command of job.before) {
    // The Engine cannot end a dump, and that of the next job would write to the same file.
    await uninterrupted(signal, whole =>
      withDeadline(deps.clock, "the dump", BEFORE_LIMIT_MS, whole, inner =>
        runBefore(command, deps, inner),
      ),
    );
  }
  const { part, copies } = means;
  const wasPaused = job.pauseLimitMs > 0;
  // A part without a pause, such as uploaded files, is copied only after the other parts, such as the
  // database, have paused. So it has every file to which they refer.
  if (!wasPaused && (await part?.ready(signal))) await part?.hold(2 * HOLD_MS, signal);
  const pausing = wasPaused ? part : undefined;
  const pooled = await snapshot(job, { ...means, part: pausing }, deps, signal);
  if (pooled !== null) return pooled;
  const names = job.volumes.map(({ name }) => name);
  return { ...(await copies.take(names, job.pauseLimitMs, signal, pausing)), pooled, wasPaused };
}

/**
 * Takes a snapshot if the volumes are in the standby pool, or returns null. Their containers are paused
 * only so that the snapshot has the same moment as the project's other parts, and as the shadow copies of
 * the job's directories.
 */
async function snapshot(
  { volumes, pauseLimitMs: limitMs }: MomentJob,
  { part, copies, copyId }: Means,
  deps: MomentDeps,
  signal: AbortSignal,
): Promise<Taken | null> {
  const all = volumes.map(({ name }) => name);
  const { names, directories } = Object.groupBy(all, name =>
    isDirectory(name) ? "directories" : "names",
  );
  if (names === undefined) return null;
  const facts = { atMs: 0, pauseMs: 0, wasPaused: limitMs > 0, folders: [] as readonly string[] };
  const around: AroundSnapshot = async take => {
    if (directories !== undefined) {
      Object.assign(facts, await copies.take(directories, limitMs, signal, part, { names, take }));
      return;
    }
    const takeNow = (inner: AbortSignal): Promise<void> => {
      facts.atMs = deps.clock.nowMs();
      return take(inner);
    };
    if (part === undefined || !(await part.ready(signal))) return takeNow(signal);
    const work = (inner: AbortSignal): Promise<void> =>
      allOf([takeNow(inner), part.hold(limitMs, inner)]);
    try {
      facts.pauseMs = await whilePaused({ names, limitMs }, work, deps, signal);
    } catch (error) {
      if (!isSwarmError(error, "unavailable") && !isSwarmError(error, "deadline_exceeded"))
        throw error;
      // Take the snapshot anyway: without a pause, it is still a good backup of its own volumes.
      facts.wasPaused = false;
      await takeNow(signal);
    }
  };
  const pooled = await deps.pool?.snapshot(names, signal, around, copyId);
  if (!pooled) return null;
  const folders = all.map(
    name =>
      pooled.folders[names.indexOf(name)] ?? facts.folders[directories?.indexOf(name) ?? -1] ?? "",
  );
  return { ...facts, folders, pooled };
}
