import { join } from "node:path";
import { NODE_STATE_TEXT } from "../api/node-state.ts";
import type {
  InitRequest,
  JoinRequest,
  LocalNodeInfo,
  NodeLifecycle,
  RestoreRequest,
} from "../api/ports.ts";
import { timeoutSignal, withDeadline } from "../base/deadline.ts";
import { errorMessage, isDiskFull, SwarmError } from "../base/errors.ts";
import { RngIdSource } from "../base/ids.ts";
import { DockerEngine } from "../engine/docker-engine.ts";
import { PoolExit } from "../features/standby/host/pool-exit.ts";
import { ImageStore } from "../images/store.ts";
import type { RestoredCluster } from "../model/answers/bucket-views.ts";
import type { BucketAccess } from "../model/state/bucket-rows.ts";
import type { StartMode } from "../raft/driver/options.ts";
import { formatHostPort, parseHostPort } from "../rpc/address.ts";
import { readInterfaces } from "../system/sockets/interfaces.ts";
import { IdentityStore } from "../tls/identity-store.ts";
import { parseUnlockKey } from "../tls/unlock-key.ts";
import { EngineInfo } from "../worker/docker/engine-info.ts";
import type { DaemonConfig } from "./config.ts";
import { MembershipFiles } from "./disk/membership-files.ts";
import type { NodeState } from "./disk/node-state.ts";
import { AddressWatch } from "./membership/address-watch.ts";
import { passTrial, requestJoinCertificate, undoJoin } from "./membership/admission.ts";
import { refuseEngineInSwarm } from "./membership/engine-swarm.ts";
import { foundCluster, newFounding } from "./membership/founding.ts";
import { networksOfHost } from "./membership/host-networks.ts";
import { removalAdvice } from "./membership/leave-advice.ts";
import { removeHolds, removeLeftContainers } from "./membership/left-containers.ts";
import { isInterface, movedState } from "./membership/new-address.ts";
import type { NodeControl } from "./membership/new-cluster.ts";
import {
  type AskedAddresses,
  dataPathAddrOf,
  hostPart,
  type Interfaces,
  type NodeAddresses,
  resolveAddresses,
} from "./node/addresses.ts";
import type { ClusterNode, ClusterNodeDeps, LocalEngine } from "./node/cluster-node.ts";
import { newRaftId } from "./node/manager-side.ts";
import { receivedCluster } from "./node/member-rows.ts";
import { RunningNode } from "./node/running-node.ts";

/** Docker's messages (moby daemon/cluster/errors.go). */
const ALREADY_IN =
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join ' +
  "another one.";
const LOCKED_LEAVE =
  "Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.";
const NOT_IN = "This node is not part of a swarm";
const JOIN_SLOW =
  "Timeout was reached before node joined. The attempt to join the swarm will continue in the " +
  'background. Use the "docker info" command to see the current swarm status of your node.';
/** `init` usually takes a second, but 30 s on a very slow host. */
const INIT_WAIT_MS = 120_000;
const LEAVE_WAIT_MS = 60_000;
/**
 * How long the API's start waits for a restarted manager. After that it opens anyway, so that it can tell
 * users what is wrong.
 */
const RESUME_WAIT_MS = 5_000;

type MembershipChange = "init" | "join" | "leave" | "move" | "unlock" | "restore";

export interface LifecycleDeps
  extends Omit<ClusterNodeDeps, keyof LocalEngine | "identity" | "stateFile"> {
  /** Reads this host's network interfaces. Tests replace it. */
  readonly interfaces?: () => Promise<Interfaces>;
}

/**
 * Takes the daemon into and out of clusters: init, join, leave, restore and unlock, and the restart of
 * the node when its address changes (a "move"). Only one such change runs at a time. While the host is in
 * a cluster, this class owns the `RunningNode`.
 */
export class Lifecycle implements NodeLifecycle {
  readonly #config: DaemonConfig;
  readonly #runDir: string;
  readonly #deps: LifecycleDeps;
  readonly #identity: IdentityStore;
  readonly #files: MembershipFiles;
  readonly #fatal = Promise.withResolvers<never>();
  readonly #addresses: AddressWatch;
  #running: RunningNode | null = null;
  /** Set on a locked manager, which waits for the unlock key. */
  #locked: NodeState | null = null;
  #changing: MembershipChange | null = null;
  #isClosed = false;

  private constructor(
    options: { readonly config: DaemonConfig; readonly runDir: string },
    deps: LifecycleDeps,
    identity: IdentityStore,
  ) {
    this.#config = options.config;
    this.#runDir = options.runDir;
    this.#deps = deps;
    this.#identity = identity;
    const { dataDir } = options.config;
    this.#files = new MembershipFiles({ dataDir }, { identity, logger: deps.logger });
    this.#fatal.promise.catch(() => undefined);
    this.#addresses = new AddressWatch({
      clock: deps.clock,
      logger: deps.logger,
      // Null turns the watch off. The address is followed at run time only if the setting names an interface.
      // Otherwise the node could switch to another interface while its own is briefly down.
      state: () => {
        const followsChanges = this.#changing === null && isInterface(this.#config.advertiseAddr);
        return followsChanges ? (this.#running?.node.state ?? null) : null;
      },
      interfaces: () => this.#interfaces(),
      moved: (state, interfaces) => movedState(state, this.#config, interfaces),
      move: () => this.#move(),
    });
  }

  /** Reads the data directory. A node that was in a cluster joins it again. */
  static async open(
    options: { readonly config: DaemonConfig; readonly runDir: string },
    deps: LifecycleDeps,
  ): Promise<Lifecycle> {
    const { dataDir } = options.config;
    const identity = await IdentityStore.open({ dataDir }, { logger: deps.logger });
    const lifecycle = new Lifecycle(options, deps, identity);
    const state = await lifecycle.#files.load();
    if (state !== null && identity.locked) lifecycle.#locked = state;
    else if (state !== null) await lifecycle.#resume(state);
    lifecycle.#addresses.start();
    return lifecycle;
  }

  /**
   * Waits up to `RESUME_WAIT_MS` until a restarted manager can answer, so that requests that queued
   * during the restart are not refused.
   */
  async resumed(): Promise<void> {
    if (!this.state().isManager) return;
    const limit = timeoutSignal(this.#deps.clock, "the start", RESUME_WAIT_MS);
    // Errors are ignored here, because `failed` and `state` report them.
    await Promise.allSettled([this.node?.whenManager(limit)]);
  }

  /** Restarts the node with its stored membership, at the host's current addresses. */
  async #resume(before: NodeState): Promise<void> {
    this.#establish(this.#start(await this.#followAddresses(before), "restart"));
  }

  /** Updates the state with the host's current addresses, saves it and returns it. */
  async #followAddresses(before: NodeState): Promise<NodeState> {
    const state = movedState(before, this.#config, await this.#interfaces());
    if (state === before) return state;
    await this.#files.stateFile.save(state).catch((error: unknown) => {
      if (!isDiskFull(error)) throw error;
      // Not fatal: the next start detects the addresses again.
      this.#deps.logger.warn("could not record the addresses", { error: errorMessage(error) });
    });
    if (state.advertiseAddr !== before.advertiseAddr) {
      const { advertiseAddr: to } = state;
      this.#deps.logger.info("this node has moved", { from: before.advertiseAddr, to });
    }
    return state;
  }

  #interfaces(): Promise<Interfaces> {
    return (this.#deps.interfaces ?? readInterfaces)();
  }

  async #resolve(request: AskedAddresses): Promise<NodeAddresses> {
    return resolveAddresses(request, this.#config, await this.#interfaces());
  }

  /** Starts the node again at its new address. Its containers keep running. */
  #move(): Promise<void> {
    return this.#runExclusively("move", async () => {
      const running = this.#requireRunning();
      await running.end("this host has another address");
      await this.#resume(running.node.state);
    }).catch((error: unknown) => this.#fatal.reject(error));
  }

  /** Rejects if the node needs a restart of the daemon. */
  get failed(): Promise<never> {
    return this.#fatal.promise;
  }

  /**
   * Stops the node. At a "restart" of the daemon, the leader is told to leave the node its tasks until
   * the daemon is back. "shutdown" means that the host is shutting down.
   */
  async close(occasion?: "restart" | "shutdown"): Promise<void> {
    await this.#addresses.stop();
    this.#isClosed = true;
    const { worker, manager } = this.#running?.node ?? {};
    // Without the daemon, tasks with a standby would lose their network, so this is settled first.
    await worker?.settleStandbys({ shutsDown: occasion === "shutdown" });
    if (worker) await manager?.prepareStop(() => worker.sayStopping());
    if (occasion === "restart") await worker?.sayRestarting();
    await this.#running?.end("the daemon stops");
  }

  state(): LocalNodeInfo {
    const node = this.#running?.node;
    if (node === undefined) {
      const idle = this.#locked === null ? "inactive" : "locked";
      const localNodeState = this.#changing === null ? idle : "pending";
      const none = {
        nodeId: "",
        nodeAddr: "",
        isManager: false,
        error: "",
        warnings: [],
        remoteManagers: [],
      };
      return { localNodeState, ...none };
    }
    const identity = this.#identity.current();
    const members = node.manager?.store.members();
    const remoteManagers =
      members === undefined || members.length === 0
        ? node.state.managers.map(addr => ({ nodeId: "", addr }))
        : members.map(({ nodeId, addr }) => ({ nodeId, addr }));
    const stateInCluster = this.#changing === null ? "active" : "pending";
    return {
      localNodeState: node.removed ? "error" : stateInCluster,
      nodeId: identity.nodeId,
      nodeAddr: hostPart(node.state.advertiseAddr),
      isManager: identity.role === "manager",
      error: node.problem ?? "",
      warnings: node.worker?.warnings ?? [],
      remoteManagers,
    };
  }

  /** Counters of this node for diagnosis; all 0 on workers. */
  counters(): Readonly<Record<string, number>> {
    const status = this.#running?.node.manager?.raft.status();
    return { applied: status?.applied ?? 0, appended: status?.lastIndex ?? 0 };
  }

  /** Tells the leader at once what has changed on this node. */
  async describeNow(): Promise<void> {
    await this.#running?.node.worker?.describeNow();
  }

  /** The running node; null outside a cluster. */
  get node(): ClusterNode | null {
    return this.#running?.node ?? null;
  }

  /** Whether the keys on disk are encrypted, so that a restart needs the unlock key. */
  get locksAtRestart(): boolean {
    return this.#identity.locked || this.#identity.unlockKey !== null;
  }

  /** Null outside a cluster. */
  get clusterId(): string | null {
    return this.#running === null ? null : this.#identity.current().clusterId;
  }

  init(request: InitRequest, signal: AbortSignal): Promise<string> {
    return this.#runExclusively("init", async () => {
      if (request.forceNewCluster && this.#running !== null) {
        const { node } = this.#running;
        const { forceNewGroup } = await import("./membership/new-cluster.ts");
        return forceNewGroup(this.#nodeControl(), node, request, signal);
      }
      if (request.forceNewCluster && this.#locked !== null) {
        throw new SwarmError("unavailable", NODE_STATE_TEXT.locked);
      }
      this.#requireNoCluster();
      const addresses = await this.#resolve(request);
      // As Docker does, start a new cluster if there is no state to recover.
      if (request.forceNewCluster) this.#deps.logger.warn("no cluster state found: starting empty");
      await this.#checkEngine(request, signal);
      return this.#allOrNothing(async () => {
        const local = this.#localEngine();
        local.engineInfo.prefetch();
        const [founding, hostNetworks] = await Promise.all([
          newFounding(request, this.#deps),
          networksOfHost(local.engineInfo, signal, this.#deps),
        ]);
        const raftId = newRaftId(this.#deps.rng);
        const managers = [addresses.advertiseAddr];
        const state: NodeState = { format: 1, ...addresses, raftId, raftJoined: false, managers };
        await this.#files.begin(founding.certificate, state);
        const running = this.#start(state, "bootstrap", local);
        const { nodeId, clusterId } = this.#identity.current();
        const first = { nodeId, clusterId, hostNetworks };
        await withDeadline(this.#deps.clock, "forming the cluster", INIT_WAIT_MS, signal, limit =>
          foundCluster(running, founding, first, limit, this.#deps),
        );
        return nodeId;
      });
    });
  }

  /**
   * Joins a cluster. If a new manager is not in the Raft group in time, this throws Docker's time-out error
   * but keeps the node, which continues to try. Any other failure undoes the join.
   */
  join(request: JoinRequest, signal: AbortSignal): Promise<void> {
    return this.#runExclusively("join", async () => {
      this.#requireNoCluster();
      const addresses = await this.#resolve(request);
      const managers = request.remoteAddrs.map(addr => formatHostPort(parseHostPort(addr)));
      const local = this.#localEngine();
      local.engineInfo.prefetch();
      const allowed = this.#checkEngine(request, signal);
      const { advertiseAddr } = addresses;
      const host = { advertiseAddr, dataPathAddr: dataPathAddrOf(addresses), allowed };
      const { identity, isOnTrial } = await requestJoinCertificate(
        request,
        host,
        signal,
        this.#deps,
      );
      // A manager chooses its Raft id later, when its manager part opens.
      const state: NodeState = { format: 1, ...addresses, raftId: 0, raftJoined: false, managers };
      const inTime = await this.#allOrNothing(async () => {
        try {
          await this.#files.begin(identity, state);
          const running = this.#start(state, "join", local);
          if (isOnTrial) await running.onTrial(passTrial(managers, identity, signal, this.#deps));
          running.node.admitted();
          if (identity.role === "manager") return await running.becameManager(signal);
          await running.becameReady(signal);
          return true;
        } catch (error) {
          // The manager that has admitted the node may be the cause, so those that it has named help.
          const known = this.#running?.node.state.managers ?? [];
          await this.#stopNode();
          await undoJoin([...managers, ...known], identity, this.#deps);
          throw error;
        }
      });
      if (!inTime) throw new SwarmError("deadline_exceeded", JOIN_SLOW);
    });
  }

  /**
   * Leaves in this order: stops the tasks, leaves the Raft group, erases the membership, and moves volumes
   * out of the standbys' pool. Whether the volumes can be moved is checked before anything is changed.
   */
  leave(force: boolean, signal: AbortSignal): Promise<void> {
    return this.#runExclusively("leave", async () => {
      const running = this.#running;
      if (this.#locked !== null) return this.#leaveLocked(force, signal);
      if (running === null) throw new SwarmError("unavailable", NOT_IN);
      const { manager } = running.node;
      if (manager !== null && !force) {
        throw new SwarmError("failed_precondition", removalAdvice(manager.raft));
      }
      const poolExit = await this.#checkedPoolExit({ force }, signal);
      try {
        await withDeadline(this.#deps.clock, "leaving the cluster", LEAVE_WAIT_MS, signal, limit =>
          running.node.endTasks(limit),
        );
      } catch (error) {
        // The node stays if the leave is not forced, or if the user has interrupted the command.
        if (!force || signal.aborted) throw error;
        this.#deps.logger.warn("leaving by force", { error: errorMessage(error) });
      }
      await running.node.leaveGroup();
      await this.#eraseMembership();
      await poolExit?.run(signal);
    });
  }

  /** Moves volumes out of the standbys' pool on a host that has already left. False if there are none. */
  async finishLeaving(signal: AbortSignal): Promise<boolean> {
    const poolExit = await this.#checkedPoolExit({ force: true }, signal);
    if (poolExit === null) return false;
    await this.#runExclusively("leave", () => {
      this.#requireNoCluster();
      return poolExit.run(signal);
    });
    return true;
  }

  /**
   * Prepares to move this host's volumes out of the pool, the storage that standbys use. Returns null if
   * there is nothing to move, and throws if the host may not leave.
   */
  #checkedPoolExit(
    { force }: { readonly force: boolean },
    signal: AbortSignal,
  ): Promise<PoolExit | null> {
    const deps = { ...this.#deps, ...this.#localEngine(), ids: new RngIdSource(this.#deps.rng) };
    return PoolExit.prepare({ runDir: join(this.#runDir, "volumes"), force }, deps, signal);
  }

  /**
   * Leaves the cluster without unlocking. The managers are not told, because the node's key is
   * unreadable.
   */
  async #leaveLocked(force: boolean, signal: AbortSignal): Promise<void> {
    if (!force) throw new SwarmError("unavailable", LOCKED_LEAVE);
    const poolExit = await this.#checkedPoolExit({ force }, signal);
    const node = this.#identity.lockedName;
    const { engineSocket } = this.#config;
    if (node !== null) await removeLeftContainers(node, engineSocket, signal, this.#deps);
    // The user has interrupted the command, so the node stays.
    signal.throwIfAborted();
    await this.#eraseMembership();
    await poolExit?.run(signal);
  }

  async backup(passphrase: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const manager = this.#running?.node.manager ?? null;
    if (manager === null) throw new SwarmError("unavailable", NOT_IN);
    const { stateBackupOf } = await import("./membership/new-cluster.ts");
    return stateBackupOf(manager, this.#nodeControl(), passphrase, signal);
  }

  restore(
    request: RestoreRequest,
    file: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<string> {
    return this.#runExclusively("restore", async () => {
      this.#requireNoCluster();
      await this.#checkEngine({}, signal);
      const { readRestorable } = await import("./membership/new-cluster.ts");
      const make = await readRestorable(this.#nodeControl(), request, file, signal);
      return this.#allOrNothing(async () => {
        await this.#files.eraseParts();
        return make();
      });
    });
  }

  async restoreFromBucket(
    request: RestoreRequest,
    access: BucketAccess,
    signal: AbortSignal,
  ): Promise<RestoredCluster> {
    this.#requireNoCluster();
    const images = new ImageStore(this.#localEngine().engine, this.#deps);
    const deps = { store: images, clock: this.#deps.clock };
    const restore = (file: AsyncIterable<Uint8Array>): Promise<string> =>
      this.restore({ ...request, access }, file, signal);
    const { fetchCluster } = await import("../features/backups/cluster-backup.ts");
    return fetchCluster(access, restore, deps, signal);
  }

  /** Decrypts the keys on disk and starts the manager. */
  unlock(key: string, signal: AbortSignal): Promise<void> {
    return this.#runExclusively("unlock", async () => {
      if (this.#locked === null) throw new SwarmError("already_exists", "swarm is not locked");
      const unlockKey = parseUnlockKey(key);
      // If this fails, the node stays locked.
      const state = await this.#followAddresses(this.#locked);
      this.#requireNotClosed();
      this.#identity.unlock(unlockKey);
      this.#locked = null;
      this.#establish(this.#start(state, "restart"));
      // Without a quorum, the manager starts later. The node is unlocked in any case.
      const { role } = this.#identity.current();
      if (role === "manager") await this.#requireRunning().becameManager(signal);
    });
  }

  async unlockKey(signal: AbortSignal): Promise<string> {
    const manager = this.#running?.node.manager ?? null;
    if (manager === null) throw new SwarmError("unavailable", NOT_IN);
    await manager.raft.readBarrier(signal);
    return receivedCluster(manager.store.view).unlockKey ?? "";
  }

  /** Runs an init, join or restore. If it fails, removes everything that it has created. */
  async #allOrNothing<T>(make: () => Promise<T>): Promise<T> {
    try {
      const made = await make();
      if (this.#running !== null) this.#establish(this.#running);
      return made;
    } catch (error) {
      await this.#eraseMembership().catch((second: unknown) => {
        const fields = { error: errorMessage(second) };
        this.#deps.logger.error("could not clean up after the failed attempt", fields);
      });
      throw error;
    }
  }

  /** What `new-cluster.ts` needs to stop and start this node around a restore or a forced new cluster. */
  #nodeControl(): NodeControl {
    return {
      ...this.#deps,
      identity: this.#identity,
      stateFile: this.#files.stateFile,
      dataDir: this.#config.dataDir,
      addresses: request => this.#resolve(request),
      stop: () => this.#stopNode(),
      start: state => {
        const isExistingNode = this.#running !== null;
        const running = this.#start(state, "restart");
        // A node that is still being restored is established only after success, by `#allOrNothing`.
        if (isExistingNode) this.#establish(running);
        return running;
      },
    };
  }

  #requireRunning(): RunningNode {
    if (this.#running === null) throw new SwarmError("unavailable", NOT_IN);
    return this.#running;
  }

  /** Throws after `close`. A node that started then would be cut off, uncleanly, when the process exits. */
  #requireNotClosed(): void {
    if (this.#isClosed)
      throw new SwarmError("unavailable", "the daemon is stopping: try again when it runs");
  }

  /** Throws if the Engine is in a Docker swarm, unless the request takes that swarm over. */
  async #checkEngine(request: Pick<InitRequest, "fromSwarm">, signal: AbortSignal): Promise<void> {
    if (request.fromSwarm !== undefined) return;
    await refuseEngineInSwarm(this.#config.engineSocket, signal, this.#deps);
  }

  #requireNoCluster(): void {
    const isIn = this.#running !== null || this.#locked !== null;
    if (isIn) throw new SwarmError("unavailable", ALREADY_IN);
  }

  /** Creates an Engine client. Each start of a node gets a new one, as the Engine may have been replaced. */
  #localEngine(): LocalEngine {
    const engine = new DockerEngine({ socketPath: this.#config.engineSocket }, this.#deps);
    return { engine, engineInfo: new EngineInfo({ ...this.#deps, engine }) };
  }

  #start(state: NodeState, mode: StartMode, local = this.#localEngine()): RunningNode {
    this.#requireNotClosed();
    this.#running = new RunningNode({ config: this.#config, runDir: this.#runDir, state }, mode, {
      ...this.#deps,
      ...local,
      identity: this.#identity,
      stateFile: this.#files.stateFile,
    });
    return this.#running;
  }

  /**
   * Marks the node as fully created. From now on a fatal error of the node ends the daemon, and a
   * failure to become a manager is retried instead of being reported to the user.
   */
  #establish(running: RunningNode): void {
    running.node.retryFromNowOn();
    running.failed.catch((error: unknown) => this.#fatal.reject(error));
  }

  async #stopNode(): Promise<void> {
    await this.#running?.end("this node leaves the cluster");
  }

  /** Leaves the cluster and removes its data from the disk. */
  async #eraseMembership(): Promise<void> {
    const running = this.#running;
    await this.#stopNode();
    this.#running = null;
    const state = running?.node.state ?? this.#locked;
    this.#locked = null;
    await this.#files.forget(state);
    await removeHolds(this.#localEngine().engine, this.#deps);
  }

  async #runExclusively<T>(what: MembershipChange, work: () => Promise<T>): Promise<T> {
    this.#requireNotClosed();
    if (this.#changing !== null) {
      throw new SwarmError(
        "unavailable",
        `a swarm ${this.#changing} is in progress on this node: wait for it to finish`,
      );
    }
    this.#changing = what;
    try {
      return await work();
    } finally {
      this.#changing = null;
    }
  }
}
