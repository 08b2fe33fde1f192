import t from "tap";
import { OldCopies } from "../../../../src/features/standby/old-copies.ts";
import { lostWrites } from "../../../../src/migrations/rows/004-lost-writes.ts";
import { ROW_STEPS } from "../../../../src/migrations/rows/steps.ts";
import { never } from "../../../support/control-calls.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aCluster } from "../../../support/rows.ts";

t.test("a failover counts as cleaned up only after the migration of its lost writes", async t => {
  const number = ROW_STEPS.indexOf(lostWrites) + 1;
  for (const lastMigration of [number - 1, number]) {
    const store = new MemoryStore();
    const failover = { fromId: "n1", toId: "n2", atMs: 2_000, dataAtMs: 1_000, names: ["db"] };
    const standby = { id: "db", names: ["db"], homeId: "n2", copy: null, nodeIds: ["n1"] };
    store.put(
      { op: "create", table: "cluster", row: aCluster({ lastMigration }) },
      {
        op: "create",
        table: "standbys",
        row: { ...standby, isArmed: false, reason: "", failover },
      },
    );
    await new OldCopies("db", { store } as never, {} as never).setAside(never);
    const isDone = store.view.table("standbys").get("db")?.failover?.keptAs !== undefined;
    t.equal(isDone, lastMigration === number);
  }
});
