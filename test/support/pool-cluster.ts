import { checkAffinity } from "../../src/control/core/conflicts/affinity.ts";
import {
  createServiceChanges,
  updateServiceChanges,
} from "../../src/control/core/services/service-rows.ts";
import type { Labels, NamedSpec, ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { Service, Task } from "../../src/model/state/rows.ts";
import { isWanted } from "../../src/model/state/task-state.ts";
import { validateServiceSpec } from "../../src/model/validation/service.ts";
import { newPlanners } from "../../src/orchestrator/core/planners.ts";
import { newDueTimesReader } from "../../src/orchestrator/due-times.ts";
import { aCluster } from "./rows.ts";
import { SimCluster } from "./sim-cluster.ts";

export interface ServiceSketch {
  readonly replicas?: number;
  readonly labels?: Labels;
  readonly image?: string;
  readonly order?: "start-first" | "stop-first";
  readonly volume?: string;
  /** The reservation of each task. A node has 4. */
  readonly cpus?: number;
  readonly spec?: ServiceSpec;
}

/** Rounds of ten seconds without a change, after which a cluster is at rest. */
const QUIET_ROUNDS = 8;
const ROUNDS_MAX = 500;

/** All planners of the leader, with nodes n1, n2, … in the zones `odd` and `even`. */
export class PoolCluster {
  readonly sim: SimCluster;

  constructor(seed: number, nodes: number) {
    this.sim = new SimCluster(seed, () => newPlanners(newDueTimesReader()));
    this.sim.addNodes(nodes);
    this.sim.store.put({ op: "create", table: "cluster", row: aCluster() });
    for (let i = 1; i <= nodes; i += 1) this.sim.setLabel(`n${i}`, "zone", i % 2 ? "odd" : "even");
  }

  /** Creates or updates a service as the control service does. Its id is its name. */
  put(name: string, sketch: ServiceSketch = {}): void {
    const { replicas = 1, labels = {}, image = "v1", order = "stop-first", volume, cpus } = sketch;
    const Mounts = volume ? [{ Type: "volume" as const, Source: volume, Target: "/data" }] : [];
    const spec: NamedSpec = {
      Name: name,
      Labels: labels,
      Mode: { Replicated: { Replicas: replicas } },
      UpdateConfig: { Order: order, Parallelism: 1 },
      TaskTemplate: {
        ContainerSpec: { Image: image, Mounts },
        ...(cpus && { Resources: { Reservations: { NanoCPUs: cpus * 1e9 } } }),
      },
      ...sketch.spec,
    };
    const { store, clock } = this.sim;
    const service = store.view.serviceByName(name);
    validateServiceSpec(spec, service?.spec);
    checkAffinity(store.view, { id: name, spec }, service?.spec);
    const moment = { view: store.view, nowMs: clock.nowMs() };
    store.put(
      ...(service === undefined
        ? createServiceChanges(name, spec, moment)
        : updateServiceChanges(service, { spec, updateStatus: null }, moment)),
    );
  }

  /** Lets time pass until nothing changes. `check` runs after each step. */
  rest(check: () => void = () => undefined): void {
    const { sim } = this;
    for (let round = 0, quiet = 0; quiet < QUIET_ROUNDS; round += 1) {
      if (round === ROUNDS_MAX) throw new Error("the cluster does not come to rest");
      const { index } = sim.store.view;
      sim.settle();
      sim.step(1);
      check();
      sim.clock.advance(10_000);
      quiet = sim.store.view.index === index ? quiet + 1 : 0;
    }
  }

  service(name: string): Service {
    const service = this.sim.store.view.serviceByName(name);
    if (service === undefined) throw new Error(`no service ${name}`);
    return service;
  }

  /** The tasks that run, and should. */
  tasksOf(name: string): readonly Task[] {
    return this.sim.running(name);
  }

  nodesOf(name: string): readonly string[] {
    return this.tasksOf(name)
      .map(({ nodeId }) => nodeId)
      .sort();
  }

  /** The reasons of the tasks that have no node. */
  waiting(name: string): readonly string[] {
    return this.sim.store.view
      .tasksOfService(name)
      .filter(task => isWanted(task.desiredState) && task.status.state === "pending")
      .map(({ status }) => status.err);
  }
}
