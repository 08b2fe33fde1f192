import type Docker from "dockerode";
import type { Clock } from "../../base/clock.ts";
import { errorMessage, isSwarmError, orNull, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { MS_PER_S } from "../../base/units.ts";
import { createContainer } from "../../engine/create-container.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { execFailure } from "../../engine/exec.ts";
import type { ImagePuller } from "../../images/puller.ts";
import type { Question } from "../../model/node/questions.ts";
import type { InitDirectory } from "../../model/service/database-servers.ts";
import {
  engineFeatures,
  hasFeature,
  missingFeatureText,
} from "../../model/service/engine-features.ts";
import { isEngineVolumeName } from "../../model/service/image-volumes.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isNeverPulled } from "../../model/service/never-pulled.ts";
import type { CheckTarget } from "../../model/service/options/checks.ts";
import { nameOnNode, withoutClusterDigests } from "../../model/service/options/cluster-image.ts";
import { hostRequirements } from "../../model/service/options/container-options.ts";
import type { Hook } from "../../model/service/options/hooks.ts";
import { readService } from "../../model/service/read-service.ts";
import { taskName } from "../../model/service/task-context.ts";
import { DEFAULT_LOG_LIMIT_BYTES } from "../../model/state/disk.ts";
import type { NodeDescription, Task } from "../../model/state/rows.ts";
import type { SiteAnswer, SiteCheck } from "../../model/state/site-check.ts";
import { isEngineFault } from "../container-damage.ts";
import { whyNotAdoptable } from "../core/adoption-check.ts";
import {
  CLUSTER_LABEL,
  type ContainerCreateBody,
  containerConfig,
  type FileMount,
  SERVICE_NAME_LABEL,
  TASK_LABEL,
} from "../core/container-config.ts";
import {
  ABSENT_CONTAINER,
  type ContainerView,
  type FoundContainer,
} from "../core/container-view.ts";
import { HOSTS_FILE, hostsFile } from "../core/hosts-file.ts";
import type { LogRecords } from "../core/log-frames.ts";
import { dropsDnsOnInternal, RESOLVER_FILE, resolverFile } from "../core/resolver-file.ts";
import type { Stranger } from "../core/rivals.ts";
import type { TaskFile, TaskWork } from "../core/task-work.ts";
import { goneNote, volumeMissing, volumeNote } from "../core/volume-check.ts";
import type {
  ContainerEvent,
  ContainerRef,
  CreatedContainer,
  EngineRun,
  Executor,
  ExecutorEvent,
  LogReadOptions,
  SiteTarget,
} from "../executor.ts";
import type { KeptLogs, ReadTail } from "../logs/kept-logs.ts";
import type { PreparedNetworks, TaskNetworks } from "../networks.ts";
import {
  belongsTo,
  containerView,
  type EventAnswer,
  endedTask,
  engineDataDirs,
  epochMs,
  foundContainer,
  type InspectAnswer,
  type NetworkAnswer,
  nodeDescription,
  separatesFiles,
  type VolumeAnswer,
} from "./answers.ts";
import { createBindSources, refuseSockets } from "./bind-sources.ts";
import { readContainerLogs } from "./container-logs.ts";
import {
  connectNetworks,
  reconnectNetworks,
  withFirstNetworkByName,
} from "./container-networks.ts";
import { checkContainer } from "./container-question.ts";
import { copyConfigs } from "./copied-configs.ts";
import { hasDatabase } from "./database-files.ts";
import { addEarlierAssets, type EarlierAssetsDeps, fetchEarlierImages } from "./earlier-assets.ts";
import { EngineInfo } from "./engine-info.ts";
import { passesHealthCheck } from "./health-check.ts";
import { networksInUse } from "./host-networks.ts";
import { HostRequirements } from "./host-requirements.ts";
import { LogLimits } from "./log-limits.ts";
import { hasEnded, listeningPorts, sharesNetwork } from "./processes.ts";
import type { ContainerWithFiles, TaskProjectFiles } from "./project-files.ts";
import { requestSite } from "./site-request.ts";
import { examine, volumeWriters } from "./strangers.ts";
import type { TaskFileStore } from "./task-files.ts";
import { VolumeDrivers } from "./volume-drivers.ts";

/** Time-outs of the Engine calls that do not use the default. */
/** Until the stream of events begins. */
const EVENTS_TIMEOUT_MS = 20_000;
/** The Engine asks plugins for their volumes. */
const VOLUMES_TIMEOUT_MS = 3_000;
const INSPECT_TIMEOUT_MS = 20_000;
const CREATE_TIMEOUT_MS = 60_000;
const START_TIMEOUT_MS = 120_000;
const REMOVE_TIMEOUT_MS = 60_000;
/** Added to the stop grace period. */
const STOP_TIMEOUT_MS = 30_000;

/** Events after which the container is inspected again. */
const WATCHED_EVENTS = [
  "kill",
  "stop",
  "start",
  "die",
  "oom",
  "destroy",
  "health_status",
  "disconnect",
  "pause",
  "unpause",
];
/** The default signal of `docker kill`. `docker stop` and `restart` begin with another one. */
const SIGKILL = "9";

export interface DockerExecutorOptions {
  readonly clusterId: string;
}

/**
 * Wraps the create and start steps of a task whose volumes have a standby, a copy on another node that can
 * take over. `names` are those volumes.
 */
export interface TaskStandbys {
  /** May remove the container, and create it again. */
  create(
    names: readonly string[],
    steps: { create(): Promise<CreatedContainer>; remove(containerId: string): Promise<void> },
    signal: AbortSignal,
  ): Promise<CreatedContainer>;
  start(names: readonly string[], start: () => Promise<void>, signal: AbortSignal): Promise<void>;
}

export interface DockerExecutorDeps {
  readonly engine: DockerEngine;
  /** Absent: the executor creates its own instance. */
  readonly info?: EngineInfo;
  readonly files: TaskFileStore;
  /** Absent: no task mounts files of a project. */
  readonly projectFiles?: TaskProjectFiles;
  /** Absent: no volume has a standby. */
  readonly standbys?: TaskStandbys;
  readonly networks: TaskNetworks;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly images: Pick<ImagePuller, "pull" | "fetchSpare" | "onlyCopyOf">;
  /** Absent: logs are lost when their containers are removed. */
  readonly keptLogs?: Pick<KeptLogs, "keep">;
  /** Sends the node's description to the managers. Absent: nothing is sent. */
  readonly describeNow?: () => Promise<void>;
  readonly onOomKill?: (serviceName: string) => void;
}

interface NewContainer {
  readonly body: ContainerCreateBody;
  readonly prepared: PreparedNetworks;
}

const NO_NETWORKS: PreparedNetworks = { endpoints: [], nameservers: [] };

/**
 * Runs tasks as containers of the local Docker Engine.
 *
 * A task may "adopt" the stopped container of its predecessor instead of creating one. The labels and files
 * of that container keep the id of its "creator", the first task. "Project files" are the files of a
 * compose project that the task mounts. "Notes" are warnings for the task's status.
 */
export class DockerExecutor implements Executor {
  readonly #clusterId: string;
  readonly #engine: DockerEngine;
  readonly #info: EngineInfo;
  readonly #files: TaskFileStore;
  readonly #projectFiles: DockerExecutorDeps["projectFiles"];
  readonly #standbys: TaskStandbys | undefined;
  readonly #networks: TaskNetworks;
  readonly #requirements: HostRequirements;
  readonly #clock: Clock;
  readonly #images: DockerExecutorDeps["images"];
  readonly #assetDeps: EarlierAssetsDeps;
  readonly #logLimits: LogLimits;
  readonly #keptLogs: DockerExecutorDeps["keptLogs"];
  readonly #onOomKill: DockerExecutorDeps["onOomKill"];
  #dataPaths: readonly string[] = [];
  readonly #volumeDrivers = new VolumeDrivers();
  /**
   * Containers that this process has created and fully connected, but not yet started, with their
   * networks.
   */
  readonly #fullyConnected = new Map<string, PreparedNetworks>();
  /**
   * Whether containers can use all files that swarmd writes. SELinux, user namespaces or a rootless Engine
   * may prevent that, and then containers keep the Engine's /etc/hosts and usually its resolv.conf.
   */
  #sharesFiles = false;
  /** Whether `watch` was called before. On the first call, the cached Engine version is still valid. */
  #hasWatched = false;

  constructor(options: DockerExecutorOptions, deps: DockerExecutorDeps) {
    this.#clusterId = options.clusterId;
    this.#engine = deps.engine;
    this.#info = deps.info ?? new EngineInfo(deps);
    this.#files = deps.files;
    this.#projectFiles = deps.projectFiles;
    this.#standbys = deps.standbys;
    this.#networks = deps.networks;
    this.#requirements = new HostRequirements(deps.describeNow ?? (() => Promise.resolve()));
    this.#clock = deps.clock;
    this.#images = deps.images;
    this.#assetDeps = deps;
    this.#logLimits = new LogLimits(deps.engine);
    this.#keptLogs = deps.keptLogs;
    this.#onOomKill = deps.onOomKill;
  }

  /** Where the Engine keeps its data. Empty until it has been described. */
  get dataPaths(): readonly string[] {
    return this.#dataPaths;
  }

  async describe(signal: AbortSignal): Promise<NodeDescription> {
    const info = await this.#info.read(signal);
    this.#dataPaths = engineDataDirs(info);
    this.#sharesFiles = !separatesFiles(info);
    this.#requirements.setRuntimes(Object.keys(info.Runtimes ?? {}));
    const drivers = await this.#volumeDrivers.read(info, () =>
      this.#engine.docker(signal, VOLUMES_TIMEOUT_MS).listVolumes(),
    );
    return {
      ...nodeDescription(info),
      networks: await networksInUse(info),
      ...(drivers.length > 0 && { globalVolumeDrivers: drivers }),
    };
  }

  missing(): Promise<readonly string[]> {
    return this.#requirements.missing();
  }

  async findMissing({
    names,
  }: Question<"requirements">): Promise<{ readonly missing: readonly string[] }> {
    return { missing: await this.#requirements.findMissing(names) };
  }

  async list(signal: AbortSignal): Promise<readonly FoundContainer[]> {
    const filters = { label: [`${CLUSTER_LABEL}=${this.#clusterId}`] };
    const items = await this.#engine.docker(signal).listContainers({ all: true, filters });
    return items.map(foundContainer).filter(found => found !== null);
  }

  volumeWriters(names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    return volumeWriters(this.#engine.docker(signal, INSPECT_TIMEOUT_MS), names);
  }

  examine(containerId: string, signal: AbortSignal): Promise<Stranger | null> {
    return examine(this.#engine.docker(signal, INSPECT_TIMEOUT_MS), containerId);
  }

  async inspect(ref: ContainerRef, signal: AbortSignal): Promise<ContainerView> {
    const answer = await this.#inspect(ref.containerId || ref.name, signal);
    const owner = { clusterId: this.#clusterId, taskId: ref.taskId };
    if (answer === null || !belongsTo(answer.Config.Labels, owner)) return ABSENT_CONTAINER;
    const view = containerView(answer);
    // The task may have changed its project files. Write them back to their volumes before its end is
    // reported, because whoever waits for the end expects them there.
    if (view.phase === "exited") await this.#projectFiles?.finish(ref.taskId);
    return view;
  }

  async #inspect(idOrName: string, signal: AbortSignal): Promise<InspectAnswer | null> {
    return orNull(this.#container(idOrName, signal, INSPECT_TIMEOUT_MS).inspect());
  }

  #container(idOrName: string, signal: AbortSignal, limitMs?: number): Docker.Container {
    return this.#engine.docker(signal, limitMs).getContainer(encodeURIComponent(idOrName));
  }

  async pull(work: TaskWork, signal: AbortSignal): Promise<void> {
    const service = readService(work.assigned.spec);
    const { registryAuth } = work;
    if (registryAuth === null) {
      throw new SwarmError(
        "unavailable",
        `the credentials for ${withoutClusterDigests(service.image)} have not arrived yet`,
      );
    }
    const images = new Set(
      imagesOf(service).filter(image => !isNeverPulled(work.assigned.spec, image)),
    );
    const pulls = [...images].map(name => this.#images.pull(name, registryAuth, signal));
    // `volumeSources` are images of other services whose files fill the task's new volumes. They are pulled
    // without this service's credentials. A manager has copies of private ones.
    const ofOthers = (work.assigned.task.volumeSources ?? [])
      .filter(({ image }) => !images.has(image) && image.includes("@"))
      .map(({ image }) => this.#images.pull(image, "", signal));
    // Wait for all pulls before throwing: after a failed pull the task continues, and needs the other
    // images.
    await Promise.allSettled([...pulls, ...ofOthers]);
    await fetchEarlierImages(work, this.#assetDeps, signal);
    // Only the task's own pulls can fail the call. Of several errors, that of the last image is thrown.
    await Promise.all(pulls.reverse());
  }

  /** Sets `imageCopy` if this node has only a manager's copy of the task's image. */
  async #withImageCopy(work: TaskWork, signal: AbortSignal): Promise<TaskWork> {
    const imageCopy = await this.#images.onlyCopyOf(readService(work.assigned.spec).image, signal);
    return imageCopy === null ? work : { ...work, imageCopy };
  }

  /** Refuses options that this Engine does not know. An old Engine would ignore them. */
  async #checkFeatures(work: TaskWork, signal: AbortSignal): Promise<void> {
    const features = engineFeatures(readService(work.assigned.spec));
    if (features.length === 0) return;
    const release = await this.#engine.release(signal);
    const missing = features.find(feature => !hasFeature(release, feature));
    if (missing === undefined) return;
    throw new SwarmError("invalid_argument", missingFeatureText(missing, "this node", release));
  }

  async #prepare({ assigned }: TaskWork, signal: AbortSignal): Promise<PreparedNetworks> {
    const hasNetworks = assigned.task.networks.length > 0;
    return hasNetworks ? this.#networks.prepare(assigned, signal) : NO_NETWORKS;
  }

  /**
   * Writes the task's files and returns their mounts. An adopted container keeps the paths of its
   * creator, and the paths contain each file's index in this list. So add new kinds of files at the
   * end.
   */
  async #writeFiles(
    work: TaskWork,
    prepared: PreparedNetworks,
    containerId: string | null,
    signal: AbortSignal,
  ): Promise<readonly FileMount[]> {
    const { id, adopts } = work.assigned.task;
    const creatorId = adopts?.containerId === containerId ? adopts.creatorId : id;
    return this.#files.write(creatorId, [
      ...work.files,
      ...(await this.#resolverFile(work, prepared, signal)),
      ...this.#hostsFile(work, prepared, containerId),
    ]);
  }

  #hostsFile(
    work: TaskWork,
    { hostHasIpv6 = false }: PreparedNetworks,
    containerId: string | null,
  ): readonly TaskFile[] {
    if (!this.#sharesFiles || mountsPath(work, HOSTS_FILE)) return [];
    const file = hostsFile(work, { containerId, hostHasIpv6 });
    return file === null ? [] : [file];
  }

  /**
   * The task's resolv.conf. Empty if the service mounts its own, or if containers may be unable to use
   * swarmd's files. Some Engines do not forward DNS queries on internal networks (`engineDropsDns`). There
   * the file is needed in any case.
   */
  async #resolverFile(
    work: TaskWork,
    { resolver, isInternal = false }: PreparedNetworks,
    signal: AbortSignal,
  ): Promise<readonly TaskFile[]> {
    const { container } = readService(work.assigned.spec);
    if (resolver === undefined || mountsPath(work, RESOLVER_FILE)) return [];
    const engineDropsDns = isInternal && dropsDnsOnInternal(await this.#engine.release(signal));
    if (!engineDropsDns && !this.#sharesFiles) return [];
    return [resolverFile(resolver, { engineDropsDns, isReadOnly: container.ReadOnly === true })];
  }

  create(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer> {
    const { id, standbyVolumes } = work.assigned.task;
    const create = (): Promise<CreatedContainer> => this.#createFor(work, signal);
    const remove = (containerId: string): Promise<void> => this.remove(containerId, id, signal);
    if (!standbyVolumes || this.#standbys === undefined) return create();
    return this.#standbys.create(standbyVolumes, { create, remove }, signal);
  }

  async #createFor(work: TaskWork, signal: AbortSignal): Promise<CreatedContainer> {
    const { task } = work.assigned;
    await this.#checkFeatures(work, signal);
    await this.#requirements.check(requirementsOf(work));
    const prepared = await this.#prepare(work, signal);
    try {
      const adoption = await this.#adopt(work, prepared, signal);
      const isAdopted = "id" in adoption;
      if (isAdopted) return adoption;
      const { body, notes } = await this.#configure(work, prepared, null, signal);
      const create = () => this.#createOrFind(taskName(task), task.id, { body, prepared }, signal);
      let created = await create();
      const assets = await addEarlierAssets(created.id, work, this.#assetDeps, signal);
      if (assets.isBroken && !created.existed) {
        // Browsers would cache half a script for good, and the copy may have filled the disk.
        await this.#remove(created.id, signal);
        created = await create();
      }
      const copyNotes = await this.#copyToVolumes(task, signal);
      if (!created.existed) this.#fullyConnected.set(created.id, prepared);
      return withNotes(created, [...adoption.notes, ...notes, ...assets.notes, ...copyNotes]);
    } catch (error) {
      if (isSwarmError(error, "unavailable")) throw error;
      await this.#files.remove(task.id);
      await this.#projectFiles?.finish(task.id);
      throw error;
    }
  }

  /** Returns the predecessor's container if the task can reuse it. Otherwise returns notes for the user. */
  async #adopt(
    work: TaskWork,
    prepared: PreparedNetworks,
    signal: AbortSignal,
  ): Promise<CreatedContainer | { readonly notes: readonly string[] }> {
    const { adopts } = work.assigned.task;
    if (adopts === undefined) return { notes: [] };
    const kept = await this.#inspect(adopts.containerId, signal);
    const owner = { clusterId: this.#clusterId, taskId: adopts.creatorId };
    // `docker container prune` may have removed the stopped container.
    if (kept === null || !belongsTo(kept.Config.Labels, owner)) return { notes: [] };
    const { id, phase, finishedAtMs } = containerView(kept);
    if (phase === "removing") return { notes: [] };
    const { body, notes } = await this.#configure(work, prepared, id, signal);
    const why = whyNotAdoptable(kept.HostConfig ?? {}, body, prepared);
    if (why === null) return withNotes({ id, existed: true, finishedAtMs }, notes);
    await this.#files.remove(adopts.creatorId);
    return { notes: [`it has a new container, because ${why}`] };
  }

  /** Writes the files of a container, and returns its configuration. `containerId` is null for a new one. */
  async #configure(
    work: TaskWork,
    prepared: PreparedNetworks,
    containerId: string | null,
    signal: AbortSignal,
  ): Promise<ContainerWithFiles> {
    const { task, logLimitBytes = DEFAULT_LOG_LIMIT_BYTES } = work.assigned;
    const written = await this.#writeFiles(work, prepared, containerId, signal);
    const isCopied = ({ target }: FileMount): boolean =>
      work.files.some(file => file.isCopied && file.target === target);
    // STORED(0.7): its containers mount all configs, and must still pass the check for adoption.
    const mounts = containerId === null ? written.filter(mount => !isCopied(mount)) : written;
    const networks = readService(work.assigned.spec).keepsContainer
      ? await withFirstNetworkByName(this.#engine.docker(signal), prepared)
      : prepared;
    const config = containerConfig(await this.#withImageCopy(work, signal), mounts, networks);
    // An adopted container has its limit, and the first look at the Engine's own creates a container.
    const asked =
      containerId === null ? await this.#logLimits.apply(config, logLimitBytes) : config;
    await createBindSources(this.#engine, asked, signal);
    const service = readService(work.assigned.spec);
    if (service.forkOf !== null) await refuseSockets(service.mounts);
    const volumeNotes = await this.#volumeNotes(asked, task, signal);
    // `prepare` creates missing volumes. So it runs after `#volumeNotes`, which would not notice a lost
    // one.
    const { body = asked, notes = [] } =
      (await this.#projectFiles?.prepare(work, asked, signal)) ?? {};
    return { body, notes: [...volumeNotes, ...notes] };
  }

  /** Fills volumes from images. Failures become notes: another service's image must not stop this task. */
  async #copyToVolumes({ volumeSources = [] }: Task, signal: AbortSignal): Promise<string[]> {
    const notes: string[] = [];
    for (const source of volumeSources) {
      try {
        const copy = await this.#images.onlyCopyOf(source.image, signal);
        await this.#projectFiles?.copyToVolume(
          { ...source, image: nameOnNode(copy ?? source.image) },
          signal,
        );
      } catch (error) {
        signal.throwIfAborted();
        // The Engine may still be copying.
        if (isSwarmError(error, "unavailable") || isSwarmError(error, "deadline_exceeded"))
          throw error;
        const { volume, image } = source;
        notes.push(
          `volume ${volume} lacks the files of ${withoutClusterDigests(image)}: ${errorMessage(error)}`,
        );
      }
    }
    return notes;
  }

  /**
   * Returns notes about volumes that differ from the service's options, and about `knownVolumes` that
   * are gone. Throws if one of `requiredVolumes` is missing: the task must not start without their data.
   */
  async #volumeNotes(
    { HostConfig }: ContainerCreateBody,
    { knownVolumes = [], requiredVolumes = [] }: Pick<Task, "knownVolumes" | "requiredVolumes">,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const notes: string[] = [];
    for (const { Type, Source = "", VolumeOptions } of HostConfig.Mounts ?? []) {
      const asked = VolumeOptions?.DriverConfig;
      const isKnown = knownVolumes.includes(Source) || requiredVolumes.includes(Source);
      if (Type !== "volume" || Source === "" || (asked === undefined && !isKnown)) continue;
      const docker = this.#engine.docker(signal, INSPECT_TIMEOUT_MS);
      const found: VolumeAnswer | null = await orNull(
        docker.getVolume(encodeURIComponent(Source)).inspect(),
      );
      if (found === null && requiredVolumes.includes(Source)) throw volumeMissing(Source);
      if (found === null && isKnown) notes.push(goneNote(Source));
      if (found === null || asked === undefined) continue;
      const here = { name: found.Driver, options: found.Options ?? {} };
      const note = volumeNote(
        Source,
        { name: asked.Name ?? "", options: asked.Options ?? {} },
        here,
      );
      if (note !== null) notes.push(note);
    }
    return notes;
  }

  /** Creates the container, or returns the one that an attempt before a crash has already created. */
  async #createOrFind(
    name: string,
    taskId: string,
    container: NewContainer,
    signal: AbortSignal,
  ): Promise<CreatedContainer> {
    try {
      return await this.#create(name, container, signal);
    } catch (error) {
      if (!isSwarmError(error, "already_exists")) throw error;
      const found = await this.#inspect(name, signal);
      const labels = found?.Config.Labels;
      if (found !== null && belongsTo(labels, { clusterId: this.#clusterId, taskId })) {
        return { id: found.Id, existed: true };
      }
      // The container belongs to somebody else, so it stays.
      if (found !== null && labels?.[CLUSTER_LABEL] !== this.#clusterId) throw error;
      // Another task of this cluster has left a container with this name.
      if (found !== null) await this.#remove(found.Id, signal);
      return this.#create(name, container, signal);
    }
  }

  async #create(
    name: string,
    { body, prepared }: NewContainer,
    signal: AbortSignal,
  ): Promise<CreatedContainer> {
    const docker = this.#engine.docker(signal, CREATE_TIMEOUT_MS);
    const Id = await createContainer(docker, name, body);
    // Engines with an API below 1.44 accept only one network when they create a container.
    await connectNetworks(docker, Id, prepared.endpoints.slice(1));
    return { id: Id, existed: false };
  }

  start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    const { standbyVolumes } = work.assigned.task;
    const start = (): Promise<void> => this.#start(containerId, work, signal);
    if (!standbyVolumes || this.#standbys === undefined) return start();
    return this.#standbys.start(standbyVolumes, start, signal);
  }

  async prepareStart(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    const prepared = this.#fullyConnected.get(containerId) ?? (await this.#prepare(work, signal));
    const isFullyConnected = this.#fullyConnected.delete(containerId);
    // Rewrite the files even for a new container: /etc/hosts needs its id, the default host name.
    await this.#writeFiles(work, prepared, containerId, signal);
    if (!isFullyConnected) {
      // The container has run before, or a crash of the Engine or swarmd may have interrupted its setup.
      const found = await this.#container(containerId, signal, INSPECT_TIMEOUT_MS).inspect();
      const docker = this.#engine.docker(signal, CREATE_TIMEOUT_MS);
      await reconnectNetworks(docker, found, prepared.endpoints);
      await this.#copyToVolumes(work.assigned.task, signal);
      await addEarlierAssets(containerId, work, this.#assetDeps, signal);
    }
  }

  async #start(containerId: string, work: TaskWork, signal: AbortSignal): Promise<void> {
    await this.prepareStart(containerId, work, signal);
    await this.#projectFiles?.fill(await this.#withImageCopy(work, signal), signal);
    if (readService(work.assigned.spec).ownsInlineFiles)
      await copyConfigs(this.#container(containerId, signal, START_TIMEOUT_MS), work.files);
    try {
      await this.#container(containerId, signal, START_TIMEOUT_MS).start();
    } catch (error) {
      await this.#requirements.learn(requirementsOf(work), error);
      throw error;
    }
  }

  ask(pid: number, target: CheckTarget, signal: AbortSignal): Promise<void> {
    return checkContainer(pid, target, this.#clock, signal);
  }

  async passesHealthCheck(containerId: string, signal: AbortSignal): Promise<boolean> {
    const container = await this.#inspect(containerId, signal);
    return container !== null && passesHealthCheck(this.#engine, this.#clock, container, signal);
  }

  runHook(containerId: string, hook: Hook, signal: AbortSignal): Promise<string | null> {
    const options = {
      ...hook,
      Cmd: [...hook.Cmd],
      Env: [...hook.Env],
      AttachStdout: true,
      AttachStderr: true,
    };
    const deps = { engine: this.#engine, engineSocket: this.#engine.socketPath };
    return execFailure(deps, containerId, options, signal);
  }

  requestSite(target: SiteTarget, check: SiteCheck, signal: AbortSignal): Promise<SiteAnswer> {
    return requestSite(
      this.#networks.namespacePath(target.networkId),
      target.address,
      check,
      signal,
    );
  }

  hasEnded(pid: number, containerId: string): Promise<boolean> {
    return hasEnded(pid, containerId);
  }

  listeningPorts(pid: number): Promise<readonly number[]> {
    return listeningPorts(pid, "tcp");
  }

  hasDatabase(directory: InitDirectory, signal: AbortSignal): Promise<boolean> {
    return hasDatabase(this.#engine, directory, signal);
  }

  sharesNetwork(pid: number, other: number): Promise<boolean> {
    return sharesNetwork(pid, other);
  }

  async stop(containerId: string, graceMs: number, signal: AbortSignal): Promise<void> {
    const container = this.#container(containerId, signal, graceMs + STOP_TIMEOUT_MS);
    await orNull(container.stop({ t: Math.ceil(graceMs / MS_PER_S) }));
  }

  async kill(containerId: string, signal: AbortSignal): Promise<void> {
    // Ignore a missing container, and a conflict (`already_exists`), which means that it has already
    // stopped.
    await orNull(orNull(this.#container(containerId, signal).kill()), "already_exists");
  }

  async rename(containerId: string, name: string, signal: AbortSignal): Promise<void> {
    await orNull(this.#container(containerId, signal).rename({ name }));
  }

  async remove(
    containerId: string,
    taskId: string,
    signal: AbortSignal,
    keepsVolumes = false,
  ): Promise<void> {
    // Remove the files first. After a crash in between, the container is still there and its
    // removal is repeated.
    await this.#files.remove(taskId);
    await this.#projectFiles?.finish(taskId);
    this.#fullyConnected.delete(containerId);
    if (containerId === "") return;
    let isUndamaged = true;
    try {
      await this.#keepLog(containerId, taskId, signal);
    } catch (error) {
      // A container is damaged if the Engine fails with an internal error to inspect it.
      if (!isEngineFault(error)) throw error;
      isUndamaged = false;
    }
    // Keep the anonymous volumes of a damaged container, because somebody may still want their data.
    await this.#remove(containerId, signal, isUndamaged && !keepsVolumes);
  }

  /**
   * Returns a function that removes an exited task's container, to free disk space. Null for any other
   * container, and for one with anonymous volumes, which may hold data.
   */
  earlyRemovalOf(item: Docker.ContainerInfo): ((signal: AbortSignal) => Promise<void>) | null {
    const found = item.Labels[CLUSTER_LABEL] === this.#clusterId ? foundContainer(item) : null;
    const hasData = item.Mounts.some(({ Name = "" }) => isEngineVolumeName(Name));
    if (found === null || found.hasOtherName || item.State !== "exited" || hasData) return null;
    return signal => this.remove(found.id, found.taskId, signal);
  }

  async #keepLog(containerId: string, taskId: string, signal: AbortSignal): Promise<void> {
    const answer = await this.#inspect(containerId, signal);
    if (answer === null || answer.State.Status === "created") return;
    const source = { containerId, tty: answer.Config.Tty };
    const all = { stdout: true, stderr: true, follow: false, sinceMs: 0 };
    const read: ReadTail = (tail, inner) =>
      readContainerLogs(this.#engine, source, { ...all, tail }, inner);
    await this.#keptLogs?.keep(endedTask(answer, taskId), read, signal);
  }

  removeFiles(isWanted: (taskId: string) => boolean): Promise<void> {
    return this.#files.retain(isWanted);
  }

  async #remove(containerId: string, signal: AbortSignal, withVolumes = true): Promise<void> {
    const container = this.#container(containerId, signal, REMOVE_TIMEOUT_MS);
    await orNull(container.remove({ v: withVolumes, force: true }));
  }

  async *watch(signal: AbortSignal): AsyncGenerator<ExecutorEvent, void> {
    // No filter for the cluster's label: events of networks have no labels.
    const filters = JSON.stringify({ type: ["container", "network"], event: WATCHED_EVENTS });
    // The last stream may have ended because the Engine was replaced.
    if (this.#hasWatched) {
      this.#engine.forgetVersion();
      this.#info.forget();
    }
    this.#hasWatched = true;
    const messages = await this.#engine.messages(
      docker => docker.getEvents({ filters }),
      signal,
      EVENTS_TIMEOUT_MS,
    );
    this.#requirements.engineStarted();
    yield { kind: "connected", engine: await this.#engineRun(signal) };
    for await (const message of messages) {
      const answer = message as EventAnswer;
      const event = containerEvent(answer, this.#clusterId);
      if (event === null) continue;
      if (answer.Action === "oom")
        this.#onOomKill?.(answer.Actor?.Attributes?.[SERVICE_NAME_LABEL] ?? "");
      yield event;
    }
    throw new SwarmError("unavailable", "the Docker Engine closed its stream of events");
  }

  async #engineRun(signal: AbortSignal): Promise<EngineRun> {
    const info = await this.#info.read(signal);
    this.#logLimits.engineStarted(info.LoggingDriver ?? "");
    // The Engine does not report its start time, but it recreates the default bridge network at each start.
    const bridge: NetworkAnswer | null = await orNull(
      this.#engine.docker(signal).getNetwork("bridge").inspect(),
    );
    return {
      startedAtMs: epochMs(bridge?.Created ?? ""),
      keepsContainers: info.LiveRestoreEnabled === true,
    };
  }

  async *logs(
    containerId: string,
    options: LogReadOptions,
    signal: AbortSignal,
  ): AsyncGenerator<LogRecords, void> {
    const answer = await this.#inspect(containerId, signal);
    if (answer === null) throw new SwarmError("not_found", `No such container: ${containerId}`);
    const source = { containerId, tty: answer.Config.Tty };
    yield* readContainerLogs(this.#engine, source, options, signal);
  }
}

function withNotes(created: CreatedContainer, notes: readonly string[]): CreatedContainer {
  const note = notes.filter(text => text !== "").join("; ");
  return note === "" ? created : { ...created, note };
}

/** Whether the service itself mounts something at this path. */
function mountsPath({ assigned, files }: TaskWork, path: string): boolean {
  const { mounts } = readService(assigned.spec);
  return (
    files.some(({ target }) => target === path) || mounts.some(({ Target }) => Target === path)
  );
}

function requirementsOf({ assigned }: TaskWork): readonly string[] {
  return hostRequirements(readService(assigned.spec).hostOptions);
}

/** Null if the event does not matter. */
function containerEvent(
  { Action: action, Actor: actor }: EventAnswer,
  clusterId: string,
): ContainerEvent | null {
  const attributes = actor?.Attributes ?? {};
  const { [TASK_LABEL]: taskId, signal, container = "" } = attributes;
  if (action === "disconnect") return { kind: "disconnected", containerId: container };
  if (attributes[CLUSTER_LABEL] !== clusterId) return null;
  if (taskId === undefined) return null;
  // A `kill` event with another signal may begin a `docker stop` or `restart`. One with SIGKILL can be
  // ignored, because `die` follows at once.
  if (action === "kill" && (signal ?? SIGKILL) === SIGKILL) return null;
  const containerId = actor?.ID ?? "";
  if (action === "kill") return { kind: "stopping", taskId, containerId };
  if (action === "stop") return { kind: "stopped", taskId, containerId };
  return { kind: action === "start" ? "started" : "changed", taskId, containerId };
}
