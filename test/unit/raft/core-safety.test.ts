import * as fc from "fast-check";
import t from "tap";
import { assertProperty } from "../../support/properties.ts";
import { ChaosRun } from "../../support/raft-chaos.ts";
import { bytes, TestCluster } from "../../support/raft-cluster.ts";

const RUNS = 25;
const STEPS = 2500;
const seeds = fc.integer({ min: 0, max: 0xffff_ffff });

t.test("the log is safe under any schedule, and makes progress after it", async t => {
  let committed = 0;
  let reads = 0;
  await assertProperty(
    fc.property(seeds, fc.integer({ min: 1, max: 5 }), (seed, nodes) => {
      const run = new ChaosRun({ seed, nodes, steps: STEPS, confChanges: false });
      run.run();
      committed += run.committed.size;
      reads += run.readsConfirmed;
      run.recover();
    }),
    { numRuns: RUNS },
  );
  t.ok(committed > RUNS, `the schedules let work happen: ${committed} entries`);
  t.ok(reads > 0, `and reads: ${reads}`);
});

t.test("the log is safe while members change, and makes progress after it", async t => {
  let committed = 0;
  await assertProperty(
    fc.property(seeds, fc.integer({ min: 2, max: 5 }), (seed, nodes) => {
      const run = new ChaosRun({ seed, nodes, steps: STEPS, confChanges: true });
      run.run();
      committed += run.committed.size;
      run.recover();
    }),
    { numRuns: RUNS },
  );
  t.ok(committed > RUNS, `the schedules let work happen: ${committed} entries`);
});

t.test("the last member leads, although it has missed that its leader is removed", async t => {
  const cluster = new TestCluster(2, { preVote: true, checkQuorum: true });
  const leader = cluster.elect(1);
  const changes = [{ op: "remove", id: 1 }] as const;
  leader.core.proposeConfChange({ transition: "auto", changes, context: new Uint8Array() });
  while (cluster.process(leader));
  cluster.partition(from => from === 1);
  leader.core.propose([bytes("makes the log longer")]);
  cluster.settle();
  t.strictSame([leader.conf.voters, cluster.node(2).conf.voters], [[2], [1, 2]]);
  cluster.heal();
  cluster.tickUntil("an election", () => cluster.leader?.id === 2);
  t.strictSame(cluster.node(2).conf.voters, [2]);
});
