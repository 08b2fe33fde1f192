import type { Command } from "commander";
import { passOn } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { timeoutFlag } from "../follow.ts";
import { SERVICE_GROUP } from "../service/flag-groups.ts";
import { addCreateFlags, addUpdateFlags, type Flags } from "../service/flags.ts";
import { type RebalanceFlags, rebalance } from "../service/rebalance.ts";
import { create, remove, rollback, scale, update } from "../service/write.ts";

/** `service create|update|rollback|scale|rebalance|rm`. */
export function addServiceWriteCommands(service: Command, context: CliContext): void {
  passOn(addCreateFlags(service.command("create").description("Create a new service")))
    .addOption(timeoutFlag().helpGroup(SERVICE_GROUP))
    .argument("<image>")
    .argument("[command...]")
    .action((image: string, args: string[], flags: Flags) => create(context, image, args, flags));
  addUpdateFlags(service.command("update").description("Update a service"))
    .addOption(timeoutFlag().helpGroup(SERVICE_GROUP))
    .argument("<service>")
    .action((ref: string, flags: Flags) => update(context, ref, flags));
  service
    .command("rollback")
    .description("Revert changes to a service's configuration")
    .argument("<service>")
    .option("-d, --detach", "exit immediately instead of waiting for the service to converge")
    .option("-q, --quiet", "suppress progress output")
    .addOption(timeoutFlag())
    .action((ref: string, flags: Flags) => rollback(context, ref, flags));
  addScaleCommand(service, context);
  service
    .command("rebalance")
    .description("Spread the tasks of these services, or of all, evenly over the nodes")
    .argument("[service...]")
    .option("-d, --detach", "exit immediately instead of waiting for the tasks to move")
    .option("--dry-run", "only show the moves")
    .option("-y, --yes", "do not ask")
    .addOption(timeoutFlag())
    .action((refs: string[], flags: RebalanceFlags) => rebalance(context, refs, flags));
  service
    .command("rm")
    .alias("remove")
    .description("Remove one or more services")
    .argument("<service...>")
    .action((refs: string[]) => remove(context, refs));
}

/** `service scale` and `scale`. */
export function addScaleCommand(parent: Command, context: CliContext): void {
  parent
    .command("scale")
    .description("Scale one or multiple replicated services")
    .argument("<service=replicas...>")
    .option("-d, --detach", "exit immediately instead of waiting for the service to converge")
    .addOption(timeoutFlag())
    .action((words: string[], flags: Flags) => scale(context, words, flags));
}
