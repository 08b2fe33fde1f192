import type { NodeRole } from "../../../src/model/state/rows.ts";
import { type Build, hasBuild } from "./builds.ts";
import {
  type HostFacts,
  isMember,
  type Remembered,
  type SeenCluster,
  type SeenHost,
  type SeenNode,
} from "./facts.ts";
import { hostFault, releaseFault } from "./faults.ts";
import { managersFor, newManagers } from "./roles.ts";

/** The flags of `swarmd up`. */
export interface Wish extends Remembered {
  /** The network, as a CIDR, in which new hosts advertise their addresses. Null: the best that works. */
  readonly network: string | null;
  /** The build of swarmd that all hosts should run. Null: each keeps its own. */
  readonly build: Build | null;
}

export type ProgramStep =
  "install-engine" | "start-engine" | "install-swarmd" | "upgrade-swarmd" | "start-swarmd";

export type MembershipStep =
  | { readonly kind: "create"; readonly address: string }
  | { readonly kind: "join"; readonly role: NodeRole; readonly address: string }
  | { readonly kind: "promote"; readonly nodeId: string };

export interface HostPlan {
  /** As the user typed it, or the name of a node that is not listed. */
  readonly host: string;
  /** Empty for a host that is not yet a member. */
  readonly nodeId: string;
  /** In their order. Empty: all programs run. */
  readonly programs: readonly ProgramStep[];
  /** Null: the host has its place in the cluster. */
  readonly membership: MembershipStep | null;
  /** The new value of its setting `api-addr`. Null: it stays. */
  readonly apiAddr: string | null;
}

/** A host that is left as it is. */
export interface Fault {
  readonly host: string;
  readonly cause: string;
  readonly cure: string;
}

export interface ClusterPlan {
  /** The listed hosts that can be used. */
  readonly hosts: readonly HostPlan[];
  /** The nodes that change although they are not listed. */
  readonly others: readonly HostPlan[];
}

/** Separates the hosts that can be used from the others. `cluster` is null if there is none yet. */
export function sortOut(
  seen: readonly SeenHost[],
  cluster: SeenCluster | null,
  { network, build }: Wish,
): { readonly usable: readonly SeenHost[]; readonly faults: readonly Fault[] } {
  const faults = seen.flatMap(({ host, facts }) => {
    const fault =
      hostFault(facts, seen, cluster, network) ??
      (isMember(facts) ? null : releaseFault(facts, build));
    return fault === null ? [] : [{ host, ...fault }];
  });
  return { usable: seen.filter(({ host }) => !faults.some(fault => fault.host === host)), faults };
}

/**
 * Decides what to do on each host. Without a cluster, the first one creates it. `addresses` has the
 * address that each new host advertises.
 */
export function planHosts(
  usable: readonly SeenHost[],
  cluster: SeenCluster | null,
  wish: Wish,
  addresses: ReadonlyMap<string, string>,
): ClusterPlan {
  const nodes = cluster?.nodes ?? [];
  const fresh = usable.filter(({ facts }) => !isMember(facts));
  const listed = new Set(usable.map(({ facts }) => facts.swarmd.nodeId));
  const unlisted = nodes.filter(({ id }) => !listed.has(id));
  const workers = [...nodes.filter(({ id }) => listed.has(id)), ...unlisted].filter(isPromotable);
  const managers = new Set(nodes.filter(({ role }) => role === "manager").map(({ id }) => id));
  const wanted =
    wish.managers ?? cluster?.remembered.managers ?? managersFor(nodes.length + fresh.length);
  const count = newManagers(wanted, managers.size, fresh.length + workers.length);
  const promoted = new Set(workers.slice(0, Math.max(count - fresh.length, 0)).map(({ id }) => id));
  const promotion = (nodeId: string): MembershipStep | null =>
    promoted.has(nodeId) ? { kind: "promote", nodeId } : null;
  const entry = (host: SeenHost): MembershipStep => {
    const [index, address] = [fresh.indexOf(host), addresses.get(host.host) ?? ""];
    if (cluster === null && index === 0) return { kind: "create", address };
    return { kind: "join", role: index < count ? "manager" : "worker", address };
  };
  const rememberedApi = cluster?.remembered.apiAddr ?? null;
  const hosts = usable.map(host => {
    const { nodeId, apiAddr: ownApi } = host.facts.swarmd;
    const membership = fresh.includes(host) ? entry(host) : promotion(nodeId);
    const isManager = managers.has(nodeId) || (membership !== null && makesManager(membership));
    // Only the flag replaces a value that somebody has set.
    const apiAddr = wish.apiAddr ?? (ownApi === "" ? rememberedApi : null);
    return {
      host: host.host,
      nodeId,
      programs: missingPrograms(host.facts, wish.build),
      membership,
      apiAddr: isManager && apiAddr !== ownApi ? apiAddr : null,
    };
  });
  const others = unlisted.flatMap(({ id, name }) => {
    const membership = promotion(id);
    if (membership === null && (!managers.has(id) || wish.apiAddr === null)) return [];
    const apiAddr = wish.apiAddr ?? rememberedApi;
    return [{ host: name, nodeId: id, programs: [], membership, apiAddr }];
  });
  return { hosts, others };
}

/** A node that is down would cost the quorum a vote, and a drained one may be about to leave. */
export function isPromotable({ role, isUsable }: SeenNode): boolean {
  return role === "worker" && isUsable;
}

export function makesManager(step: MembershipStep): boolean {
  return step.kind !== "join" || step.role === "manager";
}

/** An Engine that runs is never changed. Members are upgraded by a plan of their own. */
function missingPrograms(facts: HostFacts, build: Build | null): ProgramStep[] {
  const { engine, swarmd } = facts;
  const steps: ProgramStep[] = [];
  if (engine.state === "absent") steps.push("install-engine");
  if (engine.state === "stopped") steps.push("start-engine");
  if (swarmd.version === "") steps.push("install-swarmd");
  else if (build !== null && !isMember(facts) && !hasBuild(swarmd, build))
    steps.push("upgrade-swarmd");
  else if (swarmd.state === "") steps.push("start-swarmd");
  return steps;
}
