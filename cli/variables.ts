import { decodeText } from "../src/base/text.ts";
import { literalValues, parseEnvFile } from "./compose-file/core/env-file.ts";
import { readBytes } from "./compose-file/read-bytes.ts";
import type { CliContext } from "./context.ts";

/**
 * Reads a value of `--env`. A word without `=` gets the value of the caller's own variable, or is
 * left out.
 */
export function variable(word: string): string[] {
  if (word.includes("=")) return [word];
  const value = process.env[word];
  return value === undefined ? [] : [`${word}=${value}`];
}

/** Reads a file of `--env-file`. Warns of values that `docker compose` reads in another way. */
export function readEnvFile({ warn }: Pick<CliContext, "warn">, file: string): string[] {
  const text = decodeText(readBytes(file), file);
  const variables = parseEnvFile(file, text, name => process.env[name]);
  const note = literalValues(file, variables);
  if (note !== null) warn(note);
  return variables.map(({ name, value }) => `${name}=${value}`);
}
