import t from "tap";
import { addNetworkCommands } from "../../../cli/commands/network.ts";
import { RngIdSource } from "../../../src/base/ids.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { LEASES_PER_NODE_MAX, Leases } from "../../../src/dispatcher/leases.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { never, refusal } from "../../support/control-calls.ts";
import { controlRig } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNetwork, aNode, aStatus, aTask } from "../../support/rows.ts";

t.test("one node cannot lease the addresses of all networks", async t => {
  const store = new MemoryStore();
  const network = aNetwork({ id: "net1" });
  const spec = { ...network.spec, Attachable: true };
  store.put({ op: "create", table: "networks", row: { ...network, spec } });
  const ids = new RngIdSource(new SeededRng(1));
  const leases = new Leases({ store, clock: store.clock, ids });
  const stop = new AbortController();
  const take = (nodeId: string, family: "ipv4" | "ipv6"): Promise<string> =>
    leases.take(nodeId, "net1", { family }, AbortSignal.any([stop.signal])).then(
      () => "leased",
      (error: Error) => error.message,
    );
  const tries = Array.from({ length: LEASES_PER_NODE_MAX + 2 }, () => take("n1", "ipv4"));
  const text = /^this node has 256 ipv4 addresses for standalone containers, which is the limit/;
  t.match(await Promise.race(tries), text);
  const count = (nodeId: string): number => store.view.tasksOfNode(nodeId).length;
  t.equal(count("n1"), LEASES_PER_NODE_MAX);
  const others = [take("n1", "ipv6"), take("n2", "ipv4")];
  await new Promise(resolve => setImmediate(resolve));
  t.strictSame(
    [count("n1"), count("n2")],
    [LEASES_PER_NODE_MAX + 1, 1],
    "each node has its own limit of leases",
  );
  stop.abort();
  await Promise.all([...tries, ...others]);
  t.strictSame(
    [count("n1"), count("n2")],
    [0, 0],
    "the leases of a request that was given up are removed",
  );
});

t.test("leases are listed, and can be released", async t => {
  const rig = controlRig();
  const networks = [{ networkId: "net1", addresses: ["10.0.1.9/24"], aliases: [] }];
  const status = aStatus("running");
  rig.store.put(
    { op: "create", table: "networks", row: aNetwork({ id: "net1" }) },
    { op: "create", table: "nodes", row: aNode({ id: "w1" }) },
    { op: "create", table: "tasks", row: aTask({ id: "lease1", nodeId: "w1", status, networks }) },
    { op: "create", table: "tasks", row: aTask({ id: "t1", serviceId: "s1", serviceName: "web" }) },
  );
  const leases = await rig.client.call("lease.list", {}, never);
  t.match(leases, exactly([{ id: "lease1", nodeId: "w1", address: "10.0.1.9/24" }]));
  t.match(await refusal(rig, "lease.release", { ref: "t1" }), /t1 is a task of service web/);

  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/leases": leases,
    "DELETE /swarmd/v1/leases/lease1": {},
  });
  const run = (...words: string[]) => runProgram(daemon.socket, words, addNetworkCommands);
  const { out } = await run("network", "leases");
  t.match(
    out,
    /^LEASE +NETWORK +ADDRESS +NODE +CREATED\nlease1 +\S+ +10\.0\.1\.9\/24 +\S+ +.*ago\n$/,
  );
  t.match(await run("network", "release", "lease1"), { out: "lease1\n", error: null });

  t.equal(await refusal(rig, "lease.release", { ref: "lease1" }), "done");
  t.strictSame(await rig.client.call("lease.list", {}, never), []);
});
