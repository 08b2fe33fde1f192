import t from "tap";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { stopped } from "../../../src/model/service/stopped-spec.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { exactly } from "../../support/exactly.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

/** A service with an anonymous volume, whose name depends on the number of replicas. */
const ONE = { replicas: 1, volume: "shop_own-1" };
const TWO = { replicas: 2, volume: "shop_own-{{.Task.Slot}}" };

async function deployed(web: typeof ONE): Promise<ProjectCluster> {
  const cluster = new ProjectCluster();
  await cluster.up({ web });
  return cluster.pass(15);
}

function running(cluster: ProjectCluster): readonly Task[] {
  const id = cluster.pass(30).store.view.serviceByName("shop_web")?.id ?? "";
  return cluster.running(id).sort((a, b) => a.slot - b.slot);
}

t.test("the first replica keeps running when its volume becomes one of several", async t => {
  const cluster = await deployed(ONE);
  const first = { id: running(cluster)[0]?.id };
  await cluster.up({ web: TWO });
  t.match(running(cluster), exactly([first, { slot: 2 }]));
  await cluster.up({ web: ONE });
  t.match(running(cluster), exactly([first]));
  await cluster.up({ web: TWO });
  await cluster.pass(30).rollBack();
  t.match(running(cluster), exactly([first]));
  t.notMatch((await cluster.history()).join(), /deploying|failed/);
});

t.test("a stopped first replica keeps its container", async t => {
  const cluster = await deployed(ONE);
  const creatorId = running(cluster)[0]?.id;
  await cluster.update("web", stopped);
  await cluster.pass(15).up({ web: TWO });
  t.match(running(cluster), exactly([{ adopts: { creatorId } }, { slot: 2 }]));
});

t.test("a replica in another slot is replaced, because it gets another volume", async t => {
  const cluster = await deployed({ ...ONE, replicas: 2 });
  const [first, second] = running(cluster);
  await cluster.up({ web: TWO });
  const [kept, replaced] = running(cluster);
  t.equal(kept?.id, first?.id);
  t.match(replaced, { slot: 2, specVersion: 2 });
  t.not(replaced?.id, second?.id);
  t.equal(replaced?.adopts, undefined);
  t.match(await cluster.history(), exactly([/deployed/, /deployed/]));
});

t.test("another name for the volume of the first replica is stored", async t => {
  t.notOk(sameService(projectSpec("web", ONE), projectSpec("web", { ...TWO, replicas: 1 })));
});
