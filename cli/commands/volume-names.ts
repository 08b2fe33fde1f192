import type { Command } from "commander";
import type { CliContext } from "../context.ts";

/** In a project's directory, the commands of this group accept the file's names for volumes. */
export function acceptFileNames(group: Command, context: CliContext): void {
  group.hook("preAction", async (_group, command) => {
    if (!/\bvolume$/.test(command.registeredArguments[0]?.name() ?? "")) return;
    const { withClusterNames } = await import("../compose/volume-names.ts");
    const given: string | readonly string[] = command.processedArgs[0];
    const refs: string[] = [];
    for (const ref of [given].flat()) refs.push(await withClusterNames(context, ref));
    command.processedArgs[0] = typeof given === "string" ? refs[0] : refs;
  });
}
