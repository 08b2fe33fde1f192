import type { Command } from "commander";
import type { CliContext } from "../context.ts";
import { printAllLogs } from "../service/kept-logs.ts";
import { addLogsCommand, addPsCommand, addServiceReadCommands } from "./service-read.ts";
import { addScaleCommand, addServiceWriteCommands } from "./service-write.ts";
import { addReleaseCommand } from "./volume.ts";

/** Commands of `service` that people type most. Docker's users expect them without that word. */
export function addEverydayCommands(program: Command, context: CliContext): void {
  addPsCommand(program, context, "[service...]").description(
    "List the tasks of these services, or all tasks",
  );
  addLogsCommand(program, context, printAllLogs)
    .description("Fetch the logs of a task, or of a service with those of its removed tasks")
    .option("--until <time>", "show logs before timestamp or relative (e.g. 42m)");
  addScaleCommand(program, context);
}

export function addServiceCommands(program: Command, context: CliContext): void {
  const service = program.command("service").description("Manage services");
  addServiceWriteCommands(service, context);
  addServiceReadCommands(service, context);
  addReleaseCommand(service, context);
}
