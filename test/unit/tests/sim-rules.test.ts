import t from "tap";
import type { Commit } from "../../../src/model/state/change.ts";
import { Copies } from "../../sim/copies.ts";
import { Reports, Silences } from "../../sim/silences.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** The simulator's rules about workers must find such faults. */

const DOWN = { state: "down", message: "heartbeat failure", addr: "" } as const;

/** A store with a node "w", and the events of its last commit. */
function storeWithNode(): { readonly store: MemoryStore; readonly last: () => Commit } {
  const store = new MemoryStore(new VirtualClock());
  const commits: Commit[] = [];
  store.onCommit(commit => void commits.push(commit));
  store.put({ op: "create", table: "nodes", row: aNode({ id: "w" }) });
  const last = (): Commit => {
    const commit = commits.at(-1);
    if (commit === undefined) throw new Error("nothing was committed");
    return commit;
  };
  return { store, last };
}

t.test("a node that is marked down too early", async t => {
  const { store, last } = storeWithNode();
  store.put({ op: "patch", table: "nodes", id: "w", fields: { status: DOWN } });
  const { events } = last();
  const world = { nowMs: 0 };
  const reports = new Reports(world);
  const silences = new Silences(world, reports);
  t.equal(
    silences.hasty(events),
    "",
    "a manager that has never heard the node may mark it as down",
  );
  const beatUntil = (endMs: number): void => {
    for (; world.nowMs < endMs; world.nowMs += 1_000) silences.heard("w");
  };
  beatUntil(20_000);
  world.nowMs = 24_000;
  t.match(silences.hasty(events), /w is marked down too early/);
  reports.add("w", false);
  t.equal(
    silences.hasty(events),
    "",
    "if no other worker reaches the node, it may be marked as down",
  );
  reports.add("w", true);
  t.match(
    silences.hasty(events),
    /too early/,
    "if another worker reaches the node, it is marked as down too early",
  );
  world.nowMs = 29_000;
  t.equal(silences.hasty(events), "", "after two heartbeat periods the node may be marked as down");
  beatUntil(35_000);
  t.equal(silences.hasty(events), "", "a heartbeat after the decision changes nothing");
  beatUntil(50_000);
  t.match(silences.hasty(events), /too early/, "an earlier silence is not a reason");
});

t.test("two containers of one slot", async t => {
  const { store, last } = storeWithNode();
  const running = ["t1", "t2"];
  const copies = new Copies(() => [{ executor: { runningTasks: () => running } }]);
  const task = (id: string, slot: number) => {
    const row = aTask({ id, serviceId: "s", slot, nodeId: "w", status: aStatus("running") });
    return { op: "create", table: "tasks", row } as const;
  };
  store.put(
    ...createService(aService({ id: "s", spec: { Name: "web" } })),
    task("t1", 1),
    task("t2", 2),
  );
  t.equal(copies.check(store.view, last()), "");
  store.put(task("t3", 1));
  running.push("t3");
  t.equal(copies.check(store.view, last()), "tasks t1 and t3 both run in slot 1 of service s");
  t.equal(copies.check(store.view, last()), "", "each commit is judged once");
  store.put({ op: "create", table: "nodes", row: aNode({ id: "healthy" }) });
  const { description: usual } = aNode({ id: "w" });
  const description = usual && { ...usual, isEngineLost: true as const };
  store.put({ op: "patch", table: "nodes", id: "w", fields: { description } });
  t.match(copies.check(store.view, last()), "t1 and t3", "a sick host's wanted tasks count");
  store.put({ op: "patch", table: "tasks", id: "t1", fields: { desiredState: "shutdown" } });
  t.equal(copies.check(store.view, last()), "", "one that it cannot stop does not");
  store.put(task("t4", 1));
  running.push("t4");
  store.put({ op: "patch", table: "nodes", id: "w", fields: { status: DOWN } });
  t.equal(copies.check(store.view, last()), "", "a task on a node that is down does not count");
});
