import { type Command, Option } from "commander";
import { PRODUCT_VERSION } from "../../src/base/version.ts";
import { collect } from "../argv.ts";
import type { BackupFlags } from "../compose/backup.ts";
import type { ConfigFlags } from "../compose/config.ts";
import type { DownFlags } from "../compose/down.ts";
import type { ForkFlags } from "../compose/fork.ts";
import { failedUp, noteUp } from "../compose/last-up.ts";
import type { ProjectFlags } from "../compose/open.ts";
import type { UndoFlags } from "../compose/restore.ts";
import type { UpFlags } from "../compose/up.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { timeoutFlag } from "../follow.ts";
import type { ListFlags } from "../format/list.ts";
import { addRollbackFlags, dryRunFlag } from "../releases/flags.ts";
import { interruptJobsFlag } from "../releases/job-wait.ts";
import { addContainerCommands } from "./compose-containers.ts";
import { addDailyCommands } from "./compose-daily.ts";
import {
  accepted,
  addStopFlags,
  load,
  waitTimeoutFlag,
  withGrace,
  withWaitTimeout,
} from "./compose-flags.ts";
import { addImageCommands } from "./compose-images.ts";
import { addListCommands } from "./compose-lists.ts";
import { projectFlags } from "./project-flags.ts";
import { addFormatFlags } from "./shared.ts";

interface DeployFlags extends UpFlags {
  /** False with `--no-recreate`. */
  readonly recreate: boolean;
}

/** What `up` and `create` have in common. */
function addDeployFlags(command: Command): Command {
  return accepted(command, "--build", "--quiet-pull")
    .argument("[service...]")
    .option("--dry-run", "build, check and show the plan, but change nothing")
    .addOption(
      new Option(
        "--force-recreate",
        "also replace the containers of services that have not changed",
      ).conflicts("recreate"),
    )
    .addOption(interruptJobsFlag())
    .option("--no-backup", "do not back up the data before new code runs")
    .option("--no-build", "keep the images that the services have")
    .option("--no-recreate", "deploy only new services, and replace no container of the others")
    .addOption(
      new Option(
        "--pull <when>",
        "when to ask registries for newer images (default: missing)",
      ).choices(["always", "missing", "never"]),
    )
    .option("-q, --quiet", "suppress the output of builds and the progress")
    .option("--remove-orphans", "remove services that are not in the file")
    .option(
      "--scale <service=replicas>",
      "use this number instead of the file's, repeatable",
      collect,
      [],
    )
    .option("--take-over", "take over a stack of another command, or newer data of docker compose")
    .option("-y, --yes", "deploy even if the project loses all its host names");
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
  const project = (): ProjectFlags => projectFlags(group);
  const deploy = async (services: readonly string[], flags: DeployFlags): Promise<void> => {
    const { up, upWithoutRecreating } = await load();
    await (flags.recreate ? up : upWithoutRecreating)(context, project(), services, flags);
  };
  // Before its flags are read, because a mistake in them fails it too.
  group.hook("preSubcommand", async (_, command) => {
    const isHelp = group.args.some(word => word === "--help" || word === "-h");
    if (command.name() === "up" && !isHelp) await noteUp(context, project(), 0);
  });
  addDeployFlags(accepted(addStopFlags(group.command("up")), "--no-color", "--quiet-build"))
    .description("Build, send and deploy the project, and wait until it runs")
    .option(
      "--allow <host:port>",
      "let the rehearsal reach this destination, repeatable",
      collect,
      [],
    )
    .option("-d, --detach", "wait only until the new containers have started")
    .option("--no-deps", "do not deploy the services on which the named ones depend")
    .option("--no-start", "build and send the images and files, but deploy nothing")
    .addOption(
      new Option(
        "--rehearse",
        "first try the release in a sealed copy with the present data; with --dry-run, only that",
      ).conflicts(["start", "recreate"]),
    )
    .option("--wait", "wait until the services are ready, also with -d")
    .addOption(waitTimeoutFlag())
    .action(async (services: string[], flags: DeployFlags) => {
      if (flags.allow?.length && flags.rehearse !== true)
        throw new CliError("--allow needs --rehearse", EXIT_USAGE);
      let named = project();
      const onRelease = (projectName: string, release: number): Promise<void> => {
        named = { ...named, projectName };
        return noteUp(context, named, release);
      };
      await deploy(services, { ...withWaitTimeout(withGrace(flags)), onRelease });
      await noteUp(context, named, null);
    });
  addDeployFlags(group.command("create"))
    .description("Deploy new and changed services as stopped ones, until start or up")
    .addOption(timeoutFlag())
    .action((services: string[], flags: DeployFlags) =>
      deploy(services, { ...flags, onlyCreates: true }),
    );
  addStopFlags(group.command("down"))
    .description("Remove the services and networks of the project")
    .argument("[service...]", "remove only these services")
    .addOption(dryRunFlag())
    .option("--remove-orphans", "also remove services that are not in the file")
    .addOption(
      new Option(
        "--rmi <type>",
        "all: also remove the releases, so that hosts drop their images and up gets newer ones",
      ).choices(["all", "local"]),
    )
    .option(
      "-v, --volumes",
      "also remove its releases, secrets, configs and volumes, with all data",
    )
    .addOption(interruptJobsFlag())
    .action(async (services: string[], flags: DownFlags) =>
      (await load()).down(context, project(), services, withGrace(flags)),
    );
  addListCommands(group, context);
  addContainerCommands(group, context);
  addDailyCommands(group, context);
  addImageCommands(group, context);
  addFormatFlags(group.command("history"))
    .description("List the last releases of the project: who deployed which commit")
    .action(async (flags: ListFlags) => {
      const { printHistory, projectName } = await load();
      await printHistory(context, await projectName(context, project()), flags);
    });
  addRollbackFlags(group.command("rollback"))
    .description("Return all services of the project to the previous release, or to another one")
    .argument("[release]")
    .option("--at <time>", "with --data: the release's last data until then, such as 14:00 or 2d")
    .option("--data", "also return to the data that the project had at the end of that release")
    .option("-y, --yes", "do not ask before --data discards writes")
    .action(async (release: string | undefined, flags: UndoFlags & { readonly data?: boolean }) => {
      const { projectName, rollBack, rollBackWithData } = await load();
      const name = await projectName(context, project());
      if (flags.data === true)
        return rollBackWithData(context, name, release, {
          ...flags,
          failedUp: await failedUp(name),
        });
      if (flags.at !== undefined) throw new CliError("--at needs --data", EXIT_USAGE);
      await rollBack(context, name, release, flags);
    });
  group
    .command("backup")
    .description("Back up all volumes of the project as one consistent snapshot")
    .option("--list", "list its backups instead, with their releases")
    .addOption(timeoutFlag())
    .action(async (flags: BackupFlags) => (await load()).backup(context, project(), flags));
  addRollbackFlags(group.command("restore"))
    .description("Restore all volumes of the project from one backup, and keep its services")
    .option(
      "--at <time>",
      "the last backup until then: 14:00, '2026-03-01 14:00', or 2h for 2 hours ago",
    )
    .option("-y, --yes", "do not ask")
    .action(async (flags: UndoFlags) => {
      const { projectName, restore } = await load();
      await restore(context, await projectName(context, project()), flags);
    });
  group
    .command("fork")
    .description("Make a sealed copy of the project and its data, or refresh that copy")
    .argument("<name>", "name of the copy, which is a project of its own")
    .option("--allow <host:port>", "let the fork reach this destination, repeatable", collect, [])
    .option("--at <time>", "copy the last backup until then, with its release: 14:00, or 2h")
    .addOption(dryRunFlag())
    .option("--host <name>", "serve its site at this host name, with a password")
    .option("--node <node>", "the node for its tasks and data")
    .addOption(timeoutFlag())
    .option("-y, --yes", "do not ask")
    .action(async (name: string, flags: ForkFlags) => {
      const { fork, projectName } = await load();
      await fork(context, await projectName(context, project()), name, flags);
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
