import { setMaxListeners } from "node:events";
import { errorMessage } from "../../src/base/errors.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import type { Logger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import { ForwardingClient } from "../../src/control/client.ts";
import type { BucketCatalog, LeaderTransport } from "../../src/control/ports.ts";
import { ControlService } from "../../src/control/service.ts";
import type { LeaderDeps } from "../../src/daemon/leader/duties.ts";
import { Leadership } from "../../src/daemon/leader/leadership.ts";
import { newLeaderPlanners } from "../../src/daemon/leader/planners.ts";
import { OPERATIONS, type Operations, SERVICE_CHECKS } from "../../src/daemon/operations.ts";
import type { Dispatcher } from "../../src/dispatcher/dispatcher.ts";
import type { QuestionCarrier } from "../../src/model/node/ask.ts";
import { newDueTimesReader } from "../../src/orchestrator/due-times.ts";
import { RaftCore } from "../../src/raft/core/raft-core.ts";
import {
  DRIVER_DEFAULTS,
  type DriverDeps,
  type DriverOptions,
  RaftDriver,
} from "../../src/raft/driver.ts";
import type { RaftNode } from "../../src/raft/ports.ts";
import { LevelRaftStorage } from "../../src/raft/storage/level-storage.ts";
import type { RaftStorage } from "../../src/raft/storage/raft-storage.ts";
import { plainSealer } from "../../src/raft/storage/sealer.ts";
import { ReplicatedStore } from "../../src/state/store.ts";
import { NO_CATALOG, NO_CLUSTER_BACKUP } from "../support/no-bucket.ts";
import { NO_ENGINE } from "../support/no-engine.ts";
import type { SimDisk } from "./disk.ts";
import { PlannerChecks } from "./planner-checks.ts";
import type { SimProcess } from "./process.ts";
import type { Silences } from "./silences.ts";
import type { SimTransport } from "./transport.ts";
import { WatchedCore, WatchedMachine, WatchedStorage } from "./watched.ts";
import type { Witness } from "./witness.ts";
import type { World } from "./world.ts";

const DATA_DIR = "/data";

export type RaftTuning = Pick<
  DriverOptions,
  "tickMs" | "electionTicks" | "heartbeatTicks" | "snapshotEntries" | "logEntriesForSlowFollowers"
>;

export interface ManagerOptions {
  readonly self: DriverOptions["self"];
  readonly clusterId: string;
  readonly start: DriverOptions["start"];
  readonly tuning: RaftTuning;
  readonly seed: number;
}

/** How a manager reaches the bucket and the receivers of notifications. */
export type Outside = Pick<LeaderDeps, "cluster" | "catalog" | "call"> & {
  readonly catalog: BucketCatalog;
};

export const NO_OUTSIDE: Outside = {
  cluster: NO_CLUSTER_BACKUP,
  catalog: NO_CATALOG,
  call: () => Promise.reject(new Error("the simulated cluster has no receivers")),
};

/** The rest of a daemon whose host also runs tasks. */
export interface DaemonParts {
  outside(store: ReplicatedStore, process: SimProcess): Outside;
  start(manager: SimManager): void;
}

export interface ManagerDeps {
  readonly parts: DaemonParts | null;
  readonly world: World;
  readonly process: SimProcess;
  readonly disk: SimDisk;
  readonly transport: SimTransport;
  readonly forward: LeaderTransport;
  readonly carrier: (sessions: QuestionCarrier) => QuestionCarrier;
  readonly witness: Witness;
  readonly silences: Silences;
  readonly logger: Logger;
}

/**
 * The parts of src/daemon/node/manager.ts with a simulated disk, network and clock, and without
 * certificates and sockets.
 */
export class SimManager {
  readonly raftId: number;
  readonly raft: RaftNode;
  readonly store: ReplicatedStore;
  readonly service: ControlService<Operations>;
  readonly control: ForwardingClient<Operations>;
  readonly process: SimProcess;
  readonly silences: Silences;
  readonly #leadership: Leadership;

  private constructor(
    options: ManagerOptions,
    deps: ManagerDeps,
    parts: { readonly raft: RaftNode; readonly store: ReplicatedStore },
  ) {
    const { raft, store } = parts;
    this.raftId = options.self.raftId;
    this.process = deps.process;
    this.silences = deps.silences;
    this.raft = raft;
    this.store = store;
    const { nodeId } = options.self;
    const { clock } = deps.process;
    const { logger, witness } = deps;
    const ids = new RngIdSource(new SeededRng(options.seed + 1));
    const onBroken = (error: unknown): void =>
      witness.fail("no-broken-invariant", `leader ${this.raftId}: ${errorMessage(error)}`);
    const outside = deps.parts?.outside(store, deps.process) ?? NO_OUTSIDE;
    const newPlanners = () => newLeaderPlanners(newDueTimesReader());
    this.#leadership = new Leadership(
      { nodeId },
      {
        store,
        raft,
        planners: () => new PlannerChecks(newPlanners, witness).planners,
        clock,
        ids,
        logger,
        onBroken,
        ...(deps.parts === null && { carrier: deps.carrier }),
        ...outside,
        engine: NO_ENGINE,
        context: (by, signal) => this.service.ownContext(by, signal),
        managers: () => this.service.status().managers,
      },
    );
    this.service = new ControlService(
      { nodeId },
      {
        operations: OPERATIONS,
        serviceChecks: SERVICE_CHECKS,
        store,
        raft,
        openAccount: async () => "account",
        catalog: outside.catalog,
        tokens: {
          newJoinToken: role => `token-${role}`,
          newUnlockKey: () => "unlock-key",
          newMeshKey: () => "mesh-key",
          nextRoot: async present => ({ ...present, crossSignedPem: "" }),
          checkRoot: async () => undefined,
          reachesCa: async () => false,
          newAccessRoot: async () => ({ certPem: "", keyPem: "" }),
          signPerson: ({ publicKeyPem }) => ({ certificatePem: "", key: publicKeyPem }),
        },
        logs: () => this.dispatcher?.logs ?? null,
        asker: () => this.dispatcher ?? null,
        clock,
      },
    );
    this.control = new ForwardingClient(
      { nodeId },
      {
        service: this.service,
        raft,
        peers: () => store.members(),
        transport: deps.forward,
        clock,
        logger,
      },
    );
  }

  /** Null on other managers, and before the leader's duties have begun. */
  get dispatcher(): Dispatcher | null {
    return this.#leadership.dispatcher;
  }

  get leaderAddr(): string {
    const { leaderId } = this.raft.status();
    return this.store.members().find(peer => peer.raftId === leaderId)?.addr ?? "";
  }

  static async open(options: ManagerOptions, deps: ManagerDeps): Promise<SimManager> {
    const { process, logger } = deps;
    const store = new ReplicatedStore({}, { clock: process.clock, logger });
    const { clusterId, self, start, tuning } = options;
    const raft = await RaftDriver.open(
      { ...DRIVER_DEFAULTS, ...tuning, clusterId, self, start, knownPeers: [] },
      driverDeps(options, deps, store),
    );
    store.attach(raft);
    return new SimManager(options, deps, { raft, store });
  }

  /** Like `Manager.run`, runs the log, and the leader's duties while this manager leads. */
  async run(signal: AbortSignal): Promise<void> {
    setMaxListeners(0, signal);
    const endLeadership = this.#leadership.start(signal);
    try {
      await this.raft.run(signal);
    } finally {
      await endLeadership();
    }
  }
}

function driverDeps(
  options: ManagerOptions,
  deps: ManagerDeps,
  store: ReplicatedStore,
): DriverDeps {
  const { process, disk, transport, logger, witness, world } = deps;
  const watch = { raftId: options.self.raftId, witness, world };
  const level: RaftStorage = new LevelRaftStorage(
    { dir: DATA_DIR },
    { sealer: plainSealer, clock: process.clock, ...disk.mount(process) },
  );
  const storage = new WatchedStorage(level, watch);
  return {
    storage,
    transport,
    stateMachine: new WatchedMachine(store, { ...watch, store, storage }),
    clock: process.clock,
    rng: new SeededRng(options.seed),
    log: logger,
    createCore: (config, coreDeps) => {
      return new WatchedCore(new RaftCore(config, coreDeps), watch);
    },
    nextTurn: () => process.sleep(0),
  };
}
