import { type Command, Option } from "commander";

/**
 * Docker's switches accept a value after `=`, such as `--detach=false` and `--read-only=true`.
 * Commander's do not, so these words are translated before Commander reads them.
 */

const VALUE = /^(--[a-z][a-z0-9-]*|-[a-z])=(true|false|t|f|1|0)$/i;
const TRUE_WORDS: ReadonlySet<string> = new Set(["true", "t", "1"]);
const PASS_ON = new WeakSet<Command>();
const OFF = "-off";

/**
 * A hidden switch that sets a field to false. Leaving out the original switch does not change the
 * field.
 */
export function offSwitch(name: string): Option {
  return new Option(`--${name}${OFF}`).hideHelp();
}

/** After the first argument of this command, the command line of another program follows. */
export function passOn(command: Command): Command {
  PASS_ON.add(command);
  return command.passThroughOptions();
}

/** Whether the word is the name or an alias of the command. */
export function isNamed(command: Command, word: string): boolean {
  return command.name() === word || command.aliases().includes(word);
}

/** Returns the first word after flags of the program with a value, such as `--host`. */
export function firstWord(program: Command, argv: readonly string[]): string | undefined {
  let at = 0;
  while (takesNext(program, argv[at] ?? "")) at += 2;
  return argv[at];
}

/** Returns the words with all switches in Commander's form. */
export function plainSwitches(program: Command, argv: readonly string[]): string[] {
  const words: string[] = [];
  let command = program;
  for (let i = 0; i < argv.length; i += 1) {
    const word = argv[i] ?? "";
    if (word === "--") return [...words, ...argv.slice(i)];
    if (!word.startsWith("-") || word === "-") {
      const next = command.commands.find(child => isNamed(child, word));
      if (next === undefined && PASS_ON.has(command)) return [...words, ...argv.slice(i)];
      command = next ?? command;
      words.push(word);
      continue;
    }
    words.push(...plainSwitch(command, word));
    if (takesNext(command, word)) {
      i += 1;
      words.push(...argv.slice(i, i + 1));
    }
  }
  return words;
}

function plainSwitch(command: Command, word: string): readonly string[] {
  const [, name = "", value = ""] = VALUE.exec(word) ?? [];
  const option = command.options.find(
    ({ long, short }) => name !== "" && [long, short].includes(name),
  );
  if (option === undefined || option.required || option.optional) return [word];
  if (TRUE_WORDS.has(value.toLowerCase())) return [name];
  const off = `${option.long}${OFF}`;
  return command.options.some(({ long }) => long === off) ? [off] : [];
}

/** Whether the next word is the value of this flag. */
export function takesNext(command: Command, word: string): boolean {
  const option = command.options.find(flag => flag.long === word || flag.short === word);
  return option?.required === true;
}

/** Collects the values of a repeatable flag. */
export function collect(value: string, all: readonly string[]): readonly string[] {
  return [...all, value];
}
