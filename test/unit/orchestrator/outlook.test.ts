import t from "tap";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { Service, Task, TaskStatus } from "../../../src/model/state/rows.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import { hopelessStatus } from "../../../src/orchestrator/core/outlook.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";

type Given = Partial<Task> & { readonly state: TaskState; readonly why?: Partial<TaskStatus> };

/** What users are told about a service with these tasks on `n1`; null if it may still get there. */
function told(
  spec: ServiceSpec,
  tasks: readonly Given[],
  fields: Partial<Service> = {},
): string | null {
  const store = new MemoryStore();
  store.put({ op: "create", table: "nodes", row: aNode({ id: "n1" }) });
  store.put(...createService(aService({ id: "s", spec: { Name: "web", ...spec }, ...fields })));
  for (const [i, { state, why, ...given }] of tasks.entries()) {
    const place = { serviceId: "s", serviceName: "web", slot: i + 1, nodeId: "n1" };
    const ended = state === "running" ? {} : { desiredState: "shutdown" as const, endedAtMs: 5 };
    const row = aTask({ id: `t${i}`, ...place, ...ended, status: aStatus(state, why), ...given });
    store.put({ op: "create", table: "tasks", row });
  }
  const service = store.view.table("services").get("s");
  const status = service === undefined ? null : hopelessStatus(store.view, service, 10);
  return status?.message ?? null;
}

function withPolicy(
  Condition: "none" | "on-failure" | "any",
  more: ServiceSpec = {},
  MaxAttempts = 0,
): ServiceSpec {
  return { TaskTemplate: { RestartPolicy: { Condition, MaxAttempts } }, ...more };
}

const FAILED: Given = { state: "failed", why: { err: "task: non-zero exit (1)" } };
const TEXT = "web.1 on n1: task: non-zero exit (1); its restart policy allows no other attempt";

t.test("a service with a replica that nobody will start again is told apart", async t => {
  const two = { Mode: { Replicated: { Replicas: 2 } } };
  t.equal(told(withPolicy("none", two), [FAILED, { state: "running" }]), TEXT);
  t.equal(
    told(withPolicy("on-failure", {}), [FAILED]),
    null,
    "a task that will be tried again is not a reason to give up",
  );
  const twice = [FAILED, { ...FAILED, slot: 1, createdAtMs: 1 }];
  t.equal(
    told(withPolicy("on-failure", {}, 1), twice),
    TEXT,
    "the message appears when all attempts are used",
  );
  t.equal(
    told(withPolicy("on-failure"), [{ state: "complete" }]),
    null,
    "a task that has done its work is not a failure",
  );
  t.equal(told(withPolicy("none"), []), null, "a service without tasks has no message");
});

t.test("a service is judged by its present version", async t => {
  const status = { state: "updating", startedAtMs: 1, completedAtMs: 0, message: "" } as const;
  const none = withPolicy("none");
  t.equal(
    told(none, [FAILED], { updateStatus: status }),
    null,
    "while an update runs, the update decides",
  );
  t.equal(
    told(none, [FAILED], { specVersion: 2 }),
    null,
    "the next plan replaces the task of an older version",
  );
  // `--update-failure-action continue`. Docker's clients take it for a success.
  const ended = { completedAtMs: 2, message: "update completed" };
  const completed = { ...status, ...ended, state: "completed" } as const;
  const text = `update completed, but ${TEXT}`;
  t.equal(told(none, [FAILED], { updateStatus: completed }), text);
});

t.test("a job has failed as soon as one of its tasks is given up", async t => {
  const job = { Mode: { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 2 } } };
  const other: Given = { state: "running", slot: 1, desiredState: "complete" };
  t.equal(told(withPolicy("none", job), [{ ...FAILED, slot: 0 }, other]), TEXT.replace(".1", ""));
  const repeated = { jobIteration: 1 };
  t.equal(
    told(withPolicy("none", job), [{ ...FAILED, slot: 0 }], repeated),
    null,
    "a job that runs again has no message",
  );
});

t.test("a service waits in vain for a job that has failed", async t => {
  const store = new MemoryStore();
  const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
  const Labels = { "swarmd.after": "migrate:completed" };
  const startWait = { sinceMs: 3, runs: 0, reason: "waits for migrate to complete" };
  const migrate = { Name: "migrate", ...withPolicy("none", { Mode }) };
  store.put(...createService(aService({ id: "w", spec: { Name: "web", Labels }, startWait })));
  const message = (): string | undefined => {
    const service = store.view.table("services").get("w");
    return service && hopelessStatus(store.view, service, 10)?.message;
  };
  t.equal(
    message(),
    undefined,
    "the missing service is not a reason to give up, because it may be about to be created",
  );
  store.put(...createService(aService({ id: "m", spec: migrate })));
  const place = { serviceId: "m", serviceName: "migrate", slot: 0, nodeId: "n1" };
  const row = aTask({ id: "t", ...place, desiredState: "complete", status: aStatus("running") });
  store.put({ op: "create", table: "tasks", row });
  t.equal(message(), undefined, "a job that still runs is not a reason to give up");
  const status = aStatus("failed", { err: "task: non-zero exit (1)" });
  store.put({ op: "taskStatus", id: "t", status });
  const fields = { desiredState: "shutdown" } as const;
  store.put({ op: "patch", table: "tasks", id: "t", fields });
  t.match(message(), /^waits for migrate to complete, but it has failed: task: non-zero exit/);
});
