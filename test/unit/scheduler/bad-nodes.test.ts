import * as fc from "fast-check";
import t from "tap";
import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import { type Planner, PlannerCaches } from "../../../src/model/state/planner.ts";
import { isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import { reaperPlanner } from "../../../src/orchestrator/core/reaper.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { countedFailures, hasFailed, lastResorts } from "../../../src/scheduler/core/failures.ts";
import { Scheduler } from "../../../src/scheduler/core/scheduler.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { assertProperty } from "../../support/properties.ts";
import { aCluster, aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { ids } from "../../support/scheduler-world.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const GOOD = "good";

interface Setting {
  readonly badNodes: number;
  readonly replicas: number;
  readonly historyLimit: number;
  readonly backoff: "on" | "off";
  /** After so many failures, another leader takes over, which knows only the state. */
  readonly newLeaderAfter: number;
}

/** A cluster in which all nodes except one reject every task. The good node is the fullest. */
class Refusals {
  readonly clock = new VirtualClock();
  readonly #store = new MemoryStore(this.clock);
  #planners = newPlanners();
  failures = 0;

  constructor({ badNodes, replicas, historyLimit, backoff }: Setting) {
    const spec = {
      Name: "web",
      Labels: { "swarmd.restart.backoff": backoff },
      Mode: { Replicated: { Replicas: replicas } },
    };
    const cluster = aCluster();
    const Orchestration = { TaskHistoryRetentionLimit: historyLimit };
    const row = { ...cluster, spec: { ...cluster.spec, Orchestration } };
    this.#store.put({ op: "create", table: "cluster", row });
    for (const id of [...Array.from({ length: badNodes }, (_, i) => `bad${i}`), GOOD]) {
      this.#store.put({ op: "create", table: "nodes", row: aNode({ id }) });
    }
    this.#store.put(...createService(aService({ id: "other", spec: { Name: "other" } })));
    for (let slot = 1; slot <= 9; slot++) {
      const task = { id: `other.${slot}`, serviceId: "other", slot, nodeId: GOOD };
      const row = aTask({ ...task, status: aStatus("running") });
      this.#store.put({ op: "create", table: "tasks", row });
    }
    this.#store.put(...createService(aService({ id: "web", spec })));
  }

  changeLeader(): void {
    this.#planners = newPlanners();
  }

  get running(): number {
    const tasks = this.#store.view.tasksOfService("web");
    return tasks.filter(({ status }) => status.state === "running").length;
  }

  /** Plans until nothing is left to do, lets the agents work, and advances the time. */
  turn(): void {
    let wakeAtMs = this.#plan();
    for (const { id, nodeId, desiredState, status } of this.#store.view.tasksOfService("web")) {
      if (nodeId === "" || isTerminal(status.state) || !isWanted(desiredState)) continue;
      const state = nodeId === GOOD ? desiredState : "rejected";
      if (state === status.state) continue;
      if (state === "rejected") this.failures += 1;
      this.#store.put({ op: "taskStatus", id, status: aStatus(state) });
      wakeAtMs = this.clock.nowMs();
    }
    this.clock.advance(Math.max(10, wakeAtMs - this.clock.nowMs()));
  }

  #plan(): number {
    const { view } = this.#store;
    let wakeAtMs = Number.POSITIVE_INFINITY;
    for (let changed = true; changed;) {
      changed = false;
      wakeAtMs = this.clock.nowMs() + 600_000;
      for (const planner of this.#planners) {
        new PlannerCaches([planner]).reset(view);
        for (const key of planner.allKeys(view)) {
          const plan = planner.plan(view, key, { nowMs: this.clock.nowMs(), ids });
          if (plan.changes.length > 0) changed = true;
          if (plan.changes.length > 0) this.#store.put(...plan.changes);
          wakeAtMs = Math.min(wakeAtMs, plan.wakeAtMs ?? wakeAtMs);
        }
      }
    }
    return wakeAtMs;
  }
}

function newPlanners(): readonly Planner[] {
  return [servicePlanner, newAllocators().tasks, new Scheduler(), reaperPlanner];
}

t.test("a task reaches the good node among many that reject it", async t => {
  let failures = 0;
  await assertProperty(
    fc.property(
      fc.record<Setting>({
        badNodes: fc.integer({ min: 1, max: 9 }),
        replicas: fc.integer({ min: 1, max: 4 }),
        historyLimit: fc.integer({ min: 0, max: 6 }),
        backoff: fc.constantFrom("on", "off"),
        newLeaderAfter: fc.nat({ max: 20 }),
      }),
      setting => {
        const world = new Refusals(setting);
        const { badNodes, replicas, newLeaderAfter } = setting;
        const startMs = world.clock.nowMs();
        let changed = false;
        while (world.running < replicas && world.failures < 200) {
          world.turn();
          if (!changed && world.failures >= newLeaderAfter) world.changeLeader();
          changed ||= world.failures >= newLeaderAfter;
        }
        // Swarm mode needs five failures on each node, each after a delay of 5 s.
        const most = 5 * badNodes + replicas;
        const tookMs = world.clock.nowMs() - startMs;
        failures += world.failures;
        return world.failures <= most && tookMs <= most * 5_500;
      },
    ),
    {
      numRuns: 25,
      examples: [
        [{ badNodes: 2, replicas: 1, historyLimit: 5, backoff: "off", newLeaderAfter: 99 }],
      ],
    },
  );
  t.ok(failures > 50, `the test has enough failures: ${failures}`);
});

t.test("a restart of the host or its Engine does not count against the node", async t => {
  const status = aStatus("failed", { err: "task: non-zero exit (255)" });
  t.equal(hasFailed({ nodeId: "n1", status }), true);
  t.equal(hasFailed({ nodeId: "n1", status: { ...status, isInterrupted: true } }), false);
});

t.test("failures from a leader whose clock was ahead do not count for ever", async t => {
  const nowMs = 1_700_000_000_000;
  const failedAt = (endedAtMs: number) =>
    Array.from({ length: 5 }, (_, i) => {
      const task = aTask({ id: `t${i}`, nodeId: "bad", status: aStatus("failed"), endedAtMs });
      return { ...task, version: 1, createdAtMs: 0, updatedAtMs: 0 };
    });
  for (const [endedAtMs, counts] of [
    [nowMs - 1_000, true],
    [nowMs + 86_400_000, false],
  ] as const) {
    const failed = failedAt(endedAtMs);
    const at = { specVersion: failed[0]?.specVersion ?? 0, nowMs };
    t.equal(lastResorts(failed, [], at).has("bad"), counts);
    t.equal(countedFailures(failed, at).size > 0, counts);
  }
});

t.test(
  "a node without room for the image is avoided at once, also by the next release",
  async t => {
    for (const [isDiskFull, nowMs, isAvoided] of [
      [true, 600_000, true],
      [true, 2, true],
      [true, 7_200_000, false],
      [false, 2, false],
    ] as const) {
      const task = aTask({
        id: "t",
        nodeId: "full",
        status: aStatus("rejected", { isDiskFull }),
        endedAtMs: 1,
      });
      const failed = [{ ...task, version: 1, createdAtMs: 0, updatedAtMs: 0 }];
      const at = { specVersion: task.specVersion + 2, nowMs };
      const waiting = failed;
      t.equal(lastResorts(failed, waiting, at).has("full"), isAvoided);
      t.equal(countedFailures(failed, at).has("t"), isAvoided);
    }
  },
);
