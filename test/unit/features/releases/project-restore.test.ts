import t from "tap";
import { MS_PER_DAY } from "../../../../src/base/units.ts";
import { servicesOfStack } from "../../../../src/control/core/lookup.ts";
import { startChanges, stopChanges } from "../../../../src/control/core/services/run-state.ts";
import { updateServiceChanges } from "../../../../src/control/core/services/service-rows.ts";
import { newBackup } from "../../../../src/features/backups/core/bucket-view.ts";
import { pinnedBackups } from "../../../../src/features/backups/core/projects.ts";
import { backupSource, isAtRest } from "../../../../src/features/backups/core/schedule.ts";
import {
  keptReleases,
  UNDOABLE_MAX,
} from "../../../../src/features/releases/core/kept-releases.ts";
import { restoreProblems } from "../../../../src/features/releases/core/problems.ts";
import { RESTORE_PLANNERS } from "../../../../src/features/releases/core/restore-planners.ts";
import { restoresOf } from "../../../../src/features/releases/core/restore-progress.ts";
import { projectVolumes } from "../../../../src/features/releases/ops/backups.ts";
import { mayDestroy } from "../../../../src/features/volumes/core/guard.ts";
import type {
  DownRequest,
  LifecycleAction,
  LifecycleRequest,
} from "../../../../src/model/answers/project-plan.ts";
import { withLabel } from "../../../../src/model/service/edit-spec.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { apiSpecOf, started } from "../../../../src/model/service/stopped-spec.ts";
import type { Backup } from "../../../../src/model/state/bucket-rows.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import type { Change } from "../../../../src/model/state/change.ts";
import { currentNumber, releasesOf } from "../../../../src/model/state/releases.ts";
import type { ProjectRestore, VolumeMove } from "../../../../src/model/state/volume-rows.ts";
import { homesOf } from "../../../../src/model/volumes/homes.ts";
import { isUnderWay } from "../../../../src/model/volumes/moves.ts";
import {
  acceptPartialRestore,
  commandToRepeat,
} from "../../../../src/model/volumes/project-restores.ts";
import { type MoveStep, patchMove } from "../../../../src/orchestrator/core/move-planner.ts";
import { refused } from "../../../support/control-calls.ts";
import { exactly } from "../../../support/exactly.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";

/** The leader's decisions in the undo of a project. The test does the work of the nodes. */

const VOLUMES = ["shop_db", "shop_files"];
const CI = { name: "ci", rights: [{ role: "deploy", project: "shop" }] } as const;

const version = (n: number | string): Record<string, ServiceForm> => ({
  db: { image: "db:1", volume: "shop_db", node: "n1" },
  migrate: { image: `migrate:${n === "bad" ? 9 : n}`, isJob: true, after: "db" },
  web: { image: `web:${n}`, volume: "shop_files", node: "n2", after: "migrate:completed" },
  api: { image: `api:${n}`, after: "db" },
});

class Shop extends ProjectCluster {
  static async deployed(more = {}): Promise<Shop> {
    const shop = new Shop();
    const row = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
    shop.store.put({ op: "create", table: "bucket", row });
    await shop.up({ ...version(1), ...more });
    for (const { nodeId, name } of shop.pass(20).store.view.table("volumes").unordered()) {
      shop.volumes.set(nodeId, new Map(shop.volumes.get(nodeId)).set(name, 1));
      shop.store.put({ op: "create", table: "backups", row: newBackup(name, 0) });
    }
    return shop;
  }

  get parts(): readonly VolumeMove[] {
    return [...this.store.view.table("moves").all()].filter(isUnderWay);
  }

  get progress(): unknown {
    return restoresOf(this.store.view, "shop").at(-1);
  }

  /** Returns the moment. */
  backUp(): number {
    const [atMs, release] = [this.clock.nowMs(), currentNumber(this.store.view, "shop")];
    const copy = { atMs, moment: atMs, release, isTogether: true };
    for (const id of VOLUMES) {
      this.store.put({ op: "patch", table: "backups", id, fields: { copy } });
      const facts = { id, bytes: 1, generation: 0, isLive: false, isForeign: false, writer: 1 };
      this.snapshots.set(id, [{ ...facts, ...copy }, ...(this.snapshots.get(id) ?? [])]);
    }
    return atMs;
  }

  async release(
    n: number | string,
    backup = this.backUp(),
    seconds = 40,
    more = {},
  ): Promise<void> {
    const forms: Record<string, ServiceForm> = { ...version(n), ...more };
    const Services = Object.entries(forms).map(([name, form]) => projectSpec(name, form));
    const options = { isPlan: false, takesOver: false, backup };
    await this.call("stack.deploy", {
      name: "shop",
      id: this.newId(),
      request: { Services },
      ...options,
    });
    this.pass(seconds);
  }

  undo(
    more: {
      to?: number | null;
      name?: string;
      lastRelease?: number;
      atMs?: number;
      isPlan?: true;
    } = {},
  ) {
    const options = {
      to: 0,
      atMs: null,
      lastRelease: 0,
      force: true,
      interruptsJobs: false,
      isPlan: false,
    };
    return this.call("stack.restore", { name: "shop", id: this.newId(), ...options, ...more });
  }

  report(move: VolumeMove | undefined, fields: MoveStep): void {
    if (move !== undefined) this.store.put(patchMove(move, fields));
  }

  fill(): this {
    for (const move of this.parts) this.report(move, { step: "filled" });
    return this.pass(5);
  }

  install(moves = this.parts): this {
    for (const move of moves) {
      const asideNames = move.names.map(name => `${name}.${move.id}`);
      for (const name of asideNames) this.volumes.get(move.toId)?.set(name, 1);
      this.report(move, { asideNames, step: "installed" });
    }
    return this;
  }
}

const V1 = ["api api:1", "db db:1", "web web:1"];
const V2 = ["api api:2", "db db:1", "web web:2"];

t.test("a job and a new image on data need a backup, and other new code wants one", async t => {
  const shop = await Shop.deployed();
  const needs = async (more: Record<string, ServiceForm>) =>
    (await shop.up({ ...version(1), ...more }, { isPlan: true })).needsBackup;
  t.equal(await needs({ api: { image: "api:2" } }), false);
  t.equal(await needs({ db: { image: "db:1", volume: "shop_db", labels: { a: "b" } } }), false);
  t.equal(await needs({ db: { image: "db:2", volume: "shop_db" } }), true);
  t.equal(await needs({ migrate: { image: "migrate:2", isJob: true } }), true);
  const wants = async (api: ServiceForm) => (await shop.up({ api }, { isPlan: true })).wantsBackup;
  t.ok(await wants({ image: "api:2" }));
  t.notOk(await wants({ image: "api:1", labels: { a: "b" } }));
  const outdated = shop.backUp();
  await shop.pass(1).release(2);
  t.match(await refused(shop.release(3, outdated)), /has changed since its backup/);
  t.equal(pinnedBackups(shop.store.view, "shop_db").length, 1);
});

t.test(
  "nothing runs from before the first volume changes until all have, and the code",
  async t => {
    const shop = await Shop.deployed();
    await shop.release(2);
    t.match(await shop.undo(), { returnsTo: 1, isOneMoment: true });
    t.equal(shop.parts.length, 2);
    t.strictSame(shop.pass(5).runs(), V2, "the services run during the download");
    t.match(await refused(shop.up(version(3))), /is being restored/);
    t.match(await refused(shop.rollBack()), /is being restored/);
    t.strictSame(shop.fill().runs(), []);
    shop.started.length = 0;
    shop.install(shop.parts.slice(0, 1)).changeLeader();
    t.strictSame(shop.pass(5).runs(), []);
    shop.install(shop.parts.slice(1)).pass(20);
    t.strictSame([shop.started[0], shop.started.toSorted()], ["db:1", ["api:1", "db:1", "web:1"]]);
    t.match(shop.progress, { state: "done", release: 3, undo: { release: 2 } });
    t.match((await shop.history()).at(-1), /^3 rollback, deployed/);

    t.match(await shop.undo(), { returnsTo: 2 }, "the undo is undone");
    const fromCopy = { backups: exactly([{ copyOf: /^shop_\w+\./ }]) };
    t.match(shop.parts, exactly([fromCopy, fromCopy]));
    const [{ toId: node = "", backups: [{ copyOf: name = "" } = {}] = [] } = {}] = shop.parts;
    t.match(
      mayDestroy(shop.store.view, { action: "remove", nodeId: node, name }),
      /is being moved/,
    );
    t.strictSame(shop.fill().install().pass(20).runs(), V2);
  },
);

t.test("a plan may be cut after the release, and after each service", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  shop.fill().install();
  const { store, clock } = shop;
  const ids = { newId: () => shop.newId() };
  const nextChanges = () =>
    RESTORE_PLANNERS.flatMap(
      one => one.plan(store.view, "shop", { nowMs: clock.nowMs(), ids }).changes,
    );
  while (shop.parts.length > 0) {
    const changes = nextChanges();
    const isLast = (change: Change): boolean =>
      change.op !== "taskStatus" && ["serviceSpecs", "releases"].includes(change.table);
    const length = changes.findIndex(isLast) + 1 || changes.length;
    store.put(...changes.slice(0, length));
    const wanted = store.view
      .table("services")
      .unordered()
      .map(service => readService(apiSpecOf(service)));
    t.strictSame(
      wanted.filter(({ replicas, isJob }) => !isJob && replicas > 0),
      [],
    );
  }
  t.strictSame(shop.pass(20).runs(), V1);
  t.equal(releasesOf(store.view, "shop").length, 3);
});

t.test("a migration whose work was undone runs again with the next release", async t => {
  const shop = await Shop.deployed();
  await shop.release("bad");
  t.match((await shop.history()).at(-1), /^2 compose up, rolled back/);
  await shop.undo();
  shop.started.length = 0;
  shop.fill().install().pass(20);
  t.strictSame(shop.started.toSorted(), ["api:1", "db:1", "web:1"], "no job runs in the undo");
  await shop.release(9);
  t.ok(shop.started.includes("migrate:9"));
});

t.test(
  "a host that is lost before any order fails the restore, and all goes on as it was",
  async t => {
    const shop = await Shop.deployed();
    await shop.release(2);
    await shop.undo();
    const nodeId = shop.fill().parts[0]?.toId ?? "";
    shop.setNode(nodeId, "down", "active");
    t.match(shop.pass(5).progress, { state: "failed", text: /is down/ });
    shop.setNode(nodeId, "ready", "active");
    t.strictSame(shop.pass(20).runs(), V2);
  },
);

t.test("after an order it waits for the host, and a user who gives up starts nothing", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  const [first, second] = shop.fill().parts;
  const cancel = () => shop.call("move.cancel", { name: second?.names[0] ?? "" });
  shop.install(first && [first]);
  t.match(await refused(cancel()), /about to end/);
  shop.setNode(second?.toId ?? "", "down", "active");
  t.strictSame(shop.pass(60).runs(), []);
  t.match(
    restoreProblems(shop.store.view),
    exactly([{ level: "urgent", detail: /is down.*volume cancel/ }]),
  );
  await cancel();
  shop.setNode(second?.toId ?? "", "ready", "active");
  shop.clock.advance(7_200_000);
  t.strictSame(shop.pass(10).runs(), []);
  t.match(
    restoreProblems(shop.store.view),
    exactly([{ detail: /rollback --data 1.*shop start$/, command: "swarmd volume moves" }]),
  );
  t.match(await refused(shop.up(version(2))), /failed half-way.*rollback --data 1/s);
  t.match(await refused(shop.rollBack()), /failed half-way/);
  t.match(backupSource(shop.store.view, "shop_db").blocker, /half-way/);
  await shop.undo({ to: 1 });
  t.strictSame(shop.fill().install().pass(20).runs(), V1);
  t.match(
    shop.progress,
    { state: "done", undo: undefined },
    "what it has replaced was partly restored",
  );
  t.strictSame(restoreProblems(shop.store.view), []);
});

t.test("restore keeps the code, and a later rollback passes it by", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  t.match(await shop.undo({ to: null }), {
    returnsTo: 0,
    notes: exactly([
      /stay at release 2, but this backup is from release 1.*rollback --data 1/,
      /not recorded which code had run/,
      /may lack the work of migrate/,
    ]),
  });
  t.strictSame(shop.fill().install().pass(20).runs(), V2);
  t.match(await shop.rollBack(), { returnsTo: 1 });
});

t.test("restore does not keep a release that may still fail", async t => {
  const shop = await Shop.deployed();
  await shop.release("bad", shop.backUp(), 1);
  t.match(await refused(shop.undo({ to: null })), /release 2 of shop is still being deployed/);
  await shop.pass(40).undo({ to: null });
  t.strictSame(shop.fill().install().pass(20).runs(), V1);
});

t.test("a plan says so if paused backups leave a release without one", async t => {
  const shop = await Shop.deployed();
  shop.store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields: { isPaused: true } });
  const plan = await shop.up(version(2), { isPlan: true });
  t.equal(plan.needsBackup, false);
  t.match(plan.warnings.join(), /no backup precedes this release/);
  t.notMatch((await shop.up(version(1), { isPlan: true })).warnings.join(), /no backup precedes/);
});

t.test("a project that is down needs no backup, and its plan says so", async t => {
  const shop = await Shop.deployed();
  const labels = { "swarmd.run": "started" };
  await shop.up({ run: { image: "run:1", isJob: true, volume: "shop_db", labels } });
  for (const name of Object.keys(version(1)))
    await shop.call("service.remove", { ref: `shop_${name}` });
  const plan = await shop.pass(20).up(version(2), { isPlan: true });
  t.equal(plan.needsBackup, false, "although compose run has left a user of a volume");
  t.match(plan.warnings.join(), /no backup precedes this release, because the project is down/);
});

t.test("the services run until a command of compose run has ended", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  shop.busy.add("slow:1");
  await shop.up({ run: { image: "slow:1", isJob: true, labels: { "swarmd.run": "started" } } });
  await shop.pass(5).undo({ to: 1 });
  t.match(shop.fill().pass(20).progress, { state: "running", text: /shop_run/ });
  t.strictSame(shop.runs(), ["api api:2", "db db:1", "run slow:1", "web web:2"]);
  shop.busy.clear();
  t.strictSame(shop.pass(20).runs(), []);
});

const FAILING_MIGRATION = {
  migrate: { image: "migrate:bad", isJob: true, restart: "on-failure", restartDelayS: 15 },
};
const NEW_DATABASE = { db: { ...version(2)["db"], image: "db:2" } };

t.test("a migration that has not begun does not start during a restore", async t => {
  const waits = { "for its database": NEW_DATABASE, "for its next attempt": FAILING_MIGRATION };
  for (const [name, services] of Object.entries(waits)) {
    const shop = await Shop.deployed();
    shop.busy.add("db:1");
    await shop.release(2, shop.backUp(), 4, services);
    await shop.undo({ to: 1 });
    shop.started.length = 0;
    shop.fill().busy.clear();
    t.strictSame(shop.pass(30).started, [], name);
    t.strictSame(shop.install().pass(40).started.sort(), ["api:1", "db:1", "web:1"], name);
    t.match(shop.progress, { state: "done" }, name);
  }
});

t.test("neither a global job nor a waiting compose run meets the restored data", async t => {
  const job = (n: number) => ({ migrate: { ...version(n)["migrate"], isJob: "global" } });
  const shop = await Shop.deployed(job(1));
  shop.busy.add("db:1");
  await shop.release(2, shop.backUp(), 4, { ...NEW_DATABASE, ...job(2) });
  const labels = { "swarmd.run": "started" };
  await shop.up({ run: { image: "run:2", isJob: true, after: "db", volume: "shop_db", labels } });
  await shop.pass(1).undo({ to: 1 });
  shop.started.length = 0;
  shop.fill().busy.clear();
  t.strictSame(shop.pass(10).install().pass(40).started.sort(), ["api:1", "db:1", "web:1"]);
  t.match((await shop.history()).at(-1), /rollback, deployed/);
  await shop.release(2, shop.backUp(), 40, job(2));
  t.ok(shop.started.includes("migrate:2"), "the next deployment runs the job");
});

t.test("no client starts a service on mixed data, unless it starts them all", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  for (const move of shop.fill().parts) shop.report(move, { phase: "failed", isTorn: true });
  for (const name of ["db", "api"]) await shop.update(name, started);
  t.strictSame(shop.pass(10).runs(), []);
  await shop.update("web", started);
  t.strictSame(shop.pass(20).runs(), V2);
});

t.test("a migration does not continue on mixed data without the user's consent", async t => {
  const shop = await Shop.deployed();
  await shop.release(2, shop.backUp(), 4, FAILING_MIGRATION);
  await shop.undo({ to: 1 });
  shop.started.length = 0;
  for (const move of shop.fill().parts) shop.report(move, { phase: "failed", isTorn: true });
  t.strictSame(shop.pass(30).started, []);
  const tasks = shop.store.view.table("tasks").unordered();
  t.match(tasks.map(({ status }) => status.err).join(), /restore of shop has failed half-way/);
  for (const move of shop.store.view.table("moves").unordered())
    shop.store.put(acceptPartialRestore(move, "admin"));
  t.ok(shop.pass(5).started.includes("migrate:bad"));
});

t.test("after a failed restore, a waiting migration starts after its database", async t => {
  const shop = await Shop.deployed();
  shop.busy.add("db:1");
  await shop.release(2, shop.backUp(), 4, NEW_DATABASE);
  await shop.undo({ to: 1 });
  for (const move of shop.fill().parts) shop.report(move, { phase: "failed" });
  t.notOk(shop.pass(5).started.includes("migrate:2"));
  shop.busy.clear();
  t.ok(shop.pass(30).started.includes("migrate:2"));
});

t.test("a migration waits for its database when mixed data is accepted", async t => {
  const shop = await Shop.deployed();
  await shop.release(2, shop.backUp(), 4, {
    migrate: { ...FAILING_MIGRATION.migrate, after: "db" },
  });
  await shop.undo({ to: 1 });
  for (const move of shop.fill().parts) shop.report(move, { phase: "failed", isTorn: true });
  shop.pass(30).started.length = 0;
  await shop.call("stack.consent", { name: "shop", mixedData: true, interruptJobs: false });
  t.strictSame(shop.pass(10).started, []);
  const moment = { view: shop.store.view, nowMs: shop.clock.nowMs() };
  const db = moment.view.serviceByName("shop_db");
  if (db) shop.store.put(...startChanges(db, moment));
  t.strictSame(shop.pass(5).started, ["db:1", "migrate:bad"]);
});

t.test("a server waits for two minutes for a database that does not come back", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  shop.fill().missing.add("db:1");
  t.strictSame(shop.install().pass(10).runs(), []);
  shop.clock.advance(120_000);
  t.strictSame(shop.pass(2).runs(), ["web web:1"]);
});

t.test("a node of 0.4 gets no part of a restore", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  const id = homesOf(shop.store.view, "shop_db")[0]?.nodeId ?? "";
  setVersion(shop.store, "0.4.0", id);
  t.match(await refused(shop.undo()), /node \S+ runs an older/);
  t.strictSame(shop.parts, []);
});

t.test("after a failed backup, a release waits for the upload of the next one", async t => {
  const shop = await Shop.deployed();
  const moment = shop.backUp();
  const set = (fields: object) =>
    shop.store.put({ op: "patch", table: "backups", id: "shop_db", fields });
  set({
    run: { id: "r", nodeId: "n1", atMs: moment },
    failure: { atMs: 1, message: "read-only", count: 1 },
  });
  t.match(projectVolumes(shop.store.view, "shop")[0], { state: "running", copy: null });
  t.match(await refused(shop.release(2, moment)), /has changed since its backup/);
  set({ failure: null });
  await shop.release(2, moment);
  t.strictSame(shop.runs(), V2);
});

t.test("plans say whether a job runs, and name only releases that stay", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  const atMs = shop.clock.nowMs();
  const plan = async () => (await shop.undo({ to: null, atMs, isPlan: true })).notes.join();
  t.match(await plan(), /rollback --data 1/);
  t.match((await shop.undo({ isPlan: true })).changes.join("\n"), /migrate: .*does not run now/);
  for (const n of [3, 4, 5]) await shop.pass(1).release(n);
  shop.clock.advance(8 * MS_PER_DAY);
  await shop.release(6);
  t.notMatch(await plan(), /rollback --data/);
  t.match(await refused(shop.undo({ to: 1 })), /history of shop does not have release 1/);
});

t.test("refusals change nothing", async t => {
  const shop = await Shop.deployed();
  t.match(await refused(shop.undo()), /was not saved before release 1/);
  t.match(await refused(shop.undo({ to: null })), /has no backup yet/);
  await shop.release(2);
  t.match(await refused(shop.undo({ lastRelease: 1 })), /has got release 2 meanwhile/);
  const run = { id: "r", nodeId: homesOf(shop.store.view, "shop_db")[0]?.nodeId ?? "", atMs: 1 };
  shop.store.put({ op: "patch", table: "backups", id: "shop_db", fields: { run } });
  t.match(await refused(shop.undo()), /still being uploaded/);
  shop.store.put({ op: "patch", table: "backups", id: "shop_db", fields: { run: null } });
  const uploaded = shop.snapshots.get("shop_db") ?? [];
  shop.snapshots.set("shop_db", []);
  t.match(await refused(shop.undo()), /shop_db before release 2 is not in the bucket/);
  shop.snapshots.set("shop_db", uploaded);
  shop.person = { ...CI, rights: [{ role: "deploy", project: "blog" }] };
  t.match(await refused(shop.undo()), /^40[34]/);
  t.strictSame(shop.parts, []);
  shop.person = CI;
  t.match(await shop.undo(), { returnsTo: 1 });
});

t.test("the advice after a failure half-way names the same data", async t => {
  const shop = await Shop.deployed();
  await shop.release("bad");
  const atMs = shop.backUp();
  await shop.release(2, atMs);
  await shop.undo({ atMs });
  const [first, second] = shop.fill().parts;
  shop.install(first && [first]).setNode(second?.toId ?? "", "down", "active");
  await shop.pass(60).call("move.cancel", { name: second?.names[0] ?? "" });
  shop.setNode(second?.toId ?? "", "ready", "active");
  t.match(
    restoreProblems(shop.store.view),
    exactly([{ detail: `--data 1 --at ${new Date(atMs).toISOString()}` }]),
  );
  t.match(
    await shop.pass(10).undo({ to: 1, atMs }),
    { atMs },
    "not the data from before release 2",
  );
  const restore = { ...first?.project, stack: "shop", returnsTo: undefined, atMs: 1_500 };
  t.equal(
    commandToRepeat(restore as unknown as ProjectRestore),
    "swarmd compose -p shop restore --at 1970-01-01T00:00:01.500Z",
  );
});

t.test("a release that fails does not return to one that was undone", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  shop.fill().install().pass(20);
  const id = releasesOf(shop.store.view, "shop").at(-1)?.id ?? "";
  await shop.release("bad", shop.backUp(), 0);
  shop.store.put({ op: "patch", table: "releases", id, fields: { state: "failed" } });
  shop.pass(40);
  t.match((await shop.history()).at(-1), /^4 compose up, failed/);
});

t.test("a broken release right after an undo returns to the undo's code", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  shop.fill().install().pass(3);
  for (const attempt of ["first", "second"]) {
    await shop.release("bad");
    const history = await shop.history();
    t.match(history[2], /rollback, replaced/, attempt);
    t.match(history.at(-1), /rolled back/, attempt);
    t.match(shop.store.view.serviceByName("shop_web")?.spec.TaskTemplate, {
      ContainerSpec: { Image: "web:1" },
    });
  }
  await shop.release(3);
  await shop.rollBack();
  t.match(shop.pass(40).runs().join(), "web:1", "so does a user's rollback");
});

t.test("a missing image is found while the services run", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  for (const image of ["web:1", "api:1"]) {
    shop.missing.add(image);
    t.match(await refused(shop.undo()), `lacks the image ${image}`);
    shop.missing.clear();
  }
  t.strictSame([shop.parts, shop.runs()], [[], V2]);
});

t.test("the image of a global service that stays stopped is not needed", async t => {
  const shop = await Shop.deployed();
  const withAgent = (n: number) => [
    ...Object.entries(version(n)).map(([name, form]) => projectSpec(name, form)),
    { ...projectSpec("agent", { image: `agent:${n}` }), Mode: { Global: {} } },
  ];
  const options = { name: "shop", isPlan: false, takesOver: false };
  for (const n of [1, 2]) {
    const [request, backup] = [{ Services: withAgent(n) }, n === 2 ? shop.backUp() : 0];
    await shop.call("stack.deploy", { ...options, id: shop.newId(), request, backup });
    shop.pass(45);
  }
  const request = { Services: ["shop_agent"] };
  await shop.call("stack.operate", { name: "shop", id: shop.newId(), action: "stop", request });
  shop.pass(10).missing.add("agent:1");
  await t.resolves(shop.undo());
});

t.test("a scheduled run delays the stop by two minutes, or until the user's consent", async t => {
  for (const consents of [false, true]) {
    const shop = await Shop.deployed();
    await shop.up({ report: { image: "report:1", labels: { "swarmd.cron": "@yearly" } } });
    await shop.pass(20).release(2);
    shop.busy.add("report:1");
    await shop.call("cron.run", { ref: "shop_report" });
    await shop.pass(5).undo();
    t.match(shop.fill().pass(100).progress, { phase: "waiting", text: /--interrupt-jobs/ });
    t.strictSame(restoreProblems(shop.store.view), []);
    await shop.call("stack.consent", { name: "shop", mixedData: false, interruptJobs: consents });
    t.strictSame(shop.pass(consents ? 5 : 30).runs(), ["report report:1"]);
    const tasks = shop.store.view.tasksOfService(
      shop.store.view.serviceByName("shop_report")?.id ?? "",
    );
    t.strictSame(
      tasks.map(task => task.desiredState),
      ["remove"],
    );
    shop.busy.clear();
    t.match(restoreProblems(shop.store.view), exactly([{ text: /shop is stopped/ }]));
    t.strictSame(shop.install().pass(20).runs(), V1);
  }
});

t.test("only a user's consent accepts mixed data, and not a stop or a removal", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  const moment = { view: shop.store.view, nowMs: shop.clock.nowMs() };
  for (const one of [...moment.view.table("services").all()]) {
    if (!readService(one.spec).isJob) shop.store.put(...stopChanges(one, moment));
  }
  await shop.undo();
  const [first, second] = shop.fill().parts;
  shop.install(first && [first]).setNode(second?.toId ?? "", "down", "active");
  await shop.pass(60).call("move.cancel", { name: second?.names[0] ?? "" });
  t.match(restoreProblems(shop.pass(5).store.view), exactly([{ text: /failed half-way/ }]));
  for (const name of Object.keys(version(1)))
    await shop.call("service.remove", { ref: `shop_${name}` });
  t.match(shop.pass(20).progress, { phase: "torn" });
  await shop.call("stack.consent", { name: "shop", mixedData: true, interruptJobs: false });
  t.match(shop.progress, { phase: "accepted" });
  t.match(
    shop.store.view.table("moves").unordered(),
    exactly([{ acceptedBy: "admin" }, { acceptedBy: "admin" }]),
  );
});

t.test("a restore of the newest backup asks if a volume has been emptied", async t => {
  const shop = await Shop.deployed();
  const goodMs = shop.backUp();
  const emptyMs = shop.pass(5).backUp();
  const all = shop.snapshots.get("shop_db") ?? [];
  shop.snapshots.set(
    "shop_db",
    all.map(one => ({ ...one, bytes: one.atMs === goodMs ? 5e9 : 4e7 })),
  );
  const question = await refused(shop.undo({ to: null }));
  for (const atMs of [goodMs, emptyMs])
    t.match(question, `restore --at ${new Date(atMs).toISOString()}`);
  t.match(await shop.undo({ to: null, atMs: emptyMs }), { atMs: emptyMs });
});

t.test(
  "an undo takes the copy that its host holds, and no backup replaces that meanwhile",
  async t => {
    const shop = await Shop.deployed();
    const { view } = shop.store;
    const atMs = shop.backUp();
    await shop.release(2, atMs);
    const unsent = { atMs, nodeId: homesOf(view, "shop_db")[0]?.nodeId ?? "" };
    shop.store.put({ op: "patch", table: "backups", id: "shop_db", fields: { unsent } });
    shop.snapshots.delete("shop_db");
    await shop.undo();
    t.ok(shop.parts.some(({ backups }) => backups?.some(one => one.heldAtMs === atMs)));
    for (const part of shop.parts) shop.report(part, { waitsFor: "turn" });
    t.notOk(isAtRest(view, "shop_db"));
  },
);

t.test("the history keeps a week of releases, whatever fails or is scaled", async t => {
  const shop = await Shop.deployed();
  for (const n of [2, "bad", "bad"]) await shop.release(n);
  const [plain, good, attempt, retry] = releasesOf(shop.store.view, "shop");
  const times = (length: number, one = plain) => (one ? Array.from({ length }, () => one) : []);
  const lastGood = UNDOABLE_MAX + 2;
  const all = [
    ...times(1),
    ...times(lastGood - 1, good),
    ...times(1, attempt),
    ...times(60, retry),
    ...times(60),
  ].map((one, i) => ({
    ...one,
    number: i + 1,
    ...(one.dataBefore && { dataBefore: { ...one.dataBefore, release: Math.min(i, lastGood) } }),
  }));
  const keptAfter = (days: number): readonly number[] => {
    const kept = [...keptReleases(all, shop.clock.nowMs() + days * MS_PER_DAY)].map(
      one => one.number,
    );
    return [1, 2, 3, lastGood - 1, lastGood, lastGood + 1, lastGood + 2].filter(n =>
      kept.includes(n),
    );
  };
  t.strictSame(keptAfter(6), [2, 3, lastGood - 1, lastGood, lastGood + 1]);
  t.strictSame(keptAfter(8), [lastGood - 1, lastGood]);
});

t.test("failed releases do not push out the undo to which they return", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  shop.fill().install().pass(3);
  for (let i = 0; i < 6; i += 1) await shop.release("bad");
  // Saved data would keep the undo too, but backups may be paused.
  const all = releasesOf(shop.store.view, "shop").map(({ dataBefore: _, ...rest }) => rest);
  const kept = [...keptReleases(all, shop.clock.nowMs())];
  t.match(
    kept.find(({ number }) => number === 3),
    { origin: "rollback", state: "replaced" },
  );
});

t.test("a rollback to code whose migration was undone says so", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.undo();
  t.match(await shop.fill().install().pass(20).rollBack(2), {
    warnings: exactly([/may lack the work of migrate/]),
  });
});

t.test("after the restore of one volume, the next deployment runs the jobs again", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  await shop.call("volume.restore", {
    id: "r",
    name: "shop_db",
    to: "",
    atMs: null,
    force: true,
    isPlan: false,
  });
  t.match(shop.warnings.join(), /may lack the work of migrate/);
  t.strictSame((await shop.up(version(2), { isPlan: true })).changes, ["migrate: restart"]);
});

function updateFromOutside(shop: Shop) {
  const api = shop.store.view.serviceByName("shop_api");
  if (api === undefined) throw new Error("no service");
  const spec = { ...api.spec, TaskTemplate: { ContainerSpec: { Image: "api:3" } } };
  const moment = { view: shop.store.view, nowMs: shop.clock.nowMs() };
  shop.store.put(...updateServiceChanges(api, { spec, updateStatus: null }, moment));
  shop.pass(40);
}

t.test("an undo asks if another client has changed the code since the last release", async t => {
  const shop = await Shop.deployed();
  await shop.release(2);
  const atMs = shop.backUp();
  updateFromOutside(shop);
  await t.rejects(
    shop.undo(),
    /Choose one.*keeps all data.*rollback\n.*--data 2 --at .*--data 1 --at /s,
  );
  await shop.undo({ to: 2, atMs });
  t.strictSame(shop.fill().install().pass(40).runs(), V2);
});

t.test("an undo also asks if another client has repaired a failed release", async t => {
  const shop = await Shop.deployed();
  await shop.release("bad");
  updateFromOutside(shop);
  await t.rejects(shop.undo(), /Choose one.*keeps all data/s);
});

for (const image of ["seed:slow", "seed:bad"]) {
  t.test(
    `the undo of ${image}, which is no job, does not repeat its completed version`,
    async t => {
      const shop = await Shop.deployed();
      await shop.up({
        seed: { image: "step:1", restart: "none" },
        api: { image: "api:1", after: "seed" },
      });
      const options = { isPlan: false, takesOver: false, backup: shop.pass(40).backUp() };
      const request = { Services: [projectSpec("seed", { image, restart: "none" })] };
      shop.busy.add(image);
      await shop.call("stack.deploy", { name: "shop", id: shop.newId(), request, ...options });
      shop.pass(40).busy.clear();
      await shop.pass(5).undo();
      shop.started.length = 0;
      t.strictSame(shop.fill().install().pass(40).runs(), V1);
      t.notOk(shop.started.includes("step:1"));
      t.match((await shop.history()).at(-1), /rollback, deployed/);
    },
  );
}

t.test(
  "a busy worker does not keep its project down, and a database keeps its time to stop",
  async t => {
    const shop = await Shop.deployed();
    await shop.release(2);
    shop.busy.add("api:2").add("db:1");
    await shop.undo();
    const cut = () =>
      shop.store.view
        .table("tasks")
        .unordered()
        .flatMap(task => (task.isGraceOver ? task.serviceName : []));
    shop.fill().pass(10);
    t.strictSame(cut(), []);
    shop.pass(20);
    t.strictSame(cut(), ["shop_api"]);
  },
);

t.test("during a restore nothing starts, and only a start of all accepts mixed data", async t => {
  const shop = await Shop.deployed();
  const operate = (action: LifecycleAction, request: LifecycleRequest = {}) =>
    shop.call("stack.operate", { name: "shop", id: shop.newId(), action, request });
  await shop.release(2);
  await shop.undo();
  t.match(await refused(operate("start")), /is being restored/);
  for (const move of shop.fill().parts) shop.report(move, { phase: "failed", isTorn: true });
  shop.pass(30);
  const accept = /failed half-way.* start api db web$/;
  t.match(await refused(operate("start", { Services: ["shop_db"] })), accept);
  t.match(await refused(operate("restart", { Services: ["shop_db"] })), accept);
  t.match(await refused(operate("scale", { Replicas: { shop_api: 1 } })), accept);
  t.match((await operate("start")).warnings, exactly([/may not fit each other/]));
  t.equal(shop.pass(30).runs().length, 3);
});

t.test("down backs the project up first, and continues if that fails", async t => {
  const down = async (end: Partial<Backup> | Error, request: DownRequest = {}) => {
    const shop = await Shop.deployed();
    const patch = (fields: Partial<Backup>): void => {
      for (const id of VOLUMES) shop.store.put({ op: "patch", table: "backups", id, fields });
    };
    patch({ isProjectRequested: true });
    let services = 0;
    shop.duringWait = () => {
      if (end instanceof Error) throw end;
      services = servicesOfStack(shop.store.view, "shop").length;
      patch(end);
    };
    const outcome = await shop.call("stack.down", { name: "shop", request }).catch(() => null);
    return { ...outcome, services, left: servicesOfStack(shop.store.view, "shop").length };
  };
  const copy = { atMs: 7, moment: 7, release: 1, isTogether: true };
  const ended = { isProjectRequested: false, copy };
  t.match(await down(ended), { backedUpAtMs: 7, warnings: { length: 0 }, services: 4, left: 0 });
  const failure = { message: "no room", atMs: 7, count: 1 };
  t.match(await down({ ...ended, failure }), {
    warnings: exactly([/without a backup.*no room/]),
    left: 0,
  });
  t.match(await down({}), { warnings: exactly([/without a backup.*more than 30 s/]), left: 0 });
  t.match(await down(new Error("the client has left")), { left: 4 });
  t.match(await down(ended, { NoBackup: true }), { services: 0, left: 0 });
  t.match(await down(ended, { Services: ["shop_api"] }), { services: 0, left: 3 });
});

t.test("down does not call a backup with an old dump complete", async t => {
  const shop = await Shop.deployed();
  await shop.update("db", spec => withLabel(spec, "swarmd.backup.before", "dump"));
  const oldDumps = async () => (await shop.call("stack.data", { name: "shop" })).oldDumps;
  const { view } = shop.pass(20).store;
  t.strictSame(await oldDumps(), []);
  for (const { id, status } of view.tasksOfService(view.serviceByName("shop_db")?.id ?? "")) {
    const fields = { status: { ...status, isStoppedByHand: true } } as const;
    shop.store.put({ op: "patch", table: "tasks", id, fields });
  }
  t.strictSame(await oldDumps(), ["shop_db"], "after docker stop");
  await shop.call("stack.operate", { name: "shop", id: shop.newId(), action: "stop", request: {} });
  shop.pass(30);
  const copy = { atMs: 7, moment: 7, release: 1, isTogether: true };
  const patch = (fields: Partial<Backup>): void => {
    for (const id of VOLUMES) shop.store.put({ op: "patch", table: "backups", id, fields });
  };
  patch({ isProjectRequested: true });
  shop.duringWait = () => patch({ isProjectRequested: false, copy });
  const { backedUpAtMs, warnings } = await shop.call("stack.down", { name: "shop", request: {} });
  t.equal(backedUpAtMs, undefined);
  t.match(warnings, exactly([/without a backup of this moment: shop_db does not run/]));
});
