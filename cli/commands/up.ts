import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { DEFAULT_API_PORT } from "../../src/model/state/api-port.ts";
import { collect, offSwitch } from "../argv.ts";
import { readRecoveryFile } from "../bucket/recovery-file.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { addFromSwarmFlags, type FromSwarmFlags, readFromSwarm } from "../from-swarm/command.ts";
import { isApiAddr, isManagerCount, isNetwork } from "../hosts/core/flags.ts";
import type { Wish } from "../hosts/core/plan.ts";
import { Fleet } from "../hosts/fleet.ts";
import { PackageSource } from "../hosts/packages.ts";
import { parseTargets } from "../hosts/targets.ts";
import { up } from "../hosts/up.ts";
import { chosenEncryption } from "../network/encrypt-all.ts";
import { parseLabels } from "./shared.ts";

interface UpFlags extends FromSwarmFlags {
  readonly apiAddr?: string;
  readonly file?: string;
  readonly label: readonly string[];
  readonly managers?: string;
  readonly network?: string;
  readonly package?: string;
  readonly restore?: string;
  readonly securityUpdates?: boolean;
  readonly upgrade?: boolean;
  readonly user?: string;
}

/** Returns the value of a flag, or null if it was not given. */
function checked(
  text: string | undefined,
  isValid: (text: string) => boolean,
  what: string,
  advice: string,
): string | null {
  if (text === undefined || isValid(text)) return text ?? null;
  throw new CliError(`invalid ${what} '${text}': ${advice}`, EXIT_USAGE);
}

async function readWish(flags: UpFlags, packages: PackageSource): Promise<Wish> {
  const odd = "use 1, 3, 5 or 7. An even number does not tolerate more failures";
  const managers = checked(flags.managers, isManagerCount, "number of managers", odd);
  const cidr = "use an IPv4 network such as 10.0.0.0/16";
  const any = `use 0.0.0.0:PORT, such as 0.0.0.0:${DEFAULT_API_PORT}. All managers get the same value`;
  return {
    managers: managers === null ? null : Number(managers),
    network: checked(flags.network, isNetwork, "network", cidr),
    apiAddr: checked(flags.apiAddr, isApiAddr, "API address", any),
    build: flags.upgrade === true ? await packages.build() : null,
  };
}

async function readList(context: CliContext, file: string | undefined): Promise<string> {
  if (file === undefined) return "";
  return file === "-"
    ? Buffer.from(await context.input()).toString("utf8")
    : readFileSync(file, "utf8");
}

async function run(context: CliContext, hosts: readonly string[], flags: UpFlags): Promise<void> {
  const packages = new PackageSource(flags.package ?? null);
  // A package of another release is refused before any host gets it.
  if (flags.package !== undefined) await packages.build();
  const options = {
    wish: await readWish(flags, packages),
    packages,
    contextName: flags.context,
    labels: parseLabels(flags.label),
    restore: flags.restore === undefined ? null : readRecoveryFile(flags.restore),
    encryptsAll: chosenEncryption(flags),
    opensFirewall: flags.openFirewall === true,
    wantsSecurityUpdates: flags.securityUpdates === true,
    isDryRun: flags.dryRun === true,
    isSure: flags.yes === true,
  };
  const takeOver = readFromSwarm(context, flags, packages);
  const list = await readList(context, flags.file);
  const targets = parseTargets(hosts, list, flags.user ?? "");
  await Fleet.use(context, targets, takeOver ?? (fleet => up(context, fleet, options)));
}

/** As for all other commands, the context may also be named before the command. */
export function contextNameOf(command: Command): string {
  const isOwn = command.getOptionValueSource("context") === "cli";
  return (isOwn ? command.opts<UpFlags>() : command.optsWithGlobals<UpFlags>()).context;
}

export function addUpCommand(program: Command, context: CliContext): void {
  const command: Command = program
    .command("up")
    .description("Create a cluster from hosts that have only ssh, or add hosts to it")
    .argument("[host...]", "[USER@]HOST[:PORT], or a name in ssh's configuration")
    .option(
      "--api-addr <addr>",
      "open this port for remote users on all managers, such as 0.0.0.0:2376",
    )
    .option("--context <name>", "name of the Docker context for the cluster", "swarmd")
    .option("--dry-run", "show the plan only")
    .option(
      "--encrypt-all",
      "encrypt all traffic between the hosts (default for a new cluster); =false opts out",
    )
    .addOption(offSwitch("encrypt-all"))
    .option(
      "-f, --file <path>",
      "list of hosts: lines, or Terraform's JSON output; - for standard input",
    )
    .option("--label <key=value>", "label for the nodes, repeatable", collect, [])
    .option(
      "--managers <n>",
      "number of managers, also for later runs (default: 3, and 5 with 7 or more hosts)",
    )
    .option("--network <cidr>", "network between the hosts (default: a private one that works)")
    .option("--open-firewall", "open the cluster's ports in ufw or firewalld, for its hosts only")
    .option("--package <path>", "swarmd package to install, or a directory with packages")
    .option(
      "--restore <file>",
      "restore the cluster and its data on new hosts, from this recovery file",
    )
    .option("--security-updates", "turn on automatic security updates, except for Docker Engine")
    .option("--upgrade", "also upgrade swarmd on these hosts, as swarmd upgrade does")
    .option("--user <name>", "user for hosts that are listed without one")
    .option("-y, --yes", "do not prompt for confirmation")
    .action((hosts: readonly string[], flags: UpFlags) =>
      run(context, hosts, { ...flags, context: contextNameOf(command) }),
    );
  addFromSwarmFlags(command);
}
