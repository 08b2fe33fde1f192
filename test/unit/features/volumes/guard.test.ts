import { execFileSync } from "node:child_process";
import t from "tap";
import { fenced, mayDestroy, type Request } from "../../../../src/features/volumes/core/guard.ts";
import type { MeasuredVolume } from "../../../../src/model/node/volume-work.ts";
import type { SlotVolume } from "../../../../src/model/state/volume-rows.ts";
import { slotVolumeId } from "../../../../src/model/volumes/slot-volumes.ts";
import { DataCluster } from "../../../support/data-cluster.ts";

const name = "data";
const FOUND: MeasuredVolume = {
  name,
  obstacle: "",
  isEmpty: false,
  size: null,
  labels: {},
  containers: [],
};
const REMOVE = { action: "remove", nodeId: "n1", name } as const;
const OVERWRITE = { action: "overwrite", nodeId: "n1", name, fromId: "n2", found: FOUND } as const;
const REPLACE = { action: "replace", nodeId: "n1", name, force: false, found: FOUND } as const;

/** `db` has moved from n1 to n2. */
function moved() {
  const sim = new DataCluster(2).deploy("db", { data: "keep", host: "==n1" }).rest();
  sim.deploy("db", { data: "keep" }).rest().move([name], "n1", "n2").rest();
  const ask = (request: Request): string => {
    const permit = mayDestroy(sim.store.view, request);
    return typeof permit === "string" ? permit : "permitted";
  };
  const patch = (nodeId: string, fields: Partial<SlotVolume>): unknown =>
    sim.store.put({ op: "patch", table: "volumes", id: slotVolumeId(nodeId, name), fields });
  return { sim, ask, patch };
}

t.test("the copy that a move has left may go", async t => {
  t.strictSame([REMOVE, OVERWRITE, REPLACE].map(moved().ask), [
    "permitted",
    "permitted",
    "permitted",
  ]);
});

t.test("a copy that a service uses is not removed", async t => {
  t.match(moved().ask({ ...REMOVE, nodeId: "n2" }), "volume data on node n2 is in use by db.1");
});

t.test("only the move that is under way touches its volumes", async t => {
  const { sim, ask } = moved();
  const moveId = sim.hold({ kind: "move", names: [name], fromId: "n2", toId: "n1" });
  for (const request of [REMOVE, OVERWRITE, REPLACE]) t.match(ask(request), "is being moved");
  t.equal(ask({ ...OVERWRITE, moveId }), "permitted");
});

t.test("only the home overwrites a copy", async t => {
  const { ask, patch } = moved();
  patch("n2", { releasedTask: "" });
  t.match(ask(OVERWRITE), "another copy of volume data was used meanwhile");
});

t.test("a copy with data of its own is not overwritten", async t => {
  const { ask, patch } = moved();
  patch("n1", { lineage: "" });
  t.match(ask(OVERWRITE), "node n1 has another volume data with data");
  t.equal(ask({ ...OVERWRITE, found: { ...FOUND, isEmpty: true } }), "permitted");
  t.equal(ask(REPLACE), "permitted", "because that sets it aside");
});

t.test("a copy that a standalone container uses gets no other data", async t => {
  const { ask } = moved();
  const found = { ...FOUND, containers: ["by-hand"] };
  for (const request of [OVERWRITE, REPLACE])
    t.match(ask({ ...request, found }), "container by-hand uses volume data");
});

t.test("a copy that may be the newest stays, unless the user has it set aside", async t => {
  const { ask, patch } = moved();
  patch("n2", { trust: "outdated", newerOn: "n1" });
  t.match(ask(REMOVE), "node n1 has a copy of volume data that may be newer");
  t.match(ask(REPLACE), /may be newer .* add --force$/);
  t.not(ask(OVERWRITE), "permitted");
  t.equal(ask({ ...REPLACE, force: true }), "permitted");
  t.equal(ask({ ...REPLACE, found: undefined }), "permitted", "a lost home can be replaced");
});

for (const changed of ["n1", "n2", "standby"]) {
  t.test(`a permit ends when the row of ${changed} changes`, async t => {
    const { sim, patch } = moved();
    const row = { id: "s", names: [name], homeId: "n2", copy: null, nodeIds: [], reason: "" };
    sim.store.put({ op: "create", table: "standbys", row: { ...row, isArmed: false } });
    const permit = mayDestroy(sim.store.view, REMOVE);
    const changes = typeof permit === "string" ? [] : fenced([permit], []);
    if (changed !== "standby") patch(changed, { slot: 2 });
    else sim.store.put({ op: "patch", table: "standbys", id: "s", fields: { isArmed: true } });
    t.throws(() => sim.store.put(...changes), { code: "out_of_sequence" });
  });
}

t.test("nothing but the guard makes a permitted name", async t => {
  const files = execFileSync("grep", ["-rlE", "as Permitted", "src", "cli"], { encoding: "utf8" });
  t.equal(files, "src/features/volumes/core/guard.ts\n");
});
