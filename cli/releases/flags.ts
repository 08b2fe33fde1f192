import type { Command } from "commander";
import { timeoutFlag } from "../follow.ts";
import { interruptJobsFlag } from "./job-wait.ts";

/** What `stack rollback` and `compose rollback` share. */
export function addRollbackFlags(command: Command): Command {
  return command
    .option("-d, --detach", "do not wait until the services are ready")
    .option("--dry-run", "only show what would change")
    .addOption(interruptJobsFlag())
    .option("-q, --quiet", "suppress progress output")
    .addOption(timeoutFlag());
}
