import { EventEmitter } from "node:events";
import t, { type Test } from "tap";
import { toSwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { AgentPort, TaskStatusUpdate } from "../../../src/model/node/assignment.ts";
import { nodeCopied } from "../../../src/model/node/copied-node.ts";
import type { NodeDescription } from "../../../src/model/state/rows.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import type {
  DispatcherClient,
  LogChunk,
  ManagerMessage,
  NodeMessage,
} from "../../../src/rpc/gen/swarmd/v1/dispatcher.ts";
import { SessionClient } from "../../../src/worker/session/client.ts";
import { ClockCheck } from "../../../src/worker/session/clock-check.ts";
import { StatusOutbox } from "../../../src/worker/session/status-outbox.ts";
import { exactly } from "../../support/exactly.ts";
import { aStatus } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { settle } from "../../support/virtual-run.ts";

/** The manager's side of a session, in the form of a grpc-js stream on the node. */
class Stream extends EventEmitter {
  readonly written: NodeMessage[] = [];

  write(message: NodeMessage): boolean {
    this.written.push(message);
    return true;
  }

  cancel(): void {
    this.emit("end");
  }

  say(body: ManagerMessage["body"]): void {
    this.emit("data", { body });
  }

  /** Returns the reported statuses, one list for each message. */
  statuses(): string[][] {
    return this.written.flatMap(({ body }) =>
      body?.$case === "statuses" ? [body.value.updatesJson.map(describe)] : [],
    );
  }
}

function describe(json: string): string {
  const { taskId, status } = JSON.parse(json) as TaskStatusUpdate;
  return `${taskId} ${status.state}`;
}

async function* readLogs(): AsyncGenerator<never> {
  // There are no logs.
}

/** The node's side of a log stream. It accepts everything at once. */
class Publisher extends EventEmitter {
  last: LogChunk | null = null;

  write(chunk: LogChunk): boolean {
    this.last = chunk;
    return true;
  }

  end(): void {
    // Does nothing.
  }
}

class Rig {
  readonly clock = new VirtualClock();
  readonly outbox = new StatusOutbox();
  readonly streams: Stream[] = [];
  readonly dialled: string[] = [];
  hostname = "w1";
  isLinkBroken = true;
  /** The number of closed connections. */
  closed = 0;
  readonly publishers: Publisher[] = [];
  readonly session: SessionClient;

  constructor(managers: readonly string[] = ["m1:2377"], seed = 1, hasDetours = false) {
    const agent: AgentPort = {
      describe: async () => ({ hostname: this.hostname }) as NodeDescription,
      applyAssignments: async () => undefined,
      programmed: async () => undefined,
      readLogs: () => readLogs(),
    };
    const dial = (addr: string): DispatcherClient => {
      this.dialled.push(addr);
      const client: Pick<DispatcherClient, "session" | "publishLogs" | "close"> = {
        close: () => {
          this.closed += 1;
        },
        session: (() => {
          const stream = new Stream();
          this.streams.push(stream);
          return stream;
        }) as unknown as DispatcherClient["session"],
        publishLogs: (() => {
          const publisher = new Publisher();
          this.publishers.push(publisher);
          return publisher;
        }) as unknown as DispatcherClient["publishLogs"],
      };
      return client as DispatcherClient;
    };
    this.session = new SessionClient(
      { nodeId: "n1", addr: "w1:2377" },
      {
        agent,
        dial,
        ...(hasDetours && {
          detours: {
            dial: ({ addr, via }) => dial(`${addr} via ${via}`),
            greet: async () => {
              if (this.isLinkBroken) throw new Error("no answer");
            },
          },
        }),
        outbox: this.outbox,
        toError: error => toSwarmError(error, "unavailable"),
        managers: () => managers,
        onManagers: () => undefined,
        onRemoved: () => undefined,
        clock: this.clock,
        rng: new SeededRng(seed),
        logger: silentLogger,
      },
    );
  }

  get stream(): Stream {
    return this.streams.at(-1) ?? new Stream();
  }

  async open(signal: AbortSignal): Promise<void> {
    void this.session.run(signal);
    await settle();
    this.stream.say({
      $case: "welcome",
      value: { sessionId: "s", heartbeatMs: 1_000, spreadMs: 0 },
    });
    await settle();
  }

  report(taskId: string, state: TaskState): void {
    this.outbox.report({ taskId, status: aStatus(state) });
  }

  async elapse(ms: number): Promise<void> {
    this.clock.advance(ms);
    await settle();
  }
}

async function opened(t: Test): Promise<Rig> {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const rig = new Rig();
  await rig.open(stop.signal);
  return rig;
}

t.test("intermediate states are reported together, and later", async t => {
  const rig = await opened(t);
  rig.report("a", "preparing");
  await rig.elapse(20);
  rig.report("b", "preparing");
  rig.report("a", "starting");
  t.strictSame(rig.stream.statuses(), []);
  await rig.elapse(30);
  t.strictSame(rig.stream.statuses(), [["b preparing", "a starting"]]);
});

t.test("an urgent state takes waiting ones along", async t => {
  const rig = await opened(t);
  rig.report("a", "preparing");
  rig.report("b", "running");
  await rig.elapse(5);
  t.strictSame(rig.stream.statuses(), [["a preparing", "b running"]]);
  rig.report("a", "failed");
  await rig.elapse(5);
  t.strictSame(rig.stream.statuses().at(-1), ["a failed"]);
  await rig.elapse(100);
  t.equal(rig.stream.statuses().length, 2, "a status is sent once");
});

t.test("unacknowledged reports are repeated in the next session", async t => {
  const rig = await opened(t);
  rig.report("a", "running");
  rig.report("b", "running");
  await rig.elapse(5);
  const [first] = rig.streams;
  rig.report("c", "running");
  await rig.elapse(5);
  rig.stream.say({ $case: "statusAck", value: { sequence: 1 } });
  rig.stream.emit("error", new Error("gone"));
  await settle();
  await rig.elapse(60_000);
  t.not(rig.stream, first);
  rig.stream.say({ $case: "welcome", value: { sessionId: "s2", heartbeatMs: 1_000, spreadMs: 0 } });
  t.strictSame(rig.stream.statuses(), [["c running"]]);
});

t.test("a node reports that another host uses its identity", async t => {
  const rig = await opened(t);
  rig.stream.emit("error", nodeCopied("w1", "10.77.0.1:2377"));
  await settle();
  t.match(rig.session.problem, /^another host is connected as this node: w1 \(10\.77\.0\.1:2377\)/);
  await rig.elapse(60_000);
  rig.stream.say({ $case: "welcome", value: { sessionId: "s2", heartbeatMs: 1_000, spreadMs: 0 } });
  t.equal(rig.session.problem, null);
});

t.test("the agent learns about its first session", async t => {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const rig = new Rig();
  let isOpen = false;
  const whenOpen = rig.session.whenOpen(stop.signal).then(() => {
    isOpen = true;
  });
  void rig.session.run(stop.signal);
  await settle();
  t.equal(isOpen, false, "the session is not open before the welcome");
  t.strictSame(rig.dialled, ["m1:2377"]);
  rig.stream.say({ $case: "welcome", value: { sessionId: "s", heartbeatMs: 1_000, spreadMs: 0 } });
  await whenOpen;
  t.equal(rig.session.manager, "m1:2377");
});

t.test("a node that leaves opens no session, unless it stays", async t => {
  const rig = await opened(t);
  const leaving = rig.session.sayLeaving();
  rig.stream.say({ $case: "heartbeat", value: { clockMs: 0 } });
  await leaving;
  await rig.elapse(60_000);
  t.equal(rig.streams.length, 1);
  t.equal(rig.session.manager, null);
  rig.session.stay();
  await rig.elapse(60_000);
  t.equal(rig.streams.length, 2);
  rig.stream.say({ $case: "welcome", value: { sessionId: "s2", heartbeatMs: 1_000, spreadMs: 0 } });
  t.equal(rig.session.manager, "m1:2377");
});

t.test("a daemon that restarts waits until the manager knows it", async t => {
  const rig = await opened(t);
  let isKnown = false;
  const told = rig.session.sayRestarting().then(() => {
    isKnown = true;
  });
  await settle();
  t.match(rig.stream.written.at(-1), { body: { $case: "heartbeat", value: { restarts: true } } });
  t.equal(isKnown, false);
  rig.stream.say({ $case: "heartbeat", value: { clockMs: 0 } });
  await told;
  const unanswered = rig.session.sayRestarting();
  await rig.elapse(1_000);
  await unanswered;
});

t.test("a second welcome changes only the heartbeat interval", async t => {
  const rig = await opened(t);
  const beats = () => rig.stream.written.filter(({ body }) => body?.$case === "heartbeat").length;
  await rig.elapse(1_000);
  t.equal(beats(), 1);
  rig.stream.say({ $case: "welcome", value: { sessionId: "s", heartbeatMs: 200, spreadMs: 0 } });
  for (let i = 0; i < 5; i += 1) {
    await rig.elapse(200);
    rig.stream.say({ $case: "heartbeat", value: { clockMs: 0 } });
  }
  t.equal(beats(), 6);
  t.equal(rig.streams.length, 1);
});

t.test("a node says when its clock and the leader's begin and cease to differ", t => {
  const lines: unknown[] = [];
  const say = (message: string, fields?: object): void => void lines.push([message, fields]);
  const clock = new VirtualClock();
  const logger = { ...silentLogger, warn: say, info: say };
  const check = new ClockCheck({ manager: "m1:2377" }, { clock, logger });
  for (const aheadMs of [500, -3_900_000, -3_901_000, 0]) check.compare(clock.nowMs() - aheadMs);
  t.match(
    lines,
    exactly([
      exactly([/clock differs from the leader's/, { manager: "m1:2377", aheadSeconds: -3_900 }]),
      exactly([/agrees with the leader's again/, { aheadSeconds: 0 }]),
    ]),
  );
  t.equal(lines.length, 2);
  t.end();
});

function followLogs(rig: Rig, id: string): void {
  const options = { stdout: true, stderr: true, follow: true, tail: -1, sinceMs: 0 };
  const subscriptionJson = JSON.stringify({ id, taskIds: [], options });
  rig.stream.say({ $case: "logSubscribe", value: { subscriptionJson } });
}

t.test("a closed log makes room for another reader", async t => {
  const rig = await opened(t);
  const readers = 1_000;
  for (let i = 0; i < readers; i += 1) {
    followLogs(rig, `s${i}`);
    await settle();
    rig.stream.say({ $case: "logUnsubscribe", value: { id: `s${i}` } });
  }
  t.ok(rig.publishers.every(({ last }) => last?.error === ""));
  t.equal(rig.publishers.length, readers);
});

t.test("too many readers of logs are refused at once", async t => {
  const rig = await opened(t);
  for (let i = 0; i < 201; i += 1) followLogs(rig, `s${i}`);
  await settle();
  t.match(rig.publishers.at(-1)?.last, { done: true, error: /too many readers/ });
  t.equal(rig.publishers.filter(({ last }) => last?.error !== "").length, 1);
});

t.test("in large clusters, statuses are collected for longer", async t => {
  const rig = await opened(t);
  rig.stream.say({
    $case: "welcome",
    value: { sessionId: "s", heartbeatMs: 4_000, spreadMs: 4_000 },
  });
  rig.report("a", "running");
  await rig.elapse(19);
  t.strictSame(rig.stream.statuses(), []);
  await rig.elapse(1);
  t.strictSame(rig.stream.statuses(), [["a running"]]);
  rig.report("a", "failed");
  rig.report("b", "preparing");
  await rig.elapse(20);
  t.strictSame(rig.stream.statuses().at(-1), ["a failed", "b preparing"]);
  rig.report("b", "starting");
  await rig.elapse(399);
  t.equal(rig.stream.statuses().length, 2);
  await rig.elapse(1);
  t.strictSame(rig.stream.statuses().at(-1), ["b starting"]);
});

t.test("the connection of a session ends with it", async t => {
  const rig = await opened(t);
  t.equal(rig.closed, 0);
  rig.stream.say({ $case: "redirect", value: { leaderAddr: "m2:2377" } });
  await settle();
  t.equal(rig.closed, 1);
  t.strictSame(rig.dialled, ["m1:2377", "m2:2377"]);
});

t.test("a node sends its description again only after changes", async t => {
  const rig = await opened(t);
  const described = (): number =>
    rig.stream.written.filter(({ body }) => body?.$case === "description").length;
  for (let i = 0; i < 60; i += 1) {
    await rig.elapse(1_000);
    rig.stream.say({ $case: "heartbeat", value: { clockMs: 0 } });
  }
  t.equal(rig.streams.length, 1);
  t.equal(described(), 0);
  rig.hostname = "renamed";
  rig.session.describeNow();
  await settle();
  rig.session.describeNow();
  await settle();
  t.equal(described(), 1);
});

function assignments(rig: Rig, appliesTo: number, changes: readonly object[]): void {
  const changesJson = changes.map(change => JSON.stringify(change));
  const value = { complete: appliesTo === 0, appliesTo, resultsIn: appliesTo + 1, last: true };
  rig.stream.say({ $case: "assignments", value: { ...value, changesJson } });
}

t.test(
  "a node confirms changes of the network at once only if the leader waits for it",
  async t => {
    const rig = await opened(t);
    const said = (): number[] =>
      rig.stream.written.flatMap(({ body }) =>
        body?.$case === "programmed" ? [body.value.sequence] : [],
      );
    assignments(rig, 0, []);
    await settle();
    t.strictSame(said(), [1], "the node confirms the complete set at once");
    assignments(rig, 1, [{ action: "remove", kind: "task", id: "t1" }]);
    assignments(rig, 2, [{ action: "remove", kind: "task", id: "t2" }]);
    await settle();
    t.strictSame(said(), [1]);
    await rig.elapse(1_000);
    t.strictSame(said(), [1, 3], "the node confirms a change with its next heartbeat");
    assignments(rig, 3, [{ action: "remove", kind: "host", id: "n9" }]);
    await settle();
    t.strictSame(said(), [1, 3, 4]);
    await rig.elapse(1_000);
    t.strictSame(said(), [1, 3, 4]);
    assignments(rig, 7, []);
    await settle();
    t.equal(rig.closed, 1, "a missing change ends the session");
  },
);

t.test("nodes of a large cluster connect to a new leader one after the other", async t => {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const rigs = Array.from({ length: 40 }, (_, i) => new Rig(["m1:2377", "m2:2377"], i + 1));
  for (const rig of rigs) {
    await rig.open(stop.signal);
    rig.stream.say({
      $case: "welcome",
      value: { sessionId: "s", heartbeatMs: 4_000, spreadMs: 4_000 },
    });
    rig.stream.say({ $case: "redirect", value: { leaderAddr: "m3:2377" } });
  }
  await settle();
  const back: number[] = [];
  for (let second = 0; second < 4; second += 1) {
    for (const rig of rigs) await rig.elapse(1_000);
    back.push(rigs.filter(rig => rig.streams.length > 1).length);
  }
  t.equal(back.at(-1), rigs.length);
  t.ok(
    (back[0] ?? 0) < 20 && (back[1] ?? 0) < 32,
    `the nodes connect again one after the other: ${back}`,
  );
  const [rig] = rigs;
  t.equal(rig?.dialled.at(-1), "m3:2377");
  // A redirect without a welcome is not a reason to wait.
  rig?.stream.say({ $case: "redirect", value: { leaderAddr: "m1:2377" } });
  await settle();
  t.equal(rig?.dialled.at(-1), "m1:2377");
});

t.test("a session ends after some missing heartbeats, and earlier if they are rare", async t => {
  for (const [heartbeatMs, borneMs] of [
    [1_000, 3_000],
    [2_500, 7_500],
    [4_000, 8_000],
    [12_000, 24_000],
  ] as const) {
    const rig = await opened(t);
    rig.stream.say({ $case: "welcome", value: { sessionId: "s", heartbeatMs, spreadMs: 0 } });
    await rig.elapse(borneMs - 1);
    t.equal(
      rig.closed,
      0,
      `the session is open shortly before its time-out (heartbeat ${heartbeatMs} ms)`,
    );
    await rig.elapse(1);
    t.equal(rig.closed, 1, `the session is closed at its time-out (heartbeat ${heartbeatMs} ms)`);
  }
});

/** Returns the times of the connection attempts. */
async function dialTimes(rig: Rig, forMs: number, onDial: () => void): Promise<number[]> {
  const triedAtMs: number[] = [];
  for (let elapsedMs = 0; elapsedMs < forMs; elapsedMs += 500) {
    await rig.elapse(500);
    if (triedAtMs.length < rig.streams.length) onDial();
    while (triedAtMs.length < rig.streams.length) triedAtMs.push(elapsedMs);
  }
  return triedAtMs.slice(1).map((atMs, i) => atMs - (triedAtMs[i] ?? 0));
}

t.test("the time-out for a welcome grows with each silent manager", async t => {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const rig = new Rig(["m1:2377", "m2:2377"]);
  void rig.session.run(stop.signal);
  const gaps = await dialTimes(rig, 90_000, () => undefined);
  // Between two attempts, there is also the usual pause of up to 2 s.
  for (const [i, least] of [3_000, 6_000, 12_000, 12_000, 12_000].entries()) {
    const gap = gaps[i] ?? 0;
    t.ok(gap >= least && gap <= least + 2_500, `the pauses between tries grow: ${gaps}`);
  }
  t.ok(rig.closed >= rig.streams.length - 1, "each failed try closes its connection");
});

t.test("a refusal or a lost session does not extend the time-out", async t => {
  const rig = await opened(t);
  await rig.elapse(3_000);
  t.equal(rig.closed, 1, "the silent session was closed");
  const refuse = (): boolean => rig.stream.emit("error", new Error("refused"));
  const refusals = await dialTimes(rig, 20_000, refuse);
  t.ok(refusals.length > 5, `refused tries are repeated soon: ${refusals}`);
  const [first = 0, second = 0] = (await dialTimes(rig, 30_000, () => undefined)).slice(-2);
  t.ok(
    first >= 3_000 && first <= 8_500 && second > first,
    `after refusals the time-out begins small and grows: ${first}, ${second}`,
  );
});

t.test("a node tries the lost manager after all others", async t => {
  const firsts = new Set<string>();
  for (let seed = 1; seed <= 20; seed += 1) {
    const stop = new AbortController();
    t.teardown(() => stop.abort());
    const rig = new Rig(["m1:2377", "m2:2377", "m3:2377"], seed);
    await rig.open(stop.signal);
    const [lost] = rig.dialled;
    t.equal(lost, "m1:2377", "the node connects first to the manager that led when it heard last");
    for (let i = 0; i < 3; i += 1) {
      rig.stream.emit("error", new Error("connection refused"));
      await settle();
      await rig.elapse(2_000);
    }
    const [first = "", second = "", third] = rig.dialled.slice(1);
    firsts.add(first);
    t.equal(
      new Set([lost, first, second]).size,
      3,
      `each try goes to another manager: ${rig.dialled}`,
    );
    t.equal(third, lost);
  }
  t.equal(firsts.size, 2, "different nodes try different managers after the loss of the leader");
});

t.test(
  "long statuses are sent in several messages, each below the limit of the transport",
  async t => {
    const outbox = new StatusOutbox();
    const ports = Array.from({ length: 5_000 }, (_, i) => {
      return { Protocol: "udp", TargetPort: 10_000 + i, PublishedPort: 10_000 + i } as const;
    });
    const ids = Array.from({ length: 20 }, (_, i) => `t${i}`);
    for (const taskId of ids) outbox.report({ taskId, status: aStatus("failed", { ports }) });
    const sent: string[] = [];
    for (let batch = outbox.take(); batch !== null; batch = outbox.take()) {
      t.ok(JSON.stringify(batch.updates).length < 1.1 * 1024 * 1024);
      sent.push(...batch.updates.map(({ taskId }) => taskId));
    }
    t.strictSame(sent, ids);
  },
);

t.test("a node that cannot reach the leader goes through the manager that names it", async t => {
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const rig = new Rig(["m1:2377", "m2:2377"], 1, true);
  await rig.open(stop.signal);
  await rig.elapse(3_000);
  await rig.elapse(200);
  rig.stream.say({ $case: "redirect", value: { leaderAddr: "m1:2377" } });
  await settle();
  await rig.elapse(3_000);
  t.strictSame(rig.dialled, ["m1:2377", "m2:2377", "m1:2377", "m1:2377 via m2:2377"]);
  t.match(rig.stream.written[0]?.body?.value, { via: "m2:2377" });
  rig.stream.say({ $case: "welcome", value: { sessionId: "s", heartbeatMs: 60_000, spreadMs: 0 } });
  await rig.elapse(5_000);
  t.equal(rig.dialled.length, 4);
  rig.isLinkBroken = false;
  await rig.elapse(5_000);
  t.strictSame(rig.dialled.slice(4), ["m1:2377"], "it returns to the direct way");
});
