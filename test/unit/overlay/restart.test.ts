import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import type { OverlayChange } from "../../../src/model/state/overlay.ts";
import { hostMac, UPLINK } from "../../../src/overlay/core/names.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { sandboxExists } from "../../../src/overlay/kernel/namespace-repairs.ts";
import { StandInLink } from "../../../src/overlay/stand-in/link.ts";
import { AUDIT_INTERVAL_MS } from "../../../src/overlay/upkeep/data-path-auditor.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import {
  endOverlay,
  HostTables,
  type OverlayNode,
  overlayNode,
  SELF,
} from "../../support/overlay-node.ts";
import { aTask } from "../../support/tasks.ts";

/** The time before a failed change is repeated. */
const RETRY_MS = 100;

const SELF_ROW: OverlayChange = {
  action: "update",
  kind: "host",
  item: { ...SELF, index: 1, publicKey: "" },
};

/** An ingress network that publishes the port 8080. */
function ingress(id: string, vni: number): readonly OverlayChange[] {
  const flags = { internal: false, attachable: false, ingress: true, encrypted: false };
  const subnets = [{ subnet: "10.0.0.0/24", gateway: "10.0.0.1" }];
  const network = { id, name: id, vni, subnets, ...flags, dataPathPort: 4_789 };
  const ports = [{ protocol: "tcp", published: 8_080, target: 80 }] as const;
  const ids = { id: `${id}/web`, networkId: id, serviceId: "web" };
  const service = { ...ids, name: "web", vip: "", aliases: [], ports };
  return [
    { action: "update", kind: "network", item: network },
    { action: "update", kind: "service", item: service },
  ];
}

function plainNetwork(id: string, at: number): OverlayChange {
  const flags = { internal: false, attachable: false, ingress: false, encrypted: false };
  const subnets = [{ subnet: `10.0.${at}.0/24`, gateway: `10.0.${at}.1` }];
  const item = { id, name: id, vni: 4_097 + at, subnets, ...flags, dataPathPort: 4_789 };
  return { action: "update", kind: "network", item };
}

t.test("published ports stay open while the daemon starts", async t => {
  const commands = new HostTables();
  const table = new OverlayTable();
  table.apply([SELF_ROW, ...ingress("in", 4_096)], true);
  const saved = table.snapshot();
  const { overlay } = await overlayNode(t, { commands, wireguard: "none", saved });
  t.equal(overlay.problem, null);
  const [guards = "", ...others] = commands.loaded;
  t.match(guards, /chain guard_out \{/, "the guard rules are loaded first");
  t.notMatch(guards, /delete table/, "the guard rules remove no table");
  t.ok(others.length > 0);
  for (const script of others) t.match(script, /elements = \{ tcp \. 8080 \}/);

  overlay.apply({ changes: [], isComplete: true });
  await overlay.programmed();
  t.notMatch(
    commands.loaded.at(-1) ?? "",
    /8080/,
    "a port that the managers do not list any more is closed",
  );
  await endOverlay(overlay);
});

t.test("a starting Engine gets its handshake at once, and the rest after the rules", async t => {
  const commands = new HostTables();
  const table = new OverlayTable();
  table.apply([SELF_ROW, ...ingress("in", 4_096)], true);
  const endpoint = { NetworkID: "in", EndpointID: "e1", Interface: { Address: "10.0.0.5/24" } };
  const rulesAtAnswer = Promise.withResolvers<readonly string[]>();
  const duringStart = async (call: OverlayNode["call"]): Promise<void> => {
    rulesAtAnswer.resolve(
      call("NetworkDriver.CreateEndpoint", endpoint).then(() => [...commands.guards]),
    );
    t.match(await call("Plugin.Activate", {}), { Implements: { length: 2 } });
    t.match(await call("NetworkDriver.GetCapabilities", {}), { Scope: "local" });
  };
  const start = { saved: table.snapshot(), onEngine: ["in"], duringStart };
  const { overlay } = await overlayNode(t, { commands, wireguard: "none", ...start });
  t.ok((await rulesAtAnswer.promise).length > 0, "the tunnels had their guard by then");
  await endOverlay(overlay);
});

t.test("the stand-in is kept while the plugin's socket is open, and names are not", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-plugin-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  const socketPath = join(dir, "names");
  const names = createServer().listen(socketPath);
  t.teardown(() => names.close());
  const kept = once(names, "connection");
  const deps = { clock: realClock, logger: silentLogger };
  const standIn = new StandInLink({ script: "", args: [], socketPath }, deps);
  const duringStart = (): Promise<void> => t.resolves(kept).then(() => undefined);
  const node = { commands: new HostTables(), wireguard: "none", standIn, duringStart };
  await endOverlay((await overlayNode(t, node)).overlay);
});

t.test("a host without overlay networks tells the Engine why", async t => {
  const node = { commands: new HostTables(), wireguard: "none", problem: "no nft" };
  const { overlay, call, pluginSocket } = await overlayNode(t, node);
  t.match(await call("NetworkDriver.Join", {}), { Err: /^no overlay networks .*: no nft$/ });
  await endOverlay(overlay);
  t.notOk(existsSync(pluginSocket));
});

t.test("a host's IPv6 address is compared in the kernel's form", async t => {
  const node = { commands: new HostTables(), wireguard: "none", addr: "FD77:0:0::1" };
  const { overlay } = await overlayNode(t, node);
  t.match(await overlay.capability(), { addr: "fd77::1" });
  await endOverlay(overlay);
});

t.test("keys of other hosts are saved at once, for a daemon that is killed", async t => {
  const { overlay, pluginSocket } = await overlayNode(t, {
    commands: new HostTables(),
    wireguard: "none",
  });
  const tables = join(dirname(pluginSocket), "tables.json");
  const key = "A".repeat(43);
  const item = { ...SELF, id: "other", index: 2, publicKey: `${key}=` };
  // The clock stands still, so nothing is saved after a delay.
  overlay.apply({ changes: [{ action: "update", kind: "host", item }], isComplete: false });
  const isSaved = (): boolean => existsSync(tables) && readFileSync(tables, "utf8").includes(key);
  await eventually(isSaved, { what: "the key is on the disk" });
  t.ok(isSaved());
  await endOverlay(overlay);
});

t.test("a new host starts no program on a node that has no namespace", async t => {
  const commands = new HostTables();
  const { overlay } = await overlayNode(t, { commands, wireguard: "none" });
  const withoutPorts = ingress("in", 4_096).filter(({ kind }) => kind === "network");
  overlay.apply({ changes: [SELF_ROW, ...withoutPorts], isComplete: true });
  await overlay.programmed();
  const programs = t.capture(commands, "run", commands.run);
  const item = { ...SELF, id: "other", index: 2, publicKey: "" };
  overlay.apply({ changes: [{ action: "update", kind: "host", item }], isComplete: false });
  await overlay.programmed();
  t.strictSame(programs.args(), []);
  await endOverlay(overlay);
});

t.test("a network that the cluster removes leaves the Engine at once", async t => {
  const commands = new HostTables();
  const onEngine = ["db", "web"];
  const { overlay, removed } = await overlayNode(t, { commands, wireguard: "none", onEngine });
  overlay.apply({ changes: onEngine.map(plainNetwork), isComplete: true });
  const gone = { action: "remove", kind: "network", id: "db" } as const;
  overlay.apply({ changes: [gone], isComplete: false });
  await eventually(() => removed.length > 0, { what: "the removal" });
  t.strictSame(removed, ["db"]);
  await endOverlay(overlay);
});

t.test("a node that lost its data uses the networks that its Engine still has", async t => {
  const { overlay, call } = await overlayNode(t, { commands: new HostTables(), wireguard: "none" });
  overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  await overlay.prepare(aTask({ task: { networks } }), new AbortController().signal);
  const endpoint = { NetworkID: "in", EndpointID: "e1", Interface: { Address: "10.0.0.5/24" } };
  t.match(await call("NetworkDriver.CreateEndpoint", endpoint), { Interface: {} });
  await endOverlay(overlay);
});

t.test("a node does not know an address that managers have not sent", async t => {
  const { overlay } = await overlayNode(t, { commands: new HostTables(), wireguard: "none" });
  overlay.apply({ changes: [SELF_ROW, plainNetwork("open", 1)], isComplete: true });
  const networks = [{ networkId: "open", addresses: ["10.0.1.5/24"], aliases: [] }];
  t.equal(overlay.knowsAddresses(aTask({ task: { networks } })), false);
  t.equal(overlay.knowsAddresses(aTask({})), true, "a task without networks");
  await endOverlay(overlay);
});

t.test("a node that lost its list of containers gets it from its Engine", async t => {
  const sandbox = "/proc/self/ns/net";
  const endpoint = { id: "e1", addr: "10.0.1.5", mac: "02:42:0a:00:01:05", sandbox };
  const records = [{ id: "net", networkId: "open", internal: false, endpoints: [endpoint] }];
  const commands = new HostTables();
  const node = await overlayNode(t, { commands, wireguard: "none", records });
  const stop = new AbortController();
  const running = node.overlay.run(stop.signal);
  node.overlay.apply({ changes: [SELF_ROW, plainNetwork("open", 1)], isComplete: true });
  const isKnown = (): boolean => {
    node.clock.advance(AUDIT_INTERVAL_MS);
    return node.overlay.counts().endpoints === 1;
  };
  await eventually(isKnown, { what: "the container" });
  const next = { NetworkID: "net", EndpointID: "e2", Interface: { Address: "10.0.1.6/24" } };
  t.match(await node.call("NetworkDriver.CreateEndpoint", next), { Interface: {} });
  stop.abort();
  await running;
});

t.test("the empty file that an Engine leaves of a namespace is not a container", async t => {
  const dir = t.testdir({ stale: "" });
  const paths = ["/proc/self/ns/net", join(dir, "stale"), join(dir, "missing")];
  t.strictSame(await Promise.all(paths.map(sandboxExists)), [true, false, false]);
});

/** A host that may refuse a command. Each audit finds all of them gone. */
class Forgetful extends HostTables {
  refused = "";
  readonly made: string[] = [];

  override async run(command: readonly string[], input = ""): Promise<string> {
    const text = command.join(" ");
    if (this.refused !== "" && text.includes(this.refused)) throw new Error("no space left");
    const [, name = ""] = /netns add (\S+)/.exec(text) ?? [];
    if (name !== "") this.made.push(name);
    return super.run(command, input);
  }
}

t.test("a network that cannot be repaired does not keep others from it", async t => {
  const commands = new Forgetful();
  const { overlay, clock } = await overlayNode(t, { commands, wireguard: "none" });
  const changes = [SELF_ROW, ...ingress("one", 4_096), ...ingress("two", 4_097)];
  overlay.apply({ changes, isComplete: true });
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  const made = (name: string): number => commands.made.filter(one => one === name).length;
  await eventually(() => made("swarmd-one") > 0 && made("swarmd-two") > 0, { what: "both" });
  for (const refused of ["nft -s list table ip swarmd", "netns add swarmd-one"]) {
    commands.refused = refused;
    const wanted = made("swarmd-two") + 3;
    const isRepaired = (): boolean => {
      clock.advance(AUDIT_INTERVAL_MS);
      return made("swarmd-two") >= wanted;
    };
    await eventually(isRepaired, { what: `repairs without ${refused}` });
  }
  t.match(overlay.troubles(), exactly([/^the network one does not work .* no space left/]));
  stop.abort();
  await running;
});

t.test("a network that cannot be made here does not delay others", async t => {
  for (const refused of ["netns add swarmd-db", "nft -f -"]) {
    const commands = new Forgetful();
    const { overlay, clock } = await overlayNode(t, { commands, wireguard: "none" });
    commands.refused = refused;
    overlay.apply({ changes: [SELF_ROW, plainNetwork("db", 1)], isComplete: true });
    let isConfirmed = false;
    void overlay.programmed().then(() => {
      isConfirmed = true;
    });
    await eventually(() => isConfirmed, { what: `without ${refused}` });
    t.strictSame(overlay.troubles(), [], "a change that failed once is not trouble yet");
    const isTold = (): boolean => {
      clock.advance(RETRY_MS);
      return overlay.troubles().length > 0;
    };
    await eventually(isTold, { what: "the network's problem" });
    t.match(overlay.troubles()[0], /^the network db does not work .* no space left/);
    await endOverlay(overlay);
  }
});

t.test("the Engine gets an answer although a container's network does not work", async t => {
  const commands = new Forgetful();
  const { overlay, clock, call } = await overlayNode(t, { commands, wireguard: "none" });
  overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  await overlay.prepare(aTask({ task: { networks } }), new AbortController().signal);
  const ids = { NetworkID: "in", EndpointID: "e1" };
  await call("NetworkDriver.CreateEndpoint", { ...ids, Interface: { Address: "10.0.0.5/24" } });
  t.match(await call("NetworkDriver.Join", { ...ids, SandboxKey: "/proc/self/ns/net" }), {
    InterfaceName: {},
  });
  commands.refused = "nft -f -";
  const item = { ...SELF, id: "n2", addr: "192.0.2.2", index: 2, publicKey: "" };
  overlay.apply({ changes: [{ action: "update", kind: "host", item }], isComplete: false });
  const isTold = (): boolean => {
    clock.advance(RETRY_MS);
    return overlay.troubles().length > 0;
  };
  await eventually(isTold, { what: "the network's problem" });
  t.strictSame(await call("NetworkDriver.Leave", ids), {}, "a container can always be stopped");
  let refusal: unknown = null;
  void call("NetworkDriver.Join", { ...ids, SandboxKey: "/proc/self/ns/net" }).then(answer => {
    refusal = answer;
  });
  const isRefused = (): boolean => {
    clock.advance(1_000);
    return refusal !== null;
  };
  await eventually(isRefused, { what: "the reason" });
  t.match(refusal, { Err: /^network in cannot be created on this node: .*no space left/ });
  await endOverlay(overlay);
});

/** Remembers what is done in a container. Each audit finds its network's namespace gone. */
class InContainer extends HostTables {
  readonly lines: string[] = [];

  override async run(command: readonly string[], input = ""): Promise<string> {
    const isInside = command[0] === "nsenter" && command[1]?.startsWith("--net=/proc/") === true;
    if (isInside) this.lines.push(...input.trim().split("\n"));
    const isAsked = isInside && command.join(" ").endsWith("ip -j -4 addr show");
    if (!isAsked) return super.run(command, input);
    return JSON.stringify([{ ifname: "eth0", addr_info: [{ local: "10.0.0.5" }] }]);
  }
}

t.test("a container with host ports keeps its default route after a repair", async t => {
  const commands = new InContainer();
  const { overlay, clock, call } = await overlayNode(t, { commands, wireguard: "none" });
  overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  const Ports = [
    { TargetPort: 53, PublishedPort: 53, Protocol: "udp", PublishMode: "ingress" },
    { TargetPort: 80, PublishedPort: 80, PublishMode: "host" },
  ] as const;
  const task = aTask({ task: { networks }, spec: { EndpointSpec: { Ports } } });
  await overlay.prepare(task, new AbortController().signal);
  const ids = { NetworkID: "in", EndpointID: "e1" };
  await call("NetworkDriver.CreateEndpoint", { ...ids, Interface: { Address: "10.0.0.5/24" } });
  const SandboxKey = `/proc/${process.pid}/ns/net`;
  t.match(await call("NetworkDriver.Join", { ...ids, SandboxKey }), { Gateway: undefined });
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  const answers = "rule add pref 100 from 10.0.0.5 lookup 100";
  const isRepaired = (): boolean => {
    clock.advance(AUDIT_INTERVAL_MS);
    return commands.lines.includes(answers);
  };
  await eventually(isRepaired, { what: "routes for answers" });
  t.notOk(commands.lines.includes("route replace default via 10.0.0.1 dev eth0"));
  stop.abort();
  await running;
});

/** Remembers the tunnels that are made. */
class WithTunnels extends HostTables {
  tunnel = "";

  override async run(command: readonly string[], input = ""): Promise<string> {
    this.tunnel = /^link add vx.*$/m.exec(input)?.[0] ?? this.tunnel;
    return super.run(command, input);
  }
}

t.test(
  "tunnels fit the host's device, also if its address comes late or its MTU changes",
  async t => {
    const commands = new WithTunnels();
    let underlay = { mtu: 1_500, hasAddr: false };
    const node = await overlayNode(t, { commands, wireguard: "none", underlay: () => underlay });
    const { overlay, clock } = node;
    overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
    await overlay.programmed();
    t.match(
      commands.tunnel,
      /^link add vx4096 mtu 1450 type vxlan id 4096 dstport 4789 srcport 49152 49216 /,
    );
    t.match(await overlay.capability(), { translated: true });
    const stop = new AbortController();
    const running = overlay.run(stop.signal);
    const becomes = (tunnel: RegExp): Promise<boolean> =>
      eventually(
        () => {
          clock.advance(AUDIT_INTERVAL_MS);
          return tunnel.test(commands.tunnel);
        },
        { what: String(tunnel) },
      );
    underlay = { mtu: 1_460, hasAddr: true };
    await becomes(/ mtu 1410 type vxlan id 4096 local 192\.0\.2\.1 /);
    t.notMatch(await overlay.capability(), { translated: true });
    underlay = { mtu: 9_000, hasAddr: true };
    await becomes(/ mtu 8950 type vxlan id 4096 local 192\.0\.2\.1 /);
    stop.abort();
    await running;
  },
);

t.test("an endpoint that its Engine never connected is forgotten", async t => {
  const node = await overlayNode(t, { commands: new HostTables(), wireguard: "none" });
  const { overlay, clock, removed, call } = node;
  overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  await overlay.prepare(aTask({ task: { networks } }), new AbortController().signal);
  const endpoint = { NetworkID: "in", EndpointID: "e1", Interface: { Address: "10.0.0.5/24" } };
  await call("NetworkDriver.CreateEndpoint", endpoint);
  overlay.apply({ changes: [SELF_ROW], isComplete: true });
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  const isRemoved = (): boolean => {
    clock.advance(AUDIT_INTERVAL_MS);
    return removed.length > 0;
  };
  await eventually(isRemoved, { what: "the end of its network" });
  t.ok(
    clock.monoMs() >= 60_000,
    "the network is kept for a minute, in which the container could be connected",
  );
  t.strictSame(removed, ["in"]);
  stop.abort();
  await running;
});

t.test("the Engine finds the plugin again after somebody removed its socket", async t => {
  const node = await overlayNode(t, { commands: new HostTables(), wireguard: "none" });
  const { overlay, clock, call, pluginSocket } = node;
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  rmSync(pluginSocket);
  const isFound = async (): Promise<boolean> => {
    clock.advance(AUDIT_INTERVAL_MS);
    return (await call("Plugin.Activate", {})) !== null;
  };
  await eventually(isFound, { what: "the plugin" });
  stop.abort();
  await running;
  t.notOk(existsSync(pluginSocket));
});

/** A host with an intact ingress network. Only the devices of containers can be lost. */
class Intact extends HostTables {
  readonly devices = new Set<string>();

  override async run(command: readonly string[], input = ""): Promise<string> {
    const text = command.join(" ");
    const made = /^link add (\S+) .* peer name \1c /m.exec(input)?.[1];
    if (made !== undefined) this.devices.add(made);
    if (input.includes("link show vx0")) return JSON.stringify([{ addr_info: [] }, TUNNEL]);
    if (text.endsWith("-j link show")) {
      return JSON.stringify([...this.devices].map(ifname => ({ ifname })));
    }
    const uplink = / addr show dev (swin0|up0)$/.exec(text)?.[1];
    if (uplink !== undefined) {
      const local = uplink === "swin0" ? UPLINK.hostAddr : UPLINK.innerAddr;
      return JSON.stringify([{ flags: ["UP"], addr_info: [{ local }] }]);
    }
    if (command[0] === "nsenter" && command.includes("list")) return "table ip swarmd { }";
    return super.run(command, input);
  }
}

const TUNNEL = {
  ifname: "vx0",
  mtu: 1450,
  flags: ["UP"],
  address: hostMac(1),
  linkinfo: { info_kind: "vxlan", info_data: { id: 4_096, local: SELF.addr, port: 4_789 } },
};

/** Lets the node look at its networks several times. */
async function audited({ overlay, clock }: OverlayNode): Promise<void> {
  const wanted = overlay.counts().audits + 4;
  const isDone = (): boolean => {
    clock.advance(AUDIT_INTERVAL_MS);
    return overlay.counts().audits >= wanted;
  };
  await eventually(isDone, { what: "some audits" });
}

t.test("a container gets another device after somebody deleted its own", async t => {
  const commands = new Intact();
  const node = await overlayNode(t, { commands, wireguard: "none" });
  const { overlay, call } = node;
  overlay.apply({ changes: [SELF_ROW, ...ingress("in", 4_096)], isComplete: true });
  const networks = [{ networkId: "in", addresses: ["10.0.0.5/24"], aliases: [] }];
  await overlay.prepare(aTask({ task: { networks } }), new AbortController().signal);
  const ids = { NetworkID: "in", EndpointID: "e1" };
  await call("NetworkDriver.CreateEndpoint", { ...ids, Interface: { Address: "10.0.0.5/24" } });
  await call("NetworkDriver.Join", { ...ids, SandboxKey: `/proc/${process.pid}/ns/net` });
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  await audited(node);
  t.equal(overlay.counts().repairs, 0, "the audit repairs nothing");
  t.strictSame([...commands.devices], ["ve1"]);
  commands.devices.clear();
  await audited(node);
  t.strictSame([...commands.devices], ["ve1"]);
  stop.abort();
  await running;
});

t.test("a network that the Engine lost is removed once", async t => {
  const onEngine = ["db"];
  const node = await overlayNode(t, { commands: new HostTables(), wireguard: "none", onEngine });
  const { overlay, clock, removed } = node;
  overlay.apply({ changes: [SELF_ROW], isComplete: true });
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  clock.advance(AUDIT_INTERVAL_MS);
  await eventually(() => removed.length > 0, { what: "the removal" });
  await audited(node);
  t.strictSame(removed, ["db"]);
  stop.abort();
  await running;
});
