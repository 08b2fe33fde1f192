import t from "tap";
import type { ContainerSpec } from "../../../src/model/api/service-spec.ts";
import { provenCreatorOf, rivalOf, type Stranger } from "../../../src/worker/core/rivals.ts";
import { type SimNode, startedNode } from "../../support/sim-node.ts";
import { assign, aTask } from "../../support/tasks.ts";
import { drive, elapse } from "../../support/virtual-run.ts";

const DATA = "/var/lib/postgresql/data";
const POSTGRES = {
  Entrypoint: ["docker-entrypoint.sh"],
  Cmd: ["postgres"],
  Labels: {},
  Volumes: { [DATA]: {} },
};
const OF_COMPOSE = {
  "com.docker.compose.project": "shop",
  "com.docker.compose.service": "db",
  "com.docker.compose.oneoff": "False",
};
const OF_TASK = {
  "swarmd.cluster.id": "c1",
  "com.docker.swarm.task.id": "earlier",
  "com.docker.swarm.service.name": "shop_db",
};
const AUDIT_MS = 61_000;

const db = (id = "a", container: ContainerSpec = {}) =>
  aTask({
    id,
    task: { serviceName: "shop_db" },
    spec: { Name: "shop_db" },
    container: {
      Image: "postgres:17",
      Args: [],
      Mounts: [{ Type: "volume", Source: "shop_data", Target: DATA }],
      ...container,
    },
  });

const stranger = (fields: Partial<Stranger> = {}): Stranger => ({
  ...POSTGRES,
  id: "0123456789",
  name: "other",
  isRunning: true,
  stopGraceMs: null,
  imageName: "postgres:17",
  image: POSTGRES,
  env: [],
  writes: [{ volume: "shop_data", target: DATA }],
  ...fields,
});

const DUMP = { Cmd: ["pg_dump", "-h", "postgres", "shop"] };
const committed = (Labels: Stranger["Labels"]) => ({ Labels, image: { ...POSTGRES, Labels } });

t.test("old containers and second servers are rivals", async t => {
  const launcher = {
    Entrypoint: ["entrypoint.sh"],
    Cmd: ["/opt/bitnami/scripts/postgresql/run.sh"],
  };
  const cases: Record<string, readonly [Partial<Stranger>, string]> = {
    "of docker compose": [{ ...DUMP, Labels: OF_COMPOSE }, "old container"],
    "of another cluster": [{ Labels: { ...OF_TASK, "swarmd.cluster.id": "c0" } }, "old container"],
    "without its image": [{ ...DUMP, Labels: OF_TASK, image: null }, "old container"],
    "a plain server": [{}, "database server"],
    "with only flags": [{ Cmd: ["-c", "fsync=off"] }, "database server"],
    "in an image of any name": [{ imageName: "mine" }, "database server"],
    "by a launcher": [{ ...launcher, image: { ...POSTGRES, ...launcher } }, "database server"],
    "at another path": [
      { env: ["PGDATA=/pg"], writes: [{ volume: "shop_data", target: "/pg" }] },
      "database server",
    ],
  };
  for (const [name, [fields, is]] of Object.entries(cases))
    t.equal(rivalOf(stranger(fields), db())?.is, is, name);
  const ofSlot = db("a", { Mounts: [{ Type: "volume", Source: "d{{.Task.Slot}}", Target: DATA }] });
  t.equal(rivalOf(stranger({ writes: [{ volume: "d1", target: DATA }] }), ofSlot)?.volume, "d1");
});

t.test("tools that look like them are not", async t => {
  const script = { Entrypoint: [], Cmd: ["/backup.sh"] };
  const cases: Record<string, Partial<Stranger>> = {
    pg_dump: DUMP,
    tar: { Cmd: ["sh", "-c", `tar -C ${DATA} -cf /backup/postgres .`] },
    "with its own entrypoint": { Entrypoint: ["pg_basebackup"], Cmd: ["-D", DATA] },
    "a tool's image": { ...script, image: { ...POSTGRES, ...script } },
    "of docker compose run": {
      ...DUMP,
      Labels: { ...OF_COMPOSE, "com.docker.compose.oneoff": "True" },
    },
    "another service": { ...DUMP, Labels: { ...OF_COMPOSE, "com.docker.compose.service": "dump" } },
    "a commit of a task": { ...DUMP, ...committed(OF_TASK) },
    "a commit of an old container": { ...DUMP, ...committed(OF_COMPOSE) },
    "a server that puts its archives there": { writes: [{ volume: "shop_data", target: "/wal" }] },
    "a stopped server": { isRunning: false },
  };
  for (const [name, fields] of Object.entries(cases))
    t.equal(rivalOf(stranger(fields), db()), null, name);
  const [one, two] = [[`PGDATA=${DATA}/one`], [`PGDATA=${DATA}/two`]];
  t.equal(rivalOf(stranger({ env: one }), db("a", { Env: two })), null, "separate directories");
  t.equal(rivalOf(stranger(), db("a", { Args: DUMP.Cmd })), null, "the task is the tool");
});

t.test("only labels that the image lacks prove a container to be the cluster's", async t => {
  const creator = (fields: Partial<Stranger>) => provenCreatorOf(stranger(fields), "c1");
  t.equal(creator({ Labels: OF_TASK }), "earlier");
  t.equal(creator(committed(OF_TASK)), null);
  t.equal(creator({ Labels: OF_TASK, image: null }), null);
  t.equal(creator({ Labels: { ...OF_TASK, "swarmd.cluster.id": "c0" } }), null);
  const later = { ...OF_TASK, "com.docker.swarm.task.id": "later" };
  t.equal(creator({ ...committed(OF_TASK), Labels: later }), "later", "a task of such an image");
});

const rivalsOf = async (node: SimNode) =>
  (await drive(node.clock, node.agent.describe())).rivals?.map(one => one.name);
const untilReason = (node: SimNode, id: string, reason: RegExp): Promise<void> =>
  node.until(() => reason.test(node.statuses.get(id)?.err ?? ""), `${id} says why it waits`);

t.test("a rival holds a start back, but the audit stops no task for it", async t => {
  const node = await startedNode();
  const { strangers } = node.executor;
  strangers.set("tool", stranger({ ...DUMP, id: "tool" }));
  strangers.set("old", stranger({ id: "old", name: "shop-db-1", Labels: OF_COMPOSE }));
  await node.apply([assign(db())], true);
  await untilReason(node, "a", /stop of container shop-db-1, which writes to volume shop_data/);
  t.strictSame([node.running(), await rivalsOf(node)], [[], ["shop-db-1"]]);
  strangers.delete("old");
  t.equal((await node.reaches("a", "running")).err, "");
  t.equal(await rivalsOf(node), undefined);
  strangers.set("second", stranger({ id: "second" }));
  await elapse(node.clock, AUDIT_MS);
  t.strictSame([node.running(), await rivalsOf(node), node.calls("stop")], [["a"], ["other"], 0]);

  node.executor.examine = () => Promise.reject(new Error("no answer"));
  await elapse(node.clock, AUDIT_MS);
  t.strictSame(await rivalsOf(node), ["other"], "a failed audit ends no problem");
  await node.apply([assign(db("b"))]);
  await untilReason(node, "b", /cannot tell who else writes to its volumes: no answer/);
  t.strictSame(node.running(), ["a"]);
  await node.stop();
});

t.test("a forgotten container with a container_name is stopped, and gives the name up", async t => {
  const node = await startedNode();
  const named = (id: string) => assign({ ...db(id), containerName: "database" });
  await node.apply([named("a")], true);
  await node.until(() => node.executor.idOf("database") !== undefined, "it has its name");
  const { containerId: forgotten } = await node.reaches("a", "running");
  await node.stop();
  await node.store.clear();
  await node.start();
  await node.apply([named("b")]);
  await untilReason(node, "b", /stop of container database/);
  t.strictSame(node.running(), ["a"], "until the managers have sent all tasks, it may have one");
  await node.apply([named("b")], true);
  const { containerId } = await node.reaches("b", "running");
  t.strictSame(node.running(), ["b"]);
  await node.until(() => node.executor.idOf("database") === containerId, "the name has passed on");
  await elapse(node.clock, AUDIT_MS);
  t.equal(node.executor.idOf(`database-old-${forgotten.slice(0, 6)}`), forgotten, "it stays");
  await node.stop();
});

t.test("a start costs one more call of the Engine, and only with a volume", async t => {
  const node = await startedNode();
  await node.run("plain");
  await node.apply([assign(db("a")), assign(db("b", { Args: DUMP.Cmd }))]);
  for (const id of ["plain", "a", "b"]) await node.reaches(id, "running");
  t.equal(node.calls("volumeWriters"), 2);
  await node.stop();
});
