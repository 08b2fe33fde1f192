import { type Command, Help, type HelpConfiguration } from "commander";
import { isNamed } from "../argv.ts";
import { EXAMPLES } from "./examples.ts";
import { overview } from "./overview.ts";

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
    .option("-a, --all", "list all commands")
    .action((words: readonly string[], { all = false }: { readonly all?: boolean }) => {
      setOverview(program, all);
      let command: Command = program;
      for (const word of words) {
        const next = command.commands.find(child => isNamed(child, word));
        if (next === undefined) {
          const known = command.commands.map(child => child.name()).join(", ");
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

function setOverview(program: Command, showsAll: boolean): void {
  program.configureHelp({
    ...HELP_FORMAT,
    formatHelp: (command, help) => overview(command, help, showsAll),
  });
}

/** Call it after all commands are added, or they inherit the overview. */
export function arrangeHelp(program: Command): void {
  setOverview(program, false);
  addExamples(program);
}

function addExamples(command: Command): void {
  const example = exampleOf(command);
  if (example !== undefined) command.addHelpText("after", `\nExample:\n  ${example}`);
  for (const sub of command.commands) addExamples(sub);
}
