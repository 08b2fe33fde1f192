import t from "tap";
import { addBucketCommands } from "../../../../cli/commands/bucket.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { type DataPlace, protectionOf } from "../../../../src/features/status/core/protection.ts";
import { stateText } from "../../../../src/model/answers/slot-views.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { fakeDaemon, runProgram } from "../../../support/cli-rig.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, type ServiceForm } from "../../../support/project-cluster.ts";

const standby = (isArmed: boolean, hostname = "m2") => ({
  standby: { hostname, atMs: 1, isArmed },
});

type Places = Record<string, Partial<DataPlace>>;
const SAVED = { backedUpAtMs: 2 };
const CASES: readonly (readonly [Places, number | null, string, boolean])[] = [
  [{ cache: { data: "disposable" } }, null, "it has no data in volumes or host paths", false],
  [
    { a: SAVED, b: { backedUpAtMs: 1, ...standby(true) } },
    1,
    "it waits until you restore a",
    false,
  ],
  [{ a: SAVED, b: {} }, 2, "there is no copy of b, and it waits until you restore a", true],
  [{ a: SAVED, b: { isExempt: true } }, 2, "it waits until you restore a, and it loses b", false],
  [{ a: { ...SAVED, data: "plain" } }, 2, "it starts without the data of a", true],
  [{ db: standby(true) }, null, "its data fails over", false],
  [{ db: standby(false) }, null, "it waits until you promote the standby of db", false],
  [{ db: standby(false, "") }, null, "there is no copy of db", true],
];

t.test("each volume has its part in what the loss of a host means", async t => {
  const usual = { data: "kept", backedUpAtMs: null, isExempt: false } as const;
  for (const [byName, backedUpAtMs, text, isAtRisk] of CASES) {
    const places = Object.entries(byName).map(([name, fields]) => ({ ...usual, name, ...fields }));
    t.hasStrict(protectionOf(places), { backedUpAtMs, text, isAtRisk }, text);
  }
});

/** The project `shop` with a bucket. These volumes and directories have a backup. */
async function project(services: Record<string, ServiceForm>, saved: readonly string[] = []) {
  const cluster = new ProjectCluster();
  await cluster.up(services);
  const { store, clock } = cluster.pass();
  const row = { id: BUCKET_ID, address: "/mnt/b", credentials: {}, password: "p", isPaused: false };
  store.put({ op: "create", table: "bucket", row });
  const atMs = clock.nowMs();
  for (const name of saved) {
    const last = { atMs, bytes: 1, pauseMs: 0, generation: atMs, id: "a" };
    store.put({ op: "create", table: "backups", row: { ...newBackup(name, atMs), last } });
  }
  const summary = async () => (await cluster.call("project.list", {}))[0];
  return { cluster, atMs, summary };
}

t.test("a project that is down keeps its releases and backups in the lists", async t => {
  const data = ["shop_db", "shop:/srv/files"];
  const { cluster, atMs, summary } = await project(
    { db: { volume: "shop_db" }, web: { bind: "/srv/files" } },
    data,
  );
  t.hasStrict(await summary(), { name: "shop", isDown: false, current: 1 });
  t.equal((await cluster.call("bucket.status", {})).unused, undefined);
  await cluster.call("stack.down", { name: "shop", request: {} });
  cluster.pass();
  t.match(await summary(), {
    isDown: true,
    release: { number: 2, state: "down" },
    data: exactly(data),
    protection: { backedUpAtMs: atMs, isAtRisk: false },
  });
  const bucket = await cluster.call("bucket.status", {});
  const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/bucket": bucket });
  const { out } = await runProgram(socket, ["bucket", "status"], addBucketCommands);
  for (const name of data) t.match(out, new RegExp(`^${name} +not in use +.* ago`, "m"));
});

t.test("data in a path of the host counts, and a label exempts only its own volume", async t => {
  const inPath = await project({ db: { bind: "/srv/db" } });
  t.hasStrict((await inPath.summary())?.protection, {
    text: "there is no copy of shop:/srv/db",
    isAtRisk: true,
  });
  const inner = await project({ db: { bind: "/srv/db/wal" } }, ["shop:/srv/db"]);
  t.equal((await inner.summary())?.protection.backedUpAtMs, inner.atMs);
  const { summary, atMs } = await project(
    { db: { volume: "shop_db" }, tmp: { volume: "shop_tmp", labels: { "swarmd.backup": "off" } } },
    ["shop_db"],
  );
  t.strictSame((await summary())?.protection, {
    backedUpAtMs: atMs,
    unsaved: ["shop_tmp"],
    text: "it waits until you restore shop_db, and it loses shop_tmp",
    isAtRisk: false,
  });
});

t.test("the volume of a replica that was scaled away is no longer in use", async t => {
  const volume = "spool-{{.Task.Slot}}";
  const { cluster, summary } = await project({ queue: { volume, replicas: 2 } }, ["spool-1"]);
  const states = async () =>
    (await cluster.call("volume.records", {})).map(one => `${one.name} ${stateText(one)}`).sort();
  t.strictSame(await states(), ["spool-1 in use", "spool-2 in use"]);
  await cluster.up({ queue: { volume, replicas: 1 } });
  cluster.pass();
  t.strictSame(await states(), ["spool-1 in use", "spool-2 left (latest data)"]);
  t.equal((await summary())?.protection.isAtRisk, false);

  const shared = await project({ queue: { volume: "spool", replicas: 2 } });
  await shared.cluster.up({ queue: { volume: "spool", replicas: 1 } });
  const volumes = await shared.cluster.pass().call("volume.records", {});
  t.strictSame(volumes.map(stateText), ["in use"], "a shared volume still is");
});

t.test("the plan of a drain names the services, and what they leave behind", async t => {
  const { cluster } = await project({
    db: { volume: "shop_db", node: "n1" },
    web: {},
  });
  const { view } = cluster.store;
  const hostOf = (name: string): string =>
    view
      .table("tasks")
      .unordered()
      .find(task => task.serviceName === name)?.nodeId ?? "";
  const plan = (ref: string, availability: string) =>
    cluster.call("node.plan", { ref, availability });
  t.match(await plan(hostOf("shop_web"), "drain"), {
    starting: exactly(["shop_web"]),
    recreated: exactly(["shop_web"]),
  });
  cluster.setNode("n1", "ready", "drain");
  cluster.pass();
  t.match(await plan("n1", "active"), {
    nodes: exactly([{ hostname: "n1", added: 1 }]),
    starting: exactly(["shop_db"]),
    recreated: exactly([]),
  });
});
