import type { BucketAccess } from "../../src/model/state/bucket-rows.ts";
import { restoreAll } from "../bucket/restore.ts";
import { type CliContext, withClient } from "../context.ts";
import { findContext } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { offerRebalance } from "../service/rebalance.ts";
import type { ApiNode } from "../types.ts";
import { versionFault } from "../version-check.ts";
import { chooseAddresses } from "./address-probes.ts";
import { openApiPort } from "./api-port.ts";
import { checkNetwork } from "./check.ts";
import { type Cluster, findCluster } from "./cluster.ts";
import { privateAlternatives } from "./core/addresses.ts";
import { isMember, type SeenCluster, type SeenHost } from "./core/facts.ts";
import { type ClusterPlan, planHosts, sortOut, type Wish } from "./core/plan.ts";
import { isInterrupted } from "./core/upgrade-plan.ts";
import { hostWarnings, publicJoiners } from "./core/warnings.ts";
import { apiText, isIdle, planRows } from "./core/words.ts";
import { planEncryption } from "./encryption.ts";
import {
  confirmPlan,
  type FirewallOptions,
  type FirewallOutcome,
  openFirewalls,
} from "./firewall.ts";
import { type Fleet, someHost } from "./fleet.ts";
import { joinAll } from "./joining.ts";
import { lockHosts } from "./lock.ts";
import { allHostsContext } from "./managers-context.ts";
import type { PackageSource } from "./packages.ts";
import { listedPeers, portsOf, unlistedPeers } from "./peers.ts";
import { installPrograms } from "./programs.ts";
import { recordRoutes } from "./record.ts";
import type { RemoteHost } from "./remote-host.ts";
import { findRestored, foundFromBucket } from "./restore.ts";
import { withHost } from "./routes.ts";
import {
  enableSecurityUpdates,
  offerSecurityUpdates,
  SECURITY_UPDATES,
  type SecurityUpdateOptions,
} from "./security-updates.ts";
import { explainStayingServices } from "./staying-services.ts";
import { upgradeHosts } from "./upgrade.ts";

export interface UpOptions extends FirewallOptions, SecurityUpdateOptions {
  readonly wish: Wish;
  readonly packages: PackageSource;
  /** The value of `--encrypt-all`; null without the flag. */
  readonly encryptsAll: boolean | null;
  /** The name of the Docker context for the cluster. */
  readonly contextName: string;
  /** Labels for the nodes of all listed hosts. */
  readonly labels: Readonly<Record<string, string>>;
  /** The bucket from which the cluster is restored. Null: a new cluster is empty. */
  readonly restore: BucketAccess | null;
}

/** Without `--address`, a key has the addresses that the managers advertise, which may be private. */
const ACCESS_HINT =
  "To give a user access: swarmd access add NAME --role deploy --address PUBLIC_ADDRESS > ~/NAME.tar\n";
const NO_UPDATES =
  "the cluster runs, but some hosts get no security updates: fix the cause, and use --security-updates";

/** Makes one cluster of the hosts, or adds what is missing. */
export async function up(context: CliContext, fleet: Fleet, options: UpOptions): Promise<void> {
  if (!options.isDryRun) await lockHosts(fleet);
  someHost(fleet.names);
  const { wish, packages, restore } = options;
  if (wish.build !== null) await upgradeMembers(context, fleet, options);
  const seen = await fleet.gatherFacts();
  // The rest of a dry run needs the upgrade that it has shown.
  const awaitsUpgrade = options.isDryRun && wish.build !== null;
  if (isInterrupted(seen)) {
    if (awaitsUpgrade) return;
    throw new CliError("an upgrade has stopped the daemons: list all hosts, and add --upgrade");
  }
  const find = restore === null ? findCluster : findRestored;
  const cluster = await find(fleet, seen, findContext(options.contextName));
  try {
    const refusal = versionFault(cluster?.manager.versions ?? null);
    if (refusal !== null && awaitsUpgrade) return;
    if (refusal !== null) throw refusal;
    const known = cluster?.seen ?? null;
    const { usable, faults } = sortOut(seen, known, wish);
    for (const fault of faults) fleet.leaveOut(fault);
    const firewalls = await passFirewalls(context, fleet, usable, cluster, options);
    // A dry run cannot try addresses through the ports that it would open.
    const shown =
      firewalls === "closed" && options.opensFirewall
        ? planHosts(usable, known, wish, new Map())
        : await makePlan(fleet, usable, known, wish);
    context.out(formatTable(["HOST", "SYSTEM", "PLAN"], planRows(shown, seen)));
    someHost(fleet.names);
    if (cluster === null && wish.network === null) offerNetwork(context, fleet.stillIn(seen));
    context.out(hostWarnings(usable).join(""));
    const { encryptsAll } = options;
    const joiners = publicJoiners(shown, usable);
    const switches =
      cluster !== null && (await planEncryption(context, cluster.manager, encryptsAll, joiners));
    if (restore !== null) context.out(`The cluster is restored from ${restore.address}.\n`);
    if (options.wantsSecurityUpdates) context.out(`The listed hosts get ${SECURITY_UPDATES}.\n`);
    if (options.isDryRun) return;
    if ((switches || !isIdle(shown)) && !options.isSure)
      await confirmPlan(context, "Continue?", firewalls);
    const toUpdate = await offerSecurityUpdates(context, fleet.stillIn(seen), options);
    await installPrograms(fleet, shown, packages);
    const areUpdatesOn = await enableSecurityUpdates(context, fleet, toUpdate);
    const ready = fleet.stillIn(seen);
    // If hosts have failed, others become managers.
    const isComplete = ready.length === shown.hosts.length;
    const plan = isComplete ? shown : await makePlan(fleet, ready, known, wish);
    const first = cluster ?? (restore && (await foundFromBucket(context, fleet, plan, restore)));
    const joined = await joinAll(context, fleet, plan, first, { ...wish, encryptsAll });
    await recordRoutes(context, fleet, joined, options);
    await openApiPorts(context, fleet, joined, plan);
    // The old nodes go first, or the test of the network would wait for them.
    if (restore !== null) await joined.manager.own("POST /swarmd/v1/bucket/recover");
    const isBlocked = await checkNetwork(context, joined.manager);
    context.out(`\nThe cluster is the Docker context '${options.contextName}': swarmd node ls\n`);
    context.out(`The tasks of all hosts: docker -c ${allHostsContext(options.contextName)} ps\n`);
    if (wish.apiAddr !== null) context.out(ACCESS_HINT);
    if (restore !== null) await restoreAll(withClient(context, joined.manager));
    if (isBlocked) throw new CliError("the network between the hosts has problems");
    const hasGrown = cluster !== null && plan.hosts.some(({ nodeId }) => nodeId === "");
    if (hasGrown) await explainStayingServices(context, joined.manager);
    // --yes has agreed to the plan for the hosts, which moves no task.
    if (hasGrown) await offerRebalance(context, joined.manager, options.isSure ? "tell" : "ask");
    if (!areUpdatesOn) throw new CliError(NO_UPDATES);
  } finally {
    cluster?.manager.close();
  }
}

/** `--upgrade` begins with the hosts that are nodes, so that new ones join a cluster of their release. */
async function upgradeMembers(
  context: CliContext,
  fleet: Fleet,
  options: UpOptions,
): Promise<void> {
  const members = (await fleet.gatherFacts()).filter(({ facts }) => isMember(facts));
  if (members.length === 0) return;
  using opened = new DisposableStack();
  const upgrade = { ...options, allowsDowngrade: false, paused: null };
  await upgradeHosts(context, fleet, members, upgrade, async () => {
    const cluster = await findCluster(fleet, members, findContext(options.contextName));
    opened.defer(() => cluster?.manager.close());
    return cluster;
  });
}

async function passFirewalls(
  context: CliContext,
  fleet: Fleet,
  usable: readonly SeenHost[],
  cluster: Cluster | null,
  options: UpOptions,
): Promise<FirewallOutcome> {
  const peers = listedPeers(fleet, usable, options.wish.network);
  // The other nodes of a restored cluster are its lost hosts, or those in production.
  if (cluster !== null && options.restore === null) {
    const areVisited = options.opensFirewall || peers.some(({ isNew }) => isNew);
    peers.push(...(await unlistedPeers(fleet, usable, cluster, areVisited)));
  }
  return openFirewalls(context, peers, await portsOf(cluster), options);
}

async function makePlan(
  fleet: Fleet,
  usable: readonly SeenHost[],
  cluster: SeenCluster | null,
  wish: Wish,
): Promise<ClusterPlan> {
  const addresses = await chooseAddresses(fleet, usable, cluster, wish.network);
  return planHosts(fleet.stillIn(usable), cluster, wish, addresses);
}

/** A single host has no other one that could try its private addresses. */
function offerNetwork(context: CliContext, [only, ...others]: readonly SeenHost[]): void {
  const addresses = only === undefined || others.length > 0 ? [] : privateAlternatives(only.facts);
  if (addresses.length === 0) return;
  context.out(
    `The host also has ${addresses.join(", ")}. If later hosts share that network, add --network CIDR.\n`,
  );
}

/** One manager after the other, because each restarts. */
async function openApiPorts(
  context: CliContext,
  fleet: Fleet,
  { manager }: Cluster,
  plan: ClusterPlan,
): Promise<void> {
  for (const member of [...plan.hosts, ...plan.others]) {
    const { host: name, nodeId, apiAddr } = member;
    const isListed = plan.hosts.includes(member);
    if (apiAddr === null || (isListed && !fleet.names.includes(name))) continue;
    fleet.tell(name, apiText(apiAddr));
    const open = (host: RemoteHost): Promise<void> => openApiPort(context, manager, host, apiAddr);
    if (isListed) await open(fleet.host(name));
    else await withHost(context, await manager.get<ApiNode>(`/nodes/${nodeId}`), open);
  }
}
