import t from "tap";
import { Liveness } from "../../../src/dispatcher/core/liveness.ts";
import { releaseProgressOf } from "../../../src/features/releases/core/progress.ts";
import { Watch } from "../../../src/orchestrator/watch.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const HOUR_MS = 3_600_000;

t.test("the watch begins again when the clock jumps, in either direction", async t => {
  const clock = new VirtualClock();
  const watch = new Watch(clock);
  for (const jumpMs of [HOUR_MS, -HOUR_MS]) {
    clock.advance(5_000);
    clock.correct(100);
    t.equal(watch.forMs("n1"), 5_000, "a small correction is not a break");
    clock.correct(jumpMs);
    t.equal(watch.forMs("n1"), 0);
  }
});

t.test("a node is watched from its first message until it is down", async t => {
  const clock = new VirtualClock();
  const [graceMs, askMs] = [10_000, 2_500];
  const graces = { graceMs, firstGraceMs: 20_000, restartGraceMs: 30_000, unreachedGraceMs: 4_500 };
  const liveness = new Liveness({ ...graces, askMs, maxCheckGapMs: HOUR_MS });
  const watch = new Watch(clock, nodeId => liveness.heardForMs(nodeId, clock.monoMs()));
  liveness.expect("n1", clock.monoMs());
  clock.advance(3_000);
  t.strictSame([watch.forMs(""), watch.forMs("n1")], [3_000, 0]);
  liveness.heard("n1", clock.monoMs());
  clock.advance(1_000);
  liveness.restarts("n1", clock.monoMs());
  clock.advance(1_000);
  liveness.heard("n1", clock.monoMs());
  t.equal(watch.forMs("n1"), 2_000, "containers outlast a restart of the daemon");
  clock.advance(graceMs);
  t.strictSame(liveness.expired(clock.monoMs()), ["n1"]);
  t.equal(watch.forMs("n1"), 0);
});

t.test("a break neither passes nor fails the release of a new service", async t => {
  for (const [state, afterwards] of [
    ["running", "ready"],
    ["preparing", "failed"],
  ] as const) {
    const clock = new VirtualClock();
    const store = new MemoryStore(clock);
    const spec = { Name: "web", TaskTemplate: {}, Mode: { Replicated: { Replicas: 1 } } };
    const task = aTask({ id: "t1", serviceId: "s1", slot: 1, nodeId: "n1", specVersion: 1 });
    store.put(
      { op: "create", table: "nodes", row: aNode({ id: "n1" }) },
      ...createService(aService({ id: "s1", spec })),
      { op: "create", table: "tasks", row: task },
      { op: "taskStatus", id: "t1", status: aStatus(state) },
    );
    clock.advance(HOUR_MS);
    const after = (watchedMs: number) =>
      [...store.view.table("services").all()].map(
        service => releaseProgressOf(store.view, service, clock.nowMs(), () => watchedMs).state,
      );
    t.strictSame([...after(1_000), ...after(HOUR_MS)], ["waiting", afterwards], state);
  }
});
