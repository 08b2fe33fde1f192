import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_HOUR, MS_PER_MINUTE } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import type { EngineVolume } from "../../engine/volumes.ts";
import { isShadowCopy } from "../../features/backups/host/shadow-copies.ts";
import type { FileImages } from "../../images/file-images.ts";
import { replacedVolumeOf } from "../../model/project-files/fill-plan.ts";
import { type Disk, isUnderPressure } from "../../model/state/disk.ts";
import { type DiskHolder, VOLUMES_NAMED_MAX } from "../../model/state/disk-holders.ts";
import { isReplacedName } from "../../model/volumes/homes.ts";

/** Long, because the Engine visits every file of every volume. */
const SURVEY_TIMEOUT_MS = 10 * MS_PER_MINUTE;
/** A survey loads the disk, so the next one waits at least this many times as long as the last one took. */
const BACKOFF_FACTOR = 20;

/** The fields of `GET /system/df` that swarmd reads. An unknown size is -1. */
interface EngineUsage {
  readonly LayersSize?: number;
  readonly Images?:
    | readonly Readonly<Record<"Size" | "SharedSize" | "Containers", number>>[]
    | null;
  readonly Containers?: readonly { readonly SizeRw?: number }[] | null;
  readonly Volumes?:
    | readonly (EngineVolume & { readonly UsageData?: { readonly Size: number } })[]
    | null;
  readonly BuildCache?: readonly { readonly Size: number; readonly Shared: boolean }[] | null;
}

export interface DiskSurveyDeps {
  readonly engine: Pick<DockerEngine, "docker">;
  readonly files: Pick<FileImages, "totalBytes">;
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Finds out in the background what uses the space of a disk that is nearly full. The result is a list of
 * "holders", such as the images, the build cache or a volume, each with its size.
 */
export class DiskSurvey {
  readonly #deps: DiskSurveyDeps;
  #holders: readonly DiskHolder[] = [];
  #surveyed: Disk | null = null;
  #nextSurveyAtMs = 0;

  constructor(deps: DiskSurveyDeps) {
    this.#deps = deps;
  }

  /**
   * Returns the last survey's result at once. Starts a new survey in the background if `disk` has changed
   * since, or after an hour. `onChange` announces its result.
   */
  holdersOf(disk: Disk | null): readonly DiskHolder[] {
    if (disk === null || !isUnderPressure(disk)) {
      this.#holders = [];
      this.#surveyed = null;
      return [];
    }
    const dueMs = this.#nextSurveyAtMs + (disk === this.#surveyed ? MS_PER_HOUR : 0);
    if (this.#deps.clock.monoMs() >= dueMs) void this.#survey(disk);
    return this.#holders;
  }

  async #survey(disk: Disk): Promise<void> {
    const { engine, files, onChange, clock, logger } = this.#deps;
    const startMs = clock.monoMs();
    // No other survey starts until this one has ended.
    this.#nextSurveyAtMs = Number.POSITIVE_INFINITY;
    try {
      const { signal } = new AbortController();
      const usage: EngineUsage = await engine.docker(signal, SURVEY_TIMEOUT_MS).df();
      const LayersSize = (usage.LayersSize ?? 0) + (await files.totalBytes(signal));
      this.#holders = holdersIn({ ...usage, LayersSize });
      this.#surveyed = disk;
      onChange();
    } catch (error) {
      logger.info("cannot tell what uses the disk", { error: errorMessage(error) });
    }
    this.#nextSurveyAtMs = clock.monoMs() + BACKOFF_FACTOR * (clock.monoMs() - startMs);
  }
}

/** Turns the Engine's report into holders. The largest volumes are named, and the rest are summed up. */
function holdersIn({
  LayersSize = 0,
  Images,
  Containers,
  Volumes,
  BuildCache,
}: EngineUsage): readonly DiskHolder[] {
  const sum = (kind: DiskHolder["kind"], sizes: readonly number[] = []): DiskHolder => {
    return { kind, name: "", bytes: sizes.reduce((all, size) => all + Math.max(0, size), 0) };
  };
  const idle = Images?.filter(image => image.Containers === 0);
  const unused = sum(
    "unused-images",
    // Layers that other images share do not count, because removing this image would not free them.
    idle?.map(image => image.Size - Math.max(0, image.SharedSize)),
  );
  const volumes = (Volumes ?? [])
    .map(volume => ({
      kind: kindOf(volume),
      name: volume.Name,
      bytes: volume.UsageData?.Size ?? 0,
    }))
    .sort((a, b) => b.bytes - a.bytes);
  return [
    unused,
    sum("images", [LayersSize - unused.bytes]),
    sum(
      "build-cache",
      BuildCache?.map(({ Size, Shared }) => (Shared ? 0 : Size)),
    ),
    sum(
      "containers",
      Containers?.map(({ SizeRw = 0 }) => SizeRw),
    ),
    ...volumes.slice(0, VOLUMES_NAMED_MAX),
    sum(
      "smaller-volumes",
      volumes.slice(VOLUMES_NAMED_MAX).map(({ bytes }) => bytes),
    ),
  ].filter(({ bytes }) => bytes > 0);
}

/** Tells users' volumes from those that swarmd makes for backups, or to keep data that it replaced. */
function kindOf(volume: EngineVolume): DiskHolder["kind"] {
  if (isShadowCopy(volume)) return "backup-copy";
  const replacedFilesSuffix = replacedVolumeOf("");
  if (volume.Name.endsWith(replacedFilesSuffix)) return "replaced-files";
  return isReplacedName(volume.Name) ? "set-aside" : "volume";
}
