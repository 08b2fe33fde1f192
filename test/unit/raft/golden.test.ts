import t from "tap";
import { OWN_RAFT_DIR, runEtcdRaft } from "../../golden/etcd-raft.ts";

t.test("the test suites of etcd/raft", async t => {
  for (const { file, total, passed, skipped, failures } of runEtcdRaft()) {
    t.strictSame(failures, [], file);
    const skips = [...skipped.values()].reduce((sum, count) => sum + count, 0);
    t.equal(passed + skips, total, `all directives of ${file} pass, or are skipped with a reason`);
  }
});

t.test("further scripts", async t => {
  const results = runEtcdRaft(OWN_RAFT_DIR);
  t.ok(results.length > 0);
  for (const { file, total, passed, failures } of results) {
    t.strictSame(failures, [], file);
    t.equal(passed, total, file);
  }
});
