import { SwarmError } from "../../base/errors.ts";
import { forkedVolumeName } from "../../model/forks/fork.ts";
import { forkVolumeLabels, stageOfFork } from "../../model/forks/own-volumes.ts";
import { MEASURED_AT_ONCE, type PermittedInstallation } from "../../model/node/volume-work.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import { bucketOf } from "../../model/volumes/backups.ts";
import { resticRepository } from "../../recovery/repositories.ts";
import { NodeJobs } from "../volumes/node-jobs.ts";
import { permitOf } from "../volumes/ops/permits.ts";
import { copyPresent } from "./copy-present.ts";
import { type CopyDeps, discardStages, removeVolumesOn } from "./copy-removal.ts";

/**
 * Gives a fork without services its volumes, and returns the time of their data. The data is collected in
 * stages, so the volumes are whole as soon as they exist. Nothing is recorded: a new leader simply calls this
 * again, and the search for volumes makes them the homes of the fork's first tasks.
 */
export async function copyData(deps: CopyDeps, fork: Fork, signal: AbortSignal): Promise<number> {
  if (fork.volumes.length === 0) return fork.dataAtMs || Math.floor(deps.clock.nowMs());
  const isBackup = fork.volumes.some(({ source }) => "snapshot" in source);
  try {
    const atMs = await (isBackup ? download : copyPresent)(deps, fork, signal);
    // An earlier leader may have installed its copy.
    await removeVolumesOn(deps, fork, fork.nodeId, signal);
    await install(deps, fork, signal);
    return atMs;
  } finally {
    // After an abort, the next leader continues with the stages, or `removeData` discards them.
    if (!signal.aborted) await discardStages(deps, fork, signal);
  }
}

async function download(deps: CopyDeps, fork: Fork, signal: AbortSignal): Promise<number> {
  const { view } = deps.store;
  const bucket = bucketOf(view);
  if (bucket === undefined) throw new SwarmError("failed_precondition", "no bucket is set");
  const volumes = fork.volumes.flatMap(({ from, source }) => {
    if (!("snapshot" in source)) return [];
    const repository = resticRepository(bucket, from);
    return { name: forkedVolumeName(fork, from), repository, ...source };
  });
  const skipsCache = fork.purpose === "check";
  const job = { action: "restore", stageId: stageOfFork(fork), volumes, skipsCache } as const;
  await new NodeJobs({ ...deps, view }).run(fork.nodeId, job, signal);
  return fork.dataAtMs;
}

async function install(deps: CopyDeps, fork: Fork, signal: AbortSignal): Promise<void> {
  const { view } = deps.store;
  const { nodeId } = fork;
  const jobs = new NodeJobs({ ...deps, view });
  const all = fork.volumes.map(({ from }) => forkedVolumeName(fork, from));
  const volumes: PermittedInstallation[] = [];
  for (let at = 0; at < all.length; at += MEASURED_AT_ONCE) {
    const names = all.slice(at, at + MEASURED_AT_ONCE);
    const report = await jobs.ask(nodeId, { kind: "measure-volumes", names, waitMs: 0 }, signal);
    for (const name of names) {
      const found = report.volumes.find(volume => volume.name === name);
      const permit = permitOf(view, { action: "replace", force: false, nodeId, name, found, fork });
      // With `needsEmpty`, the node destroys no data, so the permit's fence is not needed.
      volumes.push({ name: permit.name, labels: forkVolumeLabels(fork), needsEmpty: true });
    }
  }
  await jobs.run(nodeId, { action: "install", stageId: stageOfFork(fork), volumes }, signal);
}
