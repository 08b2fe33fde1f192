import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { namespaceOf } from "../../../src/overlay/core/names.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { LocalState } from "../../../src/overlay/local-state.ts";
import { StandIn } from "../../../src/overlay/stand-in/stand-in.ts";
import { KernelRng } from "../../../src/system/kernel-rng.ts";
import { realClock } from "../../../src/system/real.ts";
import { bindUdp } from "../../../src/system/sockets/network-namespace.ts";
import { labUnavailable } from "../../support/e2e.ts";

/** Tests the stand-in with real sockets, in a namespace that has only its loopback device. */

const GATEWAY = "127.0.0.1";
/** Asks for the address of `x`. */
const QUESTION = Uint8Array.of(0, 9, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 1, 120, 0, 0, 1, 0, 1);

async function saveNetwork(dir: string, id: string): Promise<void> {
  const state = await LocalState.open({ dir, memoryDir: null });
  state.endpoints.set("e", {
    id: "e",
    networkId: id,
    addr: "127.0.0.2",
    mac: "",
    device: "",
    sandbox: "s",
  });
  const table = new OverlayTable();
  const flags = { internal: true, attachable: false, ingress: false, encrypted: false };
  const subnets = [{ subnet: "127.0.0.0/24", gateway: GATEWAY }];
  const item = { id, name: "shop", vni: 1, dataPathPort: 0, subnets, ...flags };
  table.apply([{ action: "update", kind: "network", item }], true);
  await state.save();
  await state.saveTables(() => table.snapshot());
}

t.test(
  "a daemon hands over although the last stand-in still runs",
  { skip: labUnavailable() ?? false },
  async t => {
    const id = `t${process.pid}`;
    const name = namespaceOf(id);
    execFileSync("sh", ["-ec", `ip netns add ${name}; ip -n ${name} link set lo up`]);
    t.teardown(() => execFileSync("ip", ["netns", "del", name]));
    const dir = await mkdtemp(join(tmpdir(), "swarmd-stand-in-"));
    t.teardown(() => rm(dir, { recursive: true }));
    await saveNetwork(dir, id);
    const sockets = { pluginSocket: join(dir, "plugin"), socketPath: join(dir, "names") };
    const start = async (): Promise<{ readonly ended: Promise<void> }> => {
      const ready = Promise.withResolvers<void>();
      const deps = { clock: realClock, rng: new KernelRng(), logger: silentLogger };
      const ended = new StandIn(
        { script: dir, nodeId: "n1", dir, ...sockets },
        { ...deps, commands: { run: async () => "" }, onReady: () => ready.resolve() },
      ).run();
      await ready.promise;
      return { ended };
    };
    const bind = (port: number) => bindUdp(`/run/netns/${name}`, { host: GATEWAY, port });

    const first = await start();
    const [daemon, client] = [await bind(53), await bind(0)];
    t.teardown(() => [daemon, client].map(socket => socket.close()));
    const second = await start();
    await t.resolves(first.ended, "the new stand-in replaces the old one");
    client.send(QUESTION, 53, GATEWAY);
    await t.resolves(once(client, "message"), "it answers while the daemon's socket is open");

    const plugin = createServer().listen(sockets.pluginSocket);
    await t.resolves(second.ended, "it ends when a daemon is back");
    plugin.close();
  },
);
