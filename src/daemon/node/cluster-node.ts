import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import type { OwnApiCredentials } from "../../api/access/credentials.ts";
import type { AuditLog } from "../../api/audit/audit-log.ts";
import { aborted, TaskGroup, withSignal } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import { timeoutSignal, withDeadline } from "../../base/deadline.ts";
import { errorMessage } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { type NodeImages, nodeImages } from "../../images/node-images.ts";
import { type ImageSweepDeps, sweepImages } from "../../images/sweep.ts";
import type { GenericResourceSpec } from "../../model/api/service-spec.ts";
import { REBOOT_REQUIRED_FILE } from "../../model/state/reboot.ts";
import type { NodeRole } from "../../model/state/rows.ts";
import type { EarlySocket } from "../../overlay/early-socket.ts";
import type { HostProbe } from "../../overlay/host-probe.ts";
import type { StartMode } from "../../raft/driver/options.ts";
import { RAFT_CLIENT_LIMITS } from "../../raft/transport/client-limits.ts";
import { RpcClients } from "../../rpc/clients.ts";
import type { HostCommands } from "../../system/host-commands.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { renewThroughManagers } from "../../tls/join.ts";
import { Renewer } from "../../tls/renewer.ts";
import { machineDigest } from "../../worker/conditions/machine.ts";
import { readDisk } from "../../worker/disk-meter.ts";
import type { EngineInfo } from "../../worker/docker/engine-info.ts";
import type { DaemonConfig } from "../config.ts";
import { workerDirOf } from "../disk/folders.ts";
import { NodeRecord } from "../disk/node-record.ts";
import type { NodeState, NodeStateFile } from "../disk/node-state.ts";
import { LEAVE_GROUP_TIMEOUT_MS, leaveThrough } from "../group/group-calls.ts";
import { dataPathAddrOf } from "./addresses.ts";
import type { SwarmEventRelay } from "./event-relay.ts";
import type { Manager } from "./manager.ts";
import { ManagerSide } from "./manager-side.ts";
import { WorkerSide } from "./worker-side.ts";

const STOP_TASKS_TIMEOUT_MS = 60_000;
const REMOVED =
  "this node was removed from the swarm: run `swarmd leave --force`, then join it again";

export interface ClusterNodeOptions {
  readonly config: DaemonConfig;
  readonly runDir: string;
  readonly state: NodeState;
}

/** The Engine client that all parts of a node share, so that a start negotiates the API version once. */
export interface LocalEngine {
  readonly engine: DockerEngine;
  readonly engineInfo: EngineInfo;
}

export interface ClusterNodeDeps extends LocalEngine {
  readonly identity: IdentityStore;
  readonly stateFile: NodeStateFile;
  /** Gets the cluster's events while this node is a manager. */
  readonly events: SwarmEventRelay;
  readonly credentials: OwnApiCredentials;
  readonly commands: HostCommands;
  readonly probe: HostProbe;
  readonly earlySocket?: EarlySocket | null;
  /** The audit log of requests to this host's API. */
  readonly requests: AuditLog;
  /** The generic resources in the daemon's settings, which may change on a reload. */
  readonly ownResources: () => readonly GenericResourceSpec[];
  readonly clock: Clock;
  readonly rng: Rng;
  readonly ids: IdSource;
  readonly logger: Logger;
}

/**
 * A node in its cluster. It always has a worker part, and a manager part while its certificate says
 * `manager`. `run` keeps both running until the signal aborts, and follows changes of the role.
 */
export class ClusterNode {
  readonly #options: ClusterNodeOptions;
  readonly #deps: ClusterNodeDeps;
  readonly #images: NodeImages;
  readonly #clients: RpcClients;
  readonly #raftClients: RpcClients;
  readonly #renewer: Renewer;
  readonly #record: NodeRecord;
  readonly #managerSide: ManagerSide;
  #worker: WorkerSide | null = null;
  #removed = false;
  /** Resolves when the tasks of a removed node have been stopped. */
  #tasksEnded: Promise<void> = Promise.resolve();
  readonly #workerOpen = Promise.withResolvers<WorkerSide>();
  /** Resolves when the cluster has a row for this node. */
  readonly #registered = Promise.withResolvers<void>();
  readonly #admitted = Promise.withResolvers<void>();

  constructor(options: ClusterNodeOptions, deps: ClusterNodeDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#record = new NodeRecord(options.state, deps.stateFile);
    const { identity, clock, rng, logger } = deps;
    this.#clients = new RpcClients({ own: options.state }, { identity, clock, logger });
    // Whether this is the latest certificate that the cluster has issued to that node. False on a worker.
    const isLast = (id: string, certificate: X509Certificate): boolean =>
      this.manager?.rights.isLast(id, certificate) ?? false;
    this.#raftClients = new RpcClients(
      { limits: RAFT_CLIENT_LIMITS },
      { identity, clock, logger, isLast },
    );
    this.#images = nodeImages(workerDirOf(options.config.dataDir), {
      ...deps,
      managers: () => this.#managersForImages(),
      dial: (addr, onread) => this.#clients.http(addr, onread),
      rescue: async (...args) => (await this.manager?.imageRescue.fetch(...args)) ?? false,
      report: () => void this.#worker?.describeNow(),
      readDisk,
    });
    const managerAddrs = (): readonly string[] => this.state.managers;
    const renew = renewThroughManagers({
      clients: this.#clients,
      managerAddrs,
      clock,
      rng,
      ownCa: addr => (addr === this.state.advertiseAddr ? (this.manager?.ca ?? null) : null),
      nodeId: () => this.nodeId,
    });
    this.#renewer = new Renewer({ store: identity, renew, clock, rng, logger });
    this.#managerSide = new ManagerSide(options.config, {
      ...deps,
      images: this.#images,
      record: this.#record,
      clients: this.#clients,
      raftClients: this.#raftClients,
      isClone: () => this.#worker?.isClone === true,
      renewAt: (addr, signal) => this.#renewer.renewNow(signal, [addr]),
    });
  }

  get state(): NodeState {
    return this.#record.state;
  }

  get manager(): Manager | null {
    return this.#managerSide.manager;
  }

  /** Whether the cluster has removed this node. All that it can still do is leave. */
  get removed(): boolean {
    return this.#removed;
  }

  /** What is wrong with the node now; null if nothing is. */
  get problem(): string | null {
    if (this.#removed) return REMOVED;
    return this.#managerSide.problem ?? this.#renewer.problem;
  }

  get nodeId(): string {
    return this.#deps.identity.current().nodeId;
  }

  /** The worker part, when it is open. */
  get worker(): WorkerSide | null {
    return this.#worker;
  }

  /** Resolves when the node is connected to a manager and ready for tasks. */
  async whenServed(signal: AbortSignal): Promise<void> {
    await (await withSignal(this.#workerOpen.promise, signal)).whenServed(signal);
  }

  /** Resolves when the manager part has joined the group and knows the cluster. */
  whenManager(signal: AbortSignal): Promise<void> {
    return this.#managerSide.whenReady(signal);
  }

  /** Resolves with the manager part once it listens. It may not be a member of the group yet. */
  whenOpen(signal: AbortSignal): Promise<Manager> {
    return this.#managerSide.whenOpen(signal);
  }

  /** Called by `init` once the first node's row is written, so that the worker may connect. */
  founded(): void {
    this.#registered.resolve();
  }

  /**
   * Called by `join` once the node has passed its trial. Only then may a new manager enter the Raft group,
   * whose quorum it could take along if its join were undone.
   */
  admitted(): void {
    this.#admitted.resolve();
  }

  /**
   * Runs until the signal aborts. Rejects if only a restart helps, for example after a disk failure. A
   * new node (`start` is not "restart") also rejects if it cannot become a manager, because the user is
   * waiting for the result. A restarted node, or any node after `retryFromNowOn`, retries instead.
   */
  async run(signal: AbortSignal, start: StartMode): Promise<void> {
    // After `init` ("bootstrap"), the node's row does not exist until `founded` is called.
    if (start !== "bootstrap") this.#registered.resolve();
    if (start !== "join") this.admitted();
    const group = new TaskGroup(signal);
    group.start("worker", inner => this.#runWorker(inner));
    group.start("images", inner => {
      const { store, holds, archives, taker } = this.#images;
      const needed: ImageSweepDeps["needed"] = async (names, asking) =>
        this.manager?.neededImages(names) ?? taker.needed(names, asking);
      const isManager = (): boolean => this.#deps.identity.current().role === "manager";
      return sweepImages({ ...this.#deps, store, holds, archives, needed, isManager }, inner);
    });
    group.start("renewer", inner => this.#renewer.run(inner));
    group.start("manager", async inner => {
      await firstOf([this.#admitted.promise, aborted(inner)]);
      if (!inner.aborted) await this.#managerSide.run(inner, start);
    });
    try {
      await group.ended();
    } catch (error) {
      this.#managerSide.fail(error);
      throw error;
    } finally {
      await group.close().finally(() => {
        this.#clients.close();
        this.#raftClients.close();
      });
    }
  }

  /** From now on, retries a failure to become a manager, because no user is waiting for the result. */
  retryFromNowOn(): void {
    this.#managerSide.retryFromNowOn();
  }

  /** Tells the leader that this node is leaving, and stops its tasks. If that fails, the node stays. */
  async endTasks(signal: AbortSignal): Promise<void> {
    if (this.#removed) await withSignal(this.#tasksEnded, signal);
    else await this.#worker?.leave(signal);
  }

  /**
   * Removes this manager from the Raft group, which would otherwise still count it towards the quorum.
   * That applies even to a manager that is not ready yet. This step has its own time-out, however long
   * the tasks took to stop.
   */
  async leaveGroup(): Promise<void> {
    const { clock, identity, logger } = this.#deps;
    const raft = this.manager?.raft ?? null;
    const isAlone = raft !== null && raft.status().conf.voters.length < 2;
    const addrs = this.state.managers.filter(addr => addr !== this.state.advertiseAddr);
    if (identity.current().role !== "manager" || isAlone || addrs.length === 0) return;
    // A clone (a host started from a copy of another's disk) has the original's identity, so its request
    // would remove the original from the group.
    if (this.#worker?.isClone) return;
    const signal = timeoutSignal(clock, "leaving the group", LEAVE_GROUP_TIMEOUT_MS);
    try {
      if (raft?.status().role === "leader") await raft.transferLeadership(signal);
      await leaveThrough(this.#clients, { addrs, forget: false, signal }, this.#deps);
    } catch (error) {
      logger.warn("left without the group's consent", { error: errorMessage(error) });
    }
  }

  async #runWorker(signal: AbortSignal): Promise<void> {
    const { config, runDir } = this.#options;
    const { identity, commands, probe, engine, engineInfo, requests, ownResources } = this.#deps;
    const { clock, rng, logger } = this.#deps;
    const { nodeId, clusterId } = identity.current();
    const { dataDir, pluginSocket, apiAddr, httpAddr, dataPathSources } = config;
    const addr = this.state.advertiseAddr;
    const dataPathAddr = dataPathAddrOf(this.state);
    this.#worker = await WorkerSide.open(
      {
        dataDir,
        runDir,
        pluginSocket,
        apiAddr,
        httpAddr,
        listenAddr: this.state.listenAddr,
        nodeId,
        clusterId,
        addr,
        dataPathAddr,
        dataPathSources,
      },
      {
        clients: this.#clients,
        known: this.#registered.promise,
        managers: () => this.#managersToTry(),
        onManagers: (addrs, role, renew) => {
          if (renew) this.#renewer.renewSoon();
          this.#onManagers(addrs, role);
        },
        onRemoved: () => this.#onRemoved(signal),
        images: this.#images,
        openTunnel: async (...args) => {
          const [, , tunnelSignal] = args;
          const manager = await this.#managerSide.whenOpen(tunnelSignal);
          return manager.tunnels.open(...args);
        },
        commands,
        probe,
        earlySocket: this.#deps.earlySocket ?? null,
        engine,
        engineInfo,
        requests,
        ownResources,
        machine: await machineDigest(),
        needsReboot: () => existsSync(REBOOT_REQUIRED_FILE),
        certificatePem: () => new X509Certificate(identity.current().certPem).toString(),
        clock,
        rng,
        logger: logger.child({ part: "worker" }),
      },
    );
    this.#workerOpen.resolve(this.#worker);
    const stopWatching = identity.onChange(() => void this.#worker?.describeNow());
    await this.#worker.run(signal).finally(stopWatching);
  }

  /** The managers to fetch images from, without this node. The leader comes last, to reduce its load. */
  #managersForImages(): readonly string[] {
    const { advertiseAddr, managers } = this.state;
    const leader = this.#worker?.manager ?? null;
    const others = managers.filter(addr => addr !== advertiseAddr && addr !== leader);
    const isLeaderUsable = leader !== null && leader !== advertiseAddr && managers.includes(leader);
    return isLeaderUsable ? [...others, leader] : others;
  }

  /** The managers to open a session with. A manager tries itself first, because it knows the leader. */
  #managersToTry(): readonly string[] {
    const { advertiseAddr, managers } = this.state;
    if (this.manager === null) return managers;
    return [advertiseAddr, ...managers.filter(addr => addr !== advertiseAddr)];
  }

  /**
   * Handles the leader's report of the managers' addresses and of this node's role. If the role differs from
   * the certificate's, the renewer gets a new certificate.
   */
  #onManagers(addrs: readonly string[], role: NodeRole | null): void {
    if (role !== null) this.#renewer.roleIs(role);
    // A list in another order is not saved again, unless the first address, which is tried first, differs.
    const same =
      addrs.length === this.state.managers.length &&
      addrs[0] === this.state.managers[0] &&
      addrs.every(addr => this.state.managers.includes(addr));
    if (addrs.length === 0 || same) return;
    void this.#record.save({ managers: addrs }).catch((error: unknown) => {
      this.#deps.logger.warn("could not record the managers", { error: errorMessage(error) });
    });
  }

  #onRemoved(signal: AbortSignal): void {
    this.#removed = true;
    this.#deps.logger.warn("this node was removed from the cluster; stopping its tasks");
    const { clock } = this.#deps;
    const stopped = withDeadline(
      clock,
      "stopping the tasks",
      STOP_TASKS_TIMEOUT_MS,
      signal,
      async limit => this.#worker?.stopTasks(limit),
    );
    this.#tasksEnded = stopped.catch((error: unknown) => {
      this.#deps.logger.warn("could not stop every task", { error: errorMessage(error) });
    });
  }
}
