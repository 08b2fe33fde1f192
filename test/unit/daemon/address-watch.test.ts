import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import t from "tap";
import { OwnApiCredentials } from "../../../src/api/access/credentials.ts";
import { AuditLog } from "../../../src/api/audit/audit-log.ts";
import { type Clock, timerOf } from "../../../src/base/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type DaemonConfig, SETTINGS } from "../../../src/daemon/config.ts";
import type { NodeState } from "../../../src/daemon/disk/node-state.ts";
import { Lifecycle } from "../../../src/daemon/lifecycle.ts";
import { SwarmEventRelay } from "../../../src/daemon/node/event-relay.ts";
// A node loads this when it becomes a manager. Translating it then would use up its time-outs.
import "../../../src/daemon/node/manager.ts";
import { AddressWatch } from "../../../src/daemon/membership/address-watch.ts";
import type { Interfaces } from "../../../src/daemon/node/addresses.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { HostProbe } from "../../../src/overlay/host-probe.ts";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { KernelRng, newIdSource } from "../../../src/system/kernel-rng.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually, NO_TIMEOUT } from "../../support/eventually.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { freePort } from "../../support/raft-grpc-node.ts";

t.setTimeout(NO_TIMEOUT);

/** The node looks at its addresses often, and waits for no Engine. */
const DELAYS: Readonly<Record<string, number>> = { "host addresses": 20, "founder ready": 0 };
const clock: Clock = {
  ...realClock,
  setTimer: (name, delayMs, fn) => {
    // The test has no limit, and need not wait for the end of this one.
    if (name === "forming the cluster") return timerOf(() => undefined);
    return realClock.setTimer(name, DELAYS[name] ?? delayMs, fn);
  },
};

const commands = new HostCommands({ clock: realClock });

t.test("a running manager follows the interface of its setting to another address", async t => {
  const engine = new FakeEngine();
  await engine.start();
  t.teardown(() => engine.close());
  const dataDir = t.testdir();
  const port = await freePort();
  const defaults = Object.fromEntries(
    Object.entries(SETTINGS).map(([name, { fallback }]) => [name, fallback]),
  ) as unknown as DaemonConfig;
  const config: DaemonConfig = {
    ...defaults,
    dataDir,
    pluginSocket: "",
    engineSocket: engine.socketPath,
    listenAddr: `0.0.0.0:${port}`,
    advertiseAddr: "lo",
  };
  let address = "127.0.0.1";
  const node = await Lifecycle.open(
    { config, runDir: join(dataDir, "run") },
    {
      clock,
      rng: new KernelRng(),
      ids: newIdSource(),
      logger: silentLogger,
      commands,
      probe: new HostProbe({ commands }),
      requests: new AuditLog({ dataDir }, { clock, logger: silentLogger }),
      events: new SwarmEventRelay(),
      credentials: new OwnApiCredentials({ clock, rng: new KernelRng() }),
      ownResources: () => [],
      interfaces: async () => ({ lo: address === "" ? [] : [{ address, internal: true }] }),
    },
  );
  const { signal } = new AbortController();
  await node.init(
    {
      listenAddr: "0.0.0.0:2377",
      advertiseAddr: "",
      dataPathAddr: "",
      dataPathPort: 4789,
      defaultAddrPool: ["10.0.0.0/8"],
      subnetSize: 24,
      forceNewCluster: false,
      autoLockManagers: false,
      availability: "active",
      spec: DEFAULT_SWARM_SPEC,
    },
    signal,
  );
  const before = node.node;
  const member = (): string => node.node?.manager?.store.members()[0]?.addr ?? "";
  t.equal(member(), `127.0.0.1:${port}`);
  address = "127.0.0.2";
  await eventually(() => member() === `127.0.0.2:${port}`, {
    what: "the new address in the state",
  });
  t.equal(node.state().nodeAddr, "127.0.0.2");
  t.not(node.node, before);
  await node.close();
});

/** A watch on a host whose address has changed. Each read of the interfaces waits for the test. */
function slowHost() {
  const reads: PromiseWithResolvers<Interfaces>[] = [];
  const host = { isMember: true, moves: 0 };
  const state = { advertiseAddr: "10.0.0.1:2377" } as NodeState;
  const watch = new AddressWatch({
    clock,
    logger: silentLogger,
    state: () => (host.isMember ? state : null),
    interfaces: () => {
      const read = Promise.withResolvers<Interfaces>();
      reads.push(read);
      return read.promise;
    },
    moved: () => ({ ...state, advertiseAddr: "10.0.0.2:2377" }),
    move: async () => {
      host.moves += 1;
    },
  });
  watch.start();
  const nextRead = async (): Promise<PromiseWithResolvers<Interfaces>> => {
    await eventually(() => reads.length > 0, { what: "a read of the interfaces" });
    return reads.shift() as PromiseWithResolvers<Interfaces>;
  };
  return { host, watch, nextRead };
}

t.test("a node that begins to leave while its addresses are read does not move", async t => {
  const { host, watch, nextRead } = slowHost();
  (await nextRead()).resolve({});
  const second = await nextRead();
  host.isMember = false;
  second.resolve({});
  await setImmediate();
  await watch.stop();
  t.equal(host.moves, 0);
});

t.test("the watch goes on after a read has failed", async t => {
  const { host, watch, nextRead } = slowHost();
  (await nextRead()).reject(new Error("too many open files"));
  (await nextRead()).resolve({});
  (await nextRead()).resolve({});
  await nextRead();
  await watch.stop();
  t.equal(host.moves, 1);
});

t.test("a stop does not wait for a read, whose answer then moves nothing", async t => {
  const { host, watch, nextRead } = slowHost();
  (await nextRead()).resolve({});
  const second = await nextRead();
  await watch.stop();
  second.resolve({});
  await setImmediate();
  t.equal(host.moves, 0);
});
