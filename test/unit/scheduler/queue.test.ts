import * as fc from "fast-check";
import t from "tap";
import type { Task } from "../../../src/model/state/rows.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { ServiceQueue } from "../../../src/scheduler/core/service-queue.ts";
import { assertProperty } from "../../support/properties.ts";
import {
  aWorld,
  type NodeSketch,
  nodeArb,
  nodeChanges,
  planOnce,
  put,
  type ServiceSketch,
  type Step,
  serviceArb,
  serviceChanges,
  stepArb,
  stepChanges,
} from "../../support/scheduler-world.ts";

function portrait(queue: ServiceQueue): string {
  const names = (tasks: Iterable<Task>): string[] =>
    [...tasks].map(({ id, version }) => `${id}@${version}`);
  const versions = queue
    .versions()
    .map(({ specVersion, free, bound }) => [specVersion, names(free), names(bound)]);
  return JSON.stringify([versions, names(queue.failed()).sort(), queue.waiting]);
}

function readAnew(view: StateView): ServiceQueue {
  const queue = new ServiceQueue();
  while (!queue.complete) queue.read(view, "s0", 1_000);
  return queue;
}

t.test("a queue that follows the changes equals a new one", async t => {
  let [compared, waiting, failed] = [0, 0, 0];
  const sketchArb: fc.Arbitrary<ServiceSketch> = serviceArb.filter(({ replicas }) => replicas > 3);
  const nodesArb = fc.array(nodeArb, { maxLength: 4 });
  const readArb = fc.tuple(stepArb, fc.nat({ max: 3 }));
  const failure: [NodeSketch[], ServiceSketch, [Step, number][]] = [
    [{ cpus: 8, gib: 16, gpus: 0, zone: "a", usable: true }],
    {
      replicas: 4,
      cpus: 0,
      gib: 0,
      gpus: 0,
      max: 0,
      port: 0,
      constraint: "",
      spread: false,
      strategy: "spread",
    },
    [
      [{ kind: "plan", pick: 0, state: "running" }, 3],
      [{ kind: "status", pick: 0, state: "failed" }, 3],
    ],
  ];
  await assertProperty(
    fc.property(
      nodesArb,
      sketchArb,
      fc.array(readArb, { maxLength: 40 }),
      (nodes, sketch, steps) => {
        const world = aWorld();
        const { store } = world;
        const { view } = store;
        const queue = new ServiceQueue();
        store.onCommit(({ events }) => {
          for (const { table, id, before, after } of events) {
            if (table === "tasks") queue.observe(id, before, after);
          }
        });
        put(store, [...nodes.flatMap(nodeChanges), ...serviceChanges(sketch, 0)]);
        for (const [step, tasksMax] of steps) {
          if (step.kind === "plan") planOnce(world);
          else put(store, stepChanges(view, step));
          queue.read(view, "s0", tasksMax);
          if (!queue.complete) continue;
          compared += 1;
          waiting += queue.waiting;
          failed += [...queue.failed()].length;
          if (portrait(queue) !== portrait(readAnew(view))) return false;
        }
        return true;
      },
    ),
    // Few random worlds contain a task that fails, so one is given.
    { numRuns: 300, examples: [failure] },
  );
  t.ok(
    compared > 200 && waiting > 200 && failed > 0,
    `the test has enough tasks: ${compared} compared, ${waiting} waiting, ${failed} failed`,
  );
});

t.test("tasks with the lowest slots come first", async t => {
  const world = aWorld();
  const [sketch] = await fc.sample(serviceArb, { seed: 1, numRuns: 1 });
  if (sketch === undefined) throw new Error("no sketch");
  put(world.store, serviceChanges({ ...sketch, replicas: 600 }, 0));
  const [version] = readAnew(world.store.view).versions();
  const slots = [...(version?.free ?? [])].map(({ slot }) => slot);
  t.strictSame(
    slots,
    Array.from({ length: 600 }, (_, i) => i + 1),
  );
});
