import * as fc from "fast-check";
import t from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { DataCluster } from "../../support/data-cluster.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";
import { aCluster } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

const event = fc.oneof(
  { weight: 8, arbitrary: fc.constant("step" as const) },
  fc.constantFrom("image" as const, "scale" as const, "order" as const, "label" as const),
);

const keyOf = ({ slot, nodeId }: Task): string => (slot > 0 ? `${slot}` : nodeId);

/** Follows which slots have had a running task, and returns those without one now. */
function stopped(sim: SimCluster, started: Set<string>): readonly string[] {
  const tasks = sim.store.view.tasksOfService("web").filter(task => task.desiredState !== "remove");
  const wanted = new Set(tasks.filter(task => isWanted(task.desiredState)).map(keyOf));
  const running = new Set(tasks.filter(task => task.status.state === "running").map(keyOf));
  for (const slot of started) if (!wanted.has(slot)) started.delete(slot);
  for (const slot of running) if (wanted.has(slot)) started.add(slot);
  return [...started].filter(slot => !running.has(slot));
}

t.test("updates that follow each other stop no more tasks at once than one of them", async () => {
  await assertProperty(
    fc.property(
      fc.nat(),
      fc.boolean(),
      fc.array(event, { minLength: 30, maxLength: 60 }),
      (seed, isGlobal, events) => {
        const sim = new SimCluster(seed);
        sim.addNodes(3);
        // Few old tasks are kept, but those that show the progress of the update.
        const Orchestration = { TaskHistoryRetentionLimit: 1 };
        const row = aCluster({ spec: { ...DEFAULT_SWARM_SPEC, Orchestration } });
        sim.store.put({ op: "create", table: "cluster", row });
        let [version, replicas, label] = [1, 3, 0];
        let Order: "stop-first" | "start-first" = "stop-first";
        const spec = (): NamedSpec => ({
          Name: "web",
          Labels: { label: `${label}` },
          Mode: isGlobal ? { Global: {} } : { Replicated: { Replicas: replicas } },
          TaskTemplate: { ContainerSpec: { Image: `v${version}` } },
          UpdateConfig: { Order },
        });
        sim.addService("web", spec());
        const started = new Set<string>();
        for (const what of events) {
          if (what === "step") sim.step(0.5);
          else {
            if (what === "image") version += 1;
            else if (what === "scale") replicas = 2 + (sim.rng.uint32() % 3);
            else if (what === "order")
              Order = Order === "stop-first" ? "start-first" : "stop-first";
            else label += 1;
            sim.updateService("web", spec());
          }
          const down = stopped(sim, started);
          if (down.length > 1) throw new Error(`slots ${down} do not run after ${what}`);
          sim.clock.advance(1_000);
          sim.settle();
        }
      },
    ),
    { numRuns: 30 },
  );
});

/** An update replaces a secret and fails, after a script has removed the old secret. */
function failedRotation(Replicas: number) {
  const sim = new DataCluster();
  const version = (n: number) => {
    const id = `key${n}`;
    sim.store.put({
      op: "create",
      table: "secrets",
      row: { id, spec: { Name: id, Data: "eA==" } },
    });
    const Secrets = [{ SecretID: id, SecretName: id, File: { Name: "key" } }];
    return {
      Name: "web",
      Mode: { Replicated: { Replicas } },
      UpdateConfig: { FailureAction: "rollback", Parallelism: 1, Monitor: 200e9, Delay: 600e9 },
      TaskTemplate: { ContainerSpec: { Image: `a:${n}`, Secrets } },
    } as const;
  };
  sim.addService("web", version(1));
  sim.rest().updateService("web", version(2));
  sim.store.put({ op: "delete", table: "secrets", id: "key1" });
  sim.rest().failAll("a:2");
  return sim.rest().store.view.serviceByName("web");
}

t.test("a failed update never returns to a removed secret", async t => {
  t.match(failedRotation(2)?.updateStatus, {
    state: /^paused/,
    message: "no rollback, because secret key1",
  });
  t.match(failedRotation(1)?.spec.TaskTemplate?.ContainerSpec, {
    Image: "a:1",
    Secrets: exactly([{ SecretID: "key2" }]),
  });
});
