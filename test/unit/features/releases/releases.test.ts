import t from "tap";
import { releaseProblems } from "../../../../src/features/releases/core/problems.ts";
import { serviceProblems } from "../../../../src/features/status/core/problems/services.ts";
import { neededImages } from "../../../../src/images/core/rights.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { refused } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";
import { aNetwork, aStatus } from "../../../support/rows.ts";

const shop = (version: string, web = version, migrate = version) => ({
  db: { image: "db:1" },
  migrate: { image: `migrate:${migrate}`, isJob: true as const, after: "db" },
  web: { image: `web:${web}`, after: "migrate:completed", startsFirst: true as const },
  worker: { image: `worker:${version}`, after: "migrate:completed" },
});
const FIRST = ["db db:1", "web web:1", "worker worker:1"];

async function deployed(seed = 1): Promise<ProjectCluster> {
  const cluster = new ProjectCluster(seed);
  await cluster.up(shop("1"));
  return cluster.pass(20);
}

function serviceOf(cluster: ProjectCluster, name: string) {
  const service = cluster.store.view.serviceByName(`shop_${name}`);
  if (service === undefined) throw new Error(`no service ${name}`);
  return service;
}

async function changeOutside(cluster: ProjectCluster, name: string, image: string): Promise<void> {
  const { id: ref, version, spec: present } = serviceOf(cluster, name);
  const spec = {
    ...present,
    TaskTemplate: { ...present.TaskTemplate, ContainerSpec: { Image: image } },
  };
  const rest = { fallbackName: "", registryAuth: "", registryAuthFrom: "", rollback: "" };
  await cluster.call("service.update", { ref, version, spec, ...rest });
}

t.test("an unchanged project changes nothing, and a changed one is a release", async t => {
  const cluster = await deployed();
  const { index } = cluster.store.view;
  t.match(await cluster.up(shop("1")), { release: 0 });
  t.match(await cluster.up(shop("2"), { isPlan: true }), { release: 2, changes: { length: 3 } });
  t.equal(cluster.store.view.index, index, "neither writes");
  await cluster.up(shop("1", "2"));
  t.strictSame(await cluster.pass().history(), [
    "1 compose up, deployed: db: new; migrate: new; web: new; worker: new",
    "2 compose up, deployed: web: image web:2",
  ]);
  t.strictSame(cluster.started.slice(4), ["web:2"]);
});

t.test("a refused service leaves everything as it was", async t => {
  const cluster = await deployed();
  const { index } = cluster.store.view;
  const more = {
    Networks: [{ Name: "shop_new", Driver: "overlay" }],
    Secrets: [{ Name: "shop_k", Data: "YQ==" }],
  };
  const request = cluster.up({ ...shop("2"), zz: { secret: "shop_none" } }, more);
  t.match(await refused(request), /^400 service shop_zz: secret not found: shop_none/);
  t.equal(cluster.store.view.index, index);
});

t.test("whenever the leader changes, a failed release returns the whole stack", async t => {
  for (let second = 0; second < 16; second += 2) {
    const cluster = await deployed(second + 1);
    await cluster.up({ ...shop("2", "bad"), extra: {} });
    let now = 0;
    cluster.pass(30, () => now++ === second && cluster.changeLeader());
    const { release } = await cluster.call("stack.status", {
      name: "shop",
      release: 0,
      withSpecs: false,
    });
    t.strictSame(
      [cluster.runs(), cluster.started.filter(image => image.startsWith("migrate"))],
      [FIRST, ["migrate:1", "migrate:2"]],
    );
    const failure = { service: "shop_web", reason: /non-zero exit/, jobs: ["shop_migrate"] };
    t.match(release, { number: 2, state: "rolled back", returnsTo: 1, failure });
    t.notMatch((await cluster.history()).join(), /outside/);
  }
});

t.test(
  "after a failed migration nothing has restarted, and the next release runs it again",
  async t => {
    const cluster = await deployed();
    await cluster.up(shop("2", "2", "bad"));
    t.strictSame(cluster.pass().started.slice(4), ["migrate:bad"]);
    t.match(await cluster.history(), exactly([/deployed/, /rolled back/]));
    await cluster.up(shop("2"));
    t.strictSame(cluster.pass().runs(), ["db db:1", "web web:2", "worker worker:2"]);
  },
);

t.test("a failed job does not read as completed after the rollback", async t => {
  const cluster = await deployed();
  const migration = async () => {
    const { services } = await cluster.call("stack.status", {
      name: "shop",
      release: 0,
      withSpecs: false,
    });
    return services.find(({ name }) => name === "shop_migrate")?.text;
  };
  t.equal(await migration(), "completed");
  await cluster.up(shop("2", "2", "bad"));
  cluster.pass();
  t.equal(await migration(), "does not run");
});

t.test("a first release that fails stays, and a deployment starts it again", async t => {
  const cluster = new ProjectCluster();
  const project = {
    web: { image: "web:bad" },
    once: { image: "once:bad", restart: "none" as const },
  };
  await cluster.up(project);
  t.match(await cluster.pass().history(), exactly([/1 compose up, failed/]));
  t.strictSame((await cluster.up(project)).changes, ["once: restart", "web: restart"]);
  await cluster.pass().up({ web: {} }, { Remove: ["shop_once"] });
  t.match((await cluster.pass(15).history()).at(-1), /^3 compose up, deployed/);
});

t.test("a service that exits with 0 is done, and no rollback repeats it", async t => {
  const cluster = new ProjectCluster();
  for (const version of [1, 2]) {
    await cluster.up({
      seed: { image: `step:${version}`, restart: "on-failure" },
      web: { image: `web:${version}` },
    });
    cluster.pass();
  }
  await cluster.rollBack();
  t.match(
    await cluster.pass().history(),
    exactly([/deployed/, /deployed/, /3 rollback, deployed: web: image web:1$/]),
  );
  t.strictSame(
    cluster.started.filter(image => image.startsWith("step")),
    ["step:1", "step:2"],
  );
});

t.test("a worker that exits with 0 at once, again and again, is not deployed", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ worker: { image: "worker:step" } });
  await cluster.pass().up({ worker: { image: "worker:1" } });
  await cluster.pass(15).up({ worker: { image: "worker:step" } });
  t.match(await cluster.pass().history(), exactly([/failed/, /deployed/, /rolled back/]));
  t.strictSame(cluster.runs(), ["worker worker:1"]);
});

t.test("a program that runs at intervals works between its runs", async t => {
  const cluster = new ProjectCluster();
  for (const version of [1, 2]) {
    await cluster.up({ report: { image: `step:${version}`, restartDelayS: 3_600 } });
    cluster.pass(15).clock.advance(300_000);
    t.strictSame(serviceProblems(cluster.store.view, cluster.clock.nowMs()), []);
  }
  t.match(await cluster.history(), exactly([/deployed/, /deployed/]));
});

t.test("a service that has done its work does not run again, however long it took", async t => {
  const cluster = new ProjectCluster();
  const steps = {
    long: { image: "step:long", restart: "on-failure" },
    checked: { image: "step:checked", restart: "none", startsFirst: true },
  } as const;
  cluster.busy.add("step:long");
  await cluster.up(steps);
  cluster.pass(10).clock.advance(3_600_000);
  cluster.busy.clear();
  cluster.pass(2).clock.advance(3_600_000);
  t.match(await cluster.up(steps), { release: 0 });
  await cluster.up({ ...steps, web: {} });
  t.match(await cluster.pass(10).history(), exactly([/deployed/, /deployed: web: new$/]));
  t.equal(cluster.started.length, 3);
});

t.test("a server that exits with 0 and is not restarted has failed", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { image: "step:1", restart: "on-failure", startsFirst: true } });
  t.match(await cluster.pass(10).history(), exactly([/^1 compose up, failed/]));
});

t.test('restart "no" does not keep a service from leaving a drained host', async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { restart: "none" } });
  const [task] = cluster.pass().running(serviceOf(cluster, "web").id);
  cluster.setNode(task?.nodeId ?? "", "ready", "drain");
  t.strictSame(cluster.pass().runs(), ["web app:1"]);
});

t.test("a plan warns of a secret that closes a site", async t => {
  const warnings = async (text: string) => {
    const Secrets = [{ Name: "shop_users", Labels: { [STACK_LABEL]: "shop" }, Data: btoa(text) }];
    const web = { labels: { "swarmd.host.users": "users" } };
    return (await new ProjectCluster().up({ web }, { Secrets, isPlan: true })).warnings;
  };
  t.match(
    await warnings("ann:$apr1$x$y"),
    exactly([/shop_web are closed, because line 1 .* has a hash/]),
  );
  t.strictSame(await warnings("ann:secret"), []);
});

t.test("a rollback restores removed services, and ports that were exchanged", async t => {
  const cluster = new ProjectCluster();
  const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
  cluster.store.put({ op: "create", table: "networks", row: aNetwork({ id: "ingress", spec }) });
  const ports = () =>
    ["a", "b"].map(name => serviceOf(cluster, name).endpoint.ports[0]?.PublishedPort);
  await cluster.up({ a: { port: 8001 }, b: { port: 8002 }, old: { image: "old:1" } });
  await cluster.pass().up({ a: { port: 8002 }, b: { port: 8001 } }, { Remove: ["shop_old"] });
  t.strictSame([cluster.pass().runs().length, ports()], [2, [8002, 8001]]);
  await cluster.rollBack();
  t.strictSame([cluster.pass().runs().length, ports()], [3, [8001, 8002]]);
  t.match(await refused(cluster.rollBack(9)), /^404 stack shop has no release 9/);
});

t.test("a stack deploy that fails stays, and nothing returns to it", async t => {
  const cluster = await deployed();
  const problems = () => releaseProblems(cluster.store.view, cluster.clock.nowMs());
  await changeOutside(cluster, "worker", "worker:bad");
  await cluster.call("stack.record", { name: "shop" });
  t.match(await cluster.pass().history(), exactly([/deployed/, /^2 stack deploy, failed: worker/]));
  t.match(problems(), exactly([{ level: "urgent" }]));
  await cluster.up(shop("1", "bad"));
  t.strictSame(cluster.pass().runs(), FIRST);
  t.match(problems(), exactly([{ level: "warning" }]));
  t.match(await cluster.up(shop("1")), { changes: { length: 0 } });
  cluster.pass();
  t.strictSame(problems(), []);
});

t.test("a rollback that fails names the release that has worked", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { image: "web:1" } });
  await cluster.pass().up({ web: { image: "web:2" } });
  cluster.pass().crashing.add("web:1");
  await cluster.rollBack();
  t.match(
    releaseProblems(cluster.pass().store.view, cluster.clock.nowMs()),
    exactly([{ text: "Release 3 of shop failed", command: "swarmd stack rollback shop 2" }]),
  );
  await cluster.rollBack();
  t.strictSame(cluster.pass().runs(), ["web web:2"], "the command's advice has no number");
});

t.test("a failed rollback from a failed release does not advise its own target", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ worker: { image: "worker:1" } });
  await changeOutside(cluster.pass(), "worker", "worker:bad");
  await cluster.call("stack.record", { name: "shop" });
  cluster.pass().crashing.add("worker:1");
  await cluster.rollBack();
  t.match(
    releaseProblems(cluster.pass().store.view, cluster.clock.nowMs()),
    exactly([{ text: "Release 3 of shop failed", command: "swarmd stack ps shop" }]),
  );
});

t.test("a service that follows its load is ready with the replicas that it has", async t => {
  const cluster = new ProjectCluster();
  const labels = {
    "swarmd.scale": "3..4",
    "swarmd.scale.metric": "http://:9100/load",
    "swarmd.scale.metric.target": "2",
  };
  await cluster.up({ web: { labels } });
  const status = await cluster
    .pass()
    .call("stack.status", { name: "shop", release: 0, withSpecs: false });
  t.match(status.services, exactly([{ state: "ready", text: "3/3 running" }]));
});

t.test("the plan names a rule for a service that does not exist", async t => {
  const web = { labels: { "swarmd.apart": "web,db,dbb" } };
  const { warnings } = await new ProjectCluster().up({ web, db: {} }, { isPlan: true });
  t.strictSame(warnings, ["label swarmd.apart of shop_web: there is no service dbb"]);
});

t.test("changes of other clients are shown, and a failure returns to them", async t => {
  const cluster = await deployed();
  await changeOutside(cluster, "worker", "worker:hotfix");
  t.equal((await cluster.pass().history())[1], "outside: worker: image worker:hotfix");
  await cluster.up(shop("2", "bad"));
  t.strictSame(cluster.pass().runs(), ["db db:1", "web web:1", "worker worker:hotfix"]);
  t.match(await cluster.history(), exactly([/^1 /, /^2 outside, deployed/, /^3 .*rolled back/]));
});

t.test("nothing returns to a change from outside that has not worked", async t => {
  for (const [seconds, state] of [
    [0, "replaced"],
    [15, "failed"],
  ] as const) {
    const cluster = await deployed();
    await changeOutside(cluster, "worker", "worker:bad");
    await cluster.pass(seconds).up(shop("1", "bad"));
    t.strictSame(cluster.pass().runs(), FIRST);
    t.match(await cluster.history(), exactly([/^1 /, `2 outside, ${state}`, /^3 .*rolled back/]));
  }
});

t.test("a failed release leaves the changes from outside that it has not touched", async t => {
  for (const [status, state] of [
    [aStatus("failed"), "deployed"],
    [aStatus("running", { health: "notReady" }), "failed"],
  ] as const) {
    const cluster = await deployed();
    await changeOutside(cluster, "db", "db:2");
    await changeOutside(cluster, "web", "web:hotfix");
    const db = serviceOf(cluster.pass(15), "db");
    for (const { id } of cluster.store.view.tasksOfService(db.id))
      cluster.store.put({ op: "taskStatus", id, status });
    await cluster.pass(1).up({ web: { ...shop("1", "bad").web, after: "" } });
    t.strictSame(cluster.pass().runs(), ["db db:2", "web web:hotfix", "worker worker:1"]);
    const unproven = state === "failed" ? ["outside: db: image db:2; web: image web:hotfix"] : [];
    t.match(
      await cluster.history(),
      exactly([/^1 /, `2 outside, ${state}`, /^3 .*rolled back/, ...unproven]),
    );
  }
});

t.test("a release does not wait for the task of a global service on a paused node", async t => {
  const cluster = new ProjectCluster();
  const up = (image: string) =>
    cluster.up({}, { Services: [{ ...projectSpec("agent", { image }), Mode: { Global: {} } }] });
  await up("agent:1");
  cluster.pass(10).setNode("n1", "ready", "pause");
  await up("agent:2");
  t.match(await cluster.pass(20).history(), exactly([/deployed/, /deployed/]));
  t.strictSame(cluster.runs(), ["agent agent:1", "agent agent:2", "agent agent:2"]);
});

t.test("a release neither fails for a service that others broke, nor adopts it", async t => {
  const cluster = await deployed();
  await changeOutside(cluster, "worker", "worker:bad");
  await cluster.pass(15).up({ web: shop("2").web });
  t.match(
    await cluster.pass(15).history(),
    exactly([
      /^1 /,
      /^2 outside, failed/,
      /^3 compose up, deployed/,
      "outside: worker: image worker:bad",
    ]),
  );
  t.strictSame(
    (await cluster.rollBack()).changes,
    ["web: image web:1"],
    "a rollback undoes the release",
  );
  t.strictSame(
    (await cluster.pass(15).rollBack()).changes,
    ["web: image web:2"],
    "and then itself",
  );
  await changeOutside(cluster.pass(15), "web", "web:hotfix");
  await cluster.pass(15).rollBack();
  t.strictSame(
    cluster.pass(15).runs(),
    ["db db:1", "web web:2", "worker worker:1"],
    "or a later change",
  );
});

t.test("a release whose service another client changes at once was not seen working", async t => {
  const cluster = await deployed();
  await cluster.up(shop("1", "bad"));
  await changeOutside(cluster, "web", "web:hotfix");
  t.match(
    await cluster.pass(15).history(),
    exactly([/deployed/, /^2 compose up, replaced/, /^outside/]),
  );
  t.match(await cluster.rollBack(), { returnsTo: 1 });
});

t.test(
  "five releases stay with their images, whatever fails, until the stack is removed",
  async t => {
    const cluster = new ProjectCluster();
    const image = (version: number): string =>
      `web:${version}@sha384:${String(version).repeat(96)}`;
    for (let version = 1; version <= 7; version += 1) {
      await cluster.up({ web: { image: image(version) } });
      cluster.pass(15);
    }
    t.strictSame([...neededImages(cluster.store.view)].sort(), [3, 4, 5, 6, 7].map(image));
    for (let i = 0; i < 6; i += 1) {
      await cluster.up({ web: { image: "web:bad" } });
      cluster.pass(20);
    }
    const good = (await cluster.history()).filter(line => line.includes("deployed"));
    t.strictSame(
      good.map(line => line.split(" ")[0]),
      ["4", "5", "6", "7"],
    );
    await cluster.call("service.remove", { ref: "shop_web" });
    t.strictSame(await cluster.pass(5).history(), []);
  },
);

t.test("the secrets of a project do not wait for each other's writes", async t => {
  const cluster = new ProjectCluster();
  const { store } = cluster;
  const submit = store.submit.bind(store);
  let [waiting, mostWaiting] = [0, 0];
  store.submit = async (...args) => {
    waiting += 1;
    mostWaiting = Math.max(mostWaiting, waiting);
    const result = await submit(...args);
    waiting -= 1;
    return result;
  };
  const names = Array.from({ length: 60 }, (_, i) => `shop_key${i}`);
  const Labels = { [STACK_LABEL]: "shop" };
  const Secrets = names.map(Name => ({ Name, Labels, Data: btoa(Name) }));
  const { objects } = await cluster.up({ web: { secret: "shop_key59" } }, { Secrets });
  t.strictSame(
    objects,
    names.map(name => `secret ${name}`),
  );
  const stored = [...store.view.table("secrets").all()].map(({ spec }) => atob(spec.Data ?? ""));
  t.strictSame(stored.sort(), names.toSorted());
  t.equal(mostWaiting, 25);
});

t.test("a changed secret gets a new version, and the old one returns with a rollback", async t => {
  const cluster = new ProjectCluster();
  const up = async (content: string) => {
    const Secrets = [{ Name: "shop_key", Labels: { [STACK_LABEL]: "shop" }, Data: btoa(content) }];
    const outcome = await cluster.up({ web: { secret: "shop_key" }, db: {} }, { Secrets });
    cluster.pass(15);
    return outcome;
  };
  const secrets = () => cluster.store.view.table("secrets");
  const content = () => {
    const [ref] = readService(serviceOf(cluster, "web").spec).secrets;
    return atob(secrets().get(ref?.SecretID ?? "")?.spec.Data ?? "");
  };
  await up("one");
  t.match(await up("two"), {
    objects: exactly(["secret shop_key"]),
    changes: exactly(["web: secrets"]),
  });
  t.match((await cluster.rollBack()).warnings?.join(), "secret shop_key gets its earlier content");
  t.equal(content(), "one");
  t.strictSame((await up("one")).changes, [], "the same content restarts nothing");
  const spec = { Name: "shop_key", Data: btoa("three") };
  await cluster.call("object.revise", { id: cluster.newId(), table: "secrets", spec, rolls: true });
  t.equal(content(), "three");
  for (let i = 0; i < 20; i += 1) await up(`content ${i}`);
  t.ok(secrets().size <= 8, `unneeded versions are removed: ${secrets().size} are left`);
});

t.test("services with paths of a host stay on the host that has the data", async t => {
  const cluster = new ProjectCluster();
  const up = () =>
    cluster.up({ db: { bind: "/srv/db" } }, { OnOneHost: ["shop_db"], HostPaths: ["/srv/db"] });
  const [, second = "", third = ""] = cluster.store.view
    .table("nodes")
    .unordered()
    .map(({ id }) => id);
  cluster.paths.set(second, ["/srv/db"]).set(third, ["/srv/db"]);
  t.match(await refused(up()), /\/srv\/db has data on .* and .*constraints/);
  cluster.paths.delete(second);
  t.match(await up(), { host: third, newPaths: exactly([]) });
  cluster.paths.clear();
  t.match(await cluster.pass().up({ db: { bind: "/srv/db" } }, { OnOneHost: ["shop_db"] }), {
    release: 0,
  });
  await cluster.call("service.remove", { ref: "shop_db" });
  const { host, newPaths } = await up();
  t.strictSame([newPaths, cluster.paths.get(host)], [["/srv/db"], ["/srv/db"]]);
});

t.test("a volume of docker compose is taken over, unless it is in use or exists twice", async t => {
  const cluster = new ProjectCluster();
  const up = (more = {}) => cluster.up({ db: { volume: "shop_db" } }, more);
  const [, second = "", third = ""] = cluster.store.view
    .table("nodes")
    .unordered()
    .map(({ id }) => id);
  t.match(await refused(up({ ExternalVolumes: ["shop_db"] })), /external, but no host has it/);
  for (const id of [second, third]) cluster.volumes.set(id, new Map([["shop_db", 1]]));
  t.match(await refused(up()), /exists on .* swarmd volume use/);
  cluster.volumes.delete(second);
  cluster.strangers.set(`${third}/shop_db`, ["shop-db-1"]);
  t.match(await refused(up()), /container shop-db-1 on .* uses volume shop_db/);
  t.match(await up({ isPlan: true }), {
    obstacles: exactly([/container shop-db-1 on .* uses volume shop_db/]),
    changes: exactly(["db: new"]),
  });
  cluster.strangers.clear();
  t.strictSame((await up()).volumes, { shop_db: third });
  t.match(cluster.pass().running(serviceOf(cluster, "db").id), exactly([{ nodeId: third }]));
});

t.test("a project gives a user no right that its services alone would not", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { bind: "/etc" } });
  await cluster.pass().up({ web: {} });
  cluster.pass().person = { name: "ci", rights: [{ role: "deploy", project: "shop" }] };
  t.match(await refused(cluster.up({ web: { bind: "/" } })), /^403 .*host privileges/);
  t.match(await refused(cluster.up({ web: { volume: "blog_db" } })), /^403 .*outside the projects/);
  t.match(await refused(cluster.up({}, { Secrets: [{ Name: "blog_key", Data: "YQ==" }] })), /^403/);
  t.match(
    await refused(cluster.up({}, { Services: [{ ...projectSpec("x"), Name: "blog_x" }] })),
    /^403/,
  );
  t.match(await refused(cluster.rollBack()), /^403 .*host privileges/);
  t.match(await cluster.up({ web: { image: "app:2" } }), { release: 3 });
});

t.test("a one-off job waits for its client, is not a release, and is removed later", async t => {
  const cluster = await deployed();
  const job = (phase: string) => ({
    run: { image: "run:1", isJob: true as const, labels: { "swarmd.run": phase } },
  });
  await cluster.up(job("waiting"));
  t.notMatch(cluster.pass().started.join(), /run:1/);
  await cluster.up(job("started"));
  t.strictSame([cluster.pass().started.slice(4), (await cluster.history()).length], [["run:1"], 1]);
  cluster.clock.advance(3_600_000);
  t.equal(cluster.pass(5).store.view.serviceByName("shop_run"), undefined);
});

t.test("a deployment starts a server that was stopped, but no long step again", async t => {
  const cluster = new ProjectCluster();
  const services = {
    db: { image: "postgres", restart: "on-failure" },
    load: { restart: "on-failure" },
  } as const;
  await cluster.up(services);
  cluster.pass(15).clock.advance(3_600_000);
  for (const { id, serviceName } of cluster.store.view.table("tasks").unordered()) {
    const status = aStatus("complete", serviceName === "shop_db" ? { listening: [5432] } : {});
    cluster.store.put({ op: "taskStatus", id, status });
  }
  await cluster.pass(1).up(services);
  t.strictSame(cluster.pass(15).runs(), ["db postgres"]);
  t.match(await cluster.history(), exactly([/deployed/, /deployed/]));
});

t.test("the history has who deployed which commit", async t => {
  const cluster = new ProjectCluster(1);
  const deploy = (image: string, user: string, commit: string) => {
    const request = { Services: [projectSpec("web", { image })] };
    const args = { name: "shop", id: cluster.newId(), isPlan: false, takesOver: false };
    return cluster.pass().call("stack.deploy", { ...args, request, user, commit });
  };
  await deploy("web:1", "Ann\n", "aaaaaaa");
  t.match(
    await deploy("web:1", "Bob", "bbbbbbb"),
    { release: 0 },
    "a commit alone changes nothing",
  );
  await deploy("web:2", "", "c".repeat(999));
  await cluster.pass().rollBack();
  cluster.person = { name: "ci", rights: [{ role: "admin", project: "" }] };
  await deploy("web:3", "Ann", "");
  const { releases } = await cluster.call("stack.history", { name: "shop" });
  t.strictSame(
    releases.map(({ by, commit }) => [by, commit]),
    [
      ["Ann (admin)", "aaaaaaa"],
      ["admin", "c".repeat(80)],
      ["admin", "aaaaaaa"],
      ["ci", undefined],
    ],
  );
});
