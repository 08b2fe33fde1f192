import { type Command, Help, type HelpConfiguration } from "commander";
import { isNamed } from "../argv.ts";
import { EXAMPLES } from "./examples.ts";

/** The groups of `swarmd --help`, in their order. */
const GROUPS: readonly (readonly [heading: string, commands: readonly string[]])[] = [
  [
    "What runs:",
    [
      "status",
      "ps",
      "logs",
      "scale",
      "run",
      "exec",
      "cp",
      "forward",
      "stats",
      "top",
      "events",
      "ui",
    ],
  ],
  [
    "What should run:",
    [
      "compose",
      "stack",
      "service",
      "plan",
      "cron",
      "edge",
      "secret",
      "config",
      "network",
      "volume",
      "image",
    ],
  ],
  [
    "The cluster:",
    [
      ...[
        "up",
        "init",
        "join",
        "join-token",
        "leave",
        "node",
        "update",
        "ca",
        "unlock",
        "unlock-key",
      ],
      ...["access", "notify", "bucket", "backup", "restore", "swarm"],
    ],
  ],
  ["This host:", ["info", "version", "daemon", "debug", "dial-stdio", "completion", "help"]],
];

/** Lists without a value have no default that is worth a word. */
export const HELP_FORMAT: HelpConfiguration = {
  optionDescription: option => {
    return new Help().optionDescription(option).replace(" (default: [])", "");
  },
};

/** `swarmd help service create`. Commander's own command knows only the first word. */
export function addHelpCommand(program: Command): void {
  program
    .helpCommand(false)
    .command("help")
    .description("Show the help of a command")
    .argument("[command...]")
    .action((words: readonly string[]) => {
      let command: Command = program;
      for (const word of words) {
        const next = command.commands.find(one => isNamed(one, word));
        if (next === undefined) {
          const known = command.commands.map(one => one.name()).join(", ");
          command.error(`error: unknown command '${word}': use ${known}`);
        }
        command = next;
      }
      command.help();
    });
}

/** The words of a command after `swarmd`, such as `service create`. */
export function pathOf(command: Command): string {
  const { parent } = command;
  if (parent === null) return "";
  return `${pathOf(parent)} ${command.name()}`.trim();
}

/** The example of a command. `swarm init` is the same as `init`. */
export function exampleOf(command: Command): string | undefined {
  return EXAMPLES[pathOf(command).replace(/^swarm /, "")];
}

/** Groups the commands, and adds the examples. */
export function arrangeHelp(program: Command): void {
  for (const [heading, names] of GROUPS) {
    for (const command of program.commands) {
      if (names.includes(command.name())) command.helpGroup(heading);
    }
  }
  addExamples(program);
}

function addExamples(command: Command): void {
  const example = exampleOf(command);
  if (example !== undefined) command.addHelpText("after", `\nExample:\n  ${example}`);
  for (const sub of command.commands) addExamples(sub);
}
