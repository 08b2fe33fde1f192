import t from "tap";
import { roleOf, type ServiceRole } from "../../../src/model/service/role.ts";
import { ProjectCluster, type ServiceForm } from "../../support/project-cluster.ts";

const SERVICES: Readonly<Record<string, readonly [ServiceRole, ServiceForm]>> = {
  queue: ["server", {}],
  consumer: ["worker", { after: "queue,migrate:completed" }],
  migrate: ["step", { isJob: true }],
  exited: ["step", { image: "step:1", restart: "none" }],
  running: ["worker", { restart: "none" }],
  repeated: ["worker", { image: "step:1", restartDelayS: 60 }],
  report: ["scheduled job", { isJob: true, labels: { "swarmd.cron": "@yearly" } }],
};

t.test("a service has the role that it declares, or else the one that it shows", async t => {
  const cluster = new ProjectCluster();
  const entries = Object.entries(SERVICES);
  await cluster.up(Object.fromEntries(entries.map(([name, [, form]]) => [name, form])));
  const { view } = cluster.pass(10).store;
  for (const [name, [role]] of entries) {
    const service = view.serviceByName(`shop_${name}`);
    t.equal(service && roleOf(view, service), role, name);
  }
});
