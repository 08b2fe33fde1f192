import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { formatTable } from "../format/table.ts";
import { untilActive, untilHealthy } from "./check.ts";
import type { Cluster } from "./cluster.ts";
import { planUpgrade, upgradeOrder } from "./core/plan.ts";
import { planRows } from "./core/words.ts";
import { type Fleet, someHost } from "./fleet.ts";
import { lockHosts } from "./lock.ts";
import { seeCluster } from "./membership.ts";
import type { PackageSource } from "./packages.ts";
import { installSwarmd } from "./programs.ts";

export interface UpgradeOptions {
  readonly packages: PackageSource;
  readonly isDryRun: boolean;
  readonly isSure: boolean;
}

/** `swarmd upgrade`. Unlike `swarmd up --upgrade`, it adds no host and changes no role. */
export async function upgrade(
  context: CliContext,
  fleet: Fleet,
  { packages, isDryRun, isSure }: UpgradeOptions,
): Promise<void> {
  if (!isDryRun) await lockHosts(fleet);
  someHost(fleet.names);
  const manager = context.client();
  const cluster = { manager, seen: await seeCluster(manager) };
  const hosts = await fleet.gatherFacts();
  const { plan, faults } = planUpgrade(hosts, cluster.seen, await packages.build());
  for (const fault of faults) fleet.leaveOut(fault);
  context.out(formatTable(["HOST", "SYSTEM", "PLAN"], planRows(plan, hosts)));
  const names = upgradeOrder(plan, hosts, cluster.seen);
  if (isDryRun || names.length === 0) return;
  if (!isSure) await confirm(context, "Continue?");
  await upgradeAll(context, fleet, cluster, names, packages);
  context.out(`Upgraded ${names.join(", ")}\n`);
}

/** Upgrades one host after the other. The first fault ends it, so that it cannot reach a second host. */
export async function upgradeAll(
  context: CliContext,
  fleet: Fleet,
  { manager }: Cluster,
  names: readonly string[],
  packages: PackageSource,
): Promise<void> {
  for (const name of names) {
    await untilHealthy(context, manager);
    fleet.tell(name, "upgrade swarmd");
    const host = fleet.host(name);
    await installSwarmd(fleet, host, packages);
    await untilActive(context, host);
  }
  if (names.length > 0) await untilHealthy(context, manager);
}
