import t from "tap";
import { serviceProblems } from "../../../src/features/status/core/problems/services.ts";
import type { ServiceReport } from "../../../src/model/answers/service-report.ts";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { withReplicas } from "../../../src/model/service/edit-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { stopped } from "../../../src/model/service/stopped-spec.ts";
import type { Node } from "../../../src/model/state/rows.ts";
import { forgetRuns } from "../../../src/model/volumes/homes.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

/** The conditions that managers report of services, and the problems of global services without a host. */

class Shop extends ProjectCluster {
  async deployGlobal(node: string): Promise<this> {
    await this.up({}, { Services: [{ ...projectSpec("web", { node }), Mode: { Global: {} } }] });
    return this.pass();
  }

  edit(change: (spec: NamedSpec) => NamedSpec): this {
    const service = this.store.view.serviceByName("shop_web");
    if (service === undefined) throw new Error("the service is not deployed");
    this.updateService(service.id, change(service.spec));
    return this.pass();
  }

  patchNode(id: string, fields: Partial<Node>): this {
    this.store.put({ op: "patch", table: "nodes", id, fields });
    return this.pass();
  }

  async report(): Promise<ServiceReport | undefined> {
    return (await this.call("service.reports", { services: "shop_web", stack: "" }))[0];
  }

  taskProblems(): readonly string[] {
    return serviceProblems(this.store.view, this.clock.nowMs())
      .filter(({ kind }) => kind === "tasks")
      .map(({ level, text }) => `${level}: ${text}`);
  }
}

const DRAINED = { spec: { Role: "worker", Availability: "drain" } } as const;
const LOST = ["urgent: shop_web has lost its last host"];

t.test("a global service that has lost its last host is a problem", async t => {
  const drained = (await new Shop().deployGlobal("n1")).patchNode("n1", DRAINED);
  t.match(await drained.report(), { condition: "hosts-away" });
  t.strictSame(drained.taskProblems(), LOST);

  const removed = await new Shop().deployGlobal("n1");
  removed.store.put({ op: "delete", table: "nodes", id: "n1" });
  t.equal(removed.pass().store.view.table("tasks").size, 0, "no task remembers the host");
  t.match(await removed.report(), { condition: "no-host" });
  t.strictSame(removed.taskProblems(), LOST);
});

t.test("a release that takes the last host from a global service is rolled back", async t => {
  const shop = await new Shop().deployGlobal("n1");
  await shop.deployGlobal("typo");
  t.match((await shop.history()).at(-1), /^2 compose up, rolled back/);
  t.strictSame(shop.runs(), ["web app:1"]);
});

t.test("a global service that is stopped, or never had a host, is no problem", async t => {
  const early = await new Shop().deployGlobal("future");
  t.match(await early.report(), { condition: "working", warning: /shop_web runs nowhere/ });
  t.strictSame(early.taskProblems(), ["note: shop_web has no host yet"]);

  const halted = await new Shop().deployGlobal("n1");
  await halted.update("web", stopped);
  halted.pass();
  t.match(await halted.report(), { condition: "working" });
  t.strictSame(halted.taskProblems(), []);
});

t.test("new tasks replace a version, and scaling does not", async t => {
  const shop = new Shop();
  await shop.up({ web: {} });
  t.match(
    await shop
      .pass()
      .edit(spec => withReplicas(spec, 2))
      .report(),
    { replacedVersion: 0 },
  );
  t.match(await shop.restart("web").pass().report(), { replacedVersion: 2 });
});

t.test("the job of compose run is not among the services of its stack", async t => {
  const shop = new Shop();
  await shop.up({ web: {} });
  await shop.pass().up({}, { Services: [asOneOff(projectSpec("web-run-1"), false)] });
  const names = async (services: string, stack: string): Promise<string[]> =>
    (await shop.call("service.reports", { services, stack })).map(({ name }) => name);
  t.strictSame(await names("", "shop"), ["shop_web"]);
  t.strictSame(await names("shop_web-run-1", ""), ["shop_web-run-1"]);
});

t.test("a task that waits for the host of its data says so by a code", async t => {
  const down = { status: { state: "down", message: "", addr: "" } } as const;
  for (const [fields, condition] of [
    [DRAINED, "unplaced"],
    [down, "host-down"],
  ] as const) {
    const shop = new Shop();
    await shop.up({ web: { volume: "shop_data", node: "n1" } });
    t.match(await shop.pass().patchNode("n1", fields).report(), { condition });
    const waiting = shop.store.view
      .table("tasks")
      .unordered()
      .find(one => one.status.state === "pending");
    t.equal(waiting?.obstacle, "home");
  }
});

t.test("crashes on a copy that the service has left are not a loop", async t => {
  const shop = new Shop();
  await shop.up({ web: { volume: "shop_data", node: "n1" } });
  shop.pass().crashing.add("app:1");
  t.match(await shop.pass(60).report(), { condition: "crash-loop" });
  for (const change of forgetRuns(shop.store.view, "n1", ["shop_data"])) shop.store.put(change);
  t.equal((await shop.report())?.loopedAtMs, undefined);
  t.match(await shop.pass(300).report(), { condition: "crash-loop" }, "but later crashes are");
});

t.test("a container that lacks assets gives a warning", async t => {
  const shop = new Shop();
  await shop.up({ web: { replicas: 2, labels: { "swarmd.assets": "/typo" } } });
  t.equal((await shop.pass().report())?.warning, undefined);
  const err = "/typo gets no earlier assets: the image has no such directory";
  for (const { id, status } of shop.store.view.table("tasks").unordered())
    shop.store.put({ op: "patch", table: "tasks", id, fields: { status: { ...status, err } } });
  t.hasStrict(await shop.report(), { condition: "working", warning: `shop_web: ${err}` });
});
