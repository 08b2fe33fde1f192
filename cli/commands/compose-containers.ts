import { type Command, Option } from "commander";
import { collect, passOn } from "../argv.ts";
import type { ProjectCopyFlags, ProjectExecFlags } from "../compose/containers.ts";
import type { ProjectFlags } from "../compose/open.ts";
import type { RunFlags } from "../compose/run.ts";
import type { CliContext } from "../context.ts";
import { accepted, load } from "./compose-flags.ts";
import { projectFlags } from "./project-flags.ts";

/** The flags that `exec` and `run` share. */
function inContainer(command: Command): Command {
  return accepted(passOn(command), "-i, --interactive", "-t, --tty")
    .option("-d, --detach", "do not wait for the command")
    .option("-e, --env <name=value>", "set a variable, repeatable", collect, [])
    .option("-T, --no-TTY", "do not allocate a pseudo-TTY")
    .option("-u, --user <user>", "run as this user (name or uid, and :group)")
    .option("-w, --workdir <directory>", "working directory inside the container");
}

/** The commands of `swarmd compose` that work inside containers. */
export function addContainerCommands(group: Command, context: CliContext): void {
  const project = (): ProjectFlags => projectFlags(group);
  inContainer(group.command("exec <service> <command...>"))
    .description("Run a command in a container of a service")
    .option("--index <n>", "the replica, if there are several")
    .action(async (service: string, command: string[], flags: ProjectExecFlags) =>
      (await import("../compose/containers.ts")).exec(
        context,
        project(),
        { service, command },
        flags,
      ),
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
    .option("--name <name>", "name the container, for docker exec and for the other containers")
    .option("--no-deps", "do not deploy the services on which it depends")
    .addOption(
      new Option(
        "--pull <when>",
        "when to ask registries for newer images (default: missing)",
      ).choices(["always", "missing", "never"]),
    )
    .option(
      "-v, --volume <source:target>",
      "mount a volume, or send a path and fetch its changes afterwards, repeatable",
      collect,
      [],
    )
    .action(async (service: string, command: string[], flags: RunFlags) =>
      (await load()).run(context, project(), { service, command }, flags),
    );
  group
    .command("cp <from> <to>")
    .description(
      "Copy files from a container of a service (web:/etc/hosts, web:./export), or to all of them",
    )
    .option("-a, --archive", "make the container's user the owner of the files")
    .option("-L, --follow-link", "follow a symbolic link in FROM")
    .option("--index <n>", "only this replica")
    .action(async (from: string, to: string, flags: ProjectCopyFlags) =>
      (await import("../compose/containers.ts")).cp(context, project(), { from, to }, flags),
    );
}
