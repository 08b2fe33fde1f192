import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { Agent, get } from "node:http";
import { get as getTls, type RequestOptions, Agent as TlsAgent } from "node:https";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import t, { type Test } from "tap";
import type { Clock } from "../../../src/base/clock.ts";
import type { Logger } from "../../../src/base/logger.ts";
import { loadConfig } from "../../../src/daemon/config.ts";
import { ManagerCounters } from "../../../src/daemon/node/manager-counters.ts";
import { StateCounts } from "../../../src/daemon/node/manager-metrics.ts";
import { isLoopback, parseHttpAddress } from "../../../src/metrics/core/address.ts";
import { counter, exposition, family, gauge } from "../../../src/metrics/core/exposition.ts";
import { healthOf, readinessOf } from "../../../src/metrics/core/health.ts";
import { Histogram } from "../../../src/metrics/core/histogram.ts";
import { nodeFamilies } from "../../../src/metrics/core/node-families.ts";
import { raftFamilies } from "../../../src/metrics/core/raft-families.ts";
import { stateFamilies } from "../../../src/metrics/core/state-families.ts";
import { MetricsServer, type MetricsServerDeps } from "../../../src/metrics/server.ts";
import type { MetricsTls } from "../../../src/metrics/tls-files.ts";
import type { TaskState } from "../../../src/model/state/task-state.ts";
import type { RaftStatus } from "../../../src/raft/core/types.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const quiet = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => quiet,
};

function lines(text: string, prefix: string): string[] {
  return text.split("\n").filter(line => line.startsWith(prefix));
}

t.test("metrics have the format of Prometheus", async t => {
  const text = exposition([
    gauge("a", 'what \\ it\nis "x"', 1.5, { x: 'q"\\\n' }),
    counter("b_total", "b", 3),
    family("gauge", "none", "left out", []),
  ]);
  t.equal(
    text,
    [
      '# HELP a what \\\\ it\\nis "x"',
      "# TYPE a gauge",
      'a{x="q\\"\\\\\\n"} 1.5',
      "# HELP b_total b",
      "# TYPE b_total counter",
      "b_total 3",
      "",
    ].join("\n"),
  );
});

const ROOT = resolve(import.meta.dirname, "../../..");

t.test("alert rules use existing metrics", async t => {
  const rules = readFileSync(join(ROOT, "docs/alerts.yaml"), "utf8");
  const sources = readdirSync(join(ROOT, "src"), { recursive: true, encoding: "utf8" })
    .filter(file => file.startsWith("metrics/core/") || file.endsWith("/metric-families.ts"))
    .map(file => readFileSync(join(ROOT, "src", file), "utf8"));
  const asked = new Set(rules.match(/\bswarmd?_[a-z0-9_]+/g));
  t.ok(asked.size > 10);
  for (const name of asked) t.ok(sources.join("").includes(`"${name}"`), name);
});

const hasPromtool = spawnSync("promtool", ["--version"]).status === 0;
const skip = hasPromtool || process.env["CI"] === "true" ? false : "needs promtool";
t.test("alerts fire", { skip }, async t => {
  const { status, stdout, stderr } = spawnSync(
    "promtool",
    ["test", "rules", join(ROOT, "test/support/alerts.yaml")],
    { encoding: "utf8" },
  );
  t.equal(status, 0, `promtool accepts the rules: ${stdout}${stderr}`);
});

t.test("a histogram has cumulative buckets", async t => {
  const histogram = new Histogram([1, 2]);
  for (const value of [0.5, 1, 1.5, 9]) histogram.observe(value);
  t.strictSame(lines(exposition([histogram.family("h", "h")]), "h"), [
    'h_bucket{le="1"} 2',
    'h_bucket{le="2"} 3',
    'h_bucket{le="+Inf"} 4',
    "h_sum 12",
    "h_count 4",
  ]);
});

t.test("metrics of the state have the names of swarm mode", async t => {
  const store = new MemoryStore(new VirtualClock());
  const status = (state: "ready" | "down") => ({ ...aNode({ id: "" }).status, state });
  const nodes = [
    aNode({ id: "up", status: status("ready") }),
    aNode({ id: "down", status: status("down") }),
  ];
  for (const row of nodes) store.put({ op: "create", table: "nodes", row });
  const modes = { web: { Replicated: { Replicas: 2 } }, agent: { Global: {} } };
  for (const [id, Mode] of Object.entries(modes)) {
    store.put(...createService(aService({ id, spec: { Name: id, Mode } })));
  }
  const tasks: readonly (readonly [string, string, TaskState, "running" | "shutdown"])[] = [
    ["web", "up", "running", "running"],
    ["web", "up", "failed", "shutdown"],
    ["web", "down", "running", "running"],
    ["agent", "up", "running", "running"],
    ["agent", "down", "running", "running"],
    ["", "up", "running", "running"],
  ];
  for (const [i, [serviceId, nodeId, state, desiredState]] of tasks.entries()) {
    const slot = serviceId === "web" ? i + 1 : 0;
    const names = { id: `t${i}`, serviceId, serviceName: serviceId, slot, nodeId };
    const row = aTask({ ...names, desiredState, status: aStatus(state) });
    store.put({ op: "create", table: "tasks", row });
  }
  const text = exposition(stateFamilies(store.view));
  t.strictSame(lines(text, "swarm_manager_nodes"), [
    'swarm_manager_nodes{state="ready"} 1',
    'swarm_manager_nodes{state="down"} 1',
    'swarm_manager_nodes{state="unknown"} 0',
    'swarm_manager_nodes{state="disconnected"} 0',
  ]);
  t.match(text, /^swarm_manager_tasks_total\{state="running"\} 5$/m);
  t.match(text, /^swarm_manager_tasks_total\{state="new"\} 0$/m);
  t.match(text, /^swarm_manager_services_total 2$/m);
  t.match(text, /^swarm_manager_secrets_total 0$/m);
  t.match(text, /^swarm_manager_configs_total 0$/m);
  t.strictSame(lines(text, "swarmd_service_tasks{"), [
    'swarmd_service_tasks{service="web",service_id="web",state="running"} 1',
    'swarmd_service_tasks{service="web",service_id="web",state="failed"} 1',
    'swarmd_service_tasks{service="agent",service_id="agent",state="running"} 1',
  ]);
  t.strictSame(lines(text, "swarmd_service_tasks_desired{"), [
    'swarmd_service_tasks_desired{service="web",service_id="web"} 2',
    'swarmd_service_tasks_desired{service="agent",service_id="agent"} 1',
  ]);
});

t.test("a node that goes to another cluster shows the metrics of that one", async t => {
  const counts = new StateCounts();
  const nodesIn = (state: "ready" | "down"): string => {
    const store = new MemoryStore(new VirtualClock());
    const status = { state, message: "", addr: "" };
    store.put({ op: "create", table: "nodes", row: aNode({ id: "n", status }) });
    const text = exposition(counts.of(store.view));
    t.equal(counts.of(store.view), counts.of(store.view), "an unchanged state is counted once");
    return lines(text, "swarm_manager_nodes")
      .filter(line => line.endsWith(" 1"))
      .join();
  };
  t.equal(nodesIn("ready"), 'swarm_manager_nodes{state="ready"} 1');
  t.equal(nodesIn("down"), 'swarm_manager_nodes{state="down"} 1');
});

t.test("a service whose tasks fail again and again lacks them all the time", async t => {
  const store = new MemoryStore(new VirtualClock());
  const spec = { Name: "web", Mode: { Replicated: { Replicas: 2 } } };
  store.put(...createService(aService({ id: "web", spec })));
  for (const [id, slot, state, desiredState] of [
    ["failed", 1, "failed", "shutdown"],
    // It waits for the restart delay.
    ["next", 1, "ready", "ready"],
    ["old", 2, "running", "running"],
    // An update prepares it while the old one runs.
    ["new", 2, "preparing", "ready"],
  ] as const) {
    const place = { serviceId: "web", serviceName: "web", nodeId: "n", slot };
    const row = aTask({ id, ...place, desiredState, status: aStatus(state) });
    store.put({ op: "create", table: "tasks", row });
  }
  t.strictSame(lines(exposition(stateFamilies(store.view)), "swarmd_service_tasks_desired{"), [
    'swarmd_service_tasks_desired{service="web",service_id="web"} 2',
  ]);
});

t.test("metrics of the log and the managers", async t => {
  const status: RaftStatus = {
    id: 1,
    term: 7,
    vote: 1,
    commit: 90,
    applied: 89,
    lastIndex: 100,
    role: "leader",
    leaderId: 1,
    lastTerm: 1,
    transferTarget: 0,
    conf: { voters: [1, 2], votersOutgoing: [], learners: [3], learnersNext: [], autoLeave: false },
    progress: [1, 2, 3].map(id => ({
      id,
      match: 110 - id * 10,
      next: 0,
      state: "replicate",
      learner: id === 3,
      recentlyActive: true,
      paused: false,
      inflightMessages: 0,
      inflightFull: false,
      pendingSnapshot: 0,
    })),
  };
  const counts = {
    proposed: 5,
    proposalsRefused: 1,
    proposalsWaiting: 2,
    entriesPending: 3,
    readTimeouts: 0,
    snapshotsTaken: 0,
    snapshotsSent: 0,
    snapshotsReceived: 0,
    snapshotFailures: 0,
    pauses: 0,
  };
  const text = exposition(
    raftFamilies({
      status,
      counts,
      leaderChanges: 4,
      names: new Map([[2, "node2"]]),
      reachable: id => id === 2,
    }),
  );
  for (const line of [
    "swarm_manager_leader 1",
    "swarmd_raft_term 7",
    "swarmd_raft_commit_index 90",
    "swarmd_raft_applied_index 89",
    "swarmd_raft_leader_changes_total 4",
    "swarmd_raft_proposals_waiting 2",
    'swarmd_raft_peer_lag_entries{peer="node2"} 10',
    'swarmd_raft_peer_lag_entries{peer="3"} 20',
    'swarmd_raft_peer_reachable{peer="node2"} 1',
    'swarmd_raft_peer_reachable{peer="3"} 0',
  ]) {
    t.ok(text.split("\n").includes(line), line);
  }
});

t.test("a node without a cluster has no metrics of one", async t => {
  const text = exposition(
    nodeFamilies({
      version: "1",
      nodeId: "",
      clusterId: "",
      isManager: false,
      isServed: false,
      hasEngine: true,
      overlay: null,
      loop: { meanMs: 1, p99Ms: 20, maxMs: 50, stalls: 2, longestStallMs: 500 },
      process: { residentBytes: 5, heapUsedBytes: 4, cpuSeconds: 3, startedAtSeconds: 2 },
    }),
  );
  t.strictSame(lines(text, "swarm_"), []);
  t.match(text, /^swarmd_event_loop_delay_seconds\{stat="p99"\} 0\.02$/m);
  t.match(text, /^process_resident_memory_bytes 5$/m);
});

t.test("a manager records changes of the leader and the starts of tasks", async t => {
  const record = new ManagerCounters();
  for (const leaderId of [0, 1, 1, 0, 2, 1]) {
    record.sawLeader({ role: "follower", term: 1, leaderId });
  }
  t.equal(record.leaderChanges, 2);
  const task = (runningSinceMs: number) => ({ createdAtMs: 1_000, runningSinceMs });
  const event = (before: object | null, after: object | null) => ({
    table: "tasks",
    id: "t",
    before,
    after,
  });
  const events = [
    event(null, task(0)),
    event(task(0), task(3_000)),
    event(task(3_000), task(3_000)),
    event(task(0), null),
  ];
  record.committed({ index: 1, nowMs: 0, events } as never);
  record.tookSnapshot(2_000);
  t.match(exposition([record.snapshots.family("s", "s")]), /^s_sum 2$/m);
  const text = exposition([record.schedulingDelays.family("d", "d")]);
  t.strictSame(lines(text, "d_").slice(-2), ["d_sum 2", "d_count 1"]);
});

t.test("an unhealthy node names the reasons", async t => {
  const well = {
    state: "active",
    problem: "",
    isManager: true,
    hasLeader: true,
    isServed: true,
    hasEngine: true,
  } as const;
  t.strictSame(healthOf(well), { healthy: true, engine: true, reasons: [] });
  const alone = healthOf({ ...well, hasEngine: false });
  t.strictSame(
    alone,
    { healthy: true, engine: false, reasons: [] },
    "a manager without an Engine counts as healthy",
  );
  t.match(readinessOf(alone), {
    healthy: false,
    reasons: exactly([/Docker Engine .* does not answer/]),
  });
  t.strictSame(readinessOf(healthOf(well)), healthOf(well));
  const reasons = (facts: object): string => healthOf({ ...well, ...facts }).reasons.join("|");
  t.match(reasons({ hasLeader: false }), /^no leader is known/);
  t.match(reasons({ isServed: false }), /^this node is not connected to a manager/);
  t.match(
    reasons({ state: "inactive", isServed: false }),
    /^this node is not part of a swarm[^|]*$/,
  );
  t.match(reasons({ state: "locked", isServed: false }), /^this manager is locked[^|]*$/);
  t.equal(reasons({ problem: "broken" }), "broken");
});

t.test("addresses", async t => {
  t.strictSame(parseHttpAddress("[::1]:9"), { host: "::1", port: 9 });
  for (const bad of ["", "9323", "eth0:1", "1.2.3.4", "1.2.3.4:99999", ":1"]) {
    t.equal(parseHttpAddress(bad), null, bad);
  }
  for (const host of ["127.0.0.1", "127.1.2.3", "::1", "localhost"]) t.ok(isLoopback(host), host);
  for (const host of ["0.0.0.0", "::", "10.0.0.1"]) t.notOk(isLoopback(host), host);
});

t.test("an address that others can reach needs mutual TLS", async t => {
  const load = async (flags: Readonly<Record<string, string>>) =>
    (await loadConfig({ flags, env: {}, file: { path: "/nonexistent", required: false } }))
      .httpAddr;
  const tls = { "http-cert": "/c", "http-key": "/k", "http-client-ca": "/a" };
  t.equal(await load({}), "");
  t.equal(await load({ "http-addr": "127.0.0.1:9323" }), "127.0.0.1:9323");
  t.equal(await load({ "http-addr": "0.0.0.0:9323", ...tls }), "0.0.0.0:9323");
  await t.rejects(load({ "http-addr": "0.0.0.0:9323" }), {
    message: /--http-addr 0\.0\.0\.0:9323 can be reached from other hosts: set up mutual TLS/,
  });
  await t.rejects(load({ "http-addr": "127.0.0.1:1", "http-cert": "/c" }), {
    message: /must be used together/,
  });
  await t.rejects(load({ "http-addr": "eth0:9323" }), { message: /must be ADDRESS:PORT/ });
});

interface Answer {
  readonly status: number;
  readonly body: string;
  readonly localPort: number;
}

function ask(
  port: number,
  path: string,
  tls: RequestOptions | null = null,
  agent: Agent | false = false,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const read = (answer: import("node:http").IncomingMessage): void => {
      let body = "";
      answer.on("data", chunk => {
        body += String(chunk);
      });
      const { localPort = 0 } = answer.socket;
      answer.on("end", () => resolve({ status: answer.statusCode ?? 0, body, localPort }));
    };
    const where = { host: "127.0.0.1", port, path, agent };
    const request = tls === null ? get(where, read) : getTls({ ...where, ...tls }, read);
    request.on("error", reject);
  });
}

interface Served {
  readonly healthy?: boolean;
  readonly engine?: boolean;
  readonly clock?: Clock;
  readonly logger?: Logger;
}

function depsOf(served: Served): MetricsServerDeps {
  const { healthy = true, engine = true, clock = new VirtualClock(), logger = quiet } = served;
  const reasons = healthy ? [] : ["because"];
  return {
    families: () => Promise.resolve([gauge("up", "up", 1)]),
    health: () => Promise.resolve({ healthy, engine, reasons }),
    clock,
    logger,
  };
}

async function serve(t: Test, tls: MetricsTls | null, served: Served = {}): Promise<number> {
  const address = { host: "127.0.0.1", port: 0 };
  const server = new MetricsServer({ address, tls }, depsOf(served));
  t.teardown(() => server.close());
  return server.start();
}

t.test("metrics and health checks over HTTP", async t => {
  const port = await serve(t, null);
  t.match(await ask(port, "/metrics"), { status: 200, body: /^# HELP up up\n/ });
  const well = '{"healthy":true,"engine":true,"reasons":[]}\n';
  t.match(await ask(port, "/healthz"), { status: 200, body: well });
  t.match(await ask(port, "/readyz"), { status: 200, body: well });
  t.match(await ask(port, "/livez"), { status: 200, body: "ok\n" });
  t.match(await ask(port, "/"), { status: 404 });
  const ill = await serve(t, null, { healthy: false });
  t.match(await ask(ill, "/healthz"), { status: 503, body: /because/ });
  t.match(await ask(ill, "/livez"), { status: 200 });
  const alone = await serve(t, null, { engine: false });
  t.match(await ask(alone, "/healthz"), { status: 200, body: /"engine":false/ });
  t.match(await ask(alone, "/readyz"), { status: 503, body: /Engine of this host does not/ });
  const address = { host: "127.0.0.1", port };
  const second = new MetricsServer({ address, tls: null }, depsOf({}));
  await t.rejects(second.start(), { message: /cannot serve metrics on .*EADDRINUSE/ });
});

/** Connects without sending anything. Resolves with the sockets when all are open. */
async function connectSilently(t: Test, port: number, count: number): Promise<readonly Socket[]> {
  const sockets = Array.from({ length: count }, () => connect(port, "127.0.0.1").resume());
  t.teardown(() => sockets.forEach(socket => void socket.destroy()));
  await Promise.all(
    sockets.map(socket =>
      once(
        socket.on("error", () => undefined),
        "connect",
      ),
    ),
  );
  return sockets;
}

t.test("silent connections do not keep clients out, and are closed soon", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const { cert, key } = selfSigned(dir, "own");
  const pem = { ca: readFileSync(cert), cert: readFileSync(cert), key: readFileSync(key) };
  for (const tls of [null, { cert, key, clientCa: cert }]) {
    const port = await serve(t, tls);
    const agent = new (tls === null ? Agent : TlsAgent)({ keepAlive: true, maxSockets: 1 });
    t.teardown(() => agent.destroy());
    const first = await ask(port, "/livez", tls && pem, agent);
    const silent = await connectSilently(t, port, 200);
    const second = await ask(port, "/livez", tls && pem, agent);
    t.match([first, second], [{ status: 200 }, { status: 200 }]);
    t.equal(second.localPort, first.localPort, "the client keeps its connection");
    t.match(await ask(port, "/livez", tls && pem), { status: 200 }, "another client can connect");
    await eventually(() => silent.every(({ closed }) => closed), { what: "all are closed" });
  }
});

t.test("the server stops while a client has not said anything", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const own = selfSigned(dir, "own");
  const address = { host: "127.0.0.1", port: 0 };
  const server = new MetricsServer({ address, tls: { ...own, clientCa: own.cert } }, depsOf({}));
  const [silent] = await connectSilently(t, await server.start(), 1);
  await server.close();
  t.ok(await eventually(() => silent?.closed, { what: "the connection is closed" }));
});

interface Pair {
  readonly cert: string;
  readonly key: string;
}

function selfSigned(dir: string, name: string): Pair {
  const [cert, key] = [join(dir, `${name}.pem`), join(dir, `${name}.key`)];
  const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];
  const subject = ["-subj", `/CN=${name}`, "-addext", "subjectAltName=IP:127.0.0.1"];
  execFileSync(
    "openssl",
    ["req", "-x509", ...curve, ...subject, "-keyout", key, "-out", cert, "-days", "2"],
    { stdio: "ignore" },
  );
  return { cert, key };
}

t.test("replaced certificates are used if they match", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const [old, next, client] = ["old", "next", "client"].map(name => selfSigned(dir, name));
  if (old === undefined || next === undefined || client === undefined) throw new Error("no pairs");
  const said: string[] = [];
  const say = (message: string): void => void said.push(message);
  const clock = new VirtualClock();
  const own = { cert: join(dir, "own.pem"), key: join(dir, "own.key"), clientCa: client.cert };
  copyFileSync(old.cert, own.cert);
  copyFileSync(old.key, own.key);
  const logger = { ...quiet, info: say, warn: say };
  const port = await serve(t, own, { clock, logger });
  const trusting = (who: Pair): RequestOptions => ({
    ca: readFileSync(who.cert),
    cert: readFileSync(client.cert),
    key: readFileSync(client.key),
  });
  t.match(await ask(port, "/livez", trusting(old)), { status: 200 });

  copyFileSync(next.cert, own.cert);
  for (let looks = 0; looks < 2; looks += 1) {
    clock.advance(10_000);
    await eventually(() => clock.pending > 0, { what: "the next check" });
  }
  await eventually(() => said.length > 0, { what: "the fault" });
  t.match(
    said,
    exactly([/cannot be used; keeping the old one/]),
    "a key that does not fit is reported, and the old certificate stays",
  );
  t.match(await ask(port, "/livez", trusting(old)), { status: 200 });

  copyFileSync(next.key, own.key);
  clock.advance(10_000);
  await eventually(() => said.length > 1, { what: "the new certificate" });
  t.match(said.slice(1), exactly([/reloaded/]));
  t.match(await ask(port, "/livez", trusting(next)), { status: 200 });
  await t.rejects(ask(port, "/livez", trusting(old)));
});

t.test("invalid certificates are refused at the start", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const [one, other] = [selfSigned(dir, "one"), selfSigned(dir, "other")];
  const address = { host: "127.0.0.1", port: 0 };
  const open = (tls: MetricsTls): MetricsServer => new MetricsServer({ address, tls }, depsOf({}));
  t.throws(() => open({ cert: one.cert, key: other.key, clientCa: one.cert }), {
    code: "invalid_argument",
    message: /^--http-cert, --http-key, --http-client-ca: /,
  });
  t.throws(() => open({ ...one, clientCa: join(dir, "none.pem") }), {
    message: /^--http-client-ca: ENOENT/,
  });
  const [empty, half, keyless] = ["empty", "half", "keyless"].map(name => join(dir, name));
  if (!empty || !half || !keyless) throw new Error("no paths");
  writeFileSync(empty, "");
  writeFileSync(
    half,
    readFileSync(one.cert, "utf8") + readFileSync(other.cert, "utf8").slice(0, 99),
  );
  for (const clientCa of [empty, half, one.key]) {
    t.throws(() => open({ ...one, clientCa }), {
      code: "invalid_argument",
      message: /^--http-client-ca contains no (valid )?certificate/,
    });
  }
  t.throws(() => open({ ...one, cert: empty, clientCa: one.cert }), {
    message: /^--http-cert contains/,
  });
  t.throws(() => open({ ...one, key: empty, clientCa: one.cert }), {
    message: /^--http-key contains/,
  });
});

t.test("an empty file does not replace the authorities", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const [own, client] = [selfSigned(dir, "own"), selfSigned(dir, "client")];
  const clientCa = join(dir, "clients.pem");
  copyFileSync(client.cert, clientCa);
  const said: string[] = [];
  const warn = (_text: string, fields?: object): void => void said.push(JSON.stringify(fields));
  const clock = new VirtualClock();
  const port = await serve(t, { ...own, clientCa }, { clock, logger: { ...quiet, warn } });
  writeFileSync(clientCa, "");
  clock.advance(10_000);
  await eventually(() => said.length > 0, { what: "the fault" });
  t.match(said, exactly([/--http-client-ca contains no certificate/]));
  const ca = readFileSync(own.cert);
  const as = { ca, cert: readFileSync(client.cert), key: readFileSync(client.key) };
  t.match(await ask(port, "/livez", as), { status: 200 });
  await t.rejects(ask(port, "/livez", { ca }));
});

t.test("with TLS, clients need a certificate of the authority", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-metrics-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  const make = (name: string): Pair => selfSigned(dir, name);
  const [own, client, stranger] = [make("own"), make("client"), make("stranger")];
  const port = await serve(t, { ...own, clientCa: client.cert });
  const as = (who: { readonly cert: string; readonly key: string }): RequestOptions => ({
    ca: readFileSync(own.cert),
    cert: readFileSync(who.cert),
    key: readFileSync(who.key),
  });
  t.match(await ask(port, "/metrics", as(client)), { status: 200 });
  await t.rejects(ask(port, "/metrics", as(stranger)));
  await t.rejects(ask(port, "/metrics", { ca: readFileSync(own.cert) }));
  await t.rejects(ask(port, "/metrics"));
});
