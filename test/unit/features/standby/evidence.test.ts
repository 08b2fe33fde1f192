import t from "tap";
import { MS_PER_DAY, MS_PER_HOUR, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import {
  afterComparison,
  chainOf,
  compare,
  isComparisonDue,
  isStillCurrent,
  parentAmong,
} from "../../../../src/features/standby/core/evidence.ts";
import { Lapses } from "../../../../src/features/standby/core/lapses.ts";
import { standbyNotes } from "../../../../src/features/standby/core/plan-notes.ts";
import { mayTake } from "../../../../src/images/core/rights.ts";
import { kernelTimeOf } from "../../../../src/model/volumes/gate-script.ts";
import { dataSpec } from "../../../support/data-cluster.ts";
import { DB, Scene } from "../../../support/standby-scene.ts";

const reading = (host: string, more = {}) =>
  ({ host, state: "done", error: "", entries: "e", contents: "c", ...more }) as const;
const BROKEN = { state: "failed", error: "Input/output error" };

/** Records a comparison of the scene's copy. */
function compared(scene: Scene, original = {}, copy = {}): Scene {
  const result = compare(reading("n1", original), reading("n2", copy));
  const chainId = scene.row.copy?.chain?.id ?? "";
  return scene.patch(afterComparison(scene.row, chainId, result, scene.clock.nowMs()));
}

t.test("the parent is the recorded round, if both nodes have it", async t => {
  const { copy } = new Scene().row;
  t.equal(parentAmong(["partial", "r"], copy), "r");
  t.equal(parentAmong(["later"], copy), "later");
  t.equal(parentAmong([], copy), null);
});

t.test("a round is verified only if it builds on a verified one, on the same disks", async t => {
  const { copy } = new Scene().row;
  const next = { nodeId: "n2", round: "next", parent: "r", epochs: ["e", "e"] };
  t.equal(chainOf(copy, next), copy?.chain);
  for (const change of [{ parent: "" }, { parent: "x" }, { nodeId: "n3" }, { epochs: ["e", "f"] }])
    t.strictSame(Object.keys(chainOf(copy, { ...next, ...change })), ["id", "epochs"]);
});

t.test("a copy that 0.4 has made is not trusted, nor is a round that builds on it", async t => {
  const scene = new Scene();
  if (scene.row.copy === null) throw new Error("the scene has a copy");
  const { chain: _chain, ...copy } = scene.row.copy;
  t.match(scene.patch({ copy }).blocker, /^its copy .* verified/);
  const next = { nodeId: "n2", round: "next", parent: "r", epochs: ["e", "e"] };
  t.strictSame(chainOf(copy, next), { id: "next", epochs: "e,e" });
});

t.test("a round is recorded again only if a new one would change nothing", async t => {
  const { copy } = new Scene().row;
  if (copy === null) throw new Error("the scene has a copy");
  const there = { rounds: ["r"], pooled: "all", lack: "", epoch: "e", omitted: "" } as const;
  const here = { ...there, isUnchanged: true } as const;
  t.ok(isStillCurrent(copy, here, there));
  t.notOk(isStillCurrent(copy, there, there), "the data has changed");
  t.notOk(isStillCurrent(copy, { ...here, omitted: "a mount" }, there));
  for (const change of [{ rounds: [] }, { rounds: ["r", "old"] }, { epoch: "f" }]) {
    t.notOk(isStillCurrent(copy, { ...here, ...change }, there));
    t.notOk(isStillCurrent(copy, here, { ...there, ...change }));
  }
});

t.test("a copy is compared when it is new, and then once a week", async t => {
  const scene = new Scene();
  const isDue = () => isComparisonDue(scene.row, scene.clock.nowMs());
  const { copy } = scene.row;
  scene.clock.advance(6 * MS_PER_DAY);
  t.notOk(isDue());
  scene.clock.advance(MS_PER_DAY);
  t.strictSame([isDue(), scene.blocker], [true, null], "it stays armed meanwhile");
  scene.patch({ copy: copy && { ...copy, chain: { id: "new", epochs: "" } } });
  t.strictSame([isDue(), scene.blocker], [true, "its copy has not been verified yet"]);
  t.strictSame(afterComparison(scene.row, "first", { failure: null, differs: false }, 1), {});
  t.strictSame([compared(scene).blocker, isDue()], [null, false]);
});

t.test("a difference disarms, and is a warning until an hour after its discovery", async t => {
  for (const difference of [{ entries: "x" }, { contents: "x" }, BROKEN])
    t.match(compared(new Scene(), {}, difference).row, { isArmed: false, reason: /differs/ });
  const scene = compared(new Scene(), {}, { contents: "x" });
  t.match(scene.problems, /^warning: .* failed its verification .* on n2 has files with other/);
  const { copy } = scene.row;
  compared(scene.patch({ copy: copy && { ...copy, chain: { id: "new", epochs: "" } } }));
  t.match(scene.problems, "The present copy is verified");
  scene.clock.advance(MS_PER_HOUR);
  t.notMatch(scene.problems, "verification");
});

t.test("a home that cannot be read does not condemn the copy", async t => {
  const scene = new Scene();
  scene.clock.advance(7 * MS_PER_DAY);
  compared(scene, BROKEN, BROKEN);
  t.match(scene.row, { isArmed: true, copy: { chain: { differs: undefined } } });
  t.match(scene.problems, /^warning: .* original on n1 cannot be read: .* The copy is kept/);
  t.notOk(isComparisonDue(scene.row, scene.clock.nowMs()));
  t.ok(isComparisonDue(scene.row, scene.clock.nowMs() + MS_PER_HOUR));
});

t.test("what a snapshot leaves out is a warning at once", async t => {
  const scene = new Scene();
  const { copy } = scene.row;
  scene.patch({ isArmed: false, copy: copy && { ...copy, omitted: "the copy lacks data/sub" } });
  t.equal(scene.blocker, "the copy lacks data/sub");
  t.match(scene.problems, /^warning: .* cannot fail over by itself.* lacks data\/sub/);
  t.match(scene.down("n1").problems, /^urgent: .* but the copy lacks data\/sub/);
});

t.test("it has lapsed if it was not armed for most of 15 minutes", async t => {
  const after = (minutes: string, hadLapsed = false): boolean => {
    const lapses = new Lapses(MS_PER_MINUTE, hadLapsed);
    for (const minute of minutes) lapses.add(minute === "-");
    return lapses.hasLapsed;
  };
  t.strictSame([after("-------"), after("--------")], [false, true]);
  t.ok(after("-+-+-+-+-+-+-+-"), "also if it is armed now and then");
  t.notOk(after("--------+"), "it ends soon after a fix");
  t.ok(after("-", true), "a new leader goes on");
  const scene = new Scene().patch({ isArmed: false, hasLapsed: true, reason: "why" });
  t.match(scene.problems, /^warning: .* for most of the last 15 minutes: .*: why/);
});

t.test("the plan names a service that no gate can silence", async t => {
  const scene = new Scene();
  const notesOf = (name: string) => {
    const service = scene.store.view.serviceByName(name);
    return service && standbyNotes(scene.store.view, service, scene.clock.nowMs()).join();
  };
  t.equal(notesOf("web"), "");
  const { id = "" } = scene.store.view.serviceByName("web") ?? {};
  const spec = dataSpec("web", { volumes: ["files"] });
  const TaskTemplate = { ...spec.TaskTemplate, Networks: [{ Target: "host" }] };
  scene.store.put({
    op: "patch",
    table: "services",
    id,
    fields: { spec: { ...spec, TaskTemplate } },
  });
  t.match(notesOf("web"), /cannot fail over by itself, because web uses the host's network/);
  t.match(notesOf("db"), /does not fail over by itself, because web uses the host's network/);
});

t.test("a worker may take the images of the services whose standby it is", async t => {
  const image = `db:1@sha384:${"a".repeat(96)}`;
  const scene = new Scene().deploy("db", { ...DB, image });
  t.notOk(mayTake(scene.store.view, image, "w"));
  t.ok(mayTake(scene.patch({ nodeIds: ["w"] }).store.view, image, "w"));
  t.notOk(mayTake(scene.store.view, image.replace("db", "other"), "w"));
});

t.test("only a plausible time becomes the deadline of a gate", async t => {
  const nowMs = 1_800_000_000_400;
  t.equal(kernelTimeOf("1800000000\n", nowMs), 1_800_000_000_000);
  for (const output of ["1800000000400123456\n", "1800000000400\n", "%s\n", "", "0\n"])
    t.throws(() => kernelTimeOf(output, nowMs), /which is not the time in seconds/);
});
