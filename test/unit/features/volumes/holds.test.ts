import t from "tap";
import { backupSource } from "../../../../src/features/backups/core/schedule.ts";
import { problemsOf } from "../../../../src/features/status/core/problems/problems.ts";
import { mayDestroy } from "../../../../src/features/volumes/core/guard.ts";
import { blockerAtSource, movingWith } from "../../../../src/features/volumes/core/move-plan.ts";
import type { MeasuredVolume } from "../../../../src/model/node/volume-work.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { HOLD_KINDS, type HoldKind } from "../../../../src/model/volumes/holds.ts";
import { acceptPartialRestore } from "../../../../src/model/volumes/project-restores.ts";
import { BARRED, causeHold } from "../../../support/holds.ts";
import { DB, Scene } from "../../../support/standby-scene.ts";

/** Each hold against the planners, the backups, the plan of a move, the guard and `status`. */

const NAMES = ["data", "files"];

function held(kind: HoldKind): Scene {
  const scene = new Scene().patch({ isArmed: false });
  const row = { id: BUCKET_ID, address: "/mnt", credentials: {}, password: "p", isPaused: false };
  scene.store.put({ op: "create", table: "bucket", row });
  scene.store.put(causeHold(scene.store.view, kind, "data"));
  return scene;
}

/** Tries each action. To try a start, `db` gets this image. */
function barredIn(scene: Scene, image: string): readonly string[] {
  const { view } = scene.store;
  const volumes = NAMES.map(name => ({ name, obstacle: "" }) as MeasuredVolume);
  const report = { volumes, room: null, hasRsync: true };
  const run = scene.where("db") !== "n1";
  const isBarred = {
    start: scene.deploy("db", { ...DB, image }).where("db") !== "n1",
    run,
    backup: backupSource(view, "data").blocker !== null,
    move: blockerAtSource(view, movingWith(view, "n1", "data"), report) !== null,
    removal: typeof mayDestroy(view, { action: "remove", nodeId: "n3", name: "data" }) === "string",
  };
  return Object.entries(isBarred).flatMap(([action, is]) => (is ? action : []));
}

function keepPresentData(scene: Scene, kind: HoldKind): void {
  const { store } = scene;
  const moves = store.view.table("moves").unordered();
  if (kind === "partial-restore")
    store.put(...moves.map(move => acceptPartialRestore(move, "admin")));
  else if (kind !== "replaced-cluster") scene.move(NAMES, "", "n1");
  else store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields: { replacedAtMs: null } });
}

const STATUS: Readonly<Record<HoldKind, string>> = {
  "replaced-cluster": "Another cluster has replaced this one",
  "partial-restore": "its restore has failed half-way",
  "restored-state": "db may run on an old copy of its data",
  "behind-standby": "Node n1 has lost the data",
  "behind-backup": "The disk of n1 has gone back in time",
  "older-disk": "The disk of n1 has gone back in time",
};

for (const kind of HOLD_KINDS) {
  t.test(`${kind} is reported, and bars its actions until the user has chosen`, async t => {
    const scene = held(kind);
    const facts = { nowMs: 0, managers: [], sites: [], backups: [], certificates: [] };
    const texts = problemsOf(scene.store.view, facts).map(({ text }) => text);
    t.match(texts.join("\n"), STATUS[kind]);
    t.strictSame(barredIn(scene, "app:2"), BARRED[kind]);
    keepPresentData(scene, kind);
    t.strictSame(barredIn(scene, "app:3"), []);
  });
}

t.test("a hold that begins during a move keeps it from overwriting its target", async t => {
  const { view } = held("older-disk").store;
  const request = { nodeId: "n3", name: "data", fromId: "n1", moveId: "move" };
  t.match(mayDestroy(view, { ...request, action: "overwrite" }), /gone back in time/);
});

t.test("an older disk does not keep its standby from taking over", async t => {
  const scene = held("behind-backup").patch({ isArmed: true }).down("n1");
  t.ok(scene.promote());
  t.ok(scene.rest().finish("m"));
  t.equal(scene.where("db"), "n2");
});
