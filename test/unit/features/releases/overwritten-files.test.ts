import t from "tap";
import type { ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import { withMounts } from "../../../../src/model/service/edit-spec.ts";
import { filesOf } from "../../../../src/model/service/options/project-files.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { releasesOf } from "../../../../src/model/state/releases.ts";
import { specOfTask } from "../../../../src/model/state/view.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../../support/project-cluster.ts";

/** A return to the spec of a running task replaces it only if another task has changed its files. */

const files = (version: number) => `shop_files/dist:swarmd-files@sha384:${`${version}`.repeat(96)}`;

function service(name: string, version: number, form: ServiceForm = {}): ServiceSpec {
  const VolumeOptions = { Labels: { "swarmd.files": files(version) } };
  // On a kept volume, a late task might be migrating, and would not be rolled back.
  const labels = { "swarmd.data": "disposable", ...form.labels };
  return withMounts(projectSpec(name, { node: "n1", ...form, labels }), [
    { Type: "volume", Source: "shop_dist", Target: "/dist", VolumeOptions },
  ]);
}

const web = (version: number, form: ServiceForm = {}) =>
  service("web", version, {
    startsFirst: true,
    ...form,
    labels: { "swarmd.compose.expose": "80", ...form.labels },
  });

async function running(...releases: ServiceSpec[][]) {
  const cluster = new ProjectCluster();
  // The tasks of other images never open the port, so the old task stays beside them.
  cluster.listening.set("app:1", [80]);
  for (const Services of releases) {
    await cluster.up({}, { Services });
    cluster.pass(40);
  }
  const { view } = cluster.store;
  const serving = () =>
    view
      .tasksOfService(view.serviceByName("shop_web")?.id ?? "")
      .filter(({ status }) => status.state === "running");
  const [first] = serving();
  /** For each task of web that runs in the end: its files, and whether it is the first task. */
  const outcome = () => {
    cluster.pass(90, () => {
      if (serving().length === 0) throw new Error("web is down");
    });
    return serving().map(task => [
      readService(specOfTask(view, task)?.spec).mounts.map(filesOf),
      task.id === first?.id ? "stays" : "replaced",
    ]);
  };
  return { cluster, outcome };
}

const REPLACED = [[[files(1)], "replaced"]];
const STAYS = [[[files(1)], "stays"]];
const SILENT = { image: "app:silent" };

t.test("a release that fails", async t => {
  for (const FailureAction of ["pause", "rollback"] as const) {
    const { cluster, outcome } = await running([web(1)]);
    const broken = web(2, { ...SILENT, labels: { "swarmd.update.deadline": "10s" } });
    const UpdateConfig = { ...broken.UpdateConfig, FailureAction };
    await cluster.up({}, { Services: [{ ...broken, UpdateConfig }] });
    t.strictSame(outcome(), REPLACED, FailureAction);
    const { changes } = await cluster.up({}, { Services: [web(1)] });
    t.strictSame(changes, [], "the good commit then has no changes");
  }
});

for (const [command, run] of Object.entries<(cluster: ProjectCluster) => Promise<unknown>>({
  "compose rollback": cluster => cluster.rollBack(1),
  "up of the good commit": cluster => cluster.up({}, { Services: [web(1)] }),
  "service rollback": async cluster => {
    const { id: ref, version, spec } = await cluster.call("service.get", { ref: "shop_web" });
    const unused = { fallbackName: "", registryAuth: "", registryAuthFrom: "" };
    await cluster.call("service.update", { ref, version, spec, rollback: "previous", ...unused });
  },
})) {
  t.test(`${command}, while the new task starts`, async t => {
    const { cluster, outcome } = await running([web(1)]);
    await cluster.up({}, { Services: [web(2, SILENT)] });
    await run(cluster.pass(10));
    t.strictSame(outcome(), REPLACED);
    if (command !== "service rollback")
      t.equal(releasesOf(cluster.store.view, "shop").at(-1)?.state, "deployed");
  });
}

t.test("a job that fails, while the service waits for it", async t => {
  const after = { after: "migrate:completed" };
  const { cluster, outcome } = await running([
    service("migrate", 1, { isJob: true }),
    web(1, after),
  ]);
  const migrate = service("migrate", 2, { isJob: true, image: "app:bad" });
  await cluster.up({}, { Services: [migrate, web(2, after)] });
  t.strictSame(outcome(), REPLACED);
});

t.test("the task stays if the failed release has the same files", async t => {
  const { cluster, outcome } = await running([web(1)]);
  await cluster.up({}, { Services: [web(1, SILENT)] });
  await cluster.pass(10).rollBack(1);
  t.strictSame(outcome(), STAYS);
});

t.test("the task stays if other files have come only before its start", async t => {
  const { cluster, outcome } = await running([web(3)], [web(1)]);
  const migrate = projectSpec("migrate", { isJob: true, image: "app:bad" });
  await cluster.up({}, { Services: [migrate, web(2, { after: "migrate:completed" })] });
  t.strictSame(outcome(), STAYS);
});
