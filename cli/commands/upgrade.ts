import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { Fleet, type Target } from "../hosts/fleet.ts";
import { nameOf } from "../hosts/membership.ts";
import { PackageSource } from "../hosts/packages.ts";
import { PausedHosts } from "../hosts/paused-hosts.ts";
import { hostOf } from "../hosts/routes.ts";
import { upgrade } from "../hosts/upgrade.ts";
import type { ApiNode } from "../types.ts";

interface UpgradeFlags {
  readonly allowDowngrade?: boolean;
  readonly dryRun?: boolean;
  readonly package?: string;
  readonly yes?: boolean;
}

/** The hosts of these nodes, or of all. */
async function targetsOf(context: CliContext, refs: readonly string[]): Promise<Target[]> {
  const client = context.client();
  const named = await Promise.all(
    refs.map(ref => client.get<ApiNode>(`/nodes/${encodeURIComponent(ref)}`)),
  );
  const all = await client.get<ApiNode[]>("/nodes");
  const nodes = all.filter(({ ID }) => refs.length === 0 || named.some(node => node.ID === ID));
  return Promise.all(
    nodes.map(async node => {
      // Hosts from one image may have the same name.
      const isAmbiguous = nodes.some(other => other !== node && nameOf(other) === nameOf(node));
      return { name: isAmbiguous ? node.ID : nameOf(node), ssh: await hostOf(node) };
    }),
  );
}

/** The hosts of an interrupted run that have these names, or all of them. */
function namedIn(targets: readonly Target[], refs: readonly string[]): readonly Target[] {
  const names = targets.map(({ name }) => name);
  const unknown = refs.find(ref => !names.includes(ref));
  if (unknown !== undefined) {
    throw new CliError(`${unknown} is not a host of the unfinished upgrade: ${names.join(", ")}`);
  }
  return targets.filter(({ name }) => refs.length === 0 || refs.includes(name));
}

export function addUpgradeCommand(program: Command, context: CliContext): void {
  program
    .command("upgrade")
    .description("Install this version of swarmd on the hosts; containers keep running")
    .argument("[node...]", "only the hosts of these nodes")
    .option("--allow-downgrade", "also replace a newer version of swarmd")
    .option("--dry-run", "show the plan only")
    .option("--package <path>", "swarmd package to install, or a directory with packages")
    .option("-y, --yes", "do not prompt for confirmation")
    .action(async (refs: readonly string[], flags: UpgradeFlags) => {
      const paused = new PausedHosts(context.client().host);
      const kept = await paused.read();
      const targets = kept === null ? await targetsOf(context, refs) : namedIn(kept, refs);
      const options = {
        paused,
        leftOut: (kept ?? []).filter(host => !targets.includes(host)).map(({ name }) => name),
        allowsDowngrade: flags.allowDowngrade === true,
        packages: new PackageSource(flags.package ?? null),
        isDryRun: flags.dryRun === true,
        isSure: flags.yes === true,
      };
      await Fleet.use(context, targets, fleet => upgrade(context, fleet, options));
    });
}
