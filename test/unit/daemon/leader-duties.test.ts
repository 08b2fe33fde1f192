import assert from "node:assert";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { LeaderDuties } from "../../../src/daemon/leader/duties.ts";
import { logNotes } from "../../../src/daemon/leader/plan-log.ts";
import { RoleManager } from "../../../src/daemon/leader/role-manager.ts";
import type { Planner } from "../../../src/model/state/planner.ts";
import type { RaftNode } from "../../../src/raft/ports.ts";
import { type Duty, onChanges } from "../../../src/state/on-changes.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { NO_CATALOG, NO_CLUSTER_BACKUP } from "../../support/no-bucket.ts";
import { NO_ENGINE } from "../../support/no-engine.ts";
import { aCluster, aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

t.test(
  "a duty runs at the start, after changes of its tables, at its time, and after a failure",
  async t => {
    const clock = new VirtualClock();
    const store = new MemoryStore(clock);
    const atMs: number[] = [];
    const results: (number | null | Error)[] = [null, 500, new Error("refused"), null];
    const duty: Duty = {
      tables: ["nodes"],
      failure: "the duty failed",
      step: async () => {
        atMs.push(clock.monoMs());
        const result = results.shift() ?? null;
        if (result instanceof Error) throw result;
        return result;
      },
    };
    const stop = new AbortController();
    const running = onChanges(duty, { store, clock, logger: silentLogger }, stop.signal);
    const startMs = clock.monoMs();
    await elapse(clock, 100);
    store.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
    await elapse(clock, 5_000);
    t.strictSame(
      atMs.map(ms => ms - startMs),
      [0, 100, 600, 1_600],
    );
    stop.abort(new SwarmError("canceled", "the end of the test"));
    await running.catch(() => undefined);
  },
);

t.test("the duties end if the term was over before all of them had started", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  store.put({ op: "create", table: "cluster", row: aCluster() });
  const term = new AbortController();
  const raft = { readBarrier: async () => undefined } as unknown as RaftNode;
  const planners = (): readonly Planner[] => {
    term.abort();
    return [];
  };
  const deps = {
    store,
    raft,
    planners,
    cluster: NO_CLUSTER_BACKUP,
    catalog: NO_CATALOG,
    managers: () => [],
    engine: NO_ENGINE,
    context: () => assert.fail("there are no forks"),
    call: () => Promise.reject(new Error("there are no receivers")),
    clock,
    ids: new RngIdSource(new SeededRng(1)),
    logger: silentLogger,
  };
  const duties = new LeaderDuties({ nodeId: "n1", leaderlessMs: 0 }, deps);
  await duties.run(term.signal);
  t.equal(duties.dispatcher, null);
});

t.test(
  "a demoted manager leaves the Raft group, and a leader transfers the leadership first",
  async t => {
    const clock = new VirtualClock();
    const store = new MemoryStore(clock);
    const done: string[] = [];
    let refusals = 1;
    const raft = {
      raftId: 1,
      transferLeadership: async () => void done.push("transfer"),
      removeMember: async (raftId: number) => {
        if (refusals-- > 0) throw new SwarmError("failed_precondition", "no quorum would be left");
        done.push(`remove ${raftId}`);
        store.put({ op: "delete", table: "members", id: String(raftId) });
      },
    };
    for (const raftId of [1, 2, 3]) {
      const node = aNode({ id: `n${raftId}` });
      const row = { ...node, spec: { ...node.spec, Role: "manager" as const } };
      const member = {
        id: String(raftId),
        raftId,
        nodeId: `n${raftId}`,
        addr: `10.0.0.${raftId}:1`,
      };
      store.put(
        { op: "create", table: "nodes", row },
        { op: "create", table: "members", row: member },
      );
    }
    const stop = new AbortController();
    const deps = { store, raft: raft as unknown as RaftNode, clock, logger: silentLogger };
    const running = new RoleManager(deps).run(stop.signal);
    await elapse(clock, 2_000);
    t.strictSame(done, [], "while all nodes are managers, no role changes");
    const demote = (id: string): void => {
      const spec = { Role: "worker", Availability: "active", Labels: {} } as const;
      store.put({ op: "patch", table: "nodes", id, fields: { spec } });
    };
    demote("n2");
    await elapse(clock, 500);
    t.strictSame(done, [], "without a quorum the manager stays in the Raft group");
    await elapse(clock, 1_000);
    t.strictSame(done, ["remove 2"]);
    demote("n1");
    await elapse(clock, 500);
    t.strictSame(done, ["remove 2", "transfer"]);
    stop.abort();
    await running.catch(() => undefined);
  },
);

t.test("a reason that many tasks share is logged once", async t => {
  const lines: unknown[] = [];
  const info = (text: string, fields?: unknown): void => {
    lines.push([text, fields]);
  };
  const logger = { ...silentLogger, info };
  const waiting = (id: string) => ({ kind: "task", id, text: "no suitable node" }) as const;
  const paused = { kind: "service", id: "s1", text: "update paused" } as const;
  logNotes(logger, "scheduler", [waiting("t1"), paused, waiting("t2"), waiting("t3")]);
  t.strictSame(lines, [
    ["no suitable node", { planner: "scheduler", task: "t1", others: 2 }],
    ["update paused", { planner: "scheduler", service: "s1" }],
  ]);
});
