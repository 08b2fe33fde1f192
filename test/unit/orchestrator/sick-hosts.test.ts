import t from "tap";
import { verdictOf } from "../../../src/control/core/services/verdict.ts";
import { problemsOf } from "../../../src/features/status/core/problems/problems.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import type { FailedProbes } from "../../../src/model/state/host-faults.ts";
import type { NodeDescription, Service } from "../../../src/model/state/rows.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { newPlanners } from "../../../src/orchestrator/core/planners.ts";
import { newDueTimesReader } from "../../../src/orchestrator/due-times.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/** What the conditions of hosts do to tasks, with all planners. */

const HUNG = { engine: "it hangs" };
const THREE = { Replicated: { Replicas: 3 } };
const ONE = { Replicated: { Replicas: 1 } };

function spec(
  Image: string,
  Mode: object = THREE,
  task: object = {},
  container: object = {},
): NamedSpec {
  return { Name: "app", Mode, TaskTemplate: { ContainerSpec: { Image, ...container }, ...task } };
}

function cluster() {
  const sim = new SimCluster(1, () => newPlanners(newDueTimesReader()));
  sim.addNodes(3);
  const { view } = sim.store;
  const run = () => {
    for (let i = 0; i < 60; i += 1) {
      sim.settle();
      sim.step(1);
      sim.clock.advance(1_000);
    }
  };
  return {
    sim,
    deploy: (next: NamedSpec) => {
      if (view.serviceByName("app")) sim.updateService("app", next);
      else sim.addService("app", next);
      run();
    },
    report: (id: string, failedProbes: FailedProbes) => {
      if (failedProbes.engine) sim.stalled.add(id);
      else sim.stalled.delete(id);
      const description = {
        ...view.table("nodes").get(id)?.description,
        failedProbes,
      } as NodeDescription;
      sim.store.put({ op: "patch", table: "nodes", id, fields: { description } });
      run();
    },
    /** The wanted tasks, such as "n1 v2 running". */
    tasks: () =>
      view
        .tasksOfService("app")
        .filter(task => isWanted(task.desiredState))
        .map(task => `${task.nodeId} v${task.specVersion} ${task.status.state}`)
        .sort()
        .join(", "),
    verdict: () => verdictOf(view, view.serviceByName("app") as Service, sim.clock.nowMs()),
  };
}

t.test("a condition stops no task, and an update goes on without the host", async t => {
  const { deploy, report, tasks, verdict, sim } = cluster();
  deploy(spec("old"));
  report("n1", HUNG);
  t.equal(tasks(), "n1 v1 running, n2 v1 running, n3 v1 running");
  deploy(spec("new"));
  t.match(tasks(), /^(n[23] v2 running(, )?){3}$/);
  t.match(verdict(), { state: "ready", reason: "3/3 running, without n1 (Engine hangs)" });
  report("n1", {});
  t.equal(sim.containers.size, 3, "the old container ends when the host recovers");
});

t.test("a task that has not started goes elsewhere, whatever its restart policy", async t => {
  const { deploy, report, tasks, sim } = cluster();
  sim.stalled.add("n1");
  deploy(spec("old", THREE, { RestartPolicy: { Condition: "none" } }));
  t.match(tasks(), "n1 v1 assigned");
  report("n1", HUNG);
  t.match(tasks(), /^(n[23] v1 running(, )?){3}$/);
});

t.test("a job goes elsewhere only if it cannot have started", async t => {
  for (const [state, outcome] of [
    ["preparing", /^n[23] /],
    ["starting", /^n1 v1 starting$/],
  ] as const) {
    const { deploy, report, tasks, sim } = cluster();
    sim.stalled.add("n1");
    deploy(spec("job", { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } }));
    for (const { id, status } of sim.store.view.tasksOfNode("n1"))
      sim.store.put({ op: "taskStatus", id, status: { ...status, state } });
    report("n1", HUNG);
    t.match(tasks(), outcome);
  }
});

t.test("a service that needs the host keeps its old task until the host recovers", async t => {
  const pinned = (image: string) =>
    spec(image, ONE, { Placement: { Constraints: ["node.hostname==n1"] } });
  const withData = (image: string) =>
    spec(image, ONE, {}, { Mounts: [{ Type: "volume", Source: "db", Target: "/db" }] });
  for (const version of [pinned, withData]) {
    const { deploy, report, tasks, verdict } = cluster();
    deploy(version("old"));
    report("n1", HUNG);
    deploy(version("new"));
    t.equal(tasks(), "n1 v1 running");
    t.match(verdict().reason, "with tasks on n1 (Engine hangs)");
    report("n1", {});
    t.equal(tasks(), "n1 v2 running");
  }
});

t.test("a global service is updated on the sick host later", async t => {
  const { deploy, report, tasks, verdict } = cluster();
  deploy(spec("old", { Global: {} }));
  report("n1", HUNG);
  deploy(spec("new", { Global: {} }));
  t.equal(tasks(), "n1 v1 running, n2 v2 running, n3 v2 running");
  t.match(verdict(), { state: "ready", reason: "without n1" });
  report("n1", {});
  t.match(tasks(), "n1 v2 running");
});

t.test("a sick host is avoided also if it is alone in its zone", async t => {
  const { deploy, report, tasks, sim } = cluster();
  for (const id of ["n1", "n2", "n3"]) sim.setLabel(id, "zone", id);
  report("n1", { memory: "none" });
  deploy(
    spec("old", THREE, {
      Placement: { Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }] },
    }),
  );
  t.match(tasks(), /^(n[23] v1 running(, )?){3}$/);
});

t.test("a condition is only reported if most hosts have it, or no other host fits", async t => {
  const [most, full] = [cluster(), cluster()];
  for (const id of ["n1", "n2"]) most.report(id, { memory: "none" });
  most.deploy(spec("old"));
  full.report("n1", { memory: "none" });
  full.deploy(spec("old", THREE, { Placement: { MaxReplicas: 1 } }));
  for (const { tasks } of [most, full])
    t.equal(tasks(), "n1 v1 running, n2 v1 running, n3 v1 running");
});

t.test("a disk that hangs is one problem, with all that follows from it", async t => {
  const { report, sim } = cluster();
  report("n1", { disk: "a write does not finish", engine: "it hangs", containerd: "it hangs" });
  const managers = ["n1", "n2", "n3"].map(nodeId => ({
    nodeId,
    voter: true,
    leader: nodeId === "n2",
    reachable: nodeId !== "n1",
  }));
  const facts = { nowMs: sim.clock.nowMs(), managers, sites: [], backups: [], certificates: [] };
  const problems = problemsOf(sim.store.view, facts);
  t.strictSame(
    problems.map(({ text }) => text),
    ["The disk of n1 takes no writes"],
  );
  t.match(problems[0]?.detail, /does not finish.*the cluster cannot lose another manager/);
});
