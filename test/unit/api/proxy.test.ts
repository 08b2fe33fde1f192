import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import t from "tap";
import { aborted } from "../../../src/base/async.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LogSource } from "../../../src/control/ports.ts";
import { apiRig, controlRig } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { ask } from "../../support/fake-engine.ts";
import { managerRig, message, SPEC } from "../../support/manager-rig.ts";
import { aService, aStatus, aTask } from "../../support/rows.ts";

const MIB = 1024 * 1024;

t.test("answers pass through unchanged", async t => {
  const { ask, engine } = await managerRig(t);
  engine.on("GET /images/json", (request, response) => {
    response.writeHead(206, "Some Of It", [
      "X-Multi",
      "a",
      "X-Multi",
      "b",
      "Content-Type",
      "application/x-thing",
      "X-Seen",
      String(request.headers["x-sent"]),
    ]);
    response.end(request.url);
  });
  const reply = await ask("GET", "/v1.41/images/json?all=0&x=%20", {
    headers: { "X-Sent": "hello" },
  });
  t.equal(reply.status, 206);
  t.match(reply.headers, {
    "x-multi": "a, b",
    "content-type": "application/x-thing",
    "x-seen": "hello",
  });
  t.equal(reply.text, "/v1.41/images/json?all=0&x=%20", "the URL is unchanged");
  engine.on("DELETE /containers/a", (_request, response) => response.writeHead(204).end());
  t.equal((await ask("DELETE", "/containers/a")).status, 204);
});

t.test("Node.js warns of no leak", async t => {
  const { ask, engine } = await managerRig(t);
  const warnings: string[] = [];
  const note = ({ message }: Error): void => void warnings.push(message);
  process.on("warning", note);
  t.teardown(() => process.off("warning", note));
  engine.on("POST /containers/a/stop", (_request, response) => response.writeHead(204).end());
  t.equal((await ask("POST", "/containers/a/stop")).status, 204);
  t.strictSame(warnings, []);
});

t.test("bodies of any length are streamed in both directions", async t => {
  const { api, engine } = await managerRig(t);
  engine.on("POST /images/load", (request, response) => {
    response.writeHead(200);
    request.pipe(response);
  });
  const sent = createHash("sha256");
  const got = createHash("sha256");
  let received = 0;
  await new Promise<void>((resolve, reject) => {
    const request = http.request(
      { socketPath: api.socketPath, method: "POST", path: "/images/load" },
      response => {
        response.on("data", (chunk: Buffer) => {
          received += chunk.length;
          got.update(chunk);
        });
        response.on("end", resolve);
      },
    );
    request.on("error", reject);
    const block = randomBytes(MIB);
    let left = 24;
    const write = (): void => {
      while (left > 0) {
        left -= 1;
        sent.update(block);
        if (!request.write(block)) {
          request.once("drain", write);
          return;
        }
      }
      request.end();
    };
    write();
  });
  t.equal(received, 24 * MIB);
  t.equal(got.digest("hex"), sent.digest("hex"));
});

t.test("the client must wait if the Engine stops reading", async t => {
  const { api, engine } = await managerRig(t);
  const got = createHash("sha256");
  let body: http.IncomingMessage | null = null;
  engine.on("POST /images/load", (request, response) => {
    body = request;
    request.on("end", () => response.end("loaded"));
  });
  const socket = net.connect(api.socketPath);
  const bytes = 64 * MIB;
  socket.write(`POST /images/load HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`);
  const block = randomBytes(MIB);
  const sent = createHash("sha256");
  for (let i = 0; i < bytes / MIB; i += 1) {
    sent.update(block);
    socket.write(block);
  }
  await eventually(() => body !== null, { what: "the request" });
  // All that passes in one turn of the event loop. The client must still have the rest.
  for (let i = 0; i < 50; i += 1) await new Promise(resolve => setImmediate(resolve));
  t.ok(
    socket.writableLength > bytes / 2,
    "most of the upload waits at the client while the Engine reads nothing",
  );
  const answer = new Promise<string>(resolve => socket.once("data", d => resolve(String(d))));
  const waiting = body as unknown as http.IncomingMessage;
  waiting.on("data", (chunk: Buffer) => got.update(chunk));
  t.match(await answer, /loaded/);
  t.equal(got.digest("hex"), sent.digest("hex"));
  socket.destroy();
});

t.test("the Engine must wait if the client stops reading", async t => {
  const { api, engine } = await managerRig(t);
  let written = 0;
  let blocked = false;
  engine.on("GET /images/a/get", (_request, response) => {
    const more = (): void => {
      while (written < 256) {
        written += 1;
        if (!response.write(Buffer.alloc(MIB))) {
          blocked = true;
          response.once("drain", more);
          return;
        }
      }
      response.end();
    };
    more();
  });
  const request = http.get({ socketPath: api.socketPath, path: "/images/a/get" });
  const response = await new Promise<http.IncomingMessage>(resolve =>
    request.on("response", resolve),
  );
  response.pause();
  let before = -1;
  await eventually(
    () => {
      const still = written === before && blocked;
      before = written;
      return still;
    },
    { what: "the Engine to be held back", everyMs: 100 },
  );
  t.ok(written < 64, `an upload that nobody reads is held back after ${written} MiB`);
  response.destroy();
});

t.test("headers arrive before the first byte, and each chunk at once", async t => {
  const { api, engine } = await managerRig(t);
  let source: http.ServerResponse | null = null;
  engine.on("GET /containers/a/logs", (_request, response) => {
    response.writeHead(200);
    response.flushHeaders();
    source = response;
  });
  const request = http.get({ socketPath: api.socketPath, path: "/containers/a/logs?follow=1" });
  const response = await new Promise<http.IncomingMessage>(resolve =>
    request.on("response", resolve),
  );
  t.equal(response.statusCode, 200);
  let text = "";
  response.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  response.on("error", () => undefined);
  const engineSide = await eventually(() => source, { what: "the Engine's end" });
  engineSide.write("one");
  await eventually(() => text === "one", { what: "the first chunk" });
  request.destroy();
  await eventually(() => engineSide.destroyed, { what: "the Engine's end to be given up" });
  t.pass("the request ends at the client and at the Engine");
});

t.test("if the Engine breaks off an answer, the client notices", async t => {
  const { api, engine } = await managerRig(t);
  engine.on("GET /containers/a/logs", (_request, response) => {
    response.writeHead(200, { "Content-Length": 10 });
    response.write("half", () => response.destroy());
  });
  await t.rejects(ask(api.socketPath, "GET", "/containers/a/logs"), /aborted|hang up|ECONNRESET/);
});

t.test("hijacked connections are tunnels that can be half closed", async t => {
  const { api, engine } = await managerRig(t);
  const socket = net.connect({ path: api.socketPath, allowHalfOpen: true });
  let text = "";
  let ended = false;
  socket.on("data", chunk => {
    text += chunk.toString();
  });
  socket.on("end", () => {
    ended = true;
  });
  socket.write(
    "POST /v1.41/exec/a/start HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 2\r\n\r\n{}",
  );
  await eventually(() => text.endsWith("\r\n\r\n{}"), { what: "the upgrade and the echoed body" });
  t.match(text, /^HTTP\/1\.1 101 UPGRADED\r\n/);
  t.ok(engine.requests.includes("UPGRADE /v1.41/exec/a/start"));
  socket.write("typed");
  await eventually(() => text.endsWith("typed"), { what: "the echo" });
  socket.end("last");
  await eventually(() => ended && text.endsWith("last"), { what: "the echo of what came last" });
  t.pass("the client can still send after the Engine has ended its half");
});

t.test("a client that offers HTTP/2 gets an answer by HTTP/1.1", async t => {
  const { api, engine } = await managerRig(t);
  const headers = { Connection: "Upgrade, HTTP2-Settings", Upgrade: "h2c", "HTTP2-Settings": "" };
  const reply = await ask(api.socketPath, "GET", "/v1.41/services", { headers });
  t.strictSame([reply.status, reply.body], [200, []]);
  const made = await ask(api.socketPath, "POST", "/v1.41/configs/create", {
    headers,
    json: { Name: "c", Data: "eA==" },
  });
  t.equal(made.status, 201, "the Engine receives the request's body");
  t.notMatch(engine.requests.join(), /services|configs/);
});

t.test("requests about the cluster work without an Engine", async t => {
  const rig = controlRig({ hasIngress: false });
  const api = await apiRig(rig, "/nonexistent/docker.sock");
  t.teardown(() => api.close());
  const down =
    /^503 Cannot connect to the Docker Engine at unix:\/\/\/nonexistent\/docker\.sock .*Is the Engine running on this host\?/;
  for (const path of ["/containers/json", "/version", "/events?until=1"]) {
    t.match(message(await ask(api.socketPath, "GET", path)), down, path);
  }
  // The docker command reads these for `docker node ls` and `docker stack deploy`.
  const json = { Name: "back", Driver: "overlay" };
  await ask(api.socketPath, "POST", "/networks/create", { json });
  t.match((await ask(api.socketPath, "GET", "/networks")).body, exactly([json]));
  t.match((await ask(api.socketPath, "GET", "/info")).body, {
    Warnings: exactly([/^WARNING: Cannot connect to the Docker Engine/]),
    Swarm: { LocalNodeState: "active", ControlAvailable: true },
  });
  const ping = await ask(api.socketPath, "GET", "/_ping");
  t.strictSame([ping.status, ping.headers["api-version"]], [200, "1.41"]);
  t.equal((await ask(api.socketPath, "GET", "/services")).status, 200);
  const reply = await new Promise<http.IncomingMessage>((resolve, reject) => {
    const headers = { Connection: "Upgrade", Upgrade: "tcp" };
    const request = http.request({
      socketPath: api.socketPath,
      method: "POST",
      path: "/session",
      headers,
    });
    request.on("response", resolve).on("error", reject).end();
  });
  t.equal(reply.statusCode, 503);
  reply.resume();
  rig.lifecycle.become("inactive");
  t.match(message(await ask(api.socketPath, "GET", "/info")), down, "there is no cluster");
});

t.test("the client does not notice that a kept connection to the Engine has died", async t => {
  const { ask, engine } = await managerRig(t);
  let count = 0;
  engine.on("GET /containers/json", (request, response) => {
    count += 1;
    response.end("[]", () => {
      // The next request finds the connection closed.
      if (count === 1) request.socket.destroy();
    });
  });
  for (let i = 0; i < 5; i += 1) t.equal((await ask("GET", "/containers/json")).status, 200);
});

t.test("closing ends all open connections", async t => {
  const { api, engine } = await managerRig(t);
  engine.on("GET /events", (_request, response) => response.writeHead(200).flushHeaders());
  const socket = net.connect(api.socketPath);
  const closed: string[] = [];
  socket
    .on("close", () => closed.push("tunnel"))
    .on("error", () => undefined)
    .resume();
  socket.write("POST /session HTTP/1.1\r\nHost: d\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n");
  const request = http.get({ socketPath: api.socketPath, path: "/events" });
  request.on("error", () => undefined);
  await new Promise<void>(resolve => {
    request.on("response", response => {
      response
        .on("error", () => undefined)
        .on("close", () => closed.push("stream"))
        .resume();
      resolve();
    });
  });
  await eventually(() => engine.requests.includes("UPGRADE /session"), { what: "the tunnel" });
  await api.server.close();
  await eventually(() => closed.length === 2, { what: "both to end" });
  t.strictSame([...closed].sort(), ["stream", "tunnel"]);
});

t.test("swarmd's own labels and variables of containers are hidden", async t => {
  const { ask, engine } = await managerRig(t);
  const own = '"swarmd.cluster.id":"abc123"';
  const said = `{"a":"x","com.docker.swarm.task":"",${own}}`;
  const env = JSON.stringify(`A={"a":"x",${own}}`);
  const body = `{"Env":[${env}],"Labels":{"a":"x","com.docker.swarm.task":"",${own}}}`;
  engine.on("GET /containers/a/json", (_request, response) => {
    response.writeHead(200, { "Content-Type": "application/json" }).end(body);
  });
  const reply = await ask("GET", "/containers/a/json");
  t.strictSame(reply.body, {
    Env: [`A={"a":"x",${own}}`],
    Labels: { a: "x", "com.docker.swarm.task": "" },
  });
  const list = `[{"Labels":{${own}}},{"Labels":{${own},"z":"1"}},{"Labels":${said}}]`;
  engine.on("GET /containers/json", (_request, response) => void response.end(list));
  t.strictSame(
    (await ask("GET", "/containers/json?all=1")).text,
    '[{"Labels":{}},{"Labels":{"z":"1"}},{"Labels":{"a":"x","com.docker.swarm.task":""}}]',
  );
  engine.on("GET /containers/b/json", (_request, response) => {
    response.writeHead(404).end('{"message":"No such container: b"}');
  });
  t.equal(message(await ask("GET", "/containers/b/json")), "404 No such container: b");
});

t.test("the filter is-task selects containers of tasks", async t => {
  const { ask, engine } = await managerRig(t);
  const ofTask = { Id: "a", Labels: { "com.docker.swarm.task": "" } };
  const others = [{ Id: "b", Labels: {} }, { Id: "c" }];
  let asked = "";
  engine.on("GET /containers/json", (request, response) => {
    asked = decodeURIComponent((request.url ?? "").split("?")[1] ?? "");
    response.writeHead(200).end(JSON.stringify([ofTask, ...others]));
  });
  const list = async (filters: object, rest = ""): Promise<unknown> => {
    const text = encodeURIComponent(JSON.stringify(filters));
    return (await ask("GET", `/containers/json?filters=${text}${rest}`)).body;
  };
  await list({ "is-task": ["true"] }, "&limit=1");
  t.equal(
    asked,
    'filters={"label":["com.docker.swarm.task"]}&limit=1',
    "a request with a limit keeps the filter for the Engine",
  );
  await list({ "is-task": { true: true }, label: { "a=b": true } });
  t.equal(asked, 'filters={"label":{"a=b":true,"com.docker.swarm.task":true}}');
  t.strictSame(await list({ "is-task": ["false"] }), others);
  t.strictSame(await list({ "is-task": ["false"] }, "&limit=1"), others.slice(0, 1));
  t.equal(
    asked,
    'filters={"is-task":["false"]}&limit=0&all=1',
    "the limit counts only containers that are not tasks",
  );
});

t.test("a plain container joins a cluster network", async t => {
  const { ask, engine, client, lifecycle } = await managerRig(t);
  const create = (Name: string, Attachable: boolean) =>
    client.call(
      "network.create",
      { id: `${Name}${"0".repeat(24)}`, spec: { Name, Driver: "overlay", Attachable } },
      new AbortController().signal,
    );
  await create("n", false);
  await create("m", true);
  const startOn = async (network: string): Promise<string> => {
    engine.on("POST /containers/a/start", (_request, response) => {
      response.writeHead(404).end(JSON.stringify({ message: `network ${network} not found` }));
    });
    return message(await ask("POST", "/containers/a/start"));
  };
  const text = "network n not manually attachable";
  lifecycle.attachRefusal = new SwarmError("permission_denied", text);
  t.equal(
    await startOn("n"),
    "403 Could not attach to network n: rpc error: code = PermissionDenied desc = network n not " +
      "manually attachable",
  );
  lifecycle.attachRefusal = null;
  lifecycle.asked.length = 0;
  t.equal(
    await startOn("m"),
    "404 network m not found",
    "after the network was brought to the node, the client gets the Engine's second answer",
  );
  t.strictSame(
    lifecycle.asked,
    [["attach", `m${"0".repeat(24)}`]],
    "the network was brought to the node before the second try",
  );
  let created = "";
  engine.on("POST /containers/create", (request, response) => {
    request.on("data", (chunk: Buffer) => {
      created += chunk.toString();
    });
    request.on("end", () => response.writeHead(201).end('{"Id":"c"}'));
  });
  const json = { Image: "i", HostConfig: { NetworkMode: "m" } };
  await ask("POST", "/containers/create", { json });
  t.strictSame(JSON.parse(created), {
    Image: "i",
    HostConfig: { NetworkMode: "m", Dns: ["10.0.1.1"], DnsOptions: ["attempts:2"] },
  });
  t.equal(
    await startOn("x"),
    "404 network x not found",
    "a network that is neither the cluster's nor the Engine's is not found",
  );
  lifecycle.become("worker");
  lifecycle.asked.length = 0;
  await startOn("m");
  await startOn("bridge");
  engine.json("GET /networks", [{ Name: "own", Id: "c".repeat(64) }]);
  await ask("POST", "/containers/create", { json: { HostConfig: { NetworkMode: "own" } } });
  t.strictSame(
    lifecycle.asked,
    [["attach", "m"]],
    "a worker asks the managers for the network only if the Engine lacks it",
  );
  lifecycle.attachRefusal = new SwarmError("unavailable", "no manager answers");
  t.equal(await startOn("m"), "503 no manager answers");
  engine.on("POST /containers/a/start", (_request, response) => response.writeHead(304).end());
  t.equal((await ask("POST", "/containers/a/start")).status, 304);
});

t.test("a container of this host wins over the tasks of a service with its name", async t => {
  const { ask, engine, store } = await managerRig(t);
  for (const slot of [1, 2]) {
    const status = { ...aStatus("running"), containerId: `${slot}`.repeat(64) };
    const place = { serviceId: "s", serviceName: "web", slot, nodeId: "far" };
    const row = aTask({ id: `t${slot}`, ...place, status });
    store.put({ op: "create", table: "tasks", row });
  }
  t.match(message(await ask("GET", "/containers/web/logs")), /^400 web is ambiguous/);
  engine.json("GET /containers/web/json", { Id: "a".repeat(64), Name: "/web" });
  engine.json("GET /containers/web/logs", "its own log");
  t.equal((await ask("GET", "/containers/web/logs")).body, "its own log");
});

t.test("the rest of a refused upload is read, so that the connection can end", async t => {
  const { api, lifecycle, store } = await managerRig(t);
  const status = { ...aStatus("running"), containerId: "d".repeat(64) };
  const place = { serviceId: "s", serviceName: "web", slot: 1, nodeId: "far" };
  store.put({ op: "create", table: "tasks", row: aTask({ id: "t1", ...place, status }) });
  lifecycle.reach = { open: () => Promise.reject(new SwarmError("unavailable", "it is down")) };
  const socket = net.connect({ path: api.socketPath, allowHalfOpen: true });
  t.teardown(() => socket.destroy());
  const bytes = 16 * MIB;
  socket.write(`PUT /containers/web.1.t1/archive HTTP/1.1\r\nContent-Length: ${bytes}\r\n\r\n`);
  const [answer] = await once(socket, "data");
  t.match(String(answer), /^HTTP\/1\.1 503 .*it is down/s);
  await new Promise(resolve => socket.end(Buffer.alloc(bytes), () => resolve(null)));
});

t.test("a container on another node can be reached while this Engine is down", async t => {
  const rig = controlRig();
  const api = await apiRig(rig, "/nonexistent/docker.sock");
  t.teardown(() => api.close());
  const containerId = "d".repeat(64);
  const status = { ...aStatus("running"), containerId };
  const row = aTask({
    id: "t1",
    serviceId: "s",
    serviceName: "web",
    slot: 1,
    nodeId: "far",
    status,
  });
  rig.store.put({ op: "create", table: "tasks", row });
  rig.lifecycle.reach = {
    open: node => Promise.reject(new SwarmError("unavailable", `asked ${node}`)),
  };
  const answer = async (ref: string) =>
    message(await ask(api.socketPath, "GET", `/containers/${ref}/top`));
  t.equal(await answer("web.1.t1"), "503 asked far");
  t.equal(await answer(containerId), "503 asked far");
  t.match(
    await answer("web"),
    /^503 Cannot connect to the Docker Engine/,
    "without the Engine, the answer says so instead of `not found`",
  );
});

t.test("a wait for the removal of a removed service's container ends at once", async t => {
  const { ask, store, lifecycle } = await managerRig(t);
  const { ID } = (await ask("POST", "/services/create", { json: SPEC })).body as { ID: string };
  const containerId = "d".repeat(64);
  const place = { serviceId: ID, serviceName: "web", slot: 1, nodeId: "far" };
  const status = { ...aStatus("running"), containerId };
  store.put({ op: "create", table: "tasks", row: aTask({ id: "t1", ...place, status }) });
  lifecycle.reach = {
    open: node => Promise.reject(new SwarmError("unavailable", `asked ${node}`)),
  };
  const wait = async (condition: string): Promise<string> =>
    message(await ask("POST", `/containers/${containerId}/wait?condition=${condition}`));
  t.equal(await wait("removed"), "503 asked far", "while the service exists, its node answers");
  await ask("DELETE", `/services/${ID}`);
  t.equal(await wait("removed"), `404 No such container: ${containerId}`);
  t.equal(await wait("not-running"), "503 asked far", "docker wait still gets the exit code");
});

t.test("nothing goes on for a client that left while the Engine was slow", async t => {
  let readers = 0;
  const subscribe: LogSource["subscribe"] = async function* (_request, signal) {
    readers += 1;
    await aborted(signal);
    yield* [];
  };
  const { api, engine, store } = await managerRig(t, { logs: { subscribe } });
  const row = aService({ id: "s", spec: { Name: "web" } });
  store.put({ op: "create", table: "services", row });
  let answerPing = (): void => undefined;
  engine.on("GET /_ping", (_request, response) => {
    answerPing = () => void response.writeHead(200, { "Api-Version": "1.43" }).end("OK");
  });
  const follow = (): http.ClientRequest => {
    const path = "/services/web/logs?follow=1&stdout=1";
    return http.get({ socketPath: api.socketPath, path }).on("error", () => undefined);
  };
  const first = follow();
  await eventually(() => engine.requests.length > 0, { what: "the question to the Engine" });
  const gone = new Promise(resolve => first.on("close", resolve));
  first.destroy();
  await gone;
  const second = follow();
  const answered = once(second, "response");
  answerPing();
  await answered;
  t.equal(readers, 1);
  second.destroy();
});
