import t from "tap";
import { NO_IDS } from "../../../../src/base/ids.ts";
import { releaseProgressOf } from "../../../../src/features/releases/core/progress.ts";
import { mayUseImage } from "../../../../src/model/access/projects.ts";
import type { ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import { NO_SPEC } from "../../../../src/model/api/service-spec.ts";
import { authOf } from "../../../../src/model/service/edit-spec.ts";
import { asOneOff } from "../../../../src/model/service/one-off.ts";
import { FILES_LABEL, filesOf } from "../../../../src/model/service/options/project-files.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { findUsersSecret } from "../../../../src/model/service/site-users.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { servicePlanner } from "../../../../src/orchestrator/core/service-planner.ts";
import { SCHEDULER_KEY, Scheduler } from "../../../../src/scheduler/core/scheduler.ts";
import { never, refused } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { aNetwork, aStatus } from "../../../support/rows.ts";

type Services = Record<string, ServiceForm>;

const CI = { name: "ci", rights: [{ role: "deploy", project: "shop" }] } as const;
const writer = (image: string, volume = "shop_data"): ServiceForm => ({ image, volume });

async function deployed(services: Services): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up(services);
  for (const { nodeId, name } of cluster.pass(10).store.view.table("volumes").unordered()) {
    cluster.volumes.set(nodeId, new Map(cluster.volumes.get(nodeId)).set(name, 1));
  }
  return cluster;
}

async function addIngress(cluster: ProjectCluster): Promise<void> {
  const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
  await cluster.call("network.create", { id: cluster.newId(), spec });
}

async function rotateToken(cluster: ProjectCluster, content: string): Promise<string> {
  const spec = { Name: "token", Data: btoa(content) };
  const args = { id: cluster.newId(), table: "secrets", spec, rolls: true } as const;
  return (await cluster.call("object.revise", args)).id;
}

function labelsOf({ store }: ProjectCluster, name: string) {
  return store.view.serviceByName(`shop_${name}`)?.spec.Labels;
}

t.test("a renamed service starts after the old one has ended, also in a rollback", async t => {
  const cluster = await deployed({ db: writer("db:1") });
  cluster.busy.add("db:1").add("db:2");
  await cluster.up({ postgres: writer("db:2") }, { Remove: ["shop_db"] });
  t.strictSame(cluster.pass(10).runs(), ["db db:1"]);
  const { view } = cluster.store;
  t.match(
    view.tasksOfService(view.serviceByName("shop_postgres")?.id ?? ""),
    exactly([
      { status: { err: "waits for the end of shop_db, which still uses volume shop_data" } },
    ]),
  );
  cluster.changeLeader();
  t.strictSame(cluster.pass(2).runs(), ["db db:1"]);
  cluster.busy.delete("db:1");
  t.strictSame(cluster.pass(10).runs(), ["postgres db:2"]);
  await cluster.rollBack();
  t.strictSame(cluster.pass(10).runs(), ["postgres db:2"]);
  cluster.busy.clear();
  t.strictSame(cluster.pass(10).runs(), ["db db:1"]);
});

t.test("a rollback brings back code, and neither external secrets nor tokens", async t => {
  const cluster = new ProjectCluster();
  const rotate = (content: string) => rotateToken(cluster, content);
  const up = (image: string, auth: string) =>
    cluster.up({ web: { image, secret: "token" } }, { RegistryAuth: { shop_web: auth } });
  const present = (): readonly unknown[] => {
    const { spec = {} } = cluster.pass(40).store.view.serviceByName("shop_web") ?? {};
    return [readService(spec).image, readService(spec).secrets[0]?.SecretID, authOf(spec)];
  };
  await rotate("leaked");
  await up("a.test/web:1", "first");
  cluster.pass(15);
  await up("a.test/web:2", "second");
  cluster.pass(15);
  const fresh = await rotate("fresh");
  await cluster.pass(15).rollBack();
  t.strictSame(present(), ["a.test/web:1", fresh, "second"]);

  cluster.busy.add("a.test/web:bad");
  await up("a.test/web:bad", "third");
  const newest = await rotate("newest");
  cluster.busy.clear();
  await cluster.pass(15).rollBack(1);
  t.strictSame(present(), ["a.test/web:1", newest, "third"]);
  await up("a.test/web:bad", "fourth");
  t.strictSame(present(), ["a.test/web:1", newest, "fourth"], "nor does an automatic one");
  await up("b.test/web:bad", "other");
  t.strictSame(
    present(),
    ["a.test/web:1", newest, "third"],
    "no registry gets the token of another",
  );
});

t.test("the rollback of one service keeps the newest token too", async t => {
  const cluster = new ProjectCluster();
  for (const version of ["1", "2"]) {
    await cluster.up({ web: { image: `web:${version}` } }, { RegistryAuth: { shop_web: version } });
    cluster.pass(15);
  }
  const web = () => cluster.store.view.serviceByName("shop_web");
  const { id: ref = "", version = 0, spec = {} } = web() ?? {};
  const rest = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "previous" };
  await cluster.call("service.update", { ref, version, spec, ...rest });
  t.strictSame([readService(web()?.spec).image, authOf(web()?.spec ?? NO_SPEC)], ["web:1", "2"]);
});

t.test("a rollback stops a task only when it has the image, and never runs two", async t => {
  const cluster = await deployed({ db: writer("db:1"), web: { image: "web:1" } });
  await cluster.up({ db: writer("db:2"), web: { image: "web:2" } });
  cluster.pass(15).missing.add("web:1");
  await t.rejects(
    cluster.rollBack(),
    /nothing was changed, because node \w+ lacks the image web:1/,
  );
  cluster.missing.clear();
  await cluster.rollBack();
  // A prune comes between.
  cluster.missing.add("db:1").add("web:1");
  const seen = new Set<string>();
  const look = (): void => void seen.add(cluster.runs().join());
  cluster.pass(40, look);
  t.strictSame([...seen], ["db db:2,web web:2"]);
  t.equal(cluster.store.view.serviceByName("shop_db")?.updateStatus?.state, "rollback_paused");
  cluster.missing.clear();
  cluster.busy.add("db:2").add("web:2");
  cluster.pass(70, look);
  t.strictSame([...seen], ["db db:2,web web:2"], "the old tasks take long to stop");
  cluster.busy.clear();
  t.strictSame(cluster.pass(5).runs(), ["db db:1", "web web:1"]);
});

t.test("a volume passes between services that stay, and back", async t => {
  const cluster = await deployed({ a: writer("a:1"), b: { image: "b:1" } });
  cluster.busy.add("a:1").add("b:2");
  await cluster.up({ a: { image: "a:2" }, b: writer("b:2") });
  t.strictSame(cluster.pass(10).runs(), ["a a:1"]);
  cluster.busy.delete("a:1");
  t.strictSame(cluster.pass(10).runs(), ["a a:2", "b b:2"]);
  await cluster.rollBack();
  t.strictSame(
    cluster.pass(10).runs(),
    ["b b:2"],
    "the earlier run of a does not count as sharing",
  );
  cluster.busy.clear();
  t.strictSame(cluster.pass(10).runs(), ["a a:1", "b b:1"]);
});

t.test("two services exchange their volumes", async t => {
  const cluster = await deployed({ a: writer("a:1", "shop_x"), b: writer("b:1", "shop_y") });
  await cluster.up({ a: writer("a:2", "shop_y"), b: writer("b:2", "shop_x") });
  t.strictSame(cluster.pass(10).runs(), ["a a:2", "b b:2"]);
});

t.test("a service that has shared the volume does not wait", async t => {
  const cluster = await deployed({ web: writer("web:1"), worker: writer("worker:1") });
  cluster.busy.add("worker:1");
  await cluster.up({ web: writer("web:2") }, { Remove: ["shop_worker"] });
  t.strictSame(cluster.pass(10).runs(), ["web web:2", "worker worker:1"]);
});

t.test("a handover in which each would wait for the other is refused", async t => {
  const cluster = await deployed({ app: writer("app:1") });
  const split = { store: writer("store:1"), app: { image: "app:2", after: "store" } };
  t.match(
    await refused(cluster.up(split)),
    /gives volume shop_data to shop_store and starts after/,
  );
});

t.test("a handover is refused if the wait leads through other services", async t => {
  const shop = (version: number, first: string, second: string): Services => ({
    db: writer(`db:${version}`, first),
    worker: { ...writer(`worker:${version}`, first), after: "db" },
    job: { ...writer(`job:${version}`, second), isJob: true },
    web: { ...writer(`web:${version}`, second), after: "job:completed" },
  });
  const cluster = await deployed(shop(1, "shop_a", "shop_b"));
  t.match(
    await refused(cluster.up(shop(2, "shop_b", "shop_a"))),
    /shop_web: it gives volume shop_b to shop_db and starts after a service that waits for it/,
  );
  const advised = shop(2, "shop_b", "shop_a");
  await cluster.up({ ...advised, web: { ...advised["web"], after: "" } });
  t.strictSame(cluster.pass(30).runs(), ["db db:2", "web web:2", "worker worker:2"]);
});

t.test("a handover is refused if an earlier deployment has left the giver waiting", async t => {
  const cluster = await deployed({ app: writer("app:1"), store: { image: "store:1" } });
  cluster.busy.add("store:1");
  const app = { image: "app:2", after: "store" };
  await cluster.up({ app, store: { image: "store:2" } });
  t.strictSame(cluster.pass(5).runs(), ["app app:1", "store store:1"]);
  t.match(await refused(cluster.up({ app, store: writer("store:2") })), /each would wait/);
});

t.test("a service that had the volume two releases ago has not shared it", async t => {
  const cluster = await deployed({ db: writer("db:1"), app: { image: "app:1" } });
  await cluster.up({ db: { image: "db:1", replicas: 0 }, app: writer("app:2") });
  const back = { db: writer("db:1"), app: { image: "app:3", after: "db" } };
  t.match(await refused(cluster.pass(20).up(back)), /each would wait/);
});

t.test("a completed job can give its volume to its dependency", async t => {
  const job = { isJob: true, after: "db" } as const;
  const cluster = await deployed({ db: { image: "db:1" }, job: { ...job, ...writer("job:1") } });
  await cluster.up({ db: writer("db:2"), job: { ...job, image: "job:2" } });
  t.strictSame(cluster.pass(20).runs(), ["db db:2"]);
});

/** Deploys `next` with a migration that does not end, and crashes the old tasks of these images once. */
async function crashDuringMigration(first: Services, next: Services, images: readonly string[]) {
  const cluster = await deployed({ ...first, job: { image: "job:1", isJob: true } });
  cluster.busy.add("job:2");
  await cluster.up({ ...next, job: { image: "job:2", isJob: true } });
  cluster.pass(10);
  for (const image of images) cluster.crashing.add(image);
  cluster.pass(1).crashing.clear();
  return cluster;
}

t.test("a former writer that crashes is not restarted beside the next one", async t => {
  const after = "job:completed";
  const cluster = await crashDuringMigration(
    { old: { ...writer("old:1"), after } },
    { old: { image: "old:2", after }, next: writer("next:1") },
    ["old:1"],
  );
  const seen = new Set<string>();
  cluster.pass(20, () => seen.add(cluster.runs().join()));
  t.strictSame([...seen], ["job job:2", "job job:2,old old:1"]);
  cluster.busy.clear();
  t.strictSame(cluster.pass(20).runs(), ["next next:1", "old old:2"]);
});

t.test("a service that has shared the volume does not wait for one that cannot start", async t => {
  const web = { image: "web:2", after: "job:completed" };
  const job = (image: string) => ({ image, isJob: true }) as const;
  const cluster = await deployed({
    job: job("job:1"),
    web: { ...web, ...writer("web:1") },
    worker: writer("worker:1"),
  });
  cluster.crashing.add("web:1");
  cluster.missing.add("web:1");
  cluster.busy.add("job:2");
  await cluster.pass(400).up({ job: job("job:2"), web, worker: writer("worker:2") });
  t.strictSame(cluster.pass(20).runs(), ["job job:2", "worker worker:2"]);
});

t.test("a service waits although it has shared the volume before its last release", async t => {
  const cluster = await deployed({ a: writer("a:1"), b: writer("b:1") });
  await cluster.up({ a: writer("a:1"), b: { image: "b:2" } });
  cluster.pass(20).busy.add("a:1");
  await cluster.up({ a: { image: "a:3" }, b: writer("b:3") });
  t.strictSame(cluster.pass(10).runs(), ["a a:1"]);
});

t.test("a former writer counts before it has a node", async t => {
  const cluster = new ProjectCluster();
  const job = (image: string) => ({ image, isJob: true, node: "n2" }) as const;
  const after = "job:completed";
  cluster.setNode("n1", "ready", "pause");
  await cluster.up({ job: job("job:1"), old: { ...writer("old:1"), node: "n1", after } });
  cluster.pass(10).busy.add("job:2");
  const next = { ...writer("next:1"), node: "n1" };
  await cluster.up({ job: job("job:2"), old: { image: "old:2", node: "n1", after }, next });
  cluster.pass(5).setNode("n1", "ready", "active");
  t.strictSame(cluster.pass(10).runs(), ["job job:2", "old old:1"]);
  cluster.busy.clear();
  t.strictSame(cluster.pass(20).runs(), ["next next:1", "old old:2"]);
});

t.test("a handover that is under way cannot get the dependency later", async t => {
  const job = (image: string) => ({ image, isJob: true }) as const;
  const old = { image: "old:2", after: "job:completed" };
  const cluster = await deployed({ job: job("job:1"), old: { ...old, ...writer("old:1") } });
  cluster.busy.add("job:2");
  const shop = { job: job("job:2"), old, next: writer("next:1") };
  await cluster.up(shop);
  const both = { ...shop, old: { ...old, after: "job:completed,next" } };
  t.match(await refused(cluster.pass(10).up(both)), /each would wait/);
});

t.test("no deployment or rollback interrupts a job, unless it is told to", async t => {
  const shop = (version: number, db = 1): Services => ({
    db: { image: `db:${db}` },
    migrate: { image: `migrate:${version}`, isJob: true },
  });
  const cluster = await deployed(shop(1));
  cluster.busy.add("migrate:2");
  await cluster.up(shop(2));
  const { index } = cluster.pass(5).store.view;
  const more = { Secrets: [{ Name: "shop_k", Data: "YQ==" }] };
  for (const change of [
    () => cluster.up(shop(3), more),
    () => cluster.up(shop(2, 2)),
    () => cluster.rollBack(),
  ]) {
    t.match(await refused(change()), /job shop_migrate is still running/);
  }
  t.match(await cluster.up(shop(3), { isPlan: true }), { release: 3 });
  t.match(await cluster.up(shop(2)), { release: 0 });
  t.equal(cluster.store.view.index, index, "nothing was written");
  const status = await cluster.call("stack.status", { name: "shop", release: 0, withSpecs: false });
  t.strictSame(status.runningJobs, ["shop_migrate"]);
  const args = { name: "shop", id: cluster.newId(), to: 1, isPlan: false, interruptsJobs: true };
  t.match(await cluster.call("stack.rollback", args), { release: 3 });
});

t.test("a service that is left out does not bring back the old files of a volume", async t => {
  const cluster = new ProjectCluster();
  const withFiles = (digit: string, name: string, form: ServiceForm = {}): ServiceSpec => {
    const spec = projectSpec(name, writer("app:1"));
    const Labels = { [FILES_LABEL]: `shop_files/a:swarmd-files@sha384:${digit.repeat(96)}` };
    const Mounts = readService(spec).mounts.map(one => ({ ...one, VolumeOptions: { Labels } }));
    const ContainerSpec = { Image: "app:1", Mounts };
    const { TaskTemplate, Mode = {} } = projectSpec(name, form);
    return { ...spec, Mode, TaskTemplate: { ...TaskTemplate, ContainerSpec } };
  };
  const versionOf = (name: string): string | undefined => {
    const [mount = {}] = readService(cluster.store.view.serviceByName(`shop_${name}`)?.spec).mounts;
    return filesOf(mount)?.at(-1);
  };
  const seed = withFiles("1", "seed", { isJob: true });
  await cluster.up({}, { Services: [withFiles("1", "web"), withFiles("1", "worker"), seed] });
  await cluster.pass(10).up({}, { Services: [withFiles("2", "web")] });
  t.strictSame(
    ["web", "worker", "seed"].map(versionOf),
    ["2", "2", "1"],
    "a job does not run again",
  );
  await cluster.pass(10).up({}, { Services: [asOneOff(withFiles("3", "web-run"), false)] });
  t.equal(versionOf("web"), "2", "a one-off task has its own files");
});

t.test("a name that a project's key writes never means an object of others", async t => {
  const labels = {
    "swarmd.host.users": "blog_later",
    "swarmd.host": "shop.example.com",
    "swarmd.apart": "web, blog_db:soft",
  };
  const cluster = await deployed({ old: { labels: { "swarmd.apart": "blog_db" } } });
  const project = { web: { labels } };
  const edge = { authority: "", authorityRootPem: "", email: "", constraints: [], thumbprint: "" };
  const account = { accountKeyPem: "", accountUrl: "" };
  cluster.store.put({ op: "create", table: "edge", row: { id: EDGE_ID, ...edge, ...account } });
  await addIngress(cluster);
  cluster.person = CI;
  await cluster.up({ old: { image: "app:2", labels: { "swarmd.apart": "blog_db" } }, ...project });
  t.match(labelsOf(cluster, "web"), { "swarmd.apart": "shop_web, shop_blog_db:soft" });
  t.equal(labelsOf(cluster, "old")?.["swarmd.apart"], "blog_db", "what an admin wrote stays");
  t.match(await cluster.pass(10).up(project), { release: 0 });
  cluster.person = null;
  t.match(await cluster.up(project), { release: 0 }, "an admin has the same result");
  await cluster.up({}, { Secrets: [{ Name: "blog_later", Data: "YQ==" }] });
  const { view } = cluster.store;
  const stored = view.serviceByName("shop_web")?.spec ?? NO_SPEC;
  t.ok(findUsersSecret(view, stored, "blog_later"), "the name as it was sent would find it");
  t.notOk(findUsersSecret(view, stored, stored.Labels?.["swarmd.host.users"] ?? "blog_later"));
});

t.test("builds and files belong to their project, also if it has no key", async t => {
  const digest = `@sha384:${"a".repeat(96)}`;
  for (const tag of ["swarmd-build", `swarmd-files${digest}`, "swarmd-build.swarmd-aaaaaaaaaaaa"]) {
    t.strictSame(
      [mayUseImage(CI, `blog_web:${tag}`), mayUseImage(CI, `shop_web:${tag}`)],
      [false, true],
    );
  }
  t.ok(mayUseImage(CI, `busybox:latest${digest}`));
});

t.test("the plan notes data without a bucket, and a proxy that may miss the services", async t => {
  const cluster = new ProjectCluster();
  cluster.store.put({ op: "create", table: "networks", row: aNetwork({ id: "proxy" }) });
  const joined = (name: string, form: ServiceForm) => {
    const spec = projectSpec(name, form);
    return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks: [{ Target: "proxy" }] } };
  };
  const proxy = {
    ...joined("proxy", { bind: "/var/run/docker.sock" }),
    Name: "traefik",
    Labels: {},
  };
  const create = { id: cluster.newId(), spec: proxy, fallbackName: "", registryAuth: "" };
  await cluster.call("service.create", create);
  const { warnings } = await cluster.up(
    {},
    { Services: [joined("db", writer("db:1"))], isPlan: true },
  );
  t.match(
    warnings,
    exactly([/no backup.*swarmd bucket set/, /network proxy reads Docker's socket/]),
  );
  t.strictSame((await cluster.up({ web: {} }, { isPlan: true })).warnings, []);
});

t.test("a rollback that needs the place of a task is refused without its image", async t => {
  const cluster = new ProjectCluster();
  const Ports = [{ PublishedPort: 80, TargetPort: 80, PublishMode: "host" } as const];
  for (const image of ["web:1", "web:2"]) {
    const spec = {
      ...projectSpec("web", { image }),
      Mode: { Global: {} },
      EndpointSpec: { Ports },
    };
    await cluster.up({}, { Services: [spec] });
    cluster.pass(30);
  }
  cluster.missing.add("web:1");
  const refusal = /lacks the image web:1 of shop_web: not found/;
  t.match(await refused(cluster.rollBack()), refusal);
  const { id: ref = "", version = 0, spec } = cluster.store.view.serviceByName("shop_web") ?? {};
  const rest = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "previous" };
  t.match(await refused(cluster.call("service.update", { ref, version, spec, ...rest })), refusal);
  t.strictSame(cluster.pass().runs(), Array(3).fill("web web:2"));
  cluster.missing.clear();
  await cluster.rollBack();
  t.strictSame(cluster.pass().runs(), Array(3).fill("web web:1"));
});

t.test("a job counts from its assignment on, and a drain lets it finish", async t => {
  const cluster = new ProjectCluster();
  cluster.busy.add("app:1");
  await cluster.up({ migrate: { isJob: true } });
  cluster.settle();
  t.match(await refused(cluster.up({ web: {} })), /job shop_migrate is still running/);
  const [task] = cluster.pass(2).store.view.table("tasks").unordered();
  cluster.setNode(task?.nodeId ?? "", "ready", "drain");
  cluster.pass(5).busy.clear();
  t.match(await cluster.pass(5).history(), exactly([/^1 compose up, deployed/]));
});

for (const state of ["assigned", "accepted", "preparing", "ready"] as const) {
  t.test(`a job may have started while its node's last report is ${state}`, async t => {
    const cluster = new ProjectCluster();
    await cluster.up({ migrate: { isJob: true } });
    cluster.settle();
    const { id = "", nodeId = "" } = cluster.store.view.table("tasks").unordered()[0] ?? {};
    cluster.store.put({ op: "taskStatus", id, status: aStatus(state) });
    t.match(await refused(cluster.up({ web: {} })), /job shop_migrate is still running/);
    cluster.setNode(nodeId, "ready", "drain");
    cluster.settle();
    t.equal(cluster.store.view.table("tasks").get(id)?.desiredState, "complete", "after a drain");
    cluster.store.put({ op: "taskStatus", id, status: aStatus(state, { err: "no space" }) });
    t.match(await cluster.up({ web: {} }), { release: 2 }, "but not if it cannot");
  });
}

t.test("a job that gets its node during the commit of a deployment is spared", async t => {
  const cluster = new ProjectCluster();
  const { store } = cluster;
  const nodes = store.view.table("nodes").unordered();
  for (const { id } of nodes) cluster.setNode(id, "ready", "drain");
  await cluster.up({ migrate: { isJob: true } });
  cluster.settle();
  const { id = "" } = store.view.table("tasks").unordered()[0] ?? {};
  const submit = store.submit.bind(store);
  store.submit = (changes, signal) => {
    const fields = { nodeId: nodes[0]?.id ?? "", status: aStatus("assigned") };
    store.put({ op: "patch", table: "tasks", id, fields });
    return submit(changes, signal);
  };
  t.match(await refused(cluster.up({ web: {} })), /job shop_migrate is still running/);
});

/** A job has failed, and its next attempt is due. Returns the leader's plan, which starts it. */
async function planOfRetry(cluster: ProjectCluster) {
  await cluster.up({
    migrate: { isJob: true, image: "app:bad", restart: "on-failure", restartDelayS: 60 },
  });
  cluster.pass(5).clock.advance(60_000);
  const { view } = cluster.store;
  const id = view.serviceByName("shop_migrate")?.id ?? "";
  return servicePlanner.plan(view, id, { nowMs: cluster.clock.nowMs(), ids: NO_IDS }).changes;
}

t.test("a job whose retry starts during the commit of a deployment is spared", async t => {
  const cluster = new ProjectCluster();
  const { store } = cluster;
  const retry = await planOfRetry(cluster);
  t.match(retry, exactly([{ fields: { desiredState: "complete" } }]));
  const submit = store.submit.bind(store);
  store.submit = (changes, signal) => {
    store.put(...retry);
    return submit(changes, signal);
  };
  t.match(await refused(cluster.up({ web: {} })), /job shop_migrate is still running/);
});

t.test("a retry that was planned during the commit of a deployment does not start", async t => {
  const cluster = new ProjectCluster();
  const retry = await planOfRetry(cluster);
  await cluster.up({ migrate: { isJob: true, image: "app:2" } });
  await t.rejects(cluster.store.submit(retry, never), { code: "out_of_sequence" });
  t.strictSame(cluster.pass().started, ["app:bad", "app:2"]);
});

t.test("a deployment guards each task of a global job that waits for its node", async t => {
  const cluster = new ProjectCluster();
  const { store } = cluster;
  const job = { ...projectSpec("migrate", { isJob: true }), Mode: { GlobalJob: {} } };
  await cluster.up({}, { Services: [job] });
  const id = store.view.serviceByName("shop_migrate")?.id ?? "";
  const ids = { newId: () => cluster.newId() };
  store.put(...servicePlanner.plan(store.view, id, { nowMs: 0, ids }).changes);
  const last = store.view.tasksOfService(id).at(2)?.id ?? "";
  const submit = store.submit.bind(store);
  store.submit = (changes, signal) => {
    store.put({ op: "taskStatus", id: last, status: aStatus("assigned") });
    return submit(changes, signal);
  };
  t.match(await refused(cluster.up({ web: {} })), /job shop_migrate is still running/);
});

const ENDS_OF_A_JOB = {
  replaced: (cluster: ProjectCluster) => cluster.up({ migrate: { isJob: true, image: "app:2" } }),
  removed: (cluster: ProjectCluster) => cluster.up({ web: {} }, { Remove: ["shop_migrate"] }),
};

for (const [how, end] of Object.entries(ENDS_OF_A_JOB)) {
  t.test(`a job that is ${how} just before the scheduler's turn gets no node`, async t => {
    const cluster = new ProjectCluster();
    const { view } = cluster.store;
    const nodes = view.table("nodes").unordered();
    for (const { id } of nodes) cluster.setNode(id, "ready", "drain");
    await cluster.up({ migrate: { isJob: true } });
    cluster.settle();
    for (const { id } of nodes) cluster.setNode(id, "ready", "active");
    const scheduled = () => {
      const scheduler = new Scheduler();
      scheduler.reset(view);
      return scheduler.plan(view, SCHEDULER_KEY, { nowMs: 0, ids: NO_IDS }).changes;
    };
    t.match(
      scheduled(),
      exactly([{ fields: { status: { state: "assigned" } } }]),
      "it would get one",
    );
    await end(cluster);
    t.strictSame(scheduled(), []);
  });
}

t.test("a broken release returns although an external secret has changed meanwhile", async t => {
  const cluster = new ProjectCluster();
  await rotateToken(cluster, "old");
  await cluster.up({ web: { secret: "token" } });
  await cluster.pass(10).up({ web: { secret: "token", image: "app:bad" } });
  await rotateToken(cluster, "new");
  t.strictSame(cluster.pass(40).runs(), ["web app:1"]);
});

t.test("a release does not wait for the times of a clock that was ahead", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: {} });
  cluster.pass(2).changeLeader(-3_600_000);
  t.match(await cluster.pass(10).history(), exactly([/^1 compose up, deployed/]));
});

t.test("after a clock is set back, a deadline counts from the start of the watch", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: {} });
  cluster.settle();
  const { view } = cluster.store;
  const service = view.serviceByName("shop_web");
  if (service === undefined) throw new Error("web is deployed");
  const nowMs = cluster.clock.nowMs() - 3_600_000;
  const stateAfter = (watchedForMs?: () => number) =>
    releaseProgressOf(view, service, nowMs, watchedForMs).state;
  t.strictSame([stateAfter(() => 599_000), stateAfter(() => 600_000)], ["waiting", "failed"]);
  t.equal(stateAfter(), "waiting", "without a watch, nobody knows how long it has waited");
});

t.test("a volume is not taken from a service that another user has deployed meanwhile", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ db: writer("db:1") });
  const up = (...Known: string[]) => cluster.pass().up({ postgres: writer("db:1") }, { Known });
  await t.rejects(up("shop_postgres"), /beside shop_db, which is not in the file/);
  t.match(await up("shop_postgres", "shop_db"), { release: 2 });
});

t.test("a stop-first service runs until its host has the new image", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ db: writer("db:1") });
  cluster.pass().missing.add("db:2");
  await cluster.up({ db: writer("db:2") });
  t.strictSame(cluster.pass(60).started, ["db:1"], "a missing image stops nothing");
  await cluster.up({ db: writer("db:3") });
  const seen = new Set<string>();
  cluster.pass(30, () => seen.add(cluster.runs().join()));
  t.strictSame([...seen], ["db db:1", "", "db db:3"], "the two never run together");
});

t.test("a stop-first service without data keeps its host in a release", async t => {
  const cluster = new ProjectCluster();
  for (const image of ["app:1", "app:2"]) await cluster.pass().up({ worker: { image } });
  const tasks = cluster.pass().store.view.table("tasks").unordered();
  t.strictSame([tasks.length, new Set(tasks.map(({ nodeId }) => nodeId)).size], [2, 1]);
});

t.test("two services can exchange their ports on a host", async t => {
  const cluster = new ProjectCluster();
  for (const [image, ports] of [
    ["app:1", [81, 82]],
    ["app:2", [82, 81]],
  ] as const) {
    const Services = ports.map((PublishedPort, i) => ({
      ...projectSpec(`web${i}`, { image, volume: "shop_data" }),
      EndpointSpec: { Ports: [{ PublishedPort, TargetPort: 80, PublishMode: "host" as const }] },
    }));
    await cluster.pass().up({}, { Services });
  }
  t.strictSame(cluster.pass().runs(), ["web0 app:2", "web1 app:2"]);
});

t.test("the plan says which services fail over to different moments", async t => {
  const labels = { "swarmd.data": "standby" };
  const advice = async (volume: string): Promise<string> => {
    const services = { db: { volume: "shop_db", labels }, web: { volume, labels } };
    return String((await new ProjectCluster().up(services, { isPlan: true })).standingWarnings);
  };
  t.match(await advice("shop_files"), /shop_db, shop_web may fail over to moments/);
  t.notMatch(await advice("shop_db"), /moments/);
});

t.test("only the tasks of a rollback tell their nodes to take files back", async t => {
  const cluster = await deployed({ db: writer("db:1") });
  const marks = () =>
    cluster
      .pass(40)
      .store.view.table("tasks")
      .unordered()
      .flatMap(task => (task.status.state === "running" ? task.isRollback === true : []));
  await cluster.up({ db: writer("db:bad") });
  t.strictSame(marks(), [true]);
  await cluster.up({ db: writer("db:2") });
  t.strictSame(marks(), [false]);
  await cluster.rollBack();
  t.strictSame(marks(), [true]);
});
