import t from "tap";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { anId, aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aNetwork, aNode, aStatus, aTask } from "../../support/rows.ts";

const WITH_APP = { "swarmd.with": "app" };
const STACK = { "com.docker.stack.namespace": "shop" };

function replicas(Replicas: number): Pick<ServiceSpec, "Mode"> {
  return { Mode: { Replicated: { Replicas } } };
}

function companion(fields: Partial<ServiceSpec> = {}): NamedSpec {
  return aSpec("log", { Labels: WITH_APP, ...fields });
}

function withContainer(fields: object): NamedSpec {
  return companion({ TaskTemplate: { ContainerSpec: { Image: "log:1", ...fields } } });
}

function withTask(fields: object): NamedSpec {
  return companion({ TaskTemplate: { ContainerSpec: { Image: "log:1" }, ...fields } });
}

async function rigWithApp(memoryBytes = 0): Promise<ControlRig> {
  const rig = controlRig();
  rig.store.put({ op: "create", table: "networks", row: aNetwork({ id: "back" }) });
  rig.store.put({ op: "create", table: "networks", row: aNetwork({ id: "front" }) });
  const Networks = [{ Target: "back" }];
  const Resources = { Reservations: { MemoryBytes: memoryBytes } };
  const TaskTemplate = { ContainerSpec: { Image: "app:1" }, Networks, Resources };
  await create(rig, aSpec("app", { ...replicas(3), TaskTemplate }));
  return rig;
}

t.test("a companion has as many tasks as its main service", async t => {
  const rig = await rigWithApp();
  const id = await create(rig, companion());
  const stored = () => rig.store.view.table("services").get(id)?.spec;
  t.strictSame(stored()?.Mode, { Replicated: { Replicas: 3 } });
  await update(rig, "log", companion(replicas(3)));
  const text =
    /^400 .*service log has one task for each task of service app: scale service app instead$/;
  t.match(await refused(update(rig, "log", companion(replicas(1)))), text);
  t.match(await refused(update(rig, "log", companion({ Mode: { Global: {} } }))), text);
  await create(rig, aSpec("agent", { Mode: { Global: {} } }));
  const other = await create(rig, aSpec("tail", { Labels: { "swarmd.with": "agent" } }));
  t.strictSame(rig.store.view.table("services").get(other)?.spec.Mode, { Global: {} });
});

t.test("a companion cannot set what it shares with its main service", async t => {
  const rig = await rigWithApp();
  const shares = async (spec: NamedSpec, what: string): Promise<void> => {
    const text = `shares its ${what}: set them on service app only`;
    t.match(await refused(create(rig, spec)), text);
  };
  await shares(withTask({ Networks: [{ Target: "front" }] }), "networks");
  await shares(companion({ EndpointSpec: { Ports: [{ TargetPort: 80 }] } }), "published ports");
  await shares(withContainer({ Hostname: "log" }), "host name");
  await shares(withContainer({ Hosts: ["10.0.0.1 db"] }), "extra hosts");
  await shares(withContainer({ DNSConfig: { Nameservers: ["10.0.0.1"] } }), "DNS settings");
  await shares(withTask({ Placement: { Constraints: ["node.role==worker"] } }), "placement");
  await shares(withTask({ Placement: { MaxReplicas: 1 } }), "placement");
  const id = await create(rig, withTask({ Networks: [{ Target: "back" }], Placement: {} }));
  const { TaskTemplate } = rig.store.view.table("services").get(id)?.spec ?? {};
  t.equal(
    TaskTemplate?.Networks,
    undefined,
    "the companion uses the networks of its main service without naming them",
  );
});

t.test("jobs and schedules cannot have companions", async t => {
  const rig = await rigWithApp();
  const of = (main: string, name = "log"): NamedSpec =>
    aSpec(name, { Labels: { "swarmd.with": main } });
  t.match(await refused(create(rig, of("nothing"))), /^400 .*service nothing not found/);
  const odd = aSpec("log", { Labels: { ...STACK, "swarmd.with": "a b" } });
  t.match(await refused(create(rig, odd)), /it must be the name of a service/);
  await create(rig, companion());
  const next = await refused(create(rig, of("log", "third")));
  t.match(next, /log is a companion of service app: use label swarmd.with=app for service third/);
  await create(rig, aSpec("job", { Mode: { ReplicatedJob: {} } }));
  t.match(await refused(create(rig, of("job", "third"))), /jobs cannot have companions/);
  const job = companion({ Name: "third", Mode: { ReplicatedJob: {} } });
  t.match(await refused(create(rig, job)), /third runs as a job/);
  const own = aSpec("app", { Labels: WITH_APP, ...replicas(3) });
  t.match(await refused(update(rig, "app", own)), /cannot be its own companion/);
  await create(rig, aSpec("db"));
  const moved = aSpec("app", { Labels: { "swarmd.with": "db" } });
  t.match(await refused(update(rig, "app", moved)), /app has companions \(log\)/);
  const cron = {
    Labels: { "swarmd.cron": "@daily" },
    TaskTemplate: { ContainerSpec: { Image: "a" }, RestartPolicy: { Condition: "none" as const } },
  };
  t.match(
    await refused(update(rig, "app", aSpec("app", { ...cron, ...replicas(0) }))),
    /app has companions \(log\) and cannot run on a schedule: remove them first/,
  );
});

t.test("the services of a stack come and go in any order", async t => {
  const rig = controlRig();
  rig.store.put({ op: "create", table: "networks", row: aNetwork({ id: "net" }) });
  const TaskTemplate = { ContainerSpec: { Image: "log:1" }, Networks: [{ Target: "net" }] };
  const Labels = { ...STACK, ...WITH_APP };
  const id = await create(rig, aSpec("shop_log", { Labels, TaskTemplate }));
  await create(rig, aSpec("shop_app", { Labels: STACK, ...replicas(2) }));
  t.equal(rig.store.view.companionsOf("shop_app")[0]?.id, id);
  await rig.client.call("service.remove", { ref: "shop_app" }, never);
  await rig.client.call("service.remove", { ref: "shop_log" }, never);
  t.strictSame(rig.store.view.companionsOf("shop_app"), []);
});

t.test("a rollback cannot turn a service with companions into a companion", async t => {
  const rig = await rigWithApp();
  await create(rig, companion());
  await update(rig, "log", aSpec("log", replicas(3)));
  await create(rig, aSpec("tail", { Labels: { "swarmd.with": "log" } }));
  t.match(
    await refused(update(rig, "log", aSpec("log", replicas(3)), { rollback: "previous" })),
    /service log has companions \(tail\) and cannot be a companion itself/,
  );
});

t.test("a plan places companions beside their main tasks", async t => {
  const rig = await rigWithApp(4 * 2 ** 30);
  const spec = { Role: "manager", Availability: "drain" } as const;
  rig.store.put(
    { op: "patch", table: "nodes", id: SELF_ID, fields: { spec } },
    { op: "create", table: "nodes", row: aNode({ id: "w1" }) },
  );
  const serviceId = rig.store.view.serviceByName("app")?.id ?? "";
  for (const [slot, nodeId] of ["w1", "w1", ""].entries()) {
    const status = aStatus(nodeId === "" ? "pending" : "running");
    const own = { serviceId, serviceName: "app", slot: slot + 1, nodeId, status };
    const row = aTask({ id: `t${slot}`, ...own });
    rig.store.put({ op: "create", table: "tasks", row });
  }
  const args = { id: anId(), ref: "", spec: companion(), fallbackName: "" };
  const { nodes, waiting } = await rig.client.call("service.plan", args, never);
  t.match(nodes, exactly([{ nodeId: "w1", kept: 0, added: 2, removed: 0 }]));
  t.match(waiting, exactly([{ tasks: 1, reason: "waits for app.3 to run" }]));
});
