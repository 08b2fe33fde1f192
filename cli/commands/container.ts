import type { Command } from "commander";
import { collect, passOn } from "../argv.ts";
import type { CopyFlags } from "../container/archive.ts";
import { type ExecFlags, execInTask } from "../container/exec.ts";
import { forward, parsePorts } from "../container/forward.ts";
import { printStats, type StatsFlags } from "../container/stats.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

async function copy(
  context: CliContext,
  from: string,
  to: string,
  flags: CopyFlags,
): Promise<void> {
  const { copyIn, copyOut, parsePlace } = await import("../container/archive.ts");
  const [source, target] = [parsePlace(from), parsePlace(to)];
  if ((source.container === "") === (target.container === "")) {
    throw new CliError("source or destination must be in a task: TASK:PATH", EXIT_USAGE);
  }
  if (source.container === "") await copyIn(context, source.path, target, flags);
  else await copyOut(context, source, target.path, flags);
}

/** Commands that reach into the containers of tasks, on any node. */
export function addContainerCommands(program: Command, context: CliContext): void {
  passOn(program.command("exec <task> <command...>"))
    .description("Run a command in the container of a task (web.2), on any node")
    .option("-d, --detach", "do not wait for the command")
    .option("-e, --env <name=value>", "set a variable, repeatable", collect, [])
    .option("--env-file <file>", "read variables from this file, repeatable", collect, [])
    .option("-i, --interactive", "send standard input to the command")
    .option("--privileged", "give extended privileges to the command")
    .option("-t, --tty", "allocate a pseudo-TTY")
    .option("-u, --user <user>", "run as this user (name or uid, and :group)")
    .option("-w, --workdir <directory>", "working directory inside the container")
    .action((task: string, command: readonly string[], flags: ExecFlags) =>
      execInTask(context, task, command, flags),
    );
  program
    .command("cp <from> <to>")
    .description("Copy files to or from the container of a task: swarmd cp web.2:/etc/hosts .")
    .option("-a, --archive", "make the container's user the owner of the files")
    .option("-L, --follow-link", "follow a symbolic link in FROM")
    .action((from: string, to: string, flags: CopyFlags) => copy(context, from, to, flags));
  program
    .command("forward <task> <ports>")
    .description(
      "Forward a local port to a port of a task, published or not: forward web.2 8080:80",
    )
    .action((task: string, ports: string) =>
      forward(context, context.client(), task, parsePorts(ports)),
    );
  program
    .command("stats [service]")
    .description("Show CPU, memory and traffic of running tasks on all nodes")
    .option("--no-stream", "print once")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .action((service: string | undefined, flags: StatsFlags) =>
      printStats(context, service === undefined ? [] : [service], flags),
    );
}
