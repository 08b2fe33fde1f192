import * as fc from "fast-check";
import t from "tap";
import { createServiceChanges } from "../../../src/control/core/services/service-rows.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { newPlanners } from "../../../src/orchestrator/core/planners.ts";
import { newDueTimesReader } from "../../../src/orchestrator/due-times.ts";
import { assertProperty } from "../../support/properties.ts";
import { aCluster, aStatus } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

const event = fc.oneof(
  { weight: 10, arbitrary: fc.constant("step" as const) },
  { weight: 4, arbitrary: fc.constant("complete" as const) },
  { weight: 5, arbitrary: fc.constantFrom("fail", "drain", "pause", "up", "leader") },
);

/** Lets running tasks complete, also some that must stop. */
function complete(sim: SimCluster, share: number): void {
  for (const { id, status } of [...sim.store.view.tasksOfService("job")]) {
    if (status.state !== "running" || sim.rng.uint32() / 2 ** 32 >= share) continue;
    sim.store.put({ op: "taskStatus", id, status: aStatus("complete") });
  }
}

t.test("a job does each part of its work once, whatever happens to its nodes", async () => {
  const size = fc.integer({ min: 1, max: 4 });
  const events = fc.array(event, { minLength: 10, maxLength: 60 });
  const limit = fc.integer({ min: 0, max: 2 });
  const property = fc.property(
    fc.nat(),
    size,
    size,
    limit,
    events,
    (seed, most, total, kept, all) => {
      const sim = new SimCluster(seed, () => newPlanners(newDueTimesReader()));
      sim.addNodes(3);
      const Orchestration = { TaskHistoryRetentionLimit: kept };
      const row = aCluster({ spec: { ...DEFAULT_SWARM_SPEC, Orchestration } });
      sim.store.put({ op: "create", table: "cluster", row });
      const ReplicatedJob = { MaxConcurrent: most, TotalCompletions: total };
      const TaskTemplate = { RestartPolicy: { Delay: 0 } };
      const spec = { Name: "job", Mode: { ReplicatedJob }, TaskTemplate };
      const moment = { view: sim.store.view, nowMs: sim.clock.nowMs() };
      sim.store.put(...createServiceChanges("job", spec, moment));
      const check = (): number => {
        const tasks = sim.store.view.tasksOfService("job");
        const done = tasks.filter(({ status }) => status.state === "complete");
        if (new Set(done.map(({ slot }) => slot)).size < done.length) throw new Error("done twice");
        const live = tasks.filter(task => isWanted(task.desiredState) && !done.includes(task));
        if (live.length > most) throw new Error(`${live.length} tasks at once, not ${most}`);
        return done.length;
      };
      sim.settle();
      for (const what of all) {
        const node = `n${1 + (sim.rng.uint32() % 3)}`;
        sim.clock.advance(1);
        if (what === "step") sim.step(0.5);
        else if (what === "complete") complete(sim, 0.5);
        else if (what === "fail") sim.failOne();
        else if (what === "leader") sim.changeLeader();
        else if (what === "up") sim.setNode(node, "ready", "active");
        else sim.setNode(node, "ready", what === "drain" ? "drain" : "pause");
        sim.settle();
        check();
      }
      for (const id of ["n1", "n2", "n3"]) sim.setNode(id, "ready", "active");
      for (let i = 0; i < 20; i += 1) {
        sim.settle();
        sim.step(1);
        complete(sim, 1);
      }
      sim.settle();
      const done = check();
      if (done !== total) throw new Error(`${done} of ${total} parts are done`);
    },
  );
  await assertProperty(property, { numRuns: 60 });
});
