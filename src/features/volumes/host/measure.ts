import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { type Clock, sleep } from "../../../base/clock.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { firstOf } from "../../../base/first-of.ts";
import type { Logger } from "../../../base/logger.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import { MIB } from "../../../base/units.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { type EngineVolume, listVolumes, whyNotPlainFolder } from "../../../engine/volumes.ts";
import type { Question } from "../../../model/node/questions.ts";
import {
  type DiskAmount,
  MEASURED_AT_ONCE,
  type MeasuredVolume,
  type VolumeReport,
  type VolumeSize,
} from "../../../model/node/volume-work.ts";
import { FORK_LABEL } from "../../../model/service/options/fork.ts";
import { formatBytes } from "../../../model/service/resources.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { CLUSTER_LABEL } from "../../../worker/core/container-config.ts";
import { type Engine, isEmptyFolder, onlyFilesVanished, runningContainers } from "./folders.ts";
import { failureOf, runProgram } from "./programs.ts";
import { hasRsync } from "./rsync.ts";
import { surveyFolder } from "./survey.ts";

const AT_ONCE = 2;
/** The disk space that a copy leaves free for the services. */
const SPARE_BYTES = 256 * MIB;
/** A size that took this long to measure is cached for `KEPT_MS`. */
const SLOW_MS = 2_000;
const KEPT_MS = 60_000;

export interface VolumeMeterDeps {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Aborts when the node stops. A measurement outlives the request that started it. */
  readonly signal: AbortSignal;
}

/** Measures the volumes of this node. */
export class VolumeMeter {
  readonly #deps: VolumeMeterDeps;
  readonly #sizes = new Map<string, Promise<VolumeSize | null>>();
  readonly #slots = new Semaphore({ slots: AT_ONCE });

  constructor(deps: VolumeMeterDeps) {
    this.#deps = deps;
  }

  async report(
    { names, waitMs, ofFork }: Question<"measure-volumes">,
    signal: AbortSignal,
  ): Promise<VolumeReport> {
    const { engine, clock } = this.#deps;
    const untilMs = clock.monoMs() + waitMs;
    const isOfFork = ({ Labels }: EngineVolume): boolean =>
      Labels?.[FORK_LABEL] !== undefined && stackOf(Labels) === ofFork;
    const [found, running, room, rsync] = await Promise.all([
      listVolumes(engine, names, signal, isOfFork),
      runningContainers(engine, signal),
      this.#room(signal),
      hasRsync(signal),
    ]);
    // Report only the containers that are not tasks of swarmd.
    const others = running.filter(({ labels }) => labels[CLUSTER_LABEL] === undefined);
    const volumes = found
      .slice(0, MEASURED_AT_ONCE)
      .map(async (volume): Promise<MeasuredVolume> => {
        const { Name: name, Labels } = volume;
        const users = others.filter(container => container.volumes.includes(name));
        const content = await contentOf(volume);
        const isMeasured = content.obstacle === "" && waitMs > 0;
        const size = isMeasured
          ? await this.sizeWithin(await dataFolderOf(volume), Math.max(1, untilMs - clock.monoMs()))
          : null;
        return {
          name,
          ...content,
          size,
          labels: Labels ?? {},
          containers: users.map(user => user.name),
        };
      });
    return { volumes: await Promise.all(volumes), room, hasRsync: rsync };
  }

  /** Null if the measurement takes longer. With 0, none is made. */
  async sizeWithin(dir: string, waitMs: number): Promise<VolumeSize | null> {
    if (waitMs === 0) return null;
    const late = Promise.withResolvers<null>();
    using _timer = this.#deps.clock.setTimer("measuring", waitMs, () => late.resolve(null));
    return await firstOf([this.#sizeOf(dir), late.promise]);
  }

  async #room(signal: AbortSignal): Promise<DiskAmount | null> {
    const { DockerRootDir }: { readonly DockerRootDir: string } = await this.#deps.engine
      .docker(signal)
      .info();
    try {
      const { bavail, bsize, files, ffree } = await statfs(join(DockerRootDir, "volumes"));
      // Some file systems have no fixed number of inodes.
      return { bytes: bavail * bsize, files: files === 0 ? Number.MAX_SAFE_INTEGER : ffree };
    } catch (error) {
      this.#deps.logger.info("the Engine's volumes are not visible", {
        error: errorMessage(error),
      });
      return null;
    }
  }

  /** Requests for one folder share a measurement, so a later request gets what an earlier one gave up on. */
  #sizeOf(dir: string): Promise<VolumeSize | null> {
    return this.#sizes.getOrInsertComputed(dir, () => this.#measure(dir));
  }

  async #measure(dir: string): Promise<VolumeSize | null> {
    const { clock, logger, signal } = this.#deps;
    const startMs = clock.monoMs();
    try {
      return await this.#slots.use(signal, () => measureFolder(dir, signal));
    } catch (error) {
      if (!signal.aborted)
        logger.warn("cannot measure a volume", { dir, error: errorMessage(error) });
      return null;
    } finally {
      const isKept = clock.monoMs() - startMs >= SLOW_MS && !signal.aborted;
      if (isKept)
        void sleep(clock, KEPT_MS, signal)
          .catch(() => undefined)
          .then(() => this.#sizes.delete(dir));
      else this.#sizes.delete(dir);
    }
  }
}

/** `obstacle` says why swarmd cannot read or copy the volume, and is empty if it can. */
async function contentOf(
  volume: EngineVolume,
): Promise<Pick<MeasuredVolume, "obstacle" | "isEmpty">> {
  const obstacle = whyNotPlainFolder(volume) ?? "";
  try {
    return {
      obstacle,
      isEmpty: obstacle === "" && (await isEmptyFolder(await dataFolderOf(volume))),
    };
  } catch (error) {
    return {
      obstacle: `swarmd cannot read its directory (${errorMessage(error)})`,
      isEmpty: false,
    };
  }
}

async function measureFolder(dir: string, signal: AbortSignal): Promise<VolumeSize> {
  const { bytes, files, changedAtMs } = await surveyFolder(dir, signal);
  return { bytes, files, changedAtMs };
}

/** Throws unless the file system of `dir` has room for `bytes`, and some to spare. */
export async function needRoom(dir: string, bytes: number, what: string): Promise<void> {
  const { bavail, bsize } = await statfs(dir);
  const [needed, free] = [bytes + SPARE_BYTES, bavail * bsize];
  if (bytes <= 0 || free >= needed) return;
  throw new SwarmError(
    "resource_exhausted",
    `not enough disk space for ${what}: ${formatBytes(needed)} needed, ${formatBytes(free)} free`,
  );
}

/**
 * The disk space of the folder. If files vanish meanwhile, `du` fails but still prints a usable sum. Any
 * other error is thrown, because the sum would be too low.
 */
export async function bytesOf(dir: string, signal: AbortSignal): Promise<number> {
  const end = await runProgram(["du", "--summarize", "--block-size=1", dir], { signal });
  if (end.stdout === "" || (end.code !== 0 && !onlyFilesVanished(end))) throw failureOf("du", end);
  return Number.parseInt(end.stdout, 10);
}
