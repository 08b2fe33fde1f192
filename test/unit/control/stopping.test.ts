import t from "tap";
import { reportOf } from "../../../src/control/core/services/report.ts";
import { serviceProblems } from "../../../src/features/status/core/problems/services.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import {
  authOf,
  recreated,
  withLabel,
  withReplicas,
} from "../../../src/model/service/edit-spec.ts";
import { PULLED_LABEL } from "../../../src/model/service/options/compose.ts";
import { RUN_LABEL } from "../../../src/model/service/options/one-off.ts";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { apiSpecOf, showsStop, started, stopped } from "../../../src/model/service/stopped-spec.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

const shop = (version: string) => ({
  db: { image: "db:1" },
  web: { image: `web:${version}`, after: "db" },
  worker: { image: `worker:${version}` },
});

async function deployed(...versions: string[]): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  for (const version of versions) {
    await cluster.up(shop(version));
    cluster.pass();
  }
  return cluster;
}

function serviceOf(cluster: ProjectCluster, name: string) {
  const service = cluster.store.view.serviceByName(`shop_${name}`);
  if (service === undefined) throw new Error(`no service ${name}`);
  return service;
}

async function edit(cluster: ProjectCluster, name: string, change: (spec: NamedSpec) => NamedSpec) {
  const service = serviceOf(cluster, name);
  const { id: ref, version } = service;
  const rest = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
  await cluster.call("service.update", { ref, version, spec: change(apiSpecOf(service)), ...rest });
}

t.test("a service starts as it was before it stopped", async t => {
  const three = withReplicas(projectSpec("web"), 3);
  for (const spec of [three, { ...three, Mode: { Global: {} } }]) {
    t.ok(showsStop(stopped(spec)));
    t.ok(sameService(started(stopped(stopped(spec))), spec));
  }
  const scaled = withReplicas(stopped(three), 2);
  t.notOk(showsStop(scaled), "unless somebody has scaled it");
  t.ok(sameService(started(scaled), withReplicas(three, 2)));
});

t.test("restart, stop and pull use up no release, and a rollback does not undo them", async t => {
  const cluster = await deployed("1", "2");
  cluster.restart("db");
  await edit(cluster, "worker", stopped);
  await edit(cluster, "web", spec => withLabel(spec, PULLED_LABEL, "web:2@sha256:1"));
  t.equal((await cluster.pass().history()).length, 2);
  const before = cluster.started.length;
  t.match(await cluster.rollBack(), { release: 3, returnsTo: 1 });
  t.strictSame(cluster.pass().started.slice(before), ["web:1"]);
  t.match((await cluster.history()).slice(2), { length: 1, 0: /^3 rollback, deployed/ });
  await edit(cluster, "worker", started);
  t.strictSame(cluster.pass().runs(), ["db db:1", "web web:1", "worker worker:1"]);
  t.equal((await cluster.history()).length, 3);
});

t.test("a stopped project is not a problem, and up starts it in order", async t => {
  const cluster = await deployed("1");
  for (const name of ["web", "worker", "db"]) await edit(cluster, name, stopped);
  cluster.pass(200).changeLeader();
  t.strictSame(cluster.pass().runs(), []);
  t.strictSame(serviceProblems(cluster.store.view, cluster.clock.nowMs()), []);
  t.strictSame((await cluster.up(shop("1"))).changes, ["db: start", "web: start", "worker: start"]);
  t.equal(cluster.pass().started.at(-1), "web:1");
  t.equal(cluster.runs().length, 3);
  t.equal((await cluster.history()).length, 1);
});

t.test(
  "a failed release returns the services that it has started, and starts no other",
  async t => {
    const cluster = await deployed("1");
    for (const name of ["web", "worker"]) await edit(cluster, name, stopped);
    await cluster.pass().up({ web: shop("bad").web });
    t.strictSame(cluster.pass(60).runs(), ["db db:1", "web web:1"]);
  },
);

t.test("a run without credentials gets those of the service with its image", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { image: "web:1" } }, { RegistryAuth: { shop_web: "secret" } });
  const labels = { [RUN_LABEL]: "started" };
  await cluster.up({ same: { image: "web:1", isJob: true, labels } });
  await cluster.up({ other: { image: "other:1", isJob: true, labels } });
  t.strictSame(
    ["same", "other"].map(name => authOf(serviceOf(cluster, name).spec)),
    ["secret", ""],
  );
});

t.test("a stop does not prove a release", async t => {
  const cluster = await deployed("1");
  await cluster.up({ worker: shop("bad").worker });
  await edit(cluster, "worker", stopped);
  t.match((await cluster.pass().history()).at(-1), /^2 compose up, replaced/);
});

t.test("global services and schedules stop too", async t => {
  const cluster = new ProjectCluster();
  const Services = [
    { ...projectSpec("agent"), Mode: { Global: {} } },
    projectSpec("dump", { isJob: true, labels: { "swarmd.cron": "0 3 * * *" } }),
  ];
  await cluster.up({}, { Services });
  const state = () => [
    cluster.pass().runs().length,
    serviceOf(cluster, "dump").schedule?.suspended,
  ];
  t.strictSame(state(), [3, false]);
  for (const name of ["agent", "dump"]) await edit(cluster, name, stopped);
  t.strictSame(state(), [0, true]);
  t.strictSame(serviceProblems(cluster.pass(200).store.view, cluster.clock.nowMs()), []);
  await cluster.up({}, { Services });
  t.strictSame(state(), [3, false]);
});

t.test("a stopped service runs until its stopped dependents have ended", async t => {
  const cluster = await deployed("1");
  cluster.busy.add("web:1");
  for (const name of ["web", "worker", "db"]) await edit(cluster, name, stopped);
  t.strictSame(cluster.pass().runs(), ["db db:1", "web web:1"]);
  cluster.changeLeader();
  t.strictSame(cluster.pass().runs(), ["db db:1", "web web:1"]);
  cluster.busy.clear();
  t.strictSame(cluster.pass(3).runs(), []);
});

t.test("a dependent that keeps running does not delay a stop", async t => {
  const cluster = await deployed("1");
  await edit(cluster, "db", stopped);
  t.strictSame(cluster.pass(3).runs(), ["web web:1", "worker worker:1"]);
});

t.test("only a new version or other data gets a monitor period", async t => {
  const cluster = await deployed("1");
  const conditionAfter = async (...changes: ((spec: NamedSpec) => NamedSpec)[]) => {
    for (const change of changes) {
      await edit(cluster, "worker", change);
      cluster.pass(4);
    }
    const { view } = cluster.store;
    const { condition, isProven } = reportOf(
      view,
      serviceOf(cluster, "worker"),
      cluster.clock.nowMs(),
    );
    cluster.pass();
    return isProven ? "proven" : condition;
  };
  cluster.restart("worker").pass(4);
  t.equal(await conditionAfter(), "proven");
  t.equal(await conditionAfter(stopped, started), "proven");
  t.equal(await conditionAfter(spec => withReplicas(spec, 2)), "proven");
  const restore = (spec: NamedSpec) => {
    const row = {
      id: "v",
      name: "shop_data",
      nodeId: "n",
      serviceName: "shop_db",
      slot: 1,
      releasedTask: null,
    };
    cluster.store.put({ op: "create", table: "volumes", row });
    return started(spec);
  };
  t.equal(await conditionAfter(stopped, restore), "monitoring");
  t.equal(await conditionAfter(recreated), "starting");
});

t.test("an up after down is watched only if it changes something", async t => {
  for (const [version, condition] of [
    ["1", "working"],
    ["2", "monitoring"],
  ] as const) {
    const cluster = await deployed("1");
    await cluster.call("stack.down", { name: "shop", request: {} });
    await cluster.pass().up(shop(version));
    const { view } = cluster.pass(4).store;
    t.match(reportOf(view, serviceOf(cluster, "db"), cluster.clock.nowMs()), { condition });
  }
});

t.test("a restart changes no spec, and each replica starts once in its container", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { replicas: 3 } });
  const { id, spec } = serviceOf(cluster.pass(), "web");
  const wanted = () =>
    cluster.store.view
      .tasksOfService(id)
      .filter(({ desiredState }) => desiredState === "running")
      .toSorted((a, b) => a.slot - b.slot);
  const containers = wanted().map(({ status }) => status.containerId);
  cluster.restart("web").pass(2).changeLeader();
  t.equal(cluster.pass(120).started.length, 6);
  t.strictSame(serviceOf(cluster, "web").spec, spec);
  t.strictSame(
    wanted().map(({ adopts }) => adopts?.containerId),
    containers,
  );
  await edit(cluster, "web", same => same);
  t.equal(cluster.pass().started.length, 6, "a client that sends the spec back changes nothing");
  await edit(cluster, "web", same => ({
    ...same,
    TaskTemplate: { ...same.TaskTemplate, ForceUpdate: 1_000_000 },
  }));
  t.equal(cluster.pass(120).started.length, 9);
  t.ok(
    wanted().every(({ adopts }) => adopts),
    "the restart of an earlier release keeps them too",
  );
});

t.test("a restart that fails leaves the other replicas running", async t => {
  for (const FailureAction of ["pause", "rollback"] as const) {
    const cluster = new ProjectCluster();
    const web = { ...projectSpec("web", { replicas: 3 }), UpdateConfig: { FailureAction } };
    await cluster.up({}, { Services: [web] });
    const before = cluster.pass().running(serviceOf(cluster, "web").id);
    cluster.missing.add("app:1");
    const after = cluster.restart("web").pass(300).running(serviceOf(cluster, "web").id);
    t.equal(after.filter(({ id }) => before.some(old => old.id === id)).length, 2, FailureAction);
  }
});
