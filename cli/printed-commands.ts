import type { Command } from "commander";

/**
 * Messages advise commands in their short form, such as `swarmd compose start`. The daemon writes many
 * of them, and cannot know the user's flags. So these are added here, as the message is printed.
 */

/** The commands about projects and their data. Others also advise what to run on another machine. */
const ADVISERS = ["compose", "stack", "volume", "bucket", "status"];
/** Their output is the user's own text, or is meant for programs. */
const PRINTS_DATA = /^(config|inspect|logs|exec|top|--json|--format(=.*)?)$/;
const ADVISED = [
  ...ADVISERS,
  "cron",
  "edge",
  "host",
  "logs",
  "network",
  "node",
  "ps",
  "secret",
  "service",
];
const COMMAND = /\bswarmd (?:compose (?:-p (\S+) )?)?([a-z]+)\b/g;
/** Quotes from a container's log. */
const LOG_LINE = "  | ";

/** The flags on the command line. Variables of the environment also hold for the next command. */
function givenFlags(command: Command, isWanted: (name: string) => boolean): readonly string[] {
  return command.options.flatMap(option => {
    const name = option.attributeName();
    if (option.hidden || command.getOptionValueSource(name) !== "cli" || !isWanted(name)) return [];
    const values: readonly string[] = [command.getOptionValue(name)].flat();
    return values.map(value => `${option.short ?? option.long} ${shellWord(value)}`);
  });
}

function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Gives each command in the text the cluster, the project and the files that the user has named. */
export function withGivenFlags(program: Command, text: string): string {
  if (!ADVISERS.includes(program.args[0] ?? "") || text.startsWith(LOG_LINE)) return text;
  const compose = program.commands.find(one => one.name() === "compose");
  return text.replace(COMMAND, (short, project: string | undefined, verb: string) => {
    const start = ["swarmd", ...givenFlags(program, () => true)];
    if (!short.startsWith("swarmd compose "))
      return verb !== "compose" && ADVISED.includes(verb) ? [...start, verb].join(" ") : short;
    // A sentence may also speak of `swarmd compose` itself.
    const isVerb = compose?.commands.some(one => one.name() === verb) ?? project !== undefined;
    if (!isVerb || verb === "version") return short;
    const flags = compose ? givenFlags(compose, name => !project || name !== "projectName") : [];
    return [...start, "compose", ...(project ? ["-p", project] : []), ...flags, verb].join(" ");
  });
}

/** The same for standard output. */
export function outputWithGivenFlags(program: Command, text: string): string {
  return program.args.some(word => PRINTS_DATA.test(word)) ? text : withGivenFlags(program, text);
}
