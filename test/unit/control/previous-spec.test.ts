import t from "tap";
import { previousSpecAfter } from "../../../src/control/core/services/previous-spec.ts";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { Service, Task, UpdateState } from "../../../src/model/state/rows.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aService, aStatus, aTask, createService } from "../../support/rows.ts";

const NOW_MS = 100_000;

function spec(version: number, more: Partial<ServiceSpec> = {}): NamedSpec {
  return { Name: "web", TaskTemplate: { ContainerSpec: { Image: `web:${version}` } }, ...more };
}

const scaled = (version: number): NamedSpec =>
  spec(version, { Mode: { Replicated: { Replicas: 5 } } });

interface Case {
  readonly previous?: NamedSpec | null;
  readonly present: NamedSpec;
  readonly state?: UpdateState;
  readonly task?: Partial<Task>;
  readonly next: NamedSpec;
}

/** Returns the spec to which a rollback returns after the update to `next`. */
function kept({ previous = spec(1), present, state, task, next }: Case): NamedSpec | null {
  const store = new MemoryStore();
  const status = { startedAtMs: 1, completedAtMs: 0, message: "" };
  const fields: Partial<Service> = {
    specVersion: 2,
    previousSpec: previous,
    previousSpecVersion: previous === null ? 0 : 1,
    updateStatus: state === undefined ? null : { ...status, state },
  };
  store.put(...createService(aService({ id: "s", spec: present, ...fields })));
  if (task !== undefined) {
    const row = aTask({ id: "t", serviceId: "s", specVersion: 2, ...task });
    store.put({ op: "create", table: "tasks", row });
  }
  const service = store.view.table("services").get("s");
  if (service === undefined) throw new Error("the service is missing");
  const moment = { view: store.view, nowMs: NOW_MS };
  return previousSpecAfter(service, { spec: next }, moment).previousSpec;
}

t.test("an update of a version that works keeps that version, as in swarm mode", async t => {
  const state = "completed";
  t.strictSame(kept({ present: spec(2), state, next: spec(3) }), spec(2));
  t.strictSame(
    kept({ present: spec(2), state, next: scaled(2) }),
    spec(2),
    "scaling keeps the version that worked",
  );
  const labelled = spec(2, { Labels: { a: "b" } });
  t.strictSame(
    kept({ present: spec(2), state, next: labelled }),
    spec(2),
    "a change of labels keeps the version that worked",
  );
  t.strictSame(kept({ previous: spec(2), present: scaled(2), next: spec(3) }), scaled(2));
  t.strictSame(
    kept({ previous: null, present: spec(1), next: spec(1) }),
    spec(1),
    "the first update keeps the version that was created",
  );
  for (const back of ["rollback_started", "rollback_completed"] as const) {
    t.strictSame(
      kept({ previous: spec(2), present: spec(1), state: back, next: spec(3) }),
      spec(1),
    );
  }
});

t.test("an update that changes nothing keeps the present version if it has worked", async t => {
  const present = spec(2, {
    TaskTemplate: {
      ContainerSpec: { Image: "web:2", Mounts: [{ Target: "/a" }, { Target: "/b" }] },
    },
  });
  // Docker's client reorders the mounts and adds empty fields.
  const next = spec(2, {
    Labels: {},
    TaskTemplate: {
      ContainerSpec: { Image: "web:2", Mounts: [{ Target: "/b" }, { Target: "/a" }] },
    },
  });
  t.strictSame(kept({ present, state: "completed", next }), present, "as image updaters expect");
  t.strictSame(kept({ previous: present, present: next, next }), next, "also the second time");
  for (const state of ["updating", "paused"] as const) {
    t.strictSame(kept({ present, state, next }), spec(1), state);
  }
  t.strictSame(kept({ present, next }), spec(1), "the update has not begun");
});

t.test("a version that has not worked is never the one to go back to", async t => {
  for (const state of ["paused", "updating"] as const) {
    t.strictSame(
      kept({ present: spec(2), state, next: spec(3) }),
      spec(1),
      `an update while the last one is ${state} keeps the version before both`,
    );
    t.strictSame(
      kept({ present: spec(2), state, next: scaled(2) }),
      spec(1),
      `scaling while the last update is ${state} keeps the version before both`,
    );
  }
  // A resumed update has no status if no task of the old version is left.
  const failing = { status: aStatus("failed"), endedAtMs: NOW_MS - 1 };
  t.strictSame(kept({ present: spec(2), task: failing, next: spec(3) }), spec(1));
  const heedless = spec(2, { UpdateConfig: { FailureAction: "continue" } });
  t.strictSame(
    kept({ present: heedless, state: "completed", task: failing, next: heedless }),
    spec(1),
  );
  const started = { status: aStatus("running"), runningSinceMs: NOW_MS - 1 };
  t.strictSame(kept({ present: spec(2), task: started, next: spec(3) }), spec(1));
  const stable = { status: aStatus("running"), runningSinceMs: 1 };
  t.strictSame(
    kept({ present: spec(2), task: stable, next: spec(3) }),
    spec(2),
    "a version whose tasks have run long enough counts as working",
  );
});

t.test("a job that has failed is not the one to go back to", async t => {
  const job = (version: number): NamedSpec =>
    spec(version, {
      Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
      TaskTemplate: {
        ContainerSpec: { Image: `web:${version}` },
        RestartPolicy: { Condition: "none" },
      },
    });
  const ended = (state: "failed" | "complete") =>
    ({ slot: 0, desiredState: "shutdown", status: aStatus(state), endedAtMs: 2 }) as const;
  const jobs = { previous: job(1), present: job(2), next: job(3) };
  t.strictSame(kept({ ...jobs, task: ended("failed") }), job(1));
  t.strictSame(kept({ ...jobs, task: ended("complete") }), job(2));
  const again = { ...jobs, next: job(2) };
  t.strictSame(kept({ ...again, task: { slot: 0, status: aStatus("running") } }), job(1));
  t.strictSame(kept({ ...again, task: ended("complete") }), job(2));
});
