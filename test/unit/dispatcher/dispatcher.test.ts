import * as fc from "fast-check";
import t from "tap";
import { errorMessage, SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { chunkChanges, concernsNodes } from "../../../src/dispatcher/core/assignments.ts";
import { BeatPace } from "../../../src/dispatcher/core/beat-pace.ts";
import { Liveness } from "../../../src/dispatcher/core/liveness.ts";
import { Dispatcher } from "../../../src/dispatcher/dispatcher.ts";
import { NodePresence } from "../../../src/dispatcher/node-presence.ts";
import { Witnesses } from "../../../src/dispatcher/witnesses.ts";
import type { GenericResourceSpec } from "../../../src/model/api/service-spec.ts";
import type { AssignmentChange, LogSubscription } from "../../../src/model/node/assignment.ts";
import type { Change } from "../../../src/model/state/change.ts";
import type { Node, Task } from "../../../src/model/state/rows.ts";
import type { LogLine } from "../../../src/rpc/gen/swarmd/v1/control.ts";
import type {
  LogChunk,
  ManagerMessage,
  NodeMessage,
} from "../../../src/rpc/gen/swarmd/v1/dispatcher.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aCluster, aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

const SECRET = { id: "sec1", spec: { Name: "s", Data: "eA==" } };
const SPEC = {
  Name: "web",
  TaskTemplate: {
    ContainerSpec: { Image: "a:1", Secrets: [{ SecretID: "sec1", SecretName: "s" }] },
  },
};

const STAMPS = { version: 1, createdAtMs: 0, updatedAtMs: 0 };

class World {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  readonly dispatcher: Dispatcher;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor(...extra: Change[]) {
    this.store.put(
      { op: "create", table: "cluster", row: aCluster() },
      { op: "create", table: "nodes", row: aNode({ id: "n1" }) },
      { op: "create", table: "nodes", row: aNode({ id: "n2" }) },
      { op: "create", table: "secrets", row: SECRET },
      ...createService(aService({ id: "svc", spec: SPEC })),
      ...extra,
    );
    const ids = new RngIdSource(new SeededRng(1));
    const { store, clock } = this;
    this.dispatcher = new Dispatcher({ nodeId: "m" }, { store, clock, ids, logger: silentLogger });
    this.#running = this.dispatcher.run(this.#stop.signal);
  }

  async end(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  connect(nodeId: string): Peer {
    return new Peer(this.dispatcher, nodeId);
  }

  state(nodeId: string): string | undefined {
    return this.store.view.table("nodes").get(nodeId)?.status.state;
  }
}

/** The node's side of a session. */
class Peer {
  readonly got: ManagerMessage[] = [];
  closed = false;
  /** Why the manager closed the session. */
  fault: unknown;
  readonly #session: ReturnType<Dispatcher["open"]>;

  constructor(dispatcher: Dispatcher, nodeId: string) {
    this.#session = dispatcher.open({
      remoteIp: "",
      nodeId,
      send: message => void this.got.push(message),
      backlog: 0,
      close: error => {
        this.closed = true;
        this.fault = error;
      },
    });
  }

  say(body: NonNullable<NodeMessage["body"]>): void {
    this.#session.onMessage({ body });
  }

  hello(process = ""): void {
    const description = aNode({ id: "x" }).description;
    const descriptionJson = JSON.stringify(description);
    this.say({ $case: "hello", value: { descriptionJson, addr: "10.0.0.1", process } });
  }

  beat(clockMs = 0): void {
    this.say({ $case: "heartbeat", value: { clockMs } });
  }

  /** Answers all new questions. With null, it answers like a node that does not know them. */
  answerReach(reached: boolean | null, wasServed = false): void {
    // Release 0.1.0 answers "undefined" to a question that it does not know.
    const answerJson = reached === null ? "undefined" : JSON.stringify({ reached, wasServed });
    for (const { body } of this.got.splice(0)) {
      if (body?.$case !== "ask") continue;
      this.say({ $case: "answer", value: { id: body.value.id, answerJson, error: "" } });
    }
  }

  status(sequence: number, taskId: string, state: string): void {
    const updatesJson = [JSON.stringify({ taskId, status: { state, timestampMs: 1 } })];
    this.say({ $case: "statuses", value: { sequence, updatesJson } });
  }

  hangUp(): void {
    this.#session.onClose();
  }

  kinds(): string[] {
    return this.got.map(({ body }) => body?.$case ?? "");
  }

  changes(): AssignmentChange[] {
    return this.got.flatMap(({ body }) =>
      body?.$case === "assignments"
        ? body.value.changesJson.map(json => JSON.parse(json) as AssignmentChange)
        : [],
    );
  }
}

function assigned(id: string, nodeId: string): Change {
  const row = aTask({
    id,
    serviceId: "svc",
    serviceName: "web",
    nodeId,
    status: aStatus("assigned"),
  });
  return { op: "create", table: "tasks", row };
}

t.test("a session begins with all assignments and continues with changes", async t => {
  const world = new World(assigned("t1", "n1"), assigned("t2", "n2"));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("assignments"), { what: "COMPLETE" });
  t.strictSame(
    peer.kinds().slice(0, 4),
    ["heartbeat", "welcome", "managers", "assignments"],
    "the manager answers at once, and welcomes the node after the commit",
  );
  t.strictSame(
    peer.changes().map(change => `${change.action} ${change.kind}`),
    ["update secret", "update task"],
    "a secret arrives before its task, and only on the task's node",
  );
  t.equal(world.state("n1"), "ready");

  world.store.put(assigned("t3", "n1"));
  t.equal(peer.changes().length, 3, "the node already has the secret");
  world.store.put({ op: "taskStatus", id: "t3", status: aStatus("running") });
  t.equal(peer.changes().length, 3, "a node does not receive its own report");
  world.store.put({ op: "patch", table: "tasks", id: "t3", fields: { desiredState: "shutdown" } });
  t.equal(peer.changes().length, 4);
  world.store.put({ op: "taskStatus", id: "t1", status: aStatus("failed") });
  world.store.put({ op: "taskStatus", id: "t3", status: aStatus("shutdown") });
  t.strictSame(peer.changes().at(-1), { action: "remove", kind: "secret", id: "sec1" });
  world.store.put({ op: "delete", table: "tasks", id: "t1" });
  t.strictSame(peer.changes().at(-1), { action: "remove", kind: "task", id: "t1" });
  const numbers = peer.got.flatMap(({ body }) =>
    body?.$case === "assignments" ? [[body.value.appliesTo, body.value.resultsIn]] : [],
  );
  t.strictSame(numbers[0], [0, 1]);
  for (let i = 1; i < numbers.length; i += 1) t.equal(numbers[i]?.[0], numbers[i - 1]?.[1]);
});

t.test("two hosts with one data directory", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const connected = async (process: string): Promise<Peer> => {
    const peer = world.connect("n1");
    peer.hello(process);
    await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
    return peer;
  };
  const first = await connected("a");
  const copy = world.connect("n1");
  copy.hello("b");
  await eventually(() => first.kinds().includes("ask"), {
    what: "the question whether it is there",
  });
  first.answerReach(true);
  await eventually(() => copy.closed, { what: "the copy is refused" });
  t.match(copy.fault, { message: /^another host is connected as this node: .*leave --force/ });
  t.equal(first.closed, false);

  const again = await connected("a");
  t.ok(first.closed, "a daemon's new session replaces its older one");
  const restarted = world.connect("n1");
  restarted.hello("c");
  await eventually(() => again.kinds().includes("ask"), { what: "the question" });
  world.clock.advance(2_000);
  await eventually(() => restarted.kinds().includes("welcome"), { what: "welcome" });
  t.ok(again.closed, "a host that does not answer loses its session to the new one");
});

t.test("a task without a log driver gets the cluster's", async t => {
  const cluster = aCluster();
  const LogDriver = { Name: "local", Options: { "max-size": "1m" } };
  const own = {
    ...SPEC,
    Name: "own",
    TaskTemplate: { ...SPEC.TaskTemplate, LogDriver: { Name: "none" } },
  };
  const world = new World(
    {
      op: "patch",
      table: "cluster",
      id: cluster.id,
      fields: { spec: { ...cluster.spec, TaskDefaults: { LogDriver } } },
    },
    ...createService(aService({ id: "own", spec: own })),
    assigned("t1", "n1"),
    {
      op: "create",
      table: "tasks",
      row: aTask({ id: "t2", serviceId: "own", nodeId: "n1", status: aStatus("assigned") }),
    },
  );
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("assignments"), { what: "COMPLETE" });
  const drivers = peer
    .changes()
    .flatMap(change =>
      change.action === "update" && change.kind === "task"
        ? [change.item.spec.TaskTemplate?.LogDriver]
        : [],
    );
  t.strictSame(drivers, [LogDriver, { Name: "none" }]);
});

t.test("statuses are committed, acknowledged, and only for the node's own tasks", async t => {
  const world = new World(assigned("t1", "n1"), assigned("t2", "n2"));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  peer.status(1, "t1", "running");
  peer.status(2, "t2", "failed");
  await eventually(() => peer.kinds().filter(kind => kind === "statusAck").length === 2, {
    what: "both acknowledged",
  });
  const tasks = world.store.view.table("tasks");
  t.equal(tasks.get("t1")?.status.state, "running");
  t.equal(tasks.get("t2")?.status.state, "assigned", "a node cannot report another node's task");
});

t.test("statuses that are too long for one transaction share several", async t => {
  const ids = Array.from({ length: 100 }, (_, i) => `t${i}`);
  const world = new World(...ids.map(id => assigned(id, "n1")));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  const ports = Array.from({ length: 1_000 }, (_, i) => {
    return { Protocol: "udp", TargetPort: 10_000 + i, PublishedPort: 10_000 + i };
  });
  const status = { state: "running", timestampMs: 1, ports };
  const updatesJson = ids.map(taskId => JSON.stringify({ taskId, status }));
  peer.say({ $case: "statuses", value: { sequence: 1, updatesJson } });
  await eventually(() => peer.closed || peer.kinds().includes("statusAck"), { what: "an answer" });
  t.equal(peer.fault, undefined);
  const tasks = [...world.store.view.table("tasks").all()];
  t.ok(tasks.every(task => task.status.state === "running" && task.status.ports.length === 1_000));
});

t.test("a node that goes away leaves its turn to renew to another one", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  const names = [...crowd(31)].sort();
  store.put(
    { op: "create", table: "cluster", row: aCluster({ rootGeneration: 1 }) },
    ...names.map((id): Change => ({ op: "create", table: "nodes", row: aNode({ id }) })),
  );
  const dispatcher = new Dispatcher(
    { nodeId: "m" },
    {
      store,
      clock,
      ids: new RngIdSource(new SeededRng(1)),
      logger: silentLogger,
      needsRenewal: () => true,
    },
  );
  const stop = new AbortController();
  const running = dispatcher.run(stop.signal);
  t.teardown(() => {
    stop.abort();
    return running;
  });
  const peers = names.map(id => new Peer(dispatcher, id));
  for (const peer of peers) peer.hello();
  await eventually(() => peers.every(isWelcome), { what: "all welcome" });
  const last = peers.at(-1);
  const isAsked = () =>
    last?.got.some(({ body }) => body?.$case === "managers" && body.value.renew) === true;
  t.notOk(isAsked(), "30 others are asked first");
  peers[0]?.hangUp();
  t.ok(isAsked());
});

t.test("an invalid message ends the session", async t => {
  const world = new World();
  t.teardown(() => world.end());
  for (const updatesJson of [["{"], ["[]"], ['{"taskId":"t1","status":{"state":"melted"}}']]) {
    const peer = world.connect("n1");
    peer.hello();
    await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
    peer.say({ $case: "statuses", value: { sequence: 1, updatesJson } });
    await eventually(() => peer.closed, { what: `closed by ${updatesJson}` });
  }
  const stranger = world.connect("nobody");
  stranger.hello();
  await eventually(() => stranger.closed, { what: "a node that is not of the cluster" });
});

t.test("in large clusters, nodes send fewer heartbeats, but enough of them", async t => {
  const pace = new BeatPace();
  const beats: number[] = [];
  for (const sessions of [1, 200, 201, 160, 149, 401, 310, 299, 100_000, 610, 590, 0]) {
    const before = pace.beatMs(5_000);
    t.equal(pace.changedBy(sessions), pace.beatMs(5_000) !== before);
    beats.push(pace.beatMs(5_000));
  }
  const [one, two, half] = [1_000, 2_000, 2_500];
  t.strictSame(beats, [one, one, two, two, one, half, half, two, 4_000, 4_000, half, one]);
});

t.test("the leader knows the slowest clock of its nodes", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const [one, two] = [world.connect("n1"), world.connect("n2")];
  for (const peer of [one, two]) {
    peer.hello();
    await eventually(() => peer.kinds().includes("welcome"), { what: "the welcome" });
  }
  const nowMs = world.clock.nowMs();
  one.beat(nowMs);
  two.beat(nowMs + 5_000);
  t.equal(world.dispatcher.slowestClockMs(), nowMs, "the leader's own clock is the slowest one");
  one.beat(nowMs - 7_000_000);
  t.equal(world.dispatcher.slowestClockMs(), nowMs - 7_000_000);
  one.hangUp();
  t.equal(world.dispatcher.slowestClockMs(), nowMs);
});

t.test("connected nodes learn a new heartbeat interval", async t => {
  const many = Array.from({ length: 201 }, (_, i) => `p${i}`);
  const world = new World();
  t.teardown(() => world.end());
  for (const id of many) world.store.put({ op: "create", table: "nodes", row: aNode({ id }) });
  const peers = many.map(id => world.connect(id));
  for (const peer of peers) peer.hello();
  const paces = (peer: Peer | undefined): number[][] =>
    (peer?.got ?? []).flatMap(({ body }) =>
      body?.$case === "welcome" ? [[body.value.heartbeatMs, body.value.spreadMs]] : [],
    );
  await eventually(() => peers.at(-1)?.kinds().includes("welcome"), { what: "all sessions" });
  const [few, many200] = [
    [1_000, 0],
    [2_000, 1_000],
  ];
  t.strictSame(paces(peers[0]), [few, many200]);
  for (const peer of peers.slice(100)) peer.hangUp();
  t.strictSame(paces(peers[0]), [few, many200, few]);
});

t.test("a node does not get its own reports back", async t => {
  const before = { ...aTask({ id: "t", nodeId: "n1", status: aStatus("assigned") }), ...STAMPS };
  const change = (fields: Partial<Task>): boolean =>
    concernsNodes(before, { ...before, ...fields });
  t.equal(change({ status: aStatus("preparing") }), false);
  t.equal(change({ status: aStatus("running"), runningSinceMs: 5 }), false);
  t.equal(
    change({ status: aStatus("failed") }),
    true,
    "a failed task no longer needs its secrets, so its node gets a change",
  );
  t.equal(change({ desiredState: "shutdown" }), true);
  t.equal(change({ networks: [] }), true);
  const pending = { ...before, nodeId: "", status: aStatus("pending") };
  t.equal(concernsNodes(pending, before), true);
  t.equal(concernsNodes(null, before), true);
  t.equal(concernsNodes(before, null), true);
});

t.test("a silent node is down, and its next message makes it ready again", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  const seconds = async (count: number, each: () => void): Promise<void> => {
    for (let i = 0; i < count * 4; i += 1) {
      world.clock.advance(250);
      if (i % 4 === 0) each();
      await Promise.resolve();
    }
  };
  await seconds(15, () => peer.beat());
  t.equal(world.state("n1"), "ready", "the node sends heartbeats");
  t.equal(world.state("n2"), "ready", "a new leader waits twice as long");
  await seconds(6, () => peer.beat());
  await eventually(() => world.state("n2") === "down", { what: "n2 down" });
  await seconds(11, () => undefined);
  await eventually(() => world.state("n1") === "down", { what: "n1 down" });
  const since = (): number | undefined =>
    world.store.view.table("nodes").get("n1")?.status.downSinceMs;
  t.type(since(), "number", "planners learn when");
  const again = world.connect("n1");
  again.hello();
  await eventually(() => world.state("n1") === "ready", { what: "n1 back" });
  t.equal(since(), undefined);
});

/** Whether a node reaches the silent ones. Null: it does not know the question. */
type Reach = (nodeId: string) => boolean | null;

/**
 * Returns the seconds until the first of these nodes is down. They become silent together, in a
 * cluster of seven. Before, nodes reach each other as `before` says.
 */
async function secondsToDown(
  silent: readonly string[],
  reach: Reach,
  before: Reach = () => true,
  restarts = false,
): Promise<number> {
  const names = crowd(7);
  const rows = names.map((id): Change => ({ op: "create", table: "nodes", row: aNode({ id }) }));
  const world = new World(...rows);
  // They never connect, so the leader would miss them, too.
  for (const id of ["n1", "n2"]) world.store.put({ op: "delete", table: "nodes", id });
  const peers = new Map(names.map(id => [id, world.connect(id)]));
  for (const peer of peers.values()) peer.hello();
  const second = async (answerOf: Reach): Promise<void> => {
    for (const peer of peers.values()) peer.beat();
    for (let i = 0; i < 20; i += 1) {
      for (const [id, peer] of peers) peer.answerReach(answerOf(id));
      await elapse(world.clock, 50);
    }
  };
  for (let i = 0; i < 10; i += 1) await second(before);
  for (const id of silent) {
    const peer = peers.get(id);
    // The message after it does not count.
    if (restarts) peer?.say({ $case: "heartbeat", value: { clockMs: 0, restarts } });
    if (restarts) peer?.beat();
    peers.delete(id);
  }
  let seconds = 0;
  while (world.state(silent[0] ?? "") !== "down") {
    await second(reach);
    seconds += 1;
  }
  await world.end();
  return seconds;
}

t.test("a silent node is down sooner if other nodes do not reach its host", async t => {
  const no: Reach = () => false;
  t.equal(await secondsToDown(["crowd3"], no), 4);
  t.equal(
    await secondsToDown(["crowd3"], () => true),
    9,
    "if the node's host answers, the usual time-out applies",
  );
  t.equal(
    await secondsToDown(["crowd3"], id => id === "crowd5"),
    9,
    "if one other node reaches the host, the usual time-out applies",
  );
  t.equal(
    await secondsToDown(["crowd3"], () => null),
    9,
    "if the other nodes are too old to answer, the usual time-out applies",
  );
  t.equal(
    await secondsToDown(["crowd3"], no, no),
    9,
    "if no node has ever reached the host, the usual time-out applies",
  );
  t.equal(await secondsToDown(["crowd3", "crowd5"], no), 4);
  t.equal(
    await secondsToDown(crowd(4), no),
    9,
    "if so many are silent, the leader's network may have failed",
  );
});

t.test("a node whose daemon restarts gets 30 s, unless its host dies", async t => {
  const yes: Reach = () => true;
  t.equal(await secondsToDown(["crowd3"], yes, yes, true), 30);
  t.equal(await secondsToDown(["crowd3"], () => false, yes, true), 5);
});

t.test("the next leader knows that a daemon restarts", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  peer.say({ $case: "heartbeat", value: { clockMs: 0, restarts: true } });
  const stored = (): Node["status"] | undefined =>
    world.store.view.table("nodes").get("n1")?.status;
  await eventually(() => stored()?.restarts === true, { what: "the row says it" });
  const status = { state: "ready", message: "", addr: "", ...stored() } as const;
  const next = new World({ op: "patch", table: "nodes", id: "n1", fields: { status } });
  t.teardown(() => next.end());
  await elapse(next.clock, 25_000);
  t.strictSame([next.state("n1"), next.state("n2")], ["ready", "down"]);
  const back = next.connect("n1");
  back.hello();
  await eventually(() => back.kinds().includes("welcome"), { what: "it is back" });
  t.equal(next.store.view.table("nodes").get("n1")?.status.restarts, undefined);
});

t.test("witnesses are looked for again after a change of the firewall", async t => {
  const clock = new VirtualClock();
  let isOpen = true;
  const witnesses = new Witnesses({
    clock,
    self: "m",
    sessions: new Map(crowd(5).map(nodeId => [nodeId, { nodeId }])),
    addrOf: nodeId => nodeId,
    carrier: { ask: () => Promise.resolve({ reached: isOpen }) },
  });
  const recruitAll = async (): Promise<void> => {
    for (let i = 0; i < 25; i += 1) await witnesses.recruit(1_000);
  };
  await recruitAll();
  isOpen = false;
  await recruitAll();
  t.ok(
    await witnesses.isUnreached("crowd1", 1_000),
    "nodes that reached the host before no longer do",
  );
  clock.advance(300_000);
  await recruitAll();
  t.notOk(await witnesses.isUnreached("crowd1", 1_000), "no node has reached the host recently");
});

t.test(
  "the host of the last leader is down sooner if the nodes that it served miss it",
  async t => {
    const secondsToDownAfter = async (reached: boolean, wasServed: boolean): Promise<number> => {
      const [lost = "", ...others] = crowd(5);
      const rows = [lost, ...others].map((id): Change => {
        return { op: "create", table: "nodes", row: aNode({ id }) };
      });
      const world = new World(...rows);
      const peers = others.map(id => world.connect(id));
      for (const peer of peers) peer.hello();
      let seconds = 0;
      for (; world.state(lost) !== "down"; seconds += 0.25) {
        for (const peer of peers) {
          peer.beat();
          peer.answerReach(reached, wasServed);
        }
        await elapse(world.clock, 250);
      }
      await world.end();
      return Math.round(seconds);
    };
    t.equal(await secondsToDownAfter(false, true), 5);
    t.equal(
      await secondsToDownAfter(true, true),
      20,
      "a node whose host answers gets the long time-out",
    );
    t.equal(
      await secondsToDownAfter(false, false),
      20,
      "a firewall may always have blocked the other nodes",
    );
  },
);

function setPeriod({ store }: World, periodMs: number): void {
  const Dispatcher = { HeartbeatPeriod: periodMs * 1_000_000 };
  const spec = { ...aCluster().spec, Dispatcher };
  store.put({ op: "patch", table: "cluster", id: "cluster", fields: { spec } });
}

t.test("nodes learn a new heartbeat period, which is limited to the range of timers", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  const told = (): number[] =>
    peer.got.flatMap(({ body }) => (body?.$case === "welcome" ? [body.value.heartbeatMs] : []));
  for (const periodMs of [60_000, 60_000, 2_000, 3_600_000_000, 0]) setPeriod(world, periodMs);
  t.strictSame(told(), [1_000, 12_000, 400, 17_280_000, 200]);
});

t.test("a node has the grace of a new heartbeat period from the change on", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  setPeriod(world, 60_000);
  await elapse(world.clock, 12_000);
  t.equal(
    world.state("n1"),
    "ready",
    "after the change of the period the next heartbeat is not late yet",
  );
  peer.beat();
  setPeriod(world, 5_000);
  await elapse(world.clock, 21_000);
  t.equal(world.state("n1"), "down", "the node is down: the shorter period applies");
});

t.test("hundreds of nodes can become silent at the same time", async t => {
  const many = Array.from({ length: 450 }, (_, i) => `p${i}`);
  const world = new World();
  for (const id of many) world.store.put({ op: "create", table: "nodes", row: aNode({ id }) });
  t.teardown(() => world.end());
  for (let i = 0; i < 100; i += 1) {
    world.clock.advance(250);
    await Promise.resolve();
  }
  await eventually(() => many.every(id => world.state(id) === "down"), { what: "all down" });
});

t.test("a node that leaves is down at once, also if it still sends messages", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => world.state("n1") === "ready", { what: "ready" });
  peer.say({ $case: "leaving", value: {} });
  peer.beat();
  await eventually(() => world.state("n1") === "down", { what: "down" });
  peer.beat();
  await eventually(() => peer.kinds().filter(kind => kind === "heartbeat").length === 3, {
    what: "its hello and its beats answered",
  });
  t.equal(world.state("n1"), "down");
});

t.test("a new session replaces the old one, and a removed node loses its session", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const [first, second] = [world.connect("n1"), world.connect("n1")];
  first.hello();
  await eventually(() => first.kinds().includes("welcome"), { what: "first" });
  second.hello();
  await eventually(() => first.closed && second.kinds().includes("welcome"), { what: "second" });
  first.hangUp();
  t.equal(world.dispatcher.sessionCount, 1, "the end of the old session does not end the new one");
  world.store.put({ op: "delete", table: "nodes", id: "n1" });
  t.ok(second.closed);
});

const READ_ALL = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };

/** Sends a line of `t1` for the last subscription that the node received. */
async function askedChunk(peer: Peer, data: Buffer): Promise<LogChunk> {
  await eventually(() => peer.kinds().includes("logSubscribe"), { what: "asked" });
  const ask = peer.got.findLast(({ body }) => body?.$case === "logSubscribe")?.body;
  const json = ask?.$case === "logSubscribe" ? ask.value.subscriptionJson : "{}";
  const { id: subscriptionId } = JSON.parse(json) as { readonly id: string };
  return { subscriptionId, done: false, error: "", lines: [logLine({ data })], packed: undefined };
}

function logLine(fields: Partial<LogLine>): LogLine {
  const data = Buffer.alloc(0);
  return {
    taskId: "t1",
    nodeId: "n1",
    stderr: false,
    timestampNs: "1",
    data,
    attrs: {},
    ...fields,
  };
}

t.test("logs of tasks on any node", async t => {
  const world = new World(assigned("t1", "n1"), assigned("t2", "n2"));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  const request = { serviceIds: ["svc"], taskIds: [], options: READ_ALL };
  const lines: string[] = [];
  const reading = (async () => {
    for await (const batch of world.dispatcher.logs.subscribe(
      request,
      new AbortController().signal,
    )) {
      for (const line of batch)
        lines.push(`${line.nodeId} ${line.taskId} ${Buffer.from(line.data).toString()}`);
    }
  })();
  const chunk = await askedChunk(peer, Buffer.from("hello"));
  t.equal(await world.dispatcher.logs.publish("n1", chunk), true);
  t.equal(
    await world.dispatcher.logs.publish("n2", chunk),
    false,
    "the leader did not ask this node for the log",
  );
  t.equal(
    await world.dispatcher.logs.publish("n1", { ...chunk, lines: [logLine({ taskId: "t2" })] }),
    false,
    "the task is on another node",
  );
  const more = logLine({ nodeId: "n2", data: Buffer.from("more") });
  const foreign = { ...more, taskId: "t2" };
  t.equal(await world.dispatcher.logs.publish("n1", { ...chunk, lines: [more, more] }), true);
  t.equal(await world.dispatcher.logs.publish("n1", { ...chunk, lines: [more, foreign] }), false);
  await world.dispatcher.logs.publish("n1", { ...chunk, done: true });
  await t.rejects(reading, { message: /incomplete log stream.*node n2 is not available/ });
  t.strictSame(lines, ["n1 t1 hello", "n1 t1 more", "n1 t1 more"]);
  t.equal(world.dispatcher.logs.size, 0, "no subscription remains");
});

t.test("a reader that follows gets each line once, also after a node has reconnected", async t => {
  const world = new World(assigned("t1", "n1"), assigned("t2", "n1"));
  t.teardown(() => world.end());
  const connect = async (): Promise<Peer> => {
    const peer = world.connect("n1");
    peer.hello();
    await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
    return peer;
  };
  const first = await connect();
  const options = { ...READ_ALL, follow: true, tail: 1 };
  const request = { serviceIds: ["svc"], taskIds: [], options };
  const lines: string[] = [];
  const stop = new AbortController();
  const reading = (async () => {
    for await (const batch of world.dispatcher.logs.subscribe(request, stop.signal)) {
      for (const line of batch) lines.push(`${line.taskId} ${Buffer.from(line.data).toString()}`);
    }
  })();
  const chunk = await askedChunk(first, Buffer.from("one"));
  const say = (timestampNs: string, text: string): Promise<boolean> =>
    world.dispatcher.logs.publish("n1", {
      ...chunk,
      lines: [logLine({ timestampNs, data: Buffer.from(text) })],
    });
  await say("5000000", "one");
  await say("6000001", "two");
  first.hangUp();
  const second = await connect();
  const asked = (): LogSubscription[] =>
    second.got.flatMap(({ body }) =>
      body?.$case === "logSubscribe" ? [JSON.parse(body.value.subscriptionJson)] : [],
    );
  await eventually(() => asked().length === 2, { what: "the questions" });
  t.match(
    asked(),
    exactly([
      { taskIds: exactly(["t1"]), options: { tail: -1, sinceMs: 6 } },
      { taskIds: exactly(["t2"]), options },
    ]),
  );
  for (const [at, text] of [
    ["6000001", "two"],
    ["6000002", "three"],
  ] as const)
    await say(at, text);
  await eventually(() => lines.length === 3, { what: "the lines" });
  t.strictSame(lines, ["t1 one", "t1 two", "t1 three"]);
  const end = { ...chunk, done: true };
  await world.dispatcher.logs.publish("n1", end);
  world.store.put({ op: "delete", table: "services", id: "svc" });
  t.equal(world.dispatcher.logs.size, 1, "the log goes on, because a container has not ended");
  await world.dispatcher.logs.publish("n1", end);
  await reading;
  t.equal(world.dispatcher.logs.size, 0, "the log ends, because its service is removed");
});

t.test("a node must wait for a slow reader of its log", async t => {
  const world = new World(assigned("t1", "n1"));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("welcome"), { what: "welcome" });
  const { logs } = world.dispatcher;
  const request = { serviceIds: ["svc"], taskIds: [], options: READ_ALL };
  const reader = logs.subscribe(request, new AbortController().signal);
  const first = reader.next();
  const chunk = await askedChunk(peer, Buffer.alloc(900_000));
  t.equal(await logs.publish("n1", chunk), true);
  await first;
  t.equal(await logs.publish("n1", chunk), true, "there is room for one more chunk");
  let taken = false;
  const waiting = logs.publish("n1", chunk).then(value => {
    taken = value;
  });
  t.equal(await logs.publish("n1", chunk), false, "a second stream is refused");
  t.equal(taken, false, "the first stream waits until there is room");
  await reader.next();
  await reader.next();
  await waiting;
  t.equal(taken, true);
  await logs.publish("n1", { ...chunk, done: true, error: "x".repeat(1_000_000) });
  t.equal(await logs.publish("n1", { ...chunk, done: true, error: "again" }), false);
  const problem = await reader.next().then(String, errorMessage);
  t.match(problem, /some logs could not be retrieved .* node n1: x/);
  t.ok(problem.length < 5_000);
});

t.test("a slow reader that follows gets the log of a node that has reconnected", async t => {
  const world = new World(assigned("t1", "n1"));
  t.teardown(() => world.end());
  const { logs } = world.dispatcher;
  const first = world.connect("n1");
  first.hello();
  await eventually(() => first.kinds().includes("welcome"), { what: "welcome" });
  const options = { ...READ_ALL, follow: true };
  const request = { serviceIds: ["svc"], taskIds: [], options };
  const reader = logs.subscribe(request, new AbortController().signal);
  const read = async (): Promise<string> =>
    (await reader.next()).value?.map(({ timestampNs }) => timestampNs).join() ?? "the end";
  const start = read();
  const chunk = await askedChunk(first, Buffer.alloc(900_000));
  const lineAt = (timestampNs: string): LogLine =>
    logLine({ timestampNs, data: Buffer.alloc(900_000) });
  t.equal(await logs.publish("n1", { ...chunk, lines: [lineAt("1")] }), true);
  t.equal(await start, "1");
  t.equal(await logs.publish("n1", { ...chunk, lines: [lineAt("2")] }), true);
  const lines = [lineAt("3"), lineAt("4")];
  const waiting = logs.publish("n1", { ...chunk, lines });
  first.hangUp();
  const second = world.connect("n1");
  second.hello();
  await eventually(() => second.kinds().includes("logSubscribe"), { what: "asked again" });
  const resumed = logs.publish("n1", { ...chunk, lines });
  t.strictSame([await read(), await read()], ["2", "3,4"]);
  t.equal(await resumed, true);
  t.equal(await waiting, false, "the rest comes from the new connection");
  t.equal(await logs.publish("n1", { ...chunk, lines: [lineAt("5")] }), true);
  t.equal(await read(), "5");
});

t.test("a malformed description from an earlier release is repaired", async t => {
  const description = aNode({ id: "n3" }).description;
  const generic = [null, { DiscreteResourceSpec: { Kind: "ssd", Value: 2 } }];
  const resources = { nanoCpus: 1, memoryBytes: 1, generic: generic as GenericResourceSpec[] };
  const row = aNode({ id: "n3", description: description && { ...description, resources } });
  const world = new World({ op: "create", table: "nodes", row });
  t.teardown(() => world.end());
  const stored = (): unknown =>
    world.store.view.table("nodes").get("n3")?.description?.resources.generic;
  await eventually(() => (stored() as unknown[]).length === 1, { what: "the sound resource" });
  t.strictSame(stored(), generic.slice(1));
});

t.test("a node hears of the leader before the other managers", async t => {
  const member = (raftId: number, nodeId: string): Change => {
    const row = { id: String(raftId), raftId, nodeId, addr: `${nodeId}:2377` };
    return { op: "create", table: "members", row };
  };
  const world = new World(member(1, "k"), member(2, "m"), member(3, "n"));
  t.teardown(() => world.end());
  const peer = world.connect("n1");
  peer.hello();
  await eventually(() => peer.kinds().includes("managers"), { what: "the managers" });
  const addrs = peer.got.flatMap(({ body }) =>
    body?.$case === "managers" ? body.value.addrs : [],
  );
  t.strictSame(addrs, ["m:2377", "k:2377", "n:2377"]);
});

t.test("liveness: nodes get extra time if this process was suspended", async t => {
  const liveness = new Liveness({
    graceMs: 100,
    firstGraceMs: 200,
    maxCheckGapMs: 50,
    restartGraceMs: 300,
    askMs: 40,
    unreachedGraceMs: 60,
  });
  liveness.heard("a", 0);
  t.strictSame(liveness.expired(10), []);
  t.strictSame(liveness.expired(5_000), [], "this process was suspended, so no node has expired");
  t.strictSame(liveness.expired(5_020), []);
  t.strictSame(liveness.expired(5_060), []);
  t.strictSame(liveness.expired(5_100), ["a"]);
  t.strictSame(liveness.expired(5_140), [], "each node is reported once");
  liveness.heard("b", 5_140);
  t.equal(liveness.quietMs(5_160), 20, "no check is needed before");
  const silent = liveness.silent(5_180);
  t.equal(liveness.quietMs(5_180), 0);
  t.strictSame(liveness.takeUnasked(silent), [["b", 5_140]]);
  t.strictSame(liveness.takeUnasked(silent), [], "the other nodes are asked once");
  t.strictSame(liveness.expired(5_300), [], "this process was suspended again");
  liveness.unreached("b", 5_140, 5_300);
  t.strictSame(
    liveness.expired(5_340),
    [],
    "answers about the time of the suspension do not count",
  );
});

t.test("chunks keep the order and the size limit", async t => {
  await assertProperty(
    fc.property(
      fc.array(fc.string({ maxLength: 30 })),
      fc.integer({ min: 1, max: 60 }),
      (all, max) => {
        const chunks = chunkChanges(all, max);
        t.strictSame(chunks.flat(), all);
        return (
          chunks.length > 0 &&
          chunks.every(chunk => chunk.length <= 1 || chunk.join("").length <= max)
        );
      },
    ),
    { numRuns: 200 },
  );
});

t.test("questions go through the node's session, which must also bring the answer", async t => {
  const world = new World();
  const signal = new AbortController().signal;
  const question = { kind: "network", networkId: "net" } as const;
  const ask = (nodeId: string): Promise<unknown> =>
    world.dispatcher.ask(nodeId, question, 1_000, signal);
  await t.rejects(ask("n1"), { code: "unavailable" }, "a node without a session cannot be asked");
  const [peer, other] = [world.connect("n1"), world.connect("n2")];
  peer.hello();
  other.hello();
  await eventually(() => peer.kinds().includes("assignments"), { what: "n1's session" });
  const asked = (): { id: string; questionJson: string }[] =>
    peer.got.flatMap(({ body }) => (body?.$case === "ask" ? [body.value] : []));
  const answered = ask("n1");
  const [first] = asked();
  if (first === undefined) throw new Error("n1 is asked");
  t.strictSame(JSON.parse(first.questionJson), question);
  const answer = { id: first.id, answerJson: '{"told":1}', error: "" };
  other.say({ $case: "answer", value: { ...answer, answerJson: '{"told":2}' } });
  peer.say({ $case: "answer", value: answer });
  t.strictSame(await answered, { told: 1 });
  const late = ask("n1");
  const refused = t.rejects(late, { code: "deadline_exceeded" });
  await world.clock.advance(1_000);
  await refused;
  const lost = t.rejects(ask("n1"), { code: "unavailable", message: /session ended/ });
  peer.hangUp();
  await lost;
  const failing = t.rejects(ask("n2"), { code: "failed_precondition", message: "no nft" });
  const [second] = other.got.flatMap(({ body }) => (body?.$case === "ask" ? [body.value] : []));
  other.say({ $case: "answer", value: { id: second?.id ?? "", answerJson: "", error: "no nft" } });
  await failing;
  await world.end();
});

function crowd(count: number): readonly string[] {
  return Array.from({ length: count }, (_, i) => `crowd${i}`);
}

const isWelcome = (peer: Peer): boolean => peer.kinds().includes("welcome");

t.test("many nodes that connect at the same time need few transactions", async t => {
  const names = crowd(300);
  const status = { state: "unknown", message: "", addr: "" } as const;
  const rows = names.map((id): Change => {
    return { op: "create", table: "nodes", row: aNode({ id, status }) };
  });
  const world = new World(...rows.slice(0, 150));
  t.teardown(() => world.end());
  world.store.put(...rows.slice(150));
  const before = world.store.submits;
  const peers = names.map(id => world.connect(id));
  for (const peer of peers) peer.hello();
  await eventually(() => peers.every(isWelcome), { what: "all welcome" });
  const used = world.store.submits - before;
  t.ok(used >= 2 && used <= 15, `the nodes are written to the state in ${used} transactions`);
  t.ok(names.every(id => world.state(id) === "ready"));
});

for (const state of ["ready", "unknown"] as const) {
  t.test(
    `a removed node does not disturb ${state} nodes that connect at the same time`,
    async t => {
      const names = crowd(10);
      const status = { ...aNode({ id: "x" }).status, addr: "10.0.0.1", state };
      const world = new World(
        ...names.map(
          (id): Change => ({ op: "create", table: "nodes", row: aNode({ id, status }) }),
        ),
      );
      t.teardown(() => world.end());
      const peers = names.map(id => world.connect(id));
      for (const peer of peers) peer.hello();
      // The first node is being written, and the others wait. One of them is removed before its
      // turn.
      world.store.put({ op: "delete", table: "nodes", id: "crowd5" });
      await eventually(() => peers.every(peer => isWelcome(peer) || peer.closed), {
        what: "settled",
      });
      t.strictSame(
        names.filter((_, i) => peers[i]?.closed),
        ["crowd5"],
      );
    },
  );
}

t.test("an unchanged node connects without a write, but needs a quorum", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const first = world.connect("n1");
  first.hello();
  await eventually(() => isWelcome(first), { what: "welcome" });
  const version = world.store.view.table("nodes").get("n1")?.version;
  const submits = world.store.submits;
  const again = world.connect("n1");
  again.hello();
  await eventually(() => isWelcome(again), { what: "welcome again" });
  t.equal(world.store.view.table("nodes").get("n1")?.version, version);
  t.equal(world.store.submits, submits + 1, "the session needed a write to the log");
  world.store.failWith = new SwarmError("not_leader", "another one leads");
  const third = world.connect("n1");
  third.hello();
  await eventually(() => third.closed, { what: "no welcome" });
  t.notOk(isWelcome(third), "a former leader sends no old assignments");
});

t.test("a node that leaves while its arrival waits for the log is down in the end", async t => {
  const world = new World();
  t.teardown(() => world.end());
  const status = { state: "down", message: "", addr: "" } as const;
  world.store.put({ op: "patch", table: "nodes", id: "n1", fields: { status } });
  const peer = world.connect("n1");
  peer.hello();
  peer.say({ $case: "leaving", value: {} });
  await eventually(() => isWelcome(peer), { what: "welcome" });
  await eventually(() => world.state("n1") === "down", { what: "down" });
});

t.test("only a node that was never heard after a cold start may be booting", async t => {
  for (const isColdStart of [true, false]) {
    const clock = new VirtualClock();
    const store = new MemoryStore(clock);
    store.put({ op: "create", table: "cluster", row: aCluster() });
    for (const id of ["n1", "n2"]) store.put({ op: "create", table: "nodes", row: aNode({ id }) });
    const witnesses = {
      recruit: async () => undefined,
      isUnreached: async () => true,
      isReached: async () => false,
    };
    const { signal } = new AbortController();
    const presence = new NodePresence({
      store,
      clock,
      signal,
      witnesses,
      isColdStart,
      logger: silentLogger,
      onSilent: () => undefined,
      beatMs: () => 1_000,
    });
    presence.start();
    presence.heard("n1");
    await elapse(clock, 25_000);
    presence.stop();
    t.strictSame(
      [...store.view.table("nodes").all()].map(({ status }) => [
        status.state,
        status.mayBeBooting === true,
      ]),
      [
        ["down", false],
        ["down", isColdStart],
      ],
    );
  }
});
