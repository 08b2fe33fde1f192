import t, { type Test } from "tap";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { EngineNetworks } from "../../../src/worker/docker/engine-networks.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const NETWORK = {
  id: "new",
  name: "back",
  vni: 4_100,
  dataPathPort: 4_789,
  subnets: [],
  encrypted: false,
  internal: false,
  ingress: false,
  attachable: true,
};

async function rig(t: Test) {
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const clock = new VirtualClock();
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock });
  return { fake, networks: new EngineNetworks({ clusterId: "c" }, { engine }) };
}

t.test("a network gets its name, also if a removed one still has it on the Engine", async t => {
  const { fake, networks } = await rig(t);
  let names = ["back"];
  fake.json("GET /networks", [{ Id: "e1", Name: "back", Labels: { "swarmd.network.id": "old" } }]);
  fake.on("DELETE /networks/e1", (_request, response) => {
    names = [];
    response.writeHead(204).end();
  });
  fake.on("POST /networks/create", (request, response) => {
    let text = "";
    request.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    request.on("end", () => {
      const { Name } = JSON.parse(text) as { readonly Name: string };
      const isTaken = names.includes(Name);
      response.writeHead(isTaken ? 409 : 201, { "Content-Type": "application/json" });
      response.end(JSON.stringify(isTaken ? { message: "exists" } : { Id: `made ${Name}` }));
    });
  });
  t.equal(await networks.ensure(NETWORK, new AbortController().signal), "made back");
});

t.test("a caller that gives up does not disturb others that need the network", async t => {
  const { fake, networks } = await rig(t);
  const asked = Promise.withResolvers<void>();
  const answer = Promise.withResolvers<void>();
  fake.on("GET /networks", async (_request, response) => {
    asked.resolve();
    await answer.promise;
    const Labels = { "swarmd.network.id": "new" };
    response.writeHead(200, { "Content-Type": "application/json" });
    response.end(JSON.stringify([{ Id: "e1", Name: "back", Labels }]));
  });
  const caller = new AbortController();
  const first = networks.ensure(NETWORK, caller.signal);
  const second = networks.ensure(NETWORK, new AbortController().signal);
  await asked.promise;
  caller.abort(new Error("enough"));
  await t.rejects(first, { message: "enough" });
  answer.resolve();
  t.equal(await second, "e1");
});

t.test("a network remains for a plain container that may start again", async t => {
  const { fake, networks } = await rig(t);
  const asked: (string | undefined)[] = [];
  fake.on("DELETE /networks/e1", (_request, response) => void response.writeHead(204).end());
  const removedWith = async (...labels: object[]): Promise<boolean> => {
    fake.requests.length = 0;
    fake.on("GET /containers/json", (request, response) => {
      asked.push(decodeURIComponent(request.url ?? "").split("?")[1]);
      response.writeHead(200, { "Content-Type": "application/json" });
      response.end(JSON.stringify(labels.map(Labels => ({ Labels }))));
    });
    const isGone = await networks.removeUnused("e1", new AbortController().signal);
    t.equal(fake.requests.includes("DELETE /networks/e1"), isGone);
    return isGone;
  };
  const ofTask = { "com.docker.swarm.task.id": "t1" };
  t.equal(await removedWith(ofTask, {}), false);
  t.equal(
    await removedWith(ofTask),
    true,
    "the network of a task's container is removed: the next container gets it again",
  );
  t.equal(await removedWith(), true);
  fake.json("DELETE /networks/e1", { message: "network e1 not found" }, 404);
  t.equal(await removedWith(), true, "a network that the Engine has lost counts as removed");
  fake.json("DELETE /networks/e1", { message: "network e1 has active endpoints" }, 403);
  t.equal(await networks.removeUnused("e1", new AbortController().signal), false);
  t.equal(
    asked[0],
    'all=true&filters={"network":["e1"]}',
    "containers that have stopped still use the network",
  );
});

t.test("the Engine describes the cluster's networks with their running containers", async t => {
  const { fake, networks } = await rig(t);
  const Labels = { "swarmd.network.id": "net1" };
  fake.json("GET /networks", [{ Id: "e1", Name: "back", Internal: true, Labels }]);
  const end = { EndpointID: "end1", MacAddress: "02:42:0a:00:01:05", IPv4Address: "10.0.1.5/24" };
  const Containers = { c1: { ...end, IPv6Address: "" }, c2: { ...end, IPv6Address: "" } };
  fake.json("GET /networks/e1", { Id: "e1", Containers });
  fake.json("GET /containers/c1/json", { NetworkSettings: { SandboxKey: "/run/netns/a" } });
  fake.json("GET /containers/c2/json", { message: "it has ended" }, 404);
  const endpoint = { id: "end1", addr: "10.0.1.5", mac: end.MacAddress, sandbox: "/run/netns/a" };
  t.strictSame(await networks.records(new AbortController().signal), [
    { id: "e1", networkId: "net1", internal: true, endpoints: [endpoint] },
  ]);
});

t.test("a node that leaves disconnects plain containers from its networks", async t => {
  const { fake, networks } = await rig(t);
  fake.json("GET /networks/e1", { Containers: { c1: {}, c2: {} } });
  fake.json("POST /networks/e1/disconnect", {});
  await networks.clear("e1", new AbortController().signal);
  const changes = fake.requests.filter(request => !request.startsWith("GET"));
  const disconnect = "POST /networks/e1/disconnect";
  t.strictSame(changes, [disconnect, disconnect, "DELETE /networks/e1"]);
});

t.test("an Engine that does not see the host's plugins", async t => {
  const { fake, networks } = await rig(t);
  fake.json("GET /networks", []);
  fake.json("POST /networks/create", { message: 'plugin "swarmd" not found' }, 404);
  const code = "failed_precondition";
  const refusal = { code, message: /runs rootless.* need an Engine that runs as root/ };
  await t.rejects(networks.ensure(NETWORK, new AbortController().signal), refusal);
});

t.test("only containers that the Engine failed to restart are started", async t => {
  const { fake, networks } = await rig(t);
  const containers = {
    failed: ["always", "no plugin"],
    stopped: ["always", ""],
    once: ["no", "no plugin"],
  };
  fake.json(
    "GET /containers/json",
    Object.keys(containers).map(Id => ({ Id })),
  );
  for (const [id, [Name, error]] of Object.entries(containers)) {
    const HostConfig = { RestartPolicy: { Name } };
    fake.json(`GET /containers/${id}/json`, {
      Name: `/${id}`,
      State: { Error: error },
      HostConfig,
    });
    fake.on(`POST /containers/${id}/start`, (_request, response) => response.writeHead(204).end());
  }
  t.strictSame(await networks.startStranded(new AbortController().signal), ["failed"]);
  t.strictSame(
    fake.requests.filter(line => line.startsWith("POST")),
    ["POST /containers/failed/start"],
  );
});
