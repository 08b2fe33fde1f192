import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { Readable } from "node:stream";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { migrateState } from "../../../src/migrations/migrate-state.ts";
import { ROW_STEPS } from "../../../src/migrations/rows/steps.ts";
import { asStored } from "../../../src/model/service/stored-stops.ts";
import { patchOf } from "../../../src/model/state/change.ts";
import { TABLE_NAMES, type TableName, type Tables } from "../../../src/model/state/rows.ts";
import { OWN_VERSION } from "../../../src/model/state/versions.ts";
import { loadBackup } from "../../../src/recovery/backup.ts";
import { realClock } from "../../../src/system/real.ts";
import { fixtureOf } from "../../stored/fixture.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import {
  AUTHORITY,
  containerSources,
  createRow,
  FAILOVER,
  upgradedRows,
} from "../../support/old-rows.ts";
import { RELEASES } from "../../support/releases.ts";

function oldState(): MemoryStore {
  const store = new MemoryStore();
  store.put(...upgradedRows());
  return store;
}

t.test("each step is repeatable, and changes nothing that a container is made from", async t => {
  const store = oldState();
  const sources = containerSources(store.view);
  for (const { what, changes } of ROW_STEPS) {
    const all = changes(store.view);
    t.ok(all.length > 0, `${what}: test/support/old-rows.ts has rows for it`);
    for (const [i, change] of all.entries()) {
      t.ok("ifVersion" in change, `${what}: it overwrites no concurrent change`);
      store.put(change);
      t.strictSame(changes(store.view), all.slice(i + 1), `${what}: a repetition does the rest`);
    }
    t.strictSame(containerSources(store.view), sources, what);
  }
  t.strictSame(
    ROW_STEPS.flatMap(({ changes }) => changes(store.view)),
    [],
    "no step undoes an earlier one",
  );
});

t.test("the same holds for the state that each release has recorded", async t => {
  for (const { name, commit } of RELEASES) {
    const { archive } = fixtureOf(commit);
    if (!existsSync(archive)) continue;
    const backup = execFileSync("tar", ["-xOf", archive, "--wildcards", "*cluster.backup"]);
    const deps = { clock: realClock, logger: silentLogger };
    const { view } = await loadBackup(Readable.from([backup]), "", deps);
    const store = new MemoryStore();
    for (const table of TABLE_NAMES)
      for (const row of view.table(table).all()) store.putAsStored(createRow(table, asStored(row)));
    for (const cluster of store.view.table("cluster").all())
      store.put(patchOf("cluster", cluster, { clusterVersion: OWN_VERSION }));
    const sources = containerSources(store.view);
    t.ok(store.view.table("serviceSpecs").size > 0, `${name} has services`);
    for (const { what, changes } of ROW_STEPS) {
      for (const change of changes(store.view)) store.put(change);
      t.strictSame(changes(store.view), [], `${name}: ${what}`);
    }
    t.strictSame(containerSources(store.view), sources, name);
  }
});

t.test("the list has the steps in the order of their files' numbers", async t => {
  for (const folder of ["rows", "host"]) {
    const dir = new URL(`../../../src/migrations/${folder}/`, import.meta.url);
    const [steps = []] = Object.values<unknown[]>(await import(new URL("steps.ts", dir).href));
    const files = readdirSync(dir).filter(name => /^\d/.test(name));
    t.equal(files.length, steps.length, folder);
    for (const file of files) {
      const exported = Object.values(await import(new URL(file, dir).href));
      t.ok(exported.includes(steps[Number.parseInt(file, 10) - 1]), file);
    }
  }
});

t.test("old rows get the fields of today", async t => {
  const store = oldState();
  await migrateState({ store, logger: silentLogger }, new AbortController().signal);
  /** The values that are set, by the id of their row. */
  const values = <T extends TableName>(table: T, read: (row: Tables[T]) => unknown): object =>
    Object.fromEntries(
      [...store.view.table(table).all()]
        .map(row => [row.id, read(row)])
        .filter(([, value]) => value !== undefined),
    );
  const expected: readonly (readonly [object, object])[] = [
    [values("cluster", row => row.lastMigration), { cluster: ROW_STEPS.length }],
    [values("tasks", ({ status }) => status.health), { unhealthy: "unhealthy" }],
    [values("tasks", ({ status }) => status.isInterrupted), { rebooted: true, stopped: true }],
    [
      values("tasks", ({ status }) => status.isDiskFull),
      { full: true, "no-room": true, quoted: false },
    ],
    [values("tasks", ({ id, status }) => (id === "odd" ? status.err : undefined)), { odd: "" }],
    [
      values("tasks", row => row.obstacle),
      {
        moving: "move",
        seeking: "move",
        "at-home": "home",
        stranded: "removed-home",
        "no-node": "unavailable",
      },
    ],
    [values("services", row => row.updateStatus?.isAutomatic), { auto: true }],
    [
      values("certificates", row => row.authority),
      { "old.example": AUTHORITY, "staging.example": "https://staging.example" },
    ],
    [values("receivers", row => row.told.map(({ grade }) => grade)), { chat: [2, 0] }],
  ];
  for (const [found, wanted] of expected) t.strictSame(found, wanted);
  const { fromId: _from, ...lost } = FAILOVER;
  t.strictSame(
    values("volumes", row => row.lostWrites),
    {
      "n1/db": { ...lost, name: "db" },
      "n1/files.before-20260102-150405": { ...lost, name: "files" },
    },
    "a later volume of the same name has no lost writes",
  );
});
