import t from "tap";
import { logLimitsOf, oldSnapshotsOf } from "../../../src/daemon/node/log-limits.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import type { StateView } from "../../../src/model/state/view.ts";

/** A view that contains only the cluster's row. */
function viewOf(raft: Partial<typeof DEFAULT_SWARM_SPEC.Raft> | null): StateView {
  const row = { spec: { ...DEFAULT_SWARM_SPEC, Raft: { ...DEFAULT_SWARM_SPEC.Raft, ...raft } } };
  return { table: () => ({ all: () => (raft === null ? [] : [row]) }) } as never;
}

t.test("the limits of the log", async t => {
  t.equal(logLimitsOf(viewOf(null)), null, "without a cluster there are no limits of the log");
  t.strictSame(logLimitsOf(viewOf({})), {
    snapshotEntries: 10_000,
    logEntriesForSlowFollowers: 500,
  });
  t.strictSame(logLimitsOf(viewOf({ SnapshotInterval: 300, LogEntriesForSlowFollowers: 0 })), {
    snapshotEntries: 300,
    logEntriesForSlowFollowers: 0,
  });
  const never = logLimitsOf(viewOf({ SnapshotInterval: 0 }));
  t.equal(never?.snapshotEntries, Number.POSITIVE_INFINITY);
  t.equal(oldSnapshotsOf(viewOf(null)), 0);
  t.equal(oldSnapshotsOf(viewOf({ KeepOldSnapshots: 3 })), 3);
});
