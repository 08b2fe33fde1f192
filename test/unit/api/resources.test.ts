import { once } from "node:events";
import http from "node:http";
import t from "tap";
import { parseJson } from "../../../src/api/http/json-body.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LogSource } from "../../../src/control/ports.ts";
import { nodeRow } from "../../../src/daemon/node/member-rows.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { NO_OFFERS, SELF_ID } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import type { Reply } from "../../support/fake-engine.ts";
import { managerRig, message, SPEC } from "../../support/manager-rig.ts";
import type { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";

t.test("a service can be created, read, updated and removed", async t => {
  const { ask } = await managerRig(t);
  const created = await ask("POST", "/v1.41/services/create", { json: SPEC });
  t.equal(created.status, 201);
  const { ID } = created.body as { ID: string };
  const shown = (await ask("GET", "/services/web")).body as { Version: { Index: number } };
  t.match(shown, {
    ID,
    Spec: {
      Name: "web",
      Labels: {},
      Mode: { Replicated: { Replicas: 1 } },
      TaskTemplate: {
        ContainerSpec: { Image: "app:1", Isolation: "default" },
        ForceUpdate: 0,
        Runtime: "container",
      },
    },
    Endpoint: { Spec: {} },
  });
  t.notOk("PreviousSpec" in shown || "ServiceStatus" in shown);
  const version = shown.Version.Index;
  const labelled = { ...SPEC, Labels: { a: "b" } };
  const updated = await ask("POST", `/services/${ID}/update?version=${version}`, {
    json: labelled,
  });
  t.strictSame([updated.status, updated.body], [200, { Warnings: null }]);
  t.equal(
    message(await ask("POST", `/services/${ID}/update?version=${version}`, { json: SPEC })),
    "500 rpc error: code = Unknown desc = update out of sequence",
  );
  const list = await ask("GET", '/services?status=1&filters={"label":{"a=b":true}}');
  t.match(
    list.body,
    exactly([{ ServiceStatus: { RunningTasks: 0, DesiredTasks: 1, CompletedTasks: 0 } }]),
  );
  t.strictSame([(await ask("DELETE", "/services/web")).status], [200]);
  t.equal(message(await ask("GET", `/services/${ID}`)), `404 service ${ID} not found`);
});

t.test("defaults are shown when asked for", async t => {
  const { ask } = await managerRig(t);
  await ask("POST", "/services/create", { json: SPEC });
  const shown = await ask("GET", "/services/web?insertDefaults=true");
  const update = {
    Parallelism: 1,
    FailureAction: "pause",
    Monitor: 5_000_000_000,
    MaxFailureRatio: 0,
    Order: "stop-first",
  };
  t.strictSame((shown.body as { Spec: object }).Spec, {
    Name: "web",
    Labels: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: "app:1",
        StopGracePeriod: 10_000_000_000,
        DNSConfig: {},
        Isolation: "default",
      },
      Resources: {},
      RestartPolicy: { Condition: "any", Delay: 5_000_000_000, MaxAttempts: 0 },
      Placement: {},
      ForceUpdate: 0,
      Runtime: "container",
    },
    Mode: { Replicated: { Replicas: 1 } },
    UpdateConfig: update,
    RollbackConfig: update,
  });
});

t.test("a spec is returned in Docker's form", async t => {
  const { ask } = await managerRig(t);
  const sent = {
    Name: "web",
    Bogus: 1,
    TaskTemplate: {
      ContainerSpec: {
        Image: "app:1",
        Init: false,
        ReadOnly: false,
        Env: [],
        User: "",
        Labels: {},
        DNSConfig: {},
        PullOptions: { RegistryAuth: "mine" },
      },
      Resources: { Limits: { Pids: 0 }, Reservations: {} },
      RestartPolicy: { Delay: 0 },
    },
    EndpointSpec: { Ports: [{ TargetPort: 80 }] },
    UpdateConfig: { Parallelism: 0, Delay: 0 },
  };
  t.equal((await ask("POST", "/services/create", { json: sent })).status, 201);
  const { Spec } = (await ask("GET", "/services/web")).body as { Spec: object };
  t.match(Spec, {
    TaskTemplate: {
      Resources: { Limits: {}, Reservations: {} },
      RestartPolicy: { Condition: "any", Delay: 0, MaxAttempts: 0 },
    },
    EndpointSpec: {
      Mode: "vip",
      Ports: exactly([{ Protocol: "tcp", TargetPort: 80, PublishMode: "ingress" }]),
    },
    UpdateConfig: {
      Parallelism: 0,
      FailureAction: "pause",
      MaxFailureRatio: 0,
      Order: "stop-first",
    },
  });
  const { ContainerSpec } = (Spec as { TaskTemplate: { ContainerSpec: object } }).TaskTemplate;
  t.strictSame(ContainerSpec, { Image: "app:1", Init: false, DNSConfig: {}, Isolation: "default" });
  t.notOk("Bogus" in Spec);
});

t.test("credentials for images are stored and never shown", async t => {
  const { ask, store } = await managerRig(t);
  const headers = { "X-Registry-Auth": "c2VjcmV0" };
  await ask("POST", "/services/create", { json: SPEC, headers });
  const service = store.view.serviceByName("web");
  t.equal(service?.spec.TaskTemplate?.ContainerSpec?.PullOptions?.RegistryAuth, "c2VjcmV0");
  t.notMatch((await ask("GET", "/services")).text, /c2VjcmV0/);
});

t.test("tasks, nodes and the swarm have Docker's fields", async t => {
  const { ask, store } = await managerRig(t);
  const { ID: serviceId } = (await ask("POST", "/services/create", { json: SPEC })).body as {
    ID: string;
  };
  const status = aStatus("running", { containerId: "c0ffee", pid: 7, message: "started" });
  store.put({
    op: "create",
    table: "tasks",
    row: aTask({ id: "t1", serviceId, serviceName: "web", nodeId: SELF_ID, status }),
  });
  const task = (await ask("GET", "/tasks/t1")).body;
  t.match(task, {
    ID: "t1",
    Labels: {},
    ServiceID: serviceId,
    Slot: 1,
    NodeID: SELF_ID,
    DesiredState: "running",
    Spec: { ContainerSpec: { Image: "app:1", Isolation: "default" }, ForceUpdate: 0 },
    Status: {
      State: "running",
      Message: "started",
      ContainerStatus: { ContainerID: "c0ffee", PID: 7, ExitCode: 0 },
      PortStatus: {},
    },
  });
  t.match((await ask("GET", "/tasks")).body, exactly([{ ID: "t1" }]));
  t.match(
    (await ask("GET", "/nodes")).body,
    exactly([
      {
        ID: SELF_ID,
        Spec: { Role: "manager", Availability: "active", Labels: {} },
        Status: { State: "ready", Addr: "10.0.0.1" },
        ManagerStatus: { Leader: true, Reachability: "reachable", Addr: "10.0.0.1:2377" },
      },
    ]),
  );
  t.match((await ask("GET", "/swarm")).body, {
    ID: "cluster",
    Spec: { Name: "default", Orchestration: { TaskHistoryRetentionLimit: 5 } },
    JoinTokens: { Worker: "SWMTKN-1-w", Manager: "SWMTKN-1-m" },
    RootRotationInProgress: false,
    DefaultAddrPool: exactly(["10.0.0.0/8"]),
  });
});

t.test("a node that has just joined has its host name", async t => {
  const { ask, store } = await managerRig(t);
  const node = {
    nodeId: "n2",
    role: "worker",
    availability: "active",
    advertiseAddr: "10.0.0.2:2377",
    remoteIp: "10.0.0.2",
    hostname: "w1",
    certificatePem: "",
    rootGeneration: 0,
  } as const;
  store.put({ op: "create", table: "nodes", row: nodeRow(node) });
  const shown = { ID: "n2", Description: { Hostname: "w1" }, Status: { State: "unknown" } };
  t.match((await ask("GET", "/nodes/w1")).body, shown);
  t.match((await ask("GET", '/nodes?filters={"name":["w1"]}')).body, exactly([shown]));
  const description = aNode({ id: "n2" }).description;
  if (description !== null) {
    const fields = { description: { ...description, hostname: "other" } };
    store.put({ op: "patch", table: "nodes", id: "n2", fields });
  }
  t.match((await ask("GET", "/nodes/other")).body, { Description: { Hostname: "other" } });
  t.equal((await ask("GET", "/nodes/w1")).status, 404, "a node is not found by its old name");
});

t.test("secrets and configs can be created, read, updated and removed", async t => {
  const { ask } = await managerRig(t);
  for (const noun of ["secret", "config"]) {
    const json = { Name: "one", Data: "aHVudGVyMg==" };
    const { ID } = (await ask("POST", `/${noun}s/create`, { json })).body as { ID: string };
    t.equal(
      message(await ask("POST", `/${noun}s/create`, { json: { Name: "x", Data: "not base64!" } })),
      "400 invalid base64 data in Data",
    );
    const list = (await ask("GET", `/${noun}s?filters={"name":["on"]}`)).body as object[];
    const Data = noun === "secret" ? undefined : "aHVudGVyMg==";
    t.strictSame(
      list.map(row => (row as { Spec: object }).Spec),
      [{ Name: "one", Labels: {}, ...(Data === undefined ? {} : { Data }) }],
    );
    t.equal(
      message(await ask("POST", `/${noun}s/${ID}/update`, { json: { Name: "one" } })),
      `400 invalid ${noun} version`,
    );
    const deleted = await ask("DELETE", `/${noun}s/one`);
    t.strictSame(
      [deleted.status, deleted.text, deleted.headers["content-length"]],
      [204, "", undefined],
    );
    t.equal(message(await ask("DELETE", `/${noun}s/one`)), `404 ${noun} one not found`);
  }
});

t.test("the list of networks contains those of the cluster and of the Engine", async t => {
  const { ask, engine, lifecycle } = await managerRig(t, { hasIngress: false });
  const json = { Name: "back", Driver: "overlay", Labels: { a: "b" }, CheckDuplicate: true };
  const created = await ask("POST", "/networks/create", { json });
  t.match(created.body, { Warning: "" });
  const { Id } = created.body as { Id: string };
  t.equal(
    message(await ask("POST", "/networks/create", { json })),
    "409 network with name back already exists",
  );
  t.equal(
    message(await ask("POST", "/networks/create", { json: { Name: "back", Driver: "bridge" } })),
    "409 network with name back already exists",
  );
  const bodies: string[] = [];
  engine.on("POST /networks/create", (request, response) => {
    request.on("data", (chunk: Buffer) => bodies.push(chunk.toString()));
    request.on("end", () => response.writeHead(201).end('{"Id":"local"}'));
  });
  const local = { Name: "mine", Driver: "bridge" };
  t.match((await ask("POST", "/networks/create", { json: local })).body, { Id: "local" });
  t.strictSame(
    bodies.map(text => JSON.parse(text)),
    [local],
    "the Engine's answer is unchanged",
  );
  const names = async (filters: object) => {
    const reply = await ask(
      "GET",
      `/networks?filters=${encodeURIComponent(JSON.stringify(filters))}`,
    );
    return (reply.body as { Name: string }[]).map(network => network.Name);
  };
  t.strictSame(await names({}), ["back", "bridge"]);
  t.strictSame(
    await names({ driver: ["overlay"], label: ["a=b"] }),
    ["back", "bridge"],
    "networks that the Engine has filtered are not filtered again",
  );
  t.strictSame(await names({ scope: { local: true } }), ["bridge"]);
  t.match((await ask("GET", "/networks/back")).body, {
    Id,
    Scope: "swarm",
    Driver: "overlay",
    Ingress: false,
  });
  t.match(
    (await ask("GET", `/networks/${Id.slice(0, 6)}`)).body,
    { Id },
    "the prefix of an id finds a network of the cluster",
  );
  t.equal(
    message(await ask("GET", "/networks/nosuch?scope=swarm")),
    "404 network nosuch not found",
  );
  t.match((await ask("GET", "/networks/host?scope=swarm")).body, { Id: "host", Scope: "swarm" });
  engine.json("GET /networks/back", { message: "network back not found" }, 404);
  t.equal((await ask("GET", "/networks/back?scope=local")).status, 404);
  const own = [
    { Name: "docker_gwbridge", Id: "g" },
    { Name: "mine", Id: "m" },
    { Name: "busy", Id: "b" },
    { Name: "part", Id: "p", Labels: { "swarmd.network.id": "of another" } },
  ];
  engine.json("GET /networks", own);
  engine.on("DELETE /networks/m", (_request, response) => response.writeHead(204).end());
  engine.json("DELETE /networks/b", { message: "has active endpoints" }, 403);
  t.strictSame((await ask("POST", "/networks/prune")).body, { NetworksDeleted: ["back", "mine"] });
  t.notMatch(
    engine.requests.join(),
    /DELETE [^,]*networks\/[gp]\b/,
    "prune removes no network of the cluster",
  );
  engine.json("POST /networks/prune", { NetworksDeleted: ["old"] });
  // Only the Engine reads a time without minutes.
  const until = encodeURIComponent('{"until":["2020-01-02T15"]}');
  t.strictSame((await ask("POST", `/networks/prune?filters=${until}`)).body, {
    NetworksDeleted: ["old"],
  });
  engine.json("GET /networks", [{ Name: "bridge", Id: "b" }]);
  t.equal(
    (await ask("DELETE", "/networks/back")).status,
    404,
    "the request for a removed network goes to the Engine",
  );
  lifecycle.become("inactive");
  t.strictSame(await names({}), ["bridge"]);
});

t.test("logs have Docker's frames", async t => {
  const asked: unknown[] = [];
  const logs: LogSource = {
    subscribe: async function* (request) {
      asked.push(request);
      const base = {
        taskId: "t1",
        nodeId: "n1",
        timestampNs: 1700000000000000001n,
        attrs: { z: "1" },
      };
      yield [
        { ...base, stream: "stdout", data: Buffer.from("out\n") },
        { ...base, stream: "stderr", data: Buffer.from("err\n") },
      ];
      throw new SwarmError("unavailable", "node n2 is not available");
    },
  };
  const { ask } = await managerRig(t, { logs });
  await ask("POST", "/services/create", { json: SPEC });
  t.equal(
    message(await ask("GET", "/services/web/logs")),
    "500 Bad parameters: you must choose at least one stream",
  );
  t.equal(
    message(await ask("GET", "/services/nosuch/logs?stdout=1")),
    "404 service nosuch not found",
  );
  const reply = await ask(
    "GET",
    "/v1.42/services/web/logs?stdout=1&stderr=1&tail=5&since=2.5&timestamps=1",
  );
  t.equal(reply.headers["content-type"], "application/vnd.docker.multiplexed-stream");
  t.strictSame(frames(reply.text), [
    [1, "2023-11-14T22:13:20.000000001Z out\n"],
    [2, "2023-11-14T22:13:20.000000001Z err\n"],
    [3, "Error grabbing logs: node n2 is not available\n"],
  ]);
  t.match(asked[0], {
    options: { stdout: true, stderr: true, follow: false, tail: 5, sinceMs: 2500 },
  });
  const plain = await ask("GET", "/v1.41/services/web/logs?stdout=1&details=1");
  t.equal(plain.headers["content-type"], undefined);
  t.match(
    plain.text,
    /com\.docker\.swarm\.node\.id=n1,com\.docker\.swarm\.service\.id=[0-9a-z]{25},com\.docker\.swarm\.task\.id=t1,z=1 out/,
  );
  const brief = frames(
    (await ask("GET", "/services/web/logs?stdout=1&details=1&swarmd-brief=1")).text,
  );
  t.match(brief[0]?.[1], /task\.id=t1,z=1 out\n$/);
  t.strictSame(brief[1], [2, " err\n"], "the same details are not repeated");
  const found = frames(
    (await ask("GET", "/services/web/logs?stdout=1&details=1&swarmd-brief=1&swarmd-search=R+e"))
      .text,
  );
  t.strictSame(found[0], [1, ""], "a line without the words leaves an empty frame");
  t.match(found[1]?.[1], /task\.id=t1,z=1 err\n$/, "the first result has its details");
  t.equal(found[2]?.[0], 3, "a search does not hide that a part of the log is missing");
  const until = async (time: string): Promise<number> =>
    frames((await ask("GET", `/services/web/logs?stdout=1&swarmd-until=${time}`)).text).length;
  t.strictSame([await until("1699999999.999"), await until("1700000000")], [1, 3]);
  const tty = { Name: "tty", TaskTemplate: { ContainerSpec: { Image: "app:1", TTY: true } } };
  await ask("POST", "/services/create", { json: tty });
  t.equal(
    (await ask("GET", "/services/tty/logs?stdout=1")).text,
    "out\nerr\nError grabbing logs: node n2 is not available\n",
    "the log of a terminal has no frames",
  );
});

t.test("the log of a task is complete although the task is removed meanwhile", async t => {
  const subscribe: LogSource["subscribe"] = async function* () {
    store.put({ op: "delete", table: "tasks", id: "t1" });
    const origin = { taskId: "t1", nodeId: "n1", timestampNs: 1n, attrs: {} };
    yield [{ ...origin, stream: "stdout", data: Buffer.from("last words\n") }];
  };
  const { ask, store } = await managerRig(t, { logs: { subscribe } });
  const row = aTask({ id: "t1", serviceId: "s", status: aStatus("complete") });
  store.put({ op: "create", table: "tasks", row });
  t.match(
    (await ask("GET", "/tasks/t1/logs?stdout=1&details=1")).text,
    /com\.docker\.swarm\.service\.id=s,com\.docker\.swarm\.task\.id=t1 last words\n$/,
  );
});

function frames(text: string): (readonly [number, string])[] {
  let rest = Buffer.from(text, "utf8");
  const found: (readonly [number, string])[] = [];
  while (rest.length > 0) {
    const length = rest.readUInt32BE(4);
    found.push([rest.readUInt8(0), rest.subarray(8, 8 + length).toString()]);
    rest = rest.subarray(8 + length);
  }
  return found;
}

t.test("an image that only this manager has gets the digest of its content", async t => {
  const { ask, store, engine, lifecycle } = await managerRig(t);
  const digest = `sha384:${"a".repeat(96)}`;
  const asked: string[] = [];
  lifecycle.offers = {
    ...NO_OFFERS,
    offer: async name => {
      asked.push(name);
      if (name !== "team/app:latest") return null;
      return {
        image: `${name}@${digest}`,
        digest,
        sizeBytes: 5,
        architecture: "amd64",
        os: "linux",
        volumes: [],
      };
    },
    mayOffer: async name => name.startsWith("team/"),
    noteCopies: async image => `m2 has ${image}`,
  };
  for (const name of ["team/app", "gone:1"]) {
    engine.json(`GET /distribution/${name}/json`, { message: "no route" }, 500);
  }
  t.match(await ask("GET", "/distribution/team/app/json"), {
    status: 200,
    body: {
      Descriptor: { digest, size: 5 },
      Platforms: exactly([{ architecture: "amd64", os: "linux" }]),
    },
  });
  t.match(await ask("GET", "/distribution/gone:1/json"), {
    status: 500,
    body: { message: "no route" },
  });
  const known = { Descriptor: { digest: `sha256:${"b".repeat(64)}` } };
  engine.json("GET /distribution/team/app/json", known);
  t.match((await ask("GET", "/distribution/team/app/json")).body, known);
  t.strictSame(
    asked,
    ["team/app:latest", "gone:1"],
    "if the registry answers, the images of the cluster are not searched",
  );
  const Image = `team/app:latest@${digest}`;
  const json = { Name: "web", TaskTemplate: { ContainerSpec: { Image } } };
  const { body } = await ask("POST", "/services/create", { json });
  t.match(body, { Warnings: exactly([`m2 has ${Image}`]) });
  engine.json("GET /distribution/team/app/json", { message: "no route" }, 500);
  for (const [Name, image, wanted] of [
    ["own", "team/app", Image],
    ["other", "app", "app"],
  ] as const) {
    const spec = { Name, TaskTemplate: { ContainerSpec: { Image: image } } };
    await ask("POST", "/services/create?ownImage=true", { json: spec });
    t.equal(storedImage(store, Name), wanted);
  }
  const taskOf = (name: string): unknown => store.view.serviceByName(name)?.spec.TaskTemplate;
  t.match(taskOf("own"), {
    Placement: { Platforms: exactly([{ Architecture: "amd64", OS: "linux" }]) },
  });
  const before = taskOf("web");
  const again = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "team/app" } } };
  const path = `/services/web/update?ownImage=true&version=${store.view.serviceByName("web")?.version}`;
  t.match(await ask("POST", path, { json: again }), { status: 200 });
  t.strictSame(taskOf("web"), before, "an unchanged image without a platform gets none");

  const forMac = {
    ContainerSpec: { Image: `mac:1@${digest}` },
    Placement: { Platforms: [{ Architecture: "arm64", OS: "linux" }] },
  };
  t.match(await ask("POST", "/services/create", { json: { Name: "mac", TaskTemplate: forMac } }), {
    status: 400,
    body: { message: /^image mac:1 is for linux\/arm64, .* --platform linux\/amd64$/ },
  });
});

function storedImage(store: MemoryStore, name: string): string {
  const spec = store.view.serviceByName(name)?.spec ?? {};
  return readService(spec).image;
}

t.test("clients see an image without the digest of its content, and keep it", async t => {
  const { ask, store } = await managerRig(t);
  const [first, second] = ["a", "b"].map(digit => `app:2@sha384:${digit.repeat(96)}`);
  const Platforms = [{ Architecture: "amd64", OS: "linux" }];
  const Placement = { MaxReplicas: 2, Platforms };
  const json = { Name: "web", TaskTemplate: { ContainerSpec: { Image: first }, Placement } };
  await ask("POST", "/services/create", { json });
  type Shown = typeof json & { readonly TaskTemplate: { readonly Placement: object } };
  const read = async (): Promise<{ readonly Version: { Index: number }; readonly Spec: Shown }> =>
    (await ask("GET", "/services/web")).body as never;
  const update = async (image?: string): Promise<void> => {
    const { Version, Spec } = await read();
    const ContainerSpec = image === undefined ? {} : { Image: image };
    const { TaskTemplate } = Spec;
    const task = {
      ...TaskTemplate,
      ContainerSpec: { ...TaskTemplate.ContainerSpec, ...ContainerSpec },
    };
    const spec = { ...Spec, Labels: { changed: String(Version.Index) }, TaskTemplate: task };
    const path = `/services/web/update?version=${Version.Index}`;
    t.equal((await ask("POST", path, { json: spec })).status, 200);
  };
  const { TaskTemplate } = (await read()).Spec;
  t.equal(TaskTemplate.ContainerSpec.Image, "app:2");
  t.strictSame(TaskTemplate.Placement, { MaxReplicas: 2 });
  await update();
  t.equal(storedImage(store, "web"), first);
  t.match(store.view.serviceByName("web")?.spec.TaskTemplate, { Placement });
  await update(second);
  t.equal(storedImage(store, "web"), second);
  await update("app:3");
  t.equal(storedImage(store, "web"), "app:3");
});

t.test("a paused update has swarm mode's message, and its cause beside it", async t => {
  const { ask, store } = await managerRig(t);
  await ask("POST", "/services/create", { json: SPEC });
  const id = store.view.serviceByName("web")?.id ?? "";
  const paused = "update paused due to failure or early termination of task t1";
  for (const [state, message, shown, Reason] of [
    ["paused", `${paused}: web.1 on m1: exit 1`, paused, "update paused: web.1 on m1: exit 1"],
    [
      ...(["rollback_completed", `rollback completed; ${paused}: web.1: no`] as const),
      ...["rollback completed", "rollback completed; update paused: web.1: no"],
    ],
    ["completed", "update completed", "update completed", undefined],
  ] as const) {
    const updateStatus = { state, message, startedAtMs: 1, completedAtMs: 2 };
    store.put({ op: "patch", table: "services", id, fields: { updateStatus } });
    const { body } = await ask("GET", "/services/web");
    const { UpdateStatus } = body as { UpdateStatus: object };
    const { State, Message, Reason: told } = UpdateStatus as Readonly<Record<string, string>>;
    t.strictSame([State, Message, told], [state, shown, Reason]);
  }
});

t.test("the daemon looks up the digests of images for old clients", async t => {
  const { ask, engine } = await managerRig(t);
  const create = async (version: string, Name: string, Image: string) => {
    const json = { Name, TaskTemplate: { ContainerSpec: { Image } } };
    return (await ask("POST", `/v${version}/services/create`, { json })).body as object;
  };
  const imageOf = async (name: string) => {
    const { body } = await ask("GET", `/services/${name}`);
    const { Spec } = body as { Spec: { TaskTemplate: { ContainerSpec: { Image: string } } } };
    return Spec.TaskTemplate.ContainerSpec.Image;
  };
  const digest = `sha256:${"a".repeat(64)}`;
  engine.json("GET /distribution/app/json", { Descriptor: { digest } });
  t.notOk("Warnings" in (await create("1.29", "pinned", "app")));
  t.equal(await imageOf("pinned"), `app:latest@${digest}`);
  await create("1.30", "new", "app");
  t.equal(await imageOf("new"), "app", "newer clients look up the digest themselves");
  engine.json("GET /distribution/gone:1/json", { message: "no route" }, 500);
  t.match(await create("1.29", "gone", "gone:1"), {
    Warnings: exactly([
      /^image gone:1 could not be accessed on a registry to record\nits digest\./,
    ]),
  });
  t.equal(await imageOf("gone"), "gone:1");
  const { Version, Spec } = (await ask("GET", "/services/gone")).body as {
    Version: { Index: number };
    Spec: object;
  };
  const path = `/v1.29/services/gone/update?version=${Version.Index}`;
  t.match((await ask("POST", path, { json: Spec })).body, { Warnings: exactly([/gone:1/]) });
});

t.test("the answer names fields that have no effect", async t => {
  const { ask } = await managerRig(t);
  const mount = { type: "volume", Target: "/v", ClusterOptions: { Group: "a" } };
  const ContainerSpec = { Image: "app:1", Mounts: [mount] };
  const json = { Name: "odd", TaskTemplate: { ContainerSpec, PluginSpec: { Name: "p" } } };
  const effect = "is not supported and has no effect";
  t.match((await ask("POST", "/services/create", { json })).body, {
    Warnings: exactly([
      `TaskTemplate.ContainerSpec.Mounts.ClusterOptions ${effect}`,
      `TaskTemplate.PluginSpec ${effect}`,
    ]),
  });
});

t.test("fields that Go always prints are present", async t => {
  const { ask } = await managerRig(t);
  const Privileges = { SELinuxContext: { Disable: true } };
  const json = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "app", Privileges } } };
  await ask("POST", "/services/create", { json });
  const { body } = await ask("GET", "/services/web");
  const { Spec } = body as { Spec: { TaskTemplate: { ContainerSpec: { Privileges: object } } } };
  t.strictSame(Spec.TaskTemplate.ContainerSpec.Privileges, {
    CredentialSpec: null,
    SELinuxContext: { Disable: true, User: "", Role: "", Type: "", Level: "" },
  });
});

t.test("zero values of clients in Go read as their defaults", async t => {
  const { ask } = await managerRig(t);
  const RestartPolicy = { Condition: "", MaxAttempts: 2 };
  const TaskTemplate = { ContainerSpec: { Image: "app" }, RestartPolicy };
  const json = { Name: "web", TaskTemplate, UpdateConfig: { Parallelism: 1, Monitor: 0 } };
  await ask("POST", "/services/create", { json });
  const shown = { TaskTemplate: { RestartPolicy: { Condition: "any", MaxAttempts: 2 } } };
  t.match((await ask("GET", "/services/web")).body, { Spec: shown });
  t.match((await ask("GET", "/services/web?insertDefaults=1")).body, {
    Spec: { ...shown, UpdateConfig: { Monitor: 5_000_000_000 } },
  });
});

t.test("past events arrive in order, in one answer", async t => {
  const { ask, engine } = await managerRig(t);
  const before = Math.floor(Date.now() / 1000) - 1;
  engine.on("GET /events", (_request, response) => {
    response.end(
      '{"Type":"container","timeNano":1}\n{"Type":"image","timeNano":9999999999000000000}\n',
    );
  });
  await ask("POST", "/services/create", { json: SPEC });
  await ask("POST", "/secrets/create", { json: { Name: "s", Data: "aA==" } });
  const until = (Date.now() / 1000).toFixed(3);
  const types = (reply: Reply) =>
    reply.text
      .split("\n")
      .filter(line => line !== "")
      .map(line => (JSON.parse(line) as { Type: string }).Type);
  const path = `/events?since=${before}&until=${until}`;
  const all = await ask("GET", path);
  t.strictSame(types(all), ["container", "service", "secret", "image"]);
  t.match(
    all.text,
    /"Actor":\{"ID":"[0-9a-z]{25}","Attributes":\{"name":"web","by":"a user of \w+'s socket"\}\},"scope":"swarm","time":\d+,"timeNano":\d{19}\}/,
  );
  t.strictSame(types(await ask("GET", `${path}&filters={"type":["secret"]}`)), [
    "container",
    "secret",
    "image",
  ]);
  const local = await ask("GET", `${path}&filters={"type":["container"]}`);
  t.strictSame(
    types(local),
    ["container", "image"],
    "the filter selects only events of the Engine",
  );
  const { ID } = (await ask("GET", "/services/web")).body as { ID: string };
  for (const part of [ID.slice(0, 12), "we", "other"]) {
    const found = types(await ask("GET", `${path}&filters={"service":["${part}"]}`));
    t.equal(found.includes("service"), part !== "other", `service=${part}`);
  }
});

t.test("a stream begins with the past events in order, and repeats none", async t => {
  const { api, ask, engine } = await managerRig(t);
  const since = Math.floor(Date.now() / 1000) - 1;
  const past =
    '{"Type":"container","timeNano":1}\n{"Type":"image","timeNano":9999999999000000000}\n';
  engine.on("GET /events", (request, response) => {
    if (request.url?.includes("until=")) response.end(past);
    else response.write(`${past}{"Type":"volume","timeNano":9999999999000000001}\n`);
  });
  await ask("POST", "/services/create", { json: SPEC });
  const path = `/events?since=${since}`;
  const request = http.get({ socketPath: api.socketPath, path }).on("error", () => undefined);
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  let text = "";
  response.on("data", chunk => {
    text += String(chunk);
  });
  response.on("error", () => undefined);
  await eventually(() => text.includes("volume"), { what: "the new event" });
  const types = [...text.matchAll(/"Type":"(\w+)"/g)].map(([, type]) => type);
  t.strictSame(types, ["container", "service", "image", "volume"]);
  request.destroy();
});

t.test("new events of the cluster and the Engine arrive at once", async t => {
  const { api, ask, engine } = await managerRig(t);
  const open: http.ServerResponse[] = [];
  engine.on("GET /events", (_request, response) => {
    open.push(response);
    response.writeHead(200);
    response.write('{"Type":"container"}\n{"Type":"im');
  });
  let text = "";
  const request = http.get({ socketPath: api.socketPath, path: "/events" }, response => {
    response.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    response.on("error", () => undefined);
  });
  request.on("error", () => undefined);
  await eventually(() => text.includes("container"), { what: "the Engine's event" });
  await ask("POST", "/services/create", { json: SPEC });
  await eventually(() => text.includes('"Type":"service"'), { what: "the cluster's event" });
  open[0]?.write('age"}\n');
  await eventually(() => text.includes('{"Type":"image"}\n'), { what: "the rest of a line" });
  t.equal(
    text
      .split("\n")
      .filter(line => line !== "")
      .every(line => parseJson(line) !== null),
    true,
  );
  request.destroy();
  await eventually(() => open[0]?.destroyed, { what: "the Engine's stream to be given up" });
});

t.test("events that were opened outside a cluster contain those of the next one", async t => {
  const { api, ask, engine, lifecycle } = await managerRig(t);
  engine.on("GET /events", (_request, response) => void response.writeHead(200).flushHeaders());
  lifecycle.become("inactive");
  const request = http.get({ socketPath: api.socketPath, path: "/events" });
  const [response] = (await once(request, "response")) as [http.IncomingMessage];
  lifecycle.become("manager");
  const first = once(response, "data");
  await ask("POST", "/services/create", { json: SPEC });
  t.match(String(await first), /"Type":"service","Action":"create"/);
  request.on("error", () => undefined).destroy();
});

t.test("long lists are sent in parts", async t => {
  const { ask, store } = await managerRig(t);
  const status = aStatus("running");
  const ids = Array.from({ length: 450 }, (_, i) => `t${String(i).padStart(4, "0")}`);
  for (const id of ids) {
    const row = aTask({ id, serviceId: "web", status });
    store.put({ op: "create", table: "tasks", row });
  }
  const reply = await ask("GET", "/tasks");
  t.equal(reply.headers["transfer-encoding"], "chunked");
  t.strictSame(
    (reply.body as { ID: string }[]).map(task => task.ID),
    ids,
  );

  // Each of these few tasks contains the large spec of its service.
  const Env = Array.from({ length: 100 }, (_, i) => `V${i}=${"x".repeat(1_000)}`);
  const spec = { Name: "big", TaskTemplate: { ContainerSpec: { Image: "app:1", Env } } };
  store.put(...createService(aService({ id: "big", spec })));
  for (const id of ["b1", "b2"]) {
    store.put({ op: "create", table: "tasks", row: aTask({ id, serviceId: "big", status }) });
  }
  const filters = encodeURIComponent('{"service":["big","bi"]}');
  const few = await ask("GET", `/tasks?filters=${filters}`);
  t.equal(few.headers["transfer-encoding"], "chunked");
  t.equal((few.body as unknown[]).length, 2, "each task is listed once");
});
