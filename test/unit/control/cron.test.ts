import t from "tap";
import { planText } from "../../../cli/commands/plan.ts";
import { SwarmEventLog } from "../../../src/control/swarm-events.ts";
import { exposition } from "../../../src/metrics/core/exposition.ts";
import { stateFamilies } from "../../../src/metrics/core/state-families.ts";
import type { CronJob } from "../../../src/model/answers/cron-job.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { endRun } from "../../../src/model/service/schedule-state.ts";
import { aSpec, create, never, refusal, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aStatus, aTask } from "../../support/rows.ts";
import { swarmEvents } from "../../support/swarm-events.ts";

const DAILY = { "swarmd.cron": "0 3 * * *" };
const TOOL = {
  "swarm.cronjob.enable": "true",
  "swarm.cronjob.schedule": "TZ=Asia/Tokyo 0 3 * * *",
};

function job(name: string, Labels: Record<string, string>): NamedSpec {
  return aSpec(name, { Mode: { ReplicatedJob: {} }, Labels });
}

/** A service in the form that users of swarm-cronjob write. */
function idle(name: string, Labels: Record<string, string>, condition = "none"): unknown {
  const TaskTemplate = {
    ContainerSpec: { Image: "app:1" },
    RestartPolicy: { Condition: condition },
  };
  return { Name: name, TaskTemplate, Mode: { Replicated: { Replicas: 0 } }, Labels };
}

async function cronJob(rig: ControlRig, ref: string): Promise<CronJob | undefined> {
  return (await rig.client.call("cron.list", { ref }, never))[0];
}

const serviceOf = (rig: ControlRig, id: string) => rig.store.view.table("services").get(id);

t.test("a service on a schedule starts when it is due, or by hand", async t => {
  const rig = controlRig();
  const id = await create(rig, job("backup", DAILY));
  t.match(serviceOf(rig, id), {
    jobIteration: 0,
    jobLastExecutionMs: 0,
    schedule: { runs: exactly([]) },
  });
  const before = await cronJob(rig, "backup");
  t.match(before, { expression: "0 3 * * *", timezone: "UTC", last: null, note: "" });
  t.equal((before?.nextMs ?? 0) % 86_400_000, 3 * 3_600_000);
  await rig.client.call("cron.run", { ref: "backup" }, never);
  t.equal(serviceOf(rig, id)?.jobIteration, 1);
  t.match(await cronJob(rig, "backup"), {
    last: { dueMs: null, endedMs: null, result: "running" },
  });
  t.match(await refusal(rig, "cron.run", { ref: "backup" }), /^400 .*a run .* is in progress/);
  await update(rig, "backup", job("backup", { ...DAILY, other: "label" }));
  t.equal(serviceOf(rig, id)?.jobIteration, 1, "an update of a scheduled service starts no run");
});

t.test("a suspended schedule stays suspended when it is deployed again", async t => {
  const rig = controlRig();
  const id = await create(rig, idle("sync", DAILY));
  await rig.client.call("cron.suspend", { ref: "sync", suspended: true }, never);
  await update(rig, "sync", idle("sync", { ...DAILY, other: "label" }));
  t.match(await cronJob(rig, "sync"), { suspended: true, nextMs: null, note: /^suspended/ });
  await rig.client.call("cron.suspend", { ref: "sync", suspended: false }, never);
  t.match(await cronJob(rig, "sync"), { suspended: false, note: "" });
  await update(rig, "sync", idle("sync", {}));
  t.equal(serviceOf(rig, id)?.schedule, null, "without the label it has no schedule");
  t.match(await refusal(rig, "cron.run", { ref: "sync" }), /has no schedule: it has no label/);
});

t.test("a schedule can be suspended while a planner writes", async t => {
  const rig = controlRig();
  const id = await create(rig, job("busy", DAILY));
  const suspended = rig.client.call("cron.suspend", { ref: "busy", suspended: true }, never);
  const submit = rig.store.submit.bind(rig.store);
  let raced = 0;
  rig.store.submit = async (changes, signal) => {
    if (raced === 0) {
      raced += 1;
      rig.store.put({ op: "patch", table: "services", id, fields: { allocated: true } });
      rig.store.put({ op: "patch", table: "services", id, fields: { allocated: false } });
    }
    return submit(changes, signal);
  };
  await suspended;
  t.equal(raced, 1);
  t.match(serviceOf(rig, id)?.schedule, { suspended: true });
});

t.test("a plan shows the nodes and the time of the next run", async t => {
  const rig = controlRig();
  const plan = (spec: unknown, ref = "") => {
    const args = { id: "planned", ref, spec, fallbackName: "x" };
    return rig.client.call("service.plan", args, never);
  };
  const planned = await plan(job("backup", DAILY));
  t.match(planned, { nodes: exactly([{ kept: 0, added: 1, removed: 0 }]), waiting: exactly([]) });
  t.match(planText(planned, (planned.nextRunMs ?? 0) - 7_200_000), /\nnext run in 2 hours\n$/);
  await create(rig, job("backup", DAILY));
  t.match(await plan(job("backup", DAILY), "backup"), { nodes: exactly([{ kept: 0, added: 1 }]) });
  t.notOk("nextRunMs" in (await plan(job("once", {}))));
});

t.test("a failed run is an event and is counted", async t => {
  const rig = controlRig();
  const id = await create(rig, job("backup", DAILY));
  const log = new SwarmEventLog(rig.store);
  t.teardown(() => log.close());
  const events = swarmEvents(log);
  for (const failed of [false, true]) {
    await rig.client.call("cron.run", { ref: "backup" }, never);
    const state = serviceOf(rig, id)?.schedule;
    if (!state) throw new Error("no schedule");
    const schedule = endRun(state, { failed, atMs: 1 }, { complete: 3, failed: 1 });
    rig.store.put({ op: "patch", table: "services", id, fields: { schedule } });
  }
  t.strictSame(events(), ["service update backup run=failed"]);
  const metrics = exposition(stateFamilies(rig.store.view));
  for (const result of ["complete", "failed"]) {
    t.match(
      metrics,
      `swarmd_cron_runs_total{service="backup",service_id="${id}",result="${result}"} 1`,
    );
  }
});

t.test("a run that fails again and again is shown, and another one can be started", async t => {
  const rig = controlRig();
  const id = await create(rig, job("backup", DAILY));
  await rig.client.call("cron.run", { ref: "backup" }, never);
  const run = { serviceId: id, serviceName: "backup", slot: 0, jobIteration: 1 };
  const put = (row: ReturnType<typeof aTask>): unknown =>
    rig.store.put({ op: "create", table: "tasks", row });
  const status = aStatus("failed", { err: "task: non-zero exit (1)" });
  put(aTask({ id: "t1", ...run, desiredState: "shutdown", status }));
  put(aTask({ id: "t2", ...run, desiredState: "complete", status: aStatus("running") }));
  t.match(await cronJob(rig, "backup"), { last: { result: "running" }, note: "" });
  t.match(await refused(rig.client.call("cron.run", { ref: "backup" }, never)), /is in progress/);
  rig.store.put({ op: "delete", table: "tasks", id: "t2" });
  // It waits for the restart delay.
  put(aTask({ id: "t3", ...run, desiredState: "ready" }));
  const failing = await cronJob(rig, "backup");
  t.match(failing, { last: { result: "running", failing: true } });
  t.equal(failing?.note, "failed and is being retried: backup: task: non-zero exit (1)");
  await rig.client.call("cron.run", { ref: "backup" }, never);
  t.match(serviceOf(rig, id)?.schedule, {
    failed: 1,
    runs: exactly([{ failed: false }, { failed: true }]),
  });
});

t.test("invalid labels of schedules are refused", async t => {
  const rig = controlRig();
  const told = (spec: unknown): Promise<string> => refused(create(rig, spec));
  t.match(await told(job("a", { "swarmd.cron": "0 3 * *" })), /^400 .*it needs 5 fields/);
  t.match(await told(job("a", { ...DAILY, "swarmd.cron.timezone": "Mars" })), /unknown time zone/);
  t.match(await told(job("a", { ...DAILY, "swarmd.cron.overlap": "allow" })), /forbid, replace/);
  t.match(await told(job("a", { ...DAILY, "swarmd.cron.history": "3" })), /such as 3,1/);
  t.match(await told(job("a", { "swarmd.cron.deadline": "1h" })), /no effect without label/);
  t.match(await told(idle("a", DAILY, "any")), /needs a job .*restart condition none/);
  const Mode = { Replicated: { Replicas: 1 } };
  t.match(await told(aSpec("a", { Labels: DAILY, Mode })), /needs a job/);
});

t.test("a service on a schedule is a job if it has no number of replicas", async t => {
  const rig = controlRig();
  const wanted = { Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } } };
  for (const [i, Mode] of [undefined, {}, { Replicated: {} }].entries()) {
    const spec = aSpec(`job${i}`, { Labels: DAILY, ...(Mode === undefined ? {} : { Mode }) });
    const id = await create(rig, spec);
    t.match(serviceOf(rig, id)?.spec, wanted);
  }
  const id = await create(rig, aSpec("everywhere", { Labels: DAILY, Mode: { GlobalJob: {} } }));
  t.match(serviceOf(rig, id)?.spec, { Mode: { GlobalJob: {} } });
});

t.test("labels of swarm-cronjob work if the cluster allows them", async t => {
  const rig = controlRig();
  const id = await create(rig, idle("old", TOOL));
  t.match(await cronJob(rig, "old"), { nextMs: null, note: /--foreign-labels cronjob/ });
  const understand = (...foreign: string[]) =>
    rig.client.call("labels.understand", { foreign }, never);
  t.match(await refused(understand("nonsense")), /^400 .*unknown foreign labels 'nonsense'/);
  await create(rig, idle("bad", { ...TOOL, "swarm.cronjob.schedule": "nonsense" }));
  t.match(await refused(understand("cronjob")), /^400 .*service bad: invalid cron expression/);
  await rig.client.call("service.remove", { ref: "bad" }, never);
  t.strictSame(await understand("cronjob"), { note: "" });
  t.equal(
    serviceOf(rig, id)?.schedule,
    undefined,
    "a label of another tool is left to the planner",
  );
  const inUtc = { ...TOOL, "swarm.cronjob.schedule": "0/15 * * * *" };
  await create(rig, idle("often", inUtc));
  t.match(await understand("cronjob"), { note: /schedules of often are in UTC.*CRON_TZ=/ });
  const later = await create(rig, idle("new", TOOL));
  t.match(serviceOf(rig, later)?.schedule, { suspended: false });
  t.match(await cronJob(rig, "new"), { expression: "0 3 * * *", timezone: "Asia/Tokyo" });
  const Mounts = [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/s" }] as const;
  const tool = { TaskTemplate: { ContainerSpec: { Image: "crazymax/swarm-cronjob:1", Mounts } } };
  await create(rig, aSpec("tool", tool));
  t.match(await understand("cronjob"), { note: /handled by service tool/ });
  t.match(await cronJob(rig, "new"), { nextMs: null });
});
