import t from "tap";
import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { type Planner, PlannerCaches } from "../../../src/model/state/planner.ts";
import type { NodeState, Task } from "../../../src/model/state/rows.ts";
import { INTERRUPTED_TEXT, isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import { reaperPlanner } from "../../../src/orchestrator/core/reaper.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { Scheduler } from "../../../src/scheduler/core/scheduler.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster, aNode, aService, aStatus, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const STEP_MS = 1_000;
const S = 1_000;

interface Setting {
  readonly nodes: number;
  /** How long a host lives after a task has started there. */
  readonly lifeMs: number;
  /** How long a host is down. Infinity: it does not return. */
  readonly downMs: number;
  readonly backoff?: string;
}

/** A cluster in which every container brings its host down after a while. */
class Killer {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  readonly #ids = new RngIdSource(new SeededRng(1));
  readonly #setting: Setting;
  readonly #downSince = new Map<string, number>();
  /** Seconds after the start of the test at which hosts went down. */
  readonly lossesS: number[] = [];
  mostDown = 0;

  constructor(setting: Setting) {
    this.#setting = setting;
    const Labels = { "swarmd.restart.backoff": setting.backoff ?? "on" };
    const spec = { Name: "web", Labels, Mode: { Replicated: { Replicas: 1 } } };
    this.store.put({ op: "create", table: "cluster", row: aCluster() });
    for (let i = 0; i < setting.nodes; i += 1) {
      this.store.put({ op: "create", table: "nodes", row: aNode({ id: `n${i}` }) });
    }
    this.store.put(...createService(aService({ id: "web", spec })));
  }

  get tasks(): readonly Task[] {
    return this.store.view.tasksOfService("web");
  }

  run(forMs: number): void {
    for (let atMs = 0; atMs < forMs; atMs += STEP_MS) {
      this.#plan();
      this.#work();
      this.clock.advance(STEP_MS);
    }
  }

  #work(): void {
    const nowMs = this.clock.monoMs();
    for (const [id, sinceMs] of this.#downSince) {
      if (nowMs - sinceMs < this.#setting.downMs) continue;
      this.#downSince.delete(id);
      this.#setNode(id, "ready");
      for (const task of this.store.view.tasksOfNode(id)) {
        if (isTerminal(task.status.state)) continue;
        const status = aStatus("failed", {
          err: `exit 137: ${INTERRUPTED_TEXT}`,
          isInterrupted: true,
        });
        this.store.put({ op: "taskStatus", id: task.id, status });
      }
    }
    for (const { id, nodeId, desiredState, status, runningSinceMs } of this.tasks) {
      if (nodeId === "" || this.#downSince.has(nodeId) || isTerminal(status.state)) continue;
      if (!isWanted(desiredState)) {
        this.store.put({ op: "taskStatus", id, status: aStatus("shutdown") });
      } else if (status.state !== desiredState) {
        this.store.put({ op: "taskStatus", id, status: aStatus(desiredState) });
      } else if (this.clock.nowMs() - runningSinceMs >= this.#setting.lifeMs) {
        this.#downSince.set(nodeId, nowMs);
        this.#setNode(nodeId, "down");
        this.lossesS.push(nowMs / S);
        this.mostDown = Math.max(this.mostDown, this.#downSince.size);
      }
    }
  }

  /** Changes a label of all nodes. */
  label(): void {
    for (const { id, spec } of [...this.store.view.table("nodes").all()]) {
      const fields = { spec: { ...spec, Labels: { look: "at this" } } };
      this.store.put({ op: "patch", table: "nodes", id, fields });
    }
  }

  #setNode(id: string, state: NodeState): void {
    const since = state === "down" ? { downSinceMs: this.clock.nowMs() } : {};
    const status = { state, message: "", addr: "10.0.0.1", ...since };
    this.store.put({ op: "patch", table: "nodes", id, fields: { status } });
  }

  /** Each time by a new leader, which knows only the state. */
  #plan(): void {
    const planners: readonly Planner[] = [
      ...[servicePlanner, newAllocators().tasks, new Scheduler(), reaperPlanner],
    ];
    const { view } = this.store;
    for (let changed = true; changed;) {
      changed = false;
      for (const planner of planners) {
        new PlannerCaches([planner]).reset(view);
        for (const key of planner.allKeys(view)) {
          const ctx = { nowMs: this.clock.nowMs(), ids: this.#ids };
          const { changes } = planner.plan(view, key, ctx);
          if (changes.length > 0) this.store.put(...changes);
          changed ||= changes.length > 0;
        }
      }
    }
  }
}

/** Seconds between the losses. */
function gaps({ lossesS }: Killer): readonly number[] {
  return lossesS.slice(1).map((atS, i) => atS - (lossesS[i] ?? 0));
}

t.test("a replica that brings hosts down starts after a growing delay", async t => {
  const killer = new Killer({ nodes: 12, lifeMs: 20 * S, downMs: 90 * S });
  killer.run(70 * S);
  const [first = Number.NaN, second = Number.NaN] = gaps(killer);
  t.ok(first < 25 && second < 25, "the first two replacements start at once");
  const shown = killer.tasks.map(({ status }) => status.err);
  t.match(
    shown.find(err => err !== ""),
    /^3 hosts in a row went down soon after this replica had started there: its next start is delayed by 10s/,
  );
  killer.run(1_800 * S);
  t.ok(killer.mostDown <= 5, `at most 5 of 12 hosts are down at once: ${killer.mostDown}`);
  t.ok(
    (gaps(killer).at(-1) ?? 0) >= 110,
    `later it starts only when its last host has returned: ${gaps(killer).at(-1)} s`,
  );
});

t.test("it takes no further host if none returns", async t => {
  const killer = new Killer({ nodes: 12, lifeMs: 20 * S, downMs: Number.POSITIVE_INFINITY });
  killer.run(3_600 * S);
  t.equal(killer.lossesS.length, 5);
  const err = killer.tasks.map(({ status }) => status.err).find(text => text !== "");
  t.match(err, /^5 hosts in a row .*: it waits until n\d+ returns$/);
  killer.label();
  killer.run(600 * S);
  t.equal(killer.lossesS.length, 5, "also after a change of the lost nodes' labels");
});

t.test("hosts that are lost later, or for other reasons, cause no delay", async t => {
  const steady = new Killer({ nodes: 12, lifeMs: 400 * S, downMs: 90 * S });
  steady.run(4_000 * S);
  t.equal(steady.lossesS.length, 9, "the replica starts again after each loss");
  t.ok(Math.max(...gaps(steady)) < 405, "a task that has run for long ends the series of losses");
  const off = new Killer({ nodes: 12, lifeMs: 20 * S, downMs: 90 * S, backoff: "off" });
  off.run(400 * S);
  t.equal(off.lossesS.length, 19);
  t.ok(Math.max(...gaps(off)) < 25, "the label switches the delay off");
});

t.test("reboots of the same host delay no start", async t => {
  const single = new Killer({ nodes: 1, lifeMs: 20 * S, downMs: 15 * S });
  const shown = new Set<string>();
  for (let step = 0; step < 400; step += 1) {
    single.run(S);
    for (const { status } of single.tasks) shown.add(status.err);
  }
  t.ok(single.lossesS.length > 10, "the host has rebooted many times");
  t.ok(Math.max(...gaps(single)) < 40, `each start follows the reboot at once: ${gaps(single)}`);
  t.notMatch([...shown].join(), /hosts in a row/);
});
