import { ApiClient } from "../../cli/client.ts";
import type { Clock } from "../../src/base/clock.ts";
import { PRODUCT_VERSION } from "../../src/base/version.ts";
import type { Right } from "../../src/model/access/person.ts";
import type { AccessGrant } from "../../src/model/answers/access-view.ts";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import type { Change } from "../../src/model/state/change.ts";
import { EDGE_ID } from "../../src/model/state/edge.ts";
import { specRowId } from "../../src/model/state/rows.ts";
import type { TaskState } from "../../src/model/state/task-state.ts";
import { newKeyPairSync } from "../../src/pki/keys.ts";
import type { ProgressStatus } from "../../src/raft/core/types.ts";
import { Feed } from "../../src/state/feed/feed.ts";
import { realClock } from "../../src/system/real.ts";
import { type ApiRig, apiRig, type ControlRig, controlRig, SELF_ID } from "./control-rig.ts";
import { eventually } from "./eventually.ts";
import { ask, FakeEngine } from "./fake-engine.ts";
import { PageLogs, PageNodes } from "./page-nodes.ts";
import { freePort } from "./raft-grpc-node.ts";
import { aNetwork, aNode, aService, aStatus, aTask, createService } from "./rows.ts";

/** A manager's real API over a simulated cluster of any size, to test the page of `swarmd ui`. */

const NAMES = [
  ...["web", "api", "auth", "cart", "search", "mail", "worker", "images", "billing", "metrics"],
  ...["queue", "cache", "reports", "gateway", "sessions", "stock", "orders", "events", "proxy"],
  ...["exports", "prices", "reviews", "uploads", "status"],
];
const MANAGERS = 3;
const MIB = 2 ** 20;
const GIB = 2 ** 30;
const TASKS_OF_A_SERVICE = 6;
/** Of the tasks on this host. Only its Engine exists, so only they have a shell. */
export const CONTAINER_ID = "c0ffee".repeat(10);
const MAX_CHANGES = 200;
const HOUR_MS = 3_600_000;
/** A text that runs a script if the page takes it for HTML. */
export const MARKUP = '<img src="x" onerror="document.title=1">';
const AUTHORITY = { authority: "https://ca.example/dir", authorityRootPem: "", email: "" };
const ACCOUNT = { accountKeyPem: "KEY", thumbprint: "", accountUrl: "" };
/** The row that turns the reverse proxy on. */
export const EDGE = { id: EDGE_ID, constraints: [], ...AUTHORITY, ...ACCOUNT };

export interface PageClusterOptions {
  readonly hosts: number;
  readonly tasks: number;
  /** Adds a host that is down, waiting tasks, failures and a running update. */
  readonly hasTrouble?: boolean;
  /** The client is a remote user with a key for this right, instead of a user of the socket. */
  readonly right?: Right;
}

interface Place {
  readonly id: string;
  readonly name: string;
}

export class PageCluster {
  readonly rig: ControlRig;
  readonly engine = new FakeEngine();
  readonly nodes = new PageNodes();
  /** New rows are as old as this. */
  #agoMs = 0;
  readonly #clock: Clock = { ...realClock, nowMs: () => Date.now() - this.#agoMs };
  readonly #hosts: readonly Place[];
  readonly #feed: Feed;
  #api: ApiRig | null = null;
  #apiAddr = "";

  private constructor({ hosts }: PageClusterOptions) {
    this.rig = controlRig({
      clock: this.#clock,
      logs: new PageLogs(),
      asker: this.nodes,
    });
    this.#hosts = Array.from({ length: hosts }, (_, i) => ({
      id: i === 0 ? SELF_ID : idOf("node", i + 1),
      name: i < MANAGERS ? `m${i + 1}` : `w${i - MANAGERS + 1}`,
    }));
    const managers = this.#hosts.slice(0, MANAGERS);
    this.rig.raft.voters = managers.map((_, i) => i + 1);
    this.rig.raft.progress = this.rig.raft.voters.map(id => progressOf(id, id === 2 ? 6 : 10));
    this.#feed = new Feed({
      store: this.rig.store,
      status: () => ({
        leader: SELF_ID,
        managers: managers.map(({ id: nodeId }) => ({ nodeId, reachable: true })),
      }),
      clock: realClock,
      pause: () => new Promise(resolve => setImmediate(resolve)),
    });
    this.rig.lifecycle.watched = this.#feed;
  }

  static async start(options: PageClusterOptions): Promise<PageCluster> {
    const cluster = new PageCluster(options);
    await cluster.engine.start();
    // The shell echoes its input.
    cluster.engine.json(`POST /containers/${CONTAINER_ID}/exec`, { Id: "shell" }, 201);
    cluster.engine.json("POST /exec/shell/resize", {});
    // The Engine has no events of its own. The answer for the past ends.
    cluster.engine.on("GET /events", ({ url = "" }, response) => {
      response.writeHead(200).flushHeaders();
      if (url.includes("until=")) response.end();
    });
    cluster.#fill(options.tasks);
    if (options.hasTrouble === true) cluster.#trouble();
    if (options.right) cluster.#apiAddr = `127.0.0.1:${await freePort()}`;
    cluster.#api = await apiRig(
      cluster.rig,
      cluster.engine.socketPath,
      realClock,
      cluster.#apiAddr,
      PRODUCT_VERSION,
    );
    return cluster;
  }

  async clientOf({ right }: PageClusterOptions): Promise<ApiClient> {
    if (right === undefined) return new ApiClient(`unix://${this.socketPath}`);
    const known = this.rig.store.view.table("nodes").get(SELF_ID)?.description ?? null;
    const description = known && { ...known, apiAddr: this.#apiAddr };
    this.#put({ op: "patch", table: "nodes", id: SELF_ID, fields: { description } });
    const { publicKeyPem: PublicKey, keyPem: key } = newKeyPairSync();
    const json = { Name: "bob", Role: right.role, Project: right.project, PublicKey };
    const { body } = await ask(this.socketPath, "POST", "/swarmd/v1/access", { json });
    const { rootPem: ca, certificatePem: cert } = body as AccessGrant;
    const client = new ApiClient(`tcp://${this.#apiAddr}`, {
      tls: { ca, cert, key, trustsAll: false },
    });
    await eventually(() => client.get("/nodes"), { what: "the port for remote users" });
    return client;
  }

  get socketPath(): string {
    return this.#api?.socketPath ?? "";
  }

  /** Changes the state of a task. */
  setTask(id: string, state: TaskState): void {
    const status = aStatus(state, { timestampMs: Date.now(), message: state });
    this.#put({ op: "taskStatus", id, status });
  }

  async close(): Promise<void> {
    this.#feed.close();
    await this.#api?.close();
    await this.engine.close();
  }

  #put(...changes: readonly Change[]): void {
    for (let i = 0; i < changes.length; i += MAX_CHANGES) {
      this.rig.store.put(...changes.slice(i, i + MAX_CHANGES));
    }
  }

  /** Creates a healthy cluster that has run for two days. */
  #fill(tasks: number): void {
    this.#agoMs = 49 * HOUR_MS;
    const spec = { Name: "shop", Driver: "overlay" };
    this.#put(
      { op: "delete", table: "nodes", id: SELF_ID },
      ...this.#hosts.map(hostChange),
      ...this.#hosts.slice(1, MANAGERS).map(memberChange),
      {
        op: "create",
        table: "networks",
        row: aNetwork({ id: idOf("net", 1), spec }),
      },
    );
    const names = NAMES.slice(0, Math.ceil(tasks / TASKS_OF_A_SERVICE));
    let placed = 0;
    names.forEach((name, i) => {
      const count = Math.floor(tasks / names.length) + (i < tasks % names.length ? 1 : 0);
      const spec = specOf(name, count, "2.4.1");
      const ports = [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 8_000 + i }] as const;
      const endpoint = { spec: {}, ports, virtualIps: [] };
      this.#put(
        ...createService(aService({ id: serviceId(name), spec, endpoint })),
        ...Array.from({ length: count }, (_, slot) => {
          const host = this.#hosts[placed++ % this.#hosts.length];
          return this.#task(name, slot + 1, host?.id ?? "", "running");
        }),
      );
    });
    this.#agoMs = 0;
  }

  #task(name: string, slot: number, nodeId: string, state: TaskState, version = 1): Change {
    const timestampMs = this.#clock.nowMs() + 2_000;
    const message = state === "running" ? "started" : state;
    const id = idOf(`${name}v${version}x`, slot);
    const containerId = nodeId === SELF_ID ? CONTAINER_ID : Buffer.from(id).toString("hex");
    return {
      op: "create",
      table: "tasks",
      row: aTask({
        id,
        serviceId: serviceId(name),
        serviceName: name,
        slot,
        nodeId,
        specVersion: version,
        networks: [{ networkId: idOf("net", 1), addresses: ["10.0.1.9/24"], aliases: [name] }],
        status: aStatus(state, { timestampMs, message, containerId }),
      }),
    };
  }

  /**
   * Adds trouble: the last host is down, another is drained, `api` is being updated, no host has
   * room for `auth`, and `cart` fails.
   */
  #trouble(): void {
    const [drained, down] = [this.#hosts[MANAGERS], this.#hosts.at(-1)];
    const others = this.#hosts.filter(host => host !== drained && host !== down);
    const tasks = [...this.rig.store.view.table("tasks").all()];
    const lost = tasks.filter(({ nodeId }) => nodeId === drained?.id || nodeId === down?.id);
    this.#agoMs = HOUR_MS;
    const state = { state: "down", message: "heartbeat failure", addr: "10.0.0.9" } as const;
    const spec = { Role: "worker", Availability: "drain" } as const;
    this.#put(
      { op: "patch", table: "nodes", id: down?.id ?? "", fields: { status: state } },
      { op: "patch", table: "nodes", id: drained?.id ?? "", fields: { spec } },
      ...lost.flatMap<Change>((task, i) => [
        { op: "delete", table: "tasks", id: task.id },
        this.#task(task.serviceName, task.slot, others[i % others.length]?.id ?? "", "running"),
      ]),
    );
    this.#update("api", others);
    this.#agoMs = 90_000;
    this.#put(...this.#scaleBeyondRoom("auth"));
    for (const i of [1, 2, 3]) {
      this.#agoMs = i * 40_000;
      this.#put(failedTask("cart", i, others[i]?.id ?? "", this.#clock.nowMs()));
    }
    this.#agoMs = 0;
  }

  #scaleBeyondRoom(name: string): Change[] {
    const service = this.rig.store.view.table("services").get(serviceId(name));
    const replicas = service?.spec.Mode?.Replicated?.Replicas ?? 0;
    const spec = specOf(name, replicas + 3, "2.4.1");
    const tasks = [1, 2, 3].map(i => waitingTask(name, replicas + i, this.#clock.nowMs()));
    return [{ op: "patch", table: "services", id: serviceId(name), fields: { spec } }, ...tasks];
  }

  /** Starts an update: two tasks are new, and the next one starts. */
  #update(name: string, hosts: readonly Place[]): void {
    this.#agoMs = 42_000;
    const service = this.rig.store.view.table("services").get(serviceId(name));
    if (service === undefined) return;
    const fields = {
      specVersion: 2,
      previousSpec: service.spec,
      previousSpecVersion: 1,
      spec: specOf(name, service.spec.Mode?.Replicated?.Replicas ?? 0, "2.5.0"),
      updateStatus: {
        state: "updating" as const,
        message: "update in progress",
        startedAtMs: this.#clock.nowMs(),
        completedAtMs: 0,
      },
    } as const;
    const row = { id: specRowId(service.id, 2), serviceId: service.id, specVersion: 2 };
    this.#put(
      { op: "patch", table: "services", id: service.id, fields },
      { op: "create", table: "serviceSpecs", row: { ...row, spec: fields.spec } },
    );
    for (const slot of [1, 2, 3]) {
      this.#agoMs = slot === 3 ? 3_000 : 40_000;
      const state = slot === 3 ? "starting" : "running";
      this.#put(
        { op: "delete", table: "tasks", id: idOf(`${name}v1x`, slot) },
        this.#task(name, slot, hosts[slot % hosts.length]?.id ?? "", state, 2),
      );
    }
  }
}

/** Returns an id as long as those of swarm mode, and the same in each run. */
function idOf(kind: string, number: number): string {
  return `${kind}${String(number).padStart(25 - kind.length, "0")}`;
}

function serviceId(name: string): string {
  return idOf(name, 0);
}

function hostChange({ id, name }: Place, i: number): Change {
  const role = i < MANAGERS ? "manager" : "worker";
  const { description } = aNode({ id });
  return {
    op: "create",
    table: "nodes",
    row: aNode({
      id,
      certRole: role,
      spec: { Role: role, Availability: "active" },
      overlayIndex: i + 1,
      description: description && {
        ...description,
        hostname: name,
        overlay: { problem: "", publicKey: "", addr: `10.0.0.${i + 1}` },
        resources: { nanoCpus: 16e9, memoryBytes: 64 * GIB, generic: [] },
      },
      status: {
        state: "ready",
        message: "",
        addr: `10.0.${Math.floor(i / 250)}.${(i % 250) + 1}`,
      },
    }),
  };
}

/** The first manager has been a member from the start. */
function memberChange({ id: nodeId }: Place, i: number): Change {
  const raftId = i + 2;
  const row = { id: `${raftId}`, nodeId, raftId, addr: `10.0.0.${raftId}:2377` };
  return { op: "create", table: "members", row };
}

function progressOf(id: number, match: number): ProgressStatus {
  return {
    id,
    match,
    next: match + 1,
    state: "replicate",
    learner: false,
    recentlyActive: true,
    paused: false,
    inflightMessages: 0,
    inflightFull: false,
    pendingSnapshot: 0,
  };
}

function specOf(name: string, replicas: number, tag: string): NamedSpec {
  return {
    Name: name,
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: {
      ContainerSpec: {
        Image: `registry.example/shop/${name}:${tag}`,
        Env: [`RELEASE=${tag}`, "REGION=north"],
      },
      Resources: { Reservations: { NanoCPUs: 4e8, MemoryBytes: 1_536 * MIB } },
    },
    UpdateConfig: { Parallelism: 1, Delay: 45e9, Monitor: 5e9, Order: "start-first" },
  };
}

function waitingTask(name: string, slot: number, timestampMs: number): Change {
  const err =
    "no suitable node (insufficient resources on 5 nodes): 48 GiB memory requested, at most 23.5 GiB free on w1";
  const status = aStatus("pending", { timestampMs, err, message: "pending task scheduling" });
  const ids = { id: idOf(`${name}v1x`, slot), serviceId: serviceId(name), serviceName: name };
  return { op: "create", table: "tasks", row: aTask({ ...ids, slot, status }) };
}

function failedTask(name: string, slot: number, nodeId: string, timestampMs: number): Change {
  const err = "task: non-zero exit (137)";
  const status = aStatus("failed", { timestampMs, err, exitCode: 137, message: "started" });
  const ids = { id: idOf(`${name}failed`, slot), serviceId: serviceId(name), serviceName: name };
  const row = aTask({ ...ids, slot, nodeId, status, desiredState: "shutdown" });
  return { op: "create", table: "tasks", row };
}
