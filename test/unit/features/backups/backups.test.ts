import t, { type Test } from "tap";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MIB, MS_PER_DAY, MS_PER_HOUR, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { clusterOf } from "../../../../src/control/core/lookup.ts";
import type { BackupRunDeps } from "../../../../src/features/backups/backup-run.ts";
import { Backups } from "../../../../src/features/backups/backups.ts";
import { bucketView, newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { sampleBytes } from "../../../../src/features/backups/core/coverage.ts";
import { bucketFamilies } from "../../../../src/features/backups/core/metric-families.ts";
import { backupProblems } from "../../../../src/features/backups/core/problems.ts";
import { lastOrderOf } from "../../../../src/features/backups/core/receipts.ts";
import { dueWorkItems } from "../../../../src/features/backups/core/schedule.ts";
import { volumeWarnings } from "../../../../src/features/volumes/core/warnings.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { LocalJob } from "../../../../src/model/node/volume-work.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { patchOf } from "../../../../src/model/state/change.ts";
import { backupOf } from "../../../../src/model/volumes/backups.ts";
import { newDueTimesReader } from "../../../../src/orchestrator/due-times.ts";
import { DataCluster, type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { causeHold } from "../../../support/holds.ts";
import { elapse } from "../../../support/virtual-run.ts";

/** When the leader backs up what, and what a backup means for the tasks of its volume. */

const PASSWORD = "p".repeat(32);

/** `db` keeps volume `data` on n1. */
function world(t: Test, form: DataForm = {}, labels: Record<string, string> = {}) {
  const sim = new DataCluster(3);
  const { store, clock } = sim;
  const spec = dataSpec("db", { data: "keep", host: "==n1", ...form });
  sim.addService("db", { ...spec, Labels: { ...spec.Labels, ...labels } });
  sim.rest();
  const row = {
    id: BUCKET_ID,
    address: "/mnt",
    credentials: {},
    password: PASSWORD,
    isPaused: false,
  };
  store.put({ op: "create", table: "bucket", row });
  const jobs = new Map<string, LocalJob & { readonly nodeId: string }>();
  const node = { error: "", isDisturbed: false, faulty: /./, isSlow: false, states: 0 };
  const ask = async (nodeId: string, question: NodeQuestion): Promise<object> => {
    if (question.kind !== "volume-job" || question.start === undefined)
      throw new Error(question.kind);
    const job = question.start;
    jobs.set(question.id, { ...job, nodeId });
    if (job.action !== "backup") return { state: "done" };
    if (node.isSlow) {
      await new Promise<void>(resolve => clock.setTimer("job", 1_000, resolve));
      return { state: "running" };
    }
    const result = { pauseMs: 7, bytes: job.volumes.map(() => 100), atMs: clock.nowMs() };
    const error = node.faulty.test(nodeId) ? node.error : "";
    return error === ""
      ? { state: "done", result }
      : { state: "failed", error, isDisturbed: node.isDisturbed };
  };
  const cluster = {
    backUp: async () => ({ atMs: clock.nowMs(), bytes: ++node.states, fault: null }),
    verify: async () => undefined,
  };
  /** What the leader has done with the repository of `data`, and the errors that it gets. */
  const bucket = { prepare: [] as boolean[], complete: 0, expire: 0, check: [] as number[] };
  const errors = { prepare: "", complete: "", check: "" };
  const fail = (step: keyof typeof errors): void => {
    if (errors[step] !== "") throw new Error(errors[step]);
  };
  const catalog: BackupRunDeps["catalog"] = {
    prepare: async (_, [first]) => {
      fail("prepare");
      if (first?.name === "data") bucket.prepare.push(first.isRecorded);
    },
    complete: async (_, { names }, record) => {
      const order = lastOrderOf(store.view) + 1;
      await record(order);
      fail("complete");
      if (names.includes("data")) bucket.complete += 1;
      return order;
    },
    expire: async (_, [first]) => {
      if (first?.name === "data") bucket.expire += 1;
    },
    check: async (_, { name, last }, bytes) => {
      if (name === "data") bucket.check.push(bytes);
      if (last?.order !== backupOf(store.view, name)?.order)
        throw new Error("not the last receipt");
      fail("check");
    },
  };
  const lead = (): AbortController => {
    const term = new AbortController();
    t.teardown(() => term.abort());
    const deps = { store, clock, ids: new RngIdSource(sim.rng), logger: silentLogger, cluster };
    new Backups({ ...deps, catalog, carrier: { ask }, nodeId: "n3" })
      .run(term.signal)
      .catch(() => undefined);
    return term;
  };
  const view = () => bucketView(store.view, clock.nowMs(), newDueTimesReader());
  const pass = async (minutes: number): Promise<void> => {
    for (let i = 0; i < minutes; i += 1) await elapse(clock, MS_PER_MINUTE);
  };
  return {
    sim,
    bucket,
    errors,
    node,
    lead,
    pass,
    view,
    status: () => view().backups.find(({ name }) => name === "data"),
    done: <A extends LocalJob["action"]>(action: A) =>
      [...jobs.values()].filter((job): job is typeof job & { action: A } => job.action === action),
  };
}

t.test(
  "kept volumes are backed up at once and then hourly, those of a service together",
  async t => {
    const { sim, lead, pass, done, status, node, bucket } = world(t, { volumes: ["data", "wal"] });
    sim.deploy("web", { volumes: ["uploads"], replicas: 2 }).rest();
    lead();
    await pass(1);
    t.match(
      done("backup"),
      exactly([
        {
          nodeId: "n1",
          pauseLimitMs: 5_000,
          volumes: exactly([{ name: "data" }, { name: "wal" }]),
        },
      ]),
    );
    t.notMatch(
      JSON.stringify(done("backup")),
      PASSWORD,
      "a node gets only the passwords of its volumes",
    );
    t.match(status(), { last: { bytes: 100, pauseMs: 7 }, problem: /^$/ });
    await pass(120);
    t.strictSame([done("backup").length, node.states, bucket.expire], [3, 3, 0]);
    sim.clock.advance(MS_PER_DAY);
    await pass(1);
    t.strictSame([done("backup").length, bucket.expire], [4, 1], "missed times are not made up");
    t.strictSame([bucket.prepare, bucket.complete], [[false, true, true, true], 4]);
  },
);

t.test("no backup expires by the default retention after its service is gone", async t => {
  const { sim, lead, pass, node, bucket } = world(t, {}, { "swarmd.backup.keep": "52w" });
  lead();
  await pass(1);
  node.isSlow = true;
  sim.clock.advance(MS_PER_DAY);
  await pass(1);
  sim.remove("db").rest();
  node.isSlow = false;
  await pass(1);
  t.hasStrict(bucket, { complete: 2, expire: 0 });
});

t.test("a volume that many replicas share is in one backup, like each of their own", async t => {
  const { sim, view } = world(t, { volumes: ["data", "own-{{.Task.Slot}}"], replicas: 105 });
  const items = dueWorkItems(sim.store.view, view().backups, sim.clock.nowMs());
  const names = items.flatMap(item => item.names).filter(name => /^(data|own)/.test(name));
  t.strictSame([names.length, new Set(names).size], [106, 106]);
});

t.test("the rows of removed volumes do not shrink the sample of a check", async t => {
  const { sim } = world(t);
  const before = sampleBytes(sim.store.view);
  for (const name of ["a", "b", "c"])
    sim.store.put({ op: "create", table: "backups", row: newBackup(name, 0) });
  t.strictSame([before, sampleBytes(sim.store.view)], [100 * MIB, 100 * MIB]);
});

t.test("a deployment reaches the bucket within minutes", async t => {
  const { sim, lead, pass, node } = world(t);
  sim.clock.advance(MS_PER_HOUR - (sim.clock.nowMs() % MS_PER_HOUR));
  lead();
  await pass(10);
  t.equal(node.states, 1);
  sim.deploy("web");
  await pass(2);
  t.equal(node.states, 2);
  await pass(10);
  sim.store.put(patchOf("cluster", clusterOf(sim.store.view), {}));
  await pass(2);
  t.equal(node.states, 3, "so does a change of the cluster's row, as by a revocation");
});

t.test("labels choose the schedule, the pause and the volumes", async t => {
  const labels = {
    "swarmd.backup": "@daily",
    "swarmd.backup.pause": "none",
    "swarmd.backup.skip": "/wal",
  };
  const { lead, pass, done } = world(
    t,
    { volumes: ["data", "wal"] },
    { ...labels, "swarmd.backup.before": "dump" },
  );
  lead();
  await pass(1);
  t.match(
    done("backup"),
    exactly([{ pauseLimitMs: 0, before: exactly([{ service: "db", command: "dump" }]) }]),
  );
  t.strictSame(
    done("backup")[0]?.volumes.map(({ name }) => name),
    ["data"],
  );
  const off = world(t, {}, { "swarmd.backup": "off" });
  off.lead();
  await off.pass(1);
  t.strictSame([off.done("backup"), off.status()?.problem], [[], ""]);
});

t.test(
  "a backup that meets a deployment runs again, and is a problem only if that goes on",
  async t => {
    const { lead, pass, done, status, node } = world(t);
    node.error = "container 2k0awm used volume data during the copy";
    node.isDisturbed = true;
    lead();
    await pass(3);
    t.strictSame([done("backup").length, status()?.problem], [2, ""]);
    t.match(status()?.failure?.message, node.error, "a user who waits for the backup is told");
    await pass(4);
    t.equal(status()?.problem, `node n1: ${node.error}`);
  },
);

t.test("a failure is a problem until the next backup, and attempts become rarer", async t => {
  const { sim, lead, pass, done, status, node, view } = world(t);
  const isOk = () => bucketFamilies(view())[0]?.samples.map(({ value }) => value);
  sim.clock.advance(MS_PER_HOUR - (sim.clock.nowMs() % MS_PER_HOUR));
  node.error = "the disk is full";
  lead();
  await pass(59);
  t.equal(done("backup").length, 5, "after 0, 2, 6, 14 and 30 minutes");
  t.strictSame([status()?.problem, isOk()], ["node n1: the disk is full", [1, 0]]);
  node.error = "";
  await pass(2);
  t.strictSame([status()?.problem, isOk()], ["", [1, 1]]);
});

t.test(
  "a bucket that is away for a day pauses nothing, and backups go on by themselves",
  async t => {
    const { sim, lead, pass, done, status, bucket, errors } = world(t);
    const passHours = async (hours: number): Promise<void> => {
      for (let i = 0; i < hours; i += 1) {
        sim.clock.advance(MS_PER_HOUR);
        await pass(1);
      }
    };
    lead();
    await pass(1);
    errors.prepare = "cannot reach the bucket";
    await passHours(25);
    t.strictSame([done("backup").length, bucket.expire, status()?.problem], [1, 0, errors.prepare]);
    errors.prepare = "";
    await passHours(1);
    t.strictSame([done("backup").length, bucket.expire, status()?.problem], [2, 1, ""]);
  },
);

t.test("a backup that does not end is late, and a new leader waits for the same job", async t => {
  const { sim, lead, pass, done, status, node } = world(t);
  node.isSlow = true;
  const first = lead();
  await pass(1);
  first.abort();
  lead();
  sim.clock.advance(2 * MS_PER_HOUR);
  await pass(1);
  t.match(status(), { isBusy: true, problem: "the last two scheduled backups are missing" });
  node.isSlow = false;
  await pass(1);
  t.equal(done("backup").length, 2, "that one, and the one that is due since");
});

t.test("only the home is backed up, and a paused cluster writes nothing", async t => {
  const { sim, lead, pass, done, status, node, bucket } = world(t, { host: "!=n3" });
  const home = sim.wanted("db")[0]?.nodeId ?? "";
  const other = home === "n1" ? "n2" : "n1";
  lead();
  await pass(1);
  sim.setNode(home, "down", "active");
  await pass(60);
  t.match(status()?.problem, /swarmd volume restore data/);
  sim.setNode(home, "ready", "active");
  sim.move(["data"], home, other);
  await pass(60);
  t.equal(done("backup").filter(({ nodeId }) => nodeId === home).length, 1);
  t.equal(done("backup").at(-1)?.nodeId, other);
  t.strictSame(done("keep-stills").findLast(({ nodeId }) => nodeId === home)?.names, []);
  sim.store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields: { isPaused: true } });
  const counts = () => [done("backup").length, bucket.expire, node.states];
  const before = counts();
  sim.clock.advance(2 * MS_PER_DAY);
  await pass(2);
  t.strictSame(counts(), before);
  t.match(status()?.problem, /bucket resume/);
});

t.test(
  "a backup counts only after its last write, and starts only if it may be written",
  async t => {
    const { sim, lead, pass, done, status, node, bucket, errors } = world(t);
    errors.prepare = "another cluster has written";
    lead();
    await pass(1);
    t.strictSame(
      [done("backup").length, status()?.problem],
      [0, errors.prepare],
      "nothing was paused",
    );
    Object.assign(errors, { prepare: "", complete: "cannot write the receipt" });
    await pass(2);
    t.match(status(), { last: null, problem: errors.complete });
    t.ok(lastOrderOf(sim.store.view), "the receipt may be there, and must not look like another's");
    errors.complete = "";
    node.error = "restic: exit code 3";
    await pass(60);
    t.strictSame([bucket.complete, status()?.last], [0, null]);
  },
);

t.test("times that a wrong clock has left postpone no backup", async t => {
  for (const field of ["last", "failure", "generation"] as const) {
    const { sim, lead, pass, done, status } = world(t);
    const atMs = sim.clock.nowMs() + 30 * MS_PER_DAY;
    const wrong = {
      last: { atMs, bytes: 1, pauseMs: 1, generation: 1 },
      failure: { atMs, message: "failed", count: 1 },
      generation: atMs,
    };
    const row = { ...newBackup("data", 1), [field]: wrong[field] };
    sim.store.put({ op: "create", table: "backups", row });
    sim.clock.advance(MS_PER_HOUR - (sim.clock.nowMs() % MS_PER_HOUR));
    lead();
    await pass(62);
    t.strictSame([done("backup").length, status()?.problem], [2, ""], field);
  }
});

t.test("a backup with a time in the future is not missing, unless the next hangs", async t => {
  const { sim, status } = world(t);
  const nowMs = sim.clock.nowMs();
  const last = { atMs: nowMs + 30 * MS_PER_DAY, bytes: 1, pauseMs: 1, generation: 1 };
  const run = { id: "run", nodeId: "n1", atMs: nowMs };
  sim.store.put({ op: "create", table: "backups", row: { ...newBackup("data", 1), last, run } });
  t.equal(status()?.problem, "");
  sim.clock.advance(3 * MS_PER_HOUR);
  t.equal(status()?.problem, "the last two scheduled backups are missing");
});

t.test("each repository is checked once a week, and damage stays a problem", async t => {
  const { sim, lead, pass, status, bucket, errors } = world(t);
  const passDays = async (days: number): Promise<void> => {
    sim.clock.advance(days * MS_PER_DAY);
    await pass(2);
  };
  lead();
  await pass(1);
  await passDays(6);
  t.strictSame(bucket.check, []);
  await passDays(1);
  t.strictSame(bucket.check, [100 * 2 ** 20], "it shares 200 MB with the cluster's state");
  t.match(status(), { check: { problem: /^$/ }, problem: /^$/ });
  errors.check = "pack is damaged";
  await passDays(7);
  errors.check = "";
  await passDays(7);
  t.match(status()?.problem, /the check failed: pack is damaged/);
  sim.store.put({ op: "patch", table: "backups", id: "data", fields: { isCheckRequested: true } });
  await pass(1);
  t.strictSame([bucket.check.length, status()?.problem], [3, ""]);
});

t.test("new keys reach the bucket within minutes", async t => {
  const { sim, lead, pass, node } = world(t);
  sim.clock.advance(MS_PER_HOUR - (sim.clock.nowMs() % MS_PER_HOUR));
  lead();
  await pass(10);
  sim.store.put({
    op: "patch",
    table: "bucket",
    id: BUCKET_ID,
    fields: { credentials: { A: "b" } },
  });
  await pass(2);
  t.equal(node.states, 2);
});

t.test("kept data without a bucket is a note", async t => {
  const sim = new DataCluster(1).deploy("web", { volumes: ["cache"], replicas: 2 }).rest();
  t.strictSame(backupProblems(sim.store.view, []), []);
  sim.deploy("db", { data: "keep" }).rest();
  t.match(
    backupProblems(sim.store.view, []),
    exactly([{ level: "note", detail: /swarmd bucket set/ }]),
  );
  t.strictSame(backupProblems(world(t).sim.store.view, []), []);
});

const WAITS = "waits for swarmd volume restore data, because no node has that volume";

for (const data of ["keep", "stateful"] as const) {
  t.test(`a volume with a backup never starts empty by itself (${data})`, async t => {
    const sim = new DataCluster(1).deploy("db", { data }).rest();
    const row = { ...newBackup("data", 1), isAwaited: true };
    sim.store.put({ op: "create", table: "backups", row });
    sim.remove("db").rest().pruneVolumes("n1");
    t.equal(sim.deploy("db", { data }).where("db"), WAITS);
    t.match(sim.release("db").where("db"), /^n1/);
    t.ok((sim.store.view.table("backups").get("data")?.generation ?? 0) > 1);
  });

  t.test(
    `a restore brings it to another node, and the old one's copy is left (${data})`,
    async t => {
      const sim = new DataCluster(2).deploy("db", { data }).rest();
      const home = sim.wanted("db")[0]?.nodeId ?? "";
      const toId = home === "n1" ? "n2" : "n1";
      sim.store.put({
        op: "create",
        table: "backups",
        row: { ...newBackup("data", 1), isAwaited: true },
      });
      sim.setNode(home, "down", "active");
      const id = sim.rest().hold({ kind: "restore", names: ["data"], fromId: "", toId });
      sim.volumes.set(toId, new Map([["data", sim.clock.nowMs()]]));
      t.ok(sim.rest().finish(id));
      sim.setNode(home, "ready", "active");
      t.match(sim.where("db"), new RegExp(`^${toId}`));
      t.strictSame(sim.listing(), [`${home}/data left`, `${toId}/data in use`].sort());
    },
  );
}

for (const [what, path, error] of [
  ["has moved", ["n1", "n2"], ""],
  ["has moved away and back", ["n1", "n2", "n1"], ""],
  ["has moved, and its old copy was removed", ["n1", "n2"], "no such volume"],
] as const) {
  t.test(`a backup starts again if its volume ${what}`, async t => {
    const { sim, lead, done, status, node, bucket } = world(t, { host: "!=n3" });
    t.equal(sim.wanted("db")[0]?.nodeId, "n1");
    const failures = new Set();
    sim.store.onCommit(() => failures.add(backupOf(sim.store.view, "data")?.failure ?? null));
    node.isSlow = true;
    const first = lead();
    await elapse(sim.clock, 5_000);
    for (const [i, to] of path.slice(1).entries()) {
      sim.move(["data"], path[i] ?? "", to);
      await elapse(sim.clock, 5_000);
    }
    if (path.length > 2) {
      first.abort();
      lead();
    }
    Object.assign(node, { isSlow: false, error, faulty: /n1/ });
    await elapse(sim.clock, 5_000);
    t.strictSame(
      done("backup").map(({ nodeId }) => nodeId),
      ["n1", path.at(-1)],
    );
    t.equal(bucket.complete, 1, "the copy that was left behind does not count");
    t.equal(status()?.isBusy, false);
    t.strictSame([...failures], [null], "a user who waits for it sees no failure");
  });
}

t.test("a failed backup is repeated at once if its data was replaced meanwhile", async t => {
  const { sim, lead, pass, done, node } = world(t);
  lead();
  await pass(1);
  node.isSlow = true;
  sim.store.put({ op: "patch", table: "backups", id: "data", fields: { isRequested: true } });
  await pass(1);
  sim.store.put({
    op: "patch",
    table: "backups",
    id: "data",
    fields: { generation: sim.clock.nowMs() },
  });
  Object.assign(node, { isSlow: false, error: "the host is lost" });
  await elapse(sim.clock, 2_000);
  t.equal(done("backup").length, 3);
});

t.test("a volume gets backups while its move waits, and none while it is copied", async t => {
  const { sim, view } = world(t);
  const due = (): readonly string[] =>
    dueWorkItems(sim.store.view, view().backups, Number.MAX_SAFE_INTEGER).flatMap(
      ({ kind, names }) => (kind === "backup" ? names : []),
    );
  const id = sim.hold({ kind: "move", names: ["data"], fromId: "n1", toId: "n2" });
  for (const waitsFor of [null, "turn"] as const) {
    sim.store.put({ op: "patch", table: "moves", id, fields: { phase: "copying", waitsFor } });
    t.equal(due().includes("data"), waitsFor !== null);
  }
});

t.test("the state's backup waits for the restore of a project, but not for ever", async t => {
  const { sim, node, lead, pass } = world(t);
  const id = sim.hold({ kind: "restore", names: ["data"], fromId: "", toId: "n1" });
  const project = { id, stack: "shop", by: "", atMs: 0, interruptsJobs: false };
  sim.store.put({ op: "patch", table: "moves", id, fields: { project } });
  lead();
  await pass(29);
  t.equal(node.states, 0);
  await pass(3);
  t.equal(node.states, 1);
});

t.test("backups do not end silently when an update drops the label", async t => {
  const { sim, lead, pass } = world(t);
  lead();
  const { view } = sim.store;
  const spec = dataSpec("db", { host: "==n1", replicas: 2 });
  const warnings = (value: string): string => {
    const before = { ...spec, Labels: { "swarmd.data": value } };
    return view
      .table("services")
      .unordered()
      .flatMap(one => volumeWarnings(view, one, before))
      .join();
  };
  await pass(2);
  t.equal(warnings("keep"), "");
  t.match(warnings("standby"), "db no longer has a standby of volume data");
  sim.updateService("db", dataSpec("db", { host: "==n1" }));
  await pass(2);
  t.strictSame([warnings("keep"), backupProblems(view, [])], ["", []], "one replica needs none");
  sim.updateService("db", spec);
  await pass(2);
  t.match(warnings("keep"), "db no longer keeps or backs up volume data");
  t.match(
    backupProblems(view, []),
    exactly([{ level: "warning", text: "data of db has no backup" }]),
  );
  for (const Labels of [{ "swarmd.backup": "off" }, { "swarmd.data": "disposable" }]) {
    sim.updateService("db", { ...spec, Labels });
    t.strictSame(backupProblems(view, []), []);
  }
});

t.test("backups that keep failing make room, unless the volume is on hold", async t => {
  const { sim, lead, pass, node, bucket, status } = world(t);
  lead();
  await pass(1);
  node.error = "quota exceeded";
  while (!status()?.failure) await pass(1);
  t.equal(bucket.expire, 0, "not after a single failure");
  await pass(3);
  t.equal(bucket.expire, 1);
  sim.store.put(causeHold(sim.store.view, "behind-backup", "data"));
  await pass(30);
  t.match(status()?.problem, /older than the last backup/);
  t.equal(bucket.expire, 1);
});

t.test("of two schedules for a volume, the one with the shorter gaps applies", async t => {
  for (const [rare, frequent] of [
    ["@daily", "@hourly"],
    ["@monthly", "@weekly"],
    ["*/10 * * * *", "*/5 * * * *"],
    ["*/5 9-17 * * 1-5", "@every 2h"],
    ["off", "@yearly"],
  ] as const) {
    const { sim, status } = world(t, {}, { "swarmd.backup": rare });
    sim.addService("web", { ...dataSpec("web"), Labels: { "swarmd.backup": frequent } });
    t.equal(status()?.schedule, frequent);
  }
});
