import { type Command, Option } from "commander";
import { collect } from "../argv.ts";
import type { LsFlags } from "../compose/lists.ts";
import type { ProjectLogFlags } from "../compose/logs.ts";
import type { ProjectFlags } from "../compose/open.ts";
import type { PortFlags } from "../compose/ports.ts";
import type { PsFlags } from "../compose/services.ts";
import type { StatsFlags } from "../container/stats.ts";
import type { CliContext } from "../context.ts";
import type { ListFlags } from "../format/list.ts";
import { accepted, load } from "./compose-flags.ts";
import { addFormatFlags } from "./shared.ts";

/** The commands of `swarmd compose` that show a project. */
export function addListCommands(group: Command, context: CliContext): void {
  const project = (): ProjectFlags => group.opts<ProjectFlags>();
  addFormatFlags(group.command("ps").description("List the services of the project"))
    .argument("[service...]")
    .option("-a, --all", "list the tasks instead, also those that have ended")
    .option("--services", "only display the names of the services")
    .addOption(
      new Option("--status <status>", "only list such services").choices(["running", "exited"]),
    )
    .action(async (services: string[], flags: PsFlags) =>
      (await import("../compose/services.ts")).ps(context, project(), services, flags),
    );
  addFormatFlags(group.command("ls").description("List the projects of the cluster"))
    .option("-a, --all", "also list stopped projects")
    .option("--filter <name=pattern>", "only list projects with such a name", collect, [])
    .action(async (flags: LsFlags) => (await load()).ls(context, flags));
  addFormatFlags(group.command("images").description("List the images of the project's containers"))
    .argument("[service...]")
    .action(async (services: string[], flags: ListFlags) =>
      (await load()).images(context, project(), services, flags),
    );
  addFormatFlags(group.command("volumes").description("List the volumes of the project"))
    .argument("[service...]")
    .action(async (services: string[], flags: ListFlags) =>
      (await load()).volumes(context, project(), services, flags),
    );
  group
    .command("port <service> [port]")
    .description("Show where the ports of a service are published")
    .option("--index <n>", "the replica, if there are several")
    .option("--protocol <protocol>", "tcp or udp. With a port, the default is tcp")
    .action(async (service: string, target: string | undefined, flags: PortFlags) =>
      (await load()).port(context, project(), { service, target }, flags),
    );
  accepted(group.command("logs"), "--no-color")
    .description("Fetch the logs of the project's services")
    .argument("[service...]")
    .option("-f, --follow", "follow log output")
    .option("--no-log-prefix", "do not name the task in each line")
    .option("--since <time>", "show logs since timestamp or relative (e.g. 42m)")
    .option("-n, --tail <n>", "number of lines to show from the end of the logs", "all")
    .option("-t, --timestamps", "show timestamps")
    .option("--until <time>", "show logs before timestamp or relative (e.g. 42m)")
    .action(async (services: string[], flags: ProjectLogFlags) =>
      (await import("../compose/logs.ts")).logs(context, project(), services, flags),
    );
  group
    .command("top")
    .description("List the processes in the containers of the project")
    .argument("[service...]")
    .action(async (services: string[]) =>
      (await import("../compose/containers.ts")).top(context, project(), services),
    );
  accepted(group.command("stats"), "--no-trunc")
    .description("Show CPU, memory and traffic of the project's containers")
    .argument("[service...]")
    .option("--no-stream", "print once")
    .option("--format <template>", "'table', 'json' or a Go template")
    .action(async (services: string[], flags: StatsFlags) =>
      (await import("../compose/containers.ts")).stats(context, project(), services, flags),
    );
}
