import t from "tap";
import { checkSharedVolumes } from "../../../../src/control/core/conflicts/slot-volumes.ts";
import { volumeWarnings } from "../../../../src/features/volumes/core/warnings.ts";
import type { NamedSpec } from "../../../../src/model/api/service-spec.ts";
import { withMounts } from "../../../../src/model/service/edit-spec.ts";
import { keptVolumes } from "../../../../src/model/volumes/listing.ts";
import { isKept } from "../../../../src/model/volumes/users.ts";
import { DataCluster, type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { aStatus } from "../../../support/rows.ts";

/** Which volumes are kept without a label, with the real planners. */

const WAITS = "waits for node n2 (drained), because it has volume data";

/** A cluster in which db has written on n2, and may now run anywhere. */
function withDb(form: DataForm = {}): DataCluster {
  return new DataCluster()
    .deploy("db", { ...form, host: "==n2" })
    .rest()
    .deploy("db", form)
    .rest();
}

function drained(sim: DataCluster): DataCluster {
  sim.setNode("n2", "ready", "drain");
  return sim;
}

function kept(sim: DataCluster): readonly string[] {
  const { view } = sim.rest().store;
  return keptVolumes(view).map(({ nodeId, name, state }) => `${nodeId}/${name} ${state}`);
}

function warningsOf({ store: { view } }: DataCluster, name: string): string {
  const service = view.serviceByName(name);
  return service === undefined ? "no such service" : volumeWarnings(view, service).join();
}

function taskIds(sim: DataCluster, name: string): readonly string[] {
  return sim
    .rest()
    .wanted(name)
    .map(({ id }) => id);
}

for (const form of [{}, { order: "start-first" }, { volumes: ["data{{.Task.Slot}}"] }] as const) {
  t.test(`one replica waits for its volume: ${JSON.stringify(form)}`, async t => {
    const sim = withDb(form).deploy("db", { ...form, image: "app:2" });
    t.equal(sim.where("db"), "n2");
    t.equal(warningsOf(sim, "db"), "");
    t.match(kept(sim).join(), /^n2\/data1? in use$/);
    t.match(drained(sim).where("db"), WAITS);
    sim.setNode("n2", "down", "active");
    t.match(sim.where("db"), /^waits for node n2 \(down\)/);
    sim.setNode("n2", "ready", "active");
    t.equal(sim.where("db"), "n2");
  });
}

t.test("a job with one task waits too", async t => {
  const sim = withDb().remove("db").rest();
  t.match(drained(sim).deploy("dump", { isJob: true }).where("dump"), WAITS);
});

t.test("a completed job that begins to keep its volume does not run again", async t => {
  const sim = withDb({ isJob: true, data: "disposable" });
  const [job] = sim.wanted("db");
  sim.store.put({ op: "taskStatus", id: job?.id ?? "", status: aStatus("complete") });
  sim.containers.delete(job?.id ?? "");
  sim.rest().volumes.set("n1", new Map([["data", 1]]));
  t.strictSame(taskIds(sim.deploy("db", { isJob: true, data: "keep" }), "db"), []);
  t.strictSame(kept(sim), [`${job?.nodeId}/data in use`], "the copy of its last run is the home");
});

t.test("the volume stays kept at zero replicas, and after the service's removal", async t => {
  const sim = withDb().deploy("db", { replicas: 0 }).rest();
  t.ok(isKept(sim.store.view, "data"));
  t.match(drained(sim).deploy("db").where("db"), WAITS);
  t.strictSame(kept(sim.remove("db")), ["n2/data left"]);
  t.match(sim.deploy("db").where("db"), WAITS);
});

t.test("more replicas spread, and the one that remains keeps the first copy", async t => {
  const sim = withDb();
  const first = taskIds(sim, "db");
  t.equal(sim.deploy("db", { replicas: 3 }).where("db"), "n1 | n2 | n3");
  t.match(warningsOf(sim, "db"), "replicas of db on different nodes each get their own");
  t.strictSame(kept(sim), []);
  t.strictSame(taskIds(sim.deploy("db"), "db"), first);
  t.strictSame(kept(sim), ["n2/data in use"]);
  t.match(drained(sim).where("db"), WAITS);
});

t.test("one replica starts although earlier ones have left several copies", async t => {
  const sim = new DataCluster().deploy("web", { replicas: 3 }).rest();
  const node = sim.wanted("web").find(({ slot }) => slot === 1)?.nodeId;
  t.equal(sim.deploy("web", { replicas: 0 }).rest().deploy("web").where("web"), node);
  t.strictSame(kept(sim), [`${node}/data in use`]);
});

t.test("a service of 0.8.0 keeps the copy that it uses, without a restart", async t => {
  const sim = withDb();
  const before = taskIds(sim, "db");
  const plain = { name: "data", serviceName: "db", slot: 1, kind: "plain" } as const;
  const left = { ...plain, id: "n1/data", nodeId: "n1", releasedTask: "" };
  const orphan = { ...plain, id: "n3/data", nodeId: "n3", serviceName: "gone", releasedTask: null };
  sim.store.put(
    { op: "patch", table: "volumes", id: "n2/data", fields: { kind: "plain" } },
    ...[left, orphan].map(row => ({ op: "create", table: "volumes", row }) as const),
  );
  t.strictSame(taskIds(sim, "db"), before);
  t.strictSame(kept(sim), ["n2/data in use"], "the old copies are not offered for removal");
  t.match(drained(sim).where("db"), WAITS);
});

t.test("readers, agents and caches neither follow the volume nor end its keeping", async t => {
  const others: readonly (readonly [DataForm, RegExp])[] = [
    [{ isReader: true, replicas: 3 }, /^n1.* \| n2 \| n3/],
    [{ isReader: true, host: "==n1" }, /^n1/],
    [{ isGlobal: true }, /^n1 \| n2 \| n3$/],
    [{ data: "disposable", replicas: 3 }, /^n1 \| n2 \| n3$/],
  ];
  for (const [form, places] of others) {
    const later = withDb().deploy("other", form);
    const earlier = new DataCluster().deploy("other", form).rest().deploy("db", { host: "==n2" });
    for (const sim of [later, earlier]) {
      t.match(sim.where("other"), places, JSON.stringify(form));
      t.strictSame(kept(sim), ["n2/data in use"]);
      t.match(drained(sim.deploy("db").rest()).where("db"), WAITS);
    }
  }
});

t.test("single writers of one volume wait together", async t => {
  const sim = withDb().deploy("worker");
  t.equal(sim.where("worker"), "n2");
  drained(sim);
  for (const name of ["db", "worker"]) t.match(sim.where(name), WAITS);
});

t.test("writers that need separate copies run as in swarm mode", async t => {
  const spread = withDb().deploy("web", { replicas: 3 });
  t.equal(spread.where("web"), "n1 | n2 | n3");
  t.match(warningsOf(spread, "db"), "db starts without the data");
  const pinned = new DataCluster().deploy("a", { host: "==n1" }).rest();
  const second = { id: "b", spec: dataSpec("b", { host: "==n2" }) };
  t.doesNotThrow(() => checkSharedVolumes(pinned.store.view, second));
  t.match(pinned.deploy("b", { host: "==n2" }).where("b"), /^n2/);
  pinned.deploy("a").deploy("b").rest().failAll("app:1");
  t.strictSame([pinned.where("a"), pinned.where("b")], ["n1", "n2"], "each stays with its copy");
  const large = new DataCluster().deploy("a", { cpus: 3 }).deploy("b", { cpus: 3 });
  for (const name of ["a", "b"]) t.match(large.where(name), /^n\d/);
});

t.test("a service whose data is not in one place fails over", async t => {
  const mounting = (mount: object): NamedSpec =>
    withMounts(dataSpec("db"), [{ Type: "volume", Source: "data", Target: "/data", ...mount }]);
  const Options = { type: "none", o: "bind", device: "/mnt/gluster" };
  for (const spec of [
    dataSpec("db", { data: "disposable" }),
    dataSpec("db", { volumes: ["data-{{.Node.Hostname}}"] }),
    dataSpec("db", { volumes: ["data-{{.Task.ID}}"] }),
    dataSpec("db", { cpus: 1, labels: { "swarmd.scale": "1..3", "swarmd.scale.cpu": "70" } }),
    mounting({ VolumeOptions: { DriverConfig: { Name: "local", Options } } }),
  ]) {
    const sim = new DataCluster();
    sim.addService("s1", spec);
    const first = sim.where("db");
    sim.setNode(first, "down", "active");
    t.match(sim.where("db"), new RegExp(`^(?!${first})n\\d`), JSON.stringify(spec));
  }
});

t.test("the sidecar of several replicas does not tie them to one node", async t => {
  const sim = new DataCluster().deploy("web", { volumes: [], replicas: 3 });
  t.equal(sim.deploy("agent", { companionOf: "web" }).where("web"), "n1 | n2 | n3");
  t.strictSame(kept(sim), []);
});
