import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { nameLeases } from "../../../src/dispatcher/lease-names.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNetwork, aNode, aStatus, aTask } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

t.test("a lease gets the names of its container", async t => {
  const clock = new VirtualClock();
  const store = new MemoryStore(clock);
  let [containers, questions]: [object[], number] = [[], 0];
  const ask = async () => {
    questions += 1;
    return { containers };
  };
  const stop = new AbortController();
  const running = nameLeases({ store, clock, logger: silentLogger, carrier: { ask } }, stop.signal);
  const networks = [{ networkId: "net", addresses: ["10.0.1.5/24"], aliases: [] }];
  const lease = aTask({
    id: "t",
    serviceId: "",
    nodeId: "n",
    status: aStatus("running"),
    networks,
  });
  store.put(
    { op: "create", table: "nodes", row: aNode({ id: "n" }) },
    { op: "create", table: "networks", row: aNetwork({ id: "net" }) },
    { op: "create", table: "tasks", row: lease },
  );
  const namesAfter = async (ms: number) => {
    await elapse(clock, ms);
    return store.view.table("tasks").get("t")?.networks[0]?.aliases;
  };
  t.strictSame(await namesAfter(1_000), [], "its container has not started yet");
  containers = [{ addr: "10.0.1.5", names: ["tool", "helper", "api.example.com"] }];
  t.strictSame(await namesAfter(1_000), ["tool", "helper"], "without names of the internet");
  await elapse(clock, 600_000);
  containers = [{ addr: "10.0.1.5", names: ["renamed"] }];
  t.strictSame(await namesAfter(60_000), ["renamed"]);
  store.put({ op: "delete", table: "tasks", id: "t" });
  const before = questions;
  await elapse(clock, 600_000);
  t.equal(questions, before, "a node without leases is not asked");
  stop.abort();
  await running;
});
