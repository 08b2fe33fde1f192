import * as fc from "fast-check";
import t from "tap";
import { isSwarmError } from "../../../src/base/errors.ts";
import { randomInt } from "../../../src/base/rng.ts";
import { NS_PER_S } from "../../../src/base/units.ts";
import { checkStartOrder } from "../../../src/control/core/conflicts/start-order.ts";
import { checkCompanions } from "../../../src/control/core/services/companions.ts";
import {
  createServiceChanges,
  rollbackOf,
  type ServiceUpdate,
  updateServiceChanges,
} from "../../../src/control/core/services/service-rows.ts";
import type { NamedSpec, TaskSpec } from "../../../src/model/api/service-spec.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { Service } from "../../../src/model/state/rows.ts";
import { isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import {
  validateServiceSpec,
  validateServiceUpdate,
} from "../../../src/model/validation/service.ts";
import { DirtyCheck } from "../../../src/orchestrator/core/dirty.ts";
import { newPlanners } from "../../../src/orchestrator/core/planners.ts";
import { newDueTimesReader } from "../../../src/orchestrator/due-times.ts";
import { assertProperty, type ValueOf } from "../../support/properties.ts";
import { aCluster, aNetwork, aStatus } from "../../support/rows.ts";
import { SimCluster } from "../../support/sim-cluster.ts";

/**
 * All planners of the leader, with services of all kinds that change together. `SimCluster` checks
 * each plan.
 */

const KINDS = ["web", "one", "agent", "db", "log", "batch", "tick", "late"] as const;
type Kind = (typeof KINDS)[number];

const EVENTS = {
  services: ["update", "update", "scale", "rollback", "remove"],
  tasks: ["fail", "complete"],
  nodes: ["down", "up", "drain", "pause", "promote", "join again", "label"],
  leader: ["change", "clock back", "clock ahead", "history"],
} as const;

const event = fc.oneof(
  { weight: 10, arbitrary: fc.constant("step" as const) },
  { weight: 3, arbitrary: fc.constant("advance" as const) },
  { weight: 10, arbitrary: fc.constantFrom(...Object.values(EVENTS).flat()) },
);
type Event = ValueOf<typeof event>;

const CLOCK_JUMP_MS = 60_000;

class World {
  readonly sim: SimCluster;
  #version = 0;
  #joined = 0;

  constructor(seed: number) {
    this.sim = new SimCluster(seed, () => newPlanners(newDueTimesReader()));
    this.sim.addNodes(4);
    this.sim.store.put({ op: "create", table: "cluster", row: aCluster() });
    for (const [i, id] of ["back", "front", "ingress"].entries()) {
      const subnets = [{ subnet: `10.${i}.0.0/24`, gateway: `10.${i}.0.1` }];
      const spec = { Name: id, Driver: "overlay", Ingress: id === "ingress" };
      this.sim.store.put({ op: "create", table: "networks", row: aNetwork({ id, spec, subnets }) });
    }
  }

  #pick<T>(...of: readonly [T, ...T[]]): T {
    return of[randomInt(this.sim.rng, of.length)] ?? of[0];
  }

  #specOf(kind: Kind): NamedSpec {
    this.#version += 1;
    const template: TaskSpec = {
      ContainerSpec: { Image: `v${this.#pick(0, this.#version)}` },
      RestartPolicy: this.#pick({}, { Delay: 0 }, { Condition: "none" }, { MaxAttempts: 2 }),
      Networks: this.#pick([], [{ Target: "front" }], [{ Target: "back" }, { Target: "front" }]),
    };
    const UpdateConfig = {
      Order: this.#pick("stop-first" as const, "start-first" as const),
      Parallelism: this.#pick(0, 1, 2),
      Monitor: this.#pick(0, 5 * NS_PER_S),
      FailureAction: this.#pick("continue" as const, "rollback" as const, "pause" as const),
      MaxFailureRatio: this.#pick(0, 0.5),
    };
    const Labels = this.#pick({}, { "swarmd.update.canary": "10s" });
    const Mode = { Replicated: { Replicas: this.#pick(0, 1, 2, 3, 4) } };
    const plain = { Name: kind, Labels, UpdateConfig, Mode, TaskTemplate: template };
    if (kind === "web") {
      const gpu = { DiscreteResourceSpec: { Kind: "gpu", Value: 1 } };
      const Resources = { Reservations: { GenericResources: this.#pick([], [gpu]) } };
      const Placement = this.#pick({}, { Constraints: ["node.role==worker"] });
      return { ...plain, TaskTemplate: { ...template, Resources, Placement } };
    }
    if (kind === "one") {
      return {
        ...plain,
        Labels: { ...Labels, "swarmd.network.back.ipv4": "10.0.0.77" },
        Mode: { Replicated: { Replicas: 1 } },
        TaskTemplate: { ...template, Networks: [{ Target: "back" }] },
        EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: this.#pick(8080, 8081) }] },
        UpdateConfig: { ...UpdateConfig, Order: "stop-first" },
      };
    }
    if (kind === "agent") {
      const Placement = { Constraints: this.#pick([], ["node.labels.off!=1"]) };
      return { ...plain, Mode: { Global: {} }, TaskTemplate: { ...template, Placement } };
    }
    if (kind === "db") {
      const Mounts = [{ Type: "volume" as const, Source: "data-{{.Task.Slot}}", Target: "/data" }];
      const ContainerSpec = { ...template.ContainerSpec, Mounts };
      return {
        ...plain,
        Labels: { "swarmd.stateful": "true", "swarmd.start": this.#pick("parallel", "ordered") },
        TaskTemplate: { ...template, ContainerSpec },
        UpdateConfig: { ...UpdateConfig, Order: "stop-first", Parallelism: 1 },
      };
    }
    if (kind === "late") return { ...plain, Labels: { "swarmd.after": "web,db:optional" } };
    if (kind === "log") {
      const main = this.sim.store.view.serviceByName("web")?.spec.Mode ?? Mode;
      const { Networks: _, ...own } = template;
      return { ...plain, Labels: { "swarmd.with": "web" }, Mode: main, TaskTemplate: own };
    }
    const job = { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 3 } };
    const RestartPolicy = { Condition: "on-failure" as const, MaxAttempts: this.#pick(0, 2) };
    const ofJob = { Name: kind, Mode: job, TaskTemplate: { ...template, RestartPolicy } };
    return kind === "batch" ? ofJob : { ...ofJob, Labels: { "swarmd.cron": "* * * * *" } };
  }

  /** Creates or updates a service as the control service does, which refuses some specs. */
  put(kind: Kind): void {
    const spec = this.#specOf(kind);
    const { view } = this.sim.store;
    const service = view.serviceByName(kind);
    if (service !== undefined) {
      this.#update(service, { spec, updateStatus: null });
      return;
    }
    const moment = { view, nowMs: this.sim.clock.nowMs() };
    const id = `${kind}${this.#version}`;
    this.sim.store.put(...createServiceChanges(id, spec, moment));
  }

  #scale(service: Service): void {
    if (readService(service.spec).mode !== "replicated") return;
    const Mode = { Replicated: { Replicas: this.#pick(1, 2, 3, 4) } };
    this.#update(service, { spec: { ...service.spec, Mode }, updateStatus: null });
  }

  #update(service: Service, update: ServiceUpdate): void {
    const { view } = this.sim.store;
    try {
      validateServiceSpec(update.spec, service.spec);
      validateServiceUpdate(service.spec, update.spec);
      checkCompanions(view, service, update.spec);
      checkStartOrder(view, update.spec, service.id);
    } catch (error) {
      if (isSwarmError(error, "invalid_argument")) return;
      throw error;
    }
    const moment = { view, nowMs: this.sim.clock.nowMs() };
    this.sim.store.put(...updateServiceChanges(service, update, moment));
  }

  /** Lets running tasks of jobs complete. */
  complete(): void {
    const { view } = this.sim.store;
    for (const { id, nodeId, status, desiredState } of [...view.table("tasks").all()]) {
      const isUp = view.table("nodes").get(nodeId)?.status.state === "ready";
      if (!isUp || status.state !== "running" || desiredState !== "complete") continue;
      this.sim.store.put({ op: "taskStatus", id, status: aStatus("complete") });
    }
  }

  happen(what: Event, kind: Kind): void {
    const { sim } = this;
    const nodes = [...sim.store.view.table("nodes").all()];
    const node = nodes[randomInt(sim.rng, nodes.length)];
    const service = sim.store.view.serviceByName(kind);
    if (node === undefined) return;
    const { id } = node;
    if (what === "step") sim.step(0.5, 0.3);
    else if (what === "advance") sim.clock.advance(this.#pick(500, 3_000, 70_000, 400_000));
    else if (what === "update") this.put(kind);
    else if (what === "scale" && service) this.#scale(service);
    else if (what === "remove" && service) sim.removeService(service.id);
    else if (what === "rollback" && service?.previousSpec) {
      this.#update(service, rollbackOf(service, sim.clock.nowMs()));
    } else if (what === "fail") sim.failOne();
    else if (what === "complete") this.complete();
    else if (what === "down") sim.setNode(id, "down", "active");
    else if (what === "up") sim.setNode(id, "ready", "active");
    else if (what === "drain") sim.setNode(id, "ready", "drain");
    else if (what === "pause") sim.setNode(id, "ready", "pause");
    else if (what === "label") sim.setLabel(id, "off", this.#pick("0", "1"));
    else if (what === "promote") this.#setRole(id, this.#pick("worker", "manager"));
    else if (what === "join again") {
      this.#joined += 1;
      sim.joinAgain(id, `j${this.#joined}`);
    } else if (what === "change") sim.changeLeader();
    else if (what === "clock back") sim.changeLeader(-CLOCK_JUMP_MS);
    else if (what === "clock ahead") sim.changeLeader(CLOCK_JUMP_MS);
    else if (what === "history") {
      const Orchestration = { TaskHistoryRetentionLimit: this.#pick(0, 1, 5) };
      const fields = { spec: { ...DEFAULT_SWARM_SPEC, Orchestration } };
      sim.store.put({ op: "patch", table: "cluster", id: "cluster", fields });
    }
  }

  #setRole(id: string, certRole: "worker" | "manager"): void {
    const node = this.sim.store.view.table("nodes").get(id);
    const fields = { certRole, ...(node && { spec: { ...node.spec, Role: certRole } }) };
    this.sim.store.put({ op: "patch", table: "nodes", id, fields });
  }

  /** Brings all nodes back and waits until nothing changes. */
  recover(): void {
    const { sim } = this;
    for (const { id } of [...sim.store.view.table("nodes").all()]) {
      sim.setNode(id, "ready", "active");
      sim.setLabel(id, "off", "0");
      this.#setRole(id, "worker");
    }
    for (let i = 0; i < 60; i += 1) {
      sim.clock.advance(61_000);
      sim.settle();
      sim.step(1);
      this.complete();
    }
    sim.settle();
  }

  /** What a service still lacks although all nodes are there. */
  complaints(): readonly string[] {
    const { view } = this.sim.store;
    return [...view.table("services").all()].flatMap(service => {
      const { id, updateStatus, jobIteration } = service;
      const check = new DirtyCheck(view, service);
      const tasks = view.tasksOfService(id);
      const live = tasks.filter(
        task => isWanted(task.desiredState) && task.jobIteration === jobIteration,
      );
      const isOver = updateStatus === null || updateStatus.state.endsWith("completed");
      const isHalted = updateStatus?.state.endsWith("paused") === true;
      const waits = service.startWait !== undefined && service.startWait !== null;
      const { schedule } = readService(service.spec);
      return [
        ...(service.pendingDelete ? [`${id} is not removed`] : []),
        ...(isOver || isHalted || waits ? [] : [`${id}: ${updateStatus?.message}`]),
        ...(isOver && !waits && live.some(task => check.isDirty(task)) ? [`${id} is old`] : []),
        ...tasks
          .filter(task => !isWanted(task.desiredState) && !isTerminal(task.status.state))
          .map(task => `${task.id} of ${id} has not ended`),
        ...live
          .filter(({ status }) => !["running", "complete"].includes(status.state))
          .filter(() => !waits && schedule === null)
          .map(({ status }) => `a task of ${id} is ${status.state}: ${status.err}`),
      ];
    });
  }
}

t.test("services of all kinds come to rest after any history", async () => {
  const kinds = fc.subarray([...KINDS], { minLength: 1 });
  const events = fc.array(event, { minLength: 10, maxLength: 60 });
  const property = fc.property(
    fc.nat(),
    fc.boolean(),
    kinds,
    events,
    (seed, isCut, some, history) => {
      const world = new World(seed);
      world.sim.isInterrupted = isCut;
      for (const kind of some) world.put(kind);
      world.sim.settle();
      for (const what of history) {
        world.sim.clock.advance(1);
        world.happen(what, some[randomInt(world.sim.rng, some.length)] ?? "web");
        world.sim.settle();
      }
      world.recover();
      const complaints = world.complaints();
      if (complaints.length > 0) throw new Error(complaints.join("; "));
    },
  );
  // A companion rolls back to a spec from before its main service was scaled.
  const scaled =
    "rollback step update step drain label advance scale advance step update step step step";
  await assertProperty(property, {
    numRuns: 41,
    examples: [
      [
        364176914,
        false,
        ["web", "one", "agent", "db", "log", "tick"],
        scaled.split(" ") as Event[],
      ],
    ],
  });
});
