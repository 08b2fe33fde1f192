import type { Command } from "commander";
import { passOn } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { addRunFlags, type Flags } from "../service/flags.ts";
import { run } from "../service/run.ts";

export function addRunCommand(program: Command, context: CliContext): void {
  passOn(addRunFlags(program.command("run")))
    .description("Run a container once, on a node that has room")
    .argument("<image>")
    .argument("[command...]")
    .action((image: string, args: string[], flags: Flags) => run(context, image, args, flags));
}
