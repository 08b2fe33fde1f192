import t from "tap";
import { planText } from "../../../cli/commands/plan.ts";
import { serviceDto } from "../../../src/api/dto/service.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { StartOrderPlanner } from "../../../src/orchestrator/core/start-order-planner.ts";
import { aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig } from "../../support/control-rig.ts";

const CHECKED = { "swarmd.ready": "http://:80/" };
const after = (text: string): Partial<ServiceSpec> => ({ Labels: { "swarmd.after": text } });
const waitOf = (rig: ControlRig, id: string) => rig.store.view.table("services").get(id)?.startWait;

/** Applies the changes of the leader's planner. */
function plan(rig: ControlRig, id: string): void {
  const planner = new StartOrderPlanner();
  const { view } = rig.store;
  const ids = { newId: () => "none" };
  rig.store.put(...planner.plan(view, id, { nowMs: Date.now(), ids }).changes);
}

t.test("impossible orders are refused, missing services are not", async t => {
  const rig = controlRig();
  await create(rig, aSpec("plain"));
  await create(rig, aSpec("job", { Mode: { ReplicatedJob: {} } }));
  await create(rig, aSpec("early", after("late")));
  const cases: Readonly<Record<string, RegExp>> = {
    "plain:healthy": /service plain has no check .* swarmd\.ready/,
    "plain:completed": /service plain never completes: it is not a job/,
    "job:healthy": /service job is a job: wait until it has started or completed/,
    "plain:soon": /invalid value 'plain:soon' of label swarmd\.after/,
    early: /services late, early would wait for each other/,
    late: /service late would wait for itself/,
  };
  for (const [text, expected] of Object.entries(cases)) {
    t.match(await refused(create(rig, aSpec("late", after(text)))), expected, text);
  }
  await create(rig, aSpec("late", after("plain:healthy:optional,job:completed")));
});

t.test("a service shows the services that it waits for", async t => {
  const rig = controlRig();
  await create(rig, aSpec("db", { Labels: CHECKED }));
  const id = await create(rig, aSpec("web", after("db:healthy,log")));
  plan(rig, id);
  const service = await rig.client.call("service.get", { ref: "web" }, never);
  const Message = "waits for db to be healthy, and for service log, which does not exist";
  t.match(serviceDto({ service, status: null }), { UpdateStatus: { State: "updating", Message } });
  const args = { id: "planned", ref: "", spec: aSpec("api", after("db")), fallbackName: "x" };
  const planned = await rig.client.call("service.plan", args, never);
  t.match(planText(planned), /\nnothing starts yet: the service waits for db to start\n$/);
});

t.test("an update with new tasks waits, and a rollback does not", async t => {
  const rig = controlRig();
  const id = await create(rig, aSpec("web"));
  t.equal(waitOf(rig, id), undefined);
  await update(rig, "web", aSpec("web", after("db:optional")));
  t.notOk(waitOf(rig, id), "an update that changes no task does not wait");
  const newer = { TaskTemplate: { ContainerSpec: { Image: "app:2" } } };
  await update(rig, "web", aSpec("web", { ...after("db:optional"), ...newer }));
  t.match(waitOf(rig, id), { runs: 2 });
  await update(rig, "web", aSpec("web"), { rollback: "previous" });
  t.equal(waitOf(rig, id), null);
});
