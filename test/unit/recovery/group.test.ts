import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { prepareNewGroup } from "../../../src/daemon/disk/group-logs.ts";
import { adoptNewGroup, eraseNewGroups } from "../../../src/daemon/disk/new-group.ts";
import {
  type GroupAsking,
  groupHandlers,
  hearsWholeGroup,
  untilRetired,
} from "../../../src/daemon/group/ask-group.ts";
import type { Change } from "../../../src/model/state/change.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { RaftCore } from "../../../src/raft/core/raft-core.ts";
import type { Entry } from "../../../src/raft/core/types.ts";
import { nextTurn } from "../../../src/raft/driver/turns.ts";
import { DRIVER_DEFAULTS, RaftDriver } from "../../../src/raft/driver.ts";
import { LevelRaftStorage } from "../../../src/raft/storage/level-storage.ts";
import { plainSealer } from "../../../src/raft/storage/sealer.ts";
import {
  firstIndexOfGroup,
  INDEX_JUMP,
  imageOfNewGroup,
} from "../../../src/recovery/core/new-group.ts";
import { readStoredGroup, writeNewGroup } from "../../../src/recovery/raft-log.ts";
import { encodeTransaction } from "../../../src/state/core/transaction-codec.ts";
import { ReplicatedStore } from "../../../src/state/store.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryNetwork, MemoryRaftTransport } from "../../support/memory-raft-transport.ts";
import { RaftGroup } from "../../support/raft-group.ts";
import { aCluster, aNode, aTask } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const OLD = { raftId: 7, clusterId: "cluster" };
const NEW = { raftId: 8, clusterId: "cluster" };
const FOUNDER = { raftId: 8, nodeId: "m1", addr: "10.0.0.9:2377" };
const DEPS = { sealer: plainSealer, clock: realClock, logger: silentLogger, nextTurn };
const CONF = {
  voters: [7, 2, 3],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};
const HARD_STATE = { term: 4, vote: 2, commit: 12 };

function manager(id: string): Change {
  const spec = { Role: "manager", Availability: "active" } as const;
  return { op: "create", table: "nodes", row: aNode({ id, spec, certRole: "manager" }) };
}

const ROWS: readonly Change[] = [
  { op: "create", table: "cluster", row: aCluster() },
  manager("m1"),
  manager("m2"),
  { op: "create", table: "nodes", row: aNode({ id: "w1" }) },
  { op: "create", table: "members", row: { id: "7", nodeId: "m1", raftId: 7, addr: "a:1" } },
  { op: "create", table: "members", row: { id: "2", nodeId: "m2", raftId: 2, addr: "b:1" } },
];

function secret(id: string): Change {
  return { op: "create", table: "secrets", row: { id, spec: { Name: id, Data: "eA==" } } };
}

function transaction(changes: readonly Change[]): Uint8Array {
  return encodeTransaction({ nowMs: 1_000, changes });
}

/**
 * Writes the log of a member of three, with a snapshot at 10, a commit index of 12 and one further
 * entry.
 */
async function oldGroup(dir: string): Promise<void> {
  const store = new ReplicatedStore({}, DEPS);
  store.apply({ index: 10, data: transaction(ROWS) });
  const storage = new LevelRaftStorage({ dir }, DEPS);
  await storage.open(OLD);
  const meta = { index: 10, term: 3, conf: CONF };
  const writer = await storage.newSnapshot(meta);
  for await (const chunk of store.snapshot()) await writer.write(chunk);
  await writer.commit();
  const entries: Entry[] = [
    { index: 11, term: 4, kind: "normal", data: new Uint8Array() },
    { index: 12, term: 4, kind: "normal", data: transaction([secret("acknowledged")]) },
    { index: 13, term: 4, kind: "normal", data: transaction([secret("proposed")]) },
  ];
  await storage.create(OLD, { snapshot: meta, hardState: HARD_STATE, entries });
  await storage.close();
}

function ids(view: StateView, table: "secrets" | "nodes" | "members"): string[] {
  return [...view.table(table).all()].map(row => row.id);
}

t.test("the first index of a new group is above all earlier ones", async t => {
  t.equal(firstIndexOfGroup(500, 7), 500 + INDEX_JUMP);
  t.equal(firstIndexOfGroup(500, 1_790_000_000_123.5), 1_790_000_000_123);
  const first = firstIndexOfGroup(500, 1_790_000_000_000);
  t.ok(
    firstIndexOfGroup(500, 1_790_000_060_000) > first,
    "a group that is made later from the same state begins at a higher index",
  );
  t.ok(
    firstIndexOfGroup(first + 10, 0) >= first + INDEX_JUMP,
    "the first index is above the old ones, also with a wrong clock",
  );
});

t.test("a new group keeps everything except the members", async t => {
  const store = new ReplicatedStore({}, DEPS);
  const task = aTask({ id: "t1", nodeId: "m2" });
  store.apply({ index: 5, data: transaction([...ROWS, secret("s1")]) });
  store.apply({ index: 6, data: transaction([{ op: "create", table: "tasks", row: task }]) });
  const group = { index: 2_000, nowMs: 3_000, founder: FOUNDER };
  const image = new Map(imageOfNewGroup(store.view, group).tables);
  t.match(image.get("members"), exactly([{ id: "8", ...FOUNDER, version: 2_000 }]));
  t.equal(image.get("members")?.length, 1);
  const roles = image.get("nodes")?.map(row => [row.id, row]);
  t.match(
    roles,
    exactly([
      exactly([
        "m1",
        { spec: { Role: "manager" }, certRole: "manager", status: { state: "ready" } },
      ]),
      exactly([
        "m2",
        { spec: { Role: "worker", Availability: "active" }, status: { state: "unknown" } },
      ]),
      exactly(["w1", { spec: { Role: "worker" } }]),
    ]),
  );
  t.match(image.get("tasks"), exactly([{ id: "t1", nodeId: "m2", createdAtMs: 1_000 }]));
  t.match(image.get("secrets"), exactly([{ id: "s1" }]));
  const versions = [...image.values()].flat().map(row => row.version);
  t.ok(
    versions.every(version => version === 2_000),
    "no version of an object is lower than before",
  );
  const row = { ...aNode({ id: "m9" }), version: 1, createdAtMs: 1, updatedAtMs: 1 };
  const founder = { ...FOUNDER, nodeId: "m9" };
  const fresh = new Map(imageOfNewGroup(store.view, { ...group, founder }, row).tables);
  t.match(
    fresh.get("nodes")?.map(node => node.id),
    exactly(["m1", "m2", "w1", "m9"]),
  );
  t.match(fresh.get("nodes")?.[0], { id: "m1", spec: { Role: "worker" } });
  t.equal(fresh.get("nodes")?.at(-1)?.createdAtMs, 3_000, "a new founder is no survivor");
});

t.test("a restored state has the address and the keys that it was read with", async t => {
  const store = new ReplicatedStore({}, DEPS);
  const row = {
    id: "bucket",
    address: "/old",
    credentials: { A: "1" },
    password: "p",
    isPaused: false,
  };
  store.apply({ index: 5, data: transaction([...ROWS, { op: "create", table: "bucket", row }]) });
  const access = { address: "/copy", credentials: {}, password: "p" };
  const group = { index: 2_000, nowMs: 3_000, founder: FOUNDER, isRestored: true, access };
  const tables = new Map(imageOfNewGroup(store.view, group).tables);
  const [restored] = tables.get("bucket") ?? [];
  t.strictSame(restored, { ...restored, ...access, isPaused: true, writer: 3_000 });
  t.match(
    tables.get("cluster"),
    exactly([{ bucketWriter: 3_000 }]),
    "also for a bucket that is set later",
  );
});

t.test("the log of a member becomes a group with one member, which leads at once", async t => {
  const dir = t.testdir();
  await oldGroup(join(dir, "old"));
  const old = await readStoredGroup({ dir: join(dir, "old"), identity: OLD }, DEPS);
  t.match({ lastIndex: old.lastIndex, term: old.term }, { lastIndex: 13, term: 4 });
  t.strictSame(
    ids(old.view, "secrets"),
    ["acknowledged", "proposed"],
    "all entries of the old log count, also uncommitted ones",
  );
  const image = imageOfNewGroup(old.view, { index: 9_000, nowMs: 1, founder: FOUNDER });
  const target = { dir: join(dir, "new"), identity: NEW, term: 5 };
  await writeNewGroup(target, image, DEPS);
  await t.rejects(writeNewGroup(target, image, DEPS), { code: "failed_precondition" });

  const store = new ReplicatedStore({}, DEPS);
  const transport = new MemoryRaftTransport(
    { self: FOUNDER, clusterId: NEW.clusterId },
    new MemoryNetwork(),
  );
  const driver = await RaftDriver.open(
    { ...DRIVER_DEFAULTS, clusterId: NEW.clusterId, self: FOUNDER, start: "restart" },
    {
      ...DEPS,
      storage: new LevelRaftStorage({ dir: target.dir }, DEPS),
      transport,
      stateMachine: store,
      rng: new SeededRng(1),
      log: silentLogger,
      createCore: (config, deps) => new RaftCore(config, deps),
    },
  );
  store.attach(driver);
  const stop = new AbortController();
  const ended = driver.run(stop.signal);
  await eventually(() => driver.status().role === "leader", { what: "it leads", everyMs: 1 });
  const { index } = await store.submit([secret("later")], stop.signal);
  t.ok(index > 9_000);
  t.strictSame(ids(store.view, "secrets"), ["acknowledged", "later", "proposed"]);
  t.strictSame(ids(store.view, "members"), ["8"]);
  t.strictSame(driver.status().conf.voters, [8]);
  stop.abort();
  await ended;
});

t.test("a directory without a log is refused", async t => {
  const dir = t.testdir();
  await t.rejects(readStoredGroup({ dir, identity: OLD }, DEPS), {
    code: "data_loss",
    message: /no Raft log/,
  });
});

t.test("the prepared log replaces the old one when node.json names it", async t => {
  const dir = t.testdir();
  const store = new ReplicatedStore({}, DEPS);
  store.apply({ index: 5, data: transaction(ROWS) });
  const image = imageOfNewGroup(store.view, { index: 9_000, nowMs: 1, founder: FOUNDER });
  const group = { identity: NEW, term: 5, image };
  const names = (): string[] => readdirSync(dir).sort();
  const old = (): unknown => mkdirSync(join(dir, "raft", "old"), { recursive: true });

  old();
  await prepareNewGroup(dir, group, { ...DEPS, identity: { unlockKey: null } });
  t.strictSame(names(), ["raft", "raft.next-8"]);
  await adoptNewGroup(dir, OLD.raftId);
  t.strictSame(
    names(),
    ["raft"],
    "the new group is removed if the crash came before the node belonged to it",
  );
  t.strictSame(readdirSync(join(dir, "raft")), ["old"]);

  await prepareNewGroup(dir, group, { ...DEPS, identity: { unlockKey: null } });
  await adoptNewGroup(dir, NEW.raftId);
  await adoptNewGroup(dir, NEW.raftId);
  t.strictSame(names(), ["raft"]);
  t.ok(readdirSync(join(dir, "raft")).includes("dek"), "the new group replaces the old one");

  mkdirSync(join(dir, "raft.building"));
  mkdirSync(join(dir, "raft.next-8"));
  await eraseNewGroups(dir);
  t.strictSame(names(), ["raft"]);
});

t.test("a returning manager learns whether it is still a member", async t => {
  const store = new ReplicatedStore({}, DEPS);
  store.apply({ index: 5, data: transaction(ROWS) });
  const end = { lastTerm: 3, lastIndex: 52 };
  const hidden = { lastTerm: 0, lastIndex: 0 };
  const ask = async (raftId: number, commit: number, leaderId = 2) => {
    const raft = { status: () => ({ applied: 50, leaderId, ...end }) } as never;
    const call = {} as never;
    return groupHandlers({ raft, store }).ask({ raftId, commit }, call);
  };
  t.strictSame(await ask(7, 900), { verdict: "member", hasLeader: true, ...end });
  t.strictSame(
    await ask(9, 50),
    { verdict: "retired", hasLeader: true, ...hidden },
    "a member whose removal is applied is told so",
  );
  t.strictSame(
    await ask(9, 51),
    { verdict: "unknown", hasLeader: true, ...hidden },
    "about a member with a higher commit index nothing is certain",
  );
  t.strictSame(await ask(7, 1, 0), { verdict: "member", hasLeader: false, ...end });
});

t.test("a running manager asks about its membership only in doubt", async t => {
  const clock = new VirtualClock();
  let confirmed = true;
  let questions = 0;
  const asking: GroupAsking = {
    clock,
    identity: { current: () => ({ caPem: "", clusterId: "cluster" }) },
    others: () => {
      questions += 1;
      return [];
    },
    request: () => ({ raftId: 7, commit: 1 }),
    isConfirmed: () => confirmed,
  };
  const end = new AbortController();
  const retired = untilRetired(asking, end.signal);
  const aMinute = async (): Promise<void> => {
    for (let second = 0; second < 60; second += 1) {
      clock.advance(1_000);
      await nextTurn();
    }
  };
  await aMinute();
  t.equal(questions, 0);
  confirmed = false;
  await aMinute();
  t.equal(questions, 20);
  end.abort(new Error("over"));
  await t.rejects(retired, /over/);
});

t.test("a removed manager is in doubt, although it can reach all others", async t => {
  const group = new RaftGroup();
  await group.startVoters(3);
  const sure = (): boolean[] => {
    return [...group.members.values()].map(({ driver }) => hearsWholeGroup(driver));
  };
  t.strictSame(sure(), [true, true, true]);
  group.network.cut(1, 2);
  t.strictSame(sure(), [false, false, true]);
  group.network.heal();
  await group.settle(group.member(1).driver.removeMember(3, group.never));
  await group.pass(5_000);
  t.strictSame(sure(), [true, true, false]);
  await group.stopAll();
});
