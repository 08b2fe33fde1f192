import { OWN_VERSION } from "../../src/model/state/versions.ts";
import type { ApiClient } from "../client.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { untilActive, untilHealthy, untilRisen } from "./check.ts";
import type { Cluster } from "./cluster.ts";
import type { SeenHost } from "./core/facts.ts";
import { isInterrupted, planUpgrade, upgradeRows, WHAT_PAUSES } from "./core/upgrade-plan.ts";
import { type Fleet, someHost } from "./fleet.ts";
import { lockHosts } from "./lock.ts";
import { seeCluster } from "./membership.ts";
import type { PackageSource } from "./packages.ts";
import type { PausedHosts } from "./paused-hosts.ts";
import { installSwarmd } from "./programs.ts";
import { upgradeTogether } from "./upgrade-together.ts";

export interface UpgradeOptions {
  readonly packages: PackageSource;
  readonly allowsDowngrade: boolean;
  /** Null if the user has listed the hosts, so that the same command finds them again. */
  readonly paused: PausedHosts | null;
  /** The hosts of an interrupted run that the user has not named this time. */
  readonly leftOut?: readonly string[];
  readonly isDryRun: boolean;
  readonly isSure: boolean;
}

const UNFINISHED = `Most commands work only when all nodes run ${OWN_VERSION}: see swarmd upgrade --dry-run`;

/** `swarmd upgrade`. Unlike `swarmd up --upgrade`, it adds no host and changes no role. */
export async function upgrade(
  context: CliContext,
  fleet: Fleet,
  options: UpgradeOptions,
): Promise<void> {
  if (!options.isDryRun) await lockHosts(fleet);
  const seen = await fleet.gatherFacts();
  someHost(fleet.names);
  await upgradeHosts(context, fleet, seen, options, async () => {
    const manager = context.client();
    const cluster = { manager, seen: await seeCluster(manager) };
    await options.paused?.forget();
    return cluster;
  });
}

/** Shows the plan for these hosts, asks, and carries it out. */
export async function upgradeHosts(
  context: CliContext,
  fleet: Fleet,
  seen: readonly SeenHost[],
  options: UpgradeOptions,
  findCluster: () => Promise<Cluster | null>,
): Promise<void> {
  const { packages, allowsDowngrade, leftOut = [] } = options;
  const build = await packages.build();
  const cluster = isInterrupted(seen) ? null : await findCluster();
  const plan = planUpgrade(seen, cluster?.seen ?? null, { build, allowsDowngrade });
  for (const fault of plan.faults) fleet.leaveOut(fault);
  if (plan.refusal !== null) throw new CliError(plan.refusal);
  // The managers would replace the tasks of a host that stays stopped.
  if (cluster === null && fleet.failures > 0) {
    const others = fleet.names.join(" ");
    throw new CliError(`the daemons stay stopped. Fix these hosts, or name the others: ${others}`);
  }
  context.out(formatTable(["HOST", "SYSTEM", "PLAN"], upgradeRows(plan, seen, build)));
  if (plan.together.length > 0) context.out(WHAT_PAUSES);
  const staying = cluster === null ? leftOut.join(", ") : "";
  if (staying !== "")
    context.warn(`swarmd may stay stopped on ${staying}, and a leader replaces the tasks there`);
  const names = [...plan.together, ...plan.inTurn].map(({ host }) => host);
  if (options.isDryRun || names.length === 0) return;
  if (!options.isSure) await confirm(context, "Continue?");
  if (plan.together.length > 0) {
    // The list of the interrupted run must outlast a run for some of its hosts.
    const together = { packages, paused: staying === "" ? options.paused : null };
    await upgradeTogether(context, fleet, plan.together, cluster?.manager ?? null, together);
  }
  const manager = cluster?.manager ?? (await someManager(fleet, seen));
  if (manager !== null) {
    await upgradeInTurn(context, fleet, manager, plan.inTurn, options);
    const done = fleet.stillIn(seen).map(({ facts }) => facts.swarmd.nodeId);
    if (!(await untilRisen(context, manager, done))) context.warn(UNFINISHED);
  }
  context.out(`Upgraded ${names.join(", ")}\n`);
  if (staying !== "")
    throw new CliError(`the upgrade is not finished on ${staying}: run swarmd upgrade again`);
}

async function someManager(fleet: Fleet, seen: readonly SeenHost[]): Promise<ApiClient | null> {
  const manager = fleet.stillIn(seen).find(({ facts }) => facts.swarmd.isManager);
  return manager === undefined ? null : fleet.host(manager.host).client();
}

/** Upgrades one host after the other. The first fault ends it, so that it cannot reach a second host. */
async function upgradeInTurn(
  context: CliContext,
  fleet: Fleet,
  manager: ApiClient,
  hosts: readonly SeenHost[],
  { packages, allowsDowngrade }: UpgradeOptions,
): Promise<void> {
  for (const { host: name } of hosts) {
    await untilHealthy(context, manager);
    fleet.tell(name, "upgrade swarmd");
    const host = fleet.host(name);
    await installSwarmd(fleet, host, packages, allowsDowngrade);
    await untilActive(context, host);
  }
  if (hosts.length > 0) await untilHealthy(context, manager);
}
