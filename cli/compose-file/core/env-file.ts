import { composeError } from "./errors.ts";
import type { LookUp } from "./interpolate.ts";

/**
 * The value as `docker compose` reads it: without quotes, and without the spaces and the comment
 * behind it. Variables in it stay.
 */
export function composeValue(value: string): string {
  const [, , quoted] = /^\s*(["'])(.*?)\1\s*(?:#.*)?$/.exec(value) ?? [];
  return quoted ?? value.replace(/\s#.*$/, "").trim();
}

export interface EnvLine {
  readonly name: string;
  readonly value: string;
  readonly line: number;
  /** Whether the value is the caller's own. */
  readonly isInherited: boolean;
}

/**
 * Reads an env_file: NAME=VALUE in each line, comments after #. A name without a value gets the
 * caller's value, or is left out if there is none. Throws docker's error with the name of the file.
 */
export function parseEnvFile(path: string, text: string, lookUp: LookUp): readonly EnvLine[] {
  const variables: EnvLine[] = [];
  for (const [i, raw] of text.split(/\r\n?|\n/).entries()) {
    const line = raw.trimStart();
    if (line === "" || line.startsWith("#")) continue;
    const at = line.indexOf("=");
    const name = at < 0 ? line : line.slice(0, at);
    if (name === "") throw invalid(path, `no variable name on line '${line}'`);
    if (/[ \t]/.test(name)) throw invalid(path, `variable '${name}' contains whitespaces`);
    const value = at < 0 ? lookUp(name) : line.slice(at + 1);
    if (value !== undefined) variables.push({ name, value, line: i + 1, isInherited: at < 0 });
  }
  return variables;
}

/**
 * Names the variables that `docker compose` reads in another way than `docker stack` and swarmd.
 * Null if there are none.
 */
export function literalValues(path: string, lines: readonly EnvLine[]): string | null {
  const odd = lines.filter(
    ({ value, isInherited }) => !isInherited && composeValue(value) !== value,
  );
  if (odd.length === 0) return null;
  const names = odd.map(({ name, line }) => `${name} (line ${line})`).join(", ");
  return (
    `${path}: quotes, outer spaces and comments are part of the value, as in docker stack, but not ` +
    `in docker compose: ${names}`
  );
}

function invalid(path: string, why: string): Error {
  return composeError(`invalid env file (${path}): ${why}`);
}
