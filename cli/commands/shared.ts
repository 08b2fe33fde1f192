import type { Command } from "commander";
import { keyValue } from "../../src/base/text.ts";
import { collect } from "../argv.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { ListFlags } from "../format/list.ts";
import type { TaskListFlags } from "../tasks.ts";

export function addListFlags(command: Command): Command {
  return addFormatFlags(
    command.option("-f, --filter <key=value>", "filter output, repeatable", collect, []),
  );
}

export function addFormatFlags(command: Command): Command {
  return command
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .option("-q, --quiet", "only display IDs");
}

export type PsFlags = FilterFlags & TaskListFlags;

export function addPsFlags(command: Command): Command {
  return addListFlags(command)
    .option("--no-resolve", "do not map IDs to names")
    .option("--no-trunc", "do not truncate output");
}

export function addInspectCommand(group: Command, noun: string): Command {
  return group
    .command("inspect")
    .description(`Display detailed information on one or more ${noun}s`)
    .argument(`<${noun}...>`)
    .option("-f, --format <template>", "format with a Go template")
    .option("--pretty", "print in a readable form");
}

/** The flags of a list with `--filter`. */
export type FilterFlags = ListFlags & { readonly filter: readonly string[] };

/**
 * Applies `--filter` to a list that the daemon does not filter. As in docker's lists, a text matches
 * by its beginning, and values of one key are alternatives.
 */
export function selectRows<Row>(
  rows: readonly Row[],
  filters: readonly string[],
  keys: Readonly<Record<string, (row: Row) => string>>,
): readonly Row[] {
  const wanted = new Map<string, string[]>();
  for (const word of filters) {
    const [key, value] = keyValue(word);
    if (!Object.hasOwn(keys, key) || value === "") {
      const text = `invalid filter '${word}': use ${Object.keys(keys).join("=, ")}=`;
      throw new CliError(text, EXIT_USAGE);
    }
    wanted.getOrInsert(key, []).push(value);
  }
  return rows.filter(row =>
    [...wanted].every(([key, values]) => {
      const text = keys[key]?.(row) ?? "";
      return values.some(value => text.startsWith(value));
    }),
  );
}

/**
 * Makes a map from `key=value` words. A word without `=` gets an empty value, as in docker's
 * labels.
 */
export function parseLabels(words: readonly string[]): Record<string, string> {
  const labels: Record<string, string> = {};
  for (const word of words) {
    const [key, value] = keyValue(word);
    if (key === "") throw new CliError(`invalid label '${word}': empty name`, EXIT_USAGE);
    labels[key] = value;
  }
  return labels;
}
