import t from "tap";
import { exactly } from "../../support/exactly.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

/** `restart` and `required` in the `depends_on` of a compose project. */

t.test("a new version of a dependency restarts those that ask for it", async t => {
  const cluster = new ProjectCluster();
  const RestartsWith = { shop_web: "shop_db", shop_proxy: "shop_web" };
  const others = { web: { after: "db" }, worker: { after: "db" }, proxy: { after: "web" } };
  const up = (image: string) => cluster.pass().up({ db: { image }, ...others }, { RestartsWith });
  await up("db:1");
  t.strictSame((await up("db:2")).changes, ["db: image db:2", "web: restart"]);
  const status = () => cluster.call("stack.status", { name: "shop", release: 0, withSpecs: true });
  t.equal((await status()).outdatedTasks?.length, 2);
  t.strictSame((await up("db:2")).changes, []);
  t.match(await status(), { outdatedTasks: exactly([]) });
});

t.test("a dependency that never starts blocks only those that require it", async t => {
  const cluster = new ProjectCluster();
  cluster.missing.add("cache:1");
  await cluster.up({
    cache: { image: "cache:1" },
    web: { after: "cache:optional" },
    worker: { after: "cache" },
  });
  t.strictSame(cluster.pass().runs(), ["web app:1"]);
});
