import { connect } from "node:net";
import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import { NS_PER_S } from "../../src/base/units.ts";
import { plainWords } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { ApiInfo } from "../types.ts";

interface FormatFlags {
  readonly format?: string;
  readonly json?: boolean;
}

interface Version {
  readonly Version: string;
  readonly ApiVersion: string;
  readonly Components?: readonly { readonly Name: string; readonly Version: string }[];
  readonly [key: string]: unknown;
}

/** Prints the value if a format was requested. Returns true if it did. */
async function printFormatted(
  context: CliContext,
  value: unknown,
  flags: FormatFlags,
): Promise<boolean> {
  if (flags.json === true || flags.format === "json") {
    context.out(`${JSON.stringify(value)}\n`);
    return true;
  }
  if (flags.format === undefined) return false;
  const { printExact } = await import("../format/inspect.ts");
  const { compileTemplate } = await import("../format/template.ts");
  printExact(context, `${compileTemplate(flags.format)(value)}\n`);
  return true;
}

async function info(context: CliContext, flags: FormatFlags): Promise<void> {
  const value = await context.client().get<ApiInfo>("/info");
  if (await printFormatted(context, value, flags)) return;
  const { Swarm } = value;
  const lines = [
    `Name: ${value.Name}`,
    `Engine Version: ${value.ServerVersion}`,
    containersLine(value),
    `CPUs: ${value["NCPU"]}`,
    `Swarm: ${Swarm.LocalNodeState}`,
  ];
  if (Swarm.LocalNodeState !== "inactive") {
    lines.push(` NodeID: ${Swarm.NodeID}`);
    if (Swarm.Error) lines.push(` Error: ${plainWords(Swarm.Error)}`);
    lines.push(` Is Manager: ${Swarm.ControlAvailable}`);
    if (Swarm.Cluster !== undefined) {
      const { Cluster } = Swarm;
      lines.push(
        ` ClusterID: ${Cluster.ID}`,
        ` Managers: ${Swarm.Managers}`,
        ` Nodes: ${Swarm.Nodes}`,
        ` Default Address Pool: ${(Cluster.DefaultAddrPool ?? []).join(" ")}`,
        ` SubnetSize: ${Cluster.SubnetSize}`,
        ` Data Path Port: ${Cluster.DataPathPort}`,
        " Orchestration:",
        `  Task History Retention Limit: ${Cluster.Spec.Orchestration?.TaskHistoryRetentionLimit}`,
        " Dispatcher:",
        `  Heartbeat Period: ${(Cluster.Spec.Dispatcher?.HeartbeatPeriod ?? 0) / NS_PER_S} seconds`,
      );
    }
    lines.push(` Node Address: ${Swarm.NodeAddr}`, " Manager Addresses:");
    lines.push(...(Swarm.RemoteManagers ?? []).map(manager => `  ${manager.Addr}`).sort());
  }
  context.out(`${lines.join("\n")}\n`);
  for (const warning of value.Warnings ?? []) context.warn(warning);
}

function containersLine(value: ApiInfo): string {
  const { Containers, ContainersRunning, ContainersStopped } = value;
  return `Containers: ${Containers} (running ${ContainersRunning}, stopped ${ContainersStopped})`;
}

async function version(context: CliContext, flags: FormatFlags): Promise<void> {
  const value = await context.client().get<Version>("/version");
  if (await printFormatted(context, value, flags)) return;
  const own = value.Components?.find(component => component.Name === "swarmd");
  context.out(
    `swarmd: ${own?.Version ?? "unknown"}\nEngine: ${value.Version}\nAPI: ${value.ApiVersion}\n`,
  );
}

/** ssh runs this on hosts that forbid forwarding and have no `docker` command. */
async function dialStdio(context: CliContext): Promise<void> {
  const { host } = context.client();
  if (!host.startsWith("unix://")) throw new CliError(`${host} is not a socket`, EXIT_USAGE);
  const { stdin, stdout } = context.streams;
  const socket = connect({ path: host.slice("unix://".length), signal: context.signal });
  stdin.pipe(socket);
  await pipeline(socket, stdout, { end: false });
}

/** `info`, `version` and `dial-stdio`. */
export function addSystemCommands(program: Command, context: CliContext): void {
  const add = (name: string, help: string, run: typeof info): void => {
    program
      .command(name)
      .description(help)
      .option("-f, --format <template>", "'json' or a Go template")
      .option("--json", "print JSON")
      .action((flags: FormatFlags) => run(context, flags));
  };
  add("info", "Show this node, its cluster and its Engine", info);
  add("version", "Show the versions of swarmd and the Engine", version);
  program
    .command("dial-stdio")
    .description("Connect standard input and output to the daemon's socket")
    .action(() => dialStdio(context));
}
