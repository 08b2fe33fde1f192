import { type Clock, sleep } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { inspectVolume, obstacleOf } from "../../engine/volumes.ts";
import type { Mount } from "../../model/api/service-spec.ts";
import { FILES_LABEL, filesOf } from "../../model/service/options/project-files.ts";
import { readService } from "../../model/service/read-service.ts";
import { type ContainerCreateBody, containerConfig } from "../core/container-config.ts";
import type { TaskWork } from "../core/task-work.ts";
import { ImageReader } from "./image-reader.ts";
import { Turns } from "./turns.ts";
import { type Unpacked, UnpackedImages } from "./unpacked-images.ts";
import {
  fillVolume,
  linkMountedFile,
  mountedFileOf,
  previewFill,
  reserveMountedFile,
} from "./volume-fill.ts";

const SWEEP_MS = 5 * 60_000;
/** Where a container has the volumes of its single files, so that the Engine knows that they are in use. */
const VOLUMES_PATH = "/.swarmd";

export interface ProjectFilesDeps {
  readonly engine: Pick<DockerEngine, "docker" | "stream">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface ContainerWithFiles {
  readonly body: ContainerCreateBody;
  /** Where volumes keep other files than the project has. */
  readonly notes: readonly string[];
}

/** Gives tasks the files of their compose project. The images with the files are on this node by then. */
export class ProjectFiles {
  readonly #deps: ProjectFilesDeps;
  readonly #reader: ImageReader;
  readonly #unpacked: UnpackedImages;
  readonly #volumes = new Turns();

  constructor(options: { readonly dir: string }, deps: ProjectFilesDeps) {
    this.#deps = deps;
    this.#reader = new ImageReader(deps.engine);
    this.#unpacked = new UnpackedImages(options.dir, this.#reader);
  }

  /** Replaces the mounts of project files with some that every Engine knows, and creates their volumes. */
  async prepare(
    work: TaskWork,
    body: ContainerCreateBody,
    signal: AbortSignal,
  ): Promise<ContainerWithFiles> {
    if (imagesIn(work).length === 0) return { body, notes: [] };
    const mounts: Mount[] = [];
    const hidden = new Map<string, Mount>();
    const notes = new Set<string>();
    for (const mount of body.HostConfig.Mounts ?? []) {
      const files = await this.#filesOf(work, body, mount, signal);
      if (files === null || mount.Type === "image") {
        mounts.push(files === null ? mount : bind(files.path, { ...mount, ReadOnly: true }));
        continue;
      }
      const volume = plainVolume(mount);
      const dir = await this.#createVolume(volume, signal);
      const differences = await this.#volumes.take(dir, () => previewFill(dir, files));
      if (differences !== "") notes.add(`volume ${mount.Source} ${differences}`);
      mounts.push(files.isFile ? bind(mountedFileOf(dir), mount) : volume);
      if (!files.isFile) continue;
      await reserveMountedFile(dir);
      hidden.set(dir, { ...volume, Target: `${VOLUMES_PATH}/${mount.Source}`, ReadOnly: true });
    }
    const HostConfig = { ...body.HostConfig, Mounts: [...mounts, ...hidden.values()] };
    return { body: { ...body, HostConfig }, notes: [...notes] };
  }

  /** Fills the task's volumes. This waits until its start, when the task before it has stopped. */
  async fill(work: TaskWork, signal: AbortSignal): Promise<void> {
    if (imagesIn(work).length === 0) return;
    // The container of a companion's main task does not matter for its mounts.
    const body = containerConfig({ mainContainerId: "", ...work }, []);
    for (const mount of body.HostConfig.Mounts ?? []) {
      const files = mount.Type === "volume" ? await this.#filesOf(work, body, mount, signal) : null;
      if (files === null) continue;
      const dir = await this.#directoryOf(mount.Source ?? "", signal);
      await this.#volumes.take(dir, async () => {
        await fillVolume(dir, files);
        if (files.isFile) await linkMountedFile(dir);
      });
    }
  }

  async #filesOf(
    work: TaskWork,
    { Image, User = "" }: ContainerCreateBody,
    mount: Mount,
    signal: AbortSignal,
  ): Promise<Unpacked | null> {
    const image = filesOf(mount);
    // The managers have not checked the rights to an image that a template names.
    if (image === null || !imagesIn(work).includes(image)) return null;
    return this.#unpacked.get(image, await this.#reader.ownerOf(Image, User, signal), signal);
  }

  /** Returns the volume's directory. One that exists stays as it is. */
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
    const obstacle = volume === null ? "it was removed" : obstacleOf(volume);
    if (volume !== null && obstacle === "") return volume.Mountpoint;
    const text = `volume ${name} cannot get the project's files: ${obstacle}`;
    throw new SwarmError("failed_precondition", text);
  }

  /** Removes the files of images that this node has released. */
  async sweep(signal: AbortSignal): Promise<void> {
    if (!(await this.#unpacked.exists())) return;
    await this.#reader.removeLeftovers(signal);
    await this.#unpacked.sweep(async path => {
      const containers = await this.#deps.engine.docker(signal).listContainers({ all: true });
      return containers.some(({ Mounts }) => Mounts.some(({ Source }) => Source === path));
    }, signal);
  }

  /** Sweeps until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#deps;
    for (;;) {
      await sleep(clock, SWEEP_MS, signal);
      try {
        await this.sweep(signal);
      } catch (error) {
        signal.throwIfAborted();
        logger.info("unused project files are removed later", { error: errorMessage(error) });
      }
    }
  }
}

function imagesIn({ assigned }: TaskWork): readonly string[] {
  return readService(assigned.spec).mounts.flatMap(mount => filesOf(mount) ?? []);
}

function bind(Source: string, { Target = "", ReadOnly = false }: Mount): Mount {
  return { Type: "bind", Source, Target, ReadOnly };
}

/** The label would soon be outdated: those of a volume never change. */
function plainVolume(mount: Mount): Mount {
  const { [FILES_LABEL]: _image, ...Labels } = mount.VolumeOptions?.Labels ?? {};
  return { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels, NoCopy: true } };
}
