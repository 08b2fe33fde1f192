import { type Command, Option } from "commander";
import { timeoutFlag } from "../follow.ts";
import { interruptJobsFlag } from "./job-wait.ts";

export function dryRunFlag(): Option {
  return new Option("--dry-run", "only show what would change");
}

/** What `stack rollback` and `compose rollback` share. */
export function addRollbackFlags(command: Command): Command {
  return command
    .option("-d, --detach", "do not wait until the services are ready")
    .addOption(dryRunFlag())
    .addOption(interruptJobsFlag())
    .option("-q, --quiet", "suppress progress output")
    .addOption(timeoutFlag());
}
