import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { OwnApiCredentials } from "../../src/api/access/credentials.ts";
import type {
  ClusterFeed,
  LocalNodeInfo,
  ManagerParts,
  NodeLifecycle,
  Tunnels,
  WorkerParts,
} from "../../src/api/ports.ts";
import { ApiServer } from "../../src/api/server.ts";
import type { Clock } from "../../src/base/clock.ts";
import { SwarmError } from "../../src/base/errors.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import { ForwardingClient } from "../../src/control/client.ts";
import type {
  AccountOpener,
  BucketCatalog,
  LeaderTransport,
  LogSource,
  NodeAsker,
} from "../../src/control/ports.ts";
import { ControlService } from "../../src/control/service.ts";
import { SwarmEventLog } from "../../src/control/swarm-events.ts";
import { OPERATIONS, type Operations, SERVICE_CHECKS } from "../../src/daemon/operations.ts";
import { API_ROUTES } from "../../src/daemon/routes.ts";
import type { RequestLine } from "../../src/model/access/audit-log.ts";
import type { AttachedNetwork } from "../../src/model/node/name-resolution.ts";
import { type MinorVersion, OWN_VERSION } from "../../src/model/state/versions.ts";
import { newAccessRoot, signPerson } from "../../src/pki/access.ts";
import type { PeerInfo, RaftNode } from "../../src/raft/ports.ts";
import { realClock } from "../../src/system/real.ts";
import { MemoryStore } from "./memory-store.ts";
import { NO_CATALOG } from "./no-bucket.ts";
import { NO_HOLD } from "./no-hold.ts";
import type { ControlClient } from "./operations.ts";
import { aCluster, aNetwork, aNode } from "./rows.ts";

export const SELF_ID = "1".repeat(25);

/** A Raft node whose role and reachability a test sets. */
class ScriptedRaft implements RaftNode {
  readonly raftId = 1;
  leaderId = 1;
  term = 1;
  voters = [1];
  progress: ReturnType<RaftNode["status"]>["progress"] = [];
  readonly unreachable = new Set<number>();
  /** Set to make read barriers fail. */
  barrierError: SwarmError | null = null;
  barriers = 0;
  failure: unknown = null;

  async propose(): Promise<unknown> {
    throw new SwarmError("internal", "writes go to the memory store");
  }
  async readBarrier(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.barriers += 1;
    if (this.barrierError !== null) throw this.barrierError;
  }
  addMember(): Promise<void> {
    return Promise.resolve();
  }
  removeMember(): Promise<void> {
    return Promise.resolve();
  }
  transferLeadership(): Promise<void> {
    return Promise.resolve();
  }
  status(): ReturnType<RaftNode["status"]> {
    const conf = {
      voters: this.voters,
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    };
    return {
      id: this.raftId,
      term: this.term,
      vote: 0,
      commit: 10,
      applied: 10,
      lastIndex: 10,
      role: this.leaderId === this.raftId ? "leader" : "follower",
      leaderId: this.leaderId,
      lastTerm: 1,
      transferTarget: 0,
      conf,
      progress: this.progress,
    };
  }
  reachable(raftId: number): boolean {
    return !this.unreachable.has(raftId);
  }
  onLeadership(): () => void {
    return () => undefined;
  }
  run(): Promise<void> {
    return Promise.resolve();
  }
}

interface LifecycleParts extends Pick<ControlRig, "client" | "events"> {
  readonly credentials: OwnApiCredentials;
}

function notScripted(): never {
  throw new SwarmError("unavailable", "the test has not set this part of the manager");
}

/** Those of a manager without images of its own. */
export const NO_OFFERS: ManagerParts["images"] = {
  inspect: async () => null,
  mayOffer: async () => false,
  offer: async () => null,
  offerContent: async () => null,
  offerLast: async () => new Map(),
  volumesOf: async () => [],
  isGenuine: async () => true,
  inUse: async () => null,
  firstLayers: async () => notScripted(),
  bestBase: async () => null,
  noteCopies: async () => null,
  pushRefusal: async () => notScripted(),
  load: async () => notScripted(),
  loadPushed: async () => notScripted(),
  copyToEngine: async () => notScripted(),
};

/** A node that records the calls. */
class ScriptedLifecycle implements NodeLifecycle, WorkerParts {
  readonly volumeHold = NO_HOLD;
  info: LocalNodeInfo = {
    localNodeState: "active",
    nodeId: SELF_ID,
    nodeAddr: "10.0.0.1",
    isManager: true,
    error: "",
    warnings: [],
    remoteManagers: [{ nodeId: SELF_ID, addr: "10.0.0.1:2377" }],
  };
  readonly asked: unknown[][] = [];
  readonly #rig: LifecycleParts;

  constructor(rig: LifecycleParts) {
    this.#rig = rig;
  }

  state(): LocalNodeInfo {
    return this.info;
  }
  become(state: "inactive" | "worker" | "preparing" | "manager"): void {
    const nodeId = state === "inactive" ? "" : SELF_ID;
    this.info = {
      ...this.info,
      nodeId,
      localNodeState: state === "inactive" ? "inactive" : "active",
      isManager: state === "manager" || state === "preparing",
      remoteManagers: state === "inactive" ? [] : this.info.remoteManagers,
    };
    this.ready = state === "manager";
  }
  ready = true;
  offers: ManagerParts["images"] = NO_OFFERS;
  /** Set by tests that reach containers of other nodes. */
  reach: Tunnels = { open: async () => notScripted() };
  watched: ClusterFeed = { open: notScripted };

  async init(...args: unknown[]): Promise<string> {
    this.asked.push(["init", args[0]]);
    return SELF_ID;
  }
  async join(...args: unknown[]): Promise<void> {
    this.asked.push(["join", args[0]]);
  }
  async finishLeaving(): Promise<boolean> {
    return false;
  }

  async leave(...args: unknown[]): Promise<void> {
    this.asked.push(["leave", args[0]]);
  }
  async backup(passphrase: string): Promise<AsyncIterable<Uint8Array>> {
    this.asked.push(["backup", passphrase]);
    return (async function* () {
      yield Buffer.from("a ");
      yield Buffer.from("backup");
    })();
  }
  async restoreFromBucket(request: unknown, access: unknown) {
    this.asked.push(["restoreFromBucket", request, access]);
    return { nodeId: SELF_ID, atMs: 0, warnings: [] };
  }

  async restore(request: unknown, file: AsyncIterable<Uint8Array>): Promise<string> {
    const parts: Uint8Array[] = [];
    for await (const part of file) parts.push(part);
    this.asked.push(["restore", request, Buffer.concat(parts).toString()]);
    return SELF_ID;
  }
  async unlock(...args: unknown[]): Promise<void> {
    this.asked.push(["unlock", args[0]]);
  }
  async unlockKey(): Promise<string> {
    return "";
  }
  /** The version that the answers of a manager name for the cluster. */
  clusterVersion: MinorVersion | null = OWN_VERSION;
  /** The reason why this node gets no network. Null: it gets every network. */
  attachRefusal: SwarmError | null = null;
  /** The paths of the requests that were passed to the Engine. */
  readonly prepared: string[] = [];

  async prepareCopy({ path }: { readonly path: string }): Promise<void> {
    this.prepared.push(path);
  }

  async attachNetwork(networkRef: string): Promise<AttachedNetwork> {
    this.asked.push(["attach", networkRef]);
    if (this.attachRefusal !== null) throw this.attachRefusal;
    return { id: networkRef, gateway: "10.0.1.1", hostOptions: ["ndots:2"] };
  }
  async releaseNetwork(networkId: string): Promise<void> {
    this.asked.push(["release", networkId]);
  }
  control(key: string | null): ControlClient {
    return this.#rig.client.as(key);
  }
  manager(): ManagerParts | null {
    if (!this.ready) return null;
    const control = { as: (key: string | null) => this.control(key) };
    const parts = { control, tunnels: this.reach, images: this.offers, feed: this.watched };
    return { ...parts, clusterVersion: this.clusterVersion };
  }
  events(): SwarmEventLog {
    return this.#rig.events;
  }
  credentials(): OwnApiCredentials {
    return this.#rig.credentials;
  }
}

export interface ControlRig {
  readonly store: MemoryStore;
  readonly raft: ScriptedRaft;
  readonly service: ControlService<Operations>;
  readonly client: ForwardingClient<Operations>;
  readonly lifecycle: ScriptedLifecycle;
  readonly events: SwarmEventLog;
  readonly peers: PeerInfo[];
}

const NO_TRANSPORT: LeaderTransport = {
  call: async () => {
    throw new SwarmError("unavailable", "no other manager");
  },
  logs: () => {
    throw new SwarmError("unavailable", "no other manager");
  },
};

export interface ControlRigOptions {
  readonly transport?: LeaderTransport;
  readonly logs?: LogSource;
  readonly asker?: NodeAsker;
  readonly openAccount?: AccountOpener;
  readonly catalog?: BucketCatalog;
  readonly clock?: Clock;
  /** Absent: it has an ingress network, like every new cluster. */
  readonly hasIngress?: false;
  /** Whether an external CA answers at these URLs. By default, none does. */
  readonly reachesCa?: (urls: readonly string[], rootPem: string) => boolean;
}

/** A single manager over the memory store: control service, client and lifecycle. */
export function controlRig(options: ControlRigOptions = {}): ControlRig {
  const clock = options.clock ?? realClock;
  const store = new MemoryStore(clock);
  const raft = new ScriptedRaft();
  const member = { id: "1", nodeId: SELF_ID, raftId: 1, addr: "10.0.0.1:2377" };
  store.put(
    {
      op: "create",
      table: "cluster",
      row: aCluster({
        joinTokens: { worker: "SWMTKN-1-w", manager: "SWMTKN-1-m" },
        defaultAddrPool: ["10.0.0.0/8"],
      }),
    },
    {
      op: "create",
      table: "nodes",
      row: aNode({
        id: SELF_ID,
        spec: { Role: "manager", Availability: "active" },
        certRole: "manager",
        status: { state: "ready", message: "", addr: "10.0.0.1" },
      }),
    },
    { op: "create", table: "members", row: member },
  );
  if (options.hasIngress !== false) {
    const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
    const subnets = [{ subnet: "10.255.0.0/24", gateway: "10.255.0.1" }];
    store.put({
      op: "create",
      table: "networks",
      row: aNetwork({ id: "ingress", spec, vni: 4_096, subnets }),
    });
  }
  const rng = new SeededRng(11);
  let tokens = 0;
  let unlockKeys = 0;
  const service = new ControlService(
    { nodeId: SELF_ID },
    {
      operations: OPERATIONS,
      serviceChecks: SERVICE_CHECKS,
      store,
      raft,
      clock,
      catalog: options.catalog ?? NO_CATALOG,
      openAccount: options.openAccount ?? (async () => "https://ca.example/accounts/1"),
      logs: () => options.logs ?? null,
      asker: () => options.asker ?? null,
      tokens: {
        nextRoot: async () => ({ certPem: "next", keyPem: "key", crossSignedPem: "cross" }),
        checkRoot: async () => undefined,
        newAccessRoot: () => newAccessRoot({ nowMs: clock.nowMs(), rng }),
        signPerson: (request, root) => signPerson({ ...request, nowMs: clock.nowMs() }, root, rng),
        reachesCa: async (urls, rootPem) => options.reachesCa?.(urls, rootPem) ?? false,
        newMeshKey: () => "mesh-key",
        newUnlockKey: () => {
          unlockKeys += 1;
          return `SWMKEY-1-${unlockKeys}`;
        },
        newJoinToken: role => {
          tokens += 1;
          return `SWMTKN-1-${role}-${tokens}`;
        },
      },
    },
  );
  const peers: PeerInfo[] = [member];
  const client = new ForwardingClient(
    { nodeId: SELF_ID },
    {
      service,
      raft,
      peers: () => peers,
      transport: options.transport ?? NO_TRANSPORT,
      clock,
      logger: silentLogger,
    },
  );
  const events = new SwarmEventLog(store);
  const credentials = new OwnApiCredentials({ clock, rng });
  credentials.follow(store);
  const lifecycle = new ScriptedLifecycle({ client, events, credentials });
  return { store, raft, service, client, lifecycle, events, peers };
}

export interface ApiRig {
  readonly server: ApiServer;
  /** The lines for the audit log. */
  readonly logged: RequestLine[];
  readonly socketPath: string;
  readonly clusterSocketPath: string;
  close(): Promise<void>;
}

/** The API of a rig, on a socket in its own folder. */
export async function apiRig(
  rig: Pick<ControlRig, "lifecycle">,
  engineSocketPath: string,
  clock: Clock = realClock,
  apiAddr = "",
  productVersion = "0.1.0",
): Promise<ApiRig> {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-api-"));
  const socketPath = join(dir, "swarmd.sock");
  const clusterSocketPath = join(dir, "cluster.sock");
  const rng = new SeededRng(7);
  const logged: ApiRig["logged"] = [];
  const server = new ApiServer(
    { socketPath, clusterSocketPath, engineSocketPath, apiAddr, productVersion },
    {
      lifecycle: rig.lifecycle,
      routes: API_ROUTES,
      manager: () => rig.lifecycle.manager(),
      worker: () => rig.lifecycle,
      credentials: rig.lifecycle.credentials(),
      events: rig.lifecycle.events(),
      requests: {
        add: line => void logged.push(line),
        read: async () => ({
          requests: logged.map(line => ({ time: "2026-01-02T03:04:05.000Z", ...line })),
          until: null,
        }),
      },
      ids: new RngIdSource(rng),
      rng,
      clock,
      logger: silentLogger,
    },
  );
  await server.start();
  const close = async (): Promise<void> => {
    await server.close();
    rmSync(dir, { recursive: true, force: true });
  };
  return { server, logged, socketPath, clusterSocketPath, close };
}
