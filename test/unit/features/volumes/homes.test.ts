import t from "tap";
import { MS_PER_HOUR } from "../../../../src/base/units.ts";
import { nodeRemoval } from "../../../../src/control/ops/nodes/nodes.ts";
import { returnedCopyChanges } from "../../../../src/features/volumes/core/rejoin.ts";
import { homesOf } from "../../../../src/model/volumes/homes.ts";
import { keptVolumes } from "../../../../src/model/volumes/listing.ts";
import { DataCluster, type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { aStatus } from "../../../support/rows.ts";

/** The table of docs/data/volumes.md, with the real planners. */

const READER = { isReader: true } as const;

/** A cluster in which db has written on n2, and the scheduler would choose any other node. */
function withDb(form: DataForm = {}, nodes = 3): DataCluster {
  const sim = new DataCluster(nodes);
  sim.deploy("load", { volumes: [], host: "==n2", replicas: 3 });
  sim.deploy("db", { ...form, host: "==n2" }).rest();
  return sim.deploy("db", form).rest();
}

for (const form of [READER, {}, { data: "keep" }, { data: "stateful" }] as const) {
  t.test(`a task goes to its data: ${JSON.stringify(form)}`, async t => {
    const sim = withDb({ ...form, cpus: 3 });
    for (let crashes = 0; crashes < 8; crashes += 1) {
      sim.failAll("app:1");
      t.equal(sim.where("db"), "n2", "after a crash");
    }
    sim.deploy("db", { ...form, cpus: 3, image: "app:2" });
    t.equal(sim.where("db"), "n2", "after an update, although the old task filled the node");
    sim.remove("db").deploy("db", { ...form, cpus: 3 });
    t.equal(sim.where("db"), "n2", "after a deployment while the old service ends");
    sim.remove("db").rest().deploy("other", form);
    t.equal(sim.where("other"), "n2", "in a service of another name");
  });
}

t.test("a task that keeps no volume starts elsewhere and says so", async t => {
  const sim = withDb(READER);
  sim.setNode("n2", "ready", "drain");
  const note = "starts with a new, empty volume: data stays behind on node n2 (drained)";
  t.equal(sim.where("db"), `n1: ${note}`);
  t.strictSame(sim.listing(), ["n1/data in use", "n2/data left behind"]);
  t.strictSame(keptVolumes(sim.store.view), [], "scripts that remove what is left do not see it");
  sim.setNode("n2", "ready", "active");
  sim.failAll("app:1");
  t.equal(sim.where("db"), "n1", "it stays with the data that it has now");
  sim.deploy("db", { data: "keep" });
  t.equal(sim.move(["data"], "", "n2").where("db"), "n2", "until the user chooses the other copy");
  t.strictSame(sim.listing(), ["n1/data left", "n2/data in use"]);
});

t.test("a label that comes too late does not offer the old data for removal", async t => {
  for (const data of ["keep", "stateful"] as const) {
    const sim = new DataCluster(2).deploy("db", READER);
    const first = sim.where("db");
    sim.setNode(first, "ready", "drain");
    sim.rest().deploy("db", { data });
    t.ok(sim.listing().includes(`${first}/data left behind`), data);
    t.match(keptVolumes(sim.store.view), { length: 1, 0: { state: "in use" } });
  }
});

t.test("a task with a volume says for which service it waits", async t => {
  const sim = new DataCluster();
  sim.addService("s1", { ...dataSpec("app"), Labels: { "swarmd.after": "db" } });
  t.match(sim.where("app"), /^waits for service db/);
});

t.test("a home is not a reason to refuse a task that keeps no volume", async t => {
  const full = withDb({ ...READER, cpus: 3 });
  full
    .deploy("db", { ...READER, replicas: 0 })
    .rest()
    .deploy("big", { volumes: [], host: "==n2", cpus: 2 });
  t.match(
    full
      .rest()
      .deploy("db", { ...READER, cpus: 3 })
      .where("db"),
    /^n1: .* n2 \(cannot run it\)$/,
  );
  const broken = withDb(READER);
  broken.deploy("db", { ...READER, image: "app:2" });
  for (let i = 0; i < 40 && broken.wanted("db")[0]?.nodeId !== "n1"; i += 1) {
    broken.clock.advance(6_000);
    broken.settle();
    const [task] = broken.wanted("db");
    const id = task?.nodeId === "n2" ? task.id : null;
    if (id !== null) broken.store.put({ op: "taskStatus", id, status: aStatus("rejected") });
    broken.step(0, 1);
  }
  t.match(broken.where("db"), /^n1: /, "a node that rejects its tasks is given up");
});

t.test("a full disk does not part a task from its data", async t => {
  const sim = withDb(READER).deploy("db", { ...READER, image: "app:2" });
  for (
    let i = 0;
    i < 10 && !sim.wanted("db").some(one => one.nodeId && !one.runningSinceMs);
    i += 1
  ) {
    sim.step(0, 1);
    sim.settle();
  }
  const status = aStatus("rejected", { err: "no space left on device", isDiskFull: true });
  sim.store.put({ op: "taskStatus", id: sim.wanted("db")[0]?.id ?? "", status });
  t.equal(sim.where("db"), "n2");
});

t.test("a task waits for a home that is only connecting to a new leader", async t => {
  const sim = withDb(READER);
  const status = { state: "unknown", message: "", addr: "" } as const;
  sim.store.put({ op: "patch", table: "nodes", id: "n2", fields: { status } });
  sim.failAll("app:1");
  t.match(sim.where("db"), /^waits for node n2 \(unknown\)/);
  sim.setNode("n2", "ready", "active");
  t.equal(sim.where("db"), "n2");
});

t.test("replicas without a label spread, and disposable volumes have no home", async t => {
  const sim = new DataCluster().deploy("web", { replicas: 3 });
  t.equal(sim.where("web"), "n1 | n2 | n3");
  sim.setNode("n3", "ready", "drain");
  t.match(sim.where("web"), /^n1 \| n1: starts with another copy .* n3 \(drained\) \| n2$/);
  sim.setNode("n3", "ready", "active");
  t.equal(sim.deploy("web", { replicas: 3, image: "app:2" }).where("web"), "n1 | n2 | n3");
  const cache = withDb({ data: "disposable" });
  cache.failAll("app:1");
  t.equal(cache.where("db"), "n1");
  t.equal(cache.store.view.table("volumes").size, 0);
  const global = new DataCluster().deploy("agent", { isGlobal: true, data: "keep" });
  t.equal(global.where("agent"), "n1 | n2 | n3");
  t.equal(global.store.view.table("volumes").size, 0);
});

t.test("kept data is awaited until the user releases it", async t => {
  const sim = withDb({ data: "keep", replicas: 2 });
  const wait = "waits for node n2 (drained), because it has volume data";
  sim.setNode("n2", "ready", "drain");
  t.equal(sim.where("db"), `${wait} | ${wait}`);
  sim.setNode("n2", "ready", "active");
  t.equal(sim.where("db"), "n2 | n2");
  sim.setNode("n2", "down", "active");
  sim.clock.advance(3 * 86_400_000);
  t.match(
    sim.where("db"),
    /^n2 \| n2 \| waits for node n2 \(down\)/,
    "the tasks may still run there",
  );
  sim.containers.clear();
  sim.store.put(...nodeRemoval(sim.store.view, "n2", sim.clock.nowMs()));
  t.match(sim.where("db"), /^waits for node n2 \(removed\), because it has volume data \| waits/);
  t.match(sim.release("db").where("db"), /^n1.* \| n1/);
});

t.test("a release keeps the volumes that the user has restored elsewhere", async t => {
  const sim = withDb({ data: "keep", volumes: ["data", "conf"] });
  sim.setNode("n2", "ready", "drain");
  sim.volumes.set("n3", new Map([["data", 1]]));
  t.match(sim.move(["data"], "", "n3").where("db"), /^waits, because its data is on several nodes/);
  sim.release("db");
  t.strictSame(
    homesOf(sim.store.view, "data").map(({ nodeId }) => nodeId),
    ["n3"],
  );
  t.equal(sim.where("db"), "n3");
});

t.test("a further volume is new for certain, although the first has an old copy", async t => {
  const sim = withDb({ data: "keep" }).move(["data"], "n2", "n3");
  t.equal(sim.deploy("db", { data: "keep", volumes: ["data", "conf"] }).where("db"), "n3");
});

t.test("a host that joins again brings its kept volume back", async t => {
  const sim = withDb({ data: "keep" });
  sim.joinAgain("n2", "again");
  t.equal(sim.where("db"), "again");
  const replaced = withDb({ data: "keep" });
  replaced.volumes.clear();
  replaced.joinAgain("n2", "new");
  t.match(
    replaced.where("db"),
    /^waits for node n2 \(removed\)/,
    "a new server of that name has none",
  );
});

t.test("a kept volume that has vanished is required, unless its service is new", async t => {
  const sim = withDb({ data: "keep" });
  sim.deploy("db", { data: "keep", replicas: 0 }).rest().volumes.clear();
  sim.deploy("db", { data: "keep" }).settle();
  t.match(sim.wanted("db"), exactly([{ nodeId: "n2", requiredVolumes: exactly(["data"]) }]));
  sim.remove("db").rest().volumes.clear();
  t.equal(sim.deploy("db", { data: "keep" }).where("db"), "n1");
});

t.test("the users of a kept volume get one node that suits them all", async t => {
  const sim = new DataCluster(4);
  sim.deploy("big", { volumes: [], host: "==n3", cpus: 2 }).rest();
  sim.deploy("db", { data: "keep", cpus: 1, host: "!=n1" });
  sim.deploy("app", { data: "keep", volumes: ["data", "uploads"], replicas: 2, cpus: 1 });
  sim.deploy("thumbs", { volumes: ["uploads"], host: "!=n2", isJob: true });
  t.strictSame(
    ["db", "app"].map(name => sim.where(name)),
    ["n4", "n4 | n4"],
  );
  t.strictSame(
    sim.store.view.tasksOfService("s4").map(({ nodeId }) => nodeId),
    ["n4"],
  );
  const tight = new DataCluster().deploy("a", { data: "keep", cpus: 3 }).deploy("b", { cpus: 3 });
  t.match(tight.where("a"), /^no suitable node \(insufficient resources on 3 nodes\): 6 CPUs/);
});

t.test("a volume stays kept, whichever of its users is removed first", async t => {
  for (const order of [
    ["db", "dump"],
    ["dump", "db"],
  ]) {
    const sim = withDb({ data: "keep" }).deploy("dump", READER).rest();
    for (const name of order) sim.remove(name).rest();
    const left = { length: 1, 0: { nodeId: "n2", service: "db", state: "left" } };
    t.match(keptVolumes(sim.store.view), left, `${order}`);
    sim.deploy("dump", READER).rest().deploy("db", READER).rest();
    t.strictSame(keptVolumes(sim.store.view), [], "until the service returns without keeping it");
  }
});

t.test("the kept volume of a companion ties its main service", async t => {
  const sim = new DataCluster();
  sim.volumes.set("n3", new Map([["data", 5]]));
  sim.deploy("vpn", { volumes: [] }).deploy("app", { data: "keep", companionOf: "vpn" });
  t.equal(sim.where("app"), "n3");
  t.equal(sim.move(["data"], "n3", "n2").where("app"), "n2");
  sim.setNode("n2", "ready", "drain");
  t.match(sim.where("vpn"), /^waits for node n2 \(drained\), because it has volume data/);
});

t.test("of several copies, the user chooses a kept one", async t => {
  const copies = (): DataCluster => {
    const sim = new DataCluster();
    for (const [node, atMs] of [
      ["n1", 0],
      ["n2", 5],
      ["n3", 9],
    ] as const) {
      sim.volumes.set(node, new Map([["data", atMs]]));
    }
    return sim;
  };
  const kept = copies().deploy("db", { data: "keep" });
  t.match(kept.where("db"), /^waits, because its data is on several nodes \(n2\/data; n3\/data\)/);
  t.equal(kept.move(["data"], "", "n2").where("db"), "n2");
  t.match(copies().deploy("db", { data: "keep", host: "==n2" }).where("db"), /^n2: .*also found/);
  t.match(
    copies().deploy("db").where("db"),
    /^n3: uses data of node n3; also found: .*n2 has data/,
  );
});

t.test("a label restarts nothing, and replicas on several nodes wait for a choice", async t => {
  const sim = new DataCluster().deploy("web", { replicas: 2 }).rest();
  const before = sim.wanted("web").map(({ id }) => id);
  sim.deploy("web", { replicas: 2, data: "keep" }).rest();
  t.strictSame(
    sim.wanted("web").map(({ id }) => id),
    before,
  );
  t.equal(sim.move(["data"], "", "n2").where("web"), "n2 | n2");
  t.ok(
    sim.wanted("web").some(({ id }) => before.includes(id)),
    "the task on the chosen node goes on",
  );
});

t.test("start-first makes room on the node of the kept volume", async t => {
  const form = { data: "keep", cpus: 3, order: "start-first" } as const;
  const sim = withDb(form).deploy("db", { ...form, image: "app:2" });
  t.equal(sim.where("db"), "n2");
  t.equal(sim.store.view.serviceByName("db")?.updateStatus?.state, "completed");
});

for (const data of [undefined, "keep", "stateful"] as const) {
  const form = { restart: "none", ...(data && { data }) } as const;
  t.test(`a move stops the tasks, and starts them whatever their policy: ${data}`, async t => {
    const sim = withDb(form);
    const failing = sim.hold({ kind: "move", names: ["data"], fromId: "n2", toId: "n3" });
    t.equal(sim.where("db"), "waits until node n3 has volume data");
    sim.setNode("n3", "down", "active");
    t.equal(sim.where("db"), "n2", "a move that fails leaves them at home");
    t.match(sim.store.view.table("moves").get(failing), { phase: "failed", message: /n3 is down/ });
    sim.setNode("n3", "ready", "active");
    t.equal(sim.move(["data"], "n2", "n3").where("db"), "n3");
    t.strictSame(sim.listing(), ["n2/data left", "n3/data in use"]);
    t.equal(sim.move(["data"], "n3", "n2").where("db"), "n2");
  });
}

t.test("a failed move prevents the drain, however long the other moves take", async t => {
  for (const [phase, availability] of [
    ["done", "drain"],
    ["failed", "active"],
  ] as const) {
    const sim = new DataCluster();
    const move = { kind: "move", fromId: "n1", toId: "n2", drains: true } as const;
    const progress = { bytes: 0, copiedBytes: 0, message: "" };
    sim.store.put(
      { op: "create", table: "moves", row: { ...move, ...progress, id: "a", names: ["a"], phase } },
      {
        op: "create",
        table: "moves",
        row: { ...move, ...progress, id: "b", names: ["b"], phase: "copying" },
      },
    );
    sim.rest().clock.advance(2 * MS_PER_HOUR);
    sim.rest().store.put({ op: "patch", table: "moves", id: "b", fields: { phase: "done" } });
    t.equal(sim.rest().store.view.table("nodes").get("n1")?.spec.Availability, availability);
  }
});

t.test("the copy that a move has left is not chosen again", async t => {
  const plain = withDb(READER).move(["data"], "n2", "n1").remove("load").rest();
  plain.setNode("n1", "ready", "drain");
  t.match(plain.where("db"), /^n3: starts with a new, empty volume/);
  plain.setNode("n3", "ready", "drain");
  t.match(
    plain.where("db"),
    /^n2: starts with an old copy/,
    "unless nothing else can run the task",
  );
  const kept = withDb({ data: "stateful" }, 2).move(["data"], "n2", "n1").rest();
  kept.containers.clear();
  kept.store.put(...nodeRemoval(kept.store.view, "n1", kept.clock.nowMs()));
  t.match(kept.where("db"), /^waits, because the only suitable node has the old copy n2\/data/);
});

t.test("a job that has completed does not draw the data back", async t => {
  const sim = withDb({ data: "keep" }).deploy("migrate", { isJob: true }).rest();
  const [job] = sim.wanted("migrate");
  sim.store.put({ op: "taskStatus", id: job?.id ?? "", status: aStatus("complete") });
  sim.containers.delete(job?.id ?? "");
  t.equal(sim.move(["data"], "n2", "n3").where("db"), "n3");
  t.strictSame(sim.listing(), ["n2/data left", "n3/data in use"]);
  t.strictSame(sim.wanted("migrate"), [], "and does not run again");
});

for (const when of ["before", "after"]) {
  t.test(`a copy that was replaced ${when} the removal of its host is not adopted`, async t => {
    const sim = withDb({ data: "keep" }).remove("load").rest();
    const { store } = sim;
    const node = store.view.table("nodes").get("n2");
    if (node === undefined) throw new Error("no node");
    const replace = (): void => {
      sim.volumes.set("n1", new Map([["data", 1]]));
      sim.move(["data"], "", "n1").rest();
    };
    if (when === "before") replace();
    if (when === "after") sim.containers.clear();
    store.put(...nodeRemoval(store.view, "n2", sim.clock.nowMs()));
    if (when === "after") replace();
    sim.remove("db").rest().volumes.delete("n1");
    store.put({ op: "delete", table: "volumes", id: "n1/data" });
    t.strictSame(sim.listing(), []);
    sim.volumes.set("again", new Map([["data", 1]]));
    store.put({ op: "create", table: "nodes", row: { ...node, id: "again" } });
    t.match(sim.deploy("new", { data: "keep", host: "==n2" }).where("new"), /^waits.* old copy n2/);
    t.strictSame(sim.listing(), ["n2/data left"]);
    t.match(sim.move(["data"], "", "again").where("new"), /^again/, "the user may choose it");
  });
}

t.test(
  "a superseded copy is known by its mark, and a volume of docker compose is not one",
  async t => {
    const { store, clock } = withDb({ data: "keep" }).move(["data"], "n2", "n1").rest();
    const [same, renamed] = ["n2", "n3"].map(id => store.view.table("nodes").get(id));
    if (same === undefined || renamed === undefined) throw new Error("no node");
    const mark = { isLeft: false, index: 7 };
    store.put({ op: "patch", table: "volumes", id: "n2/data", fields: { mark } });
    store.put(...nodeRemoval(store.view, "n2", clock.nowMs()));
    const found = { name: "data", changedAtMs: 1 };
    t.strictSame(returnedCopyChanges(store.view, { ...same, id: "again" }, found), []);
    t.match(returnedCopyChanges(store.view, renamed, { ...found, mark }).at(-1), {
      row: { id: "n3/data", isSuperseded: true },
    });
  },
);

t.test("after a cold start, a task that keeps no volume waits a while for its host", async t => {
  const late = (): DataCluster => {
    const sim = withDb(READER);
    const status = {
      state: "down",
      message: "",
      addr: "",
      downSinceMs: sim.clock.nowMs(),
      mayBeBooting: true,
    } as const;
    sim.store.put({ op: "patch", table: "nodes", id: "n2", fields: { status } });
    t.match(sim.where("db"), "waits for node n2 (down)");
    return sim;
  };
  const [back, drained, dead] = [late(), late(), late()];
  back.setNode("n2", "ready", "active");
  t.equal(back.where("db"), "n2");
  drained.setNode("n2", "down", "drain");
  dead.clock.advance(MS_PER_HOUR / 6);
  for (const sim of [drained, dead]) t.match(sim.where("db"), "starts with a new, empty volume");
});
