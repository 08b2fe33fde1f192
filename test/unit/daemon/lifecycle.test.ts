import { createPublicKey } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { OwnApiCredentials } from "../../../src/api/access/credentials.ts";
import { AuditLog } from "../../../src/api/audit/audit-log.ts";
import type { InitRequest } from "../../../src/api/ports.ts";
import { type Clock, timerOf } from "../../../src/base/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { nodeRemoval } from "../../../src/control/ops/nodes/nodes.ts";
import { type DaemonConfig, SETTINGS } from "../../../src/daemon/config.ts";
import { NodeStateFile } from "../../../src/daemon/disk/node-state.ts";
import { Lifecycle } from "../../../src/daemon/lifecycle.ts";
import { SwarmEventRelay } from "../../../src/daemon/node/event-relay.ts";
// A node loads this when it becomes a manager. Translating it then would use up its time-outs.
import "../../../src/daemon/node/manager.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { HostProbe } from "../../../src/overlay/host-probe.ts";
import { type RootCa, signNodeCertificate } from "../../../src/pki/ca.ts";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { KernelRng, newIdSource } from "../../../src/system/kernel-rng.ts";
import { realClock } from "../../../src/system/real.ts";
import { IdentityStore } from "../../../src/tls/identity-store.ts";
import { newUnlockKey } from "../../../src/tls/unlock-key.ts";
import { TASK_LABEL, TASK_NAME_LABEL } from "../../../src/worker/core/container-config.ts";
import { eventually, NO_TIMEOUT } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { freePort } from "../../support/raft-grpc-node.ts";
import { TestCa, testRng } from "../../support/test-ca.ts";

t.setTimeout(NO_TIMEOUT);
const never = new AbortController().signal;
const DAY_MS = 86_400_000;

const ENGINE = {
  ID: "ENGINE",
  Name: "host",
  ServerVersion: "27.0.0",
  OSType: "linux",
  Architecture: "x86_64",
  NCPU: 1,
  MemTotal: 1024,
  Labels: [],
  Runtimes: {},
  SecurityOptions: [],
  Plugins: { Volume: [], Network: [], Log: [] },
  Swarm: { LocalNodeState: "inactive" },
};

/** A host with an Engine of its own, and a daemon that can be opened again. */
interface Host {
  readonly addr: string;
  readonly dataDir: string;
  readonly engine: FakeEngine;
  open(parts?: {
    readonly advertiseAddr?: string;
    readonly interfaces?: () => Promise<Record<string, { address: string; internal: boolean }[]>>;
    readonly clock?: Clock;
  }): Promise<Lifecycle>;
}

/** Limits that would keep the process running after the tests. Here they have none. */
const LIMITS = ["forming the cluster", "leaving the cluster", "the start", "stopping the tasks"];

function clockWith(delays: Readonly<Record<string, number>>): Clock {
  const setTimer: Clock["setTimer"] = (name, delayMs, fn) => {
    if (LIMITS.includes(name) && delays[name] === undefined) return timerOf(() => undefined);
    // The founder waits for no Engine.
    return realClock.setTimer(name, { "founder ready": 0, ...delays }[name] ?? delayMs, fn);
  };
  return { ...realClock, setTimer };
}

async function newHost(t: Test, dataDir: string): Promise<Host> {
  const engine = new FakeEngine();
  engine.json("GET /containers/json", []);
  engine.json("GET /info", ENGINE);
  engine.json("GET /networks/bridge", { Created: "2026-01-01T01:00:00Z" });
  engine.on("GET /events", (_request, response) => response.writeHead(200).flushHeaders());
  await engine.start();
  t.teardown(() => engine.close());
  const addr = `127.0.0.1:${await freePort()}`;
  const defaults = Object.fromEntries(
    Object.entries(SETTINGS).map(([name, { fallback }]) => [name, fallback]),
  ) as unknown as DaemonConfig;
  return {
    addr,
    dataDir,
    engine,
    open: async ({ advertiseAddr = addr, interfaces, clock = clockWith({}) } = {}) => {
      const own = { dataDir, listenAddr: addr, advertiseAddr, pluginSocket: "" };
      const config = { ...defaults, ...own, engineSocket: engine.socketPath };
      const shared = { clock, rng: new KernelRng(), ids: newIdSource(), logger: silentLogger };
      return Lifecycle.open(
        { config, runDir: join(dataDir, "run") },
        {
          ...shared,
          commands,
          probe: new HostProbe({ commands }),
          requests: new AuditLog({ dataDir }, shared),
          events: new SwarmEventRelay(),
          credentials: new OwnApiCredentials(shared),
          ownResources: () => [],
          ...(interfaces !== undefined && { interfaces }),
        },
      );
    },
  };
}

function initRequest(addr: string, more: Partial<InitRequest> = {}): InitRequest {
  return {
    listenAddr: addr,
    advertiseAddr: "",
    dataPathAddr: "",
    dataPathPort: 4789,
    defaultAddrPool: ["10.0.0.0/8"],
    subnetSize: 24,
    forceNewCluster: false,
    autoLockManagers: false,
    availability: "active",
    spec: DEFAULT_SWARM_SPEC,
    ...more,
  };
}

/** A manager and a node that has joined it. */
async function twoNodes(t: Test, role: "worker" | "manager", clock = clockWith({})) {
  const dir = t.testdir({ one: {}, two: {} });
  const [one, two] = [await newHost(t, join(dir, "one")), await newHost(t, join(dir, "two"))];
  const [first, second] = [await one.open(), await two.open({ clock })];
  await first.init(initRequest(one.addr), never);
  const [cluster] = first.node?.manager?.store.view.table("cluster").all() ?? [];
  await second.join(
    {
      remoteAddrs: [one.addr],
      joinToken: cluster?.joinTokens[role] ?? "",
      listenAddr: two.addr,
      advertiseAddr: "",
      dataPathAddr: "",
      availability: "active",
    },
    never,
  );
  return { first, second, hosts: [one, two] as const, engine: two.engine };
}

t.test("a new node asks its Engine once for what makes the Engine start programs", async t => {
  const { first, second, hosts } = await twoNodes(t, "worker");
  for (const { engine } of hosts) {
    await eventually(() => engine.requests.includes("GET /containers/json"), { what: "the audit" });
    const costly = engine.requests.filter(request => /^GET \/(version|info)$/.test(request));
    t.strictSame(costly, ["GET /version", "GET /info"]);
  }
  await Promise.all([first.close(), second.close()]);
});

/** Two managers. The Engine of the second one does not end its containers. */
async function twoManagers(t: Test, clock = clockWith({})) {
  const { first, second, engine } = await twoNodes(t, "manager", clock);
  const voters = (): number => first.node?.manager?.raft.status().conf.voters.length ?? 0;
  t.equal(voters(), 2);
  const asked = { count: 0 };
  engine.on("GET /containers/json", () => {
    asked.count += 1;
  });
  return { first, second, voters, asked };
}

const commands = new HostCommands({ clock: realClock });

t.test("an interrupted `leave --force` leaves a manager in its cluster", async t => {
  const { first, second, voters, asked } = await twoManagers(t);
  const interrupt = new AbortController();
  const leaving = second.leave(true, interrupt.signal);
  leaving.catch(() => undefined);
  await eventually(() => asked.count > 0, { what: "the node ends its containers" });
  interrupt.abort(new Error("Ctrl-C"));
  await t.rejects(leaving);
  t.match(second.state(), { localNodeState: "active", isManager: true });
  t.equal(voters(), 2);
  await second.close();
  await first.close();
});

t.test("a manager gives its vote back although its containers do not end", async t => {
  const { first, second, voters } = await twoManagers(t, clockWith({ "leaving the cluster": 100 }));
  await second.leave(true, never);
  t.equal(second.state().localNodeState, "inactive");
  t.equal(voters(), 1, "else the other manager has no quorum");
  await first.node?.manager?.raft.readBarrier(AbortSignal.timeout(20_000));
  await second.close();
  await first.close();
});

t.test("a locked manager stays locked if it cannot start", async t => {
  const host = await newHost(t, t.testdir());
  const before = await host.open();
  await before.init(initRequest(host.addr, { autoLockManagers: true }), never);
  const key = await before.unlockKey(never);
  await eventually(() => isLocked(host.dataDir), { what: "the key on disk is encrypted" });
  await before.close();

  const interfaces: Record<string, { address: string; internal: boolean }[]> = {};
  const node = await host.open({ advertiseAddr: "eth9", interfaces: async () => interfaces });
  await t.rejects(node.init(initRequest(host.addr, { forceNewCluster: true }), never), {
    message: /swarm unlock/,
  });
  await t.rejects(node.unlock(key, never), { message: /advertise address.*no interface 'eth9'/ });
  t.equal(node.state().localNodeState, "locked", "else `init` or `join` would erase its log");
  await t.rejects(node.init(initRequest(host.addr), never), { message: /already part of a swarm/ });
  await t.rejects(node.leave(true, AbortSignal.abort(new Error("Ctrl-C"))), { message: "Ctrl-C" });
  t.equal(node.state().localNodeState, "locked", "an interrupted leave changes nothing");
  interfaces["eth9"] = [{ address: "127.0.0.1", internal: false }];

  const answer = Promise.withResolvers<typeof interfaces>();
  const stopping = await host.open({ advertiseAddr: "eth9", interfaces: () => answer.promise });
  const unlocking = stopping.unlock(key, never);
  await stopping.close();
  answer.resolve(interfaces);
  await t.rejects(unlocking, { message: /the daemon is stopping/ });
  t.equal(stopping.node, null, "an unlock starts no node after the daemon has stopped its own");

  await node.unlock(key, never);
  t.match(node.state(), { localNodeState: "active", isManager: true });
  await node.close();
});

t.test("a crash during a demotion leaves nothing of the manager", async t => {
  const host = await newHost(t, t.testdir({ raft: { old: "" } }));
  const { addr, dataDir } = host;
  const identity = await IdentityStore.open({ dataDir }, { logger: silentLogger });
  const unlockKey = newUnlockKey();
  await identity.replace(await (await TestCa.create()).identity("worker"));
  await identity.protect(unlockKey);
  const stateFile = new NodeStateFile(join(dataDir, "node.json"));
  await stateFile.save({
    format: 1,
    listenAddr: addr,
    advertiseAddr: addr,
    dataPathAddr: "",
    raftId: 7,
    raftJoined: true,
    managers: [`127.0.0.1:${await freePort()}`],
  });
  const node = await host.open();
  await node.unlock(unlockKey, never);
  await eventually(async () => !(await isLocked(dataDir)), { what: "no key is needed any more" });
  t.match(await stateFile.load(), { raftId: 0, raftJoined: false });
  t.notOk(existsSync(join(dataDir, "raft")));
  await node.close();
});

t.test("a removed node ends its containers before it leaves", async t => {
  const { first, second, engine } = await twoNodes(t, "worker");
  const Labels = { [TASK_LABEL]: "t1", [TASK_NAME_LABEL]: "web.1" };
  engine.json("GET /containers/json", [{ Id: "c1", Names: ["/web.1"], Labels, State: "running" }]);
  const [asked, ends] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  engine.on("POST /containers/c1/stop", async (_request, response) => {
    asked.resolve();
    await ends.promise;
    response.writeHead(204).end();
  });
  const store = first.node?.manager?.store;
  const removal = store === undefined ? [] : nodeRemoval(store.view, second.state().nodeId, 0);
  await store?.submit(removal, never);
  await asked.promise;
  const leaving = second.leave(true, never);
  ends.resolve();
  await leaving;
  t.ok(engine.requests.includes("DELETE /containers/c1"));
  await second.close();
  await first.close();
});

/** Gives a closed manager a certificate of its cluster that was issued at another time. */
async function reissue(
  dataDir: string,
  root: RootCa,
  when: { readonly nowMs: number; readonly expiryMs: number },
): Promise<string> {
  const identity = await IdentityStore.open({ dataDir }, { logger: silentLogger });
  const { nodeId, clusterId, role, keyPem, caPem } = identity.current();
  const name = { nodeId, clusterId, role };
  const publicKey = createPublicKey(keyPem);
  const certPem = signNodeCertificate({ publicKey, name, ...when }, root, testRng);
  await identity.replace({ certPem, keyPem, caPem });
  return certPem;
}

const rootOf = ({ node }: Lifecycle): RootCa => {
  const [cluster] = node?.manager?.store.view.table("cluster").all() ?? [];
  return cluster?.rootCa ?? { certPem: "", keyPem: "" };
};

t.test("a cluster of one manager goes on after its certificate has ended", async t => {
  const host = await newHost(t, t.testdir());
  const nowMs = realClock.nowMs();
  let node = await host.open();
  await node.init(initRequest(host.addr), never);
  const root = rootOf(node);
  const cases = {
    "the host was off for long": { nowMs: nowMs - 9 * DAY_MS, expiryMs: DAY_MS },
    "the clock was ahead": { nowMs: nowMs + 9 * DAY_MS, expiryMs: 90 * DAY_MS },
  };
  for (const [what, when] of Object.entries(cases)) {
    await node.close();
    await reissue(host.dataDir, root, when);
    node = await host.open();
    await node.resumed();
    t.ok(node.node?.manager, "it can answer the requests that have waited for it");
    await eventually(() => node.node?.worker?.isConnected === true, { what });
    t.equal(node.node?.problem, null, what);
  }
  await node.close();
});

t.test("a node comes back after its certificate has ended", async t => {
  const { first, second, hosts } = await twoNodes(t, "worker");
  const [, host] = hosts;
  const { nodeId: id } = second.state();
  await second.close();
  const when = { nowMs: realClock.nowMs() - 9 * DAY_MS, expiryMs: DAY_MS };
  const certificatePem = await reissue(host.dataDir, rootOf(first), when);
  const patch = { op: "patch", table: "nodes", id, fields: { certificatePem } } as const;
  await first.node?.manager?.store.submit([patch], never);
  const back = await host.open();
  await eventually(() => back.node?.worker?.isConnected === true, { what: "a session" });
  t.equal(back.node?.problem, null);
  await back.close();
  await first.close();
});

t.test("managers elect a leader after all their certificates have ended", async t => {
  const { first, second, hosts } = await twoNodes(t, "manager");
  const when = { nowMs: realClock.nowMs() - 9 * DAY_MS, expiryMs: DAY_MS };
  const nodes = [first, second];
  const patches = nodes.map(async (node, i) => {
    const certificatePem = await reissue(hosts[i]?.dataDir ?? "", rootOf(first), when);
    const { nodeId: id } = node.state();
    return { op: "patch", table: "nodes", id, fields: { certificatePem } } as const;
  });
  await first.node?.manager?.store.submit(await Promise.all(patches), never);
  const indexes = (): unknown[] => nodes.map(({ node }) => node?.manager?.store.view.index);
  await eventually(() => new Set(indexes()).size === 1, { what: "the same state on both" });
  await Promise.all(nodes.map(node => node.close()));
  const back = await Promise.all(hosts.map(host => host.open()));
  const isServed = ({ node }: Lifecycle): boolean => node?.worker?.isConnected === true;
  await eventually(() => back.every(isServed), { what: "sessions of both" });
  await eventually(() => back.every(({ node }) => node?.problem === null), { what: "no problem" });
  for (const node of back) await node.close();
});

async function isLocked(dataDir: string): Promise<boolean> {
  return (await IdentityStore.open({ dataDir }, { logger: silentLogger })).locked;
}
