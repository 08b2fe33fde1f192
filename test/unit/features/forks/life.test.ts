import t, { type Test } from "tap";
import { checkOperation, showResult } from "../../../../src/control/access/rules.ts";
import { ofService } from "../../../../src/control/access/subjects.ts";
import { objectNamed } from "../../../../src/control/core/services/versions.ts";
import { nodeRemoval } from "../../../../src/control/ops/nodes/nodes.ts";
import { RESTORE_OPERATIONS } from "../../../../src/features/backups/ops/volume-restore.ts";
import { forkProblems } from "../../../../src/features/status/core/problems/forks.ts";
import { ofVolume } from "../../../../src/features/volumes/ops/access.ts";
import type { StackRequest } from "../../../../src/model/answers/stack-request.ts";
import { NO_SPEC } from "../../../../src/model/api/service-spec.ts";
import { existingFork } from "../../../../src/model/forks/fork.ts";
import { withMounts } from "../../../../src/model/service/edit-spec.ts";
import { dataChangedAtMs } from "../../../../src/model/service/proven.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import type { Fork } from "../../../../src/model/state/fork-rows.ts";
import { isNamedIn } from "../../../../src/model/state/rehearsal-name.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { NO_TIMEOUT } from "../../../support/eventually.ts";
import { exactly } from "../../../support/exactly.ts";
import { ForkCluster } from "../../../support/fork-cluster.ts";
import { OPERATIONS } from "../../../support/operations.ts";
import { projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";

t.setTimeout(NO_TIMEOUT);

const Labels = { [STACK_LABEL]: "shop" };
const SHOP: Record<string, ServiceForm> = {
  db: { image: "db:1", volume: "shop_data", node: "n2" },
  migrate: { image: "migrate:1", isJob: true, after: "db" },
  web: { image: "web:1", after: "migrate:completed", secret: "shop_key", port: 8080 },
};

function requestOf(services: Record<string, ServiceForm>): StackRequest {
  return {
    Networks: [{ Name: "shop_default", Driver: "overlay", Labels }],
    Secrets: [
      { Name: "shop_key", Data: btoa("key"), Labels },
      { Name: "shop_root", Data: btoa("root"), Labels },
    ],
    Services: Object.entries(services).map(([name, form]) => {
      const spec = projectSpec(name, form);
      return {
        ...spec,
        TaskTemplate: { ...spec.TaskTemplate, Networks: [{ Target: "shop_default" }] },
      };
    }),
  };
}

async function deploy(shop: ForkCluster, services: Record<string, ServiceForm>, name = "shop") {
  const args = { name, id: shop.newId(), isPlan: false, takesOver: false };
  const outcome = await shop.call("stack.deploy", { ...args, request: requestOf(services) });
  await shop.run();
  return outcome;
}

async function production(t: Test, services = SHOP): Promise<ForkCluster> {
  const shop = new ForkCluster();
  t.teardown(() => shop.killLeader());
  const account = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
  const row = { id: EDGE_ID, ...account, email: "", constraints: [], thumbprint: "" };
  shop.store.put({ op: "create", table: "edge", row });
  const ingress = { Name: "ingress", Driver: "overlay", Ingress: true };
  await shop.call("network.create", { id: shop.newId(), spec: ingress });
  shop.volumes.set("n2", new Map([["shop_data", 1]]));
  await deploy(shop, services);
  shop.started.length = 0;
  return shop;
}

async function withFork(t: Test): Promise<ForkCluster> {
  const shop = await production(t);
  await shop.fork();
  await shop.run();
  return shop;
}

const rowOf = ({ store }: ForkCluster): Fork | undefined => existingFork(store.view, "shop-test");
const runsOf = (shop: ForkCluster): readonly string[] =>
  shop.runs().flatMap(line => (line.startsWith("test_") ? line.slice("test_".length) : []));
const statesOf = ({ store }: ForkCluster): readonly string[] =>
  releasesOf(store.view, "shop-test").map(({ state }) => state);
const secretOf = ({ store }: ForkCluster, name: string): string =>
  atob(objectNamed(store.view, "secrets", name)?.spec.Data ?? "");
const RUNS = ["db db:1", "web web:1"];

t.test("a fork gets the services, secrets and data, and runs no migration again", async t => {
  const shop = await withFork(t);
  t.strictSame(runsOf(shop), RUNS);
  t.strictSame(shop.started.toSorted(), ["db:1", "web:1"]);
  t.strictSame(statesOf(shop), ["deployed"]);
  t.equal(secretOf(shop, "shop-test_key"), "key");
  t.match(
    await shop.call("fork.list", {}),
    exactly([
      { name: "shop-test", of: "shop", state: "started", node: "n2", bytes: 1_000, release: 1 },
    ]),
  );
});

t.test("the unchanged file changes nothing in a fork, and a new migration runs", async t => {
  const shop = await withFork(t);
  t.strictSame((await deploy(shop, SHOP, "shop-test")).changes, []);
  await deploy(shop, { ...SHOP, migrate: { ...SHOP["migrate"], image: "migrate:2" } }, "shop-test");
  t.strictSame(shop.started.toSorted(), ["db:1", "migrate:2", "web:1"]);
});

t.test("finished scripts, global jobs and stopped services do not run", async t => {
  const shop = await production(t, {
    ...SHOP,
    seed: { image: "step:1", restart: "none" },
    warm: { image: "warm:1", isJob: "global" },
    worker: { image: "worker:1" },
  });
  const request = { Services: ["shop_worker"] };
  await shop.call("stack.operate", { name: "shop", id: shop.newId(), action: "stop", request });
  await shop.run();
  await shop.fork();
  await shop.run();
  t.strictSame(shop.started.toSorted(), ["db:1", "web:1"]);
  t.strictSame(statesOf(shop), ["deployed"]);
});

t.test("a service that could escape is left out, with its secrets", async t => {
  const watcher = { bind: "/var/run/docker.sock", secret: "shop_root" };
  const shop = await production(t, { ...SHOP, watcher });
  t.match((await shop.fork()).leftOut, exactly([{ service: "shop_watcher" }]));
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);
  t.equal(secretOf(shop, "shop-test_root"), "");
});

t.test("after a failed migration, the fork gets what runs", async t => {
  const shop = await production(t);
  await deploy(shop, {
    ...SHOP,
    migrate: { ...SHOP["migrate"], image: "migrate:bad" },
    web: { ...SHOP["web"], image: "web:2" },
  });
  await shop.fork();
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);
});

t.test("a request waits for a release that is being deployed, or else is refused", async t => {
  const shop = await production(t);
  const request = requestOf({ ...SHOP, web: { ...SHOP["web"], image: "web:2" } });
  await shop.up({}, request);
  await t.rejects(shop.fork(), /release 2 of shop is being deployed/);
  shop.duringWait = () => void shop.pass();
  t.equal((await shop.fork()).fork.release, 2);
});

t.test("nothing is replaced that is not a fork of this project", async t => {
  const shop = await withFork(t);
  shop.store.put({ op: "create", table: "secrets", row: { id: "s", spec: { Name: "blog_key" } } });
  await t.rejects(shop.fork({}, "shop"), /project shop exists, and is not a fork/);
  await t.rejects(shop.fork({}, "blog"), /secret blog_key exists, and is not a fork/);
  await t.rejects(shop.fork({}, "shop_test"), /not a valid name/);
  await t.rejects(shop.fork({ Of: "shop-test" }, "again"), /is a fork itself/);
  await t.rejects(shop.fork({ Of: "blog" }), /is a fork of shop/);
  await t.rejects(shop.fork({ Of: "blog" }, "other"), /there is no project blog/);
  await t.rejects(
    shop.fork({ IsRehearsal: true, Refreshes: true }),
    /in use as a fork for staging/,
  );
  await t.rejects(shop.fork({ Allow: ["mail"] }, "other"), /expected HOST:PORT/);
  await t.rejects(shop.fork({ Host: "test.example.com" }, "other"), /has no site/);
  await t.rejects(shop.fork(), /a refresh would discard its data/);
  t.hasStrict(await shop.fork({}, "shop-test", true), { isRefresh: true });
  t.hasStrict(rowOf(shop), { state: "started" });
});

t.test("a volume that is added to a fork must be new, or its own", async t => {
  const shop = await withFork(t);
  const withCache = { ...SHOP, cache: { image: "cache:1", volume: "shop_cache" } };
  const addToWeb = (Source: string) => {
    const {
      id: ref = "",
      version = 0,
      spec,
    } = shop.store.view.serviceByName("shop-test_web") ?? {};
    return shop.call("service.update", {
      ref,
      version,
      spec: withMounts(spec ?? NO_SPEC, [{ Type: "volume", Source, Target: "/cache" }]),
      fallbackName: "",
      registryAuth: "",
      registryAuthFrom: "",
      rollback: "",
    });
  };
  shop.volumes.get("n2")?.set("shop-test_cache", 1);
  const refusal = /n2 has a volume shop-test_cache that does not belong to the fork/;
  await t.rejects(deploy(shop, withCache, "shop-test"), refusal);
  await t.rejects(addToWeb("shop-test_cache"), refusal);
  const { warnings = [] } = await addToWeb("shop-test_new");
  t.equal(warnings[0], "volume shop-test_new starts empty, without any data of shop");

  shop.volumes.get("n2")?.delete("shop-test_cache");
  await t.resolves(deploy(shop, withCache, "shop-test"));
  shop.setNode("n2", "down", "active");
  await t.rejects(addToWeb("shop-test_other"), /n2 does not say whether it has volume/);
});

t.test("a fork cannot have the prefix of a volume without a record", async t => {
  const shop = await production(t);
  const Options = { type: "nfs", o: "addr=nas", device: ":/uploads" };
  const VolumeOptions = { DriverConfig: { Name: "local", Options } };
  const mount = { Type: "volume", Source: "nas_uploads", Target: "/up", VolumeOptions } as const;
  await shop.up({}, { Services: [withMounts(projectSpec("files"), [mount])] });
  await shop.run();
  t.strictSame(shop.store.view.volumesNamed("nas_uploads"), []);
  await t.rejects(shop.fork({}, "nas"), /volume nas_uploads exists/);
});

t.test("forking needs the rights for both projects, and for what production uses", async t => {
  const shop = await production(t);
  const deploys = (...projects: readonly string[]): void => {
    shop.person = { name: "ann", rights: projects.map(project => ({ project, role: "deploy" })) };
  };
  for (const project of ["shop", "shop-test"]) {
    deploys(project);
    await t.rejects(shop.fork(), { code: "permission_denied" }, project);
  }
  deploys("shop", "shop-test");
  await shop.fork();
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);

  shop.person = null;
  shop.store.put({ op: "create", table: "secrets", row: { id: "s", spec: { Name: "blog_key" } } });
  await deploy(shop, { ...SHOP, reader: { secret: "blog_key" } });
  deploys("shop", "shop-test");
  await t.rejects(shop.fork({ Refreshes: true }), /secret blog_key/);
  deploys("shop");
  const all = await shop.call("fork.list", {});
  t.strictSame(showResult(shop.context(), OPERATIONS["fork.list"].access, all), []);
  await t.rejects(shop.call("fork.remove", { name: "shop-test" }), { code: "permission_denied" });
});

t.test("a rehearsal that only an admin may make is only for admins", async t => {
  const ann = { name: "ann", rights: [{ project: "shop", role: "deploy" }] } as const;
  const name = "shop_rehearsal-3fa2";
  for (const isPrivileged of [false, true]) {
    const services = { ...SHOP, files: isPrivileged ? { bind: "/srv/uploads" } : {} };
    const shop = await production(t, services);
    await shop.fork({ IsRehearsal: true }, name);
    shop.person = ann;
    const expect = (what: string, use: () => unknown) =>
      isPrivileged
        ? t.rejects(async () => use(), /only a cluster admin/, what)
        : t.resolves(async () => use(), what);
    await expect("a volume that no service mounts yet", () =>
      checkOperation(shop.context(), { role: "deploy", on: ofVolume }, { name: `${name}_data` }),
    );
    await shop.run();
    await expect("a service", () =>
      checkOperation(shop.context(), { role: "deploy", on: ofService }, { ref: `${name}_files` }),
    );
    await expect("a new service", () => deploy(shop, { spy: { image: "web:1" } }, name));
  }
});

t.test("a refresh keeps the host name, its password and the destinations", async t => {
  const web = { ...SHOP["web"], labels: { "swarmd.host": "shop.example.com" } };
  const shop = await production(t, { ...SHOP, web });
  await t.rejects(shop.fork({ Host: "shop.example.com" }), /is in use by shop_web/);
  const { login } = await shop.fork({ Host: "Test.example.com", Allow: ["mail.example.com:25"] });
  await t.rejects(shop.fork({ Host: "test.example.com" }, "other"), /is in use by shop-test/);
  await shop.run();
  const plan = await shop.fork({ Refreshes: true });
  t.hasStrict(plan, { keepsPassword: true, login: undefined, fork: { host: "test.example.com" } });
  t.strictSame(plan.fork.allowed, ["mail.example.com:25"]);
  await shop.run();
  t.equal(secretOf(shop, "shop-test_site-users"), `${login}\n`);
  t.equal(shop.copies, 2);
  t.strictSame(runsOf(shop), RUNS);
  const renamed = await shop.fork({ Refreshes: true, Host: "new.example.com" });
  await shop.run();
  t.not(renamed.login, login);
  t.equal(secretOf(shop, "shop-test_site-users"), `${renamed.login}\n`);
});

t.test("a request that is sent twice makes one copy", async t => {
  const shop = await production(t);
  const args = { name: "shop-test", id: shop.newId(), request: { Of: "shop" } };
  await shop.call("fork.create", args);
  await shop.run();
  await shop.call("fork.create", args);
  await shop.run();
  t.equal(shop.copies, 1);
});

t.test("a failed copy says why, and can be repeated", async t => {
  const shop = await production(t);
  shop.copyError = "no space left";
  await shop.fork();
  await shop.run();
  t.match(rowOf(shop), { state: "failed", message: /no space left/ });
  shop.copyError = "";
  await shop.fork({ Refreshes: true });
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);
});

t.test("down keeps the seal, and a fork outlasts its production", async t => {
  const shop = await withFork(t);
  await shop.call("stack.down", { name: "shop", request: { Forget: true } });
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);
  await shop.call("stack.down", { name: "shop-test", request: { Forget: true } });
  await shop.run();
  t.strictSame(runsOf(shop), []);
  t.hasStrict(rowOf(shop), { state: "started" });
});

t.test("nothing is deployed under the name of a removed fork, until it is freed", async t => {
  const shop = await withFork(t);
  const name = "shop-test";
  const remove = async (): Promise<void> => {
    await shop.call("fork.remove", { name });
    await shop.run();
  };
  t.strictSame(await shop.call("fork.freeName", { name }), { isFreed: false });
  await shop.fork({ Refreshes: true, Allow: ["mail.example.com:25"] });
  for (const round of ["down -v", "a repeated script"]) {
    await remove();
    await shop.call("stack.down", { name, request: { Forget: true } });
    await shop.call("stack.forget", { name });
    await t.rejects(deploy(shop, SHOP, name), /was a fork of shop.*stack rm shop-test/, round);
  }
  const spec = { ...projectSpec("web"), Name: "shop-test_web", Labels: { [STACK_LABEL]: name } };
  const creation = { id: shop.newId(), spec, fallbackName: "", registryAuth: "" };
  await t.rejects(shop.call("service.create", creation), /was a fork of shop/);
  await t.rejects(shop.fork({ IsRehearsal: true }), /in use as a fork for staging/);
  t.strictSame(await shop.call("fork.list", {}), []);
  t.strictSame(forkProblems(shop.store.view, shop.clock.nowMs()), []);

  const { isRefresh, fork } = await shop.fork();
  t.strictSame([isRefresh, fork.allowed], [false, []]);
  await shop.run();
  t.strictSame(runsOf(shop), RUNS);
  t.equal(rowOf(shop)?.createdAtMs, fork.createdAtMs);

  await remove();
  t.strictSame(await shop.call("fork.freeName", { name }), { isFreed: true });
  t.strictSame(shop.tracesOf(name), []);
  await t.resolves(shop.call("service.create", creation));
});

t.test("a restored cluster keeps the seal, and does not wait for the data of a fork", async t => {
  const shop = await withFork(t);
  const access = { address: "/mnt/backups", credentials: {}, password: "" };
  shop.store.put({
    op: "create",
    table: "bucket",
    row: { id: "bucket", ...access, isPaused: true },
  });
  shop.setNode("n2", "down", "active");
  const members = { ...shop.context().members, managers: () => [] };
  const { run } = RESTORE_OPERATIONS["bucket.recover"];
  const { lost, unmet } = await run({ ...shop.context(), members }, { isPlan: false });
  t.match(lost, exactly([{ name: "shop_data" }]));
  t.match(unmet, exactly([{ service: "shop_db" }]));
  t.hasStrict(rowOf(shop), { state: "started" });
  await shop.call("fork.remove", { name: "shop-test" });
  await shop.run();
  t.equal(rowOf(shop), undefined);
});

t.test("a leader may die before any step of a copy, a refresh or a removal", async t => {
  const goals: readonly ((shop: ForkCluster) => Promise<unknown>)[] = [
    shop => shop.fork(),
    shop => shop.fork({ Refreshes: true }),
    shop => shop.call("fork.remove", { name: "shop-test" }),
  ];
  const shop = await production(t);
  const before = shop.runs();
  for (let step = 1, hasKilled = true; hasKilled; step += 1) {
    hasKilled = false;
    for (const goal of goals) {
      let left = step;
      shop.beforeStep = () => {
        left -= 1;
        if (left === 0) shop.killLeader();
      };
      await goal(shop);
      await shop.run(20);
      hasKilled ||= left <= 0;
      if (goal === goals.at(-1))
        t.strictSame(shop.tracesOf("shop-test"), ["forks"], `step ${step}`);
      else t.strictSame([runsOf(shop), statesOf(shop)], [RUNS, ["deployed"]], `step ${step}`);
    }
  }
  t.strictSame(shop.runs(), before);
  t.notOk(shop.started.includes("migrate:1"));
  t.ok(shop.volumes.get("n2")?.has("shop_data"));
});

t.test("a removal may come before any step of a copy", async t => {
  const shop = await production(t);
  for (let step = 1; rowOf(shop) === undefined; step += 1) {
    let left = step;
    await shop.fork();
    shop.beforeStep = () => {
      left -= 1;
      if (left === 0) void shop.call("fork.remove", { name: "shop-test" });
    };
    await shop.run(15);
    shop.beforeStep = () => undefined;
    if (left <= 0) t.strictSame(shop.tracesOf("shop-test"), ["forks"], `step ${step}`);
  }
  t.strictSame(runsOf(shop), RUNS);
});

t.test("the volumes of a rehearsal do not count as production's", async t => {
  const shop = await production(t);
  const { view } = shop.store;
  const before = dataChangedAtMs(view, "shop");
  await shop.fork({ IsRehearsal: true }, "shop_rehearsal-3fa2");
  await shop.run();
  t.ok(dataChangedAtMs(view, "shop_rehearsal-3fa2") > before);
  t.equal(dataChangedAtMs(view, "shop"), before);
  const names = [
    "shop_rehearsal-3fa2",
    "shop_rehearsal-room_db",
    "shop_rehearsal-3fa2_db",
    "shops_db",
  ];
  t.strictSame(
    names.map(name => isNamedIn("shop", name)),
    [true, true, false, false],
  );
});

t.test("a rehearsal stays while it is renewed, and is gone soon after", async t => {
  const shop = await production(t);
  await shop.fork({ IsRehearsal: true });
  for (let i = 0; i < 3; i += 1) {
    await shop.run();
    shop.clock.advance(8 * 60_000);
    await shop.call("fork.renew", { name: "shop-test" });
  }
  t.strictSame(runsOf(shop), RUNS);
  shop.killLeader();
  shop.clock.advance(10 * 60_000);
  await shop.run();
  t.strictSame(shop.tracesOf("shop-test"), []);
  await t.rejects(shop.call("fork.renew", { name: "shop-test" }), /there is no fork/);
});

for (const end of ["returns", "is removed"]) {
  t.test(`the removal waits for a node that is down, until it ${end}`, async t => {
    const shop = await withFork(t);
    const { view } = shop.store;
    shop.setNode("n2", "down", "active");
    await t.rejects(shop.fork({ Refreshes: true }), /n2 has the data of shop-test, and is down/);
    await shop.call("fork.remove", { name: "shop-test" });
    await shop.run();
    t.match(rowOf(shop), { state: "removing", message: /swarmd node rm --force n2/ });
    t.equal(secretOf(shop, "shop-test_key"), "");
    if (end === "returns") shop.setNode("n2", "ready", "active");
    else shop.store.put(...nodeRemoval(view, "n2", shop.clock.nowMs()));
    await shop.run();
    t.equal(rowOf(shop), undefined);
    t.equal(shop.volumes.get("n2")?.has("shop-test_data"), end !== "returns");
  });
}
