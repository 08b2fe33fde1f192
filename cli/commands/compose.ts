import { type Command, InvalidArgumentError, Option } from "commander";
import { PRODUCT_VERSION } from "../../src/base/version.ts";
import { collect, passOn } from "../argv.ts";
import type { ConfigFlags } from "../compose/config.ts";
import type { DownFlags } from "../compose/down.ts";
import type { ProjectFlags } from "../compose/open.ts";
import type { RunFlags } from "../compose/run.ts";
import type { ProjectExecFlags, ProjectLogFlags, PsFlags } from "../compose/services.ts";
import type { UpFlags } from "../compose/up.ts";
import type { CliContext } from "../context.ts";
import { timeoutFlag } from "../follow.ts";
import type { ListFlags } from "../format/list.ts";
import { addRollbackFlags } from "../releases/flags.ts";
import { interruptJobsFlag } from "../releases/job-wait.ts";
import type { RollbackFlags } from "../releases/releases.ts";
import { addFormatFlags } from "./shared.ts";

/** Other commands need not wait until the reader of compose files is loaded. */
const load = (): Promise<typeof import("../compose/commands.ts")> =>
  import("../compose/commands.ts");

/** Scripts for docker compose have these flags, which ask for what swarmd does anyway. */
function accepted(command: Command, ...flags: readonly string[]): Command {
  for (const flag of flags) command.addOption(new Option(flag).hideHelp());
  return command;
}

/** docker compose counts seconds, and 0 sets no limit. */
function asDuration(seconds: string): string {
  if (!/^\d{1,9}$/.test(seconds)) throw new InvalidArgumentError("Use a number of seconds.");
  return Number(seconds) === 0 ? "" : `${seconds}s`;
}

/** The flags that `exec` and `run` share. */
function inContainer(command: Command): Command {
  return accepted(passOn(command), "-i, --interactive", "-t, --tty")
    .option("-d, --detach", "do not wait for the command")
    .option("-e, --env <name=value>", "set a variable, repeatable", collect, [])
    .option("-T, --no-TTY", "do not allocate a pseudo-TTY")
    .option("-u, --user <user>", "run as this user (name or uid, and :group)")
    .option("-w, --workdir <directory>", "working directory inside the container");
}

/** `swarmd compose …`. */
export function addComposeCommands(program: Command, context: CliContext): void {
  const group = program
    .command("compose")
    .description("Run a project of docker compose on the cluster")
    .option("-f, --file <file>", "compose file, repeatable", collect, [])
    .option("-p, --project-name <name>", "name of the project and its stack")
    .option("--env-file <file>", "read variables from this file instead of .env", collect, [])
    .option("--profile <profile>", "include the services of this profile", collect, [])
    .option("--project-directory <directory>", "where relative paths start");
  accepted(group, "--ansi <when>", "--parallel <n>", "--progress <type>");
  const project = (): ProjectFlags => group.opts<ProjectFlags>();
  accepted(group.command("up"), "--build", "--no-color", "--quiet-build", "--quiet-pull")
    .description("Build, send and deploy the project, and wait until it runs")
    .argument("[service...]")
    .option("-d, --detach", "do not wait until the services are ready")
    .option("--dry-run", "build, check and show the plan, but change nothing")
    .addOption(interruptJobsFlag())
    .option("--no-build", "keep the images that the services have")
    .option("--no-deps", "do not deploy the services on which the named ones depend")
    .option("--no-start", "build and send the images and files, but deploy nothing")
    .addOption(
      new Option(
        "--pull <when>",
        "when to ask registries for newer images (default: missing)",
      ).choices(["always", "missing", "never"]),
    )
    .option("-q, --quiet", "suppress the output of builds and the progress")
    .option("--remove-orphans", "remove services that are not in the file")
    .option("--take-over", "do not ask if another command has made the stack")
    .addOption(timeoutFlag())
    .option("--wait", "wait until the services are ready, also with -d")
    .option("--wait-timeout <seconds>", "like --timeout; 0 sets no limit", asDuration)
    .option("-y, --yes", "do not ask before a port of a database becomes public")
    .action(async (services: string[], flags: UpFlags & { readonly waitTimeout?: string }) => {
      const timeout = flags.timeout ?? (flags.waitTimeout || undefined);
      await (await load()).up(context, project(), services, { ...flags, timeout });
    });
  // Hosts remove the images that nothing needs.
  accepted(group.command("down"), "--remove-orphans", "--rmi <type>")
    .description("Remove the services, networks, secrets and configs of the project")
    .argument("[service...]", "remove only these services")
    .option("-v, --volumes", "also remove its named and anonymous volumes, with all their data")
    .addOption(interruptJobsFlag())
    .addOption(timeoutFlag())
    .action(async (services: string[], flags: DownFlags) =>
      (await load()).down(context, project(), services, flags),
    );
  addFormatFlags(group.command("ps").description("List the services of the project"))
    .argument("[service...]")
    .option("-a, --all", "list the tasks instead, also those that have ended")
    .option("--services", "only display the names of the services")
    .addOption(
      new Option("--status <status>", "only list such services").choices(["running", "exited"]),
    )
    .action(async (services: string[], flags: PsFlags) =>
      (await load()).ps(context, project(), services, flags),
    );
  accepted(group.command("logs"), "--no-color")
    .description("Fetch the logs of the project's services")
    .argument("[service...]")
    .option("-f, --follow", "follow log output")
    .option("--no-log-prefix", "do not name the task in each line")
    .option("--since <time>", "show logs since timestamp or relative (e.g. 42m)")
    .option("-n, --tail <n>", "number of lines to show from the end of the logs", "all")
    .option("-t, --timestamps", "show timestamps")
    .action(async (services: string[], flags: ProjectLogFlags) =>
      (await load()).logs(context, project(), services, flags),
    );
  inContainer(group.command("exec <service> <command...>"))
    .description("Run a command in a container of a service")
    .option("--index <n>", "the replica, if there are several")
    .action(async (service: string, command: string[], flags: ProjectExecFlags) =>
      (await load()).exec(context, project(), { service, command }, flags),
    );
  inContainer(
    accepted(
      group.command("run <service> [command...]"),
      "--rm",
      "--quiet-pull",
      "--remove-orphans",
    ),
  )
    .description("Run a command in a new container of a service, which is removed afterwards")
    .option("--build", "build the image, instead of using the deployed one")
    .option("--entrypoint <command>", "replace the entrypoint of the image")
    .option("--no-deps", "do not deploy the services on which it depends")
    .action(async (service: string, command: string[], flags: RunFlags) =>
      (await load()).run(context, project(), { service, command }, flags),
    );
  addFormatFlags(group.command("history"))
    .description("List the last releases of the project: who deployed which commit")
    .action(async (flags: ListFlags) => {
      const { printHistory, projectName } = await load();
      await printHistory(context, await projectName(context, project()), flags);
    });
  addRollbackFlags(group.command("rollback"))
    .description("Return all services of the project to the previous release, or to another one")
    .argument("[release]")
    .action(async (release: string | undefined, flags: RollbackFlags) => {
      const { projectName, rollBack } = await load();
      await rollBack(context, await projectName(context, project()), release, flags);
    });
  group
    .command("config")
    .description("Show the project's file, after merging and interpolation")
    .addOption(new Option("--format <format>", "format of the file").choices(["yaml", "json"]))
    .option("--images", "show the names of the images")
    .option("-q, --quiet", "only check the project")
    .option("--services", "show the names of the services")
    .option("--volumes", "show the names of the volumes")
    .action(async (flags: ConfigFlags) => (await load()).config(context, project(), flags));
  group
    .command("version")
    .description("Show the version of this command")
    .option("--short", "only the number")
    .action(({ short }: { readonly short?: boolean }) =>
      context.out(`${short === true ? "" : "swarmd compose version "}${PRODUCT_VERSION}\n`),
    );
}
