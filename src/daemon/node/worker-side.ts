import { hostname, uptime } from "node:os";
import { join } from "node:path";
import type { ServiceError } from "@grpc/grpc-js";
import type { AuditLog } from "../../api/audit/audit-log.ts";
import { TaskGroup, withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { isDiskFull, type SwarmError, toSwarmError } from "../../base/errors.ts";
import { RngIdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { VolumeHold } from "../../engine/volume-hold.ts";
import { BucketWork } from "../../features/backups/host/bucket-work.ts";
import { withEdge } from "../../features/edge/host/agent.ts";
import { EdgeProxy } from "../../features/edge/host/proxy.ts";
import { ProjectFiles } from "../../features/project-files/host/project-files.ts";
import { NodeStandbys } from "../../features/standby/host/node-standbys.ts";
import { hostSource, serviceFigures } from "../../features/status/history/load-sources.ts";
import { NodeHistory } from "../../features/status/history/node-history.ts";
import { HostVolumes, type HostVolumesDeps } from "../../features/volumes/host/host-volumes.ts";
import type { NodeImages } from "../../images/node-images.ts";
import { reachImage } from "../../images/rescue.ts";
import type { OverlayFacts } from "../../metrics/core/node-families.ts";
import type { SiteTraffic } from "../../model/node/edge-traffic.ts";
import type { Measured } from "../../model/node/figures.ts";
import type { AttachedNetwork } from "../../model/node/name-resolution.ts";
import type { FailedProbes } from "../../model/state/host-faults.ts";
import { clashAdvice, clashesOf, clashText } from "../../model/state/host-networks.ts";
import type { NodeRole } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import { type DataPath, NoDataPath } from "../../overlay/data-path.ts";
import type { EarlySocket } from "../../overlay/early-socket.ts";
import type { HostProbe } from "../../overlay/host-probe.ts";
import { Overlay } from "../../overlay/overlay.ts";
import { StandInLink } from "../../overlay/stand-in/link.ts";
import type { RpcClients } from "../../rpc/clients.ts";
import { DispatcherClient } from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import { fromGrpcError } from "../../rpc/status.ts";
import { TunnelDialer } from "../../rpc/tunnel/dialer.ts";
import type { HostCommands } from "../../system/host-commands.ts";
import { maxOpenFiles } from "../../system/open-files.ts";
import { Agent } from "../../worker/agent.ts";
import { HostMonitor } from "../../worker/conditions/monitor.ts";
import { withFailedProbes } from "../../worker/conditions/reporting.ts";
import { awaitedPorts } from "../../worker/core/start-up.ts";
import { ContainerReach } from "../../worker/docker/container-reach.ts";
import type { EngineInfo } from "../../worker/docker/engine-info.ts";
import { EngineNetworks } from "../../worker/docker/engine-networks.ts";
import { DockerExecutor } from "../../worker/docker/executor.ts";
import { ensureGatewayBridge } from "../../worker/docker/gateway-bridge.ts";
import { listensOn } from "../../worker/docker/processes.ts";
import { TaskFileStore } from "../../worker/docker/task-files.ts";
import { readTaskMetrics } from "../../worker/docker/task-metrics.ts";
import { readContainerUsage, readHostUsage } from "../../worker/docker/usage-readings.ts";
import { LevelLocalStore } from "../../worker/local-store.ts";
import { SESSION_LIMITS, SessionClient } from "../../worker/session/client.ts";
import { StatusOutbox } from "../../worker/session/status-outbox.ts";
import {
  type RunningContainer,
  UsageMeter,
  type UsageMeterDeps,
} from "../../worker/usage-meter.ts";
import { bucketCacheOf, workerDirOf } from "../disk/folders.ts";
import { ComposeLeftovers } from "./compose-leftovers.ts";
import { hostProbes } from "./host-probes.ts";
import { edgeDirOf, memoryFolder, overlayMemoryDir } from "./memory-folders.ts";
import { nodeAnswers } from "./node-answers.ts";
import { NodeDisk } from "./node-disk.ts";
import { type OwnAddresses, type OwnFacts, withSettings } from "./own-resources.ts";

export interface WorkerSideOptions extends OwnAddresses {
  readonly dataDir: string;
  /** Folder for secrets and configs of running tasks. */
  readonly runDir: string;
  readonly nodeId: string;
  readonly clusterId: string;
  /** host:port, for display. */
  readonly addr: string;
  /** This host's address for overlay networks. */
  readonly dataPathAddr: string;
  /** Addresses and networks, other than the nodes', that may send overlay packets. */
  readonly dataPathSources: readonly string[];
  /** Socket of the network plugin; empty without overlay networks. */
  readonly pluginSocket: string;
}

export interface WorkerSideDeps extends OwnFacts {
  readonly clients: RpcClients;
  /** Resolves when the cluster has a row for this node. Until then no manager would accept its session. */
  readonly known: Promise<void>;
  readonly managers: () => readonly string[];
  readonly onManagers: (addrs: readonly string[], role: NodeRole | null, renew: boolean) => void;
  readonly onRemoved: () => void;
  readonly images: NodeImages;
  readonly openTunnel: HostVolumesDeps["openTunnel"];
  readonly commands: HostCommands;
  readonly probe: HostProbe;
  readonly earlySocket: EarlySocket | null;
  readonly engine: DockerEngine;
  readonly engineInfo: EngineInfo;
  readonly requests: AuditLog;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
}

interface Parts {
  readonly store: LevelLocalStore;
  readonly dataPath: DataPath;
}

/**
 * The worker part, which every node has. It builds and connects all that runs on each host: the agent
 * that runs tasks, its session with the leader, the overlay networks (`dataPath`), the reverse proxy
 * (`edge`), volumes, standbys and the probes of the host's health.
 */
export class WorkerSide {
  readonly volumeHold: VolumeHold;
  readonly #agent: Agent;
  readonly #registered: Promise<void>;
  readonly #session: SessionClient;
  readonly #dataPath: DataPath;
  readonly #edge: EdgeProxy;
  readonly #containers: ContainerReach;
  readonly #tunnels: TunnelDialer;
  readonly #volumes: HostVolumes;
  readonly #standbys: NodeStandbys;
  readonly #projectFiles: ProjectFiles;
  readonly #leftovers: ComposeLeftovers;
  readonly #disk: NodeDisk;
  readonly #monitor: HostMonitor;
  readonly #history: NodeHistory;
  readonly #makeBridge: (signal: AbortSignal) => Promise<void>;

  private constructor(
    options: WorkerSideOptions,
    deps: WorkerSideDeps,
    { store, dataPath }: Parts,
  ) {
    const { engine, commands, clock, rng, logger } = deps;
    const { nodeId, clusterId } = options;
    this.#registered = deps.known;
    const outbox = new StatusOutbox();
    const files = taskFileStore(options.runDir, commands);
    this.#dataPath = dataPath;
    const dir = join(workerDirOf(options.dataDir), "project-files");
    this.#projectFiles = new ProjectFiles({ dir }, deps);
    const onChange = (): void => void this.#session.describeNow();
    this.#disk = new NodeDisk(options.dataDir, {
      ...deps,
      enginePaths: () => executor.dataPaths,
      removalOf: container =>
        isOfLiveTask(this.#agent, container.Id) ? null : executor.earlyRemovalOf(container),
      projectFiles: this.#projectFiles,
      onChange,
    });
    const { remover, keptLogs } = this.#disk;
    const runDir = join(options.runDir, "volumes");
    const standbys = new NodeStandbys(
      {
        runDir,
        gatesDir: join(workerDirOf(options.dataDir), "gates"),
        epochFile: join(workerDirOf(options.dataDir), "epoch"),
      },
      { ...deps, ids: new RngIdSource(rng), perform: (...job) => this.#volumes.perform(...job) },
    );
    this.#standbys = standbys;
    const executor: DockerExecutor = new DockerExecutor(
      { clusterId },
      {
        engine,
        info: deps.engineInfo,
        files,
        keptLogs,
        projectFiles: this.#projectFiles,
        standbys,
        networks: dataPath,
        clock,
        logger,
        images: deps.images.puller,
        describeNow: () => this.#session.describeNow(),
        onOomKill: service => this.#history.noteOomKill(service),
      },
    );
    const bootedAtMs = clock.nowMs() - uptime() * MS_PER_S;
    this.#agent = new Agent(
      { nodeId, clusterId, hostname: hostname(), bootedAtMs },
      { executor, store, reporter: outbox, networks: dataPath, clock, rng, logger, onChange },
    );
    // Create the Engine's gateway bridge only after the session with the leader is open. Opening the
    // session needs answers from the Engine, which is slow while it creates a bridge.
    this.#makeBridge = async signal => {
      await this.#session.whenOpen(signal).catch(() => undefined);
      await ensureGatewayBridge(engine, deps, signal);
    };
    const running = {
      clock,
      logger,
      containers: () => runningContainers(this.#agent, clock.nowMs()),
    };
    const readings: UsageMeterDeps = {
      ...running,
      readContainer: (container, signal) => readContainerUsage(engine, container, signal),
      readHost: readHostUsage,
    };
    this.#history = this.#newHistory(options, bootedAtMs, { ...readings, logger });
    const edgeFolder = memoryFolder(edgeDirOf(options.runDir), commands);
    this.#edge = new EdgeProxy(
      { dir: edgeFolder.dir, maxOpenFiles: maxOpenFiles() },
      {
        commands,
        clock,
        logger: logger.child({ part: "edge" }),
        ensureDir: () => edgeFolder.ensure(),
        onProblem: onChange,
        isConnected: () => this.isConnected,
        hasTasks: port => dataPath.hasTasksAt(port),
      },
    );
    const probes = hostProbes({
      ...deps,
      workerDir: workerDirOf(options.dataDir),
      enginePaths: () => executor.dataPaths,
      edge: this.#edge,
      dataPath,
    });
    this.#monitor = new HostMonitor({ probes, onChange, clock, logger });
    this.#leftovers = new ComposeLeftovers(workerDirOf(options.dataDir), {
      ...deps,
      tasks: () => this.#agent.tasks().map(({ assigned }) => assigned),
      onChange,
    });
    const withDisk = this.#disk.describing(this.#agent, standbys);
    const volumeHold = new VolumeHold({ ...deps, onChange });
    this.volumeHold = volumeHold;
    const facts = { ...deps, pruneFault: () => volumeHold.fault };
    const described = withSettings(this.#leftovers.describing(withDisk), facts, options);
    this.#containers = new ContainerReach({ clusterId }, { engine, files, logger });
    const cacheDir = bucketCacheOf(options.dataDir);
    const dirs = { runDir, ownDirs: [options.dataDir] };
    const bucket = new BucketWork(
      { ...dirs, cacheDir, engineSocket: engine.socketPath },
      { ...deps, pool: standbys },
    );
    this.#volumes = new HostVolumes(
      { ...dirs, nodeId },
      { ...deps, bucket, pool: standbys, volumeHold, copied: this.#leftovers.directories },
    );
    this.#tunnels = new TunnelDialer({
      dial: ({ addr, nodeId: manager }) => deps.clients.tunnel(addr, { nodeId: manager }),
      reach: (target, signal) => {
        if (target.kind === "volume") return this.#volumes.reach(target.job, signal);
        if (target.kind === "image") return reachImage(deps.images.store, target.image, signal);
        return this.#containers.reach(target, signal);
      },
    });
    this.#session = new SessionClient(
      { nodeId, addr: options.addr, process: new RngIdSource(rng).newId() },
      {
        agent: withEdge(
          withFailedProbes(described, { failed: () => this.failedProbes, onLate: onChange, clock }),
          this.#edge,
        ),
        outbox,
        answer: nodeAnswers({
          clock,
          engine: deps.engine,
          volumes: this.#volumes,
          volumeHold,
          leftovers: this.#leftovers,
          standbys,
          bucket,
          executor,
          remover,
          keptLogs,
          projectFiles: this.#projectFiles,
          dataPath,
          agent: this.#agent,
          usage: new UsageMeter({ ...readings, listensOn }),
          history: this.#history,
          taskMetrics: (question, signal) => readTaskMetrics(question, running, signal),
          images: deps.images,
          requests: deps.requests,
          edge: this.#edge,
          tunnels: this.#tunnels,
          session: () => this.#session,
        }),
        // Use a dedicated connection, because shared ones are closed when the certificate is renewed.
        dial: addr => deps.clients.ownClient(DispatcherClient, addr, {}, SESSION_LIMITS),
        detours: {
          dial: route => deps.clients.relayedClient(DispatcherClient, route, SESSION_LIMITS),
          greet: addr => deps.clients.greet(addr),
        },
        toError: error => toSessionError(error),
        managers: deps.managers,
        onManagers: deps.onManagers,
        onRemoved: deps.onRemoved,
        clock,
        rng,
        logger,
      },
    );
  }

  #newHistory(
    { dataDir, nodeId }: WorkerSideOptions,
    bootedAtMs: number,
    deps: UsageMeterDeps & { readonly logger: Logger },
  ): NodeHistory {
    const usage = new UsageMeter({ ...deps, staleMs: 2 * MS_PER_MINUTE });
    const services = async (signal: AbortSignal): Promise<readonly Measured[]> => {
      const names = new Map(
        this.#agent.tasks().map(({ assigned: { task } }) => [task.id, task.serviceName]),
      );
      return serviceFigures(await usage.read(signal), names);
    };
    const sources = [
      hostSource(hostname(), () => this.#disk.measure()),
      services,
      () => this.#edge.takeFigures(),
    ];
    const dir = join(workerDirOf(dataDir), "history");
    return new NodeHistory({ dir, nodeId, hostname: hostname(), bootedAtMs }, { ...deps, sources });
  }

  /** The figures that the history has measured for the last minute. */
  get lastMinute(): readonly Measured[] {
    return this.#history.last;
  }

  /** Brings an attachable network to this node's Engine. */
  attachNetwork(networkRef: string, signal: AbortSignal): Promise<AttachedNetwork> {
    return this.#dataPath.attach(networkRef, signal);
  }

  prepareCopy(...args: Parameters<ContainerReach["prepareCopy"]>): Promise<void> {
    return this.#containers.prepareCopy(...args);
  }

  releaseNetwork(networkId: string): Promise<void> {
    return this.#dataPath.releaseNetwork(networkId);
  }

  static async open(options: WorkerSideOptions, deps: WorkerSideDeps): Promise<WorkerSide> {
    const opening = LevelLocalStore.open(workerDirOf(options.dataDir));
    try {
      const [dataPath, store] = await Promise.all([openDataPath(options, deps), opening]);
      return new WorkerSide(options, deps, { store, dataPath });
    } catch (error) {
      // Close the store to release its lock. Only the first error is reported.
      await opening.then(store => store.close()).catch(() => undefined);
      throw error;
    }
  }

  /** The reason why this node cannot do all of a worker's work; null if there is none. */
  get problem(): string | null {
    if (this.#session.problem !== null) return this.#session.problem;
    const { problem } = this.#dataPath;
    if (problem !== null) return `no overlay networks on this node: ${problem}`;
    return this.#dataPath.troubles().join("; ") || null;
  }

  get failedProbes(): FailedProbes {
    return this.#monitor.failed;
  }

  /** Whether the leader refuses this host as a clone, because another host has the same node identity. */
  get isClone(): boolean {
    return this.#session.problem !== null;
  }

  /** Warnings to show to users. The node keeps running despite them. */
  get warnings(): readonly string[] {
    const clashes = clashesOf(this.#dataPath.networks(), this.#agent.hostNetworks);
    const texts = clashes.map(clash => `${clashText(clash)}: ${clashAdvice(clash)}`);
    const problems = this.problem === null ? [] : [this.problem];
    return [...problems, ...this.#dataPath.warnings(), ...texts].filter(text => text !== "");
  }

  /** The manager to which this node is connected; null if there is none. */
  get manager(): string | null {
    return this.#session.manager;
  }

  get isConnected(): boolean {
    return this.manager !== null;
  }

  /** Counters of this node's overlay networks; null if it has none. */
  get overlayFacts(): OverlayFacts | null {
    return this.#dataPath.counts();
  }

  /** Whether this host is sick, so that connections go to tasks on other hosts where possible. */
  get isDiverted(): boolean {
    return this.#dataPath.isDiverted();
  }

  siteTraffic(): Promise<readonly SiteTraffic[]> {
    return this.#edge.totalTraffic();
  }

  /** Tells the leader at once what has changed on this node. */
  async describeNow(): Promise<void> {
    await this.#session.describeNow();
  }

  /** Resolves when the node is connected to a manager. */
  whenServed(signal: AbortSignal): Promise<void> {
    return this.#session.whenOpen(signal);
  }

  /** Runs until the signal aborts. Containers keep running. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    const networksReady = this.#dataPath.start({
      leases: this.#session,
      onCapability: () => void this.#session.describeNow(),
    });
    // The session connects while `networksReady` is still pending. Only its first message, which describes
    // the node, waits until the host has been examined.
    group.start("session", async inner => {
      await withSignal(this.#registered, inner);
      await this.#session.run(inner);
    });
    group.start("gateway bridge", inner => this.#makeBridge(inner));
    group.start("volumes", async inner => {
      await this.#session.whenOpen(inner);
      await this.#volumes.run(inner);
    });
    group.start("old containers", async inner => {
      await this.#session.whenOpen(inner);
      await this.#leftovers.containers.run(inner);
    });
    group.start("pool", inner => this.#standbys.run(inner));
    group.start("project files", inner => this.#projectFiles.run(inner));
    group.start("kept logs", inner => this.#disk.keptLogs.run(inner));
    group.start("history", inner => this.#history.run(inner));
    group.start("probes", inner => this.#monitor.run(inner));
    group.start("edge", inner => this.#edge.run(inner));
    group.start("overlay", async inner => {
      await networksReady;
      await this.#dataPath.run(inner);
    });
    group.start("agent", async inner => {
      await networksReady;
      await this.#agent.run(inner);
    });
    try {
      await group.ended();
    } finally {
      this.#tunnels.close();
      await group.close();
    }
  }

  /**
   * Called before the daemon stops. A task with a standby has a *gate*, which blocks its network unless the
   * daemon keeps renewing it. So this opens all gates permanently. If the whole host shuts down, it first
   * sends the last writes to the standbys.
   */
  async settleStandbys({ shutsDown }: { readonly shutsDown: boolean }): Promise<void> {
    if (shutsDown) await this.#standbys.sendLastRounds();
    await this.#standbys.stop();
  }

  /** Tells the leader that this node's daemon, a manager, is about to stop. */
  sayStopping(): void {
    this.#session.sayStopping();
  }

  /** Tells the leader that this daemon ends and starts again soon. */
  sayRestarting(): Promise<void> {
    return this.#session.sayRestarting();
  }

  /** Tells the leader that this node is leaving, and stops its tasks. If that fails, the node stays. */
  async leave(signal: AbortSignal): Promise<void> {
    await this.#session.sayLeaving();
    try {
      await this.stopTasks(signal);
    } catch (error) {
      this.#session.stay();
      throw error;
    }
  }

  /** Ends all tasks of this node and removes its networks. */
  async stopTasks(signal: AbortSignal): Promise<void> {
    await this.#agent.shutdownAll(signal);
    await this.#edge.clear();
    await this.#dataPath.clear(signal).catch((error: unknown) => {
      // A full disk only fails the last step, which saves files that a leaving node removes anyway.
      if (!isDiskFull(error)) throw error;
    });
  }
}

/**
 * Creates the store for the files of tasks. Tasks with secrets use a separate folder, on which a tmpfs
 * is mounted if `runDir` is on a disk. Mounting it over `tasks` would hide an earlier version's files.
 */
function taskFileStore(runDir: string, commands: Commands): TaskFileStore {
  const secrets = memoryFolder(join(runDir, "secrets"), commands);
  return new TaskFileStore({ dir: join(runDir, "tasks"), secrets });
}

async function openDataPath(options: WorkerSideOptions, deps: WorkerSideDeps): Promise<DataPath> {
  const { pluginSocket, nodeId, clusterId, dataPathAddr: addr } = options;
  if (pluginSocket === "") return new NoDataPath("the daemon was started without them");
  const { engine, commands, clock, rng, probe, earlySocket } = deps;
  const networks = new EngineNetworks({ clusterId }, { engine });
  const logger = deps.logger.child({ part: "overlay" });
  const dir = join(workerDirOf(options.dataDir), "overlay");
  const memoryDir = await overlayMemoryDir(options.runDir, { ...deps, logger });
  const socketPath = join(options.runDir, "names.sock");
  const script = join(import.meta.dirname, "stand-in.js");
  const args = [nodeId, dir, pluginSocket, socketPath];
  const standIn = new StandInLink({ script, args, socketPath }, { clock, logger });
  return Overlay.open(
    { nodeId, dir, memoryDir, pluginSocket, addr, allowedSources: options.dataPathSources },
    { engine: networks, commands, probe, standIn, earlySocket, clock, rng, logger },
  );
}

function toSessionError(error: unknown): SwarmError {
  return isServiceError(error) ? fromGrpcError(error) : toSwarmError(error, "unavailable");
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && "metadata" in error;
}

/** Whether the container's task has not ended yet, so that the agent may still need its exit code. */
function isOfLiveTask(agent: Agent, containerId: string): boolean {
  return agent
    .tasks()
    .some(({ status }) => status.containerId === containerId && !isTerminal(status.state));
}

/** The containers of running tasks, by task. */
function runningContainers(agent: Agent, nowMs: number): ReadonlyMap<string, RunningContainer> {
  const running = agent.tasks().filter(({ status }) => status.state === "running");
  return new Map(
    running.map(({ assigned, status }) => [
      assigned.task.id,
      { ...status, awaitedPorts: awaitedPorts(assigned.spec, nowMs - status.timestampMs) },
    ]),
  );
}
