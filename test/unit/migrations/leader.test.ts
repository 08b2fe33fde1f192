import assert from "node:assert";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { LeaderDuties } from "../../../src/daemon/leader/duties.ts";
import { keepMigrating, migrateState } from "../../../src/migrations/migrate-state.ts";
import type { RowStep } from "../../../src/migrations/rows/step.ts";
import { ROW_STEPS } from "../../../src/migrations/rows/steps.ts";
import { type Change, inParts, patchOf } from "../../../src/model/state/change.ts";
import { TABLE_NAMES } from "../../../src/model/state/rows.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { nextTurn } from "../../../src/raft/driver/turns.ts";
import type { RaftNode } from "../../../src/raft/ports.ts";
import { imageOfNewGroup } from "../../../src/recovery/core/new-group.ts";
import { ReplicatedStore } from "../../../src/state/store.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { NO_CATALOG, NO_CLUSTER_BACKUP } from "../../support/no-bucket.ts";
import { NO_ENGINE } from "../../support/no-engine.ts";
import { createRow, oldRows, oldTask, upgradedRows } from "../../support/old-rows.ts";
import { peerOf, RaftGroup } from "../../support/raft-group.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

const logger = silentLogger;
const never = new AbortController().signal;

function lastOf({ view }: { readonly view: StateView }): number {
  return view.table("cluster").get("cluster")?.lastMigration ?? 0;
}

function storeWith(rows: readonly Change[], clock = new VirtualClock()): MemoryStore {
  const store = new MemoryStore(clock);
  for (const part of inParts(rows)) store.put(...part);
  return store;
}

/** The rows, without what depends on when and by which store they were written. */
function contentOf(view: StateView): unknown {
  return TABLE_NAMES.filter(name => name !== "members").map(name =>
    [...view.table(name).all()].map(row => {
      const times = { createdAtMs: 0, updatedAtMs: 0, runningSinceMs: 0, endedAtMs: 0 };
      return { ...row, ...times, version: 0, stateFeatures: [] };
    }),
  );
}

t.test("leaders that are killed while they migrate lose nothing", async t => {
  // These need several transactions.
  const many = Array.from({ length: 450 }, (_, i) =>
    oldTask(`t${i}`, "failed", "the Docker Engine has stopped"),
  );
  const rows = [...upgradedRows(), ...many];
  const undisturbed = storeWith(rows);
  await migrateState({ store: undisturbed, logger }, never);
  const stepsAtKills = new Set<number>();
  for (let seed = 1; seed <= 8; seed += 1) {
    const rng = new SeededRng(seed);
    const group = new RaftGroup({}, seed);
    const stores = new Map<number, ReplicatedStore>();
    const newStore = (raftId: number): void => {
      const store = new ReplicatedStore({}, { clock: group.clock, logger });
      store.attach({ propose: (...args) => group.member(raftId).driver.propose(...args) });
      stores.set(raftId, store);
      group.parts.set(raftId, { stateMachine: store });
    };
    const storeOf = (raftId: number): ReplicatedStore => stores.get(raftId) as ReplicatedStore;
    for (const raftId of [1, 2, 3]) newStore(raftId);
    await group.startVoters(3);
    for (const part of inParts(rows)) await group.settle(storeOf(1).submit(part, never));

    for (let isDone = false; !isDone;) {
      await group.until(() => group.leader !== 0, "a leader");
      const { leader } = group;
      const { driver, stop } = group.member(leader);
      const store = storeOf(leader);
      await group.settle(driver.readBarrier(never));
      // The leader dies with a proposal under way, which the others may or may not have.
      let submitsLeft = 1 + randomInt(rng, 4);
      const submit: ReplicatedStore["submit"] = async (...args) => {
        submitsLeft -= 1;
        const submitted = store.submit(...args);
        if (submitsLeft > 0) return submitted;
        submitted.catch(() => undefined);
        for (let turns = randomInt(rng, 8); turns > 0; turns -= 1) await nextTurn();
        stepsAtKills.add(lastOf(store) + 1);
        group.kill(leader);
        throw new SwarmError("canceled", "killed");
      };
      const run = migrateState({ store: { view: store.view, submit }, logger }, stop.signal);
      await group.settle(run).catch((error: unknown) => t.match(error, { message: "killed" }));
      isDone = submitsLeft > 0;
      if (isDone) continue;
      newStore(leader);
      await group.start(leader, "join");
    }

    const all = [...stores.values()];
    await group.until(() => all.every(store => lastOf(store) === ROW_STEPS.length), "all know");
    t.equal(new Set(all.map(store => store.digest())).size, 1, `seed ${seed}: the managers agree`);
    t.strictSame(contentOf(storeOf(1).view), contentOf(undisturbed.view), `seed ${seed}`);
    await group.stopAll();
  }
  t.ok(
    ROW_STEPS.every((_, i) => stepsAtKills.has(i + 1)),
    "a leader has died in each step",
  );
});

t.test("a step keeps a change that another writer has made meanwhile", async t => {
  const store = storeWith(upgradedRows());
  const status = store.view.table("tasks").get("unhealthy")?.status;
  const running = migrateState({ store, logger }, never);
  if (status) store.put({ op: "taskStatus", id: "unhealthy", status: { ...status, err: "" } });
  await running;
  t.strictSame(store.view.table("tasks").get("unhealthy")?.status, { ...status, err: "" });
  t.equal(store.view.table("tasks").get("stopped")?.status.isInterrupted, true);
  t.equal(lastOf(store), ROW_STEPS.length);
  const { submits } = store;
  await migrateState({ store, logger }, never);
  t.equal(store.submits, submits, "a migrated state is not written again");
});

t.test("a step waits for the cluster's version, and is repeated after a failure", async t => {
  const clock = new VirtualClock();
  const store = storeWith(oldRows(), clock);
  const step = (id: string): RowStep => ({
    what: id,
    changes: view => {
      const task = view.table("tasks").get(id);
      return task && !task.volumeNote ? [patchOf("tasks", task, { volumeNote: "done" })] : [];
    },
  });
  const steps = [step("full"), { ...step("odd"), needs: "0.9" } as const, step("crashed")];
  const done = (): readonly string[] =>
    [...store.view.table("tasks").all()].filter(task => task.volumeNote).map(({ id }) => id);
  const stop = new AbortController();
  store.failWith = new SwarmError("resource_exhausted", "the disk is full");
  const running = keepMigrating({ store, clock, logger }, stop.signal, steps);
  await elapse(clock, 500);
  t.strictSame([lastOf(store), done()], [0, []]);
  store.failWith = null;
  await elapse(clock, 5_000);
  t.strictSame([lastOf(store), done()], [1, ["full"]], "later steps wait too");
  store.put({ op: "patch", table: "cluster", id: "cluster", fields: { clusterVersion: "0.9" } });
  await elapse(clock, 100);
  t.strictSame([lastOf(store), done()], [3, ["crashed", "full", "odd"]]);
  stop.abort();
  await running;
});

/** Runs a leader up to the start of its planners. Returns the number of steps that had ended by then. */
async function lastBeforePlanning(store: MemoryStore): Promise<number | null> {
  const term = new AbortController();
  let last: number | null = null;
  const deps = {
    store,
    raft: { readBarrier: async () => undefined } as unknown as RaftNode,
    planners: () => {
      last = lastOf(store);
      term.abort();
      return [];
    },
    cluster: NO_CLUSTER_BACKUP,
    catalog: NO_CATALOG,
    managers: () => [],
    engine: NO_ENGINE,
    context: () => assert.fail("there are no forks"),
    call: () => Promise.reject(new Error("there are no receivers")),
    clock: store.clock,
    ids: new RngIdSource(new SeededRng(1)),
    logger,
  };
  await new LeaderDuties({ nodeId: "n1", leaderlessMs: 0 }, deps).run(term.signal);
  return last;
}

t.test("a leader migrates before it plans, and plans even if that fails", async t => {
  const store = storeWith(upgradedRows());
  store.failWith = new SwarmError("invalid_argument", "the change is too large");
  t.equal(await lastBeforePlanning(store), 0);
  store.failWith = null;
  t.equal(await lastBeforePlanning(store), ROW_STEPS.length);
});

t.test("the first leader after a restore or a forced recovery runs the same steps", async t => {
  for (const isRestored of [true, false]) {
    const group = { index: 1_000, nowMs: 5_000, founder: peerOf(1), isRestored };
    const { tables } = imageOfNewGroup(storeWith(oldRows()).view, group);
    const store = storeWith(
      tables.flatMap(([table, rows]) => rows.map(row => createRow(table, row))),
    );
    t.equal(await lastBeforePlanning(store), ROW_STEPS.length);
    t.equal(store.view.table("volumes").get("n1/db")?.lostWrites?.name, "db");
    t.equal(store.view.table("tasks").get("rebooted")?.status.isInterrupted, true);
  }
});
