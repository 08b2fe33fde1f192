import t from "tap";
import { openNetworkProblems } from "../../../../src/features/releases/core/open-networks.ts";
import { unmountedDataProblems } from "../../../../src/features/volumes/core/problems.ts";
import type { StackRequest } from "../../../../src/model/answers/stack-request.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { withMounts } from "../../../../src/model/service/edit-spec.ts";
import { EDGE_ID } from "../../../../src/model/state/edge.ts";
import { recordOn } from "../../../../src/model/volumes/homes.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";

class Shop extends ProjectCluster {
  readonly emptyVolumes = new Set<string>();
  isSilent = false;

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    if (question.kind !== "measure-volumes") return super.answer(nodeId, question);
    if (this.isSilent) throw new Error("no answer");
    const volumes = question.names
      .filter(name => recordOn(this.store.view, nodeId, name) !== undefined)
      .map(name => ({ name, isEmpty: this.emptyVolumes.has(name) }));
    return { volumes };
  }

  async harms(services: Record<string, ServiceForm>, more: StackRequest = {}): Promise<string[]> {
    const { harms = [] } = await this.up(services, { ...more, isPlan: true });
    return harms.map(({ kind }) => kind);
  }
}

const DB = { image: "db:1", volume: "shop_db" };
const RENAMED = { ...DB, volume: "shop_new" };

async function shopWith(services: Record<string, ServiceForm>): Promise<Shop> {
  const shop = new Shop();
  await shop.up(services);
  return shop.pass();
}

t.test("a mount does not move from data to an empty volume without consent", async t => {
  const shop = await shopWith({ db: DB });
  const history = await shop.history();
  t.strictSame(await shop.harms({ db: RENAMED }), ["left-data"], "the plan has it");
  await t.rejects(shop.up({ db: RENAMED }), /data in db: .*swarmd.data.leave=db$/s);
  await t.rejects(shop.up({ db: RENAMED }, { Consents: ["lost-sites"] }), /leave=db$/);
  const mount = { Type: "volume", Source: "shop_new", Target: "/data" } as const;
  await t.rejects(
    shop.update("db", spec => withMounts(spec, [mount])),
    /leave=db$/,
    "nor by a client of Docker's API",
  );
  t.strictSame(await shop.history(), history);
  t.strictSame(await shop.harms({ db: RENAMED }, { Consents: ["left-data"] }), []);
  const labels = { "swarmd.data.leave": "db" };
  t.equal((await shop.up({ db: { ...RENAMED, labels } })).release, 2);
  shop.pass();
  const third = { ...DB, volume: "shop_third", labels };
  t.strictSame(await shop.harms({ db: third }), ["left-data"], "the label allows one change");
  t.strictSame(await shop.harms({ db: DB }), [], "the old volume has data");
});

t.test("a volume without data may be replaced, unless its host cannot say so", async t => {
  const shop = await shopWith({ db: DB });
  shop.emptyVolumes.add("shop_db");
  t.strictSame(await shop.harms({ db: RENAMED }), []);
  shop.isSilent = true;
  t.strictSame(await shop.harms({ db: RENAMED }), ["left-data"]);
});

t.test("the data counts after down, and for a service with a new name", async t => {
  const shop = await shopWith({ db: DB });
  t.strictSame(await shop.harms({ pg: RENAMED }, { Remove: ["shop_db"] }), ["left-data"]);
  t.strictSame(await shop.harms({ pg: RENAMED }), [], "a second database");
  await shop.call("stack.down", { name: "shop", request: {}, user: "" });
  shop.pass();
  t.strictSame(await shop.harms({ db: RENAMED }), ["left-data"]);
  t.strictSame(await shop.harms({ pg: RENAMED }, { Known: ["shop_pg"] }), ["left-data"]);
  t.strictSame(await shop.harms({ db: DB }), []);
});

t.test("a directory of the host is data too", async t => {
  const shop = await shopWith({ web: { bind: "/srv/a" } });
  t.strictSame(await shop.harms({ web: { bind: "/srv/b" } }), [], "the old one is empty");
  shop.paths.set("n1", ["/srv/a"]);
  t.strictSame(await shop.harms({ web: { bind: "/srv/b" } }), ["left-data"]);
  shop.paths.set("n1", ["/srv/a", "/srv/b"]);
  t.strictSame(await shop.harms({ web: { bind: "/srv/b" } }), [], "the user has copied it");
});

t.test("an orphan keeps its volume for itself", async t => {
  const shop = await shopWith({ db: DB });
  t.strictSame(await shop.harms({ pg: DB }, { Known: ["shop_pg"] }), ["second-writer"]);
  const removal = { Known: ["shop_pg", "shop_db"], Remove: ["shop_db"] };
  t.strictSame(await shop.harms({ pg: DB }, removal), []);
});

t.test("a project does not lose all its sites without consent", async t => {
  const site = (hosts: string): ServiceForm => ({ labels: { "swarmd.host": hosts } });
  const shop = new Shop();
  const account = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
  const row = { id: EDGE_ID, ...account, email: "", constraints: [], thumbprint: "" };
  shop.store.put({ op: "create", table: "edge", row });
  const ingress = { Name: "ingress", Driver: "overlay", Ingress: true };
  await shop.call("network.create", { id: shop.newId(), spec: ingress });
  await shop.up({ web: site("a.test:80,b.test:80"), db: DB });
  await t.rejects(shop.up({ web: site("c.test:80") }), /host names: a.test, b.test.*--yes/s);
  t.strictSame(await shop.harms({ db: DB }, { Remove: ["shop_web"] }), ["lost-sites"]);
  t.strictSame(await shop.harms({ db: DB }), [], "the site is left alone");
  t.strictSame(await shop.harms({ web: site("a.test:81,c.test:80") }), [], "one name stays");
  t.strictSame(await shop.harms({ app: site("a.test:80") }, { Remove: ["shop_web"] }), []);
  t.equal((await shop.up({ web: site("c.test:80") }, { Consents: ["lost-sites"] })).release, 2);
});

t.test("a database does not newly get a directory outside its volumes", async t => {
  const postgres = (directory: string, data = "keep"): StackRequest => {
    const spec = projectSpec("db", {
      ...DB,
      image: "postgres:16",
      labels: { "swarmd.data": data },
    });
    const ContainerSpec = { ...spec.TaskTemplate?.ContainerSpec, Env: [`PGDATA=${directory}`] };
    return { Services: [{ ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec } }] };
  };
  const shop = new Shop();
  t.strictSame(await shop.harms({}, postgres("/other")), ["database-in-container"]);
  t.strictSame(await shop.harms({}, postgres("/other", "disposable")), []);
  t.strictSame(await shop.harms({}, postgres("/data/16")), []);
  await shop.up({}, { ...postgres("/other"), Consents: ["database-in-container"] });
  t.strictSame(await shop.pass().harms({}, postgres("/other")), [], "as it is deployed");
});

t.test("a stack's database does not newly get a volume that misses its directory", async t => {
  const DATA = "/var/lib/postgresql/data";
  const stack = (Image: string, targets: readonly string[], ...Env: string[]): StackRequest => {
    const Mounts = targets.map(
      (Target, i) => ({ Type: "volume", Source: `shop_db${i}`, Target }) as const,
    );
    const Labels = { "com.docker.stack.namespace": "shop" };
    const TaskTemplate = { ContainerSpec: { Image, Env, Mounts } };
    return { Services: [{ Name: "shop_db", Labels, TaskTemplate }] };
  };
  const above = stack("postgres:17-alpine", ["/var/lib/postgresql"]);
  const shop = new Shop();
  for (const request of [
    above,
    stack("docker.io/library/postgres:9.6", ["/var/lib/postgres/data"]),
    stack("postgres:17", ["/var/lib/postgresql"], `PGDATA=${DATA}/17`),
    stack("postgres:18", ["/data"], "PGDATA=/other"),
  ])
    t.strictSame(await shop.harms({}, request), ["database-in-container"]);
  for (const request of [
    stack("postgres:17", [`${DATA}/`]),
    stack("postgres:17", ["/var/lib/postgresql", DATA]),
    stack("postgres:17", [`${DATA}/17`], `PGDATA=${DATA}/17`),
    stack("postgres:17", ["/var/lib/postgresql"], "PGDATA=/var/lib/postgresql/17"),
    stack("postgres:17", []),
    stack("postgres:18", ["/var/lib/postgresql"]),
    stack("example/postgres:17", ["/pgdata"]),
  ])
    t.strictSame(await shop.harms({}, request), []);
  await shop.up({}, { ...above, Consents: ["database-in-container"] });
  const again: StackRequest = { ...above, Consents: ["foreign-stack"] };
  t.strictSame(await shop.pass().harms({}, again), [], "as it is deployed");
  t.strictSame(
    unmountedDataProblems(shop.store.view).map(({ text }) => text),
    ["shop_db loses its database with each restart"],
  );
});

t.test("the record of the files follows the services", async t => {
  const from = (...Compose: string[]): StackRequest => ({ Files: { Compose } });
  const shop = await shopWith({ web: {} });
  const recorded = async (): Promise<readonly string[] | undefined> =>
    (await shop.pass(60).call("stack.status", { name: "shop", release: 0, withSpecs: true })).files
      ?.compose;
  t.equal(await recorded(), undefined, "as a release of 0.8");
  t.equal((await shop.up({ web: {} }, from("a"))).release, 0);
  t.strictSame(await recorded(), ["a"], "an up without changes records them");
  await shop.up({ web: { image: "app:bad" } }, from("a", "bad"));
  t.strictSame(await recorded(), ["a"], "after an automatic rollback");
  await shop.up({ web: { image: "app:2" } }, from("a", "b"));
  t.strictSame(await recorded(), ["a", "b"]);
  await shop.rollBack();
  t.strictSame(await recorded(), ["a"], "after a rollback");
  await shop.call("stack.down", { name: "shop", request: {}, user: "" });
  t.strictSame(await recorded(), ["a"], "after down");
});

const network = (Name: string, Internal: boolean): StackRequest => ({
  Networks: [{ Name, Driver: "overlay", Internal }],
});

t.test("a deployed network does not stay open when the file calls it internal", async t => {
  const shop = new Shop();
  await shop.up({ db: DB }, network("shop_back", false));
  t.strictSame(await shop.harms({ db: DB }, network("shop_back", true)), ["open-network"]);
  await t.rejects(shop.up({ db: DB }, network("shop_back", true)), /keep its way out/);
  await shop.up({ db: DB }, network("shop_closed", true));
  t.strictSame(await shop.harms({ db: DB }, network("shop_closed", true)), [], "a new network");
  t.strictSame(await shop.harms({ db: DB }, network("shop_closed", false)), [], "it stays closed");
  t.strictSame(openNetworkProblems(shop.store.view, "shop"), []);
});

t.test("such a network keeps deploying, as a problem, if no release has a record", async t => {
  const shop = new Shop();
  await shop.up({ db: DB }, network("shop_back", false));
  for (const { openNetworks: _, version, ...row } of shop.store.view.table("releases").all()) {
    shop.store.put({ op: "update", table: "releases", ifVersion: version, row });
  }
  const problems = () => openNetworkProblems(shop.store.view, "shop").map(({ text }) => text);
  for (const image of ["db:1", "db:2"]) {
    await shop.up({ db: { ...DB, image } }, network("shop_back", true));
    shop.pass();
    t.strictSame(problems(), ["Network shop_back is not internal, although the file says so"]);
  }
  await shop.up({ db: DB }, network("shop_back", false));
  t.strictSame(problems(), []);
});
