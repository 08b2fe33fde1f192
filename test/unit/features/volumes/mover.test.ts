import t, { type Test } from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { movingWith } from "../../../../src/features/volumes/core/move-plan.ts";
import { runMoves } from "../../../../src/features/volumes/mover.ts";
import { mayTake } from "../../../../src/images/core/rights.ts";
import { STILL_PULLING } from "../../../../src/model/node/image-status.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { StreamJob } from "../../../../src/model/node/volume-work.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import type { VolumeMove } from "../../../../src/model/state/volume-rows.ts";
import { isUnderWay } from "../../../../src/model/volumes/moves.ts";
import { slotVolumeId } from "../../../../src/model/volumes/slot-volumes.ts";
import { untilState } from "../../../../src/state/on-changes.ts";
import { DataCluster } from "../../../support/data-cluster.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { advanceUntil, elapse, settle } from "../../../support/virtual-run.ts";

const LEADER = "n5";
const SOURCE = { name: "data", obstacle: "", labels: {} };

/** A move from n1 to n2 whose tasks have stopped. The managers are n3, n4 and n5. */
function aStoppedMove(t: Test, names = ["data"]) {
  return aMove(t, names, { phase: "stopping" });
}

function aMove(t: Test, names: string[], fields: Partial<Pick<VolumeMove, "kind" | "phase">>) {
  const sim = new DataCluster(5)
    .deploy("db", { data: "keep", host: "==n1", volumes: names })
    .rest();
  for (const raftId of [3, 4, 5]) {
    const row = { id: String(raftId), nodeId: `n${raftId}`, raftId, addr: `n${raftId}:2377` };
    sim.store.put({ op: "create", table: "members", row });
  }
  const id = sim.hold({ kind: "move", names, fromId: "n1", toId: "n2" });
  sim.store.put({ op: "patch", table: "moves", id, fields });
  sim.rest();
  const move = (): VolumeMove | undefined => sim.store.view.table("moves").get(id);

  /** `onAsk` sees each question before its node, and may throw or answer it. */
  const finish = async (
    onAsk: (nodeId: string, question: NodeQuestion) => unknown,
  ): Promise<void> => {
    const started = new Set<string>();
    const ask = async (nodeId: string, question: NodeQuestion): Promise<object> => {
      const answer = onAsk(nodeId, question);
      if (answer instanceof Object) return answer;
      if (question.kind === "measure-volumes") return { volumes: nodeId === "n1" ? [SOURCE] : [] };
      if (question.kind === "relay-volume") started.add(question.to.job.id);
      if (question.kind !== "volume-job") return {};
      return { state: question.start || started.has(question.id) ? "done" : "unknown" };
    };
    const term = new AbortController();
    t.teardown(() => term.abort());
    const { store, clock } = sim;
    const deps = { store, clock, ids: new RngIdSource(sim.rng), logger: silentLogger };
    runMoves(
      {
        ...deps,
        sendRound: () => Promise.reject(new Error("there is no standby")),
        carrier: { ask },
        nodeId: LEADER,
      },
      term.signal,
    ).catch(() => undefined);
    await advanceUntil(
      clock,
      () => !store.view.table("moves").unordered().some(isUnderWay),
      "the end",
    );
  };
  return { sim, move, finish };
}

for (const [dead, relay] of [
  [[], "n3"],
  [["n3"], "n4"],
  [["n3", "n4"], LEADER],
] as const) {
  t.test(`${relay} relays at once if ${dead.length} managers have just died`, async t => {
    const { sim, move, finish } = aStoppedMove(t);
    const startMs = sim.clock.monoMs();
    const relays: string[] = [];
    await finish((nodeId, { kind }) => {
      if (dead.some(id => id === nodeId)) throw new SwarmError("unavailable", "it has no session");
      if (kind === "relay-volume") relays.push(nodeId);
    });
    t.equal(move()?.phase, "done");
    t.strictSame(relays, [relay]);
    t.ok(sim.clock.monoMs() - startMs < 1_000, "the stopped tasks do not wait for them");
  });
}

t.test("a node of a distant release is asked nothing, and the move says why", async t => {
  const { sim, move, finish } = aStoppedMove(t);
  setVersion(sim.store, "0.7.0", "n2");
  const asked = new Set<string>();
  await finish(nodeId => void asked.add(nodeId));
  t.notOk(asked.has("n2"));
  t.match(move(), { phase: "failed", message: /n2.* runs an older swarmd/ });
});

for (const [oldNodes, usesJournal] of [
  [["n3"], true],
  [["n1"], false],
  [["n2"], false],
] as const) {
  t.test(`both ends of a move agree on its journal, with 0.8 on ${oldNodes}`, async t => {
    const { sim, finish } = aStoppedMove(t);
    setVersion(sim.store, "0.8.0", ...oldNodes);
    const jobs: StreamJob[] = [];
    await finish((_, question) => {
      if (question.kind === "relay-volume") jobs.push(question.from.job, question.to.job);
    });
    t.strictSame(
      jobs.map(job => "usesJournal" in job && job.usesJournal),
      [usesJournal, usesJournal],
    );
  });
}

t.test("the last copies are repeated together if the source saw a container", async t => {
  const { move, finish } = aStoppedMove(t, ["data", "wal"]);
  const sent: Extract<StreamJob, { action: "send" }>[] = [];
  await finish((nodeId, question) => {
    if (question.kind === "relay-volume" && question.from.job.action === "send")
      sent.push(question.from.job);
    if (question.kind !== "volume-job" || nodeId !== "n1" || question.id !== sent.at(-1)?.id)
      return null;
    return { state: sent.length === 2 ? "failed" : "done", startedAtMs: sent.length };
  });
  t.equal(move()?.phase, "done");
  t.strictSame(
    sent.map(job => [job.name, "hasList" in job && job.hasList, job.isLast && job.unused]),
    [
      ["data", true, { names: ["data", "wal"] }],
      ["wal", true, { names: ["data", "wal"], sinceMs: 1 }],
      ["data", true, { names: ["data", "wal"] }],
      ["wal", true, { names: ["data", "wal"], sinceMs: 3 }],
    ],
  );
});

t.test("the removal of a stage is repeated, also by the next leader", async t => {
  const { sim, finish } = aStoppedMove(t);
  for (const leader of ["first", "next"]) {
    let discards = 0;
    await finish((_, question) => {
      if (question.kind !== "volume-job" || question.start?.action !== "discard") return null;
      return { state: ++discards < 3 ? "failed" : "done" };
    });
    await elapse(sim.clock, 300_000);
    t.equal(discards, 3, leader);
  }
});

t.test("the leader tells each node which stages it still wants", async t => {
  const { sim, move, finish } = aStoppedMove(t);
  const told = new Map<string, readonly string[]>();
  await finish((nodeId, question) => {
    if (question.kind === "keep-stages") told.set(nodeId, question.ids);
    // The last copy lasts until then.
    const isCopying = question.kind === "relay-volume" && told.size === 0;
    return isCopying ? sleep(sim.clock, 400_000).then(() => ({})) : null;
  });
  t.strictSame([told.get("n1"), told.get("n2")], [[], [move()?.id]]);
  await elapse(sim.clock, 300_000);
  t.strictSame(told.get("n2"), []);
});

for (const [what, change, message] of [
  ["the target has got data", null, "node n2 has another volume data with data"],
  ["the source was left", { releasedTask: "" }, "another copy of volume data was used meanwhile"],
] as const) {
  t.test(`a move installs nothing if ${what} during the last copy`, async t => {
    const { sim, move, finish } = aStoppedMove(t);
    const actions: string[] = [];
    await finish((_, question) => {
      if (question.kind === "volume-job" && question.start) actions.push(question.start.action);
      if (question.kind !== "measure-volumes") return null;
      if (change === null) return { volumes: [SOURCE] };
      const id = slotVolumeId("n1", "data");
      sim.store.put({ op: "patch", table: "volumes", id, fields: change });
      return null;
    });
    t.match(move(), { phase: "failed", message });
    t.strictSame(actions, ["discard"]);
  });
}

t.test("a move installs over an empty volume only while that is empty", async t => {
  const { finish } = aStoppedMove(t);
  const orders: unknown[] = [];
  await finish((_, question) => {
    if (question.kind === "volume-job" && question.start?.action === "install")
      orders.push(...question.start.volumes);
  });
  t.strictSame(orders, [{ name: "data", labels: {}, needsEmpty: true }]);
});

t.test("an import into an empty volume fails if tasks have written to it meanwhile", async t => {
  const { sim, move, finish } = aStoppedMove(t);
  const fields = { kind: "import", fromId: "", toId: "n1", needsEmpty: true } as const;
  sim.store.put({ op: "patch", table: "moves", id: move()?.id ?? "", fields });
  await finish(() => null);
  t.match(move(), { phase: "failed", message: "volume data is not empty any more" });
  t.equal(move()?.asideNames, undefined, "so it can say that nothing has changed");
});

t.test("a restore passes the routine moves, and those that wait say so", async t => {
  const { store, clock, rng } = new DataCluster(2);
  const bucket = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
  store.put({ op: "create", table: "bucket", row: bucket });
  for (const id of ["move1", "move2", "move3", "move4", "restore"]) {
    const kind = id === "restore" ? id : "move";
    const row = {
      id,
      names: [id],
      fromId: "n1",
      toId: "n2",
      bytes: 0,
      copiedBytes: 0,
      message: "",
    };
    store.put({ op: "create", table: "moves", row: { ...row, kind, phase: "copying" } });
    clock.advance(1);
  }
  const started: string[] = [];
  const ask = (_: string, question: NodeQuestion): Promise<object> => {
    const start = question.kind === "volume-job" ? question.start : undefined;
    if (start?.action === "flush") started.push(...start.names);
    if (start?.action === "restore") started.push(start.stageId);
    return new Promise(() => undefined);
  };
  const term = new AbortController();
  t.teardown(() => term.abort());
  const deps = { store, clock, ids: new RngIdSource(rng), logger: silentLogger, nodeId: LEADER };
  const sendRound = (): Promise<void> => Promise.reject(new Error("there is no standby"));
  runMoves({ ...deps, sendRound, carrier: { ask } }, term.signal).catch(() => undefined);
  const queued = (): readonly string[] =>
    [...store.view.table("moves").all()].flatMap(({ id, message }) =>
      message === "waits for other moves" ? id : [],
    );
  await settle();
  t.strictSame(
    [started, queued()],
    [
      ["move1", "move2", "restore"],
      ["move3", "move4"],
    ],
  );
  const fields = { waitsFor: "job", message: "waits for the end of job dump" } as const;
  store.put({ op: "patch", table: "moves", id: "move1", fields });
  await settle();
  t.strictSame(
    [started.at(-1), queued()],
    ["move3", ["move4"]],
    "a move that waits gives up its place",
  );
});

t.test("the kept volumes of a removed service still move together", async t => {
  const sim = new DataCluster(1).deploy("db", { data: "keep", volumes: ["data", "wal"] });
  sim
    .deploy("web", { data: "keep", volumes: ["uploads"] })
    .rest()
    .remove("db")
    .remove("web");
  t.strictSame(
    movingWith(sim.store.view, "n1", "data").names,
    ["data", "wal"],
    "while its task stops",
  );
  t.strictSame(movingWith(sim.rest().store.view, "n1", "data").names, ["data", "wal"]);
});

for (const phase of ["copying", "stopping"] as const) {
  t.test(`a move leaves no volume behind that a deployment adds while it is ${phase}`, async t => {
    const { sim, move, finish } = aMove(t, ["data"], { phase });
    sim.deploy("old", { data: "keep", host: "==n1", volumes: ["wal"] }).rest();
    sim.remove("old").rest();
    const phases = new Set<unknown>();
    await finish(() => {
      if (phases.size === 0) sim.deploy("db", { data: "keep", volumes: ["data", "wal"] }).rest();
      phases.add(move()?.phase);
    });
    t.match(move(), { phase: "failed", message: /also use volume wal: repeat the command/ });
    t.equal(phases.has("stopped"), phase === "stopping", "no task stops for it");
    t.equal(sim.rest().where("db"), "n1");
  });
}

const NO_ROOM = { lack: "no room" };

for (const [kind, when, lacks] of [
  ["move", "after a slow pull", [STILL_PULLING, NO_ROOM]],
  ["move", "after the copy", [{ lack: "" }, NO_ROOM]],
  ["restore", "at once", [NO_ROOM]],
] as const) {
  t.test(`a ${kind} stops nothing if the target lacks the image ${when}`, async t => {
    const { move, finish } = aMove(t, ["data"], { kind, phase: "copying" });
    const phases: unknown[] = [];
    await finish(
      (_, question) => question.kind === "get-image" && lacks[phases.push(move()?.phase) - 1],
    );
    t.match(move(), { phase: "failed", message: /n2 lacks the image .*: no room/ });
    t.strictSame(
      phases,
      lacks.map(() => "copying"),
    );
  });
}

t.test("a worker gets the images of a move to it from the managers", async t => {
  const image = `db:1@sha384:${"a".repeat(96)}`;
  const sim = new DataCluster(3)
    .deploy("db", { data: "keep", host: "==n1", volumes: ["data"], image })
    .rest();
  sim.hold({ kind: "move", names: ["data"], fromId: "n1", toId: "n2" });
  t.strictSame(
    ["n2", "n3"].map(id => mayTake(sim.store.view, image, id)),
    [true, false],
  );
});

for (const end of ["done", "failed"] as const) {
  t.test(
    `a move that ends as ${end} keeps the others running while a slow worker finishes`,
    async t => {
      const { sim, move, finish } = aMove(t, ["data"], { phase: "copying" });
      sim.deploy("worker", { data: "keep", graceS: 1_800 });
      const running = () =>
        ["db", "worker"].filter(name => sim.wanted(name).some(({ id }) => sim.containers.has(id)));
      sim.rest();
      const finished = finish(() => undefined);
      await untilState(
        sim.store,
        ["moves"],
        () => move()?.waitsFor === "workers",
        new AbortController().signal,
      );
      sim.rest();
      t.strictSame(running(), ["db"]);
      if (end === "failed")
        sim.store.put({
          op: "patch",
          table: "moves",
          id: move()?.id ?? "",
          fields: { phase: end },
        });
      await settle();
      sim.rest();
      t.strictSame(running(), end === "failed" ? ["db", "worker"] : []);
      await finished;
      t.equal(move()?.phase, end);
    },
  );
}

t.test("a move waits for a job that has started while its workers stopped", async t => {
  const { sim, move, finish } = aMove(t, ["data"], { phase: "copying" });
  sim.deploy("worker", { data: "keep", graceS: 1_800 }).deploy("job", { isJob: true }).rest();
  const [row] = sim.wanted("job");
  if (row === undefined) throw new Error("the job has no task");
  sim.store.put({ op: "delete", table: "tasks", id: row.id });
  const finished = finish(() => undefined);
  const isWaiting = () => move()?.waitsFor === "workers";
  await untilState(sim.store, ["moves"], isWaiting, new AbortController().signal);
  sim.store.put({ op: "create", table: "tasks", row });
  sim.rest();
  await settle();
  t.match(move(), { phase: "copying", waitsFor: "job", message: /end of job job/ });
  t.ok(
    sim
      .rest()
      .wanted("worker")
      .some(({ id }) => sim.containers.has(id)),
    "the worker runs again",
  );
  sim.store.put({ op: "patch", table: "moves", id: move()?.id ?? "", fields: { phase: "failed" } });
  await finished;
});
