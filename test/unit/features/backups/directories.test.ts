import t, { type Test } from "tap";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MS_PER_MINUTE } from "../../../../src/base/units.ts";
import type { OperationContext } from "../../../../src/control/context.ts";
import { Backups } from "../../../../src/features/backups/backups.ts";
import { bucketView } from "../../../../src/features/backups/core/bucket-view.ts";
import {
  pathsInside,
  sourceNames,
  unsavedData,
  volumesBinding,
} from "../../../../src/features/backups/core/coverage.ts";
import { backupProblems } from "../../../../src/features/backups/core/problems.ts";
import { snapshotsIn, tagsOf } from "../../../../src/features/backups/core/snapshots.ts";
import { lostDirectories } from "../../../../src/features/backups/ops/lost-directories.ts";
import type { Mount, ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { LeftOut } from "../../../../src/model/node/volume-work.ts";
import { withConstraint } from "../../../../src/model/service/edit-spec.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { storedName } from "../../../../src/model/volumes/directories.ts";
import { newDueTimesReader } from "../../../../src/orchestrator/due-times.ts";
import { never } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";
import { elapse } from "../../../support/virtual-run.ts";

/** Which directories of hosts get backups, what is reported of the others, and who may restore them. */

const DATA = "shop:/srv/data";
const bind = (Source: string, more: Mount = {}): Mount => ({
  Type: "bind",
  Source,
  Target: Source,
  ...more,
});
const volume = (Source: string, Options?: Record<string, string>): Mount => ({
  Type: "volume",
  Source,
  Target: `/${Source}`,
  ...(Options && { VolumeOptions: { DriverConfig: { Name: "local", Options } } }),
});

function service(name: string, Mounts: readonly Mount[], labels: Record<string, string> = {}) {
  const spec = projectSpec(name, { labels: { "swarmd.data": "keep", ...labels } });
  const TaskTemplate = { ...spec.TaskTemplate, ContainerSpec: { Image: "app:1", Mounts } };
  return withConstraint({ ...spec, Name: `shop_${name}`, TaskTemplate }, "node.hostname==n1");
}

async function project(...Services: readonly ServiceSpec[]) {
  const cluster = new ProjectCluster();
  const { store, clock } = cluster;
  await cluster.up({}, { Services });
  cluster.pass();
  const row = { id: BUCKET_ID, address: "/mnt/b", credentials: {}, password: "p", isPaused: false };
  store.put({ op: "create", table: "bucket", row });
  const backups = () => bucketView(store.view, clock.nowMs(), newDueTimesReader()).backups;
  const problems = () => backupProblems(store.view, backups()).map(({ text }) => text);
  return { cluster, view: store.view, backups, problems };
}

/** Runs the leader's duty, with a node whose jobs fail while they have one of `faults`. */
function lead(t: Test, { store, clock, rng }: ProjectCluster) {
  const faults = new Map<string, LeftOut | null>();
  const jobs: string[] = [];
  const ask = async (_: string, question: NodeQuestion): Promise<object> => {
    if (question.kind === "joint-backup") return { stage: "copied", atMs: clock.nowMs() };
    if (question.kind !== "volume-job" || question.start?.action !== "backup")
      return { state: "done" };
    const names = question.start.volumes.map(({ name }) => name);
    const fault = names.find(name => faults.has(name));
    if (fault !== undefined) return { state: "failed", error: "no", leftOut: faults.get(fault) };
    jobs.push(names.sort().join(" "));
    return {
      state: "done",
      result: { pauseMs: 1, bytes: names.map(() => 1), atMs: clock.nowMs() },
    };
  };
  const nothing = async (): Promise<void> => undefined;
  const cluster = {
    backUp: async () => ({ atMs: clock.nowMs(), bytes: 1, fault: null }),
    verify: nothing,
  };
  const catalog = { prepare: nothing, complete: async () => 1, expire: nothing, check: nothing };
  const term = new AbortController();
  t.teardown(() => term.abort());
  const deps = { store, clock, ids: new RngIdSource(rng), logger: silentLogger, cluster, catalog };
  new Backups({ ...deps, carrier: { ask }, nodeId: "n3" }).run(term.signal).catch(() => undefined);
  /** Returns the jobs that have succeeded in these minutes. */
  const pass = async (minutes: number): Promise<readonly string[]> => {
    for (let i = 0; i < minutes; i += 1) await elapse(clock, MS_PER_MINUTE);
    return jobs.splice(0);
  };
  return { faults, pass };
}

t.test("each written directory is one source, however it is mounted", async t => {
  const { view, problems } = await project(
    service("db", [
      bind("/srv/data/"),
      bind("/srv/data/wal"),
      bind("/srv/database"),
      volume("shop_db"),
    ]),
    service("web", [
      bind("/srv/data"),
      volume("shop_up", { type: "none", o: "bind", device: "/srv/up" }),
    ]),
    service("files", [bind("/opt/big"), bind("/opt/big/db")], { "swarmd.backup.skip": "/opt/big" }),
  );
  t.strictSame(sourceNames(view), [
    "shop:/opt/big",
    "shop:/opt/big/db",
    DATA,
    "shop:/srv/database",
    "shop:/srv/up",
    "shop_db",
  ]);
  t.strictSame(problems(), []);
  t.strictSame(
    [DATA, "shop:/srv/up"].map(name => volumesBinding(view, name)),
    [[], ["shop_up"]],
  );
});

t.test("mounts without data are neither backed up nor a problem", async t => {
  const system = [
    "/var/run/docker.sock",
    "/etc/localtime",
    "/proc",
    "/sys/fs",
    "/dev/dri",
    "/",
    "/tmp",
    "/var/lib/docker/volumes",
    "/var/lib/docker/volumes/php/_data/fpm.sock",
    "/usr/src/linux-headers-6.12",
  ];
  const { view, problems } = await project(
    service("agent", [
      ...system.map(path => bind(path, { Target: `/host${path}` })),
      bind("/srv", { ReadOnly: true }),
    ]),
    service("cache", [volume("shop_cache"), volume("shop_tmp", { type: "tmpfs" })], {
      "swarmd.data": "disposable",
    }),
  );
  t.strictSame([sourceNames(view), problems()], [[], []]);
});

t.test("data without a backup is a problem until a label says that it needs none", async t => {
  const mounts = [
    bind("/home"),
    bind("/var/lib/docker/volumes/old/_data"),
    bind("/run/media/disk"),
    bind("/usr/src/app/data"),
    volume("shop_nfs", { type: "nfs" }),
    volume("shop_disk", { device: "/dev/sdb" }),
  ];
  const specs = (labels: Record<string, string>): readonly ServiceSpec[] => [
    service("web", mounts, labels),
    { ...service("each", [bind("/srv/each"), volume("shop_each")], labels), Mode: { Global: {} } },
    {
      ...service("stack", [bind("/srv/stack")]),
      Labels: { "com.docker.stack.namespace": "shop", ...labels },
    },
  ];
  const { cluster, view, problems } = await project(...specs({}));
  t.strictSame(sourceNames(view), []);
  t.strictSame(problems().sort(), [
    "/home of shop_web has no backup",
    "/run/media/disk of shop_web has no backup",
    "/srv/each of shop_each has no backup",
    "/srv/stack of shop_stack has no backup",
    "/usr/src/app/data of shop_web has no backup",
    "/var/lib/docker/volumes/old/_data of shop_web has no backup",
    "shop_disk of shop_web has no backup",
    "shop_each of shop_each has no backup",
    "shop_nfs of shop_web has no backup",
  ]);
  cluster.store.put({ op: "delete", table: "bucket", id: BUCKET_ID });
  t.strictSame(problems(), [], "not without a bucket");
  t.strictSame((await project(...specs({ "swarmd.backup": "off" }))).problems(), []);
});

t.test("directories do not make a project too large for its backup", async t => {
  const paths = Array.from({ length: 20 }, (_, i) => bind(`/srv/${10 + i}`));
  const { view } = await project(service("db", [...paths, volume("shop_db")]));
  t.equal(sourceNames(view).length, 20);
  t.strictSame(
    unsavedData(view).map(({ place }) => place),
    ["/srv/29"],
  );
});

t.test("a node of 0.8.0 gets no directories", async t => {
  const { cluster, view } = await project(service("db", [bind("/srv/data"), volume("shop_db")]));
  setVersion(cluster.store, "0.8.0", "n1");
  t.strictSame(await lead(t, cluster).pass(1), ["shop_db"]);
  t.match(unsavedData(view)[0]?.reason, "node n1 runs an older swarmd");
});

t.test("a directory is copied in the pause of all that shares its containers", async t => {
  const { cluster } = await project(
    service("db", [bind("/srv/data"), volume("shop_db")]),
    service("web", [bind("/srv/data/uploads"), volume("shop_web")]),
    service("other", [bind("/srv/other")]),
  );
  t.strictSame((await lead(t, cluster).pass(1)).toSorted(), [
    `${DATA} shop_db shop_web`,
    "shop:/srv/other",
  ]);
});

for (const [what, fault] of [
  ["that the node blames", { names: [DATA], hasData: true }],
  ["whose first backup fails", null],
] as const) {
  t.test(`a directory ${what} stays out until it has succeeded alone`, async t => {
    const { cluster, problems } = await project(
      service("db", [bind("/srv/data"), volume("shop_db")]),
    );
    const { faults, pass } = lead(t, cluster);
    faults.set(DATA, fault);
    t.strictSame(await pass(1), ["shop_db"]);
    t.strictSame(problems(), [`The backup of ${DATA} has a problem`]);
    t.strictSame(await cluster.call("stack.backUp", { name: "shop" }), ["shop_db"]);
    t.strictSame(await pass(1), ["shop_db"]);
    t.match(await cluster.call("stack.data", { name: "shop" }), {
      unsaved: exactly([{ place: "/srv/data" }]),
    });
    faults.clear();
    t.strictSame(await pass(5), [DATA]);
    await cluster.call("stack.backUp", { name: "shop" });
    t.strictSame([await pass(1), problems()], [[`${DATA} shop_db`], []]);
    faults.set(DATA, null);
    await cluster.call("stack.backUp", { name: "shop" });
    t.strictSame(await pass(1), [], "from then on, it fails like a volume");
  });
}

t.test("a release needs the backup of a directory that has had some", async t => {
  const { cluster } = await project(service("db", [bind("/srv/data")]));
  const { faults, pass } = lead(t, cluster);
  t.strictSame(await pass(130), [DATA, DATA, DATA]);
  faults.set(DATA, { names: [DATA], hasData: true });
  await cluster.call("stack.backUp", { name: "shop" });
  await pass(1);
  t.match(await cluster.call("stack.data", { name: "shop" }), {
    unsaved: exactly([{ place: "/srv/data", hadBackups: true }]),
  });
  const job = { ...service("migrate", []), Mode: { ReplicatedJob: {} } };
  const plan = await cluster.up({}, { Services: [job], isPlan: true });
  t.match(plan, { needsBackup: true, canPrepareBackup: false });
});

t.test("a socket with any name is no problem, and does not stop a release", async t => {
  const { cluster, backups, problems } = await project(service("db", [bind("/srv/data")]));
  const { faults, pass } = lead(t, cluster);
  faults.set(DATA, { names: [DATA], hasData: false });
  await pass(130);
  t.strictSame([backups().map(({ name }) => name), problems()], [["(cluster)"], []]);
  t.strictSame(await cluster.call("stack.backUp", { name: "shop", claim: true }), []);
});

t.test("a directory gets its own backups while the one around it is left out", async t => {
  const mounts = [bind("/srv/data"), bind("/srv/data/db"), bind("/srv/data/tmp")];
  const { cluster, view } = await project(
    service("db", mounts, { "swarmd.backup.skip": "/srv/data/tmp" }),
  );
  t.strictSame([sourceNames(view), pathsInside(view, DATA)], [[DATA], ["/srv/data/db"]]);
  const { faults, pass } = lead(t, cluster);
  faults.set(DATA, { names: [DATA], hasData: true });
  t.strictSame(await pass(2), [`${DATA}/db`]);
  faults.clear();
  t.strictSame(await pass(10), [DATA]);
  t.equal(sourceNames(view).includes(`${DATA}/db`), false);
});

t.test("only an admin reaches the content of a directory", async t => {
  const { cluster } = await project(service("db", [bind("/srv/data")]));
  const snapshot = { id: "s", atMs: 1, bytes: 1, generation: 1, isLive: false, isForeign: false };
  cluster.snapshots.set(DATA, [snapshot]);
  const flags = { id: "r", atMs: null, force: false, isPlan: true };
  const restore = () =>
    cluster.call("stack.restore", {
      ...flags,
      name: "shop",
      to: null,
      lastRelease: 0,
      interruptsJobs: false,
    });
  t.match(await restore(), {
    volumes: exactly([{ name: DATA, host: "n1" }]),
    staying: exactly([]),
  });
  await t.rejects(
    cluster.call("volume.restore", { ...flags, name: DATA, to: "" }),
    /with its project/,
  );
  const copies = [storedName(DATA), `${storedName(DATA)}.before-20260101-000000`, "swarmd-still-1"];
  const mount = (name: string) => cluster.up({ web: { volume: name } }, { isPlan: true });
  for (const project of ["shop", ""]) {
    cluster.person = { name: "ci", rights: [{ role: "deploy", project }] };
    t.strictSame(
      await cluster.call("stack.backUp", { name: "shop" }),
      [DATA],
      "a release may save it",
    );
    await t.rejects(restore(), /mount of \/srv\/data.*only a cluster admin/);
    const refusal =
      project === "" ? /only a cluster admin/ : /only a cluster admin|not found|outside/;
    for (const name of [DATA, ...copies]) {
      await t.rejects(
        cluster.call("volume.prepareBackupExport", { name, atMs: null, paths: [] }),
        refusal,
      );
      await t.rejects(cluster.call("volume.prepareExport", { name, node: "n1" }), refusal);
    }
    for (const name of [...copies, '{{"swarmd-still-1"}}']) await t.rejects(mount(name), refusal);
    await t.resolves(mount("shop_swarmd-dir-1"));
  }
});

t.test("a restored cluster fills only the empty directories of new hosts", async t => {
  const { cluster, view } = await project(service("db", [bind("/srv/data")]));
  const joinedAtMs = view.table("nodes").get("n1")?.createdAtMs ?? 0;
  const obstacles = async (writer: number, answer: () => object): Promise<readonly string[]> => {
    cluster.store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields: { writer } });
    const ctx = { view, signal: never, asker: { ask: async () => answer() } };
    return (await lostDirectories(ctx as unknown as OperationContext)).map(
      ({ obstacle }) => obstacle,
    );
  };
  const report = (isEmpty: boolean) => () => ({ volumes: [{ name: DATA, isEmpty }] });
  const silence = (): object => {
    throw new Error("timeout");
  };
  t.strictSame(await obstacles(joinedAtMs + 1, report(true)), [], "its host has survived");
  t.strictSame(await obstacles(joinedAtMs, report(true)), [""]);
  t.match((await obstacles(joinedAtMs, report(false))).join(), "it is not empty on n1");
  t.match((await obstacles(joinedAtMs, silence)).join(), "no answer from node n1");
  cluster.store.put({ op: "delete", table: "nodes", id: "n1" });
  t.match((await obstacles(joinedAtMs, silence)).join(), "no node has the name of its host");
});

t.test("any path survives the tags of a snapshot, and has a repository of its own", async t => {
  const volumes = [`shop:/srv/a,b;c'd"e\\f`, "shop:/srv/a/b", "shop:/srv/a-b"];
  const record = { volumes, oldDumps: [] };
  const tags = tagsOf({ atMs: 1, bytes: 1, generation: 1, isLive: false, record });
  t.strictSame(snapshotsIn([{ id: "s", tags: tags.join().split(",") }])[0]?.record, record);
  t.equal(new Set(volumes.map(storedName)).size, 3);
  t.equal(storedName(DATA), "swarmd-dir-shop-srv-data-59302638", "existing buckets have this name");
});
