import { spawn } from "node:child_process";
import { openSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { networkInterfaces } from "node:os";
import type { Command } from "commander";
import { DAEMON_ENV, DAEMON_FLAGS } from "../../src/base/node-flags.ts";
import { collect, offSwitch } from "../argv.ts";
import { NoDaemonError } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { follow } from "../follow.ts";
import { checkKeyOutput } from "../keys/key-place.ts";
import type { EncryptionFlags } from "../network/encrypt-all.ts";
import { parseCount } from "../service/parse.ts";
import type { ApiInfo } from "../types.ts";
import {
  addSettingsCommands,
  addSpecFlags,
  printUnlockKey,
  type SpecFlags,
  type Swarm,
  updateSwarm,
  withFlags,
} from "./swarm-settings.ts";

type SwarmInfo = ApiInfo["Swarm"];

interface NetworkItem {
  readonly Ingress: boolean;
  readonly IPAM: { readonly Config?: readonly { readonly Subnet?: string }[] | null };
}

const LOG_DIR = "/var/log/swarmd";
/** The log of a daemon that `init` or `join` has started. */
export const DAEMON_LOG = `${LOG_DIR}/swarmd.log`;
const START_TIMEOUT = "30s";
const START_POLL_MS = 50;
const DEFAULT_LISTEN = "0.0.0.0:2377";

interface InitFlags extends SpecFlags, EncryptionFlags, Omit<JoinFlags, "token"> {
  readonly autolock?: boolean;
  readonly dataPathPort?: string;
  readonly defaultAddrPool: readonly string[];
  readonly defaultAddrPoolMaskLength?: string;
  readonly forceNewCluster?: boolean;
}

interface JoinFlags {
  readonly token?: string;
  readonly advertiseAddr?: string;
  readonly listenAddr: string;
  readonly dataPathAddr?: string;
  readonly availability: string;
}

function countOr0(flag: string, text: string | undefined): number {
  return text === undefined ? 0 : parseCount(flag, text);
}

/** If no daemon answers, starts one in the background and waits for it. */
export async function ensureDaemon(context: CliContext): Promise<void> {
  const client = context.client();
  try {
    await client.ping();
    return;
  } catch (error) {
    if (!(error instanceof NoDaemonError) || !client.host.startsWith("unix://")) throw error;
  }
  await mkdir(LOG_DIR, { recursive: true, mode: 0o755 });
  const log = openSync(DAEMON_LOG, "a", 0o640);
  const entry = process.argv[1] ?? "swarmd";
  const args = [
    ...DAEMON_FLAGS,
    ...process.execArgv,
    "--",
    entry,
    "daemon",
    "--socket",
    client.host.slice("unix://".length),
  ];
  const env = { ...process.env, ...DAEMON_ENV };
  spawn(process.execPath, args, { env, detached: true, stdio: ["ignore", log, log] }).unref();
  context.warn(`started the swarmd daemon, logging to ${DAEMON_LOG}`);
  const wait = { afterwards: `See ${DAEMON_LOG}`, timeout: START_TIMEOUT, everyMs: START_POLL_MS };
  await follow(context, wait, () => client.ping());
}

async function init(context: CliContext, flags: InitFlags): Promise<void> {
  const Spec = withFlags({}, flags);
  await ensureDaemon(context);
  const client = context.client();
  const nodeId = await client.post<string>("/swarm/init", {
    ListenAddr: flags.listenAddr,
    AdvertiseAddr: flags.advertiseAddr ?? "",
    DataPathAddr: flags.dataPathAddr ?? "",
    DataPathPort: countOr0("data-path-port", flags.dataPathPort),
    DefaultAddrPool: flags.defaultAddrPool.length > 0 ? flags.defaultAddrPool : null,
    SubnetSize: countOr0("default-addr-pool-mask-length", flags.defaultAddrPoolMaskLength),
    ForceNewCluster: flags.forceNewCluster === true,
    AutoLockManagers: flags.autolock === true,
    ...(flags.encryptAllOff && { Unencrypted: true }),
    Availability: flags.availability,
    Spec,
  });
  context.out(`Swarm initialized: current node (${nodeId}) is now a manager.\n\n`);
  await printIngress(context);
  await printJoinCommand(context, "worker");
  context.out(
    "To add a manager to this swarm, run 'swarmd join-token manager' and follow the instructions.\n\n",
  );
  if (flags.autolock === true) await printUnlockKey(context);
  // The advice to leave would destroy the state that was just recovered.
  if (flags.forceNewCluster === true) return;
  const { Swarm: local } = await client.get<{ readonly Swarm: SwarmInfo }>("/info");
  tellForeignAddress(context, local);
}

/**
 * Other nodes look for this one at the address that it advertises. An address that is not the host's
 * own may be right (NAT), or a slip that nobody notices before the first join.
 */
function tellForeignAddress(context: CliContext, { NodeAddr }: SwarmInfo): void {
  if (!context.client().host.startsWith("unix://")) return;
  const all = Object.values(networkInterfaces()).flatMap(found => found ?? []);
  if (all.some(({ address }) => address === NodeAddr)) return;
  const outer = all.filter(({ internal, family }) => !internal && family === "IPv4");
  const own = outer.map(({ address }) => address).join(", ");
  context.warn(
    `No interface of this host has the address ${NodeAddr} (${own}). If other hosts cannot reach ` +
      "it there, run `swarmd leave --force` and repeat this command with another --advertise-addr.",
  );
}

/** Prints the subnet that the cluster has chosen, because it may matter for the hosts' network. */
async function printIngress(context: CliContext): Promise<void> {
  const networks = await context.client().get<readonly NetworkItem[]>("/networks");
  const subnet = networks.find(({ Ingress }) => Ingress)?.IPAM.Config?.[0]?.Subnet;
  if (subnet !== undefined) context.out(`Published ports use the subnet ${subnet}.\n\n`);
}

async function printJoinCommand(context: CliContext, role: "worker" | "manager"): Promise<void> {
  const client = context.client();
  const swarm = await client.get<Swarm>("/swarm");
  const { Swarm: local } = await client.get<{ readonly Swarm: SwarmInfo }>("/info");
  const own = local.RemoteManagers?.find(manager => manager.NodeID === local.NodeID);
  const addr = own?.Addr ?? `${local.NodeAddr}:2377`;
  const token = role === "worker" ? swarm.JoinTokens.Worker : swarm.JoinTokens.Manager;
  context.out(`To add a ${role} to this swarm, run the following command:\n\n`);
  context.out(`    swarmd join --token ${token} ${addr}\n\n`);
}

async function join(context: CliContext, remote: string, flags: JoinFlags): Promise<void> {
  if (flags.token === undefined) throw new CliError('required flag(s) "token" not set', 2);
  await ensureDaemon(context);
  const client = context.client();
  await client.post("/swarm/join", {
    RemoteAddrs: [remote],
    JoinToken: flags.token,
    ListenAddr: flags.listenAddr,
    AdvertiseAddr: flags.advertiseAddr ?? "",
    DataPathAddr: flags.dataPathAddr ?? "",
    Availability: flags.availability,
  });
  const { Swarm: local } = await client.get<{ readonly Swarm: SwarmInfo }>("/info");
  const role = local.ControlAvailable ? "manager" : "worker";
  context.out(`This node joined a swarm as a ${role}.\n`);
  for (const warning of local.Warnings ?? []) context.warn(warning);
  tellForeignAddress(context, local);
}

async function joinToken(
  context: CliContext,
  role: string,
  flags: { readonly quiet?: boolean; readonly rotate?: boolean },
): Promise<void> {
  if (role !== "worker" && role !== "manager") {
    throw new CliError(`unknown role ${role}: use worker or manager`, EXIT_USAGE);
  }
  checkKeyOutput(context);
  const client = context.client();
  if (flags.rotate === true) {
    const swarm = await client.get<Swarm>("/swarm");
    await updateSwarm(context, swarm, swarm.Spec, `${role} token`);
    if (flags.quiet !== true) context.out(`Successfully rotated ${role} join token.\n\n`);
  }
  if (flags.quiet !== true) return printJoinCommand(context, role);
  const { JoinTokens } = await client.get<Swarm>("/swarm");
  context.out(`${role === "worker" ? JoinTokens.Worker : JoinTokens.Manager}\n`);
}

async function leave(context: CliContext, flags: { readonly force?: boolean }): Promise<void> {
  await context.client().post("/swarm/leave", undefined, { force: flags.force === true });
  context.out("Node left the swarm.\n");
}

/** Docker's `swarm` commands, without `swarm` and also with it. */
export function addSwarmCommands(program: Command, context: CliContext): void {
  for (const to of [
    program,
    program.command("swarm").description("The same commands as docker swarm"),
  ]) {
    addMemberCommands(to, context);
    addSettingsCommands(to, context);
  }
}

function addMemberCommands(program: Command, context: CliContext): void {
  addSpecFlags(program.command("init").description("Initialize a swarm on this host"))
    .option("--autolock", "require an unlock key to restart a manager")
    .option("--advertise-addr <addr>", "advertised address (ip|interface)[:port]")
    .option("--listen-addr <addr>", "listen address (ip|interface)[:port]", DEFAULT_LISTEN)
    .option("--data-path-addr <addr>", "address or interface for data path traffic")
    .option("--data-path-port <port>", "port number for data path traffic (1024 - 49151)")
    .option("--availability <state>", "active, pause or drain", "active")
    .option("--default-addr-pool <cidr>", "default address pool, repeatable", collect, [])
    .option("--default-addr-pool-mask-length <n>", "default address pool subnet mask length")
    .option("--encrypt-all", "encrypt all traffic between the hosts (default); =false opts out")
    .addOption(offSwitch("encrypt-all"))
    .option("--force-new-cluster", "force create a new cluster from the current state")
    .action((flags: InitFlags) => init(context, flags));
  program
    .command("join")
    .description("Join a swarm as a node and/or manager")
    .argument("<addr>", "address of a manager, HOST:PORT")
    .option("--token <token>", "token for entry into the swarm")
    .option("--advertise-addr <addr>", "advertised address (ip|interface)[:port]")
    .option("--listen-addr <addr>", "listen address (ip|interface)[:port]", DEFAULT_LISTEN)
    .option("--data-path-addr <addr>", "address or interface for data path traffic")
    .option("--availability <state>", "active, pause or drain", "active")
    .action((remote: string, flags: JoinFlags) => join(context, remote, flags));
  program
    .command("join-token")
    .description("Manage join tokens")
    .argument("<role>", "worker or manager")
    .option("-q, --quiet", "only display token")
    .option("--rotate", "rotate join token")
    .action((role: string, flags) => joinToken(context, role, flags));
  program
    .command("leave")
    .description("Leave the swarm")
    .option("-f, --force", "force this node to leave the swarm, ignoring warnings")
    .action(flags => leave(context, flags));
}
