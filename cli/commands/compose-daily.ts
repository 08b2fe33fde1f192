import type { Command } from "commander";
import type { KillFlags } from "../compose/kill.ts";
import type { RestartFlags } from "../compose/lifecycle.ts";
import type { ProjectFlags } from "../compose/open.ts";
import type { PlanFlags } from "../compose/plans.ts";
import type { RmFlags } from "../compose/rm.ts";
import type { ExitWaitFlags } from "../compose/wait.ts";
import type { CliContext } from "../context.ts";
import { timeoutFlag } from "../follow.ts";
import { dryRunFlag } from "../releases/flags.ts";
import { interruptJobsFlag } from "../releases/job-wait.ts";
import {
  accepted,
  addStopFlags,
  load,
  waitTimeoutFlag,
  withGrace,
  withWaitTimeout,
} from "./compose-flags.ts";

/** The commands of `swarmd compose` that stop, start, scale and remove the services of a project. */
export function addDailyCommands(group: Command, context: CliContext): void {
  const project = (): ProjectFlags => group.opts<ProjectFlags>();
  addStopFlags(group.command("restart"))
    .description("Restart the containers of services, one replica at a time")
    .argument("[service...]")
    .addOption(dryRunFlag())
    .addOption(interruptJobsFlag())
    .option("--no-deps", "do not restart the services that depend on them with restart: true")
    .action(async (services: string[], flags: RestartFlags) =>
      (await load()).restart(context, project(), services, withGrace(flags)),
    );
  addStopFlags(group.command("stop"))
    .description("Stop services until start or up, and keep their data")
    .argument("[service...]")
    .addOption(dryRunFlag())
    .addOption(interruptJobsFlag())
    .action(async (services: string[], flags: PlanFlags) =>
      (await load()).stop(context, project(), services, withGrace(flags)),
    );
  accepted(group.command("start"), "--wait")
    .description("Start services and their dependencies that do not run, and wait until they do")
    .argument("[service...]")
    .addOption(dryRunFlag())
    .addOption(timeoutFlag())
    .addOption(waitTimeoutFlag())
    .action(async (services: string[], flags: PlanFlags) =>
      (await load()).start(context, project(), services, withWaitTimeout(flags)),
    );
  accepted(group.command("scale"), "--no-deps")
    .description("Set the number of replicas of services, until the next up")
    .argument("<service=replicas...>")
    .addOption(dryRunFlag())
    .addOption(timeoutFlag())
    .action(async (words: string[], flags: PlanFlags) =>
      (await load()).scale(context, project(), words, flags),
    );
  group
    .command("kill")
    .description("Send a signal to the containers of services. Those that it ends stay stopped")
    .argument("[service...]")
    .addOption(interruptJobsFlag())
    .option("--remove-orphans", "also to services that are not in the file")
    .option("-s, --signal <signal>", "name or number of the signal", "SIGKILL")
    .addOption(timeoutFlag())
    .action(async (services: string[], flags: KillFlags) =>
      (await load()).kill(context, project(), services, flags),
    );
  accepted(group.command("rm"), "-a, --all")
    .description("Remove services that are stopped or have exited, with their containers")
    .argument("[service...]")
    .option("-f, --force", "do not ask")
    .addOption(interruptJobsFlag())
    .option("-s, --stop", "stop the services first")
    .addOption(timeoutFlag())
    .option("-v, --volumes", "also remove their anonymous volumes, with all data")
    .action(async (services: string[], flags: RmFlags) =>
      (await load()).rm(context, project(), services, flags),
    );
  group
    .command("wait")
    .description("Wait until the containers of services exit, and return their exit code")
    .argument("<service...>")
    .option("--down-project", "then take the project down")
    .addOption(timeoutFlag())
    .action(async (services: string[], flags: ExitWaitFlags) =>
      (await load()).wait(context, project(), services, flags),
    );
}
