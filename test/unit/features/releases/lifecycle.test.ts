import t from "tap";
import type {
  LifecycleAction,
  LifecycleRequest,
} from "../../../../src/model/answers/project-plan.ts";
import { anonymousVolume } from "../../../../src/model/service/anonymous-volumes.ts";
import { withImage, withReplicas } from "../../../../src/model/service/edit-spec.ts";
import { holdsKeptContainer } from "../../../../src/model/service/kept-containers.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { isStopped } from "../../../../src/model/service/stopping.ts";
import type { Service } from "../../../../src/model/state/rows.ts";
import { uniqueName } from "../../../../src/model/text/made-up-names.ts";
import { refused } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { aStatus } from "../../../support/rows.ts";

/** The operations that stop, start, restart and scale a project, and the same through Docker's API. */

type Forms = Record<string, ServiceForm>;

class Shop extends ProjectCluster {
  operate(action: LifecycleAction, request: LifecycleRequest = {}, more: object = {}) {
    return this.call("stack.operate", { name: "shop", id: this.newId(), action, request, ...more });
  }

  named(name: string): Service {
    const service = this.store.view.serviceByName(`shop_${name}`);
    if (service === undefined) throw new Error(`no service ${name}`);
    return service;
  }

  /** The ids of the running tasks, by slot. */
  tasksOf(name: string): readonly string[] {
    return this.store.view
      .tasksOfService(this.named(name).id)
      .filter(({ status }) => status.state === "running")
      .toSorted((a, b) => a.slot - b.slot)
      .map(({ id }) => id);
  }

  exit(id = ""): void {
    this.store.put({ op: "taskStatus", id, status: aStatus("complete", { containerId: id }) });
    this.pass(5);
  }

  keptContainers(name: string): number {
    const { view } = this.store;
    return view.tasksOfService(this.named(name).id).filter(task => holdsKeptContainer(view, task))
      .length;
  }

  volumesOf(name: string): readonly (string | undefined)[] {
    return readService(this.named(name).spec).mounts.map(({ Source }) => Source);
  }

  /** As `docker service rollback` does. */
  rollBackService(name: string): Promise<unknown> {
    const { id: ref, version, spec } = this.named(name);
    const unused = { fallbackName: "", registryAuth: "", registryAuthFrom: "" };
    return this.call("service.update", { ref, version, spec, rollback: "previous", ...unused });
  }
}

async function deployed(forms: Forms, more: object = {}): Promise<Shop> {
  const shop = new Shop();
  await shop.up(forms, more);
  return shop.pass(40);
}

const SHOP: Forms = {
  db: { image: "db:1" },
  migrate: { image: "migrate:1", isJob: true, after: "db" },
  web: { image: "web:1", after: "migrate:completed" },
};
const only = (...names: string[]) => ({ Services: names.map(name => `shop_${name}`) });

t.test("each plan says what its operation then does, and none makes a release", async t => {
  const shop = await deployed(SHOP);
  for (const [action, request, changes, runs] of [
    ["stop", {}, ["Stopping web", "Stopping db"], []],
    ["stop", {}, [], []],
    ["start", only("web"), ["Starting db", "Starting web"], ["db db:1", "web web:1"]],
    ["start", {}, [], ["db db:1", "web web:1"]],
    ["restart", {}, ["Restarting db", "Restarting web"], ["db db:1", "web web:1"]],
    ["stop", { Selected: ["shop_web"] }, ["Stopping web"], ["db db:1"]],
    ["restart", only("web"), ["Restarting web"], ["db db:1", "web web:1"]],
  ] as const) {
    const index = shop.store.view.index;
    const plan = await shop.operate(action, request, { isPlan: true });
    t.strictSame([plan.changes, plan.losses, shop.store.view.index], [changes, [], index]);
    t.strictSame(await shop.operate(action, request), plan);
    t.ok(shop.store.view.index <= index + 1, "in one transaction");
    t.strictSame(shop.pass(30).runs(), runs);
  }
  t.equal(shop.started.filter(image => image === "migrate:1").length, 1);
  t.equal((await shop.history()).length, 1);
  t.match(await refused(shop.operate("stop", only("wbe"))), /shop has no service shop_wbe/);
});

t.test("a running job holds back a stop, a restart and a down", async t => {
  const shop = await deployed(SHOP);
  shop.busy.add("migrate:1");
  await shop.operate("restart", only("migrate"));
  shop.pass(10);
  t.match(
    (await shop.operate("stop", {}, { isPlan: true })).warnings,
    exactly([/shop_migrate is still/]),
  );
  for (const action of ["stop", "restart"] as const)
    t.match(await refused(shop.operate(action, only("db"))), /job shop_migrate is still running/);
  t.match(await refused(shop.call("stack.down", { name: "shop", request: {} })), /still running/);
  await shop.operate("stop", only("web"), { interruptsJobs: true });
  t.ok(isStopped(shop.named("web")));
});

t.test("a restart reaches the dependents with restart: true, also without the file", async t => {
  const shop = await deployed(SHOP, { RestartsWith: { shop_web: "shop_db" } });
  const reached = async (more = {}) =>
    (await shop.operate("restart", { ...only("db"), ...more }, { isPlan: true })).services;
  t.strictSame(await reached(), ["shop_db", "shop_web"]);
  t.strictSame(await reached({ RestartsWith: {} }), ["shop_db"]);
  await shop.up({ db: { image: "db:2" } });
  shop.pass(40);
  t.strictSame(await reached(), ["shop_db", "shop_web"], "after a deployment of a part");
  await shop.up({ ...SHOP, db: { image: "db:2" } });
  t.strictSame(await reached(), ["shop_db"], "after the key has left the file");
});

t.test("the role operate is enough, and -t reaches only the services that change", async t => {
  const shop = await deployed(SHOP);
  shop.person = { name: "ann", rights: [{ project: "shop", role: "operate" }] };
  await shop.operate("scale", { Replicas: { shop_web: 2 } });
  await shop.pass(20).operate("stop", { ...only("web"), Grace: 7 });
  const tasks = shop.store.view.table("tasks").unordered();
  const graced = tasks.flatMap(({ serviceName, grace }) =>
    grace ? `${serviceName} ${grace.ms}` : [],
  );
  t.strictSame(graced, ["shop_web 7000", "shop_web 7000"]);
  t.match(await refused(shop.call("stack.down", { name: "shop", request: {} })), /deploy/);
  shop.person = { name: "bob", rights: [{ project: "shop", role: "view" }] };
  t.match(await refused(shop.operate("start")), /operate/);
});

t.test("a plan names the containers whose files go", async t => {
  const shop = await deployed({ ...SHOP, web: { image: "web:1", replicas: 3 } });
  const lost = (containers: string) => [`The files outside volumes are deleted with ${containers}`];
  const scale = async (shop_web: number) =>
    (await shop.operate("scale", { Replicas: { shop_web } }, { isPlan: true })).losses;
  t.strictSame(await scale(4), []);
  t.strictSame(await scale(2), lost("1 container of web"));
  await shop.operate("stop", only("web"));
  shop.pass(10);
  t.strictSame([await scale(3), await scale(0)], [[], lost("3 containers of web")]);
  const down = await shop.call("stack.down", { name: "shop", request: {}, isPlan: true });
  t.match(down.losses, exactly([/3 containers of web/]));
  await shop.up({ db: { image: "db:2" } });
  const back = { name: "shop", id: shop.pass(40).newId(), to: 1, isPlan: true };
  t.strictSame((await shop.call("stack.rollback", back)).losses, lost("1 container of db"));
});

for (const command of ["start", "up"]) {
  t.test(`${command} starts each replica that has exited, and no completed job`, async t => {
    const forms: Forms = {
      ...SHOP,
      db: { image: "db:1", restart: "none", port: 5432 },
      worker: { image: "worker:1", restart: "none", replicas: 2 },
    };
    const shop = new Shop();
    const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
    await shop.call("network.create", { id: shop.newId(), spec });
    await shop.up(forms);
    shop.pass(40);
    const run = async () =>
      (await (command === "up" ? shop.up(forms) : shop.operate("start"))).changes.length;
    const all = shop.runs();
    t.equal(await run(), 0, "a healthy project stays as it is");
    const [first, second] = shop.tasksOf("worker");
    shop.exit(second);
    await shop.up(forms, { OnlyCreates: true });
    t.equal(shop.pass(10).runs().length, all.length - 1, "compose create starts nothing");
    shop.exit(shop.tasksOf("db")[0]);
    t.equal(shop.runs().length, all.length - 2);
    t.equal(await run(), 2);
    t.strictSame(shop.pass(30).runs(), all);
    t.equal(shop.tasksOf("worker")[0], first, "the other replica keeps running");
    const task = shop.store.view.table("tasks").get(shop.tasksOf("worker")[1] ?? "");
    t.equal(task?.adopts?.containerId, second);
    t.equal(shop.started.filter(image => image === "migrate:1").length, 1);
  });
}

t.test("start repeats a job that has failed, and waits for it", async t => {
  const shop = await deployed(SHOP);
  shop.crashing.add("migrate:1");
  await shop.operate("restart", only("migrate"));
  shop.pass(20).crashing.clear();
  t.match(await shop.operate("start"), {
    changes: exactly(["Starting migrate"]),
    services: exactly(["shop_db", "shop_migrate", "shop_web"]),
  });
  t.strictSame((await shop.pass(20).operate("start")).changes, []);
});

t.test("up names a script that has finished, and only start runs it again", async t => {
  const forms: Forms = { seed: { image: "step:1", restart: "none" }, web: {} };
  const shop = await deployed(forms);
  const { changes, finished } = await shop.up(forms, { isPlan: true });
  t.strictSame([changes, finished], [[], ["shop_seed"]]);
  t.strictSame((await shop.operate("start")).changes, ["Starting seed"]);
  t.equal(shop.pass(20).started.filter(image => image === "step:1").length, 2);
});

t.test("a container of 0.6 with an anonymous volume is neither stopped nor restarted", async t => {
  const shop = await deployed({ db: {} });
  const mount = { project: "shop", service: "db", number: "1", container: "c", ranAtMs: 1 };
  const volume = { source: "/old", volume: "a".repeat(64), target: "/data", isRunning: true };
  const answer = (directory: string): void => {
    for (const { id } of shop.store.view.table("nodes").all())
      shop.composeMounts.set(id, { ...mount, ...volume, directory });
  };
  answer("");
  for (const action of ["stop", "restart"] as const)
    t.match(await refused(shop.operate(action)), /db has \/data in the anonymous volume a+ on/);
  answer("/srv/shop");
  t.strictSame((await shop.operate("stop")).changes, ["Stopping db"], "one of docker compose");
});

const spool = (service: string, slot = "1") => anonymousVolume("shop", service, "/data", slot);
const EACH = "{{.Task.Slot}}";

for (const client of ["the operation", "Docker's API"]) {
  t.test(`${client} gives each replica its own anonymous volume`, async t => {
    const renamed = uniqueName("my.queue");
    const shop = await deployed({
      queue: { volume: spool("queue") },
      [renamed]: { volume: spool("my.queue") },
      borrower: { volume: spool("lender") },
      lender: { volume: spool("lender") },
      files: { volume: "shop_files" },
    });
    const [first] = shop.tasksOf("queue");
    const scale = async (name: string): Promise<unknown> => {
      if (client === "Docker's API") await shop.update(name, spec => withReplicas(spec, 2));
      else await shop.operate("scale", { Replicas: { [`shop_${name}`]: 2 } });
      return shop.pass(20).volumesOf(name)[0];
    };
    t.equal(await scale("queue"), spool("queue", EACH));
    t.strictSame([shop.tasksOf("queue").length, shop.tasksOf("queue")[0]], [2, first]);
    t.equal(await scale(renamed), spool("my.queue", EACH));
    t.equal(await scale("borrower"), spool("lender"));
    t.equal(await scale("files"), "shop_files");
  });
}

t.test("the replicas of a companion share no anonymous volume either", async t => {
  const labels = { "swarmd.with": "shop_web", "swarmd.data": "disposable" };
  const shop = await deployed({ web: {}, logs: { volume: spool("logs"), labels } });
  const more = shop.update("web", spec => withReplicas(spec, 2));
  t.match(await refused(more), /shop_logs would share .* scale web=2/);
  t.match(await refused(shop.operate("stop", only("logs"))), /logs runs wherever web does/);
  await shop.operate("scale", { Replicas: { shop_web: 2 } });
  t.strictSame([shop.pass(30).volumesOf("logs"), shop.runs().length], [[spool("logs", EACH)], 4]);
});

t.test("an image updater leaves replicas the volume that they share already", async t => {
  const shop = await deployed({ queue: { volume: spool("queue"), replicas: 2 } });
  await shop.update("queue", spec => withImage(spec, "app:2"));
  t.strictSame(shop.volumesOf("queue"), [spool("queue")]);
});

t.test("a scale to 0 through Docker's API keeps the containers", async t => {
  const shop = await deployed({ web: { replicas: 2 } });
  const { spec } = shop.named("web");
  // The second time, the client sends its own copy of the spec again.
  for (const _ of [1, 2]) {
    await shop.update("web", () => withReplicas(spec, 0));
    t.strictSame([shop.pass(20).runs(), shop.keptContainers("web")], [[], 2]);
  }
  await shop.update("web", present => withReplicas(present, 2));
  const tasks = shop
    .pass(20)
    .tasksOf("web")
    .map(id => shop.store.view.table("tasks").get(id));
  t.strictSame(
    tasks.map(task => task?.adopts !== undefined),
    [true, true],
  );
  t.equal((await shop.history()).length, 1);
});

t.test("an autoscaled service is stopped and started, and gets no number", async t => {
  const labels = { "swarmd.scale": "1..3", "swarmd.scale.cpu": "50" };
  const spec = projectSpec("web", { labels });
  const Resources = { Reservations: { NanoCPUs: 1e8 } };
  const Services = [{ ...spec, TaskTemplate: { ...spec.TaskTemplate, Resources } }];
  const shop = await deployed({}, { Services });
  t.match(await refused(shop.operate("scale", { Replicas: { shop_web: 2 } })), /follow its load/);
  await shop.update("web", spec => withReplicas(spec, 0));
  t.strictSame(shop.pass(20).runs(), []);
  await shop.operate("start");
  t.strictSame(shop.pass(20).runs(), ["web app:1"]);
});

t.test("Docker's rollback returns to no version that has failed", async t => {
  const way = /compose -p shop history.*compose -p shop rollback RELEASE/;
  const undone = await deployed({ web: { image: "web:1" } });
  await undone.up({ web: { image: "web:bad" } });
  t.match(await refused(undone.pass(90).rollBackService("web")), way);
  t.strictSame(undone.pass(30).runs(), ["web web:1"]);

  const repaired = await deployed({ web: { image: "web:bad" } });
  await repaired.pass(60).up({ web: { image: "web:2" } });
  t.match(await refused(repaired.pass(60).rollBackService("web")), /has failed in release 1/);

  const jobs = await deployed(SHOP);
  await jobs.up({ migrate: { image: "migrate:2", isJob: true } });
  t.match(await refused(jobs.pass(30).rollBackService("migrate")), /would run that job again/);
});

t.test("an image updater can take back its update", async t => {
  const shop = await deployed({ web: { image: "web:1" } });
  for (const image of ["web:bad", "web:2", "web:bad"]) {
    await shop.update("web", spec => withImage(spec, image));
    await shop.pass(40).rollBackService("web");
    t.strictSame(shop.pass(40).runs(), ["web web:1"], image);
  }
  t.match(await refused(shop.rollBackService("web")), /its last rollback has replaced/);
});

t.test("neither a stop nor Docker's rollback makes a finished script run again", async t => {
  const forms: Forms = { seed: { image: "step:2", restart: "none" }, web: {} };
  const shop = await deployed({ ...forms, seed: { image: "step:1", restart: "none" } });
  await shop.up(forms);
  shop.pass(25).started.length = 0;
  t.match(await refused(shop.rollBackService("seed")), /would run that job again/);
  t.strictSame((await shop.operate("stop")).changes, ["Stopping web"]);
  await shop.pass(10).up(forms);
  t.strictSame(shop.pass(10).started, ["app:1"]);
});

t.test("up starts no old version of an idle replica beside a migration", async t => {
  const version = (tag: number): Forms => ({
    migrate: { image: `migrate:${tag}`, isJob: true },
    web: { image: `web:${tag}`, after: "migrate:completed", replicas: 3, restart: "none" },
  });
  const shop = await deployed(version(1));
  const [id = "", second] = shop.tasksOf("web");
  const status = aStatus("running", { containerId: id, isStoppedByHand: true });
  shop.store.put({ op: "taskStatus", id, status });
  shop.exit(second);
  shop.started.length = 0;
  shop.busy.add("migrate:2");
  await shop.up(version(2));
  t.strictSame(shop.pass(20).started, ["migrate:2"]);
  shop.busy.clear();
  t.strictSame(shop.pass(60).runs(), ["web web:2", "web web:2", "web web:2"]);
});

t.test("a key deploys the unchanged file of a project with host privileges", async t => {
  const version = (restart: "on-failure" | "none", labels = {}): Forms => ({
    "web-pre-start": { image: "hook:1", isJob: true, bind: "/srv", labels },
    web: { bind: "/srv", after: "web-pre-start:completed", restart },
    job: {
      isJob: true,
      bind: "/srv",
      volume: "shop_job",
      labels: { "swarmd.data": restart === "none" ? "keep" : "disposable" },
    },
  });
  const shop = await deployed(version("on-failure"));
  const tasks = shop.tasksOf("web");
  shop.person = { name: "ci", rights: [{ project: "shop", role: "deploy" }] };
  // The same file as 0.8 and as 0.9 translate it.
  const { changes } = await shop.up(version("none", { "swarmd.compose.pre-start": "shop_web" }));
  t.match(changes, exactly([/^job: label/, "web: restart policy"]));
  t.strictSame(shop.pass(20).tasksOf("web"), tasks);
});

t.test("a stopped replica keeps its volume, also if a lower one was scaled away", async t => {
  const shop = await deployed({ queue: { volume: "spool-{{.Task.Slot}}", replicas: 3 } });
  const id = shop.tasksOf("queue")[1] ?? "";
  shop.store.put({ op: "taskStatus", id, status: aStatus("failed", { exitCode: 1 }) });
  shop.settle();
  await shop.operate("scale", { Replicas: { shop_queue: 2 } });
  await shop.pass(10).operate("stop");
  const volumes = await shop.pass(10).call("volume.records", {});
  const { nodeId: node = "", state } = volumes.find(({ name }) => name === "spool-3") ?? {};
  t.equal(state, "in use");
  t.match(await refused(shop.call("volume.remove", { node, name: "spool-3" })), /spool-3/);
});

t.test("no second database is deployed on the directory of a stopped one", async t => {
  for (const Mode of [{ Global: {} }, { Replicated: {} }]) {
    const shop = new Shop();
    const deploy = (name: string) => {
      const Mounts = [
        { Type: "bind", Source: "/srv/pg", Target: "/var/lib/postgresql/data" },
      ] as const;
      const TaskTemplate = { ContainerSpec: { Image: "postgres:17", Mounts } };
      return shop.up({}, { Services: [{ ...projectSpec(name), Mode, TaskTemplate }] });
    };
    await deploy("db");
    await shop.pass(20).operate("stop");
    shop.pass(10);
    t.match(await refused(deploy("other")), /second database server.*beside shop_db/);
  }
});
