import t from "tap";
import type { ComposeMount } from "../../../../src/model/node/compose-mounts.ts";
import { taskName } from "../../../../src/model/service/task-context.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";

const SERVICES = { db: { volume: "shop_data" } };
const OLD: ComposeMount = {
  container: "shop-db-1",
  project: "shop",
  service: "db",
  number: "1",
  directory: "/srv/shop",
  source: "/srv/shop/data",
  volume: "",
  target: "/data",
  isRunning: false,
  ranAtMs: 0,
};

function clusterWith(mounts: Record<string, ComposeMount | Error>): ProjectCluster {
  const cluster = new ProjectCluster();
  for (const [id, one] of Object.entries(mounts)) cluster.composeMounts.set(id, one);
  return cluster;
}

t.test("no volume starts empty beside the data of docker compose", async t => {
  const up = (mounts: Record<string, ComposeMount | Error>) => clusterWith(mounts).up(SERVICES);
  await t.rejects(up({ n2: OLD }), /would start empty, .* \/srv\/shop\/data on n2/);
  await t.rejects(up({ n2: { ...OLD, volume: "anonymous" } }), /would start empty/);
  await t.rejects(up({ n2: { ...OLD, isRunning: true } }), /shop-db-1 on n2 uses .*Stop it first/);
  await t.rejects(up({ n1: OLD, n2: OLD }), /on n1 and in .* on n2/);
  await t.rejects(up({ n2: new Error("no answer") }), {
    code: "unavailable",
    message: /n2 cannot tell .*: no answer/,
  });
  await t.resolves(up({ n2: { ...OLD, volume: "shop_data" } }), "the same volume needs no copy");
});

t.test(
  "a directory counts again only if its container has run since the volume was made",
  async t => {
    const cluster = new ProjectCluster();
    await cluster.up(SERVICES);
    await cluster.pass(5).call("service.remove", { ref: "shop_db" });
    for (const [ranAtMs, count] of [
      [0, 0],
      [cluster.pass(60).clock.nowMs(), 1],
    ] as const) {
      cluster.composeMounts.set("n2", { ...OLD, ranAtMs });
      t.equal((await cluster.up(SERVICES, { isPlan: true })).directories?.length, count);
    }
  },
);

t.test("no database starts on a host's path that a standalone container uses", async t => {
  const cluster = clusterWith({ n1: { ...OLD, project: "", isRunning: true } });
  const ContainerSpec = {
    Image: "redis",
    Mounts: [{ Type: "bind", Source: OLD.source, Target: "/data" }],
  } as const;
  await t.rejects(
    cluster.up({}, { Services: [{ ...projectSpec("db"), TaskTemplate: { ContainerSpec } }] }),
    /Stop it first/,
  );
});

t.test(
  "the anonymous volume of a task is copied, and its service is named for the stop",
  async t => {
    const cluster = new ProjectCluster();
    await cluster.up({ db: {} });
    const [container = ""] = cluster.pass().store.view.table("tasks").unordered().map(taskName);
    cluster.composeMounts.set("n1", { ...OLD, container, isRunning: true });
    const { directories, obstacles } = await cluster.up(SERVICES, { isPlan: true });
    t.strictSame([directories?.[0]?.service, obstacles], ["shop_db", []]);
    await t.rejects(cluster.up(SERVICES), /would start empty/);
  },
);
