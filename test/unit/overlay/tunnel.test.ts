import t from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { OverlayChange } from "../../../src/model/state/overlay.ts";
import { AuditFindings } from "../../../src/overlay/audit-findings.ts";
import { namespaceOf } from "../../../src/overlay/core/names.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { OverlayCounters } from "../../../src/overlay/counters.ts";
import { Flows } from "../../../src/overlay/kernel/flows.ts";
import { Namespaces } from "../../../src/overlay/kernel/namespaces.ts";
import { NetworkPrograms } from "../../../src/overlay/kernel/network-programs.ts";
import type { DnsServer } from "../../../src/overlay/names/dns-server.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const SELF = "n1";
const VNI = 4_097;

/** A kernel that permits each VXLAN id only once on the host, in any namespace. */
class OneTunnelAnId implements Commands {
  /** The namespace by VXLAN id. */
  readonly tunnels = new Map<number, string>();

  async run(command: readonly string[], input = ""): Promise<string> {
    const text = command.join(" ");
    const removed = /^ip -n (\S+) link del vx0$/.exec(text)?.[1];
    for (const [vni, ns] of this.tunnels) if (ns === removed) this.tunnels.delete(vni);
    const [, id, ns = ""] = /type vxlan id (\d+) .*\nlink set \w+ netns (\S+)/.exec(input) ?? [];
    if (id === undefined) return "";
    if (this.tunnels.has(Number(id))) throw new Error("RTNETLINK answers: File already exists");
    this.tunnels.set(Number(id), ns);
    return "";
  }
}

function tableWith(networkId: string): OverlayTable {
  const table = new OverlayTable();
  const flags = { internal: false, attachable: false, ingress: false, encrypted: false };
  const subnets = [{ subnet: "10.0.1.0/24", gateway: "10.0.1.1" }];
  const network = { id: networkId, name: "net", vni: VNI, subnets, ...flags, dataPathPort: 4_789 };
  const changes: OverlayChange[] = [
    {
      action: "update",
      kind: "host",
      item: { id: SELF, index: 1, addr: "192.0.2.1", publicKey: "" },
    },
    { action: "update", kind: "network", item: network },
  ];
  table.apply(changes, true);
  return table;
}

t.test("a removed network's device does not keep its VXLAN id from the next network", async t => {
  const commands = new OneTunnelAnId();
  const counters = new OverlayCounters();
  const clock = new VirtualClock();
  const deps = { commands, counters, clock, rng: new SeededRng(1), logger: silentLogger };
  const namespaces = new Namespaces(deps);
  const server: Pick<DnsServer, "close"> = { close: () => undefined };
  const stop = new AbortController();
  const programs = new NetworkPrograms({
    guard: { update: async () => undefined },
    ...deps,
    namespaces,
    signal: stop.signal,
    flows: new Flows(deps),
    resets: { request: () => undefined },
    table: tableWith("new"),
    facts: () => ({
      nodeId: SELF,
      joined: new Map(),
      used: new Set<string>(),
      ipv6: false,
      publishes: true,
      resolved: new Map(),
      underlay: { mtu: 1_500, hasAddr: true },
      mesh: null,
    }),
    inUse: () => false,
    openDns: async () => server as DnsServer,
    repairs: {
      removeNamespaces: () => namespaces.remove("old"),
      reconnectContainers: async () => true,
    },
    host: { sync: async () => undefined },
    audits: new AuditFindings(deps),
  });
  commands.tunnels.set(VNI, namespaceOf("old"));
  await programs.sync("new");
  t.equal(commands.tunnels.get(VNI), namespaceOf("new"));
  t.equal(counters.failures, 0);

  // A foreign device remains, and the error names a solution.
  commands.tunnels.set(VNI, "others");
  const plan = programs.planOf("new");
  if (plan === null) throw new Error("the network is programmed");
  await t.rejects(namespaces.makeTunnel(plan), SwarmError);
  t.equal(commands.tunnels.get(VNI), "others");
  stop.abort();
});
