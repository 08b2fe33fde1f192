import t from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { withImage, withLabel, withReplicas } from "../../../src/model/service/edit-spec.ts";
import type { UpdateStatus } from "../../../src/model/state/rows.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

/** A change that keeps the tasks of a running update also keeps its delay and its rollback. */

const SLOW = { Parallelism: 1, Delay: 45e9, Monitor: 40e9 };

/** The first of two replicas has had the new image for a few seconds. */
async function updating(): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up(
    {},
    { Services: [{ ...withReplicas(projectSpec("web"), 2), RollbackConfig: SLOW }] },
  );
  await cluster.pass(10).update("web", spec => ({
    ...withImage(spec, "app:2"),
    UpdateConfig: { ...SLOW, FailureAction: "rollback" },
  }));
  return cluster.pass(10);
}

function recordOf({ store }: ProjectCluster): UpdateStatus | null | undefined {
  return store.view.serviceByName("shop_web")?.updateStatus;
}

for (const [change, edit] of Object.entries<(spec: NamedSpec) => NamedSpec>({
  scaling: spec => withReplicas(spec, 3),
  "a new label": spec => withLabel(spec, "team", "a"),
  "a repetition": spec => spec,
})) {
  t.test(`after ${change}, a good update keeps its delay, and completes`, async t => {
    const cluster = await updating();
    const startedAtMs = recordOf(cluster)?.startedAtMs;
    await cluster.update("web", edit);
    t.ok(cluster.pass(30).runs().includes("web app:1"));
    t.hasStrict(recordOf(cluster.pass(60)), { state: "completed", startedAtMs });
  });

  t.test(`after ${change}, a late crash is rolled back, and the rollback stays known`, async t => {
    const cluster = await updating();
    await cluster.pass(50).update("web", edit);
    cluster.crashing.add("app:2");
    t.equal(recordOf(cluster.pass(5))?.state, "rollback_started");
    await cluster.update("web", edit);
    t.equal(recordOf(cluster.pass(120))?.state, "rollback_completed");
    t.strictSame([...new Set(cluster.runs())], ["web app:1"]);
  });
}
