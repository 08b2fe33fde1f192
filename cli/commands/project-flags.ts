import type { Command } from "commander";
import { shellWord } from "../../src/model/text/shell-words.ts";
import type { ProjectFlags } from "../compose/open.ts";

/** The flags that the user has given to this level of the command line. */
function givenFlags(command: Command): readonly string[] {
  return command.options.flatMap(option => {
    const [name, flag] = [option.attributeName(), option.short ?? option.long ?? ""];
    if (command.getOptionValueSource(name) !== "cli") return [];
    const value: unknown = command.getOptionValue(name);
    return option.required ? [value].flat().flatMap(one => [flag, String(one)]) : flag;
  });
}

/** The flags of `swarmd compose`, for a command that deploys and so may print itself with other files. */
export function projectFlags(group: Command): ProjectFlags {
  const before = [
    ...(group.parent ? givenFlags(group.parent) : []),
    "compose",
    ...givenFlags(group),
  ];
  // The arguments of `run` may have passwords, which do not belong into a log.
  const rest = group.args[0] === "run" ? ["run", "..."] : group.args.map(shellWord);
  return { ...group.opts<ProjectFlags>(), words: [before, rest] };
}
