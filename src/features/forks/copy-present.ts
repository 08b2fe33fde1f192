import { withDeadline } from "../../base/deadline.ts";
import { isSwarmError, SwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { forkedVolumeName } from "../../model/forks/fork.ts";
import { stageOfFork } from "../../model/forks/own-volumes.ts";
import type { BackupResult, StageCopyJob } from "../../model/node/backup-work.ts";
import { disturbance, isDisturbance } from "../../model/node/volume-work.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { untilState } from "../../state/on-changes.ts";
import { copiedSource } from "../backups/core/copied-source.ts";
import { commandsBefore, pauseLimitOf } from "../backups/core/policy.ts";
import type { WorkItem } from "../backups/core/schedule.ts";
import { JointBackup } from "../backups/joint-backup.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import type { CopyDeps } from "./copy-removal.ts";
import {
  movesOf,
  partsOf,
  presentSources,
  whyBusy,
  whyOutdated,
  whyUnfitSource,
} from "./copy-sources.ts";

/**
 * Copies the present data of production into the stages of a fork, in the joint pause of a project's backup
 * (docs/design/undo.md). Production comes first: the copy waits for its backups and moves, and one that
 * begins meanwhile spoils the attempt. The next attempt copies only what the stages still lack.
 */

const ATTEMPTS_MAX = 4;
const WAIT_MAX_MS = 10 * MS_PER_MINUTE;

/** Returns the time of the data. */
export async function copyPresent(
  deps: CopyDeps,
  fork: Fork,
  signal: AbortSignal,
): Promise<number> {
  const { view } = deps.store;
  for (let attempt = 1; ; attempt += 1) {
    await untilFree(deps, fork, signal);
    const earlier = movesOf(view, fork);
    const hasMoved = (): boolean => movesOf(view, fork).some(id => !earlier.includes(id));
    try {
      checkSources(view, fork);
      const sources = presentSources(view, fork);
      const atMs = await copyAtOneMoment(deps, fork, partsOf(view, sources), signal);
      checkSources(view, fork);
      if (hasMoved()) throw disturbance("a volume was moved or restored during the copy");
      await bringTogether(deps, fork, sources, signal);
      return atMs;
    } catch (error) {
      signal.throwIfAborted();
      const mayPass = isDisturbance(error) || hasMoved() || whyBusy(view, fork) !== null;
      if (!mayPass || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function untilFree(
  { store, clock }: CopyDeps,
  fork: Fork,
  signal: AbortSignal,
): Promise<void> {
  const isFree = (): boolean => whyBusy(store.view, fork) === null;
  try {
    await withDeadline(clock, "the wait", WAIT_MAX_MS, signal, inner =>
      untilState(store, ["backups", "moves", "forks"], isFree, inner),
    );
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error, "deadline_exceeded")) throw error;
    if (!isFree()) refuse(`${whyBusy(store.view, fork)}. Repeat the command when that has ended`);
  }
}

function checkSources(view: StateView, fork: Fork): void {
  const reasons = fork.volumes.map(({ from }) => whyUnfitSource(view, from));
  for (const reason of [whyOutdated(view, fork), ...reasons]) if (reason !== null) refuse(reason);
}

/** Fills a stage for each source, on the node that has it. */
async function copyAtOneMoment(
  deps: CopyDeps,
  fork: Fork,
  parts: readonly WorkItem[],
  signal: AbortSignal,
): Promise<number> {
  const { store, clock, ids } = deps;
  const { view } = store;
  const jobs = new NodeJobs({ ...deps, view });
  const { of: stack, release } = fork;
  const joint = new JointBackup({ stack, release, isRequested: true, parts }, clock);
  const orders = parts.map(part => ({ nodeId: part.nodeId, job: jobFor(view, fork, part) }));
  using all = new LinkedController(signal);
  const copy = async ({ nodeId, job }: (typeof orders)[number]): Promise<BackupResult> => {
    const id = ids.newId();
    using ended = new LinkedController(all.signal);
    void joint
      .conduct(
        (stage, cue) =>
          jobs.ask(nodeId, { kind: "joint-backup", id, stage, ...(cue && { cue }) }, ended.signal),
        () => ({ release }),
        ended.signal,
      )
      // A part without cues pauses by itself, and its result says so.
      .catch(() => joint.leave());
    const { result } = await jobs.run(nodeId, job, ended.signal, id);
    if (result === undefined || (job.pauseLimitMs > 0 && !result.isTogether))
      throw disturbance("the services could not be paused at one moment");
    return result;
  };
  const results = await Promise.all(orders.map(copy));
  // The nodes' clocks may differ, so any of their times will do.
  return Math.floor(Math.min(...results.map(({ atMs = joint.moment }) => atMs)));
}

function jobFor(view: StateView, fork: Fork, { names, nodeId }: WorkItem): StageCopyJob {
  const before = commandsBefore(view, nodeId, names);
  if (typeof before === "string") refuse(before);
  return {
    action: "copy-to-stages",
    stageId: stageOfFork(fork),
    volumes: names.map(name => ({ ...copiedSource(view, name), as: forkedVolumeName(fork, name) })),
    before,
    pauseLimitMs: pauseLimitOf(view, names),
  };
}

/** Sends the stages of other nodes to the fork's node. Production runs meanwhile. */
async function bringTogether(
  deps: CopyDeps,
  fork: Fork,
  sources: ReadonlyMap<string, string>,
  signal: AbortSignal,
): Promise<void> {
  const jobs = new NodeJobs({ ...deps, view: deps.store.view });
  for (const [source, nodeId] of sources) {
    if (nodeId === fork.nodeId) continue;
    const name = forkedVolumeName(fork, source);
    const job = { id: deps.ids.newId(), name, stageId: stageOfFork(fork) };
    const from = { nodeId, job: { ...job, action: "send-stage" } } as const;
    const to = {
      nodeId: fork.nodeId,
      job: { ...job, action: "receive", flushedAtMs: null },
    } as const;
    const endOn = await jobs.connect({ from, to }, async () => undefined, signal);
    await endOn(fork.nodeId);
  }
}

function refuse(reason: string): never {
  throw new SwarmError("failed_precondition", reason);
}
