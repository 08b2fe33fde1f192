import t from "tap";
import { mayTake } from "../../../src/images/core/rights.ts";
import { started, stopped } from "../../../src/model/service/stopped-spec.ts";
import { exactly } from "../../support/exactly.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

/** `depends_on` in a compose project, and the restarts of a deployment. */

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

t.test("the image of a waiting service may fill a new volume first", async t => {
  const cluster = new ProjectCluster();
  const image = `web@sha256:${"1".repeat(64)}`;
  const web = { image, volume: "shop_data", after: "job:completed" };
  const taskOfJob = async (version: string) => {
    await cluster.up({ job: { image: version, isJob: true, volume: "shop_data" }, web });
    const { view } = cluster.pass().store;
    const job = view.serviceByName("shop_job");
    return view.tasksOfService(job?.id ?? "").find(one => one.specVersion === job?.specVersion);
  };
  cluster.busy.add("job:1");
  const first = await taskOfJob("job:1");
  t.strictSame(
    first?.volumeSources,
    ["job:1", image].map(image => ({ volume: "shop_data", image, path: "/data" })),
  );
  t.ok(mayTake(cluster.store.view, image, first?.nodeId ?? ""));
  cluster.busy.clear();
  cluster.pass();
  const second = await taskOfJob("job:2");
  t.strictSame([second?.requiredVolumes, second?.volumeSources], [["shop_data"], undefined]);
});

t.test("a release restarts the services that are to be recreated", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ cache: {}, db: {}, web: {} });
  const next = { cache: {}, db: {}, web: { image: "app:2" } };
  const { changes } = await cluster.pass().up(next, { Recreate: ["shop_db", "shop_web"] });
  t.strictSame(changes, ["db: restart", "web: image app:2"]);
});

t.test("a stopped service starts after what its completed job depends on", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({
    db: { image: "db:1", node: "n1" },
    migrate: { image: "job:1", isJob: true, after: "db" },
    web: { after: "migrate:completed" },
  });
  for (const name of ["web", "db"]) await cluster.pass().update(name, stopped);
  cluster.pass().setNode("n1", "ready", "pause");
  for (const name of ["db", "web"]) await cluster.update(name, started);
  t.strictSame(cluster.pass().runs(), []);
  cluster.setNode("n1", "ready", "active");
  t.strictSame(cluster.pass().runs(), ["db db:1", "web app:1"]);
});
