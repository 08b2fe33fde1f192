import t, { type Test } from "tap";
import { aborted } from "../../../../src/base/async.ts";
import { sleep } from "../../../../src/base/clock.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { randomInt, SeededRng } from "../../../../src/base/rng.ts";
import { MS_PER_S } from "../../../../src/base/units.ts";
import type { ProblemChanges } from "../../../../src/features/status/notify/core/problem-changes.ts";
import { Notifier, type NotifyDeps } from "../../../../src/features/status/notify/notifier.ts";
import { type Delivery, watchQuorum } from "../../../../src/features/status/notify/quorum-watch.ts";
import type { CallWebhook } from "../../../../src/features/status/notify/webhook.ts";
import type { Receiver } from "../../../../src/model/state/receiver-rows.ts";
import { aSpec } from "../../../support/control-calls.ts";
import { controlRig } from "../../../support/control-rig.ts";
import { exactly } from "../../../support/exactly.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../../support/rows.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { drive, elapse } from "../../../support/virtual-run.ts";

const MANAGERS = ["m1", "m2", "m3"];
const WORKERS = ["w1", "w2", "w3"];
const OK = { status: 200, retryAfter: "" };

/** A cluster whose receivers are functions. A receiver's URL is `http://NAME`. */
class World {
  readonly clock: VirtualClock;
  readonly store: MemoryStore;
  /** The accepted messages: `ops +Host w1 is down`. */
  readonly heard: string[] = [];
  readonly calls: string[] = [];
  readonly answers = new Map<string, CallWebhook>();
  awayManagers: readonly string[] = [];
  isCutOff = false;
  #term = new AbortController();
  #led: Promise<void> = Promise.resolve();

  constructor(t: Test, clock = new VirtualClock(), store = new MemoryStore(clock)) {
    this.clock = clock;
    this.store = store;
    for (const id of [...MANAGERS, ...WORKERS]) {
      store.put({ op: "create", table: "nodes", row: aNode({ id }) });
    }
    t.teardown(() => this.#term.abort());
  }

  deps(nodeId: string): Parameters<typeof watchQuorum>[0] {
    const managers: NotifyDeps["managers"] = () =>
      MANAGERS.map(id => ({
        nodeId: id,
        leader: id === "m1" && this.awayManagers.length === 0,
        voter: true,
        reachable: !this.awayManagers.includes(id),
      }));
    const { store, clock } = this;
    // As a leader of 0.3 answers.
    const control = { call: () => Promise.reject(new SwarmError("unimplemented", "unknown")) };
    return { nodeId, store, clock, logger: silentLogger, control, managers, call: this.#call };
  }

  readonly #call: CallWebhook = async (request, signal) => {
    const name = new URL(request.url).host;
    this.calls.push(name);
    const answer = (await this.answers.get(name)?.(request, signal)) ?? OK;
    if (answer.status !== 200 || request.body === "") return answer;
    const { begun, ended } = JSON.parse(request.body) as ProblemChanges;
    const items = [...begun.map(one => `+${one.text}`), ...ended.map(one => `-${one.text}`)];
    this.heard.push([name, ...items].join(" "));
    return answer;
  };

  async changeLeader(): Promise<void> {
    this.#term.abort();
    await this.#led;
    this.#term = new AbortController();
    const carrier = { ask: () => Promise.reject(new Error("there is no edge")) };
    const raft = {
      readBarrier: () =>
        this.isCutOff ? Promise.reject(new Error("no quorum")) : Promise.resolve(),
    };
    this.#led = new Notifier({ ...this.deps("m1"), carrier, raft }).run(this.#term.signal);
  }

  addReceiver(id: string, fields: Partial<Receiver> = {}): void {
    const settings = {
      id,
      url: `http://${id}`,
      heartbeatUrl: "",
      format: "json",
      project: "",
    } as const;
    const failures = { failure: null, heartbeatFailure: null };
    const row = {
      ...settings,
      ...failures,
      told: [],
      sentAtMs: 0,
      isTestRequested: false,
      ...fields,
    };
    this.store.put({ op: "create", table: "receivers", row });
  }

  setHost(id: string, state: "down" | "ready"): void {
    this.store.put({
      op: "patch",
      table: "nodes",
      id,
      fields: { status: { state, message: "", addr: "" } },
    });
  }

  setDisk(id: string, usedPercent: number): void {
    const disk = { totalBytes: 100, freeBytes: 100 - usedPercent, totalInodes: 0, freeInodes: 0 };
    const { description } = aNode({ id });
    const fields = { description: description && { ...description, disk } };
    this.store.put({ op: "patch", table: "nodes", id, fields });
  }

  /** Returns the messages of these seconds. */
  async pass(seconds: number): Promise<readonly string[]> {
    await elapse(this.clock, seconds * MS_PER_S);
    return this.heard.splice(0);
  }
}

async function started(t: Test): Promise<World> {
  const world = new World(t);
  world.addReceiver("ops");
  await world.changeLeader();
  return world;
}

t.test("a leader that is cut off sends nothing", async t => {
  const world = await started(t);
  world.isCutOff = true;
  world.setHost("w1", "down");
  t.strictSame(await world.pass(60), []);
  world.isCutOff = false;
  t.strictSame(await world.pass(60), ["ops +Host w1 is down"]);
});

t.test("each problem is reported once, whenever the leader changes", async t => {
  for (let seed = 1; seed <= 10; seed += 1) {
    const rng = new SeededRng(seed);
    const world = await started(t);
    const unavailable = { status: 503, retryAfter: "" };
    world.answers.set("ops", async () => (randomInt(rng, 4) === 0 ? unavailable : OK));
    const down = new Set<string>();
    for (let step = 0; step < 6; step += 1) {
      const host = WORKERS[randomInt(rng, WORKERS.length)] ?? "";
      const isBack = down.delete(host);
      if (!isBack) down.add(host);
      world.setHost(host, isBack ? "ready" : "down");
      const heard: string[] = [];
      for (let changes = 0; changes < 4; changes += 1) {
        heard.push(...(await world.pass(randomInt(rng, 60))));
        await world.changeLeader();
      }
      heard.push(...(await world.pass(400)));
      t.strictSame(
        heard,
        [`ops ${isBack ? "-" : "+"}Host ${host} is down`],
        `seed ${seed}, step ${step}`,
      );
    }
  }
});

t.test("a short problem is not sent, and one that comes and goes is sent once", async t => {
  const world = await started(t);
  world.setHost("w1", "down");
  t.strictSame(await world.pass(12), []);
  world.setHost("w1", "ready");
  t.strictSame(await world.pass(4_000), []);
  const heard: string[] = [];
  for (let round = 0; round < 20; round += 1) {
    world.setHost("w1", "down");
    heard.push(...(await world.pass(15)));
    world.setHost("w1", "ready");
    heard.push(...(await world.pass(round === 0 ? 15 : 40)));
  }
  t.strictSame(heard, ["ops +Host w1 is down"]);
  t.strictSame(await world.pass(1_800), ["ops -Host w1 is down"]);
});

const FULL = "The disk of w1 is almost full";

t.test("a problem of a host that dies ends only when the host is back without it", async t => {
  const world = await started(t);
  world.setDisk("w1", 90);
  t.strictSame(await world.pass(60), [`ops +${FULL}`]);
  world.setHost("w1", "down");
  t.strictSame(await world.pass(120), ["ops +Host w1 is down"]);
  await world.changeLeader();
  t.strictSame(await world.pass(120), []);
  world.setHost("w1", "ready");
  t.strictSame(await world.pass(120), ["ops -Host w1 is down"]);
  world.setDisk("w1", 50);
  t.strictSame(await world.pass(120), [`ops -${FULL}`]);
});

t.test("a problem is sent again each time that it gets worse for a while", async t => {
  const world = await started(t);
  const heardAt = (usedPercent: number, seconds = 300): Promise<readonly string[]> => {
    world.setDisk("w1", usedPercent);
    return world.pass(seconds);
  };
  t.strictSame(await heardAt(86), [`ops +${FULL}`]);
  t.strictSame([...(await heardAt(99, 15)), ...(await heardAt(90))], [], "not for a moment");
  t.strictSame(await heardAt(99), [`ops +${FULL}`]);
  await world.changeLeader();
  t.strictSame(
    [...(await heardAt(90, 15)), ...(await heardAt(99))],
    [],
    "nor after a moment of relief",
  );
  t.strictSame(await heardAt(90), []);
  t.strictSame(await heardAt(99), [`ops +${FULL}`]);
  t.strictSame(await heardAt(50), [`ops -${FULL}`]);
});

t.test("a problem that was sent at its worst is not repeated", async t => {
  const world = new World(t);
  world.addReceiver("ops", {
    told: [{ key: "disk/w1", kind: "disk", text: FULL, owner: "", grade: 2 }],
  });
  world.setDisk("w1", 99);
  await world.changeLeader();
  t.strictSame(await world.pass(300), []);
});

t.test(
  "a dead host is one message, a drain is none, and a project hears of its service",
  async t => {
    const world = await started(t);
    world.addReceiver("shop", { project: "shop" });
    for (const [name, nodeId] of [
      ["shop_db", "w1"],
      ["blog_db", "w1"],
      ["shop_cache", "w2"],
    ] as const) {
      const task = aTask({
        id: name,
        serviceId: name,
        serviceName: name,
        nodeId,
        status: aStatus("pending"),
      });
      const service = createService(aService({ id: name, spec: aSpec(name) }));
      world.store.put(...service, { op: "create", table: "tasks", row: task });
    }
    const spec = { Role: "worker", Availability: "drain" } as const;
    world.store.put({ op: "patch", table: "nodes", id: "w2", fields: { spec } });
    world.setHost("w1", "down");
    t.strictSame(await world.pass(600), ["ops +Host w1 is down", "shop +shop_db has 0 of 1 task"]);
  },
);

t.test("a receiver that hangs or refuses delays no other, and gets the changes later", async t => {
  const world = await started(t);
  for (const name of ["hangs", "limits"]) world.addReceiver(name);
  world.answers.set("hangs", async (_, signal) => {
    await aborted(signal);
    throw signal.reason;
  });
  world.answers.set("limits", async () => ({ status: 429, retryAfter: "900" }));
  world.setHost("w1", "down");
  t.strictSame(await world.pass(30), ["ops +Host w1 is down"]);
  await world.pass(60);
  const { submits } = world.store;
  await world.pass(700);
  const count = (name: string): number => world.calls.filter(one => one === name).length;
  t.equal(count("limits"), 1, "Retry-After is respected");
  t.ok(count("hangs") > 3 && count("hangs") < 9, "the pauses grow");
  t.equal(world.store.submits, submits, "the same failure is written once");
  const receivers = world.store.view.table("receivers");
  t.equal(receivers.get("limits")?.failure?.message, "HTTP status 429");
  world.answers.clear();
  t.strictSame([...(await world.pass(700))].sort(), [
    "hangs +Host w1 is down",
    "limits +Host w1 is down +Notifications do not reach hangs",
    "limits -Notifications do not reach hangs",
    "ops -Notifications do not reach hangs",
    "ops -Notifications do not reach limits",
  ]);
  t.equal(receivers.get("hangs")?.failure, null);
});

t.test("a message is not repeated while its record cannot be written", async t => {
  const world = await started(t);
  world.store.failWith = new SwarmError("resource_exhausted", "the log is busy");
  world.setHost("w1", "down");
  t.strictSame(await world.pass(120), ["ops +Host w1 is down"]);
  world.store.failWith = null;
  t.strictSame(await world.pass(20), []);
  await world.changeLeader();
  t.strictSame(await world.pass(120), []);
});

t.test("heartbeats come each minute, and write nothing", async t => {
  const world = await started(t);
  world.addReceiver("alive", { url: "", heartbeatUrl: "http://beat" });
  await world.pass(595);
  t.strictSame(world.calls, Array(10).fill("beat"));
  t.equal(world.store.submits, 0);
});

t.test("without receivers, nothing wakes up", async t => {
  const world = new World(t);
  await world.changeLeader();
  await world.pass(1);
  t.equal(world.clock.nextAtMs(), null);
});

t.test("one of the remaining managers reports the loss of the quorum, and its end", async t => {
  const world = new World(t);
  world.addReceiver("ops");
  world.addReceiver("shop", { project: "shop" });
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  for (const id of ["m2", "m3"]) void watchQuorum(world.deps(id), stop.signal);
  t.strictSame(await world.pass(60), []);
  world.awayManagers = ["m1"];
  t.strictSame(await world.pass(600), ["ops +There is no leader"]);
  world.awayManagers = [];
  t.strictSame(await world.pass(600), ["ops -There is no leader"]);
});

t.test("the clone of a manager does not report that it has no leader", async t => {
  const world = new World(t);
  world.addReceiver("ops");
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  let isClone = true;
  void watchQuorum({ ...world.deps("m2"), isClone: () => isClone }, stop.signal);
  world.awayManagers = ["m1"];
  t.strictSame(await world.pass(600), []);
  isClone = false;
  t.strictSame(await world.pass(600), ["ops +There is no leader"]);
});

/** m2 has reported that it is cut off, while m1 leads. */
async function withLonelyManager(t: Test) {
  const clock = new VirtualClock();
  const { store, client: control } = controlRig({ clock });
  const world = new World(t, clock, store);
  world.addReceiver("ops");
  await world.changeLeader();
  const life = new AbortController();
  t.teardown(() => life.abort());
  const leader = { nodeId: "m1", leader: false, voter: true, reachable: false };
  void watchQuorum({ ...world.deps("m2"), control, managers: () => [leader] }, life.signal);
  t.strictSame(await world.pass(65), ["ops +There is no leader"]);
  const connect = (isSo: boolean) => Object.assign(leader, { leader: isSo, reachable: isSo });
  return { world, life, connect };
}

t.test("the leader sends the end for a manager that has come back, and is lost then", async t => {
  const { world, life, connect } = await withLonelyManager(t);
  connect(true);
  await world.pass(2);
  life.abort();
  t.strictSame(await world.pass(25), [], "the problem may come back");
  t.strictSame(await world.pass(600), ["ops -There is no leader"]);
});

t.test("a manager that loses the leader again repeats nothing", async t => {
  const { world, connect } = await withLonelyManager(t);
  for (const isConnected of [true, false, true]) {
    connect(isConnected);
    t.strictSame(await world.pass(11), []);
  }
  t.strictSame(await world.pass(600), ["ops -There is no leader"]);
});

t.test("what a manager records during a message of the leader is not overwritten", async t => {
  const { world, connect } = await withLonelyManager(t);
  world.answers.set("ops", async (_, signal) => {
    connect(true);
    await sleep(world.clock, 5 * MS_PER_S, signal);
    return OK;
  });
  world.setHost("w1", "down");
  t.strictSame(await world.pass(600), ["ops +Host w1 is down", "ops -There is no leader"]);
});

t.test("a manager reports its full disk, and the one that follows it the end", async t => {
  const world = new World(t);
  world.addReceiver("ops");
  const lines = new Map<string, Delivery>();
  for (const isReadOnly of [true, false]) {
    const stop = new AbortController();
    const own = { nodeId: "m1", leader: true, voter: true, reachable: true, isReadOnly };
    void watchQuorum({ ...world.deps("m1"), managers: () => [own] }, stop.signal, lines);
    t.strictSame(await world.pass(600), [
      `ops ${isReadOnly ? "+" : "-"}The disk of manager m1 is full`,
    ]);
    stop.abort();
  }
});

t.test("a manager forgets a receiver that was removed", async t => {
  const world = new World(t);
  world.addReceiver("ops");
  const [lines, stop] = [new Map<string, Delivery>(), new AbortController()];
  t.teardown(() => stop.abort());
  void watchQuorum(world.deps("m1"), stop.signal, lines);
  await world.pass(60);
  t.strictSame([...lines.keys()], ["ops"]);
  await world.store.submit([{ op: "delete", table: "receivers", id: "ops" }], stop.signal);
  await world.pass(60);
  t.equal(lines.size, 0);
});

t.test("users add, test, list and remove receivers, and never see a URL again", async t => {
  const clock = new VirtualClock();
  const rig = controlRig({ clock });
  const world = new World(t, clock, rig.store);
  await world.changeLeader();
  const { signal } = new AbortController();
  const usual = {
    name: "ops",
    url: "http://u:pw@ops/token",
    heartbeatUrl: "",
    format: "",
    project: "",
  };
  const add = (fields: Partial<typeof usual>) =>
    rig.client.call("receiver.add", { ...usual, ...fields }, signal);
  await t.rejects(add({ url: "ftp://ops/token" }), { message: /^the URL is not valid(?!.*token)/ });
  await t.rejects(add({ url: "" }), /URL is required/);
  await t.rejects(add({ format: "teams" }), /use slack, discord, ntfy, json/);
  await t.rejects(add({ project: "a_b" }), /not a valid project name/);
  await add({});
  await t.rejects(add({}), { code: "already_exists" });
  const test = () => drive(clock, rig.client.call("receiver.test", { name: "ops" }, signal));
  t.equal((await test()).failure, null);
  t.strictSame(world.heard, ["ops"]);
  world.answers.set("ops", async () => ({ status: 404, retryAfter: "" }));
  t.equal((await test()).failure?.message, "HTTP status 404");
  const listed = await rig.client.call("receiver.list", {}, signal);
  t.match(listed, exactly([{ name: "ops", host: "ops", format: "json" }]));
  t.notMatch(JSON.stringify(listed), /token|pw/);
  await rig.client.call("receiver.remove", { name: "ops" }, signal);
  await t.rejects(test(), { code: "not_found" });
});
