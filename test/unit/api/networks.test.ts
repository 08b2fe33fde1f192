import type { IncomingMessage, ServerResponse } from "node:http";
import t from "tap";
import { noLeader } from "../../../src/control/core/errors.ts";
import { exactly } from "../../support/exactly.ts";
import { managerRig, message, SPEC } from "../../support/manager-rig.ts";
import { aNode, aStatus, aTask } from "../../support/rows.ts";

t.test("the Engine's copy of a cluster network is shown as that network", async t => {
  const { ask, engine, lifecycle } = await managerRig(t, { hasIngress: false });
  const json = { Name: "back", Driver: "overlay", Attachable: true };
  const { Id } = (await ask("POST", "/networks/create", { json })).body as { Id: string };
  const engineId = "e".repeat(64);
  const local = {
    Name: `back-${Id.slice(0, 12)}`,
    Id: engineId,
    Scope: "local",
    Driver: "swarmd",
    IPAM: { Driver: "swarmd", Options: { id: Id }, Config: [{ Subnet: "10.0.1.0/24" }] },
    Containers: { c1: { Name: "one" } },
    Options: { id: Id },
    Labels: { "swarmd.network.id": Id, "swarmd.network.attachable": "true" },
  };
  engine.json("GET /networks", [{ Name: "bridge", Id: "b".repeat(64) }, local]);
  engine.json(`GET /networks/${engineId}`, local);
  engine.json(`GET /networks/${Id}`, { message: `network ${Id} not found` }, 404);
  const shown = { Name: "back", Id, Scope: "swarm", Driver: "overlay", Attachable: true };
  const list = async (filters = "{}") =>
    (await ask("GET", `/networks?filters=${encodeURIComponent(filters)}`)).body as object[];

  t.match(
    await list(),
    exactly([shown, { Name: "bridge" }]),
    "a network of the cluster and its copy in the Engine are one line",
  );
  t.match((await ask("GET", "/networks/back")).body, { ...shown, Containers: local.Containers });

  engine.json("GET /containers/c1/json", { Networks: { back: { NetworkID: engineId } } });
  t.match((await ask("GET", "/containers/c1/json")).body, {
    Networks: { back: { NetworkID: Id } },
  });
  const asked: string[] = [];
  const note = (request: IncomingMessage, response: ServerResponse): void => {
    asked.push(decodeURIComponent(request.url ?? ""));
    response.writeHead(200, { "Content-Type": "application/json" }).end("[]");
  };
  engine.on("GET /containers/json", note);
  engine.on(`POST /networks/${engineId}/disconnect`, note);
  await ask("GET", `/containers/json?filters=${encodeURIComponent(`{"network":["${Id}"]}`)}`);
  const both = `{"network":{"${Id}":true},"label":{"a":true}}`;
  await ask("GET", `/containers/json?filters=${encodeURIComponent(both)}`);
  await ask("POST", `/networks/${Id}/disconnect`, { json: { Container: "c1" } });
  t.match(
    asked,
    exactly([
      `/containers/json?filters={"network":["${engineId}"]}`,
      `/containers/json?filters={"network":{"${engineId}":true},"label":{"a":true}}`,
      `/networks/${engineId}/disconnect`,
    ]),
  );
  const nextId = "f".repeat(64);
  engine.json("GET /networks", [{ ...local, Id: nextId }]);
  engine.on(`POST /networks/${nextId}/disconnect`, note);
  await ask("POST", `/networks/${Id}/disconnect`, { json: { Container: "c1" } });
  await ask("POST", `/networks/${Id.slice(0, 12)}/disconnect`, { json: { Container: "c1" } });
  const next = `/networks/${nextId}/disconnect`;
  t.strictSame(asked.splice(3), [next, next], "requests use the id of the Engine's new copy");
  engine.json("GET /networks", [{ Name: "bridge", Id: "b".repeat(64) }, local]);
  const event = { Type: "network", Action: "connect", Actor: { ID: engineId } };
  engine.json("GET /events", event);
  t.match((await ask("GET", "/events?until=1")).body, { Actor: { ID: Id } });

  lifecycle.become("worker");
  t.match(
    (await ask("GET", "/events?until=1")).body,
    { Actor: { ID: Id } },
    "a worker shows the cluster's id, too",
  );
  engine.on("GET /events", (request, response) => {
    note(request, response);
  });
  await ask("GET", `/events?until=1&filters=${encodeURIComponent(`{"network":["${Id}"]}`)}`);
  t.match(asked.pop(), `{"network":["${Id}","${engineId}"]}`, "the filter contains both ids");
  const short = Id.slice(0, 12);
  await ask("GET", `/events?until=1&filters=${encodeURIComponent(`{"network":["${short}"]}`)}`);
  t.match(asked.pop(), `{"network":["${short}","${engineId}"]}`);
  const own = { "swarmd.cluster.id": "x", name: "web.1.t" };
  const started = { Type: "container", Action: "start", Actor: { ID: "c1", Attributes: own } };
  engine.json("GET /events", started);
  const filters = encodeURIComponent('{"type":["container"]}');
  t.strictSame((await ask("GET", `/events?until=1&filters=${filters}`)).body, {
    ...started,
    Actor: { ID: "c1", Attributes: { name: "web.1.t" } },
  });
  t.match(
    await list(),
    exactly([{ Name: "bridge" }, shown]),
    "a worker lists the networks that it knows",
  );
  t.match(await list('{"driver":["overlay"]}'), exactly([shown]));
  t.strictSame(await list('{"scope":["global"]}'), []);
  t.match((await ask("GET", `/networks/${Id}`)).body, { ...shown, Labels: {}, Options: {} });
});

t.test("a container starts again although its network has left the Engine", async t => {
  const { ask, engine, lifecycle } = await managerRig(t);
  const json = { Name: "back", Driver: "overlay", Attachable: true };
  const { Id } = (await ask("POST", "/networks/create", { json })).body as { Id: string };
  const notFound = "network back not found";
  // Engine 20.10, and 28.
  for (const message of [notFound, `failed to set up container networking: ${notFound}`]) {
    const answers = [404, 204];
    engine.on("POST /containers/c1/start", (_request, response) => {
      response.writeHead(answers.shift() ?? 500, { "Content-Type": "application/json" });
      response.end(answers.length > 0 ? JSON.stringify({ message }) : "");
    });
    lifecycle.asked.length = 0;
    t.equal((await ask("POST", "/containers/c1/start")).status, 204, message);
    t.strictSame(lifecycle.asked, [["attach", Id]]);
  }
});

t.test("a removed network is not shown while the Engine still has it", async t => {
  const { ask, engine } = await managerRig(t, { hasIngress: false });
  const removed = { Name: "gone", Id: "e".repeat(64), Labels: { "swarmd.network.id": "gone-id" } };
  engine.json("GET /networks", [removed]);
  engine.json("GET /networks/gone", removed);
  t.strictSame((await ask("GET", "/networks")).body, []);
  const { status, body } = await ask("GET", "/networks/gone");
  t.strictSame([status, body], [404, { message: "network gone not found" }]);
});

t.test("invalid cluster networks are refused, and filters hide the Engine's copy", async t => {
  const { ask, engine } = await managerRig(t);
  const make = async (json: object) => {
    const { status, body } = await ask("POST", "/networks/create", { json });
    return `${status} ${(body as { message?: string }).message ?? "made"}`;
  };
  t.equal(
    await make({ Name: "a", Scope: "swarm" }),
    "400 rpc error: code = InvalidArgument desc = driver name: if driver is specified name is required",
  );
  t.equal(
    await make({ Name: "a", Driver: "overlay", Scope: "local" }),
    "403 cannot downgrade network scope for overlay networks",
  );
  t.equal(await make({ Name: "a", Driver: "overlay" }), "201 made");
  t.match((await ask("GET", "/networks/a?verbose=x")).body, {
    message: 'invalid value for verbose: x: strconv.ParseBool: parsing "x": invalid syntax',
  });
  t.equal((await ask("GET", "/networks/a?scope=global")).status, 404);
  const { Id } = (await ask("GET", "/networks/a")).body as { Id: string };
  const twin = {
    Name: "a",
    Id: "e".repeat(64),
    Driver: "swarmd",
    Labels: { "swarmd.network.id": Id },
  };
  engine.json("GET /networks", [twin]);
  const filters = encodeURIComponent('{"scope":["local"]}');
  t.strictSame(
    (await ask("GET", `/networks?filters=${filters}`)).body,
    [],
    "the Engine's copy of a cluster network is not listed as a network of its own",
  );
});

t.test("a network lists its containers on all nodes", async t => {
  const { ask, store, engine } = await managerRig(t);
  const { Id } = (
    await ask("POST", "/networks/create", { json: { Name: "back", Driver: "overlay" } })
  ).body as { Id: string };
  const created = await ask("POST", "/services/create", { json: SPEC });
  const serviceId = (created.body as { ID: string }).ID;
  const virtualIps = [{ networkId: Id, addr: "10.0.1.2/24" }];
  const endpoint = { spec: {}, ports: [{ TargetPort: 80, PublishedPort: 8080 }], virtualIps };
  store.put({ op: "patch", table: "services", id: serviceId, fields: { endpoint } });
  const networks = [{ networkId: Id, addresses: ["10.0.1.3/24"], aliases: [] }];
  const status = aStatus("running");
  const session = { state: "ready", message: "", addr: "10.0.0.9:2377" } as const;
  const far = aNode({ id: "far0123456789abcdef", status: session });
  store.put({ op: "create", table: "nodes", row: far });
  const at = { nodeId: far.id, networks, status };
  const row = aTask({ id: "t1", serviceId, serviceName: "web", slot: 1, ...at });
  store.put({ op: "create", table: "tasks", row });
  const lease = [{ networkId: Id, addresses: ["10.0.1.4/24"], aliases: [] }];
  const container = aTask({ ...at, id: "t2", serviceId: "", networks: lease });
  store.put({ op: "create", table: "tasks", row: container });
  const plain = (await ask("GET", "/networks/back")).body as object;
  t.notOk("Services" in plain);
  t.match((await ask("GET", "/networks/back?verbose=true")).body, {
    Services: {
      web: {
        VIP: "10.0.1.2",
        Ports: exactly(["Target: 80, Publish: 8080"]),
        Tasks: exactly([
          { Name: "web.1.t1", EndpointIP: "10.0.1.3", Info: { "Host IP": "10.0.0.9" } },
        ]),
      },
      "": {
        VIP: "<nil>",
        Ports: exactly([]),
        Tasks: exactly([{ Name: "t2", EndpointIP: "10.0.1.4" }]),
      },
    },
  });
  t.match(plain, { Labels: null });
  t.notOk("Peers" in plain, "the network has no Peers, because this node is not on it");

  const twin = {
    Id: "e".repeat(64),
    Name: "back",
    Containers: { c1: { Name: "one", EndpointID: "e1", IPv4Address: "10.0.1.4/24" } },
    Labels: { "swarmd.network.id": Id },
  };
  engine.json("GET /networks", [twin]);
  engine.json(`GET /networks/${twin.Id}`, twin);
  t.match((await ask("GET", "/networks/back?verbose=true")).body, {
    Labels: {},
    Peers: exactly([{ Name: "far012345678", IP: "10.0.0.9" }]),
    Services: {
      web: { Tasks: exactly([{ Name: "web.1.t1", EndpointID: "" }]) },
      "": { Tasks: exactly([{ Name: "one", EndpointID: "e1" }]) },
    },
  });
});

t.test("a task shows its networks as Docker's types have them", async t => {
  const { ask, store } = await managerRig(t);
  const pool = { Subnet: "10.9.0.0/24", IPRange: "10.9.0.128/25", Gateway: "10.9.0.1" };
  const json = {
    Name: "back",
    Driver: "overlay",
    EnableIPv6: true,
    IPAM: { Config: [pool, { Subnet: "fd00:9::/64" }] },
  };
  const { Id } = (await ask("POST", "/networks/create", { json })).body as { Id: string };
  const { body } = await ask("POST", "/services/create", { json: SPEC });
  const serviceId = (body as { ID: string }).ID;
  const networks = [{ networkId: Id, addresses: ["10.9.0.129/24"], aliases: ["other"] }];
  const row = aTask({ id: "t1", serviceId, networks, status: aStatus("running") });
  store.put({ op: "create", table: "tasks", row });
  const task = (await ask("GET", "/tasks/t1")).body as {
    NetworksAttachments: readonly { readonly Network: { readonly Spec: object } }[];
  };
  const [attachment] = task.NetworksAttachments;
  t.strictSame(Object.keys(attachment ?? {}).sort(), ["Addresses", "Network"]);
  const range = { Subnet: pool.Subnet, Range: pool.IPRange, Gateway: pool.Gateway };
  t.match(attachment?.Network, {
    Spec: {
      IPv6Enabled: true,
      DriverConfiguration: { Name: "overlay" },
      IPAMOptions: {
        Driver: { Name: "default" },
        Configs: exactly([range, { Subnet: "fd00:9::/64" }]),
      },
    },
    IPAMOptions: { Configs: exactly([range, { Subnet: "fd00:9::/64" }]) },
  });
});

t.test("clients that know networks without IPv4 see that the cluster's have it", async t => {
  const { ask, engine } = await managerRig(t, { hasIngress: false });
  engine.on("GET /_ping", (_request, response) => {
    response.writeHead(200, { "Api-Version": "1.47" }).end("OK");
  });
  engine.json("GET /networks", []);
  await ask("POST", "/networks/create", { json: { Name: "back", Driver: "overlay" } });
  const network = { Name: "back", EnableIPv4: true, EnableIPv6: false };
  t.match((await ask("GET", "/networks")).body, exactly([network]));
  t.match((await ask("GET", "/networks/back")).body, network);
  t.match((await ask("GET", "/networks/host?scope=swarm")).body, { EnableIPv4: true });
  t.notOk("EnableIPv4" in ((await ask("GET", "/v1.46/networks/back")).body as object));
});

t.test("a network of the Engine itself keeps its id for clients", async t => {
  const { ask } = await managerRig(t);
  const host = (await ask("GET", "/networks/host?scope=swarm")).body as { Id: string };
  t.match(host, { Name: "host", Id: /^[0-9a-z]{25}$/, Scope: "swarm" });
  t.match((await ask("GET", `/networks/${host.Id}`)).body, { Name: "host" });
  const TaskTemplate = { ContainerSpec: { Image: "app:1" }, Networks: [{ Target: host.Id }] };
  await ask("POST", "/services/create", { json: { Name: "on-host", TaskTemplate } });
  const { body } = await ask("GET", "/services/on-host");
  t.match(body, { Spec: { TaskTemplate: { Networks: exactly([{ Target: host.Id }]) } } });
});

t.test("a missing container is reported before a fault of the network", async t => {
  const { ask, engine } = await managerRig(t);
  await ask("POST", "/networks/create", { json: { Name: "closed", Driver: "overlay" } });
  const message = "No such container: nosuch";
  engine.json("GET /containers/nosuch/json", { message }, 404);
  const answer = await ask("POST", "/networks/closed/connect", { json: { Container: "nosuch" } });
  t.match(answer, { status: 404, body: { message } });
});

t.test("a name in a filter can have anchors, as for the Engine", async t => {
  const { ask } = await managerRig(t);
  for (const Name of ["back", "backup", "my-back"]) {
    await ask("POST", "/networks/create", { json: { Name, Driver: "overlay" } });
  }
  const names = async (name: string): Promise<readonly string[]> => {
    const filters = encodeURIComponent(JSON.stringify({ name: [name] }));
    const { body } = await ask("GET", `/networks?filters=${filters}`);
    return (body as { Name: string; Scope: string }[])
      .filter(({ Scope }) => Scope === "swarm")
      .map(({ Name }) => Name)
      .sort();
  };
  t.strictSame(await names("back"), ["back", "backup", "my-back"]);
  t.strictSame(await names("^back"), ["back", "backup"]);
  t.strictSame(await names("back$"), ["back", "my-back"]);
  t.strictSame(await names("^back$"), ["back"]);
});

t.test("network prune keeps networks that only hold a configuration", async t => {
  const { ask, engine } = await managerRig(t);
  engine.json("GET /networks", [
    { Name: "template", Id: "1", ConfigOnly: true },
    { Name: "unused", Id: "2", ConfigOnly: false },
  ]);
  for (const id of [1, 2]) {
    engine.on(`DELETE /networks/${id}`, (_request, response) => {
      response.writeHead(204).end();
    });
  }
  t.strictSame((await ask("POST", "/networks/prune")).body, { NetworksDeleted: ["unused"] });
});

t.test("a prune with filters keeps the gateway bridge and copies of shared networks", async t => {
  const { ask, engine } = await managerRig(t);
  const Created = "2020-01-01T00:00:00.123456789Z";
  const networks = [
    { Name: "docker_gwbridge", Id: "1", Created },
    { Name: "copy", Id: "2", Created, Labels: { "swarmd.network.id": "n" } },
    { Name: "old", Id: "3", Created, Labels: null },
    { Name: "new", Id: "4", Created: "2999-01-01T00:00:00Z" },
    { Name: "labelled", Id: "5", Created, Labels: { keep: "yes" } },
  ];
  engine.json("GET /networks", networks);
  engine.json("POST /networks/prune", { NetworksDeleted: networks.map(({ Name }) => Name) });
  for (const { Id } of networks) engine.json(`DELETE /networks/${Id}`, {}, 204);
  const pruned = async (filters: object): Promise<unknown> => {
    const query = encodeURIComponent(JSON.stringify(filters));
    return (await ask("POST", `/networks/prune?filters=${query}`)).body;
  };
  t.strictSame(await pruned({ "label!": ["keep"] }), { NetworksDeleted: ["old", "new"] });
  for (const until of ["1h30m", "1600000000", "2020-06-01", "2020-06-01T10:00:00+02:00"]) {
    t.strictSame(await pruned({ until: [until] }), { NetworksDeleted: ["old", "labelled"] }, until);
  }
  t.strictSame(await pruned({ until: ["2019-06-01"] }), { NetworksDeleted: null });
});

t.test("networks of the Engine can be used while the cluster has no leader", async t => {
  const { ask, engine, lifecycle } = await managerRig(t);
  const call = (): Promise<never> => Promise.reject(noLeader());
  Object.assign(lifecycle, { control: () => ({ call }) });
  const own = { Name: "own", Id: "a".repeat(64), Scope: "local" };
  engine.json("GET /networks", [own]);
  engine.json("GET /networks/own", own);
  engine.json(`DELETE /networks/${own.Id}`, {}, 204);
  engine.json("DELETE /networks/own", {}, 204);
  engine.json("POST /networks/create", { Id: own.Id }, 201);
  t.match((await ask("GET", "/networks")).body, exactly([own]));
  t.match((await ask("GET", "/networks/own")).body, own);
  t.equal((await ask("POST", "/networks/create", { json: { Name: "own" } })).status, 201);
  t.equal((await ask("DELETE", "/networks/own")).status, 204);
  t.strictSame((await ask("POST", "/networks/prune")).body, { NetworksDeleted: ["own"] });
  // These may be networks of the cluster.
  for (const method of ["GET", "DELETE"]) {
    t.match(message(await ask(method, "/networks/other")), /^500 .*does not have a leader/);
  }
});
