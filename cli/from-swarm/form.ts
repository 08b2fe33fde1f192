import { PRODUCT_VERSION } from "../../src/base/version.ts";
import type { ApiClient } from "../client.ts";
import { findContext } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { cutOffFrom } from "../hosts/address-probes.ts";
import { foreignContext } from "../hosts/cluster.ts";
import { isMember, type SeenHost } from "../hosts/core/facts.ts";
import { hostFault } from "../hosts/core/faults.ts";
import type { ClusterPlan, HostPlan } from "../hosts/core/plan.ts";
import { planRows } from "../hosts/core/words.ts";
import { clusterPorts, type FirewallOutcome, openFirewalls } from "../hosts/firewall.ts";
import { joinAll } from "../hosts/joining.ts";
import { nameOf, seeCluster } from "../hosts/membership.ts";
import type { PackageSource } from "../hosts/packages.ts";
import { installPrograms } from "../hosts/programs.ts";
import { recordRoutes } from "../hosts/record.ts";
import type { ApiNode } from "../types.ts";
import { clusterCopy } from "./core/copies.ts";
import { blocker, type Finding } from "./core/findings.ts";
import { BESIDE_PORT, type OldSwarm } from "./core/swarm.ts";
import { removalAdvice } from "./core/words.ts";
import { type Progress, requireAll, type SwarmHost, type Takeover } from "./takeover.ts";

/** Forms the new cluster beside the swarm, with the same roles and addresses. */

export interface FormOptions {
  readonly packages: PackageSource;
  readonly contextName: string;
  readonly opensFirewall: boolean;
  /** The value of `--encrypt-all`; null without the flag. */
  readonly encryptsAll: boolean | null;
}

/** The Engines are expected to be in swarm mode. */
function seenOf({ hosts }: Takeover): readonly SeenHost[] {
  return hosts.map(({ remote, facts }) => ({
    host: remote.name,
    facts: { ...facts, engine: { ...facts.engine, isInSwarm: false } },
  }));
}

function planOf({ hosts }: Takeover, progress: Progress | null): ClusterPlan {
  const founder = progress === null ? hosts.find(({ swarm }) => swarm.ControlAvailable) : undefined;
  const planHost = (host: SwarmHost): HostPlan => {
    const { remote, facts, swarm } = host;
    const { nodeId, version, state } = facts.swarmd;
    const common = { host: remote.name, nodeId, apiAddr: null };
    if (isMember(facts)) return { ...common, programs: [], membership: null };
    const address = `${swarm.NodeAddr.includes(":") ? `[${swarm.NodeAddr}]` : swarm.NodeAddr}:${BESIDE_PORT}`;
    const role = swarm.ControlAvailable ? "manager" : "worker";
    const start = state === "" ? (["start-swarmd"] as const) : [];
    return {
      ...common,
      programs: version === PRODUCT_VERSION ? start : ["install-swarmd"],
      membership: host === founder ? { kind: "create", address } : { kind: "join", role, address },
    };
  };
  return { hosts: hosts.map(planHost), others: [] };
}

export function takeoverTable(takeover: Takeover, progress: Progress | null): string {
  return formatTable(
    ["HOST", "SYSTEM", "PLAN"],
    planRows(planOf(takeover, progress), seenOf(takeover)),
  );
}

/** Compares the listed hosts with the swarm's nodes. Throws if the hosts have another cluster. */
export function findingsOfNodes(
  { hosts }: Takeover,
  { nodes, swarm: { ID: swarmId } }: OldSwarm,
  progress: Progress | null,
): readonly Finding[] {
  if (progress !== null && (progress.id !== swarmId || progress.phase === null)) {
    throw new CliError(
      "a listed host is in another swarmd cluster: run `swarmd leave` there first",
    );
  }
  const strangers = hosts.filter(({ swarm }) => !nodes.some(({ ID }) => ID === swarm.NodeID));
  return [
    ...strangers.map(({ remote }) =>
      blocker(
        `${remote.name} is not a node of the swarm`,
        "Leave it out, and add it later with swarmd up",
      ),
    ),
    ...nodes.flatMap(node => {
      const { ID, Description, Status } = node;
      const name = `node ${Description?.Hostname ?? ID} (${Status.Addr})`;
      if (Status.State !== "ready")
        return blocker(`${name} is ${Status.State}`, `Start it. ${removalAdvice(node)}`);
      const isListed = hosts.some(({ swarm }) => swarm.NodeID === ID);
      return isListed ? [] : blocker(`${name} is not listed`, "Add its host to the command");
    }),
  ];
}

export function passFirewalls(
  { context, hosts, isDryRun, isSure }: Takeover,
  old: OldSwarm,
  { opensFirewall }: FormOptions,
): Promise<FirewallOutcome> {
  const peers = hosts
    .filter(({ swarm }) => old.nodes.some(({ ID }) => ID === swarm.NodeID))
    .map(({ remote, facts, swarm }) => ({
      name: remote.name,
      addresses: [swarm.NodeAddr],
      isNew: !isMember(facts),
      run: (script: string) => remote.run(script),
    }));
  const ports = clusterPorts([BESIDE_PORT], old.swarm.DataPathPort);
  return openFirewalls(context, peers, ports, { opensFirewall, isDryRun, isSure });
}

/** Also tries the cluster port of each manager, before anything is installed. */
export async function findingsOfHosts(
  takeover: Takeover,
  { swarm: { ID: swarmId } }: OldSwarm,
  progress: Progress | null,
  { contextName }: FormOptions,
): Promise<readonly Finding[]> {
  const known = findContext(contextName);
  if (known !== null && known.clusterId !== swarmId) throw foreignContext(known);
  const seen = seenOf(takeover);
  const cluster = progress && (await seeCluster(progress.manager));
  const findings = seen.flatMap(({ host, facts }) => {
    const fault = hostFault(facts, seen, cluster, null);
    return fault === null ? [] : blocker(`${host}: ${fault.cause}`, fault.cure);
  });
  for (const node of (await progress?.manager.get<ApiNode[]>("/nodes")) ?? []) {
    if (node.Status.State !== "down") continue;
    const remedy = `Start it, or run: swarmd host rm --force ${nameOf(node)}`;
    findings.push(blocker(`swarmd's node ${nameOf(node)} is down`, remedy));
  }
  for (const { remote, facts, swarm } of takeover.hosts) {
    if (!swarm.ControlAvailable || isMember(facts)) continue;
    const target = `${swarm.NodeAddr}:${BESIDE_PORT}`;
    const cutOff = await cutOffFrom(takeover.fleet, seen, {
      host: remote.name,
      address: swarm.NodeAddr,
      port: BESIDE_PORT,
    });
    const remedy = `Open port ${BESIDE_PORT}/tcp between the hosts, in their firewalls and the provider's`;
    if (cutOff.length > 0)
      findings.push(blocker(`${cutOff.join(", ")} cannot connect to ${target}`, remedy));
  }
  requireAll(takeover);
  return findings;
}

/** Returns a manager. The nodes are paused. */
export async function formCluster(
  takeover: Takeover,
  { swarm }: OldSwarm,
  progress: Progress | null,
  { packages, contextName, encryptsAll }: FormOptions,
): Promise<ApiClient> {
  const { context, fleet } = takeover;
  const plan = planOf(takeover, progress);
  await installPrograms(fleet, plan, packages);
  requireAll(takeover);
  const present = progress && {
    manager: progress.manager,
    seen: await seeCluster(progress.manager),
  };
  const beside = {
    ListenAddr: `0.0.0.0:${BESIDE_PORT}`,
    Availability: "pause",
    FromSwarm: swarm.ID,
  };
  const fields = { ...clusterCopy(swarm), ...beside };
  const cluster = await joinAll(
    context,
    fleet,
    plan,
    present,
    { managers: null, apiAddr: null, encryptsAll },
    fields,
  );
  requireAll(takeover);
  await recordRoutes(context, fleet, cluster, { contextName, labels: {} });
  requireAll(takeover);
  return cluster.manager;
}
