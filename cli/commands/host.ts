import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { ExitCode } from "../errors.ts";
import { timeoutFlag } from "../follow.ts";
import { type RebootFlags, rebootHosts } from "../hosts/reboot.ts";
import { type RemovalFlags, removeHost } from "../hosts/removal.ts";
import { hostOf } from "../hosts/routes.ts";
import { destination } from "../ssh/address.ts";
import type { ApiNode } from "../types.ts";

function findNode(context: CliContext, ref: string): Promise<ApiNode> {
  return context.client().get<ApiNode>(`/nodes/${encodeURIComponent(ref)}`);
}

async function ssh(context: CliContext, ref: string, command: readonly string[]): Promise<void> {
  const host = await hostOf(await findNode(context, ref));
  const child = spawn("ssh", [...destination(host), ...command], { stdio: "inherit" });
  const [code] = (await once(child, "close")) as [number | null];
  if (code !== 0) throw new ExitCode(code ?? 1);
}

/** `swarmd host …`: the machines of the nodes, by ssh. */
export function addHostCommands(program: Command, context: CliContext): void {
  const host = program.command("host").description("Manage the hosts of nodes over ssh");
  host
    .command("ssh")
    .description("Log in to the host of a node, or run a command there")
    .argument("<node>")
    .argument("[command...]")
    .passThroughOptions()
    .action((ref: string, command: readonly string[]) => ssh(context, ref, command));
  host
    .command("reboot")
    .description("Reboot hosts one at a time, after their tasks are replaced")
    .argument("[node...]")
    .option("--all", "all hosts")
    .option("--if-needed", "only hosts whose updates need a reboot")
    .addOption(timeoutFlag().default("15m"))
    .action((refs: string[], flags: RebootFlags) => rebootHosts(context, refs, flags));
  host
    .command("rm")
    .description("Move all tasks away, and remove the host from the cluster")
    .argument("<node>")
    .option("--promote", "if it is a manager, promote a worker in its place")
    .option("--move-data", "first move its volumes to the nodes that the scheduler chooses")
    .option("-f, --force", "also if it is down, or has kept volumes: their data stays there")
    .option("-y, --yes", "do not ask before other volumes are left behind")
    .addOption(timeoutFlag())
    .action(async (ref: string, flags: RemovalFlags) =>
      removeHost(context, await findNode(context, ref), flags),
    );
}
