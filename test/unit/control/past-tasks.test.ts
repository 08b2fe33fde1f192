import t from "tap";
import { createWithPast, type PastTask } from "../../../src/control/core/tasks/past-tasks.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { withConstraint } from "../../../src/model/service/edit-spec.ts";
import { AVAILABILITY_LABEL, FORMER_ID_LABEL } from "../../../src/model/state/old-swarm.ts";
import type { Node } from "../../../src/model/state/rows.ts";
import { DataCluster, dataSpec } from "../../support/data-cluster.ts";
import { aStatus } from "../../support/rows.ts";

/** What the planners make of services that come from swarm mode. */

const NODES = ["n1", "n2", "n3"];

class Switch extends DataCluster {
  constructor() {
    super(NODES.length);
    for (const id of NODES) this.becomes(id, "pause", { [AVAILABILITY_LABEL]: "active" });
  }

  becomes(id: string, Availability: Node["spec"]["Availability"], Labels = {}): this {
    this.store.put({
      op: "patch",
      table: "nodes",
      id,
      fields: { spec: { Role: "worker", Availability, Labels } },
    });
    return this;
  }

  is(id: string, state: "down" | "ready"): this {
    this.store.put({
      op: "patch",
      table: "nodes",
      id,
      fields: { status: { state, message: "", addr: "" } },
    });
    return this.rest();
  }

  arrives(spec: NamedSpec, tasks: readonly Omit<PastTask, "id">[]): this {
    const past = {
      ports: [],
      tasks: tasks.map((task, i) => ({ id: `${spec.Name}${i}`, ...task })),
    };
    const moment = { view: this.store.view, nowMs: this.clock.nowMs() };
    this.store.put(...createWithPast(`s-${spec.Name}`, { spec }, past, moment));
    return this.rest();
  }

  /** One node after the other, and the first has much time to take everything. */
  starts(): this {
    for (const id of NODES) this.becomes(id, "active").rest();
    return this;
  }

  has(nodeId: string, volume: string): this {
    this.volumes.set(nodeId, new Map([[volume, this.clock.nowMs()]]));
    return this;
  }
}

function ran(slot: number, nodeId: string): Omit<PastTask, "id"> {
  return { slot, nodeId, state: "shutdown", nextId: `next${slot}` };
}

t.test("a replica starts where it ran, not where a newer copy of its volume is", async t => {
  const cluster = new Switch().has("n3", "data").rest().has("n1", "data");
  cluster.arrives(dataSpec("db"), [ran(1, "n3")]);
  t.strictSame(cluster.listing(), ["n3/data in use"], "the home is known before the start");
  t.equal(cluster.containers.size, 0);
  t.equal(cluster.starts().where("db"), "n3");
});

t.test("replicas keep their slots and nodes, also two on one", async t => {
  const cluster = new Switch().arrives(dataSpec("web", { replicas: 2, volumes: [] }), [
    ran(1, "n2"),
    ran(3, "n2"),
  ]);
  t.equal(cluster.starts().where("web"), "n2 | n2");
  t.strictSame(
    cluster
      .wanted("web")
      .map(({ slot }) => slot)
      .sort(),
    [1, 3],
  );
});

t.test("a node that is away during the switch keeps its replica", async t => {
  const cluster = new Switch().arrives(dataSpec("files", { isReader: true }), [ran(1, "n3")]);
  t.notMatch(cluster.is("n3", "down").starts().where("files"), /^n[12]/);
  t.equal(cluster.is("n3", "ready").where("files"), "n3");
  t.match(
    cluster.is("n3", "down").where("files"),
    /^n[12]: /,
    "after its first run it is like any other",
  );
});

t.test("a replica that its node rejects does not start elsewhere, until a drain", async t => {
  const cluster = new Switch().arrives(dataSpec("files", { isReader: true }), [ran(1, "n3")]);
  for (const id of NODES) cluster.becomes(id, "active");
  for (let attempt = 0; attempt < 10; attempt += 1) {
    cluster.clock.advance(600_000);
    cluster.plan();
    const [task] = cluster.wanted("files");
    t.equal(task?.nodeId, "n3");
    cluster.store.put({ op: "taskStatus", id: task?.id ?? "", status: aStatus("rejected") });
  }
  t.match(cluster.becomes("n3", "drain").where("files"), /^n[12]/);
});

t.test("a kept volume follows the swarm, if that has used another copy since", async t => {
  const cluster = new Switch().becomes("n1", "active").deploy("db", { data: "keep" });
  t.equal(cluster.where("db"), "n1");
  cluster.remove("db").rest().becomes("n1", "pause").has("n2", "data");
  t.equal(
    cluster
      .arrives(dataSpec("db", { data: "keep" }), [ran(1, "n2")])
      .starts()
      .where("db"),
    "n2",
  );
});

t.test("a service that only swarmd has waits for the node of its volume", async t => {
  const cluster = new Switch().becomes("n3", "active").deploy("own");
  t.equal(cluster.where("own"), "n3");
  cluster.becomes("n3", "drain", { [AVAILABILITY_LABEL]: "active" }).rest();
  t.equal(cluster.starts().where("own"), "n3");
});

t.test("what is complete does not run again", async t => {
  const cluster = new Switch()
    .arrives(dataSpec("job", { isJob: true }), [{ slot: 0, nodeId: "n1", state: "complete" }])
    .arrives(dataSpec("orphan", { isJob: true }), [{ slot: 0, nodeId: "", state: "complete" }])
    .arrives(dataSpec("once", { restart: "none" }), [{ slot: 1, nodeId: "n2", state: "complete" }])
    .starts();
  t.equal(cluster.store.view.table("tasks").size, 3);
  t.equal(cluster.containers.size, 0);
});

t.test("constraints accept the id that a node had in the swarm", async t => {
  const cluster = new Switch().starts().becomes("n2", "active", { [FORMER_ID_LABEL]: "before" });
  const spec = (name: string, constraint: string) =>
    withConstraint(dataSpec(name, { volumes: [], isGlobal: true }), constraint);
  t.equal(cluster.arrives(spec("on", "node.id==before"), []).where("on"), "n2");
  t.equal(cluster.arrives(spec("off", "node.id!=before"), []).where("off"), "n1 | n3");
  t.equal(cluster.arrives(spec("new", "node.id==n2"), []).where("new"), "n2");
});
