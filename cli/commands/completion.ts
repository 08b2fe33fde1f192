import { Argument, type Command } from "commander";
import { candidates } from "../completion.ts";
import type { CliContext } from "../context.ts";
import { ExitCode } from "../errors.ts";
import { completionScript, SHELLS, type Shell, type Verb } from "../format/completion.ts";

/** Returns all commands below `command`, with their flags. */
export function verbsOf(command: Command, words: readonly string[] = []): readonly Verb[] {
  const flags = command.options.flatMap(({ long, description, hidden }) =>
    long === undefined || long === null || hidden ? [] : [{ name: long, help: description }],
  );
  const verbs = command.commands.map(sub => ({ name: sub.name(), help: sub.description() }));
  const below = command.commands.flatMap(sub => verbsOf(sub, [...words, sub.name()]));
  return [{ words, verbs, flags }, ...below];
}

/** `swarmd completion bash|zsh|fish`. The scripts call it with words, to complete names. */
export function addCompletionCommand(program: Command, context: CliContext): void {
  program
    .command("completion")
    .description("Print a completion script, or the completions for the last of these words")
    .addArgument(new Argument("<shell>").choices(SHELLS))
    .argument("[word...]", "the words after `swarmd`; the last one may be empty")
    .action(async (shell: Shell, words: readonly string[]) => {
      if (words.length === 0) {
        context.out(completionScript(shell, verbsOf(program)));
        return;
      }
      const host = words.findIndex(word => word === "-H" || word === "--host");
      if (host >= 0) program.setOptionValue("host", words[host + 1]);
      const names = await candidates(program, context, words);
      if (names === null) throw new ExitCode(1);
      for (const name of names) context.out(`${name}\n`);
    });
}
