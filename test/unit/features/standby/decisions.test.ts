import t from "tap";
import { MS_PER_HOUR } from "../../../../src/base/units.ts";
import { checkConflicts } from "../../../../src/control/core/conflicts/conflicts.ts";
import { isInQuestion } from "../../../../src/features/standby/core/arming.ts";
import { roundInterval } from "../../../../src/features/standby/core/interval.ts";
import { standbyFamilies } from "../../../../src/features/standby/core/metric-families.ts";
import { Places } from "../../../../src/features/standby/core/places.ts";
import { standbyNotes } from "../../../../src/features/standby/core/plan-notes.ts";
import { missingStandbys, purposeOf } from "../../../../src/features/standby/core/purpose.ts";
import { problemsOf } from "../../../../src/features/status/core/problems/problems.ts";
import { findProblems } from "../../../../src/features/status/problems.ts";
import {
  normalizeServiceSpec,
  validateServiceSpec,
} from "../../../../src/model/validation/service.ts";
import { DataCluster, type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { aNode } from "../../../support/rows.ts";
import { DB, Scene } from "../../../support/standby-scene.ts";

t.test("volumes that services share have one standby, and their tasks know them", async t => {
  const scene = new Scene();
  t.match(scene.row, { homeId: "n1", names: exactly(["data", "files"]) });
  t.strictSame(missingStandbys(scene.store.view), []);
  t.strictSame(scene.wanted("web")[0]?.standbyVolumes, ["data", "files"]);
  t.equal(
    scene
      .deploy("other", { data: "keep", volumes: ["own"] })
      .rest()
      .wanted("other")[0]?.standbyVolumes,
    undefined,
  );
  t.equal(scene.blocker, null);
  t.match(
    standbyFamilies(scene.store.view)[0]?.samples,
    exactly(["data", "files"].map(volume => ({ labels: { volume, node: "n2" }, value: 1 }))),
  );
});

t.test("a standby follows its services", async t => {
  const purposeAfter = (change: (scene: Scene) => unknown) => {
    const scene = new Scene();
    change(scene);
    return purposeOf(scene.rest().store.view, scene.row);
  };
  t.strictSame(
    purposeAfter(one => one.deploy("web", { volumes: ["files", "more"], data: "keep" })),
    { state: "wanted", names: ["data", "files", "more"] },
  );
  t.match(
    purposeAfter(one => one.remove("db")),
    { state: "unused" },
  );
  t.match(
    purposeAfter(one => one.deploy("db", { ...DB, data: "keep" })),
    { state: "unwanted" },
  );
  t.match(
    purposeAfter(one => one.move(["data", "files"], "n1", "n3")),
    { state: "stale" },
  );
});

t.test("it is not armed if the next loss would only silence the services", async t => {
  t.match(new Scene().down("n3").blocker, "cannot lose another manager");
  const fullDisk = new Scene();
  fullDisk.unreachable.add(3);
  t.match(fullDisk.blocker, "cannot lose another manager", "although all nodes are ready");
  const two = new Scene();
  two.store.put({ op: "delete", table: "members", id: "3" });
  t.match(two.blocker, "fewer than 3 managers");
  t.match(new Scene().patch({ names: ["data"] }).blocker, "other volumes now");
});

t.test("the plan promises a failover only if another node can run all the services", async t => {
  const scene = new Scene();
  const notes = () => {
    const db = scene.store.view.serviceByName("db");
    return db && standbyNotes(scene.store.view, db, scene.clock.nowMs()).join();
  };
  t.match(notes(), /^db: standby on n2; once that is armed, it fails over/);
  scene.deploy("web", { volumes: ["files"], host: "!=n2" });
  t.match(notes(), /^db: standby on another node; once that is armed, it fails over/);
  scene.deploy("web", { volumes: ["files"], host: "==n1" });
  t.match(notes(), /^db: it has no standby and does not fail over: node n2 cannot run the tasks/);
});

t.test("a failover takes all volumes and services, and then rests for an hour", async t => {
  const scene = new Scene();
  t.ok(scene.down("n1").promote());
  t.ok(isInQuestion(scene.store.view, scene.row), "a home that returns now keeps its gate");
  t.ok(scene.rest().finish("m"));
  scene.volumes.set(
    "n2",
    new Map([
      ["data", 1],
      ["files", 1],
    ]),
  );
  t.strictSame([scene.where("db"), scene.where("web")], ["n2", "n2"]);
  t.match(scene.row, { homeId: "n2", isArmed: false, copy: null, nodeIds: exactly(["n1"]) });
  t.match(
    scene.problems,
    /warning: data \(and 1 more\) failed over to n2 with the data of [\d:]+ UTC: newer data stays on node n1/,
  );
  t.match(scene.blocker, "within the last hour");
  scene.clock.advance(MS_PER_HOUR);
  t.notMatch(scene.blocker, "within the last hour");
  t.match(scene.problems, /note: .* failed over/);
});

t.test("a person decides in all other cases", async t => {
  const cases: Record<string, (scene: Scene) => unknown> = {
    "a round took long": scene => scene.patch({ isArmed: false, reason: "a round took long" }),
    "cannot run the tasks": scene => scene.setNode("n2", "ready", "drain"),
    "node n2 is down": scene => scene.down("n2"),
  };
  for (const [why, change] of Object.entries(cases)) {
    const scene = new Scene();
    change(scene);
    t.notOk(scene.down("n1").promote(), why);
    const advice = why.endsWith("down") ? "node ls" : "volume use --force n2/data";
    t.match(scene.problems, new RegExp(`^urgent: .*${why}.*: swarmd ${advice}$`));
  }
  const restored = new DataCluster(0, 1, new Scene().saved());
  t.match(restored.store.view.table("standbys").get("s"), { isArmed: false });
});

t.test("a restore in place disarms it, because its copy has the replaced data", async t => {
  const scene = new Scene();
  const id = scene.hold({ kind: "restore", names: ["data"], fromId: "", toId: "n1" });
  t.ok(scene.rest().finish(id));
  t.notOk(scene.down("n1").promote());
});

t.test("without a leader, the problems name the silence and promise no failover", async t => {
  const told = ({ store, clock }: Scene): string =>
    JSON.stringify(findProblems(store.view, { nowMs: clock.nowMs(), managers: [] }, new Map()));
  const scene = new Scene();
  t.match(told(scene), /There is no leader[^}]*with a standby stop answering.*lift-gate\S* on n1/);
  t.notMatch(told(scene), "fails over by itself");
  t.notMatch(told(scene.patch({ isArmed: false })), "silent");
});

t.test("a standby that falls behind becomes a warning", async t => {
  const scene = new Scene().patch({ isArmed: false, reason: "no room" });
  t.match(scene.problems, /^note: /);
  scene.clock.advance(240_000);
  t.match(
    scene.problems,
    /^warning: .* cannot fail over by itself: its standby on n2 is 4m0s behind: no room/,
  );
});

t.test("the label is refused where it cannot work", async t => {
  const valid = (form: DataForm) => () =>
    validateServiceSpec(normalizeServiceSpec(dataSpec("x", { ...DB, ...form })));
  t.doesNotThrow(valid({}));
  t.throws(valid({ isGlobal: true }), /global service/);
  t.throws(valid({ volumes: ["v{{.Task.Slot}}"] }), /must not contain templates/);
  const scene = new Scene();
  const check = (form: DataForm) => () =>
    checkConflicts(scene.store.view, {
      id: "x",
      spec: dataSpec("x", { ...DB, volumes: ["x"], ...form }),
    });
  t.throws(check({ volumes: Array.from({ length: 51 }, (_, i) => `v${i}`) }), /at most 50 volumes/);
  scene.describe("n3", { standbyLack: "its kernel has no btrfs" });
  t.throws(check({}), /node n3 cannot keep a standby: its kernel has no btrfs/);
  t.doesNotThrow(check({ host: "!=n3" }));
  setVersion(scene.store, "0.3.0", "n2");
  t.throws(check({ host: "!=n3" }), /node n2 runs an older swarmd/);
});

t.test("no restore is advised while the standby has newer data", async t => {
  const scene = new Scene().down("n1");
  const advice = (): string => {
    const problem = "If that is permanent, run: swarmd volume restore data";
    const backups = [{ name: "data", service: "db", isLost: true, problem, last: null }] as never;
    const facts = { nowMs: scene.clock.nowMs(), managers: [], sites: [], certificates: [] };
    return JSON.stringify(problemsOf(scene.store.view, { ...facts, backups }));
  };
  t.notMatch(advice(), "volume restore");
  scene.down("n2");
  t.match(advice(), "volume restore");
});

t.test("rounds are short while data changes, unless the hosts or the service are busy", async t => {
  t.equal(roundInterval(500, null), 10_000);
  t.equal(roundInterval(500, 50_000), 3_000);
  t.equal(roundInterval(2_500, 50_000), 5_000);
  t.equal(roundInterval(500, 5_000_000), 10_000);
});

t.test("a sick home gets the command that promotes, with its loss", async t => {
  const scene = new Scene().patch({ isArmed: false });
  const { description } = scene.store.view.table("nodes").get("n1") ?? {};
  const fields = { description: { ...description, failedProbes: { disk: "it hangs" } } } as never;
  scene.store.put({ op: "patch", table: "nodes", id: "n1", fields });
  scene.clock.advance(240_000);
  const all = findProblems(
    scene.store.view,
    { nowMs: scene.clock.nowMs(), managers: [] },
    new Map(),
  );
  t.match(
    all.find(({ text }) => text.includes("its host is sick")),
    {
      detail: "loses all writes since",
      command: "swarmd volume use --force n2/",
    },
  );
});

t.test("it is armed while a container that has started waits for its health check", async t => {
  const scene = new Scene();
  const blockerWith = (pid: number) => {
    for (const task of scene.wanted("db")) {
      const row = { ...task, status: { ...task.status, state: "starting", pid } } as const;
      scene.store.put({ op: "delete", table: "tasks", id: task.id });
      scene.store.put({ op: "create", table: "tasks", row });
    }
    return scene.blocker;
  };
  t.match(blockerWith(0), "a container is starting");
  t.equal(blockerWith(77), null);
});

t.test("no newer data is promised on a home that had lost its data", async t => {
  const scene = new Scene().patch({ isHomeEmpty: true });
  t.ok(scene.down("n1").promote());
  t.ok(scene.rest().finish("m"));
  t.match(scene.problems, /failed over to n2 .*: n1 had lost the data before/);
  t.notMatch(scene.problems, /newer data/);
});

t.test("a new standby goes to another zone than its home", async t => {
  const scene = new Scene();
  for (const [id, zone] of Object.entries({ n1: "a", n2: "a", n3: "b" })) {
    const spec = { ...aNode({ id }).spec, Labels: { zone } };
    scene.store.put({ op: "patch", table: "nodes", id, fields: { spec } });
  }
  const best = () =>
    new Places(scene.store.view, ["data"]).ranked({ homeId: "n1", copy: null })[0]?.id;
  t.equal(best(), "n2");
  const spec = dataSpec("db", DB);
  const Placement = { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] };
  scene.updateService(scene.store.view.serviceByName("db")?.id ?? "", {
    ...spec,
    TaskTemplate: { ...spec.TaskTemplate, Placement },
  });
  t.equal(best(), "n3");
});
