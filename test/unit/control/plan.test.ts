import t from "tap";
import { planText } from "../../../cli/commands/plan.ts";
import { REHEARSED_TASKS_MAX, rehearse } from "../../../src/control/core/planning/rehearsal.ts";
import { createServiceChanges } from "../../../src/control/core/services/service-rows.ts";
import type { ServicePlan, TasksPlan } from "../../../src/model/answers/service-plan.ts";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { anId, aSpec, create, never, refused } from "../../support/control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aNode, aStatus, aTask } from "../../support/rows.ts";

const GIB = 2 ** 30;

/** Workers w1 to w3 with 4 CPUs and 8 GiB each. */
function rigWithWorkers(): ControlRig {
  const rig = controlRig();
  const spec = { Role: "manager", Availability: "drain" } as const;
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields: { spec } });
  for (const id of ["w1", "w2", "w3"]) {
    rig.store.put({ op: "create", table: "nodes", row: aNode({ id }) });
  }
  return rig;
}

function plan(rig: ControlRig, spec: NamedSpec, ref = ""): Promise<ServicePlan> {
  const args = { id: anId(), ref, spec, fallbackName: "quiet_lark7" };
  return rig.client.call("service.plan", args, never);
}

function replicas(count: number, fields: Partial<ServiceSpec> = {}): NamedSpec {
  return aSpec("web", { Mode: { Replicated: { Replicas: count } }, ...fields });
}

function reserving(bytes: number, version = "1"): Partial<ServiceSpec> {
  const Resources = { Reservations: { MemoryBytes: bytes } };
  return { TaskTemplate: { ContainerSpec: { Image: `app:${version}` }, Resources } };
}

function counts(result: TasksPlan): readonly string[] {
  return result.nodes.map(
    ({ hostname, kept, added, removed }) => `${hostname} ${kept} ${added} ${removed}`,
  );
}

/** A service with running tasks on these nodes. */
async function running(
  rig: ControlRig,
  spec: NamedSpec,
  nodes: readonly string[],
): Promise<string> {
  const serviceId = await create(rig, spec);
  const fields = { allocated: true };
  rig.store.put({ op: "patch", table: "services", id: serviceId, fields });
  for (const [i, nodeId] of nodes.entries()) {
    const status = aStatus("running");
    const row = aTask({ id: `t${i}`, serviceId, slot: i + 1, nodeId, status, runningSinceMs: 1 });
    rig.store.put({ op: "create", table: "tasks", row });
  }
  return serviceId;
}

t.test("a plan of a new service changes nothing", async t => {
  const rig = rigWithWorkers();
  const submits = rig.store.submits;
  const digest = rig.store.digest();
  const result = await plan(rig, replicas(4));
  t.strictSame(counts(result), ["w1 0 2 0", "w2 0 1 0", "w3 0 1 0"]);
  t.match(result, { service: "web", waiting: exactly([]), unfinished: false });
  t.equal(rig.store.submits, submits);
  t.equal(rig.store.digest(), digest);
});

t.test("a plan of a service whose name is taken is refused like its creation", async t => {
  const rig = rigWithWorkers();
  await create(rig, replicas(1));
  const reason = await refused(create(rig, replicas(1)));
  t.match(reason, /^409 .*service web already exists/);
  t.equal(await refused(plan(rig, replicas(2))), reason);
});

t.test("a drained node's tasks go elsewhere, or wait for room", async t => {
  const rig = rigWithWorkers();
  await running(rig, replicas(3, reserving(5 * GIB)), ["w1", "w2", "w3"]);
  const planned = (availability: string): Promise<TasksPlan> =>
    rig.client.call("node.plan", { ref: "w1", availability }, never);
  const full = await planned("drain");
  t.strictSame(counts(full), ["w1 0 0 1", "w2 1 0 0", "w3 1 0 0"]);
  t.match(full.waiting, exactly([{ tasks: 1, reason: /^no suitable node/ }]));
  rig.store.put({ op: "create", table: "nodes", row: aNode({ id: "w4" }) });
  const free = await planned("drain");
  t.strictSame(counts(free), ["w1 0 0 1", "w2 1 0 0", "w3 1 0 0", "w4 0 1 0"]);
  t.strictSame(free.waiting, []);
  t.strictSame(counts(await planned("active")), ["w1 1 0 0", "w2 1 0 0", "w3 1 0 0"]);
  t.equal(rig.store.view.table("nodes").get("w1")?.spec.Availability, "active");
  t.match(await refused(planned("away")), /vailability/);
});

t.test("a node that becomes active again loses the tasks that it no longer suits", async t => {
  const rig = rigWithWorkers();
  const spec = { Role: "worker", Availability: "pause" } as const;
  rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { spec } });
  const Placement = { Constraints: ["node.id==w2"] };
  const TaskTemplate = { ContainerSpec: { Image: "app:1" }, Placement };
  await running(rig, replicas(1, { TaskTemplate }), ["w1"]);
  const result = await rig.client.call("node.plan", { ref: "w1", availability: "active" }, never);
  t.strictSame(counts(result), ["w1 0 0 1", "w2 0 1 0"]);
});

t.test("a plan does not repeat the completed tasks of a job", async t => {
  const rig = rigWithWorkers();
  const job = aSpec("job", { Mode: { ReplicatedJob: { MaxConcurrent: 2 } } });
  const serviceId = await create(rig, job);
  rig.store.put({ op: "patch", table: "services", id: serviceId, fields: { allocated: true } });
  for (const [slot, nodeId] of ["w1", "w2"].entries()) {
    const status = aStatus("complete");
    const row = aTask({ id: nodeId, serviceId, slot, nodeId, status, desiredState: "complete" });
    rig.store.put({ op: "create", table: "tasks", row });
  }
  const args = { ref: "w1", availability: "drain" };
  t.strictSame(counts(await rig.client.call("node.plan", args, never)), []);
  t.strictSame(counts(await plan(rig, job, "job")), []);
});

t.test("a plan names the reason for tasks without a node", async t => {
  const rig = rigWithWorkers();
  const result = await plan(rig, replicas(5, reserving(5 * GIB)));
  t.strictSame(counts(result), ["w1 0 1 0", "w2 0 1 0", "w3 0 1 0"]);
  t.match(result.waiting, exactly([{ tasks: 2, nodes: exactly([]) }]));
  t.match(
    result.waiting[0]?.reason,
    /^no suitable node \(insufficient resources on 3 nodes.*5 GiB memory requested, at most 3 GiB free/,
  );
  const text = planText(result);
  t.match(text, /^NODE +KEPT +NEW +REMOVED\nw1 +0 +1 +0\n/);
  t.match(text, /\n2 tasks: no suitable node/);
  t.notMatch(text, /the update/);
});

t.test("a plan of a global service names the unsuitable nodes", async t => {
  const rig = rigWithWorkers();
  const row = rig.store.view.table("nodes").get("w2");
  const description = row?.description
    ? {
        ...row.description,
        resources: { nanoCpus: 1e9, memoryBytes: GIB, generic: [] },
      }
    : null;
  rig.store.put({ op: "patch", table: "nodes", id: "w2", fields: { description } });
  const spec = aSpec("agent", { Mode: { Global: {} }, ...reserving(2 * GIB) });
  const result = await plan(rig, spec);
  t.strictSame(counts(result), ["w1 0 1 0", "w3 0 1 0"]);
  t.match(
    result.waiting,
    exactly([{ tasks: 1, nodes: exactly(["w2"]), reason: /^insufficient resources/ }]),
  );
  t.match(planText(result), /\n1 task \(w2\): insufficient resources/);
});

t.test("scaling keeps running tasks", async t => {
  const rig = rigWithWorkers();
  await running(rig, replicas(2), ["w1", "w2"]);
  t.strictSame(counts(await plan(rig, replicas(4), "web")), ["w1 1 1 0", "w2 1 0 0", "w3 0 1 0"]);
  t.strictSame(counts(await plan(rig, replicas(1), "web")), ["w1 1 0 0", "w2 0 0 1"]);
});

t.test("a plan of an update covers all its steps", async t => {
  const rig = rigWithWorkers();
  const UpdateConfig = { Parallelism: 1, Delay: 10e9 };
  const spec = replicas(3, { UpdateConfig, ...reserving(5 * GIB) });
  await running(rig, spec, ["w1", "w2", "w3"]);
  const result = await plan(rig, replicas(3, { UpdateConfig, ...reserving(6 * GIB) }), "web");
  t.strictSame(counts(result), ["w1 0 1 1", "w2 0 1 1", "w3 0 1 1"]);
  t.match(result, { waiting: exactly([]), unfinished: false });
});

t.test("a plan says if an update cannot finish", async t => {
  const rig = rigWithWorkers();
  await running(rig, replicas(3), ["w1", "w2", "w3"]);
  const result = await plan(rig, replicas(3, reserving(64 * GIB, "2")), "web");
  t.strictSame(counts(result), ["w1 0 0 1", "w2 1 0 0", "w3 1 0 0"]);
  t.match(result, { unfinished: true, waiting: exactly([{ tasks: 1 }]) });
  t.match(planText(result), /the update would not continue until these tasks have a node\n$/);
});

t.test("a plan is refused like the write", async t => {
  const rig = rigWithWorkers();
  await running(rig, replicas(1), ["w1"]);
  const mode = aSpec("web", { Mode: { Global: {} } });
  t.match(await refused(plan(rig, mode, "web")), /^501 .*service mode change is not allowed/);
  t.match(await refused(plan(rig, replicas(1), "nosuch")), /^404 service nosuch not found/);
  const bad = aSpec("web", { TaskTemplate: { Placement: { Constraints: ["nonsense"] } } });
  t.match(await refused(plan(rig, bad)), /^400 /);
});

t.test("a plan lets other work run, can be canceled and has a limit", async t => {
  const rig = rigWithWorkers();
  t.match(
    await refused(plan(rig, replicas(REHEARSED_TASKS_MAX + 1))),
    /20001 tasks are too many to plan: the limit is 20000/,
  );
  const { view } = rig.store;
  const changes = createServiceChanges("web", replicas(3), { view, nowMs: 0 });
  let turns = 0;
  const pause = async (): Promise<void> => {
    turns += 1;
    if (turns === 3) throw new Error("gone");
  };
  await t.rejects(rehearse({ view, nowMs: 0, pause }, "web", changes), /gone/);
  const gone = AbortSignal.abort(new Error("gone"));
  const args = { id: anId(), ref: "", spec: replicas(1), fallbackName: "x" };
  await t.rejects(rig.client.call("service.plan", args, gone), /gone/);
});

t.test("a plan considers the waiting tasks of other services", async t => {
  const rig = rigWithWorkers();
  const id = await create(rig, aSpec("first", reserving(8 * GIB)));
  const row = aTask({ id: "f1", serviceId: id, status: aStatus("pending") });
  rig.store.put({ op: "create", table: "tasks", row });
  const result = await plan(rig, replicas(3, reserving(8 * GIB)));
  t.equal(result.nodes.length, 2);
  t.match(result.waiting, exactly([{ tasks: 1 }]));
});
