import { rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import t from "tap";
import { OwnApiCredentials } from "../../../src/api/access/credentials.ts";
import { AuditLog } from "../../../src/api/audit/audit-log.ts";
import type { InitRequest } from "../../../src/api/ports.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type DaemonConfig, SETTINGS } from "../../../src/daemon/config.ts";
import { Lifecycle } from "../../../src/daemon/lifecycle.ts";
import { SwarmEventRelay } from "../../../src/daemon/node/event-relay.ts";
// A node loads this when it becomes a manager. Translating it then would use up its time-outs.
import "../../../src/daemon/node/manager.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { HostProbe } from "../../../src/overlay/host-probe.ts";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { KernelRng, newIdSource } from "../../../src/system/kernel-rng.ts";
import { realClock } from "../../../src/system/real.ts";
import { disksOf } from "../../support/disk-steps.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

/**
 * The power may fail at any write of `init` or `join`. After the next start, the node is either in
 * the cluster or not.
 */

t.setTimeout(NO_TIMEOUT);
const { signal } = new AbortController();
const engine = new FakeEngine();
t.before(() => engine.start());
t.teardown(() => engine.close());

/** Overlay networks are off, so no program is run. */
const commands = new HostCommands({ clock: realClock });
const probe = new HostProbe({ commands });
const deps = {
  ownResources: () => [],
  commands,
  probe,
  clock: realClock,
  rng: new KernelRng(),
  ids: newIdSource(),
  logger: silentLogger,
};

async function freeAddress(): Promise<string> {
  const server = createServer();
  await new Promise<void>(done => server.listen(0, "127.0.0.1", done));
  const { port } = server.address() as AddressInfo;
  await new Promise<void>(done => server.close(() => done()));
  return `127.0.0.1:${port}`;
}

function open(dataDir: string, addr: string): Promise<Lifecycle> {
  const defaults = Object.fromEntries(
    Object.entries(SETTINGS).map(([name, { fallback }]) => [name, fallback]),
  ) as unknown as DaemonConfig;
  const own = { dataDir, listenAddr: addr, advertiseAddr: addr, pluginSocket: "" };
  const config = { ...defaults, ...own, engineSocket: engine.socketPath };
  const requests = new AuditLog({ dataDir }, deps);
  return Lifecycle.open(
    { config, runDir: join(dataDir, "run") },
    { ...deps, requests, events: new SwarmEventRelay(), credentials: new OwnApiCredentials(deps) },
  );
}

function initRequest(addr: string): InitRequest {
  return {
    listenAddr: addr,
    advertiseAddr: addr,
    dataPathAddr: "",
    dataPathPort: 4789,
    defaultAddrPool: ["10.0.0.0/8"],
    subnetSize: 24,
    forceNewCluster: false,
    autoLockManagers: false,
    availability: "active",
    spec: DEFAULT_SWARM_SPEC,
  };
}

function waitLimit(): AbortSignal {
  return AbortSignal.timeout(20_000);
}

/** Starts a node from each disk. Returns the states of the nodes. A node in a cluster must work. */
async function startsFrom(
  disks: readonly string[],
  start: (disk: string) => Promise<readonly Lifecycle[]>,
): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const disk of disks) {
    const nodes = await start(disk);
    const [node] = nodes;
    const { localNodeState, isManager } = node?.state() ?? {};
    found.add(localNodeState ?? "");
    if (isManager) {
      await node?.node?.whenManager(waitLimit());
      await node?.node?.manager?.raft.readBarrier(waitLimit());
    } else if (localNodeState === "active") await node?.node?.whenServed(waitLimit());
    await Promise.all(nodes.map(one => one.close()));
    rmSync(disk, { recursive: true });
  }
  return [...found];
}

/** The worker's data may be lost at any time, because the managers send it again. */
const isOfMembership = (dir: string) => (path: string) =>
  path.startsWith(dir) && !path.startsWith(join(dir, "worker"));

t.test("a loss of power at any step of init", async t => {
  const dir = t.testdir({ world: {} });
  const [world, copies] = [join(dir, "world"), join(dir, "copies")];
  const addr = await freeAddress();
  const disks = await disksOf({ world, copies, matters: isOfMembership(world) }, async () => {
    const node = await open(world, addr);
    await node.init(initRequest(addr), signal);
    await node.close();
  });
  t.ok(disks.length > 10, `the test has enough writes: ${disks.length}`);
  t.strictSame(await startsFrom(disks, async disk => [await open(disk, addr)]), [
    "inactive",
    "active",
  ]);
});
