import { deepEqual } from "../../base/deep-equal.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import {
  hostGateway,
  hostMac,
  hostMark,
  hostPrefix,
  hostRoutingTable,
  NO_HOST,
  TUNNEL_DEVICE,
} from "./names.ts";
import {
  detourScript,
  hostElement,
  INGRESS_TABLE,
  ingressTable,
  NftChanges,
  RETURN_TABLE,
  returnTable,
  tableFamily,
  VIP_TABLE,
  vipTable,
  zoneElement,
} from "./nft.ts";
import type { NetworkPlan, TunnelConfig } from "./plan.ts";
import type { Detour } from "./sides.ts";
import { nextSlots } from "./slots.ts";

/**
 * Computes the `ip`, `bridge` and `nft` commands that turn the present content of a network's namespace
 * into its plan (plan.ts). To *program* a network is to run them; kernel/network-programs.ts does that.
 * A *slot* is the position of a backend in the list of its service. nft.ts explains the names of the maps.
 *
 * A host is identified by its *index*, a small number. A `vtep` is the outer address of a host's tunnel.
 */

/** What this host has programmed in a namespace. */
export interface Programmed {
  readonly tunnel: TunnelConfig;
  readonly peers: ReadonlyMap<number, string>;
  readonly routes: ReadonlyMap<string, number>;
  /** Virtual addresses that the namespace answers for. */
  readonly vips: ReadonlySet<string>;
  readonly rules: RulesByFamily;
}

export type RulesByFamily = Readonly<Record<IpFamily, Rules>>;

/** The nftables rules of one family. */
export interface Rules {
  /** Indexes of the other hosts; on the ingress network only. */
  readonly hosts: ReadonlySet<number>;
  /** Addresses of local containers; not on the ingress network. */
  readonly self: ReadonlySet<string>;
  /** The connections that local internal tasks may open; on the ingress network only. */
  readonly allowed: ReadonlySet<string>;
  /** The tasks' port of each published port such as "tcp . 8080". */
  readonly targets: ReadonlyMap<string, number>;
  /** Backends by slot, for each virtual address or published port such as "tcp . 8080". */
  readonly slots: ReadonlyMap<string, readonly string[]>;
  /** Numbers of backends for which a chain exists. */
  readonly chains: ReadonlySet<number>;
  readonly detours: readonly Detour[];
}

const NONE: Rules = {
  hosts: new Set(),
  self: new Set(),
  allowed: new Set(),
  targets: new Map(),
  slots: new Map(),
  chains: new Set(),
  detours: [],
};

export const NO_RULES: RulesByFamily = { ipv4: NONE, ipv6: NONE };

/** Commands in the order in which they run. Empty parts are left out. */
export interface Batch {
  /** `ip -batch` lines for routing rules, for each of `families`. Some may exist already. */
  readonly ipEnsure: readonly string[];
  readonly families: readonly IpFamily[];
  /** `ip -batch` lines. */
  readonly ipAdd: readonly string[];
  /** `bridge -batch` lines. */
  readonly bridgeAdd: readonly string[];
  /** `nft -f` text. */
  readonly nft: string;
  /** Deletions whose objects may be gone already. `ipForget` runs once for each of `families`. */
  readonly ipForget: readonly string[];
  readonly ipDelete: readonly string[];
  readonly bridgeDelete: readonly string[];
}

export interface Step {
  readonly batch: Batch;
  /** The content of the namespace after the batch. */
  readonly next: Programmed;
  /** UDP flows may still lead to a backend that the batch removes. */
  readonly strandsFlows: boolean;
  /** Addresses that have left their host. TCP connections may still wait for them. */
  readonly gone: readonly string[];
}

export function isEmpty(batch: Batch): boolean {
  const { ipEnsure, ipAdd, bridgeAdd, nft, ipForget, ipDelete, bridgeDelete } = batch;
  const lists = [ipEnsure, ipAdd, bridgeAdd, ipForget, ipDelete, bridgeDelete];
  return lists.every(list => list.length === 0) && nft === "";
}

/**
 * Returns the commands that lead from the present content to the plan. `reload` replaces all rules
 * in the same transaction, because their present state is unknown. The tunnel device must match the
 * plan already.
 */
export function diffNetwork(now: Programmed, plan: NetworkPlan, reload: boolean): Step {
  const lines = noLines();
  const { ipAdd, ipDelete } = lines;
  diffPeers(now, plan, lines);
  for (const [addr, index] of plan.routes) {
    if (now.routes.get(addr) !== index) ipAdd.push(routeLine(addr, index));
  }
  for (const addr of now.routes.keys()) {
    if (!plan.routes.has(addr)) ipDelete.push(`route del ${hostPrefix(addr)} dev ${TUNNEL_DEVICE}`);
  }
  const gone = [...now.routes.keys()].filter(
    addr => plan.routes.get(addr) !== now.routes.get(addr),
  );
  // The default route leads to `NO_HOST`, where connections are reset. So it is added last, when all existing
  // addresses have their routes. It is set again when addresses leave, because a replaced tunnel has lost it.
  if (!plan.ingress && (reload || gone.length > 0)) {
    ipAdd.push(...plan.families.map(family => defaultRoute(NO_HOST, family)));
  }
  for (const vip of plan.vips.keys()) {
    if (!now.vips.has(vip)) ipAdd.push(`addr replace ${hostPrefix(vip)} dev lo`);
  }
  for (const vip of now.vips) {
    if (!plan.vips.has(vip)) ipDelete.push(`addr del ${hostPrefix(vip)} dev lo`);
  }
  const { nft, rules, strandsFlows } = diffFamilies(reload ? NO_RULES : now.rules, plan, reload);
  return {
    strandsFlows: reload || strandsFlows,
    gone,
    batch: { ...lines, families: plan.families, nft },
    next: {
      tunnel: plan.tunnel,
      peers: plan.peers,
      routes: plan.routes,
      vips: new Set(plan.vips.keys()),
      rules,
    },
  };
}

function baseTable(plan: NetworkPlan, family: IpFamily): string {
  const gateway = plan.gateways.find(other => familyOf(other) === family) ?? "";
  return plan.ingress ? ingressTable(family) : vipTable(gateway);
}

function routeLine(addr: string, index: number): string {
  const gateway = hostGateway(index, familyOf(addr));
  return `route replace ${hostPrefix(addr)} via ${gateway} dev ${TUNNEL_DEVICE} onlink`;
}

type Lines = Record<
  "ipEnsure" | "ipAdd" | "bridgeAdd" | "ipForget" | "ipDelete" | "bridgeDelete",
  string[]
>;

function noLines(): Lines {
  return { ipEnsure: [], ipAdd: [], bridgeAdd: [], ipForget: [], ipDelete: [], bridgeDelete: [] };
}

/** One neighbour and one forwarding entry for each host. On ingress, also the route for answers. */
function diffPeers(now: Programmed, plan: NetworkPlan, lines: Lines): void {
  for (const [index, vtep] of plan.peers) {
    const known = now.peers.get(index);
    if (known === vtep) continue;
    const mac = hostMac(index);
    for (const family of plan.families) {
      const gateway = hostGateway(index, family);
      lines.ipAdd.push(`neigh replace ${gateway} lladdr ${mac} dev ${TUNNEL_DEVICE} nud permanent`);
    }
    lines.bridgeAdd.push(`fdb replace ${mac} dev ${TUNNEL_DEVICE} dst ${vtep} self permanent`);
    if (plan.ingress && known === undefined) addReturnRoute(index, plan.families, lines);
  }
  for (const [index, vtep] of now.peers) {
    if (plan.peers.has(index)) continue;
    const mac = hostMac(index);
    for (const family of plan.families) {
      lines.ipDelete.push(`neigh del ${hostGateway(index, family)} dev ${TUNNEL_DEVICE}`);
    }
    lines.bridgeDelete.push(`fdb del ${mac} dev ${TUNNEL_DEVICE} dst ${vtep} self`);
    if (plan.ingress) lines.ipForget.push(...deleteReturnRoute(index));
  }
}

/** Adds the rule and routes that send answers back to the host through which a connection entered. */
function addReturnRoute(index: number, families: readonly IpFamily[], lines: Lines): void {
  const table = hostRoutingTable(index);
  const mark = `0x${hostMark(index).toString(16)}`;
  lines.ipEnsure.push(`rule add pref ${table} fwmark ${mark} lookup ${table}`);
  lines.ipAdd.push(...families.map(family => `${defaultRoute(index, family)} table ${table}`));
}

function deleteReturnRoute(index: number): readonly string[] {
  const table = hostRoutingTable(index);
  return [`rule del pref ${table}`, `route del default table ${table}`];
}

/**
 * Routes for the *stand-in*, the process that serves a network while the daemon is stopped. Tasks may start
 * on other hosts meanwhile, and this host has no routes to them. These send each answer back to the host from
 * which its connection came.
 */
export function returnRoutes(
  hosts: readonly number[],
  family: IpFamily,
): { readonly add: Batch; readonly remove: Batch } {
  const lines = noLines();
  const families = [family];
  for (const index of hosts) addReturnRoute(index, families, lines);
  const nft = `delete table ${tableFamily(family)} ${RETURN_TABLE}\n`;
  return {
    add: { ...lines, families, nft: returnTable(hosts, family) },
    remove: { ...noLines(), families, nft, ipForget: hosts.flatMap(deleteReturnRoute) },
  };
}

function defaultRoute(index: number, family: IpFamily): string {
  const via = `via ${hostGateway(index, family)} dev ${TUNNEL_DEVICE} onlink`;
  return `route replace ${EVERYWHERE[family]} ${via}`;
}

const EVERYWHERE: Readonly<Record<IpFamily, string>> = { ipv4: "default", ipv6: "::/0" };

interface RulesStep {
  readonly nft: string;
  readonly rules: Rules;
  readonly strandsFlows: boolean;
}

/** One transaction for both families. */
function diffFamilies(
  now: RulesByFamily,
  plan: NetworkPlan,
  reload: boolean,
): Omit<RulesStep, "rules"> & { readonly rules: RulesByFamily } {
  let nft = "";
  const rules = { ...NO_RULES };
  let strandsFlows = false;
  for (const family of plan.families) {
    const step = diffRules(now[family], plan, family);
    nft += (reload ? baseTable(plan, family) : "") + step.nft;
    rules[family] = step.rules;
    strandsFlows ||= step.strandsFlows;
  }
  return { nft, rules, strandsFlows };
}

/** Compares each set and map of one family with the plan: hosts, local addresses, targets, then slots. */
function diffRules(now: Rules, plan: NetworkPlan, family: IpFamily): RulesStep {
  const changes = new NftChanges(plan.ingress ? INGRESS_TABLE : VIP_TABLE, family);
  const hosts = new Set(plan.ingress ? plan.peers.keys() : []);
  for (const index of now.hosts) if (!hosts.has(index)) deleteHost(changes, index);
  for (const index of hosts) if (!now.hosts.has(index)) addHost(changes, index);
  const isOwn = (addr: string): boolean => !plan.ingress && familyOf(addr) === family;
  const self = new Set([...plan.locals].filter(isOwn));
  for (const addr of now.self) if (!self.has(addr)) changes.delete("self", `${addr} . ${addr}`);
  for (const addr of self) if (!now.self.has(addr)) changes.add("self", `${addr} . ${addr}`);
  const allowed = new Set([...plan.allowed].filter(way => familyOf(way) === family));
  for (const way of now.allowed.difference(allowed)) changes.delete("allowed", way);
  for (const way of allowed.difference(now.allowed)) changes.add("allowed", way);
  const chains = new Set(now.chains);
  const slots = new Map<string, readonly string[]>();
  const wanted = wantedSlots(plan, family);
  const targets = targetsOf(plan, wanted);
  for (const [key, target] of now.targets) {
    if (targets.get(key) !== target) changes.delete("target", key);
  }
  for (const [key, target] of targets) {
    if (now.targets.get(key) !== target) changes.add("target", `${key} : ${target}`);
  }
  for (const [key, backends] of wanted) {
    const before = now.slots.get(key) ?? [];
    const after = nextSlots(before, backends);
    slots.set(key, after);
    changeSlots(changes, key, before, after, chains);
  }
  for (const [key, before] of now.slots) {
    if (!wanted.has(key)) changeSlots(changes, key, before, [], chains);
  }
  const detours = plan.detours.filter(({ vip }) => familyOf(vip) === family);
  const rules = { hosts, self, allowed, targets, slots, chains, detours };
  return {
    nft: changes.script() + (deepEqual(now.detours, detours) ? "" : detourScript(detours, family)),
    rules,
    strandsFlows: losesBackends(now, rules, plan.ingress) || losesSpares(now, rules),
  };
}

function losesSpares(before: Rules, after: Rules): boolean {
  const kept = new Set(after.detours.flatMap(({ spares }) => spares));
  return before.detours.some(({ spares }) => spares.some(spare => !kept.has(spare)));
}

/** Whether UDP flows may lead to a backend, or to a port of one, that the new rules no longer use. */
function losesBackends(before: Rules, after: Rules, ingress: boolean): boolean {
  return [...before.slots].some(([key, backends]) => {
    if (ingress && !key.startsWith("udp")) return false;
    const now = after.slots.get(key) ?? [];
    const hasNewTarget = before.targets.get(key) !== after.targets.get(key);
    return backends.some(backend => hasNewTarget || !now.includes(backend));
  });
}

function addHost(changes: NftChanges, index: number): void {
  changes.add("hosts", hostElement(index));
  changes.add("zones", zoneElement(index));
}

function deleteHost(changes: NftChanges, index: number): void {
  changes.delete("hosts", hostMac(index));
  changes.delete("zones", hostMac(index));
}

function wantedSlots(plan: NetworkPlan, family: IpFamily): ReadonlyMap<string, readonly string[]> {
  if (!plan.ingress) return new Map([...plan.vips].filter(([vip]) => familyOf(vip) === family));
  return new Map(
    [...plan.ports].map(([key, { backends }]) => [
      key,
      backends.filter(backend => familyOf(backend) === family),
    ]),
  );
}

/** The tasks' ports of all published ports that have backends. */
function targetsOf(
  { ports }: NetworkPlan,
  slots: ReadonlyMap<string, readonly string[]>,
): ReadonlyMap<string, number> {
  const served = [...ports].filter(([key]) => (slots.get(key) ?? []).length > 0);
  return new Map(served.map(([key, { target }]) => [key, target]));
}

/** Changes the backends of one virtual address or published port. Adds a missing chain to `chains`. */
function changeSlots(
  changes: NftChanges,
  key: string,
  before: readonly string[],
  after: readonly string[],
  chains: Set<number>,
): void {
  if (before.length !== after.length) {
    if (before.length > 0) changes.delete("svc", key);
    if (after.length > 0) changes.add("svc", `${key} : jump n${after.length}`);
  }
  if (after.length > 0 && !chains.has(after.length)) {
    changes.chain(after.length);
    chains.add(after.length);
  }
  for (let slot = 0; slot < Math.max(before.length, after.length); slot += 1) {
    if (before[slot] === after[slot]) continue;
    if (slot < before.length) changes.delete("be", `${key} . ${slot}`);
    if (slot < after.length) changes.add("be", `${key} . ${slot} : ${after[slot]}`);
  }
}

/** The content of a new namespace. */
export function nothingYet(tunnel: TunnelConfig): Programmed {
  return { tunnel, peers: new Map(), routes: new Map(), vips: new Set(), rules: NO_RULES };
}
