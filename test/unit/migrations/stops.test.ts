import t from "tap";
import { serviceDto } from "../../../src/api/dto/service.ts";
import { silentLogger as logger } from "../../../src/base/logger.ts";
import { migrateState } from "../../../src/migrations/migrate-state.ts";
import { withImage, withReplicas } from "../../../src/model/service/edit-spec.ts";
import { holdsKeptContainer } from "../../../src/model/service/kept-containers.ts";
import { STOPPED_LABEL } from "../../../src/model/service/options/compose.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { showsStop, started, stopped } from "../../../src/model/service/stopped-spec.ts";
import { asStored } from "../../../src/model/service/stored-stops.ts";
import { patchOf } from "../../../src/model/state/change.ts";
import { type Service, specRowId } from "../../../src/model/state/rows.ts";
import { OWN_VERSION } from "../../../src/model/state/versions.ts";
import { ReplicatedStore } from "../../../src/state/store.ts";
import { never } from "../../support/control-calls.ts";
import { MemoryStore, setVersion } from "../../support/memory-store.ts";
import { oldRows } from "../../support/old-rows.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

/** A stop means the same before, during and after the upgrade from 0.8, which stores it inside the spec. */

const NAMES = ["agent", "db", "dump", "web"];
const RUNS = ["agent app:1", "agent app:1", "agent app:1", "db db:1", "web app:1", "web app:1"];

class Shop extends ProjectCluster {
  /** A project in a cluster that still has a node of 0.8. */
  static async deployed(): Promise<Shop> {
    const shop = new Shop();
    const fields = { clusterVersion: "0.8", lastMigration: 6 } as const;
    setVersion(shop.store, "0.8.0", "n1");
    shop.store.put({ op: "patch", table: "cluster", id: "cluster", fields });
    const Services = [
      { ...projectSpec("agent"), Mode: { Global: {} } },
      projectSpec("db", { image: "db:1", volume: "shop_db" }),
      projectSpec("dump", { isJob: true, labels: { "swarmd.cron": "0 3 * * *" } }),
      projectSpec("web", { replicas: 2, after: "db" }),
    ];
    await shop.up({}, { Services });
    return shop.pass();
  }

  async operate(action: "stop" | "start"): Promise<this> {
    await this.call("stack.operate", { name: "shop", id: this.newId(), action, request: {} });
    return this.pass();
  }

  named(name: string): Service {
    const service = this.store.view.serviceByName(`shop_${name}`);
    if (service === undefined) throw new Error(`no service ${name}`);
    return service;
  }

  stored(name: string): Service {
    return asStored(this.named(name)) as Service;
  }

  /** Changes a spec as a leader of 0.8 does, which knows no other field. */
  editAsOldLeader(name: string, edit: typeof stopped): void {
    const {
      id: serviceId,
      spec: previousSpec,
      specVersion: previousSpecVersion,
    } = this.stored(name);
    const version = { spec: edit(previousSpec), specVersion: previousSpecVersion + 1 };
    const id = specRowId(serviceId, version.specVersion);
    this.store.putAsStored(
      patchOf("services", this.named(name), { ...version, previousSpec, previousSpecVersion }),
      { op: "create", table: "serviceSpecs", row: { id, serviceId, ...version } },
    );
  }

  riseVersion(): void {
    setVersion(this.store, OWN_VERSION);
    this.settle();
  }

  migrate(): Promise<void> {
    return migrateState({ store: this.store, logger }, never);
  }

  /** For each service: where its stored row says that it is stopped. */
  forms(): readonly string[] {
    return NAMES.map(name => {
      const { spec, isStopped } = this.stored(name);
      return [showsStop(spec) ? "spec" : [], isStopped ? "field" : []].flat().join();
    });
  }

  /** The ids of the tasks that have the kept containers. */
  holders(): readonly string[] {
    const { view } = this.store;
    return [...view.table("tasks").all()]
      .filter(task => holdsKeptContainer(view, task))
      .map(({ id }) => id);
  }

  adopted(): readonly string[] {
    const tasks = [...this.store.view.table("tasks").all()];
    return tasks
      .filter(({ status }) => status.state === "running")
      .flatMap(task => task.adopts?.containerId ?? [])
      .sort();
  }

  /** The specs that Docker's API shows. */
  shown(): readonly object[] {
    return NAMES.map(name => {
      const service = { ...this.named(name), version: 0, updatedAtMs: 0 };
      return serviceDto({ service, status: null });
    });
  }
}

const inAll = (form: string): readonly string[] => NAMES.map(() => form);

t.test("a stop is stored in the spec until the version has risen, and then migrated", async t => {
  const shop = await Shop.deployed();
  const holders = (await shop.operate("stop")).holders();
  t.equal(holders.length, RUNS.length);
  const [shown, tasks] = [shop.shown(), [...shop.store.view.table("tasks").all()]];
  const expectStopped = (form: string, when: string): void => {
    shop.changeLeader();
    t.strictSame([shop.pass().runs(), shop.forms()], [[], inAll(form)], when);
    t.strictSame(shop.shown(), shown, `${when}: the API shows the same`);
    t.strictSame([...shop.store.view.table("tasks").all()], tasks, `${when}: no task has changed`);
  };
  await shop.migrate();
  expectStopped("spec", "with a manager of 0.8");
  shop.riseVersion();
  expectStopped("spec", "before the migration");
  await shop.migrate();
  expectStopped("field", "after the migration");
  t.equal(readService(shop.stored("web").spec).replicas, 2);

  t.strictSame((await shop.operate("start")).runs(), RUNS);
  t.strictSame(shop.adopted(), holders, "each replica has its container again");
  t.strictSame([shop.forms(), shop.named("dump").schedule?.suspended], [inAll(""), false]);
});

t.test("leaders of both releases undo each other's stops", async t => {
  const shop = await Shop.deployed();
  const servers = ["agent", "db", "web"];
  for (const name of servers) shop.editAsOldLeader(name, stopped);
  shop.changeLeader();
  t.strictSame(shop.pass().runs(), []);
  const holders = shop.holders();
  t.strictSame((await shop.operate("start")).runs(), RUNS);
  t.strictSame(shop.adopted(), holders);
  const { previousSpec, ...row } = shop.stored("web");
  t.ok(showsStop(previousSpec ?? {}), "a leader of 0.8 would roll back to the stop");
  t.notOk("isStopped" in row || "wasStopped" in row, "it could leave no field outdated");

  t.strictSame((await shop.operate("stop")).runs(), []);
  for (const name of servers) shop.editAsOldLeader(name, started);
  shop.changeLeader();
  t.strictSame(shop.pass().runs(), RUNS);
});

t.test("a row that is not migrated yet keeps its stop through every patch", async t => {
  for (const hasRisen of [false, true]) {
    const shop = await (await Shop.deployed()).operate("stop");
    if (hasRisen) shop.riseVersion();
    const { spec } = shop.named("db");
    shop.store.put(patchOf("services", shop.named("db"), { hadHost: true }));
    t.equal(shop.forms()[1], "spec");
    t.equal(shop.named("db").spec, spec, "planners see no new spec");
    shop.store.put(patchOf("services", shop.named("db"), { spec: withImage(spec, "db:2") }));
    t.strictSame([shop.pass().runs(), shop.forms()[1]], [[], hasRisen ? "field" : "spec"]);
  }
});

t.test("a snapshot has the stored form, which a manager of 0.8 can read", async t => {
  const shop = await (await Shop.deployed()).operate("stop");
  const follower = new MemoryStore();
  await Promise.all([follower.restore(shop.store), elapse(shop.clock, 10)]);
  const web = follower.view.serviceByName("shop_web");
  t.strictSame(web && [web, asStored(web)], [shop.named("web"), shop.stored("web")]);
  t.equal(follower.digest(), shop.store.digest());
});

t.test("the leader proposes the form that the cluster's version allows", async t => {
  const store = new ReplicatedStore({}, { clock: new VirtualClock(), logger });
  let [index, entry] = [0, ""];
  store.attach({
    propose: async data => {
      entry = new TextDecoder().decode(data);
      return store.apply({ index: ++index, data });
    },
  });
  await store.submit(oldRows(), never);
  const fields = { isStopped: true };
  await store.submit([{ op: "patch", table: "services", id: "auto", fields }], never);
  t.strictSame([entry.includes(STOPPED_LABEL), entry.includes("isStopped")], [true, false]);
  t.equal(store.view.serviceByName("auto")?.isStopped, true);
});

t.test("a service that runs despite the label is not stopped by the upgrade", async t => {
  const shop = await Shop.deployed();
  const Labels = (name: string) => ({ ...shop.named(name).spec.Labels, [STOPPED_LABEL]: "3" });
  shop.editAsOldLeader("agent", spec => ({ ...spec, Labels: Labels("agent") }));
  shop.editAsOldLeader("web", spec => withReplicas(stopped(spec), 2));
  const before = shop.started.length;
  shop.pass().riseVersion();
  await shop.migrate();
  t.strictSame([shop.pass().runs(), shop.started.length], [RUNS, before]);
});
