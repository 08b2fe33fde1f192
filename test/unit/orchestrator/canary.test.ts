import t from "tap";
import { updateServiceChanges } from "../../../src/control/core/services/service-rows.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/** What the scripts of test/golden/planner cannot show: references, and what wakes the planner. */

const CANARY_MS = 600_000;

function web(Image: string, Replicas: number, container: object = {}): NamedSpec {
  return {
    Name: "web",
    Labels: { "swarmd.update.canary": "10m" },
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image, ...container } },
  };
}

function run(sim: SimCluster): void {
  for (let i = 0; i < 30; i += 1) {
    sim.settle();
    sim.step(1);
  }
}

function update(sim: SimCluster, spec: NamedSpec): void {
  const { view } = sim.store;
  const service = view.serviceByName("web");
  if (service === undefined) throw new Error("web exists");
  const moment = { view, nowMs: sim.clock.nowMs() };
  sim.store.put(...updateServiceChanges(service, { spec, updateStatus: null }, moment));
  run(sim);
}

function inCanaryPhase(first: NamedSpec): SimCluster {
  const sim = new SimCluster(1);
  sim.addNodes(1);
  sim.addService("web", first);
  run(sim);
  update(sim, web("new", 2));
  return sim;
}

function images(sim: SimCluster): readonly string[] {
  const specs = sim.running("web").map(task => specOfTask(sim.store.view, task)?.spec);
  return specs.map(spec => readService(spec).image).sort();
}

t.test("repeating a deployment during its canary phase starts no second canary", async t => {
  const sim = inCanaryPhase(web("old", 2));
  for (const replicas of [2, 3, 3, 4]) update(sim, web("new", replicas));
  t.strictSame(images(sim), ["new", "old", "old", "old"]);
});

t.test("a new replica gets the new version if the old one cannot start any more", async t => {
  const Secrets = [{ SecretID: "removed", SecretName: "key", File: { Name: "key" } }];
  const sim = inCanaryPhase(web("old", 2, { Secrets }));
  update(sim, web("new", 3));
  t.strictSame(images(sim), ["new", "new", "old"]);
});

t.test("the update goes on when its canary is ready again", async t => {
  const sim = inCanaryPhase(web("old", 2));
  const canary = sim.running("web").find(({ specVersion }) => specVersion === 2);
  if (canary === undefined) throw new Error("the canary runs");
  const { id, status } = canary;
  sim.store.put({ op: "taskStatus", id, status: { ...status, health: "notReady" } });
  sim.clock.advance(CANARY_MS);
  run(sim);
  t.strictSame(images(sim), ["new", "old"]);
  sim.store.put({ op: "taskStatus", id, status });
  run(sim);
  t.strictSame(images(sim), ["new", "new"]);
});
