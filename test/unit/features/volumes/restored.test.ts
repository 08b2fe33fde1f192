import t, { type Test } from "tap";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { nodeRemoval } from "../../../../src/control/ops/nodes/nodes.ts";
import { isReplaceable } from "../../../../src/features/volumes/core/guard.ts";
import { oldCopyProblems } from "../../../../src/features/volumes/core/problems.ts";
import { VolumeMarker } from "../../../../src/features/volumes/marker.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { Change } from "../../../../src/model/state/change.ts";
import { whyHeld } from "../../../../src/model/volumes/holds.ts";
import { DataCluster, type DataForm } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { aStatus } from "../../../support/rows.ts";
import { elapse } from "../../../support/virtual-run.ts";

/** After the restore of an older state, no task starts on a copy that was left since. */

const WAITS = "waits, because its data is on hold: ";
const ON_N2 =
  "node n2 has a copy of volume data that may be newer than that of node n1: " +
  "choose with swarmd volume use n2/data, or swarmd volume use n1/data";

/** A cluster whose leader also marks the volumes. */
class World {
  readonly sim: DataCluster;
  /** Ids of nodes that are ready and do not answer. */
  readonly silent = new Set<string>();
  readonly asked: string[] = [];

  constructor(t: Test, sim: DataCluster) {
    this.sim = sim;
    const term = new AbortController();
    t.teardown(() => term.abort());
    const ask = async (nodeId: string, question: NodeQuestion) => this.#answer(nodeId, question);
    const deps = { store: sim.store, clock: sim.clock, logger: silentLogger, carrier: { ask } };
    void new VolumeMarker(deps).run(term.signal);
  }

  #answer(nodeId: string, question: NodeQuestion): object {
    this.asked.push(`${nodeId} ${question.kind}`);
    if (this.silent.has(nodeId)) throw new SwarmError("unavailable", "it has no session");
    if (question.kind === "find-volumes")
      return { volumes: this.sim.find(nodeId, new Set(question.names)) };
    for (const { name, mark } of question.kind === "mark-volumes" ? question.marks : [])
      this.sim.marks.set(`${nodeId}/${name}`, mark);
    return {};
  }

  /** Where `db` runs when all has come to rest, or why it waits. */
  async where(): Promise<string> {
    for (let i = 0; i < 2; i += 1) {
      this.sim.rest();
      await elapse(this.sim.clock, 10_000);
    }
    return this.sim.where("db");
  }

  async move(fromId: string, toId: string): Promise<void> {
    this.sim.move(["data"], fromId, toId);
    await this.where();
  }

  /** A new cluster from the saved state, on the same disks. Its hosts have rebooted. */
  restore(
    t: Test,
    saved: readonly Change[],
    away: Readonly<Record<string, "down" | "unknown">> = {},
  ) {
    const sim = new DataCluster(0, 2, saved);
    for (const [id, own] of this.sim.volumes) sim.volumes.set(id, new Map(own));
    for (const [id, mark] of this.sim.marks) sim.marks.set(id, mark);
    sim.clock.advance(this.sim.clock.monoMs());
    // As after a restore, the new indexes are above all old ones.
    while (sim.store.view.index <= this.sim.store.view.index) sim.setLabel("n1", "any", "value");
    for (const { id } of sim.store.view.table("nodes").unordered()) {
      if (away[id] !== "unknown") sim.setNode(id, away[id] ?? "ready", "active");
    }
    for (const { id, status } of sim.wanted("db")) {
      if (status.state === "running")
        sim.store.put({ op: "taskStatus", id, status: aStatus("failed") });
    }
    return new World(t, sim);
  }

  marks(): readonly string[] {
    return [...this.sim.marks]
      .map(([id, { isLeft }]) => `${id} ${isLeft ? "left" : "home"}`)
      .sort();
  }

  problems(): readonly string[] {
    return oldCopyProblems(this.sim.store.view).map(({ text, command }) => `${text}: ${command}`);
  }
}

/** `db` runs on n1, and may run anywhere. */
async function aWorld(t: Test, form: DataForm = { data: "keep" }) {
  const sim = new DataCluster();
  sim
    .deploy("db", { ...form, host: "==n1" })
    .rest()
    .deploy("db", form);
  const world = new World(t, sim);
  await world.where();
  return world;
}

for (const form of [{ data: "keep" }, { data: "stateful" }, {}] as const) {
  t.test(`${JSON.stringify(form)} waits if its volume has moved since`, async t => {
    const old = await aWorld(t, form);
    const saved = old.sim.saved();
    await old.move("n1", "n2");
    t.strictSame(old.marks(), ["n1/data left", "n2/data home"]);
    const world = old.restore(t, saved);
    t.equal(await world.where(), WAITS + ON_N2);
    t.strictSame(world.problems(), [
      "db waits, because it would start on an old copy of its data: swarmd volume use n2/data",
    ]);
    t.equal(whyHeld(world.sim.store.view, ["data"], "removal"), ON_N2);
    t.strictSame(world.marks(), old.marks(), "the evidence stays");
    await world.move("", "n2");
    t.equal(await world.where(), "n2");
    t.strictSame(world.problems(), []);
    t.equal(whyHeld(world.sim.store.view, ["data"], "removal"), null);
  });
}

t.test(
  "a home that is still the newest needs no user, also after a move away and back",
  async t => {
    const old = await aWorld(t);
    const saved = old.sim.saved();
    t.equal(await old.restore(t, saved).where(), "n1");
    await old.move("n1", "n2");
    await old.move("n2", "n1");
    const world = old.restore(t, saved);
    t.equal(await world.where(), "n1");
    world.asked.length = 0;
    await world.where();
    t.strictSame(world.asked, [], "then the nodes are left alone");
    const { view } = old.restore(t, old.sim.saved(), { n2: "down" }).sim.store;
    const copy = {
      name: "data",
      obstacle: "",
      isEmpty: false,
      size: null,
      labels: {},
      containers: [],
    };
    t.ok(isReplaceable(old.sim.store.view, "n1", "n2", copy));
    t.notOk(
      isReplaceable(view, "n1", "n2", copy),
      "the restored state cannot prove that it is older",
    );
  },
);

t.test("the user may go back to the old copy, and the other one is then marked", async t => {
  const old = await aWorld(t);
  await old.move("n1", "n2");
  await old.move("n2", "n1");
  const saved = old.sim.saved();
  await old.move("n1", "n2");
  const world = old.restore(t, saved);
  t.equal(await world.where(), WAITS + ON_N2);
  await world.move("", "n1");
  t.equal(await world.where(), "n1");
  t.strictSame(world.marks(), ["n1/data home", "n2/data left"]);
});

t.test(
  "tasks wait for nodes that are connecting or silent, not for those that are down",
  async t => {
    const old = await aWorld(t);
    const world = old.restore(t, old.sim.saved(), { n3: "unknown" });
    t.match(await world.where(), `${WAITS}not all nodes have said`);
    world.silent.add("n3");
    world.sim.setNode("n3", "ready", "active");
    t.match(await world.where(), `${WAITS}not all nodes have said`);
    world.sim.setNode("n3", "down", "active");
    t.equal(await world.where(), "n1");
  },
);

t.test(
  "a left copy says so while the new home is away, which is named when it returns",
  async t => {
    const old = await aWorld(t);
    const saved = old.sim.saved();
    await old.move("n1", "n2");
    const world = old.restore(t, saved, { n2: "down" });
    t.match(await world.where(), /node n1 has an old copy of volume data: .* use n1\/data$/);
    world.sim.setNode("n2", "ready", "active");
    t.equal(await world.where(), WAITS + ON_N2);
  },
);

t.test("a home that was down when it was left has no such mark", async t => {
  const old = await aWorld(t);
  const saved = old.sim.saved();
  old.sim.setNode("n1", "down", "active");
  old.sim.volumes.set("n2", new Map([["data", 1]]));
  old.sim.release("db").deploy("db", { data: "keep", host: "==n2" });
  t.match(await old.where(), /^n2/);
  old.sim.volumes.get("n2")?.set("data", 1);
  t.strictSame(old.marks(), ["n1/data home", "n2/data home"]);
  t.equal(
    await old.restore(t, saved).where(),
    WAITS + ON_N2,
    "the later mark wins, whatever the clocks say",
  );

  const world = old.restore(t, saved, { n2: "down" });
  t.equal(await world.where(), "n1", "nothing tells of a newer copy");
  world.sim.setNode("n2", "ready", "active");
  t.equal(await world.where(), "n1", "a task that runs is not stopped");
  t.strictSame(world.problems(), [
    "db may run on an old copy of its data: swarmd volume use n2/data",
  ]);
  world.sim.failOne();
  t.equal(await world.where(), WAITS + ON_N2);

  old.sim.setNode("n1", "ready", "active");
  t.match(await old.where(), /^n2/);
  t.strictSame(old.marks(), ["n1/data left", "n2/data home"], "it gets the mark when it returns");
});

t.test("without marks, the times of the files make a task wait", async t => {
  const old = await aWorld(t);
  const saved = old.sim.saved();
  await old.move("n1", "n2");
  // Nodes of release 0.3 wrote no marks.
  old.sim.marks.clear();
  t.equal(await old.restore(t, saved).where(), WAITS + ON_N2);
  t.equal(await old.restore(t, old.sim.saved()).where(), "n2", "an older copy does not");
});

for (const data of ["keep", "stateful"] as const) {
  t.test(`${data}: the old home joins again as another node`, async t => {
    const old = await aWorld(t, { data });
    const saved = old.sim.saved();
    await old.move("n1", "n2");
    const world = old.restore(t, saved, { n1: "down", n2: "down" });
    world.sim.joinAgain("n1", "again");
    t.match(await world.where(), /node n1 has an old copy of volume data/);
    world.sim.setNode("n2", "ready", "active");
    t.equal(await world.where(), WAITS + ON_N2);
  });
}

for (const data of ["keep", "stateful"] as const) {
  t.test(`${data}: a volume is not its own rival when its host joins again`, async t => {
    const old = await aWorld(t, { data });
    const saved = old.sim.saved();
    await old.move("n1", "n2");
    await old.move("n2", "n1");
    const world = old.restore(t, saved, { n1: "down" });
    world.sim.joinAgain("n1", "again", { keepsEntry: true });
    await world.where();
    const { store, clock } = world.sim;
    t.match(
      whyHeld(store.view, ["data"], "removal"),
      /remove its old entry with swarmd node rm n1$/,
    );
    store.put(...nodeRemoval(store.view, "n1", clock.nowMs()));
    const note = data === "stateful" ? ": uses data of node n1; also found: node n2 has data" : "";
    t.equal(await world.where(), `again${note}`);
    t.strictSame(world.problems(), []);
  });
}

t.test("a move that was open fails, so that it does not overwrite its target again", async t => {
  const old = await aWorld(t);
  const id = old.sim.hold({ kind: "move", names: ["data"], fromId: "n1", toId: "n2" });
  const saved = old.sim.rest().saved();
  t.equal(await old.restore(t, saved).where(), "n1");
  old.sim.finish(id);
  await old.where();
  const world = old.restore(t, saved);
  t.match(world.sim.store.view.table("moves").get(id), { phase: "failed" });
  t.equal(await world.where(), WAITS + ON_N2);
});

t.test("a task that had its node, and no container yet, does not start", async t => {
  const old = await aWorld(t);
  old.sim.failOne();
  old.sim.clock.advance(10_000);
  old.sim.settle();
  t.match(old.sim.wanted("db"), exactly([{ nodeId: "n1", status: { state: "assigned" } }]));
  const saved = old.sim.saved();
  await old.move("n1", "n2");
  t.equal(await old.restore(t, saved).where(), WAITS + ON_N2);
});

t.test("replicas that each have a copy do not wait for each other", async t => {
  const old = await aWorld(t, {});
  old.sim.deploy("db", { replicas: 3 });
  await old.where();
  const world = old.restore(t, old.sim.saved(), { n3: "unknown" });
  t.equal(whyHeld(world.sim.store.view, ["data"], "removal"), null);
});
