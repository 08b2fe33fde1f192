import { constants } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { basename, join } from "node:path";
import { type Clock, sleep } from "../../../base/clock.ts";
import { errnoOf, errorMessage, SwarmError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { Turns } from "../../../base/turns.ts";
import type { DockerEngine } from "../../../engine/docker-engine.ts";
import { dataFolderOf } from "../../../engine/pool-links.ts";
import { isVolumeHold } from "../../../engine/volume-hold.ts";
import { inspectVolume, whyNotPlainFolder } from "../../../engine/volumes.ts";
import type { FileImages } from "../../../images/file-images.ts";
import type { ImageTaker } from "../../../images/taker.ts";
import type { Mount } from "../../../model/api/service-spec.ts";
import { forkVolumeLabels } from "../../../model/forks/own-volumes.ts";
import type { Answerers } from "../../../model/node/questions.ts";
import {
  accessOf,
  isSeed,
  KIND_LABEL,
  PATH_LABEL,
  traitsOf,
} from "../../../model/project-files/file-traits.ts";
import {
  isAtOrBelow,
  replacedVolumeOf,
  SINGLE_FILE,
} from "../../../model/project-files/fill-plan.ts";
import { hasFeature, VOLUME_SUBPATH } from "../../../model/service/engine-features.ts";
import { isClusterImage } from "../../../model/service/options/cluster-image.ts";
import { FORK_LABEL } from "../../../model/service/options/fork.ts";
import { FILES_LABEL, filesOf, splitRank } from "../../../model/service/options/project-files.ts";
import { readService } from "../../../model/service/read-service.ts";
import type { VolumeSource } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import {
  type ContainerCreateBody,
  containerConfig,
} from "../../../worker/core/container-config.ts";
import { ROOT_OWNER, type Writer } from "../../../worker/core/file-owner.ts";
import type { TaskWork } from "../../../worker/core/task-work.ts";
import type {
  AssetCopy,
  ContainerWithFiles,
  TaskProjectFiles,
} from "../../../worker/docker/project-files.ts";
import { copyAssets } from "./assets.ts";
import { createSubpath, grantAccess, rememberData } from "./data-volume.ts";
import { Directory } from "./directory.ts";
import { ImageReader } from "./image-reader.ts";
import { layerReader } from "./layer-reader.ts";
import { linkMountedFile, mountedFileOf, reserveMountedFile } from "./mounted-file.ts";
import { copyFiles } from "./replaced-files.ts";
import { RunCopies } from "./run-copies.ts";
import { bind, runMounts } from "./run-mounts.ts";
import { UnpackedImages } from "./unpacked-images.ts";
import {
  accessIn,
  adoptVolume,
  type Filling,
  fillVolume,
  type KeepFiles,
  previewFill,
} from "./volume-fill.ts";
import { hideManifest } from "./volume-manifest.ts";
import { claimPath, storedOwners } from "./volume-owners.ts";
import { isOutOfReach, VolumeReports } from "./volume-reports.ts";

/**
 * A compose file can mount paths of the project, such as `./conf`, but the node has no checkout. So the
 * client sends each path as an image, and the node unpacks it (docs/design/project-files.md). `prepare`
 * rewrites a container's mounts before it is created. `fill` writes the files into its volumes just before
 * it starts, and keeps what containers have written.
 *
 * A volume's *manifest* records which files the fills have written. A *seed* is filled only once, and is
 * data from then on. A *one-off* task (`compose run`) gets a private copy if its files differ from the
 * volume's. To *claim* files is to give them to the user of a container that writes them
 * (volume-owners.ts).
 */

/** Matches the suffix in the name of a volume that holds a project path. */
const PATH_VOLUME = /-[0-9a-f]{6}$/;
const SWEEP_MS = 5 * 60_000;
/** Volumes that a container uses through a bind mount are also mounted here, so that they count as in use. */
const VOLUMES_PATH = "/.swarmd";

export interface ProjectFilesDeps {
  readonly engine: DockerEngine;
  /** Absent if the Engine always has all images. */
  readonly images?: {
    readonly taker: Pick<ImageTaker, "take">;
    readonly files: Pick<FileImages, "find">;
  };
  readonly clock: Clock;
  readonly logger: Logger;
}

interface DifferingVolume {
  readonly mount: Mount;
  readonly dir: string;
  readonly files: Filling;
  /** What a fill with these files would change. */
  readonly changes: readonly string[];
}

/** Gives tasks the files of their compose project. */
export class ProjectFiles implements TaskProjectFiles {
  readonly #deps: ProjectFilesDeps;
  readonly #reader: ImageReader;
  readonly #unpacked: UnpackedImages;
  readonly #copies: RunCopies;
  /** Serializes the work on each volume. */
  readonly #volumes = new Turns();
  /** Serializes the calls of `finish` for each task. */
  readonly #endings = new Turns();
  readonly answers: Answerers<"path-volume" | "recent-writes">;

  constructor(options: { readonly dir: string }, deps: ProjectFilesDeps) {
    this.#deps = deps;
    this.#reader = new ImageReader(deps.engine, deps);
    const reader = deps.images ? layerReader(deps.images.files, this.#reader) : this.#reader;
    this.#unpacked = new UnpackedImages(options.dir, reader, (...args) => this.#fetch(...args));
    this.#copies = new RunCopies(`${options.dir}-runs`);
    const reports = new VolumeReports(deps.engine, deps.clock);
    this.answers = {
      "path-volume": (question, signal) => reports.answer(question, signal),
      "recent-writes": (question, signal) => reports.recentWrites(question, signal),
    };
  }

  prepare(
    work: TaskWork,
    body: ContainerCreateBody,
    signal: AbortSignal,
  ): Promise<ContainerWithFiles> {
    return this.#prepare(work, body, signal).catch(explainFullDisk);
  }

  /** Replaces each mount of a project's path with mounts that show its files, and creates their volumes. */
  async #prepare(
    work: TaskWork,
    body: ContainerCreateBody,
    signal: AbortSignal,
  ): Promise<ContainerWithFiles> {
    if (!hasPaths(work)) return { body, notes: [] };
    const mounts: Mount[] = [];
    // By data directory: the extra mounts below `VOLUMES_PATH`.
    const hidden = new Map<string, Mount>();
    const notes = new Set<string>();
    for (const mount of body.HostConfig.Mounts ?? []) {
      const image = imageOf(work, mount);
      if (image === null) {
        mounts.push(isPathVolume(mount) ? withoutFileLabels(mount) : mount);
        continue;
      }
      // A mount of the type `image` needs no volume: it shows the unpacked files, read-only.
      if (mount.Type === "image") {
        mounts.push(
          bind(await this.#readOnlyPath(image, body, signal), { ...mount, ReadOnly: true }),
        );
        continue;
      }
      const files = await this.#filesOf(image, work, body, mount, signal);
      const volume = withoutFileLabels(mount);
      const dir = await this.#createVolume(volume, signal);
      const parts = await this.#volumes.take(dir, async () => {
        await adoptVolume(dir, files);
        // Fill a seed now, even for a one-off task. Only its fill marks the volume as data: without that,
        // later deployments would replace its files.
        if (isSeed(files.labels)) await fillVolume(dir, files, this.#keeper(mount, signal), signal);
        // Claim the files first, because a one-off task's copy inherits the volume's current owners.
        if (isOneOff(work))
          await claimFiles(dir, files, mount, await this.#writerOf(work, body, mount, signal));
        const { differences, changes } = await previewFill(dir, files);
        if (differences !== null) notes.add(`volume ${mount.Source} ${differences}`);
        const differs = changes.some(path => isAtOrBelow(subpathOf(mount), path));
        if (differs && isOneOff(work))
          return this.#mountCopy(work, body, { mount: volume, dir, files, changes }, signal);
        if (!files.isFile) return [volume];
        await reserveMountedFile(dir);
        return [bind(mountedFileOf(dir), mount)];
      });
      mounts.push(...parts);
      // If the container reaches the volume only through bind mounts, the Engine would consider it unused,
      // and a prune could remove it. So it is also mounted as a volume, out of the way.
      if (parts.some(({ Type }) => Type === "volume")) continue;
      const Target = `${VOLUMES_PATH}/${mount.Source}`;
      hidden.set(dir, { ...volume, VolumeOptions: { NoCopy: true }, Target, ReadOnly: true });
    }
    const HostConfig = { ...body.HostConfig, Mounts: [...mounts, ...hidden.values()] };
    return { body: { ...body, HostConfig }, notes: [...notes] };
  }

  /** Creates a one-off task's copy of the volume, and returns the mounts that replace the volume's mount. */
  async #mountCopy(
    { assigned }: TaskWork,
    { HostConfig }: ContainerCreateBody,
    { mount, dir, files, changes }: DifferingVolume,
    signal: AbortSignal,
  ): Promise<readonly Mount[]> {
    const fill = (copy: string): Promise<void> => fillVolume(copy, files, null, signal);
    const { copy, databases } = await this.#copies.create(assigned.task.id, dir, fill);
    const { Version } = await this.#deps.engine.docker(signal).version();
    const hasSubpaths = hasFeature(Version, VOLUME_SUBPATH);
    const targets = (HostConfig.Mounts ?? []).map(({ Target = "" }) => Target);
    const subpath = files.isFile ? SINGLE_FILE : subpathOf(mount);
    const facts = { subpath, changes, databases: files.isFile ? [] : databases, hasSubpaths };
    return runMounts(mount, facts, { volume: dir, copy, targets });
  }

  /** Fetches a cluster image. A prune may have removed it, or its tag, since the container was created. */
  async #fetch(image: string, signal: AbortSignal): Promise<void> {
    if (isClusterImage(image)) await this.#deps.images?.taker.take(image, signal);
  }

  fill(work: TaskWork, signal: AbortSignal): Promise<void> {
    return this.#fill(work, signal).catch(explainFullDisk);
  }

  async #fill(work: TaskWork, signal: AbortSignal): Promise<void> {
    if (!hasPaths(work)) return;
    await this.#fetch(readService(work.assigned.spec).image, signal);
    // Only the mounts are needed. A companion (a task that runs beside another service's container) has the
    // same ones whatever that container is, so its id can be empty.
    const body = containerConfig({ mainContainerId: "", ...work }, []);
    for (const mount of body.HostConfig.Mounts ?? []) {
      const image = imageOf(work, mount);
      if (image === null) {
        if (isPathVolume(mount)) await this.#prepareData(work, body, mount, signal);
        continue;
      }
      if (mount.Type === "image") {
        // The files may have been removed since the container was created.
        await this.#readOnlyPath(image, body, signal);
        continue;
      }
      const files = await this.#filesOf(image, work, body, mount, signal);
      const dir = await this.#directoryOf(mount.Source ?? "", signal);
      await this.#volumes.take(dir, async () => {
        const hasCopy = isOneOff(work) && (await this.#copies.has(work.assigned.task.id, dir));
        // A one-off task never updates the project's files in the volume. If it has its own copy, `prepare`
        // has done all that it needs.
        if (!isOneOff(work)) await fillVolume(dir, files, this.#keeper(mount, signal), signal);
        if (hasCopy) return;
        if (files.isFile) await linkMountedFile(dir);
        const path = subpathOf(mount);
        const isFile = path !== "" && !files.isFile && files.tree.get(path)?.kind === "file";
        await Directory.use(dir, root => createSubpath(root, path, isFile ? files.owner : null));
        await claimFiles(dir, files, mount, await this.#writerOf(work, body, mount, signal));
      });
    }
  }

  copyToVolume(source: VolumeSource, signal: AbortSignal): Promise<void> {
    return this.#volumes.take(source.volume, () => this.#reader.copyToVolume(source, signal));
  }

  copyAssets(copy: AssetCopy, signal: AbortSignal): Promise<readonly string[]> {
    return copyAssets(copy, { ...this.#deps, reader: this.#reader }, signal);
  }

  /** Returns the callback with which a fill saves the files that it replaces, in a timestamped directory. */
  #keeper({ Source = "", VolumeOptions }: Mount, signal: AbortSignal): KeepFiles {
    // A fork's labels let the saved files be removed with it.
    const of = VolumeOptions?.Labels?.[FORK_LABEL];
    const Labels = of ? forkVolumeLabels({ id: stackOf(VolumeOptions?.Labels), of }) : {};
    const saved = { Source: replacedVolumeOf(Source), VolumeOptions: { Labels } };
    return async (from, paths) => {
      const dir = await this.#createVolume(saved, signal);
      const time = new Date(this.#deps.clock.nowMs()).toISOString().replaceAll(/:|\.\d+/g, "");
      const folder = basename(await mkdtemp(join(dir, `${time}-`)));
      await Directory.use(dir, to => copyFiles({ from, to, folder }, paths, signal));
    };
  }

  /** Creates the mounted path in a volume that holds data, and gives it its owner and mode. */
  async #prepareData(
    work: TaskWork,
    body: ContainerCreateBody,
    mount: Mount,
    signal: AbortSignal,
  ): Promise<void> {
    const volume = await inspectVolume(this.#deps.engine, mount.Source ?? "", signal);
    if (volume === null || whyNotPlainFolder(volume) !== null) return;
    const dir = await dataFolderOf(volume);
    const path = subpathOf(mount);
    const labels = mount.VolumeOptions?.Labels ?? {};
    const access = accessOf(traitsOf(labels, 1)[0]?.access);
    const prepare = async (root: Directory): Promise<void> => {
      await hideManifest(root);
      await createSubpath(root, path, labels[KIND_LABEL] === "file" ? ROOT_OWNER : null);
      if (!isOneOff(work)) await rememberData(root, path);
      const owners = await storedOwners(root);
      await root.below(path, inner => grantAccess(inner, access, owners));
      const writer = await this.#writerOf(work, body, mount, signal);
      if (writer !== null) await claimPath(root, path, writer, access);
    };
    await this.#volumes
      .take(dir, () => Directory.use(dir, prepare))
      .catch((error: unknown) => {
        if (!isOutOfReach(error, dir)) throw error;
      });
  }

  finish(taskId: string): Promise<void> {
    return this.#endings.take(taskId, () =>
      this.#copies.finish(taskId, (dir, work) => this.#volumes.take(dir, work)),
    );
  }

  /** Where the files of a read-only mount are on this host. */
  async #readOnlyPath(
    image: string,
    { Image, User = "" }: ContainerCreateBody,
    signal: AbortSignal,
  ): Promise<string> {
    return this.#unpacked.pathOf(image, await this.#reader.ownerOf(Image, User, signal), signal);
  }

  /** The files that the mount's volume gets from `image`. */
  async #filesOf(
    image: string,
    work: TaskWork,
    { Image, User = "" }: ContainerCreateBody,
    mount: Mount,
    signal: AbortSignal,
  ): Promise<Filling> {
    const owner = await this.#reader.ownerOf(Image, User, signal);
    const labels = mount.VolumeOptions?.Labels ?? {};
    const { isRollback } = work.assigned.task;
    const files = { ...(await this.#unpacked.filesOf(image, signal)), owner, labels, isRollback };
    if (!mount.ReadOnly || owner.uid === 0) return files;
    // A container that only reads need not own the files, unless some are not world-readable. So they stay
    // root's, and a service that writes them can still claim them.
    const entries = [files, ...files.tree.values()];
    return entries.some(({ mode }) => (mode & constants.S_IROTH) === 0)
      ? files
      : { ...files, owner: ROOT_OWNER };
  }

  /** The user who writes to the mount. Null if the mount is read-only. */
  async #writerOf(
    work: TaskWork,
    { Image, User = "" }: ContainerCreateBody,
    { ReadOnly, VolumeOptions }: Mount,
    signal: AbortSignal,
  ): Promise<Writer | null> {
    if (ReadOnly) return null;
    const owner = await this.#reader.ownerOf(Image, User, signal);
    const { name, container } = readService(work.assigned.spec);
    // Root can write to others' files, unless the capability DAC_OVERRIDE is dropped.
    const namesOverride = (capabilities: readonly string[] = []): boolean =>
      capabilities.some(capability => /^(ALL|(CAP_)?DAC_OVERRIDE)$/i.test(capability));
    const isPrivileged =
      owner.uid === 0 &&
      (namesOverride(container.CapabilityAdd) || !namesOverride(container.CapabilityDrop));
    if (isOneOff(work)) return { ...owner, isPrivileged, service: null, outranks: [] };
    return {
      ...owner,
      isPrivileged,
      service: name,
      outranks: splitRank(VolumeOptions?.Labels).outranks,
    };
  }

  /** Creates the volume if it is missing, and returns its data directory. */
  async #createVolume(
    { Source: Name = "", VolumeOptions }: Mount,
    signal: AbortSignal,
  ): Promise<string> {
    const { engine } = this.#deps;
    const { Labels = {}, DriverConfig: { Name: Driver = "", Options: DriverOpts = {} } = {} } =
      VolumeOptions ?? {};
    if ((await inspectVolume(engine, Name, signal)) === null) {
      await engine.docker(signal).createVolume({ Name, Labels, Driver, DriverOpts });
    }
    return this.#directoryOf(Name, signal);
  }

  async #directoryOf(name: string, signal: AbortSignal): Promise<string> {
    const volume = await inspectVolume(this.#deps.engine, name, signal);
    const blocker = volume === null ? "it was removed" : whyNotPlainFolder(volume);
    if (volume !== null && blocker === null) return dataFolderOf(volume);
    const text = `volume ${name} cannot get the project's files: ${blocker}`;
    throw new SwarmError("failed_precondition", text);
  }

  /** Removes leftover reader containers, and the unpacked files of images that this node has dropped. */
  async sweep(signal: AbortSignal): Promise<void> {
    await this.#reader.removeLeftovers(signal);
    if (!(await this.#unpacked.exists())) return;
    await this.#unpacked.sweep(async path => {
      const containers = await this.#deps.engine.docker(signal).listContainers({ all: true });
      return containers.some(({ Mounts }) => Mounts.some(({ Source }) => Source === path));
    }, signal);
  }

  /**
   * Moves the manifests of running containers' volumes next to the data, where containers do not see them.
   * A manifest is still among the data if the volume was moved or restored for a container that mounts it
   * by name. STORED(0.5): that release wrote all manifests there.
   */
  async hideManifests(signal: AbortSignal): Promise<void> {
    const { engine, logger } = this.#deps;
    const containers = await engine.docker(signal).listContainers();
    const names = containers
      .filter(container => !isVolumeHold(container))
      .flatMap(({ Mounts }) => Mounts.flatMap(({ Name }) => Name ?? []));
    for (const name of new Set(names.filter(candidate => PATH_VOLUME.test(candidate)))) {
      try {
        const volume = await inspectVolume(engine, name, signal);
        if (volume === null || whyNotPlainFolder(volume) !== null) continue;
        const dir = await dataFolderOf(volume);
        await this.#volumes.take(dir, () => Directory.use(dir, hideManifest));
      } catch (error) {
        signal.throwIfAborted();
        logger.warn("cannot look for a manifest in a volume", {
          volume: name,
          error: errorMessage(error),
        });
      }
    }
  }

  /** Sweeps until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    const postpone = (error: unknown): void => {
      signal.throwIfAborted();
      logger.info("unused project files are removed later", { error: errorMessage(error) });
    };
    for (;;) {
      await this.hideManifests(signal).catch(postpone);
      await sleep(clock, SWEEP_MS, signal);
      await this.sweep(signal).catch(postpone);
    }
  }
}

async function claimFiles(
  dir: string,
  files: Filling,
  mount: Mount,
  writer: Writer | null,
): Promise<void> {
  if (writer === null) return;
  const access = accessIn(files, subpathOf(mount));
  const path = files.isFile ? SINGLE_FILE : subpathOf(mount);
  await Directory.use(dir, root => claimPath(root, path, writer, access));
}

function explainFullDisk(error: unknown): never {
  if (errnoOf(error) !== "ENOSPC") throw error;
  const text = "the node's disk has no space for the project's files: free some, and try again";
  throw new SwarmError("failed_precondition", text);
}

function imagesIn({ assigned }: TaskWork): readonly string[] {
  return readService(assigned.spec).mounts.flatMap(mount => filesOf(mount) ?? []);
}

/** The image with the mount's files. Null if it gets no files of the project. */
function imageOf(work: TaskWork, mount: Mount): string | null {
  const image = filesOf(mount);
  // Ignore an image name that comes from a template: the managers have not checked access to it.
  return image !== null && imagesIn(work).includes(image) ? image : null;
}

function isPathVolume({ Type, VolumeOptions }: Mount): boolean {
  return Type === "volume" && VolumeOptions?.Labels?.[PATH_LABEL] !== undefined;
}

function hasPaths(work: TaskWork): boolean {
  return imagesIn(work).length > 0 || readService(work.assigned.spec).mounts.some(isPathVolume);
}

function isOneOff({ assigned }: TaskWork): boolean {
  return readService(assigned.spec).oneOff !== null;
}

function subpathOf({ VolumeOptions }: Mount): string {
  return VolumeOptions?.Subpath ?? "";
}

/** The mount without its labels about files. A volume's labels never change, so these would go stale. */
function withoutFileLabels(mount: Mount): Mount {
  const labels = Object.entries(mount.VolumeOptions?.Labels ?? {}).filter(
    ([key]) => key === PATH_LABEL || !key.startsWith(FILES_LABEL),
  );
  const own = { Labels: Object.fromEntries(labels), ...(filesOf(mount) && { NoCopy: true }) };
  return { ...mount, VolumeOptions: { ...mount.VolumeOptions, ...own } };
}
