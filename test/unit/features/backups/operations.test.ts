import t from "tap";
import { GIB } from "../../../../src/base/units.ts";
import type { BucketCatalog, NodeAsker } from "../../../../src/control/ports.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { withheldUntil } from "../../../../src/features/backups/core/former-owners.ts";
import { neededShadowCopies } from "../../../../src/features/backups/core/needed-copies.ts";
import { lastOrderOf, writerOf } from "../../../../src/features/backups/core/receipts.ts";
import type { Snapshot } from "../../../../src/model/node/backup-work.ts";
import { STACK_LABEL } from "../../../../src/model/state/stack-names.ts";
import { removeData } from "../../../../src/model/volumes/backups.ts";
import { slotVolumeId } from "../../../../src/model/volumes/slot-volumes.ts";
import { anId, create, never, refusal } from "../../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../../support/control-rig.ts";
import { type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { aNode, aStatus, aTask } from "../../../support/rows.ts";

/** What the operations of the bucket refuse, and where a restore goes. */

const ACCESS = { address: "/mnt/backups", credentials: {}, password: "p".repeat(32) };
const RESTORE = { id: "restore", name: "data", to: "", atMs: null, force: false, isPlan: false };

function aSnapshot(digit: number, bytes = 100): Snapshot {
  return { id: String(digit).repeat(64), atMs: digit, bytes, generation: 1, isLive: false };
}

/** `db` runs on w1 with the volumes `data` and `wal`. w2 is empty. */
async function world(form: DataForm = { data: "keep" }) {
  const bucket = {
    clusterId: undefined as string | undefined,
    /** That of its last receipt. */
    writer: undefined as number | undefined,
    snapshots: [aSnapshot(2), aSnapshot(1)],
    /** Those of `wal`, if they differ. */
    ofWal: null as Snapshot[] | Error | null,
    partialId: "",
    isOfOther: false,
    hasRestic: true,
    isHostOn: false,
  };
  const catalog: BucketCatalog = {
    open: async ({ password }) => {
      if (password !== ACCESS.password) throw new Error("wrong password");
      return { clusterId: bucket.clusterId, writer: bucket.writer };
    },
    list: async (_, name) => {
      const found = (name === "wal" && bucket.ofWal) || bucket.snapshots;
      if (found instanceof Error) throw found;
      return found.map(one => ({ ...one, isForeign: false }));
    },
    images: async () => [],
    isPartial: async (_, __, { id }) => id === bucket.partialId,
    takeOver: async (claim, force) => {
      if (bucket.isOfOther && !force) throw new Error("another cluster has written");
      bucket.writer = writerOf(claim);
      return 7;
    },
  };
  const filled: Record<string, readonly string[]> = { w1: ["data", "wal"] };
  const ask: NodeAsker["ask"] = async (nodeId, question) => {
    if (question.kind === "can-back-up" && nodeId === "w2" && !bucket.hasRestic)
      throw new Error("restic is not installed");
    if (question.kind === "reach") return { reached: bucket.isHostOn };
    if (question.kind !== "measure-volumes") return {};
    const names = question.names.filter(name => filled[nodeId]?.includes(name));
    return {
      volumes: names.map(name => ({ name })),
      room: { bytes: GIB, files: 1e6 },
      hasRsync: true,
    };
  };
  const rig = controlRig({ catalog, asker: { ask, progress: () => null, expected: () => null } });
  const { store, client } = rig;
  const spec = { Role: "manager", Availability: "drain" } as const;
  store.put({
    op: "patch",
    table: "nodes",
    id: SELF_ID,
    fields: { spec },
  });
  for (const id of ["w1", "w2"]) {
    const row = aNode({ id });
    store.put({ op: "create", table: "nodes", row });
  }
  const serviceId = await create(rig, dataSpec("db", { volumes: ["data", "wal"], ...form }));
  const task = aTask({
    id: anId(),
    serviceId,
    serviceName: "db",
    nodeId: "w1",
    status: aStatus("running"),
  });
  store.put({ op: "create", table: "tasks", row: task });
  await client.call("bucket.set", ACCESS, never);
  for (const name of ["data", "wal"]) {
    const place = { id: slotVolumeId("w1", name), name, nodeId: "w1", releasedTask: null };
    const kind = form.data === "keep" && ({ kind: "kept" } as const);
    const last = { atMs: 0, bytes: 100, pauseMs: 1, generation: 0 };
    store.put(
      { op: "create", table: "volumes", row: { ...place, serviceName: "db", slot: 1, ...kind } },
      { op: "create", table: "backups", row: { ...newBackup(name, 0), last, isAwaited: true } },
    );
  }
  const warnings: string[] = [];
  return {
    ...rig,
    bucket,
    filled,
    warnings,
    warn: (text: string) => void warnings.push(text),
    isAwaited: () => store.view.table("backups").get("data")?.isAwaited,
    loseHost: () => {
      const status = { state: "down", message: "", addr: "" } as const;
      store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
    },
  };
}

t.test(
  "bucket set names hosts without restic, and leaves the backups of another cluster alone",
  async t => {
    const rig = await world();
    rig.bucket.hasRestic = false;
    t.strictSame(await rig.client.call("bucket.set", ACCESS, never, rig.warn), { unableNodes: 1 });
    t.strictSame(rig.warnings, ["node w2 cannot make backups: restic is not installed"]);
    t.equal(rig.isAwaited(), true, "the same bucket keeps its rows");
    const withNewFile = { ...ACCESS, password: "q".repeat(32) };
    t.match(await refusal(rig, "bucket.set", withNewFile), /wrong password.* bucket recovery-file/);
    rig.bucket.clusterId = "another";
    t.match(await refusal(rig, "bucket.set", { ...ACCESS, address: "/mnt/b" }), /another cluster/);
    const status = await rig.client.call("bucket.status", {}, never);
    t.equal(status.address, ACCESS.address);
    t.notMatch(JSON.stringify(status), ACCESS.password);
  },
);

t.test("a restore in place changes only the named volume, and keeps its data", async t => {
  const rig = await world();
  const { to, volumes } = await rig.client.call("volume.restore", { ...RESTORE, atMs: 1 }, never);
  t.equal(to, "w1");
  t.match(volumes, {
    length: 1,
    0: { name: "data", atMs: 1, keptAs: /^data\.before-\d{8}-\d{6}$/ },
  });
  t.match(await refusal(rig, "volume.restore", { ...RESTORE, id: "again" }), /is being moved/);
  t.match(
    await refusal(rig, "volume.restore", { ...RESTORE, name: "../cluster" }),
    /not a valid volume name/,
  );
});

t.test("after the loss of a host, all volumes of the service go to one node", async t => {
  const rig = await world();
  rig.loseHost();
  t.match(await refusal(rig, "volume.restore", RESTORE), /w1 is down and may still run db/);
  rig.bucket.snapshots = [aSnapshot(2, 1), aSnapshot(1)];
  const plan = await rig.client.call(
    "volume.restore",
    { ...RESTORE, isPlan: true },
    never,
    rig.warn,
  );
  t.match(plan, {
    to: "w2",
    silentHosts: exactly(["w1"]),
    volumes: exactly([{ name: "data" }, { name: "wal" }]),
  });
  t.match(rig.warnings[0], /has 1 B, and an earlier one has 100 B/);
  t.equal(rig.store.view.table("moves").size, 0);
  rig.bucket.snapshots = [aSnapshot(2, GIB)];
  t.match(await refusal(rig, "volume.restore", { ...RESTORE, force: true }), /w2 has no room/);
  t.strictSame(plan.rivals, [], "so little data is no reason to ask");
  rig.bucket.snapshots = [aSnapshot(2, 1), aSnapshot(1, GIB)];
  t.strictSame(
    (await rig.client.call("volume.restore", { ...RESTORE, isPlan: true }, never)).rivals,
    [1],
  );
});

t.test("ifOff needs no force, but is refused while the silent host is on", async t => {
  const rig = await world();
  rig.loseHost();
  const status = { ...aNode({ id: "w1" }).status, state: "down", addr: "10.9.9.9" } as const;
  rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
  const request = { ...RESTORE, ifOff: true };
  rig.bucket.isHostOn = true;
  for (const isPlan of [true, false])
    t.match(await refusal(rig, "volume.restore", { ...request, isPlan }), /host is on/);
  rig.bucket.isHostOn = false;
  t.match(await rig.client.call("volume.restore", request, never), { id: "restore", to: "w2" });
});

t.test("node rm lets a stateful replica start empty, and names its backup", async t => {
  const rig = await world({ data: "stateful" });
  rig.loseHost();
  await rig.client.call("node.remove", { ref: "w1", force: true }, never, rig.warn);
  t.match(rig.warnings[0], /volume data has a backup .* swarmd volume restore data --at /);
  t.equal(rig.isAwaited(), false);
});

t.test("a restored cluster waits for its first node before it judges the services", async t => {
  const rig = await world();
  const setState = (id: string, state: "unknown" | "ready") =>
    rig.store.put({
      op: "patch",
      table: "nodes",
      id,
      fields: { status: { state, message: "", addr: "" } },
    });
  rig.store.put({ op: "patch", table: "bucket", id: "bucket", fields: { isPaused: true } });
  for (const { id } of [...rig.store.view.table("nodes").all()]) setState(id, "unknown");
  const answer = rig.client.call("bucket.recover", { isPlan: true }, never);
  await new Promise(setImmediate);
  setState("w2", "ready");
  t.strictSame((await answer).unmet, []);
});

t.test("a restored cluster removes its old nodes without giving up their data", async t => {
  const rig = await world({ data: "stateful", host: "==w1" });
  rig.loseHost();
  t.match(await refusal(rig, "bucket.recover", { isPlan: false }), /was not restored/);
  rig.store.put(
    { op: "patch", table: "bucket", id: "bucket", fields: { isPaused: true } },
    { op: "delete", table: "backups", id: "data" },
  );
  rig.filled["w2"] = ["wal"];
  const lost = [
    { name: "data", isBackedUp: true, foundOn: [] },
    { name: "wal", isBackedUp: true, foundOn: ["w2"] },
  ];
  const unmet = [{ service: "db", constraints: ["node.hostname==w1"] }];
  for (const removed of [["w1"], []]) {
    t.strictSame(await rig.client.call("bucket.recover", { isPlan: false }, never), {
      removed,
      lost,
      directories: [],
      unmet,
    });
  }
  t.equal(rig.isAwaited(), true, "also if the state is older than the volume's first backup");
});

t.test("the restore of a lost volume names its standby", async t => {
  const rig = await world();
  const copy = { nodeId: SELF_ID, hostname: "m1", round: "r", atMs: 9_000 };
  const row = { id: "s", names: ["data"], homeId: "w1", copy, nodeIds: [SELF_ID] };
  rig.store.put({ op: "create", table: "standbys", row: { ...row, isArmed: false, reason: "" } });
  const warnings = async (): Promise<string> => {
    await rig.client.call("volume.restore", { ...RESTORE, isPlan: true }, never, rig.warn);
    return rig.warnings.join("\n");
  };
  t.notMatch(await warnings(), "standby");
  rig.loseHost();
  t.match(await warnings(), "the standby on m1 has the data of 00:00:09");
});

t.test("several volumes come back from one moment, with one move", async t => {
  const rig = await world();
  const plan = async (args: object) => {
    const { volumes } = await rig.client.call(
      "volume.restore",
      { ...RESTORE, isPlan: true, ...args },
      never,
      rig.warn,
    );
    return volumes.map(({ name, atMs }) => `${name}@${atMs}`);
  };
  rig.bucket.ofWal = [aSnapshot(1)];
  t.strictSame(await plan({}), ["data@2"]);
  t.match(rig.warnings, exactly([/present data stays in wal.* swarmd volume restore data,wal/]));
  t.strictSame(await plan({ others: ["wal"] }), ["data@1", "wal@1"]);
  await t.rejects(plan({ others: ["other"] }), /no service keeps both data and other/);
  rig.loseHost();
  t.strictSame(await plan({}), ["data@1", "wal@1"], "the host died between the two uploads");
  t.match(rig.warnings.at(-1), /a later backup of data is not taken/);
  rig.bucket.ofWal = new Error("403");
  await t.rejects(plan({}), /cannot read the backups of volume wal/);
  rig.bucket.ofWal = [aSnapshot(3)];
  t.strictSame(await plan({}), ["data@2", "wal@3"], "they were never copied together");
  rig.bucket.ofWal = null;
  rig.bucket.partialId = aSnapshot(2).id;
  t.strictSame(await plan({}), ["data@1", "wal@1"], "0.3 has saved a part of the files");
  await rig.client.call("volume.restore", { ...RESTORE, force: true }, never);
  t.match([...rig.store.view.table("moves").all()], {
    length: 1,
    0: { names: exactly(["data", "wal"]) },
  });
});

t.test("a restore says so if a volume never had a backup", async t => {
  const rig = await world();
  rig.bucket.snapshots = [];
  t.match(await refusal(rig, "volume.restore", RESTORE), /although one was made/);
  const fields = { last: null, failure: { atMs: 1, message: "pause too long", count: 1 } };
  rig.store.put({ op: "patch", table: "backups", id: "data", fields });
  t.match(await refusal(rig, "volume.restore", RESTORE), /data never had a backup.*pause too long/);
});

t.test("a bucket that another cluster writes to is resumed only by force", async t => {
  const rig = await world();
  const isPaused = () => rig.store.view.table("bucket").get("bucket")?.isPaused;
  rig.store.put({ op: "patch", table: "bucket", id: "bucket", fields: { isPaused: true } });
  rig.bucket.isOfOther = true;
  t.match(await refusal(rig, "bucket.resume", {}), /not resumed: another cluster has written/);
  t.equal(isPaused(), true);
  await rig.client.call("bucket.resume", { force: true }, never);
  t.strictSame([isPaused(), rig.isAwaited(), lastOrderOf(rig.store.view)], [false, true, 7]);
  t.equal(rig.store.view.table("bucket").get("bucket")?.acceptedOrder, 7);
  t.strictSame(await rig.client.call("bucket.keys", {}, never), ACCESS);
});

t.test(
  "a bucket that is set again is written to only if the last receipt is this cluster's",
  async t => {
    const rig = await world();
    const isPausedAfterSet = async (): Promise<boolean> => {
      await rig.client.call("bucket.unset", {}, never);
      await rig.client.call("bucket.set", ACCESS, never, rig.warn);
      return (await rig.client.call("bucket.status", {}, never)).isPaused;
    };
    t.equal(await isPausedAfterSet(), false);
    const original = rig.bucket.writer;
    rig.store.put({ op: "patch", table: "bucket", id: "bucket", fields: { writer: 5 } });
    t.strictSame([await isPausedAfterSet(), rig.bucket.writer], [true, original], "a drill");
    t.match(rig.warnings, exactly([/from a drill, or from this cluster's original/]));
    await rig.client.call("bucket.resume", { force: true }, never);
    t.strictSame([await isPausedAfterSet(), rig.bucket.writer], [false, 5]);
  },
);

t.test("the list of backups is refused for a name that nobody knows", async t => {
  const rig = await world();
  t.equal(await refusal(rig, "volume.snapshots", { name: "removed" }), "done", "the bucket has it");
  rig.bucket.snapshots = [];
  t.strictSame(await rig.client.call("volume.snapshots", { name: "data" }, never), []);
  t.match(
    await refusal(rig, "volume.snapshots", { name: "dtaa" }),
    "no service has volume dtaa, and the bucket has no backup of it",
  );
});

t.test("a project's key does not get the backups of a volume that was removed before", async t => {
  const { store } = await world();
  const right = { role: "deploy", project: "db" } as const;
  const row = { ...right, id: "k", name: "dev", address: "", expiresAtMs: 1e15, usedAtMs: 0 };
  store.put({ op: "create", table: "access", row });
  const madeMs = store.view.table("access").get("k")?.createdAtMs ?? 0;
  const until = () => withheldUntil(store.view, { name: "dev", rights: [right] }, "data", madeMs);
  t.equal(until(), undefined);
  for (const ms of [-1, 1, 2]) store.put(...removeData(store.view, "data", madeMs + ms));
  t.equal(until(), madeMs - 1, "its own removals change nothing");
  t.equal(withheldUntil(store.view, null, "data", madeMs), undefined);
});

t.test("an earlier project of that name is no rival when the host is lost", async t => {
  const rig = await world();
  rig.bucket.snapshots = [aSnapshot(2), aSnapshot(1, GIB)].map(one => {
    const history = { beganAtMs: one.atMs, release: 1, code: "", jobs: [], others: [], gaps: [] };
    return { ...one, generation: one.atMs, record: { volumes: [], oldDumps: [], history } };
  });
  const plan = () => rig.client.call("volume.restore", { ...RESTORE, isPlan: true }, never);
  t.strictSame((await plan()).rivals, [1]);
  rig.loseHost();
  t.strictSame((await plan()).rivals, []);
});

t.test("a lost volume is restored beside the other data of its project", async t => {
  for (const nodeId of ["w2", "w3"]) {
    const rig = await world();
    const { store } = rig;
    const row = aNode({ id: "w3" });
    store.put({ op: "create", table: "nodes", row });
    await create(rig, dataSpec("web", { data: "keep", volumes: ["up"] }));
    for (const { id, spec } of [...store.view.table("services").all()]) {
      const Labels = { ...spec.Labels, "swarmd.compose": "true", [STACK_LABEL]: "blog" };
      store.put({ op: "patch", table: "services", id, fields: { spec: { ...spec, Labels } } });
    }
    const place = { id: slotVolumeId(nodeId, "up"), name: "up", nodeId, releasedTask: null };
    store.put({
      op: "create",
      table: "volumes",
      row: { ...place, serviceName: "web", slot: 1, kind: "kept" },
    });
    rig.loseHost();
    t.equal(
      (await rig.client.call("volume.restore", { ...RESTORE, isPlan: true }, never)).to,
      nodeId,
    );
  }
});

t.test("the weekly start stays until it is turned off, which forgets its results", async t => {
  const rig = await world();
  const { client, store } = rig;
  const stored = () => store.view.table("bucket").get("bucket");
  t.match(await refusal(rig, "bucket.checkStart", {}), /no compose project has a/);
  await client.call("bucket.set", { ...ACCESS, startsWeekly: true }, never);
  await client.call("bucket.set", { ...ACCESS, address: "/mnt/other" }, never);
  t.hasStrict(await client.call("bucket.status", {}, never), { startsWeekly: true });
  const startChecks = [{ project: "shop", isRequested: false, results: [] }];
  store.put({ op: "patch", table: "bucket", id: "bucket", fields: { startChecks } });
  await client.call("bucket.set", { ...ACCESS, address: "/mnt/other", startsWeekly: false }, never);
  t.strictSame([stored()?.startsWeekly, stored()?.startChecks], [false, []]);
});

t.test("a held copy stays for another bucket, also after `unset`", async t => {
  const { store, client, warn, warnings } = await world();
  const unsent = { nodeId: "w1", atMs: 3, isBeforeDown: true } as const;
  const kept = { unsent, removedAtMs: [4] };
  const last = { atMs: 2, bytes: 1, pauseMs: 0, generation: 1 };
  store.put({ op: "create", table: "backups", row: { ...newBackup("old", 1), ...kept, last } });
  await client.call("bucket.set", { ...ACCESS, address: "/mnt/other" }, never, warn);
  t.match([...store.view.table("backups").all()], exactly([{ id: "old", ...kept, last: null }]));
  await client.call("bucket.unset", {}, never, warn);
  t.match(warnings, exactly([/^the last backup of old has not reached the bucket. It stays on /]));
  t.strictSame(neededShadowCopies(store.view, []).get("w1"), ["old"]);
  await client.call("bucket.set", ACCESS, never);
  const { backups } = await client.call("bucket.status", {}, never);
  t.hasStrict(backups.at(-1), { name: "old", unsentAtMs: 3, isBusy: true });
});
