import t from "tap";
import { NetworkTables } from "../../../src/dispatcher/core/network-tables.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { containerConfig } from "../../../src/worker/core/container-config.ts";
import { exactly } from "../../support/exactly.ts";
import { aNetwork, aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { aWorld, settle } from "../../support/scheduler-world.ts";

t.test("a container and the DNS have the same host name after the node got another", async t => {
  const world = aWorld();
  const { store } = world;
  const node = aNode({ id: "n1" });
  const rename = (hostname: string): void => {
    if (node.description === null) throw new Error("a node has a description");
    const fields = { description: { ...node.description, hostname } };
    store.put({ op: "patch", table: "nodes", id: "n1", fields });
  };
  const ContainerSpec = { Image: "i", Hostname: "db-{{.Node.Hostname}}-{{.Task.Slot}}" };
  const spec = { Name: "db", TaskTemplate: { ContainerSpec, Networks: [{ Target: "net1" }] } };
  const networks = [{ networkId: "net1", addresses: ["10.0.1.5/24"], aliases: [] }];
  const row = aTask({ id: "t1", serviceId: "db", slot: 1, status: aStatus("pending") });
  store.put(
    { op: "create", table: "networks", row: aNetwork({ id: "net1" }) },
    { op: "create", table: "nodes", row: node },
    ...createService(aService({ id: "db", spec })),
    { op: "create", table: "tasks", row: { ...row, nodeId: "", networks } },
  );
  rename("old");
  settle(world);
  rename("new");

  const task = store.view.table("tasks").get("t1");
  const stored = task && specOfTask(store.view, task)?.spec;
  if (task === undefined || stored === undefined) throw new Error("the task has a spec");
  const hostFacts = { clusterId: "c", os: "linux", architecture: "x86_64" };
  const work = {
    assigned: { task, spec: stored },
    node: { nodeId: "n1", hostname: "new", ...hostFacts },
    files: [],
    registryAuth: "",
  };
  t.equal(containerConfig(work, []).Hostname, "db-old-1");
  const tables = new NetworkTables();
  tables.reset(store.view);
  t.match(
    tables.everythingOf("net1").filter(({ kind }) => kind === "endpoint"),
    exactly([{ item: { hostname: "db-old-1" } }]),
  );
});
