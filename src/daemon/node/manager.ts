import { join } from "node:path";
import { TaskGroup } from "../../base/async.ts";
import type { Clock } from "../../base/clock.ts";
import type { SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { PRODUCT_VERSION } from "../../base/version.ts";
import { ForwardingClient } from "../../control/client.ts";
import type { LogSource, NodeAsker } from "../../control/ports.ts";
import { CONTROL_ACCESS, controlHandlers, RpcLeaderTransport } from "../../control/rpc.ts";
import { ControlService } from "../../control/service.ts";
import { SwarmEventLog } from "../../control/swarm-events.ts";
import type { RaftView } from "../../control/views.ts";
import type { Dispatcher } from "../../dispatcher/dispatcher.ts";
import { DISPATCHER_ACCESS, dispatcherHandlers } from "../../dispatcher/server.ts";
import { Catalog } from "../../features/backups/catalog.ts";
import { ClusterBackup } from "../../features/backups/cluster-backup.ts";
import { lastOrderOf } from "../../features/backups/core/receipts.ts";
import { accountOpener } from "../../features/edge/acme/open-account.ts";
import { haveOthersDisarmed } from "../../features/standby/manager-stop.ts";
import type { NotifyDeps } from "../../features/status/notify/notifier.ts";
import { type Delivery, watchQuorum } from "../../features/status/notify/quorum-watch.ts";
import { callWebhook } from "../../features/status/notify/webhook.ts";
import { keepCopies } from "../../images/copies.ts";
import { isMember, mayTake, neededNames } from "../../images/core/rights.ts";
import { ImageGiver } from "../../images/giver.ts";
import type { NodeImages } from "../../images/node-images.ts";
import { ImageOffers } from "../../images/offers.ts";
import { ImageRescue } from "../../images/rescue.ts";
import type { Family } from "../../metrics/core/exposition.ts";
import { cannotWrite } from "../../model/state/conditions.ts";
import { type MinorVersion, storedVersion } from "../../model/state/versions.ts";
import { newDueTimesReader } from "../../orchestrator/due-times.ts";
import { Stalls } from "../../orchestrator/stalls.ts";
import { RaftCore } from "../../raft/core/raft-core.ts";
import { DRIVER_DEFAULTS, type StartMode } from "../../raft/driver/options.ts";
import { nextTurn } from "../../raft/driver/turns.ts";
import { RaftDriver } from "../../raft/driver.ts";
import type { PeerInfo } from "../../raft/ports.ts";
import { LevelRaftStorage } from "../../raft/storage/level-storage.ts";
import { AesGcmSealer } from "../../raft/storage/sealer.ts";
import { GrpcRaftTransport, raftServiceHandlers } from "../../raft/transport/grpc-transport.ts";
import { takeBackup } from "../../recovery/backup.ts";
import type { RpcClients } from "../../rpc/clients.ts";
import { CAService } from "../../rpc/gen/swarmd/v1/ca.ts";
import { ControlService as ControlRpc } from "../../rpc/gen/swarmd/v1/control.ts";
import { DispatcherService } from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import { GroupService } from "../../rpc/gen/swarmd/v1/group.ts";
import { MembershipService } from "../../rpc/gen/swarmd/v1/membership.ts";
import { RaftClient, RaftService } from "../../rpc/gen/swarmd/v1/raft.ts";
import type { IdentitySource } from "../../rpc/ports.ts";
import { peerOf, RpcServer } from "../../rpc/server.ts";
import { relay } from "../../rpc/tunnel/relay.ts";
import { Switchboard, type SwitchboardDeps } from "../../rpc/tunnel/switchboard.ts";
import { Feed, type FeedStatus } from "../../state/feed/feed.ts";
import { ReplicatedStore } from "../../state/store.ts";
import { CA_ACCESS, CaServer, caHandlers } from "../../tls/ca-service.ts";
import { ExternalCa } from "../../tls/external-ca.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { KeyGuard } from "../disk/autolock.ts";
import { loadDek } from "../disk/dek-file.ts";
import { bucketCacheOf, raftDirOf } from "../disk/folders.ts";
import { GROUP_ACCESS, groupHandlers } from "../group/ask-group.ts";
import { leaderAddrOf, MEMBERSHIP_ACCESS, membershipHandlers } from "../group/group-service.ts";
import { Leadership } from "../leader/leadership.ts";
import type { OldSwarmDeps } from "../leader/old-swarm-watch.ts";
import { PlanFile } from "../leader/plan-file.ts";
import { newLeaderPlanners } from "../leader/planners.ts";
import { OPERATIONS, type Operations, SERVICE_CHECKS } from "../operations.ts";
import { StateCaBackend } from "./ca-backend.ts";
import { logLimitsOf, oldSnapshotsOf } from "./log-limits.ts";
import { ManagerCounters } from "./manager-counters.ts";
import { managerFamilies, StateCounts } from "./manager-metrics.ts";
import { mayRevokeRights, NodeRights } from "./node-rights.ts";
import { tokenSource } from "./token-source.ts";

/** Time for calls in progress when the daemon stops. */
const SERVER_GRACE_MS = 1_000;
/** Who may call each method of the Raft service on the cluster port. */
export const RAFT_ACCESS = {
  stream: "known manager",
  installSnapshot: "known manager",
  probe: "known manager",
} as const;

export interface ManagerOptions {
  readonly dataDir: string;
  readonly runDir: string;
  readonly clusterId: string;
  readonly self: PeerInfo;
  readonly listenAddr: string;
  readonly start: StartMode;
  /** For a new manager: the members that the leader reported. */
  readonly knownPeers: readonly PeerInfo[];
  readonly tickMs: number;
  /** If set, the log is opened for reading only, and this error says why (`DriverOptions.readOnly`). */
  readonly readOnly?: SwarmError | null;
}

export interface ManagerDeps {
  readonly identity: IdentitySource & Pick<IdentityStore, "unlockKey" | "protect">;
  readonly images: NodeImages;
  readonly engine: OldSwarmDeps["engine"];
  readonly clients: RpcClients;
  /** Clients for Raft streams, which have short time-outs. */
  readonly raftClients: RpcClients;
  /** Notifications that earlier `Manager` objects of this process have sent, so that none is repeated. */
  readonly told?: Map<string, Delivery>;
  /** Whether the cluster refuses this server as the clone of another. */
  readonly isClone?: () => boolean;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly ids: IdSource;
  readonly logger: Logger;
}

/**
 * One run of a manager: it builds and connects the Raft log, the state, the control operations, the
 * services of the cluster port, and the leader's duties. `ManagerSide` decides when one is opened and
 * closed.
 */
export class Manager {
  readonly raft: RaftDriver;
  readonly record: ManagerCounters;
  readonly store: ReplicatedStore;
  readonly control: ForwardingClient<Operations>;
  readonly events: SwarmEventLog;
  readonly feed: Feed;
  readonly tunnels: Switchboard;
  readonly imageRescue: ImageRescue;
  readonly images: ImageOffers;
  readonly ca: CaServer;
  readonly rights: NodeRights;
  readonly #server: RpcServer;
  readonly #deps: ManagerDeps;
  readonly #options: ManagerOptions;
  readonly #sealer: AesGcmSealer;
  readonly #leadership: Leadership;
  readonly #planFile: PlanFile;
  readonly #notify: NotifyDeps;
  readonly #counts = new StateCounts();

  private constructor(options: ManagerOptions, deps: ManagerDeps, parts: ManagerParts) {
    const { store, raft, transport, record, sealer } = parts;
    this.record = record;
    this.#sealer = sealer;
    const { clock, rng, logger } = deps;
    const { nodeId } = options.self;
    this.#options = options;
    this.#deps = deps;
    this.raft = raft;
    this.store = store;
    const { clusterId } = options;
    const backupOptions = { clusterId, nodeId, productVersion: PRODUCT_VERSION, passphrase: "" };
    const cacheDir = bucketCacheOf(options.dataDir);
    const catalog = new Catalog(cacheDir, clock, () => lastOrderOf(store.view));
    const cluster = new ClusterBackup(
      { clusterId, cacheDir },
      {
        ...deps,
        view: store.view,
        takeState: signal => takeBackup(backupOptions, { raft, store, clock }, signal),
      },
    );
    // Some parts need each other. So they get functions, which may name a part that is built further down,
    // such as `service` here.
    const managers: NotifyDeps["managers"] = () => service.status().managers;
    this.#notify = { nodeId, store, managers, call: callWebhook, clock, logger };
    this.#planFile = new PlanFile(join(options.runDir, "plan"), logger);
    const leadership = new Leadership(
      { nodeId },
      {
        ...deps,
        ...this.#notify,
        raft,
        cluster,
        catalog,
        context: (by, signal) => service.ownContext(by, signal),
        probesNetwork: true,
        planners: () => newLeaderPlanners(newDueTimesReader()),
        stalls: new Stalls({ clock, logger, marker: this.#planFile }),
      },
    );
    this.#leadership = leadership;
    const external = new ExternalCa({ own: () => deps.identity.current(), clock, logger });
    const tokens = tokenSource({ ...deps, external });
    const logs = (): LogSource | null => leadership.dispatcher?.logs ?? null;
    const asker = (): NodeAsker | null => leadership.dispatcher;
    const service: ControlService<Operations> = new ControlService(
      { nodeId },
      {
        operations: OPERATIONS,
        serviceChecks: SERVICE_CHECKS,
        store,
        raft,
        tokens,
        openAccount: accountOpener({ clock }),
        catalog,
        logs,
        asker,
        clock,
      },
    );
    const peers = (): readonly PeerInfo[] => store.members();
    this.control = new ForwardingClient(
      { nodeId },
      { service, raft, peers, transport: new RpcLeaderTransport(deps.clients), clock, logger },
    );
    this.events = new SwarmEventLog(store);
    this.feed = new Feed({
      store,
      status: () => feedStatus(service.status()),
      clock,
      pause: nextTurn,
    });
    const ask: SwitchboardDeps["ask"] = async (ref, question, signal) => {
      await this.control.call("node.connect", { ref, question }, signal);
    };
    this.tunnels = new Switchboard({ ask, self: options.self, ids: deps.ids, clock });
    const view = store.view;
    this.images = new ImageOffers({ ...deps.images, nodeId, view, clock });
    this.imageRescue = new ImageRescue({
      ...deps.images,
      view,
      openTunnel: (...args) => this.tunnels.open(...args),
      bucket: cluster.imageSource,
      clock,
      logger,
    });
    const leaderAddr = (): string | null => leaderAddrOf(raft, view);
    const rights = new NodeRights(store, {
      isCurrent: () => raft.status().role === "leader" && leadership.dispatcher !== null,
      // Only a voter's view of the leader counts. A learner (a manager without a vote) would not notice
      // that its leader has gone silent.
      hasKnownLeader: () =>
        leaderAddr() !== null && raft.status().conf.voters.includes(raft.raftId),
    });
    this.rights = rights;
    this.#server = new RpcServer(
      { listenAddr: options.listenAddr },
      {
        identity: deps.identity,
        clock,
        logger,
        isRemoved: id => rights.isRemoved(id),
        isDemoted: (id, certificate) => rights.isDemoted(id, certificate),
        isRenewed: id => rights.isValid(id, clock.nowMs()),
        isLast: (id, certificate) => rights.isLast(id, certificate),
      },
    );
    const server = this.#server;
    const backend = new StateCaBackend({ clusterId: options.clusterId }, { store, raft });
    const slowestClockMs = (): number => leadership.dispatcher?.slowestClockMs() ?? clock.nowMs();
    const caDeps = { backend, external, slowestClockMs, clock, rng, logger };
    this.ca = new CaServer({}, caDeps);
    server.addService(CAService, caHandlers(this.ca), CA_ACCESS);
    server.addService(ControlRpc, controlHandlers(service, { logger }), CONTROL_ACCESS);
    server.addService(
      MembershipService,
      membershipHandlers({
        clusterId: options.clusterId,
        clients: deps.clients,
        raft,
        store,
        gate: store.gate,
        admit: (ref, signal) => this.control.call("node.admit", { ref }, signal),
        clock,
      }),
      MEMBERSHIP_ACCESS,
    );
    server.addService(GroupService, groupHandlers({ raft, store }), GROUP_ACCESS);
    const dispatcher = (): Dispatcher | null => leadership.dispatcher;
    const sessions = dispatcherHandlers({ dispatcher, leaderAddr: () => leaderAddr() ?? "" });
    server.addService(DispatcherService, sessions, DISPATCHER_ACCESS);
    server.onTunnel((socket, peer) => void this.tunnels.accept(socket, peer.nodeId));
    server.onRelay(socket => void relay(socket, { leaderAddr, clock, logger }));
    const giver = new ImageGiver({
      store: deps.images.store,
      recover: (image, to, signal) => deps.images.taker.recover(image, !isMember(view, to), signal),
      mayTake: (image, to) => mayTake(view, image, to),
      needed: () => neededNames(view),
      logger,
    });
    server.onHttp((socket, peer) => giver.accept(socket, peer.nodeId));
    server.addNativeService(
      RaftService,
      raftServiceHandlers(() => transport),
      RAFT_ACCESS,
    );
  }

  /** The images among `names` that a service needs. */
  neededImages(names: readonly string[]): readonly string[] {
    const needed = neededNames(this.store.view);
    return names.filter(name => needed.has(name));
  }

  get clusterVersion(): MinorVersion | null {
    const [cluster] = this.store.view.table("cluster").all();
    return cluster === undefined ? null : storedVersion(cluster);
  }

  /** Number of connected nodes; null while this manager does not lead. */
  get sessions(): number | null {
    return this.#leadership.dispatcher?.sessionCount ?? null;
  }

  metrics(): readonly Family[] {
    return managerFamilies(this, this.#counts, this.#deps.clock.nowMs());
  }

  /**
   * Before this manager stops, waits briefly for the leader to disarm the standbys of other hosts, if the
   * quorum is at risk. A task with an armed standby stops answering when the cluster has no leader.
   */
  prepareStop(sayStopping: () => void): Promise<void> {
    const { nodeId } = this.#options.self;
    return haveOthersDisarmed({ store: this.store, clock: this.#deps.clock, nodeId, sayStopping });
  }

  /** Opens the log and applies committed entries. Throws data_loss or failed_precondition. */
  static async open(options: ManagerOptions, deps: ManagerDeps): Promise<Manager> {
    const { clock, rng, logger } = deps;
    const raftDir = raftDirOf(options.dataDir);
    const sealer = new AesGcmSealer({ dek: await loadDek(raftDir, deps.identity.unlockKey) });
    const record = new ManagerCounters();
    const onSubmitted = (tookMs: number): void => record.submitted(tookMs);
    const store = new ReplicatedStore({ freezesRows: false }, { clock, logger, onSubmitted });
    const keepOldSnapshots = (): number => oldSnapshotsOf(store.view);
    const { clusterId, self, readOnly = null } = options;
    const storage = new LevelRaftStorage(
      { dir: raftDir, keepOldSnapshots, readOnly },
      { sealer, clock },
    );
    const transport = new GrpcRaftTransport(
      { clusterId, self },
      {
        dial: peer => deps.raftClients.ownClient(RaftClient, peer.addr, { nodeId: peer.nodeId }),
        clock,
        rng,
        log: logger,
        nodeIdOf: call => peerOf(call)?.nodeId ?? "",
      },
    );
    const raft = await RaftDriver.open(
      {
        ...DRIVER_DEFAULTS,
        clusterId,
        self,
        start: options.start,
        readOnly,
        knownPeers: options.knownPeers,
        tickMs: options.tickMs,
      },
      {
        storage,
        transport,
        stateMachine: store,
        clock,
        rng,
        log: logger,
        createCore: (config, coreDeps) => new RaftCore(config, coreDeps),
        nextTurn,
        logLimits: () => logLimitsOf(store.view),
        cannotWrite: raftId => cannotWrite(store.view, raftId),
        onSnapshot: tookMs => record.tookSnapshot(tookMs),
      },
    );
    store.attach(raft);
    return new Manager(options, deps, { store, raft, transport, record, sealer });
  }

  /** Binds the cluster port. Rejects if that is not possible; it may be called again. */
  async listen(): Promise<void> {
    await this.#server.start();
  }

  /** Serves until the signal aborts, and then hands leadership over. Rejects if the log fails. */
  async run(signal: AbortSignal): Promise<void> {
    const group = new TaskGroup(signal);
    // `recheck` checks the rights of open calls again, which depend on the leader and the nodes' roles.
    const stopListening = this.raft.onLeadership(event => {
      this.record.sawLeader(event);
      queueMicrotask(() => this.#server.recheck());
    });
    const endLeadership = this.#leadership.start(group.signal);
    const stopCommits = this.store.onCommit(commit => {
      if (this.#leadership.isActive) this.record.committed(commit);
      if (commit.events.some(mayRevokeRights)) queueMicrotask(() => this.#server.recheck());
      for (const event of commit.events) {
        const isDown = event.table === "nodes" && event.after?.status.state === "down";
        if (isDown) this.tunnels.onNodeDown(event.id);
      }
    });
    // Raft stops last, because it is needed to hand leadership over.
    group.start("raft", inner => this.raft.run(inner));
    const raftDir = raftDirOf(this.#options.dataDir);
    const guard = new KeyGuard(
      { raftDir },
      { ...this.#deps, raft: this.raft, store: this.store, sealer: this.#sealer },
    );
    const quorum = {
      ...this.#notify,
      control: this.control,
      isClone: () => this.#deps.isClone?.() === true,
    };
    group.start("quorum", inner => watchQuorum(quorum, inner, this.#deps.told));
    if (this.raft.readOnly === null) {
      group.start("keys", inner => guard.run(inner));
      group.start("images", inner =>
        keepCopies({ ...this.#deps, store: this.store, raft: this.raft }, inner),
      );
    }
    try {
      await group.ended();
    } finally {
      stopListening();
      stopCommits();
      await endLeadership();
      this.#planFile.close();
      await group.close().finally(async () => {
        this.control.close();
        this.tunnels.close();
        await this.#server.close(SERVER_GRACE_MS);
        this.events.close();
        this.feed.close();
      });
    }
  }
}

interface ManagerParts {
  readonly store: ReplicatedStore;
  readonly raft: RaftDriver;
  readonly transport: GrpcRaftTransport;
  readonly record: ManagerCounters;
  readonly sealer: AesGcmSealer;
}

function feedStatus({ leaderNodeId, managers }: RaftView): FeedStatus {
  return {
    leader: leaderNodeId,
    managers: managers.map(({ nodeId, reachable }) => ({ nodeId, reachable })),
  };
}
