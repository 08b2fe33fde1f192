import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { TABLE_NAMES } from "../../../src/model/state/rows.ts";
import type { StateFeature } from "../../../src/model/state/state-feature.ts";
import { managerWithout, STATE_FEATURES } from "../../../src/model/validation/state-features.ts";
import { encodeTransaction } from "../../../src/state/core/transaction-codec.ts";
import { ReplicatedStore } from "../../../src/state/store.ts";
import { realClock } from "../../../src/system/real.ts";
import {
  firstReleaseReadsEntry,
  firstReleaseReadsSnapshot,
} from "../../support/first-release-codec.ts";
import { aCluster, aNode } from "../../support/rows.ts";

const signal = new AbortController().signal;
const DEPS = { clock: realClock, logger: silentLogger };
const FIRST_TABLES =
  "cluster nodes members services serviceSpecs tasks secrets configs networks".split(" ");

/** A feature of a later release, which stores notes in the message of a node's status. */
const NOTES: StateFeature = {
  name: "node notes",
  isIn: change =>
    change.op === "patch" && change.table === "nodes" && change.fields.status !== undefined,
};
/** A feature of a later release with a table. Configs represent it. */
const CONFIGS: StateFeature = { name: "configs", tables: ["configs"] };

const NOTE: Change = {
  op: "patch",
  table: "nodes",
  id: "m1",
  fields: { status: { state: "ready", message: "second rack", addr: "" } },
};

function manager(id: string, stateFeatures?: readonly string[]): readonly Change[] {
  const raftId = Number(id.slice(1));
  const fields = { id, ...(stateFeatures === undefined ? {} : { stateFeatures }) };
  return [
    { op: "create", table: "nodes", row: aNode(fields) },
    {
      op: "create",
      table: "members",
      row: { id: String(raftId), nodeId: id, raftId, addr: `${id}:2377` },
    },
  ];
}

/** A group with a single manager, whose log records all entries. */
function newGroup(features: readonly StateFeature[], ...changes: readonly Change[]) {
  const store = new ReplicatedStore({ features }, DEPS);
  const log: Uint8Array[] = [];
  const append = (data: Uint8Array): unknown => {
    log.push(data);
    return store.apply({ index: log.length, data });
  };
  store.attach({ propose: async data => append(data) });
  const cluster: Change = { op: "create", table: "cluster", row: aCluster() };
  append(encodeTransaction({ nowMs: 1, changes: [cluster, ...changes] }, features));
  return { store, log };
}

async function snapshotOf(store: ReplicatedStore): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of store.snapshot()) chunks.push(chunk);
  return Buffer.concat(chunks);
}

async function* whole(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

t.test("each table belongs to the first release or to a feature", t => {
  const added = STATE_FEATURES.flatMap(({ tables = [] }) => tables);
  t.same([...TABLE_NAMES].sort(), [...FIRST_TABLES, ...added].sort());
  const names = STATE_FEATURES.map(({ name }) => name);
  t.equal(new Set(names).size, names.length, "names of features are unique");
  t.end();
});

t.test("the first release reads a log and a snapshot without features", async t => {
  const { store, log } = newGroup([NOTES], ...manager("m1"));
  t.same(log.map(firstReleaseReadsEntry), ["applied"]);
  t.equal(firstReleaseReadsSnapshot(await snapshotOf(store)), "restored");
});

t.test("a change is refused until every manager can read it", async t => {
  const { store, log } = newGroup([NOTES], ...manager("m1", [NOTES.name]), ...manager("m2"));
  t.equal(managerWithout(store.view, NOTES.name), "m2");
  await t.rejects(store.submit([NOTE], signal), {
    code: "failed_precondition",
    message: /manager m2 runs an older swarmd.*"node notes".*upgrade swarmd on that host/,
  });
  t.equal(log.length, 1, "the refused change is not in the log");
  const fields = { stateFeatures: [NOTES.name, "something newer"] };
  await store.submit([{ op: "patch", table: "nodes", id: "m2", fields }], signal);
  t.equal(managerWithout(store.view, NOTES.name), null);
  await store.submit([NOTE], signal);
  t.match(store.view.table("nodes").get("m1"), { status: { message: "second rack" } });
  t.same([...store.view.table("cluster").all()][0]?.stateFeatures, [NOTES.name]);
});

t.test("a manager that does not know a feature stops", async t => {
  const { store, log } = newGroup([NOTES], ...manager("m1", [NOTES.name]));
  await store.submit([NOTE], signal);
  const entry = log.at(-1) ?? new Uint8Array();
  t.equal(firstReleaseReadsEntry(entry), "stopped");
  const older = new ReplicatedStore({ features: [CONFIGS] }, DEPS);
  const refusal = { code: "failed_precondition", message: /"node notes".*upgrade swarmd/ };
  t.throws(() => older.apply({ index: 2, data: entry }), refusal);
  const snapshot = await snapshotOf(store);
  t.equal(firstReleaseReadsSnapshot(snapshot), "refused");
  await t.rejects(older.restore(whole(snapshot), 2), refusal);
  const newer = new ReplicatedStore({ features: [NOTES, CONFIGS] }, DEPS);
  await newer.restore(whole(snapshot), 2);
  t.equal(newer.digest(), store.digest());
});

t.test("an entry of an older leader has the same effect on all managers", t => {
  const changes: readonly Change[] = [
    { op: "create", table: "configs", row: { id: "c1", spec: { Name: "c1" } } },
  ];
  const data = encodeTransaction({ nowMs: 1, changes }, []);
  const store = new ReplicatedStore({ features: [CONFIGS] }, DEPS);
  t.match(store.apply({ index: 1, data }), { ok: false, message: /"configs"/ });
  t.equal(store.view.table("configs").size, 0, "the change of an unknown table is not applied");
  // Data with a table that the first release does not know.
  const text = new TextDecoder().decode(data).replaceAll('"configs"', '"volumes"');
  t.equal(firstReleaseReadsEntry(new TextEncoder().encode(text)), "malformed");
  t.end();
});

t.test("a manager joins only if it can read the log", async t => {
  const { store } = newGroup([NOTES], ...manager("m1", [NOTES.name]));
  const joined = store.gate.admit("m2", []);
  await t.rejects(
    store.submit([NOTE], signal),
    { message: /manager m2/ },
    "the change is refused, because m2 is about to join",
  );
  joined();
  await store.submit([NOTE], signal);
  const refusal = {
    code: "failed_precondition",
    message: /too old for the cluster.*"node notes".*upgrade swarmd on this host/,
  };
  t.throws(() => store.gate.admit("m2", []), refusal);
  t.throws(() => store.gate.admit("m2", ["something newer"]), refusal);
  store.gate.admit("m2", ["something newer", NOTES.name])();
  const snapshot = await snapshotOf(store);
  const restored = new ReplicatedStore({ features: [NOTES] }, DEPS);
  await restored.restore(whole(snapshot), 2);
  t.throws(
    () => restored.gate.admit("m2", []),
    refusal,
    "a restored leader refuses the same manager",
  );
});
