import { realpath, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "../../../base/clock.ts";
import { SwarmError } from "../../../base/errors.ts";
import { MIB } from "../../../base/units.ts";
import type { DirectoryCopy } from "../../../model/node/compose-mounts.ts";
import { MANIFEST, manifestText } from "../../../model/project-files/fill-manifest.ts";
import {
  CHECKED_OUT,
  isAtOrBelow,
  NO_MANIFEST,
  SINGLE_FILE,
} from "../../../model/project-files/fill-plan.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { flush } from "../../../system/files/durable.ts";
import { createFile, hashOf } from "../../project-files/host/new-files.ts";
import { type Engine, exchangeFolders } from "./folders.ts";
import { bytesOf } from "./measure.ts";
import { outputOf } from "./programs.ts";
import { copyFolder, prepareNextRound } from "./rsync.ts";
import { Stages } from "./stages.ts";
import { changedSince } from "./tar.ts";

/**
 * Copies a directory or file of this host into a stage, a temporary volume, when a project moves in from
 * docker compose. Early rounds run while the old containers still write. The last round (`isLast`) needs
 * them stopped, and completes the stage. Nothing writes to the source.
 */

/** Disk space that a copy must leave free for the application, which is still running on this disk. */
const SPARE_BYTES = 256 * MIB;
const HASH_CHARS = 16;

interface CopyDeps {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly runDir: string;
}

/**
 * The id of the stage that all rounds for one path share, so that each round copies only the changes. Like
 * any stage, it is removed an hour after its last job.
 */
export function draftStageIdOf({ name, path }: DirectoryCopy): string {
  return `draft${hashOf(`${name} ${path}`).slice(0, HASH_CHARS)}`;
}

/** Runs one round. All rounds copy into a draft stage. The last one moves the data to stage `job.id`. */
export async function copyDirectory(
  job: DirectoryCopy,
  { engine, clock, runDir }: CopyDeps,
  signal: AbortSignal,
): Promise<void> {
  const { id, name, path, isLast, follows } = job;
  const from = await realpath(path);
  const isFile = (await stat(from)).isFile();
  // A single file is copied only in the last round.
  if (isFile && !isLast) return;
  if (isLast) await checkNoWriter(engine, path, signal);
  const stages = new Stages(engine);
  const to = await stages.open(draftStageIdOf(job), name, signal);
  await checkRoom(from, to, signal);
  const startedAtMs = clock.nowMs();
  await flush(isFile ? dirname(from) : from, signal);
  const toleratedErrors = isLast ? "none" : "any";
  if (isFile) await outputOf(["cp", "--archive", "--", from, join(to, SINGLE_FILE)], signal);
  else await copyFolder({ from, to, runDir }, toleratedErrors, signal);
  const changed = isLast ? await changedSince(from, startedAtMs, signal) : null;
  // `changed` is a file that was written during the last round, which therefore fails and may be repeated.
  // `prepareNextRound` makes sure that the next round notices the writes since this one began.
  const needsAnotherRound = !isLast || changed !== null;
  if (needsAnotherRound) await prepareNextRound(to, startedAtMs, signal);
  if (changed !== null)
    throw new SwarmError(
      "failed_precondition",
      `${join(path, `.${changed}`)} changed during the copy: stop what writes to it`,
    );
  // The manifest records which files a volume has got from its project. Drop one that came with the source.
  // Write a new one if deployments will update the files (`follows`), or to mark a single file as data.
  await rm(join(to, MANIFEST), { force: true });
  if (isLast && (follows || isFile)) {
    const manifest = {
      ...NO_MANIFEST,
      ...(follows ? { image: CHECKED_OUT } : { data: [SINGLE_FILE] }),
    };
    await createFile(join(to, MANIFEST), [Buffer.from(manifestText(manifest))], null);
  }
  await flush(to, signal);
  if (!isLast) return;
  await exchangeFolders(to, await stages.openScratch(id, name, signal));
  await stages.complete(id, name, signal);
  await stages.discard(stage => stage === draftStageIdOf(job), signal);
}

async function checkNoWriter(engine: Engine, path: string, signal: AbortSignal): Promise<void> {
  const containers = await engine.docker(signal).listContainers();
  const writer = containers.find(({ Mounts }) =>
    Mounts.some(({ RW, Source }) => RW && isAtOrBelow(path, Source)),
  );
  if (writer === undefined) return;
  throw new SwarmError(
    "failed_precondition",
    `container ${writer.Names[0]?.slice(1)} uses ${path}: stop it first`,
  );
}

async function checkRoom(from: string, to: string, signal: AbortSignal): Promise<void> {
  const needed = (await bytesOf(from, signal)) - (await bytesOf(to, signal)) + SPARE_BYTES;
  const { bavail, bsize } = await statfs(to);
  if (bavail * bsize >= needed) return;
  throw new SwarmError(
    "resource_exhausted",
    `a copy of ${from} needs ${formatBytes(needed)}, and ${formatBytes(bavail * bsize)} are free`,
  );
}
