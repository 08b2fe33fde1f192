import t from "tap";
import { withNetworks } from "../../../src/model/service/edit-spec.ts";
import { STACK_LABEL } from "../../../src/model/state/stack-names.ts";
import { awaitsContainer } from "../../../src/scheduler/core/adoption.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

t.test("a task is not scheduled before it has the addresses of its container", async t => {
  const cluster = new ProjectCluster();
  const { view } = cluster.store;
  const Networks = [{ Name: "shop_net", Driver: "overlay", Labels: { [STACK_LABEL]: "shop" } }];
  const web = withNetworks({ ...projectSpec("web"), Name: "shop_web" }, [{ Target: "shop_net" }]);
  await cluster.up({}, { Services: [web], Networks });
  cluster.pass(15).busy.add("app:1");
  cluster.restart("web");
  const tasks = () => cluster.store.view.tasksOfService(view.serviceByName("shop_web")?.id ?? "");
  const inState = (wanted: string) => tasks().find(({ status }) => status.state === wanted);
  cluster.pass(2);
  const [old, next] = [inState("running"), inState("pending")];
  if (old === undefined || next === undefined) throw new Error("the restart has not begun");
  t.strictNotSame(next.networks, old.networks);

  // On a busy leader, this can be committed between the turns of the allocator and the scheduler.
  cluster.store.put({ op: "taskStatus", id: old.id, status: { ...old.status, state: "shutdown" } });
  t.equal(awaitsContainer(view, next), true);
  cluster.settle();
  const assigned = view.table("tasks").get(next.id);
  t.strictSame([assigned?.networks, assigned?.adopts?.creatorId], [old.networks, old.id]);
});
