import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { PassThrough, type Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import t, { type Test } from "tap";
import { RngIdSource } from "../../../src/base/ids.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import type { ConnectQuestion, TunnelTarget } from "../../../src/model/node/tunnel.ts";
import { RpcClients } from "../../../src/rpc/clients.ts";
import { RpcServer } from "../../../src/rpc/server.ts";
import { TunnelDialer, type TunnelDialerDeps } from "../../../src/rpc/tunnel/dialer.ts";
import { joinStreams } from "../../../src/rpc/tunnel/stream.ts";
import { Switchboard } from "../../../src/rpc/tunnel/switchboard.ts";
import { realClock } from "../../../src/system/real.ts";
import { ContainerReach } from "../../../src/worker/docker/container-reach.ts";
import { apiRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { ask, FakeEngine } from "../../support/fake-engine.ts";
import { aStatus, aTask } from "../../support/rows.ts";
import { TestCa, TestIdentitySource } from "../../support/test-ca.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const signal = new AbortController().signal;
const CLUSTER = "c".repeat(25);
const NO_FILES = { ensurePlaceholder: async () => false };
const CONTAINER = "a".repeat(64);

/** Reads until the other side ends. This side stays open, unlike after an iteration. */
function text(stream: Readable): Promise<string> {
  const parts: Buffer[] = [];
  stream.on("data", (part: Buffer) => parts.push(part));
  return once(stream, "end").then(() => Buffer.concat(parts).toString());
}

interface World {
  readonly switchboard: Switchboard;
  readonly nodeId: string;
  /** Connects like the node, without a request. */
  readonly dial: (ticket: string) => Promise<string>;
}

/** A manager that asks a node directly, without a leader. */
async function world(test: Test, reach: TunnelDialerDeps["reach"]): Promise<World> {
  const ca = await TestCa.create();
  const manager = await ca.identity("manager");
  const worker = await ca.identity("worker");
  const deps = { clock: realClock, logger: silentLogger };
  const server = new RpcServer(
    { listenAddr: { host: "127.0.0.1", port: 0 } },
    { ...deps, identity: new TestIdentitySource(manager), isRemoved: () => false },
  );
  const { port } = await server.start();
  const clients = new RpcClients({}, { ...deps, identity: new TestIdentitySource(worker) });
  const self = { nodeId: manager.nodeId, addr: `127.0.0.1:${port}` };
  const dial: TunnelDialerDeps["dial"] = ({ addr, nodeId }) => clients.tunnel(addr, { nodeId });
  const dialer = new TunnelDialer({ dial, reach });
  const switchboard = new Switchboard({
    ask: async (_nodeId, question) => void (await dialer.connect(question, signal)),
    self,
    ids: new RngIdSource(new SeededRng(1)),
    clock: realClock,
  });
  server.onTunnel((socket, peer) => void switchboard.accept(socket, peer.nodeId));
  test.teardown(async () => {
    dialer.close();
    switchboard.close();
    clients.close();
    await server.close(0);
  });
  const question = (ticket: string): ConnectQuestion => ({
    kind: "connect",
    ticket,
    manager: self,
    target: { kind: "engine" },
  });
  return {
    switchboard,
    nodeId: worker.nodeId,
    dial: ticket =>
      dialer.connect(question(ticket), signal).then(
        () => "connected",
        (error: Error) => error.message,
      ),
  };
}

/** A node on which this program answers each tunnel. */
function endingIn(program: (socket: Socket) => void): TunnelDialerDeps["reach"] {
  return async () => {
    const server = createServer({ allowHalfOpen: true }, program).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    const port = typeof address === "object" ? address?.port : 0;
    const socket = connect({ port: port ?? 0, host: "127.0.0.1", allowHalfOpen: true });
    socket.on("close", () => server.close());
    return {
      join: stream => joinStreams(stream, socket),
      abandon: () => void socket.destroy(),
    };
  };
}

const ENGINE: TunnelTarget = { kind: "engine" };

t.test("a tunnel transports bytes in both directions, and each side can end alone", async t => {
  const reach = endingIn(socket => {
    void text(socket).then(said => socket.end(`${said.length} bytes: ${said.slice(0, 3)}`));
  });
  const { switchboard, nodeId } = await world(t, reach);
  const stream = await switchboard.open(nodeId, ENGINE, signal);
  stream.end("abc".repeat(100_000));
  t.equal(await text(stream), "300000 bytes: abc");
});

t.test("a tunnel holds a fast writer back, and changes no byte", async t => {
  const accepted = Promise.withResolvers<Socket>();
  const { switchboard, nodeId } = await world(t, endingIn(accepted.resolve));
  const stream = await switchboard.open(nodeId, ENGINE, signal);
  const program = await accepted.promise;
  const block = randomBytes(1_000_003);
  const sent = createHash("sha1");
  let blocks = 0;
  // Nobody reads, so a write soon stays unfinished.
  for (let isStuck = false; !isStuck && blocks < 100; blocks += 1) {
    program.write(block);
    sent.update(block);
    for (let turn = 0; turn < 200 && program.writableLength > 0; turn += 1) await nextTurn();
    isStuck = program.writableLength > 0;
  }
  t.ok(blocks < 100, `the writer waits after ${blocks} MB`);
  program.end();
  const got = createHash("sha1");
  for await (const chunk of stream) got.update(chunk);
  t.equal(got.digest("hex"), sent.digest("hex"));
});

t.test("the reason of the node explains a missing connection", async t => {
  const { switchboard, nodeId } = await world(t, async () => {
    throw new Error("the container is not running");
  });
  await t.rejects(switchboard.open(nodeId, ENGINE, signal), {
    message: "the container is not running",
  });
});

t.test("unrequested connections are refused", async t => {
  const { switchboard, dial } = await world(
    t,
    endingIn(socket => socket.pipe(socket)),
  );
  t.match(await dial("0".repeat(25)), /no longer waits for this connection/);
  const controller = new AbortController();
  const opening = switchboard.open("another-node", ENGINE, controller.signal);
  await t.rejects(opening, { message: /no longer waits for this connection/ });
});

t.test("a connection without a ticket is closed", async t => {
  const clock = new VirtualClock();
  const ids = new RngIdSource(new SeededRng(1));
  const self = { nodeId: SELF_ID, addr: "127.0.0.1:1" };
  const switchboard = new Switchboard({ ask: async () => undefined, self, ids, clock });
  const stream = new PassThrough();
  const accepted = switchboard.accept(stream, "n1");
  stream.write("half");
  clock.advance(9_999);
  t.notOk(stream.destroyed);
  clock.advance(1);
  t.ok(stream.destroyed);
  await accepted;
  t.equal(clock.pending, 0);
});

t.test("connections to a node end when it is known to be down", async t => {
  const { switchboard, nodeId } = await world(
    t,
    endingIn(socket => socket.pipe(socket)),
  );
  const stream = await switchboard.open(nodeId, ENGINE, signal);
  const failed = once(stream, "error");
  switchboard.onNodeDown(nodeId);
  t.match((await failed)[0], { message: `node ${nodeId} is down` });
});

t.test("a program that resets its connection too early ends only this one", async t => {
  const accepted = Promise.withResolvers<Socket>();
  const program = createServer(socket => accepted.resolve(socket)).listen(0, "127.0.0.1");
  await once(program, "listening");
  t.teardown(() => program.close());
  const there = new FakeEngine();
  await there.start();
  t.teardown(() => there.close());
  const Config = { Labels: { "swarmd.cluster.id": CLUSTER } };
  there.json(`GET /containers/${CONTAINER}/json`, { State: { Pid: process.pid }, Config });
  const deps = { clock: realClock, logger: silentLogger };
  const engine = new DockerEngine({ socketPath: there.socketPath }, deps);
  const containers = new ContainerReach(
    { clusterId: CLUSTER },
    { ...deps, engine, files: NO_FILES },
  );
  const { port } = program.address() as AddressInfo;
  const end = await containers.reach({ kind: "port", containerId: CONTAINER, port }, signal);
  // The node connects to the manager meanwhile, which takes several turns of the event loop.
  (await accepted.promise).resetAndDestroy();
  const other = connect(port, "127.0.0.1");
  await once(other, "connect");
  other.destroy();
  const stream = new PassThrough();
  end.join(stream);
  await eventually(() => stream.destroyed, { what: "the end of the tunnel" });
  t.pass();
});

t.test(
  "a manager's socket reaches containers of another node, and those of tasks only",
  async t => {
    const [here, there] = [new FakeEngine(), new FakeEngine()];
    await Promise.all([here.start(), there.start()]);
    t.teardown(() => Promise.all([here.close(), there.close()]));
    const deps = { clock: realClock, logger: silentLogger };
    const engine = new DockerEngine({ socketPath: there.socketPath }, deps);
    const containers = new ContainerReach(
      { clusterId: CLUSTER },
      { ...deps, engine, files: NO_FILES },
    );
    const { switchboard, nodeId } = await world(t, (target, ended) =>
      target.kind === "volume" || target.kind === "image"
        ? Promise.reject(new Error("no volumes"))
        : containers.reach(target, ended),
    );
    const rig = controlRig();
    rig.lifecycle.reach = switchboard;
    const api = await apiRig(rig, here.socketPath);
    t.teardown(() => api.close());
    const task = (id: string, slot: number, node: string, containerId: string): void => {
      const status = { ...aStatus("running"), containerId };
      const row = aTask({ id, slot, serviceId: "s", serviceName: "web", nodeId: node, status });
      rig.store.put({ op: "create", table: "tasks", row });
    };
    task("t1", 1, nodeId, CONTAINER);
    task("t2", 2, SELF_ID, "b".repeat(64));
    // This task was replaced when its node went down. Its end is unknown.
    task("t0", 1, "gone", "c".repeat(64));
    const fields = { desiredState: "shutdown" } as const;
    rig.store.put({ op: "patch", table: "tasks", id: "t0", fields });
    const labels = { "swarmd.cluster.id": CLUSTER, other: "x" };
    const inspected = { Id: CONTAINER, State: { Pid: 1 }, Config: { Labels: labels } };
    there.json(`GET /containers/${CONTAINER}/json`, inspected);
    there.json(`GET /containers/${CONTAINER}/top`, { Titles: ["PID"] });
    there.json(`POST /containers/${CONTAINER}/exec`, { Id: "e1" }, 201);
    there.json("GET /exec/e1/json", { ID: "e1", ContainerID: CONTAINER, ExitCode: 3 });

    const asked = async (method: string, path: string): Promise<string> => {
      const { status, text: said } = await ask(api.socketPath, method, path);
      return `${status} ${said.trim()}`;
    };
    t.match(await asked("GET", "/v1.41/containers/web.1/json"), /^200 .*"other":"x"/);
    t.notMatch(await asked("GET", "/v1.41/containers/web.1.t1/json"), /swarmd.cluster.id/);
    t.match(await asked("GET", `/containers/${CONTAINER.slice(0, 4)}/json`), /^200 /);
    for (const other of ["web", "t1"]) {
      const said = await asked("GET", `/containers/${other}/json`);
      t.match(said, /^404 /, "`docker inspect` shows the service or the task");
    }
    t.equal(await asked("GET", "/containers/aaaa/top"), '200 {"Titles":["PID"]}');
    t.match(
      await asked("GET", "/containers/web/top"),
      /^400 .*web is ambiguous, it matches: web.1.t1, web/,
    );
    t.match(await asked("GET", "/containers/nowhere/top"), /^404 /);
    const hex = "d".repeat(64);
    const db = { id: "t3", serviceId: "s2", serviceName: "bb", nodeId };
    const status = aStatus("running", { containerId: hex });
    rig.store.put({ op: "create", table: "tasks", row: aTask({ ...db, status }) });
    there.json(`GET /containers/${hex}/json`, { ...inspected, Id: hex });
    there.json(`GET /containers/${hex}/top`, { Titles: ["of the service"] });
    here.json("GET /containers/bb/top", { Titles: ["of this host"] });
    here.json("GET /containers/bb/json", { Id: "b".repeat(64), Name: "/web.2.t2" });
    t.match(await asked("GET", "/containers/bb/top"), "of the service", "a name before an id");
    here.json("GET /containers/bb/json", { Id: "e".repeat(64), Name: "/bb" });
    t.match(await asked("GET", "/containers/bb/top"), "of this host");
    t.match(
      await asked("POST", "/containers/web.1/stop"),
      /^404 /,
      "another node's container cannot be stopped",
    );
    t.match(await asked("GET", "/containers/%zz/top"), /^400 .*invalid URL escape/);

    let hasBegun = (): void => undefined;
    const begun = new Promise<void>(resolve => {
      hasBegun = resolve;
    });
    there.on(`PUT /containers/${CONTAINER}/archive`, request => request.once("data", hasBegun));
    const path = "/containers/web.1/archive";
    const upload = http.request({ socketPath: api.socketPath, method: "PUT", path });
    const refused = once(upload, "response");
    upload.write("the beginning of a large file");
    await begun;
    switchboard.onNodeDown(nodeId);
    const [refusal] = (await refused) as [http.IncomingMessage];
    t.equal(refusal.statusCode, 503);
    t.match(
      await text(refusal),
      /lost the connection to node .* is down/,
      "the client gets the reason why its upload was interrupted",
    );
    upload.destroy();

    const created = await asked("POST", "/v1.41/containers/web.1/exec");
    const [, execId] = /^201 \{"Id":"(\w+)"\}$/.exec(created) ?? [];
    const another = await apiRig(rig, here.socketPath);
    t.teardown(() => another.close());
    const { text: shown } = await ask(another.socketPath, "GET", `/exec/${execId}/json`);
    t.match(shown, /"ExitCode":3/, "each manager finds the command");
    t.match(await asked("GET", "/exec/e1/json"), /^404 /, "this Engine does not know it");
    there.json("GET /exec/e1/json", { ID: "e1", ContainerID: "d".repeat(64) });
    const foreign = { ...inspected, Config: { Labels: {} } };
    there.json(`GET /containers/${"d".repeat(64)}/json`, foreign);
    t.match(await asked("GET", `/exec/${execId}/json`), /^403 .*is not a task of this cluster/);
    there.on(`GET /containers/${CONTAINER}/json`, request => void request.destroy());
    t.match(
      await asked("GET", "/containers/web.1/top"),
      /^503 .*Docker/,
      "without its Engine the node answers 503",
    );
  },
);
