import t from "tap";
import { strayProblems } from "../../../../src/features/volumes/core/stray-problems.ts";
import * as json from "../../../../src/model/api/decoders.ts";
import type { ComposeContainer } from "../../../../src/model/node/compose-mounts.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { STRAY_CONTAINERS } from "../../../../src/model/state/stray-containers.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";
import { aFork } from "../../../support/rows.ts";

const SERVICES = { db: { volume: "shop_data" }, web: {} };
const DATA = [{ source: "/volumes/shop_data", volume: "shop_data", target: "/data" }];

const old = (service: string, fields: Partial<ComposeContainer> = {}): ComposeContainer => ({
  id: `${service}id`,
  name: `shop-${service}-1`,
  project: "shop",
  service,
  directory: "/srv/shop",
  isRunning: false,
  startsByItself: true,
  mounts: [],
  ...fields,
});

/** Its node n1 has these containers of docker compose, and the volume. */
class MovingCluster extends ProjectCluster {
  readonly retired: string[] = [];
  failing = "";
  readonly #containers: readonly ComposeContainer[];

  constructor(containers: readonly ComposeContainer[]) {
    super();
    this.#containers = containers;
    this.volumes.set("n1", new Map([["shop_data", 0]]));
  }

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    if (this.failing === `${nodeId} ${question.kind}`) throw new Error("no answer");
    if (question.kind === "retire-containers") this.retired.push(...question.ids);
    if (question.kind !== "compose-containers") return super.answer(nodeId, question);
    return { containers: nodeId === "n1" ? this.#containers : [] };
  }
}

t.test("the deployment that adds a service retires its old containers", async t => {
  const cluster = new MovingCluster([old("db", { mounts: DATA }), old("web"), old("adminer")]);
  cluster.namedContainers.set("n1", [{ name: "shop-db-1", project: "shop" }]);
  const plan = await cluster.up(SERVICES, {
    isPlan: true,
    ContainerNames: { shop_db: "shop-db-1" },
  });
  t.strictSame(
    plan.retired?.map(({ newName }) => newName),
    ["shop-db-1-old-dbid", "shop-web-1-old-webid"],
  );
  t.notMatch(plan.warnings.join(), /container_name/);
  t.strictSame(cluster.retired, [], "a plan changes nothing");
  await cluster.up(SERVICES);
  await cluster.pass().up(SERVICES);
  t.strictSame(cluster.retired, ["dbid", "webid"]);
  const later = new MovingCluster([old("db", { name: "db-old-dbid", startsByItself: false })]);
  t.strictSame((await later.up(SERVICES, { isPlan: true })).retired, [], "as after down and up");
});

t.test("a project that still runs must stop only if the services have its data", async t => {
  const running = old("web", { isRunning: true });
  await t.rejects(
    new MovingCluster([old("db", { mounts: DATA }), running]).up(SERVICES),
    /shop-web-1 on n1 still runs.*docker compose -p shop stop/,
  );
  const namesake = new MovingCluster([old("db"), running]);
  await namesake.up(SERVICES);
  t.strictSame(namesake.retired, []);
  const both = new MovingCluster([old("db"), { ...running, directory: "/home/ann/shop" }]);
  await both.up(SERVICES);
  t.strictSame(both.retired, ["dbid"]);
});

t.test("a fork leaves the containers of its namesake alone", async t => {
  const cluster = new MovingCluster([old("web")]);
  cluster.store.put({ op: "create", table: "forks", row: aFork({ id: "shop", of: "live" }) });
  await cluster.up({ web: {} });
  t.ok(cluster.store.view.serviceByName("shop_web"));
  t.strictSame(cluster.retired, []);
});

t.test("the role deploy changes no container", async t => {
  const up = async (containers: readonly ComposeContainer[]): Promise<readonly string[]> => {
    const cluster = new MovingCluster(containers);
    cluster.person = { name: "ci", rights: [{ role: "deploy", project: "" }] };
    await cluster.up(SERVICES);
    return cluster.retired;
  };
  await t.rejects(up([old("db", { mounts: DATA })]), /admin .* update --restart=no shop-db-1/);
  t.strictSame(await up([old("db", { mounts: DATA, startsByItself: false }), old("web")]), []);
});

t.test("no service is created while its old container may start again", async t => {
  const cluster = new MovingCluster([old("db", { mounts: DATA })]);
  for (const kind of ["compose-containers", "retire-containers"]) {
    cluster.failing = `n1 ${kind}`;
    await t.rejects(cluster.up(SERVICES), { code: "unavailable", message: /n1 .*: no answer/ });
    t.equal(cluster.store.view.serviceByName("shop_db"), undefined);
  }
  cluster.failing = "n2 compose-containers";
  t.match((await cluster.up(SERVICES)).warnings.join(), /n2 cannot tell/, "it has no data");
});

t.test("status has the reported containers of the cluster's services", async t => {
  const cluster = new ProjectCluster();
  await cluster.up(SERVICES);
  const reported = json.object(STRAY_CONTAINERS)({
    oldContainers: [
      { id: "1", name: "shop-db-1", service: "shop_db", harm: "runs" },
      { id: "2", name: "shop-web-1", service: "shop_web", harm: "starts by itself" },
      { id: "3", name: "blog-web-1", service: "blog_web", harm: "starts by itself" },
    ],
    rivals: [{ name: "shop-db-1", service: "shop_db", volume: "shop_data", is: "old container" }],
  });
  const known = cluster.store.view.table("nodes").get("n1")?.description ?? null;
  const fields = { description: known && { ...known, ...reported } };
  cluster.store.put({ op: "patch", table: "nodes", id: "n1", fields });
  t.strictSame(
    strayProblems(cluster.store.view).map(({ level, text }) => `${level}: ${text}`),
    [
      "urgent: An old container of shop_db runs on volume shop_data: shop-db-1 on n1",
      "warning: Container shop-web-1 of docker compose on n1 starts again with the next reboot",
    ],
  );
});
