import t from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { NO_WAITS } from "../../../src/overlay/core/client-waits.ts";
import type { NetworkPlan } from "../../../src/overlay/core/plan.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { NamespaceRepairs } from "../../../src/overlay/kernel/namespace-repairs.ts";
import { Namespaces } from "../../../src/overlay/kernel/namespaces.ts";
import { Sandboxes } from "../../../src/overlay/kernel/sandboxes.ts";
import { LocalState } from "../../../src/overlay/local-state.ts";
import { homeNamespace } from "../../../src/system/sockets/network-namespace.ts";
import { exactly } from "../../support/exactly.ts";

/** The devices of a container, as `ip` lists and renames them. */
class OneContainer implements Commands {
  readonly devices = new Set<string>(["lo"]);
  readonly unplugged: string[] = [];
  fails = false;
  /** Nothing works in this container. */
  broken = "";

  async run(command: readonly string[], input = ""): Promise<string> {
    // A program takes some time, so another one may start meanwhile.
    await new Promise(resolve => setImmediate(resolve));
    const text = command.join(" ");
    if (this.broken !== "" && text.includes(this.broken)) throw new Error("Invalid argument");
    if (text.endsWith("-j link show")) {
      return JSON.stringify([...this.devices].map(ifname => ({ ifname })));
    }
    if (/ link del v\w+$/.test(text) && text.includes("-n")) this.unplugged.push(text);
    const name = text.includes("nsenter")
      ? /^link set \w+ name (\w+)$/m.exec(input)?.[1]
      : undefined;
    if (name === undefined) return "";
    if (this.fails || this.devices.has(name)) throw new Error("RTNETLINK answers: File exists");
    this.devices.add(name);
    return "";
  }
}

function planOf(networkId: string): NetworkPlan {
  const tunnel = { vni: 4_097, index: 1, localAddr: "192.0.2.1", port: 4_789, mtu: 1_450 };
  const sets = { peers: new Map(), routes: new Map(), locals: new Set<string>() };
  const maps = { vips: new Map(), ports: new Map(), waits: NO_WAITS, detours: [] };
  const families = ["ipv4"] as const;
  return {
    networkId,
    tunnel,
    gateways: [],
    subnets: [],
    families,
    ingress: false,
    allowed: new Set(),
    ...sets,
    ...maps,
  };
}

const into = { sandbox: "/run/ns", prefixBits: 24, gateway: null, ipv6Route: null, ingress: null };
const end = (device: string): { device: string; addr: string; mac: string } => ({
  device,
  addr: "10.0.1.2",
  mac: "02:42:0a:00:01:02",
});

t.test("two networks of a container get two devices, also at the same time", async t => {
  const commands = new OneContainer();
  const namespaces = new Namespaces({ commands, logger: silentLogger });
  const sandboxes = new Sandboxes({ commands, namespaces });
  await Promise.all(["a", "b"].map(id => sandboxes.plugInto(planOf(id), end(`v${id}`), into)));
  t.strictSame([...commands.devices], ["lo", "eth0", "eth1"]);
  t.strictSame(commands.unplugged, []);
});

t.test("one program connects a container, and replaces a pair that was left", async t => {
  const pairs = new Set<string>();
  const programs: string[] = [];
  const run = async (command: readonly string[], input = ""): Promise<string> => {
    programs.push(command.join(" "));
    if (command.includes("del")) pairs.delete(command.at(-1) ?? "");
    const outside = / peer name (\w+) /.exec(input)?.[1];
    if (outside === undefined) return "";
    t.match(
      input,
      ` netns ${homeNamespace()}\n`,
      "the daemon's pid may name a container's network",
    );
    if (pairs.has(outside)) throw new Error("RTNETLINK answers: File exists");
    pairs.add(outside);
    return "";
  };
  const namespaces = new Namespaces({ commands: { run }, logger: silentLogger });
  const batch = "ip -n swarmd-a -batch -";
  await namespaces.plug(planOf("a"), end("va"));
  t.strictSame(programs.splice(0), [batch]);
  await namespaces.plug(planOf("a"), end("va"));
  t.strictSame(programs, [batch, "ip link del vac", batch]);
  t.strictSame([...pairs], ["vac"]);
});

t.test("an unfinished device is removed before the next one is created", async t => {
  const commands = new OneContainer();
  const namespaces = new Namespaces({ commands, logger: silentLogger });
  const sandboxes = new Sandboxes({ commands, namespaces });
  commands.fails = true;
  await t.rejects(sandboxes.plugInto(planOf("a"), end("va"), into), /File exists/);
  commands.fails = false;
  await sandboxes.plugInto(planOf("b"), end("vb"), into);
  t.match(commands.unplugged, exactly([/swarmd-a link del va$/]));
  t.strictSame([...commands.devices], ["lo", "eth0"]);
});

t.test("a container that cannot be connected again does not keep others from it", async t => {
  const commands = new OneContainer();
  const namespaces = new Namespaces({ commands, logger: silentLogger });
  const sandboxes = new Sandboxes({ commands, namespaces });
  const namespace = t.fixture("symlink", "/proc/self/ns/net");
  const dir = t.testdir({ broken: namespace, good: namespace });
  const state = await LocalState.open({ dir, memoryDir: null });
  for (const name of ["broken", "good"]) {
    const endpoint = { id: name, networkId: "a", ...end(`v${name}`), sandbox: `${dir}/${name}` };
    state.endpoints.set(name, endpoint);
  }
  const deps = { table: new OverlayTable(), state, namespaces, sandboxes, logger: silentLogger };
  const repairs = new NamespaceRepairs(deps);
  commands.broken = `${dir}/broken`;
  t.equal(await repairs.reconnectContainers(planOf("a")), false, "the next audit must try again");
  t.strictSame([...commands.devices], ["lo", "eth0"]);
  t.match(commands.unplugged, exactly([/link del vbroken$/]));
  commands.broken = "";
  t.equal(await repairs.reconnectContainers(planOf("a")), true);
});
