import t from "tap";
import { serviceProblems } from "../../../../src/features/status/core/problems/services.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import type { TaskStatus } from "../../../../src/model/state/rows.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";
import { aStatus } from "../../../support/rows.ts";

function tasksOf({ store: { view } }: ProjectCluster, name: string) {
  return view.tasksOfService(view.serviceByName(`shop_${name}`)?.id ?? "");
}

/** Waits until a task of the worker runs this image, and ends it. */
function end(cluster: ProjectCluster, image: string, status: TaskStatus): void {
  for (let seconds = 0; !cluster.runs().includes(`worker ${image}`); seconds += 1) {
    if (seconds > 60) throw new Error(`no task runs ${image}`);
    cluster.pass(1);
  }
  const task = tasksOf(cluster, "worker").findLast(other => other.status.state === "running");
  const id = task?.id ?? "";
  cluster.store.put({ op: "taskStatus", id, status: { ...status, containerId: id } });
}

function problemsOf({ store, clock }: ProjectCluster): readonly string[] {
  return serviceProblems(store.view, clock.nowMs()).map(
    ({ level, text, detail }) => `${level}: ${text}: ${detail}`,
  );
}

/** A cluster in which `worker` has run its first version, and is about to get the second. */
async function released(form: ServiceForm, image = "app:2"): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up({ worker: form });
  await cluster.pass().up({ worker: { ...form, image } });
  return cluster;
}

const FAILED = aStatus("failed", { exitCode: 1, err: "task: non-zero exit (1)" });

t.test("an exit with 0 that a restart follows fails no release", async t => {
  for (const form of [{}, { startsFirst: true }] as const) {
    for (const exits of [1, 2]) {
      const cluster = await released(form);
      for (let count = 0; count < exits; count += 1) end(cluster, "app:2", aStatus("complete"));
      t.match(await cluster.pass().history(), exactly([/deployed/, /deployed/]));
      t.strictSame([cluster.runs(), problemsOf(cluster)], [["worker app:2"], []]);
    }
  }
});

t.test("a release that only waits for such a restart is the way back of the next one", async t => {
  for (const [services, way] of [
    [["web", "worker"], 2],
    [["worker"], 1],
  ] as const) {
    const cluster = new ProjectCluster();
    const up = (image: string) =>
      cluster.up(Object.fromEntries(services.map(name => [name, { image }])));
    await up("app:1");
    cluster.pass();
    await up("app:2");
    end(cluster, "app:2", aStatus("complete"));
    cluster.pass(3);
    end(cluster, "app:2", aStatus("complete"));
    cluster.pass(3);
    t.match(await cluster.history(), exactly([/deployed/, /deploying/]));
    cluster.crashing.add("app:3");
    await up("app:3");
    t.strictSame(
      cluster.pass().runs(),
      services.map(name => `${name} app:${way}`),
      "a worker alone proves nothing",
    );
  }
});

t.test("a worker that keeps exiting with 0 fails the release, which says so", async t => {
  const cluster = await released({});
  for (let count = 0; count < 3; count += 1) end(cluster, "app:2", aStatus("complete"));
  t.match(
    releasesOf(cluster.pass().store.view, "shop").at(-1)?.failure?.reason,
    /worker.1 .*has exited with code 0 after each of 3 starts$/,
  );
});

t.test("the task after such an exit is judged in its place", async t => {
  const cluster = await released({});
  end(cluster, "app:2", aStatus("complete"));
  end(cluster, "app:2", FAILED);
  t.match(await cluster.pass().history(), exactly([/deployed/, /rolled back/]));
});

t.test("outside a compose project, that exit pauses the update, as in swarm mode", async t => {
  const cluster = new ProjectCluster();
  await cluster.up({ worker: {} });
  const spec = { ...projectSpec("worker", { image: "app:2" }), Labels: {} };
  await cluster.pass().update("worker", () => spec);
  end(cluster, "app:2", aStatus("complete"));
  t.equal(cluster.pass(1).store.view.serviceByName("shop_worker")?.updateStatus?.state, "paused");
});

t.test("a release fails if a service that was running ends for good", async t => {
  for (const restart of ["none", "on-failure"] as const) {
    const cluster = await released({ restart }, "step:2");
    await cluster.pass().up({ worker: { restart, image: "step:3" } });
    t.match(await cluster.pass().history(), exactly([/deployed/, /rolled back/, /rolled back/]));
    t.strictSame(cluster.runs(), ["worker app:1"]);
  }
});

t.test("such an end after the release is a problem at once", async t => {
  const cluster = await released({ restart: "none" });
  end(cluster.pass(), "app:2", aStatus("complete"));
  t.match(problemsOf(cluster.pass(1)), exactly([/^urgent: .* 0 of 1 task: exited with 0; its/]));
});

t.test("a script that fails runs once, and the rollback does not repeat the old one", async t => {
  const cluster = await released({ restart: "none", image: "step:1" }, "script:bad");
  t.match(await cluster.pass(60).history(), exactly([/deployed/, /rolled back/]));
  t.strictSame(cluster.started, ["step:1", "script:bad"]);
  t.match(problemsOf(cluster).join("\n"), /^urgent: .*non-zero exit/m);
});

t.test("a worker without restarts stays down only after its own failure", async t => {
  const cluster = await released({ restart: "none" });
  end(cluster.pass(), "app:2", aStatus("failed", { exitCode: 137, isInterrupted: true }));
  t.strictSame(cluster.pass().runs(), ["worker app:2"], "after a reboot");
  const { nodeId = "" } = tasksOf(cluster, "worker").at(-1) ?? {};
  cluster.missing.add("app:2");
  cluster.setNode(nodeId, "down", "active");
  cluster.pass(10).missing.clear();
  cluster.setNode(nodeId, "ready", "active");
  t.ok(tasksOf(cluster, "worker").some(({ status }) => status.state === "rejected"));
  t.strictSame(cluster.pass().runs(), ["worker app:2"], "on a host that lacked the image at first");
  end(cluster, "app:2", FAILED);
  t.match(problemsOf(cluster.pass(1)), exactly([/^urgent: .*exit \(1\); its restart policy/]));
  t.strictSame(cluster.pass(60).runs(), []);
});

t.test("a new restart policy applies at once, and starts nothing again", async t => {
  const cluster = new ProjectCluster();
  const project = (restart: "none" | "on-failure" | "any") => ({
    worker: { restart },
    job: { isJob: true, image: "job:1", restart } as const,
  });
  await cluster.up(project("on-failure"));
  const { changes } = await cluster.pass().up(project("none"));
  t.strictSame(changes, ["job: restart policy", "worker: restart policy"]);
  t.match(await cluster.pass().history(), exactly([/deployed/, /deployed/]));
  t.strictSame(cluster.started.toSorted(), ["app:1", "job:1"]);
  end(cluster, "app:1", FAILED);
  t.strictSame(cluster.pass().runs(), []);
  await cluster.up(project("any"));
  t.strictSame(cluster.pass().runs(), ["worker app:1"]);
});
