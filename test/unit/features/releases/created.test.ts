import t from "tap";
import { started, stopped } from "../../../../src/model/service/stopped-spec.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";

/** Services that `compose create` has deployed, and those without their dependencies. */

const shop = (version: number, isJob: true | "global" = true) => [
  projectSpec("db", { image: "db:1" }),
  projectSpec("migrate", { image: `migrate:${version}`, isJob, after: "db" }),
  projectSpec("web", { image: `web:${version}`, after: "migrate:completed" }),
];

async function startAll(cluster: ProjectCluster): Promise<void> {
  for (const name of ["db", "migrate", "web"]) await cluster.update(name, started);
  cluster.pass(40);
}

t.test("created services run nothing, and then start in their order", async t => {
  for (const isJob of [true, "global"] as const) {
    const cluster = new ProjectCluster();
    await cluster.up({}, { Services: shop(1, isJob).map(stopped) });
    t.strictSame(cluster.pass(40).started, []);
    await startAll(cluster);
    t.strictSame([...new Set(cluster.started)], ["db:1", "migrate:1", "web:1"]);
  }
});

t.test("after a rollback, a start does not run the migration that was only created", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({}, { Services: shop(1) });
  await cluster.pass(40).up({}, { Services: shop(2).map(stopped) });
  await cluster.pass(40).rollBack();
  await startAll(cluster.pass(40));
  t.strictSame([...new Set(cluster.started)], ["db:1", "migrate:1", "web:1"]);
});

t.test("docker start finds only a stopped service, by the names of docker compose", async t => {
  const cluster = new ProjectCluster();
  const Services = [stopped(projectSpec("db")), projectSpec("web")];
  await cluster.up({}, { Services, ContainerNames: { shop_db: "sql" } });
  const find = (ref: string) => cluster.call("service.startable", { ref });
  const db = { id: cluster.store.view.serviceByName("shop_db")?.id };
  const names = ["sql", "shop-db-1", "shop-web-1", "db"];
  t.strictSame(await Promise.all(names.map(find)), [db, db, null, null]);
});

t.test("a service does not wait for a dependency that was left out", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ web: { image: "web:1", after: "db" } });
  t.strictSame(cluster.pass(40).started, ["web:1"]);
});
