import { writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { type Logger, silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { PlanFile } from "../../../src/daemon/leader/plan-file.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { EMPTY_PLAN, type Planner, type PlannerCache } from "../../../src/model/state/planner.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { reaperPlanner } from "../../../src/orchestrator/core/reaper.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { PlannerLoop } from "../../../src/orchestrator/loop.ts";
import { Stalls } from "../../../src/orchestrator/stalls.ts";
import { Scheduler } from "../../../src/scheduler/core/scheduler.ts";
import type { StateStore } from "../../../src/state/ports.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** A store that records all transactions and can refuse them. */
class Recorder implements StateStore {
  readonly inner: MemoryStore;
  readonly batches: (readonly Change[])[] = [];
  readonly refusals: SwarmError[] = [];

  constructor(inner: MemoryStore) {
    this.inner = inner;
  }

  get view() {
    return this.inner.view;
  }

  async submit(changes: readonly Change[], signal: AbortSignal) {
    const refusal = this.refusals.shift();
    if (refusal !== undefined) throw refusal;
    this.batches.push(changes);
    return this.inner.submit(changes, signal);
  }

  watch(options: { readonly maxCommits: number }) {
    return this.inner.watch(options);
  }

  onCommit(listener: Parameters<StateStore["onCommit"]>[0]) {
    return this.inner.onCommit(listener);
  }

  onRestore(listener: () => void) {
    return this.inner.onRestore(listener);
  }
}

class Harness {
  readonly clock = new VirtualClock();
  readonly memory = new MemoryStore(this.clock);
  readonly store = new Recorder(this.memory);
  readonly errors: string[] = [];
  readonly warnings: unknown[] = [];
  #abort: AbortController | null = null;
  #running: Promise<void> = Promise.resolve();

  start(
    planners: readonly Planner[] = [servicePlanner, newAllocators().tasks, reaperPlanner],
    stalls?: Stalls,
  ): void {
    const logger: Logger = {
      ...silentLogger,
      error: message => void this.errors.push(message),
      warn: (message, fields) => void this.warnings.push([message, fields]),
    };
    const { clock, store } = this;
    const ids = new RngIdSource(new SeededRng(1));
    const loop = new PlannerLoop(
      {},
      { store, clock, ids, logger, planners, ...(stalls && { stalls }) },
    );
    this.#abort = new AbortController();
    this.#running = loop.run(this.#abort.signal);
  }

  async stop(): Promise<void> {
    this.#abort?.abort();
    await this.#running;
  }

  /** Advances the time from timer to timer until `probe` returns true. */
  async until(what: string, probe: () => boolean): Promise<void> {
    await eventually(
      () => {
        if (probe()) return true;
        const nextMs = this.clock.nextAtMs() ?? 0;
        this.clock.advance(Math.max(1, nextMs - this.clock.monoMs()));
        return false;
      },
      { what, everyMs: 0 },
    );
  }

  /** Lets the loop finish its present work. */
  async rest(): Promise<void> {
    let idle = 0;
    let seen = this.store.batches.length;
    await this.until("the loop rests", () => {
      idle = this.store.batches.length === seen ? idle + 1 : 0;
      seen = this.store.batches.length;
      return idle > 20;
    });
  }

  states(serviceId: string): string {
    const tasks = this.memory.view.tasksOfService(serviceId);
    return tasks.map(task => `${task.desiredState}/${task.status.state}`).join(" ");
  }

  runAll(serviceId: string): void {
    for (const task of this.memory.view.tasksOfService(serviceId)) {
      const state = task.desiredState === "running" ? "running" : "shutdown";
      this.memory.put(
        { op: "patch", table: "tasks", id: task.id, fields: { nodeId: "n1" } },
        { op: "taskStatus", id: task.id, status: aStatus(state) },
      );
    }
  }
}

function replicated(id: string, replicas: number) {
  return createService(
    aService({ id, spec: { Name: id, Mode: { Replicated: { Replicas: replicas } } } }),
  );
}

t.test("the loop plans after commits, and at the time that a plan names", async t => {
  const h = new Harness();
  h.memory.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
  h.start();
  h.memory.put(...replicated("web", 1));
  await h.until("the task is pending", () => h.states("web") === "running/pending");
  h.runAll("web");
  const [task] = h.memory.view.tasksOfService("web");
  h.memory.put({ op: "taskStatus", id: task?.id ?? "", status: aStatus("failed") });
  await h.until("a replacement waits", () => h.states("web").includes("ready/"));
  const beforeMs = h.clock.nowMs();
  await h.until("it may start", () => !h.states("web").includes("ready/"));
  const waitedMs = h.clock.nowMs() - beforeMs;
  t.ok(waitedMs > 4900 && waitedMs < 5100, `the restart delay is 5 s: ${waitedMs} ms`);
  await h.stop();
  h.memory.put(...replicated("late", 1));
  await h.rest();
  t.equal(h.states("late"), "", "a stopped loop plans nothing");
});

t.test("a new leader changes nothing in a healthy cluster", async t => {
  const h = new Harness();
  h.memory.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
  h.memory.put(...replicated("web", 7));
  h.start();
  await h.rest();
  h.runAll("web");
  await h.rest();
  await h.stop();
  const batches = h.store.batches.length;
  t.ok(batches > 0);
  h.start();
  await h.rest();
  await h.stop();
  t.equal(h.store.batches.length, batches);
});

t.test("large plans are submitted in limited batches", async t => {
  const h = new Harness();
  h.start();
  h.memory.put(...replicated("web", 950));
  await h.until("all are there", () => h.memory.view.tasksOfService("web").length === 950);
  await h.rest();
  await h.stop();
  t.ok(h.store.batches.every(batch => batch.length <= 200));
  t.equal(h.memory.view.tasksOfService("web").filter(x => x.status.state === "new").length, 0);
});

t.test("a plan of independent changes is submitted all at once", async t => {
  const rows = Array.from({ length: 500 }, (_, i) => aNode({ id: `x${i}` }));
  const planner: Planner = {
    name: "independent",
    changesAreIndependent: true,
    keysOf: () => [],
    allKeys: () => ["all"],
    plan: view => ({
      changes: rows
        .filter(({ id }) => view.table("nodes").get(id) === undefined)
        .map((row): Change => ({ op: "create", table: "nodes", row })),
      wakeAtMs: null,
      notes: [],
    }),
  };
  const harness = new Harness();
  const asked: number[] = [];
  const submit = harness.store.submit.bind(harness.store);
  harness.store.submit = async (changes, signal) => {
    asked.push(harness.memory.view.table("nodes").size);
    return submit(changes, signal);
  };
  harness.start([planner]);
  await harness.until("all are there", () => harness.memory.view.table("nodes").size === 500);
  t.strictSame(asked, [0, 0, 0], "all three parts are written at the same time");
  await harness.stop();

  const refused = new Harness();
  refused.store.refusals.push(new SwarmError("out_of_sequence", "update out of sequence"));
  refused.start([planner]);
  await refused.until("all are there", () => refused.memory.view.table("nodes").size === 500);
  t.equal(refused.store.batches.length, 3, "the refused part is written again, the others are not");
  await refused.stop();
});

t.test("after a long round, the loop waits for the same time", async t => {
  const harness = new Harness();
  const { clock, memory } = harness;
  const times: { readonly fromMs: number; readonly toMs: number }[] = [];
  const planner: Planner = {
    name: "slow",
    keysOf: () => ["all"],
    allKeys: () => ["all"],
    plan: () => {
      const fromMs = clock.monoMs();
      clock.advance(60);
      times.push({ fromMs, toMs: clock.monoMs() });
      return EMPTY_PLAN;
    },
  };
  harness.start([planner]);
  await harness.until("the first round", () => times.length === 1);
  memory.put({ op: "create", table: "nodes", row: aNode({ id: "x" }) });
  await harness.until("the second round", () => times.length === 2);
  const [first, second] = times;
  const pauseMs = (second?.fromMs ?? 0) - (first?.toMs ?? 0);
  t.ok(pauseMs >= 60 && pauseMs < 100, `the pause is as long as the round before: ${pauseMs} ms`);
  await harness.stop();
});

t.test("a running task is planned again only if something waits for it", async t => {
  const { memory } = new Harness();
  const spec = { Name: "web" };
  const updateStatus = {
    state: "updating",
    startedAtMs: 1,
    completedAtMs: 0,
    message: "",
  } as const;
  memory.put(
    ...createService(aService({ id: "plain", spec })),
    ...createService(aService({ id: "updating", spec: { Name: "b" }, updateStatus })),
    ...createService(
      aService({ id: "beside", spec: { Name: "c", UpdateConfig: { Order: "start-first" } } }),
    ),
  );
  const woken = (serviceId: string, state: TaskState): readonly string[] => {
    const stamps = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
    const before = { ...aTask({ id: "t", serviceId, nodeId: "n1" }), ...stamps };
    const after = { ...before, status: aStatus(state) };
    return [...servicePlanner.keysOf({ table: "tasks", id: "t", before, after }, memory.view)];
  };
  t.strictSame(woken("plain", "running"), []);
  t.strictSame(woken("plain", "failed"), ["plain"]);
  t.strictSame(woken("updating", "running"), ["updating"]);
  t.strictSame(woken("beside", "running"), ["beside"]);
  t.strictSame(woken("gone", "running"), []);
});

t.test("small plans of many keys share a batch", async t => {
  const h = new Harness();
  for (let i = 0; i < 30; i++) h.memory.put(...replicated(`s${i}`, 2));
  h.start([servicePlanner]);
  await h.rest();
  await h.stop();
  t.equal(h.store.batches.length, 1);
  t.equal(h.store.batches[0]?.length, 60);
});

t.test("refused changes are planned again", async t => {
  const h = new Harness();
  h.store.refusals.push(
    new SwarmError("out_of_sequence", "update out of sequence"),
    new SwarmError("unavailable", "no quorum"),
    new SwarmError("unknown_outcome", "leadership lost"),
  );
  h.memory.put(...replicated("web", 3));
  h.start();
  await h.until("three pending", () =>
    h.states("web").startsWith("running/pending running/pending running/pending"),
  );
  await h.stop();
  t.equal(h.memory.view.tasksOfService("web").length, 3);
});

t.test("a faulty planner does not disturb the others", async t => {
  const h = new Harness();
  const bad: Planner = {
    name: "bad",
    keysOf: () => {
      throw new Error("no keys");
    },
    allKeys: () => ["x"],
    plan: () => {
      throw new Error("no plan");
    },
  };
  const lawless: Planner = {
    name: "lawless",
    keysOf: () => [],
    allKeys: () => ["y"],
    plan: view => ({
      changes: [...view.table("tasks").all()].map(({ id }) => ({
        op: "delete" as const,
        table: "tasks" as const,
        id,
      })),
      wakeAtMs: null,
      notes: [],
    }),
  };
  h.memory.put(...replicated("web", 1));
  h.start([servicePlanner, lawless, bad]);
  await h.until("the service has its task", () => h.states("web") === "running/new");
  await h.rest();
  await h.stop();
  t.equal(h.states("web"), "running/new");
  t.ok(h.errors.includes("a planner failed"));
  t.ok(h.errors.includes("a plan breaks the rules and is dropped"));
  t.ok(h.errors.length < 40, "a planner that fails is run again with growing pauses");
});

t.test("a planner learns when its time is up, and a slow plan is logged", async t => {
  const h = new Harness();
  const seen: boolean[] = [];
  const slow: Planner = {
    name: "slow",
    keysOf: () => [],
    allKeys: () => ["web"],
    plan: (_view, _key, { isTimeUp }) => {
      seen.push(isTimeUp?.() ?? false);
      h.clock.advance(1_500);
      seen.push(isTimeUp?.() ?? false);
      return EMPTY_PLAN;
    },
  };
  h.start([slow]);
  await h.until("it has planned", () => seen.length === 2);
  t.strictSame(seen, [false, true]);
  t.strictSame(h.warnings, [["a plan took long", { planner: "slow", key: "web", ms: 1_500 }]]);
  await h.stop();
});

t.test("after a stall, planning pauses, also in the next term", async t => {
  const h = new Harness();
  h.memory.put(...createService(aService({ id: "s1", spec: { Name: "web" } })));
  const logged: unknown[] = [];
  const logger: Logger = { ...silentLogger, error: (_text, fields) => void logged.push(fields) };
  const stalls = new Stalls({ clock: h.clock, logger });
  const startsMs: number[] = [];
  const slow: Planner = {
    name: "slow",
    keysOf: () => [],
    allKeys: () => ["first", "second"],
    plan: (_view, _key, { onService }) => {
      onService?.("s1");
      startsMs.push(h.clock.monoMs());
      if (startsMs.length === 1) h.clock.advance(60_000);
      return EMPTY_PLAN;
    },
  };
  h.start([slow], stalls);
  await h.until("it pauses", () => logged.length === 1);
  await h.stop();
  const termMs = h.clock.monoMs();
  h.start([slow], stalls);
  await h.until("it has planned both keys", () => startsMs.length === 3);
  await h.stop();
  const fields = { planner: "slow", key: "first", service: "web", pauseMs: 45_000 };
  t.matchStrict(logged, exactly([fields, fields]));
  t.ok((startsMs[1] ?? 0) >= termMs + 45_000);
  t.equal(logged.length, 2, "one whole pause is enough");
});

t.test("a restarted manager knows the plan that it did not finish", async t => {
  const path = join(t.testdir(), "plan");
  const clock = new VirtualClock();
  const restart = (): Stalls => {
    const marker = new PlanFile(path, silentLogger);
    t.teardown(() => marker.close());
    return new Stalls({ clock, logger: silentLogger, marker });
  };
  const plan = { planner: "scheduler", key: "cluster", service: "web" };
  const first = restart();
  first.planning(plan);
  first.planned(5);
  const second = restart();
  t.notOk(second.needsPause, "the plan had ended");
  second.planning(plan);
  clock.advance(120_000);
  const third = restart();
  clock.advance(599_000);
  t.ok(third.needsPause, "the other managers may have hung in turn");
  clock.advance(1_000);
  t.notOk(third.needsPause);
  t.notOk(restart().needsPause, "it is read once");
  writeFileSync(path, "{");
  t.notOk(restart().needsPause, "a damaged file does not stop the manager");
});

t.test("planners share a cache, which is reset when it cannot apply a commit", async t => {
  const h = new Harness();
  const seen: string[] = [];
  const cache: PlannerCache = {
    reset: view => seen.push(`reset with ${view.table("nodes").size} nodes`),
    observe: ({ id }) => {
      seen.push(id);
      if (id === "bad") throw new Error("no such node");
    },
  };
  const planned: string[] = [];
  const planner = (name: string): Planner => ({
    name,
    caches: [cache],
    keysOf: ({ id }) => [id],
    allKeys: () => ["all"],
    plan: (_view, key) => {
      planned.push(`${name} ${key}`);
      return EMPTY_PLAN;
    },
  });
  h.start([planner("a"), planner("b")]);
  await h.rest();
  for (const id of ["good", "bad"]) {
    h.memory.put({ op: "create", table: "nodes", row: aNode({ id }) });
    await h.rest();
  }
  await h.stop();
  t.strictSame(seen, ["reset with 0 nodes", "good", "bad", "reset with 2 nodes"]);
  t.strictSame(planned, ["a all", "b all", "a good", "b good", "a all", "b all"]);
});

t.test("with the scheduler, tasks get nodes, and leave a drained one", async t => {
  const h = new Harness();
  const onNodes = () =>
    h.memory.view
      .tasksOfService("web")
      .filter(task => task.status.state === "assigned" && task.desiredState !== "shutdown")
      .map(task => task.nodeId)
      .sort()
      .join();
  for (const id of ["n1", "n2"]) {
    h.memory.put({ op: "create", table: "nodes", row: aNode({ id }) });
  }
  const { services, tasks } = newAllocators();
  h.start([servicePlanner, services, tasks, new Scheduler(), reaperPlanner]);
  h.memory.put(...replicated("web", 4));
  await h.until("two on each node", () => onNodes() === "n1,n1,n2,n2");
  const spec = { Role: "worker", Availability: "drain" } as const;
  h.memory.put({ op: "patch", table: "nodes", id: "n2", fields: { spec } });
  await h.until("all on the other", () => onNodes() === "n1,n1,n1,n1");
  await h.stop();
  t.strictSame(h.errors, []);
});
