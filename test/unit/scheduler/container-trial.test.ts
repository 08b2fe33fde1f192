import t from "tap";
import { MS_PER_DAY } from "../../../src/base/units.ts";
import type { Task, TaskStatus } from "../../../src/model/state/rows.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";

/** After three failed starts, a replica tries a new container. */
class Failing extends ProjectCluster {
  tasks(): readonly Task[] {
    return this.store.view.table("tasks").unordered();
  }

  report({ id, adopts, status }: Task, more: Partial<TaskStatus>): void {
    const containerId = adopts?.containerId ?? id;
    this.store.put({ op: "taskStatus", id, status: { ...status, err: "", containerId, ...more } });
    this.settle();
  }

  /** Acts as the nodes until a prepared task has this desired state. */
  next(goal: "ready" | "running"): Task {
    for (let seconds = 0; seconds < 600; seconds += 1) {
      for (const task of this.tasks()) {
        const { state } = task.status;
        if (state === "ready" && task.desiredState === goal) return task;
        if (state === "assigned") this.report(task, { state: "ready" });
        else if (state === "ready" && task.desiredState === "shutdown")
          this.report(task, { state: "shutdown" });
      }
      this.clock.advance(1_000);
      this.settle();
    }
    throw new Error("no task is prepared");
  }

  fail(task: Task): void {
    this.report(task, { state: "failed", exitCode: 1, pid: 0 });
  }
}

/** A replica that has worked, and has then failed at three starts in the container `old`. */
async function beforeTrial(): Promise<{ cluster: Failing; old: string }> {
  const cluster = new Failing();
  await cluster.up({ web: {} });
  const [first] = cluster.pass(60).tasks();
  if (first === undefined) throw new Error("web has no task");
  cluster.fail(first);
  for (let starts = 0; starts < 3; starts += 1) cluster.fail(cluster.next("running"));
  return { cluster, old: first.id };
}

t.test("the old container returns, also if a restart has preceded the trial", async t => {
  const { cluster, old } = await beforeTrial();
  cluster.next("ready");
  const trial = cluster.restart("web").next("running");
  t.equal(trial.adopts, undefined);
  cluster.fail(trial);
  t.equal(cluster.next("running").adopts?.containerId, old);
});

t.test("a new container that has served for days stays, although it was never healthy", async t => {
  const { cluster } = await beforeTrial();
  const trial = cluster.next("running");
  cluster.report(trial, { state: "starting", pid: 5, health: "notReady" });
  cluster.clock.advance(3 * MS_PER_DAY);
  cluster.fail(trial);
  t.equal(cluster.next("running").adopts?.containerId, trial.id);
});
