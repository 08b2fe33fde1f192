import { X509Certificate } from "node:crypto";
import t from "tap";
import { OwnApiCredentials } from "../../../src/api/access/credentials.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { newAccessRoot } from "../../../src/pki/access.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const DAY_MS = 24 * 3_600_000;

function member(raftId: number, addr: string): Change {
  const row = { id: String(raftId), nodeId: `m${raftId}`, raftId, addr };
  return { op: "create", table: "members", row };
}

t.test("a manager's certificate names all managers, and is renewed when they change", async t => {
  const clock = new VirtualClock();
  const rng = new SeededRng(5);
  const store = new MemoryStore(clock);
  store.put(
    { op: "create", table: "cluster", row: aCluster({ id: "c" }) },
    member(1, "10.0.0.1:2377"),
  );
  const credentials = new OwnApiCredentials({ clock, rng });
  let changes = 0;
  credentials.onChange(() => {
    changes += 1;
  });
  credentials.follow(store);
  t.equal(credentials.current(), null, "nobody has access");
  const accessRoot = await newAccessRoot({ nowMs: clock.nowMs(), rng });
  store.put({ op: "patch", table: "cluster", id: "c", fields: { accessRoot } });
  const first = credentials.current();
  t.equal(credentials.current(), first, "it is kept");
  const before = changes;
  store.put(member(2, "[fd00::2]:2377"));
  t.equal(changes, before + 1);
  const second = new X509Certificate(credentials.current()?.certPem ?? "");
  t.equal(second.checkIP("10.0.0.1"), "10.0.0.1");
  t.equal(second.checkIP("fd00::2"), "fd00::2");
  t.ok(second.verify(new X509Certificate(accessRoot.certPem).publicKey));
  clock.advance(21 * DAY_MS);
  t.not(
    new X509Certificate(credentials.current()?.certPem ?? "").serialNumber,
    second.serialNumber,
  );
  store.put({ op: "patch", table: "cluster", id: "c", fields: { accessRoot: null } });
  t.equal(credentials.current(), null, "nobody has access any more");
  const last = changes;
  store.put(member(3, "10.0.0.3:2377"));
  t.equal(changes, last, "then the managers do not matter");
  credentials.follow(null);
  t.equal(credentials.current(), null, "a worker has none");
});
