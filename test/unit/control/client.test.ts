import t from "tap";
import { toHttpError } from "../../../src/api/errors.ts";
import { aborted } from "../../../src/base/async.ts";
import { sleep } from "../../../src/base/clock.ts";
import { type ErrorCode, SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { LEADER_WAIT_MS, READ_TIMEOUT_MS, WRITE_TIMEOUT_MS } from "../../../src/control/client.ts";
import type { LeaderTransport } from "../../../src/control/ports.ts";
import { controlHandlers, RpcLeaderTransport } from "../../../src/control/rpc.ts";
import type { LogRequest } from "../../../src/model/node/assignment.ts";
import type { LogMessage } from "../../../src/model/node/logs.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aNode } from "../../support/rows.ts";
import { swarmEvents } from "../../support/swarm-events.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const never = new AbortController().signal;
const user = { key: null, nodeId: "n1", signal: never };
const ID = "c".repeat(25);
const CREATE = {
  id: ID,
  spec: { Name: "web", TaskTemplate: { ContainerSpec: { Image: "app:1" } } },
  fallbackName: "",
  registryAuth: "",
};
const REMOVE = { ref: "web" };
const LEADER = { raftId: 2, nodeId: "2".repeat(25), addr: "10.0.0.2:2377" };

interface Follower extends ControlRig {
  readonly clock: VirtualClock;
  /** Operations that reached the other manager. */
  readonly sent: string[];
}

type Answer = string | ErrorCode;

/** A follower whose leader gives these answers in turn, and repeats the last one. */
function follower(...answers: readonly Answer[]): Follower {
  const clock = new VirtualClock();
  const sent: string[] = [];
  const transport: LeaderTransport = {
    call: async (_peer, request) => {
      const answer = answers[Math.min(sent.length, answers.length - 1)] ?? "internal";
      sent.push(request.op);
      if (answer.startsWith("{")) return answer;
      throw new SwarmError(answer as ErrorCode, "scripted");
    },
    logs: async function* () {
      yield* [];
    },
  };
  const rig = controlRig({ transport, clock });
  rig.peers.push(LEADER);
  rig.raft.leaderId = LEADER.raftId;
  return { ...rig, clock, sent };
}

/** A leader that never answers. The outcome of a call that times out is unknown. */
function untilAborted(): LeaderTransport {
  return {
    call: (_peer, _request, signal) =>
      new Promise((_resolve, reject) => {
        const lost = (): void => reject(new SwarmError("unknown_outcome", "no answer in time"));
        signal.addEventListener("abort", lost, { once: true });
      }),
    logs: async function* () {
      yield* [];
    },
  };
}

/** Advances the time until the call has ended. */
async function outcome(clock: VirtualClock, call: Promise<unknown>): Promise<string> {
  let result: string | null = null;
  call.then(
    value => {
      result = JSON.stringify(value);
    },
    (error: unknown) => {
      const { status, message } = toHttpError(error);
      result = `${status} ${message}`;
    },
  );
  const settle = async (): Promise<void> => {
    for (let i = 0; i < 20; i += 1) await Promise.resolve();
  };
  await settle();
  const limitMs = clock.monoMs() + 10 * WRITE_TIMEOUT_MS;
  while (result === null && clock.monoMs() < limitMs) {
    clock.advance(5);
    await settle();
  }
  return result ?? "nothing";
}

const NO_LEADER =
  "500 rpc error: code = Unknown desc = The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the managers are online.";
const UNKNOWN =
  "The leader was lost before it answered, so it is not known whether the change was made. Check before you retry.";

/** One operation of each kind. */
const KINDS = {
  write: ({ client }: Follower) => client.call("service.remove", REMOVE, never),
  read: ({ client }: Follower) =>
    client.call("service.list", { filters: {}, status: false }, never),
  leader: ({ client }: Follower) => client.call("manager.list", {}, never),
};
const KIND_NAMES = ["write", "read", "leader"] as const;

t.test("a write goes to the leader", async t => {
  const rig = follower(`{"id":"${ID}"}`);
  t.equal(
    await outcome(rig.clock, rig.client.call("service.create", CREATE, never)),
    `{"id":"${ID}"}`,
  );
  t.strictSame(rig.sent, ["service.create"]);
  rig.raft.leaderId = 1;
  await rig.client.call("service.create", CREATE, never);
  t.equal(rig.sent.length, 1, "the leader itself forwards nothing");
  t.ok(rig.store.view.table("services").get(ID));
});

t.test("this manager answers reads after a barrier", async t => {
  const rig = follower("internal");
  const services = await rig.client.call("service.list", { filters: {}, status: false }, never);
  t.strictSame(services, []);
  t.equal(rig.raft.barriers, 1);
  t.strictSame(rig.sent, []);
});

t.test("failed attempts are repeated or reported", async t => {
  const done = `{"id":"${ID}"}`;
  const cases: readonly (readonly [
    string,
    readonly Answer[],
    "create" | "remove",
    string,
    number,
  ])[] = [
    ["a new leader", ["not_leader", "not_leader", done], "create", done, 3],
    ["not reached", ["unavailable", done], "remove", done, 2],
    ["a creation may be repeated", ["unknown_outcome", done], "create", done, 2],
    ["a removal may not", ["unknown_outcome", done], "remove", `503 ${UNKNOWN}`, 1],
    ["a refusal is an answer", ["failed_precondition", done], "remove", "400 scripted", 1],
    [
      "after an ambiguous attempt a refusal is one too",
      ["unknown_outcome", "already_exists"],
      "create",
      "409 scripted",
      2,
    ],
  ];
  for (const [what, answers, op, expected, tries] of cases) {
    const rig = follower(...answers);
    const call =
      op === "create"
        ? rig.client.call("service.create", CREATE, never)
        : rig.client.call("service.remove", REMOVE, never);
    t.equal(await outcome(rig.clock, call), expected, what);
    t.equal(rig.sent.length, tries, `${what}: the number of tries`);
  }
});

t.test("a request during which two leaders were lost is not sent to a third", async t => {
  const done = `{"id":"${ID}"}`;
  const lost = follower("unknown_outcome", "unknown_outcome", done);
  const create = lost.client.call("service.create", CREATE, never);
  t.match(await outcome(lost.clock, create), /^503 Two leaders in a row .* smaller. .* not known/);
  t.equal(lost.sent.length, 2);

  // These leaders stand still, and notice afterwards that they were replaced.
  const clock = new VirtualClock();
  let tries = 0;
  const call: LeaderTransport["call"] = async () => {
    tries += 1;
    await sleep(clock, 2_000, never);
    throw new SwarmError("not_leader", "replaced");
  };
  const rig = controlRig({ clock, transport: { ...untilAborted(), call } });
  rig.peers.push(LEADER);
  rig.raft.leaderId = LEADER.raftId;
  const update = outcome(clock, rig.client.call("service.remove", REMOVE, never));
  t.match(
    await update,
    /^503 Two leaders in a row .* smaller.$/,
    "a write that no leader has taken is reported as not done",
  );
  t.equal(tries, 2);
});

t.test("requests wait for a new leader", async t => {
  const rig = follower(`{"id":"${ID}"}`);
  rig.raft.leaderId = 0;
  const call = rig.client.call("service.create", CREATE, never);
  rig.clock.setTimer("election", LEADER_WAIT_MS / 2, () => {
    rig.raft.leaderId = LEADER.raftId;
  });
  t.equal(await outcome(rig.clock, call), `{"id":"${ID}"}`);
});

t.test("requests do not wait at a manager that has ended", async t => {
  for (const op of KIND_NAMES) {
    const rig = follower("unavailable");
    rig.raft.leaderId = 0;
    rig.raft.barrierError = new SwarmError("unavailable", "the log is closed");
    const call = KINDS[op](rig);
    rig.clock.setTimer("demoted", 50, () => rig.client.close());
    t.match(await outcome(rig.clock, call), /^50[03] /, op);
    t.ok(rig.clock.monoMs() < 200, `${op} ends soon after the leader has closed`);
  }
});

t.test("a manager that a full disk has just stopped names the disk, not the quorum", async t => {
  for (const op of KIND_NAMES) {
    const rig = follower("unavailable");
    rig.raft.leaderId = 0;
    rig.raft.barrierError = new SwarmError("unavailable", "the log is closed");
    rig.raft.failure = new Error("IO error: 000003.log: No space left on device");
    const call = KINDS[op](rig);
    rig.clock.setTimer("ended", 50, () => rig.client.close());
    t.match(await outcome(rig.clock, call), /^503 the disk of this manager is full/, op);
  }
});

t.test("requests fail in time if there is no leader for long", async t => {
  for (const op of KIND_NAMES) {
    const rig = follower("unavailable");
    rig.raft.leaderId = 0;
    rig.raft.barrierError = new SwarmError("unavailable", "no quorum");
    const call = KINDS[op](rig);
    t.equal(await outcome(rig.clock, call), NO_LEADER, op);
    t.ok(
      rig.clock.monoMs() <= Math.max(LEADER_WAIT_MS, READ_TIMEOUT_MS) + 100,
      `${op} gives up within its time limit`,
    );
  }
});

t.test("an uncertain creation without a quorum reports both problems", async t => {
  const rig = follower("unknown_outcome");
  const call = rig.client.call("service.create", CREATE, never);
  rig.clock.setTimer("cut", 20, () => {
    rig.raft.leaderId = 0;
  });
  const text = await outcome(rig.clock, call);
  t.equal(text, `503 ${NO_LEADER.slice(NO_LEADER.indexOf("The swarm"))} ${UNKNOWN}`);
});

t.test("a request remains uncertain if its time-out ends the attempts", async t => {
  const clock = new VirtualClock();
  const rig = controlRig({ clock, transport: untilAborted() });
  rig.peers.push(LEADER);
  rig.raft.leaderId = LEADER.raftId;
  const create = rig.client.call("service.create", CREATE, never);
  t.equal(
    await outcome(clock, create),
    `503 ${UNKNOWN}`,
    "a write that was sent and not answered has an unknown outcome",
  );
  const remove = rig.client.call("service.remove", REMOVE, never);
  t.equal(await outcome(clock, remove), `503 ${UNKNOWN}`);

  const again = follower("unknown_outcome");
  const repeated = again.client.call("service.create", CREATE, never);
  t.match(
    await outcome(again.clock, repeated),
    UNKNOWN,
    "it stays uncertain if the time ends between two tries",
  );
});

t.test("a request does not wait for a leader that was replaced", async t => {
  const clock = new VirtualClock();
  const rig = controlRig({ clock, transport: untilAborted() });
  rig.peers.push(LEADER);
  rig.raft.leaderId = LEADER.raftId;
  const calls = [
    rig.client.call("manager.list", {}, never),
    rig.client.call("service.create", CREATE, never),
  ];
  clock.setTimer("election", 300, () => {
    rig.raft.leaderId = rig.raft.raftId;
  });
  t.match(await outcome(clock, Promise.all(calls)), `{"id":"${ID}"}`);
  t.ok(clock.monoMs() < 500, "the write succeeds soon after the election");
});

t.test("status needs no other manager", async t => {
  const rig = follower("unavailable");
  rig.raft.leaderId = 0;
  rig.raft.barrierError = new SwarmError("unavailable", "no quorum");
  const status = await rig.client.call("system.status", {}, never);
  t.match(status, { role: "follower", leaderNodeId: "" });
});

t.test("a canceled request does not complain about the leader", async t => {
  const rig = follower("not_leader");
  const controller = new AbortController();
  const call = rig.client.call("service.remove", REMOVE, controller.signal);
  controller.abort(new SwarmError("canceled", "the client disconnected"));
  t.equal(await outcome(rig.clock, call), "499 the client disconnected");
});

t.test("the leader executes no local operations for others", async t => {
  const rig = controlRig();
  const handlers = controlHandlers(rig.service, { logger: silentLogger });
  const context = { signal: never } as Parameters<typeof handlers.call>[1];
  const call = (op: string, args: unknown) =>
    handlers.call({ op, argsJson: JSON.stringify(args), caller: "2", key: "" }, context);
  t.strictSame(await call("service.create", CREATE), {
    resultJson: `{"id":"${ID}"}`,
    warnings: [],
  });
  for (const op of ["problems.local", "toString", "nosuch"]) {
    await t.rejects(call(op, {}), { code: "unimplemented" }, op);
  }
});

t.test("log lines arrive unchanged", async t => {
  const line: LogMessage = {
    taskId: "t",
    nodeId: "n",
    stream: "stderr",
    timestampNs: 1700000000123456789n,
    data: Uint8Array.of(0, 255, 10),
    attrs: { a: "b" },
  };
  const asked: LogRequest[] = [];
  const rig = controlRig({
    logs: {
      subscribe: async function* (request) {
        asked.push(request);
        yield [line, line];
      },
    },
  });
  const handlers = controlHandlers(rig.service, { logger: silentLogger });
  const context = { signal: never } as Parameters<typeof handlers.callStream>[1];
  const clients = {
    unary: () => Promise.reject(new SwarmError("internal", "not asked")),
    serverStream: (_method: unknown, _addr: string, sent: unknown) =>
      handlers.callStream(sent as Parameters<typeof handlers.callStream>[0], context),
  } as unknown as ConstructorParameters<typeof RpcLeaderTransport>[0];
  const options = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };
  const request = { serviceIds: ["s"], taskIds: [], options };
  const got: LogMessage[] = [];
  for await (const batch of new RpcLeaderTransport(clients).logs(LEADER, request, user)) {
    got.push(...batch);
  }
  t.strictSame(got, [line, line]);
  t.strictSame(asked, [request]);
  const follower = controlRig();
  t.throws(() => follower.service.logs(request, user), { code: "not_leader" });
});

t.test("events report the changes of users, not those of planners", async t => {
  const rig = controlRig();
  const heard = swarmEvents(rig.events);
  await rig.client.call("service.create", CREATE, never);
  const { version } = await rig.client.call("service.get", { ref: "web" }, never);
  rig.store.put({ op: "patch", table: "services", id: ID, fields: { allocated: true } });
  const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "app:2" } } };
  const update = { ...CREATE, ref: "web", spec, registryAuthFrom: "", rollback: "" };
  t.ok(version < (await rig.client.call("service.get", { ref: "web" }, never)).version);
  const now = (await rig.client.call("service.get", { ref: "web" }, never)).version;
  await rig.client.call("service.update", { ...update, version: now }, never);
  const fields = (more: object) =>
    ({ op: "patch", table: "services", id: ID, fields: more }) as const;
  const status = { startedAtMs: 1, completedAtMs: 0, message: "" };
  rig.store.put(fields({ updateStatus: { ...status, state: "updating" } }));
  rig.store.put(fields({ updateStatus: null }));
  const ports = [{ TargetPort: 80, PublishedPort: 30_000 }];
  rig.store.put(fields({ endpoint: { spec: {}, ports, virtualIps: [] } }));
  await rig.client.call("service.remove", { ref: "web" }, never);
  rig.store.put({ op: "delete", table: "services", id: ID });
  const by = `by=a user of ${SELF_ID}'s socket`;
  t.strictSame(heard(), [
    `service create web ${by}`,
    `service update web ${by} image.new=app:2 image.old=app:1`,
    "service update web updatestate.new=updating",
    "service update web",
    `service remove web ${by}`,
  ]);
});

t.test("a demoted manager becomes a worker in the events when it has left the Raft group", t => {
  const rig = controlRig();
  const manager = { Role: "manager", Availability: "active" } as const;
  const worker = { ...manager, Role: "worker" } as const;
  const node = aNode({ id: "n7", spec: manager });
  rig.store.put({ op: "create", table: "nodes", row: node });
  const member = { id: "7", nodeId: "n7", raftId: 7, addr: "10.0.0.7:2377" };
  rig.store.put({ op: "create", table: "members", row: member });
  const heard = swarmEvents(rig.events);
  const patch = (fields: object): number =>
    rig.store.put({ op: "patch", table: "nodes", id: "n7", fields });
  patch({ spec: worker });
  rig.store.put({ op: "delete", table: "members", id: "7" });
  patch({ spec: manager });
  rig.store.put({ op: "create", table: "members", row: { ...member, id: "8", raftId: 8 } });
  patch({ status: { ...node.status, state: "down" } });
  patch({ spec: { ...manager, Availability: "drain" }, description: null });
  patch({ spec: { ...manager, Availability: "drain", Labels: { a: "b" } } });
  rig.store.put({ op: "delete", table: "members", id: "8" });
  t.strictSame(heard(), [
    "node update n7",
    "node update n7 role.new=worker role.old=manager",
    "node update n7 role.new=manager role.old=worker",
    "node update n7 state.new=down state.old=ready",
    "node update n7 availability.new=drain availability.old=active",
    "node update n7",
  ]);
  t.end();
});

t.test("followed logs go on with the next leader, without gaps and repetitions", async t => {
  const clock = new VirtualClock();
  const startMs = clock.nowMs();
  const line = (atMs: number, text: string): LogMessage => ({
    taskId: "t",
    nodeId: "n",
    stream: "stdout",
    data: Buffer.from(text),
    attrs: {},
    timestampNs: BigInt(startMs + atMs) * 1_000_000n,
  });
  const asked: (readonly [number, LogRequest["options"]])[] = [];
  const rig = controlRig({
    clock,
    transport: {
      call: () => Promise.reject(new SwarmError("internal", "not asked")),
      logs: async function* ({ raftId }, { options }, { signal }) {
        asked.push([raftId, options]);
        if (raftId === 3) {
          yield [line(-5_000, "old"), line(1, "one"), line(2, "two")];
          return;
        }
        yield [line(-5_000, "old"), line(1, "one")];
        // Its host has lost power, which the connection does not show.
        await aborted(signal);
      },
    },
  });
  rig.peers.push(LEADER, { ...LEADER, raftId: 3 });
  rig.raft.leaderId = LEADER.raftId;
  const options = { stdout: true, stderr: true, follow: true, tail: 10, sinceMs: 0 };
  const got: string[] = [];
  const read = async (): Promise<readonly string[]> => {
    const request = { serviceIds: ["s"], taskIds: [], options };
    for await (const batch of rig.client.logs(request, never)) {
      got.push(...batch.map(({ data }) => Buffer.from(data).toString()));
      if (got.length === 2) rig.raft.leaderId = 3;
    }
    return got;
  };
  t.equal(await outcome(clock, read()), '["old","one","two"]');
  t.match(
    asked,
    exactly([exactly([2, options]), exactly([3, { follow: true, tail: -1, sinceMs: startMs }])]),
  );
});

t.test("logs that are not followed end with their error", async t => {
  const rig = controlRig({
    logs: {
      // biome-ignore lint/correctness/useYield: it fails at once
      subscribe: async function* () {
        throw new SwarmError("unavailable", "node n2 is not available");
      },
    },
  });
  const options = { stdout: true, stderr: true, follow: false, tail: -1, sinceMs: 0 };
  const request = { serviceIds: ["s"], taskIds: [], options };
  const read = async (): Promise<void> => {
    for await (const _line of rig.client.logs(request, never)) t.fail("the log has no line");
  };
  await t.rejects(read(), { message: "node n2 is not available" });
});

t.test("logs wait for a leader that is not ready for them", async t => {
  const clock = new VirtualClock();
  const asked: LogRequest["options"][] = [];
  const rig = controlRig({
    clock,
    transport: {
      call: () => Promise.reject(new SwarmError("internal", "not asked")),
      logs: async function* (_peer, request) {
        asked.push(request.options);
        if (asked.length % 3 !== 0)
          throw new SwarmError("not_leader", "this manager is not the leader");
        yield* [];
      },
    },
  });
  rig.peers.push(LEADER);
  rig.raft.leaderId = LEADER.raftId;
  for (const follow of [false, true]) {
    const options = { stdout: true, stderr: true, follow, tail: 10, sinceMs: 0 };
    const read = async (): Promise<string> => {
      const request = { serviceIds: ["s"], taskIds: [], options };
      for await (const _line of rig.client.logs(request, never)) t.fail("the log has no line");
      return "read";
    };
    t.equal(await outcome(clock, read()), '"read"');
    t.strictSame(
      asked.splice(0),
      [options, options, options],
      "each try asks for the same number of old lines",
    );
  }
});
