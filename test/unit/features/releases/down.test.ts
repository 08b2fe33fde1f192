import t from "tap";
import { EdgeSites } from "../../../../src/dispatcher/core/edge-sites.ts";
import { dataHistory } from "../../../../src/features/backups/core/project-record.ts";
import { siteLines } from "../../../../src/features/edge/core/maps.ts";
import { RECENT_DOWN_MS } from "../../../../src/features/releases/core/down.ts";
import { releaseProblems } from "../../../../src/features/releases/core/problems.ts";
import { essentialImages } from "../../../../src/images/core/ranks.ts";
import { baseInUse, neededImages } from "../../../../src/images/core/rights.ts";
import { withNetworks } from "../../../../src/model/service/edit-spec.ts";
import { PULLED_LABEL } from "../../../../src/model/service/options/compose.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { refused } from "../../../support/control-calls.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";

type Forms = Record<string, ServiceForm>;

const shop = (web: string): Forms => ({
  db: { image: "db:1" },
  migrate: { image: "migrate:1", isJob: true, after: "db" },
  web: { image: `web:${web}`, after: "migrate:completed", secret: "shop_key" },
});
const FIRST = ["db db:1", "web web:1"];
const Labels = { [STACK_LABEL]: "shop" };

/** The commands of a project with a secret and a network. */
class Shop extends ProjectCluster {
  async deploy(forms: Forms, { network = "shop_default", key = "YQ==" } = {}): Promise<void> {
    const Services = Object.entries(forms).map(([name, form]) =>
      withNetworks({ ...projectSpec(name, form), Name: `shop_${name}` }, [{ Target: network }]),
    );
    const Networks = [{ Name: network, Driver: "overlay", Labels }];
    await this.up({}, { Services, Networks, Secrets: [{ Name: "shop_key", Data: key, Labels }] });
    this.pass(40);
  }

  async down(...names: string[]): Promise<void> {
    const request = names.length === 0 ? {} : { Services: names.map(name => `shop_${name}`) };
    await this.call("stack.down", { name: "shop", request });
    this.pass(10);
  }

  networks(): readonly string[] {
    const all = this.store.view.table("networks").unordered();
    return all.map(({ spec }) => spec.Name).filter(name => name.startsWith("shop_"));
  }

  passAnHour(): this {
    this.clock.advance(RECENT_DOWN_MS);
    return this.pass(1);
  }

  async states(): Promise<readonly string[]> {
    return (await this.history()).map(line => line.split(":")[0] ?? "");
  }

  /** `web web:1`, with the pulled image after it. */
  async removed(): Promise<readonly string[]> {
    const args = { name: "shop", release: 0, withSpecs: true };
    const { removedSpecs = [] } = await this.call("stack.status", args);
    return removedSpecs.map(spec =>
      `${spec.Name.slice(5)} ${readService(spec).image} ${spec.Labels?.[PULLED_LABEL] ?? ""}`.trim(),
    );
  }
}

async function deployed(forms = shop("1")): Promise<Shop> {
  const cluster = new Shop();
  await cluster.deploy(forms);
  return cluster;
}

t.test("a project that is down keeps its releases until they are removed", async t => {
  const cluster = await deployed();
  t.match(await refused(cluster.call("stack.forget", { name: "shop" })), /has services/);
  const history = dataHistory(cluster.store.view, "shop", 0);
  await cluster.down();
  await cluster.down();
  t.strictSame(cluster.passAnHour().runs(), []);
  t.strictSame(await cluster.history(), [
    "1 compose up, deployed: db: new; migrate: new; web: new",
    "2 compose down, down: db: removed; migrate: removed; web: removed",
  ]);
  t.strictSame(releaseProblems(cluster.store.view, cluster.clock.nowMs()), []);
  t.strictSame(dataHistory(cluster.store.view, "shop", 0), history, "the data is as it was");
  t.match(await refused(cluster.rollBack(2)), /release 2 of shop has no services/);
  t.strictSame(await cluster.call("stack.forget", { name: "shop" }), { releases: 2 });
  t.strictSame([await cluster.history(), await cluster.removed()], [[], []]);
});

t.test("a rollback undoes the down, also much later, and runs no job", async t => {
  const cluster = await deployed();
  await cluster.down();
  const args = { name: "shop", id: cluster.passAnHour().newId(), to: 0, isPlan: true };
  t.match(await cluster.call("stack.rollback", args), { returnsTo: 1, changes: { length: 3 } });
  t.strictSame(cluster.networks(), [], "its plan creates nothing");
  t.match(await cluster.rollBack(), { release: 3, returnsTo: 1 });
  t.strictSame(cluster.pass().runs(), FIRST);
  t.strictSame(cluster.networks(), ["shop_default"]);
  t.equal(cluster.started.filter(image => image === "migrate:1").length, 1);
});

t.test("a rollback finds the new network after the leader has rewritten the releases", async t => {
  const cluster = await deployed();
  await cluster.down();
  cluster.plansAfterEachWrite = true;
  t.match(await cluster.rollBack(), { release: 3, returnsTo: 1 });
  t.strictSame(cluster.pass().runs(), FIRST);
});

for (const network of ["shop_default", "shop_other"])
  t.test(`a failed release on ${network} returns past the down`, async t => {
    const cluster = await deployed();
    const secretOf = () => readService(cluster.store.view.serviceByName("shop_web")?.spec).secrets;
    const secret = secretOf();
    await cluster.down();
    await cluster.deploy(shop("bad"), { network, key: "Yg==" });
    t.strictSame(cluster.pass().runs(), FIRST);
    t.strictSame(secretOf(), secret);
    if (network === "shop_default")
      t.match(
        (await cluster.history())[2],
        /: db: runs again; migrate: runs again; web: image web:bad/,
      );
    t.strictSame(await cluster.states(), [
      "1 compose up, deployed",
      "2 compose down, replaced",
      "3 compose up, rolled back",
    ]);
  });

t.test("after an hour, only a command returns past the down", async t => {
  const cluster = await deployed();
  await cluster.down();
  await cluster.passAnHour().deploy(shop("bad"));
  await cluster.down();
  await cluster.deploy(shop("bad"));
  t.strictSame(await cluster.states(), [
    "1 compose up, deployed",
    "2 compose down, down",
    "3 compose up, failed",
    "4 compose down, down",
    "5 compose up, failed",
  ]);
  await cluster.rollBack();
  t.strictSame(cluster.pass().runs(), FIRST);
});

t.test("a script that takes the project down for each release can still go back", async t => {
  const cluster = await deployed();
  for (let i = 0; i < 8; i += 1) {
    await cluster.down();
    await cluster.deploy(shop("2"), { network: "shop_other" });
  }
  t.ok((await cluster.history()).length < 10, "the history does not grow");
  await cluster.rollBack(1);
  t.strictSame(cluster.pass().runs(), FIRST);
});

t.test("a project that was started in parts returns as a whole", async t => {
  for (const web of ["bad", "2"]) {
    const cluster = await deployed();
    await cluster.down();
    await cluster.deploy({ db: { image: "db:1" } });
    t.strictSame(await cluster.removed(), ["migrate migrate:1", "web web:1"]);
    await cluster.deploy(shop(web));
    if (web !== "bad") await cluster.rollBack();
    t.strictSame(cluster.pass().runs(), FIRST);
  }
});

t.test("a service that is down returns only if the failed release has brought it back", async t => {
  const worker = (version: string): Forms => ({ worker: { image: `worker:${version}` } });
  const cluster = await deployed({ ...shop("1"), ...worker("1") });
  await cluster.down("worker");
  await cluster.deploy(shop("bad"));
  t.strictSame(cluster.pass().runs(), FIRST);
  await cluster.deploy({ ...shop("1"), ...worker("bad") });
  t.strictSame(cluster.pass().runs(), [...FIRST, "worker worker:1"]);
});

t.test("the images of removed services are known, with what a pull has found", async t => {
  const [before, after] = ["a", "b"].map(digit => `db:1@sha256:${digit.repeat(64)}`);
  const cluster = await deployed();
  await cluster.deploy(shop("bad"));
  await cluster.update("db", spec => ({
    ...spec,
    Labels: { ...spec.Labels, [PULLED_LABEL]: before ?? "" },
  }));
  const pull = (image = "") =>
    cluster.call("stack.pulled", { name: "shop", service: "shop_db", image });
  t.match(await refused(pull(after)), /service shop_db is not down/);
  await cluster.down("db");
  await cluster.down();
  t.strictSame(await cluster.removed(), [`db db:1 ${before}`, "migrate migrate:1", "web web:1"]);
  t.match(await refused(pull("db:2")), /has no digest/);
  await pull(after);
  t.equal((await cluster.removed())[0], `db db:1 ${after}`);
  await cluster.deploy(shop("1"));
  t.strictSame(await cluster.removed(), []);
});

t.test("built images stay, but after an hour a full disk may give them up", async t => {
  const image = `shop_web:swarmd-build@sha384:${"a".repeat(96)}`;
  const cluster = await deployed({ web: { image } });
  const { view } = cluster.store;
  await cluster.down();
  t.equal(baseInUse(view, "shop_web:swarmd-build"), image);
  t.strictSame([...essentialImages(view).values()], [image]);
  cluster.passAnHour();
  t.strictSame([[...neededImages(view)], essentialImages(view).size], [[image], 0]);
});

t.test("for an hour, 503 replaces the 404 of the project's sites", async t => {
  const site = (names: string): ServiceForm => ({ labels: { "swarmd.host": names } });
  const cluster = new Shop();
  const { store } = cluster;
  const account = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
  const row = { id: EDGE_ID, ...account, email: "", constraints: [], thumbprint: "" };
  store.put({ op: "create", table: "edge", row });
  const ingress = { Name: "ingress", Driver: "overlay", Ingress: true };
  await cluster.call("network.create", { id: cluster.newId(), spec: ingress });
  const sites = new EdgeSites(String);
  sites.reset(store.view);
  store.onCommit(commit => void sites.observe(commit, store.view));
  const [node] = store.view.table("nodes").unordered();
  const description = node?.description && {
    ...node.description,
    edge: "",
  };
  const routes = (of = sites): readonly string[] => {
    const items = of.itemsFor(node && description ? { ...node, description } : undefined);
    const lines = siteLines([...items.values()].filter(item => "routes" in item)).routes;
    return lines
      .map(line => `${line.split(" ")[0]} ${/\/pcm\//.test(line) ? 503 : "served"}`)
      .sort();
  };
  const [web, api] = [site("a.example.com:80,b.shop.com:80"), site("a.example.com:80/api")];
  await cluster.deploy({ web, api });
  await cluster.down();
  const allDown = ["a.example.com/ 503", "a.example.com/api/ 503", "b.shop.com/ 503"];
  t.strictSame(routes(), allDown);
  const ofNewLeader = new EdgeSites(String);
  ofNewLeader.reset(store.view);
  t.strictSame(routes(ofNewLeader), allDown);
  await cluster.deploy({ api });
  t.strictSame(routes(), ["a.example.com/ 503", "a.example.com/api/ served", "b.shop.com/ 503"]);
  await cluster.down();
  await cluster.deploy({ other: site("a.example.com:80,*.shop.com:80") });
  t.strictSame(
    routes(),
    ["*.shop.com/ served", "a.example.com/ served"],
    "no other service is hidden",
  );
  await cluster.down();
  cluster.passAnHour();
  t.strictSame(routes(), []);
});
