import type { Command } from "commander";
import { shellWord } from "../src/model/text/shell-words.ts";

/**
 * Messages advise commands in their short form, such as `swarmd compose start`. The daemon writes many
 * of them, and cannot know the user's flags. So these are added here, as the message is printed.
 */

/** The commands about projects and their data. Others also advise what to run on another daemon. */
const KEEPS_HOST = ["compose", "stack", "volume", "bucket", "status"];
/** Their output is the user's own text, or is meant for programs. */
const PRINTS_DATA = /^(config|inspect|logs?|events|exec|top|completion|--json|--format(=.*)?)$/;
/** The commands that reach a cluster. The others, such as `join` and `unlock`, are run on one host. */
const ADVISED = [
  ...["access", "backup", "bucket", "ca", "config", "cp", "cron", "edge", "events", "exec"],
  ...["forward", "host", "image", "info", "join-token", "logs", "network", "node", "notify"],
  ...["plan", "ps", "run", "scale", "secret", "service", "stack", "stats", "status", "top", "ui"],
  ...["unlock-key", "up", "update", "upgrade", "volume"],
];
/** `volume lift-gate` is run on the host of the volume. */
const COMMAND = /\bswarmd (?!volume lift-gate)(?:compose (?:-p (\S+) )?)?([a-z][a-z-]*)\b/g;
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

function clusterFlags(program: Command, advised: string): readonly string[] {
  const up = program.commands.find(command => command.name() === "up");
  const ofUp = up ? givenFlags(up, name => name === "context") : [];
  if (ofUp.length > 0) return ofUp;
  const keepsHost = KEEPS_HOST.includes(program.args[0] ?? "") && advised !== "swarmd up";
  return givenFlags(program, name => keepsHost || name === "context");
}

/** Gives each command in the text the cluster, the project and the files that the user has named. */
export function withGivenFlags(program: Command, text: string): string {
  if (text.startsWith(LOG_LINE)) return text;
  const compose = program.commands.find(command => command.name() === "compose");
  return text.replace(COMMAND, (short, project: string | undefined, verb: string) => {
    const start = ["swarmd", ...clusterFlags(program, short)];
    if (!short.startsWith("swarmd compose "))
      return ADVISED.includes(verb) ? [...start, verb].join(" ") : short;
    // A sentence may also speak of `swarmd compose` itself.
    const isVerb =
      compose?.commands.some(command => command.name() === verb) ?? project !== undefined;
    if (!isVerb || verb === "version") return short;
    const flags = compose ? givenFlags(compose, name => !project || name !== "projectName") : [];
    return [...start, "compose", ...(project ? ["-p", project] : []), ...flags, verb].join(" ");
  });
}

/** The same for standard output. */
export function outputWithGivenFlags(program: Command, text: string): string {
  return program.args.some(word => PRINTS_DATA.test(word)) ? text : withGivenFlags(program, text);
}
