import t from "tap";
import type { VolumeDetails } from "../../../src/model/answers/slot-views.ts";
import { protectionOf } from "../../../ui/core/protection.ts";

const VOLUME = {
  nodeId: "n1",
  hostname: "m1",
  service: "db",
  slot: 1,
  state: "in use",
  data: "kept",
} as const;
const BACKUPS = [
  { name: "old", last: { atMs: 1 } },
  { name: "new", last: { atMs: 2 } },
  { name: "never", last: null },
];
const standby = (isArmed: boolean, hostname = "m2") => ({
  standby: { hostname, atMs: 1, isArmed },
});

const CASES: readonly (readonly [
  Record<string, Partial<VolumeDetails>>,
  number | null,
  string,
  boolean,
])[] = [
  [
    { cache: { data: "disposable" }, never: { state: "left" } },
    null,
    "it has no data in volumes",
    false,
  ],
  [{ new: {}, old: standby(true) }, 1, "it waits until you restore new", false],
  [{ new: {}, never: {} }, null, "there is no copy of never", true],
  [{ new: { data: "plain" } }, 2, "it starts without the data of new", true],
  [{ db: standby(true) }, null, "its data fails over", false],
  [{ db: standby(false) }, null, "it waits until you promote the standby of db", false],
  [{ db: standby(false, "") }, null, "there is no copy of db", true],
];

t.test("the least protected volume decides what the loss of a host means", async t => {
  for (const [byName, backedUpAtMs, text, isAtRisk] of CASES) {
    const volumes = Object.entries(byName).map(([name, fields]) => ({
      ...VOLUME,
      name,
      ...fields,
    }));
    t.strictSame(protectionOf(volumes, BACKUPS), { backedUpAtMs, text, isAtRisk }, text);
  }
});
