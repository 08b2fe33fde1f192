import { deepEqual } from "../../base/deep-equal.ts";
import { keyValue } from "../../base/text.ts";
import { HIDDEN } from "../access/masks.ts";
import { readService } from "../service/read-service.ts";
import type { ReleaseFiles } from "../state/release-rows.ts";
import type { Specs } from "./specs.ts";

/**
 * Override files and env files are often not in git, so checkouts differ in them. A release records its
 * files and what they have supplied, and the next deployment is compared with that.
 */

/** What the files take from outside. Variables have their names, and files of `env_file` begin with `./`. */
export interface Inputs {
  /** The variables that an env file has given a value, and the files that were read. */
  readonly supplied: readonly string[];
  /** The variables that have a value, also from the caller's environment. */
  readonly filled: readonly string[];
  /** The variables without a value, and the optional files that do not exist. */
  readonly missing: readonly string[];
  /** The variables that have no default either. */
  readonly unset: readonly string[];
}

/** In the record of a release, it precedes the names of `filled`. */
const FILLED = "$";

export type FileKind = "compose" | "env";

/** What a command has read. */
export interface Reading {
  readonly inputs: Inputs;
  readonly chosen: ReleaseFiles;
  /** The kinds of files that the command has named. It has found the others by itself. */
  readonly named: readonly FileKind[];
  /** All files with variables, also those of `include`. */
  readonly envFiles: readonly string[];
}

export function isFileInput(input: string): boolean {
  return input.startsWith("./");
}

/**
 * Whether a `.env` is only absent or without effect, as in CI that has the variables in its environment.
 * `lostInputs` finds a value that is really missing.
 */
function isWithoutEnv({ inputs, named }: Reading, recorded: ReleaseFiles): boolean {
  const isDefault = recorded.env.every(name => name === ".env");
  return !named.includes("env") && isDefault && inputs.supplied.every(isFileInput);
}

/** The kinds of files that differ from those of the release, although the command does not name them. */
export function otherFiles(reading: Reading, recorded: ReleaseFiles): readonly FileKind[] {
  const { chosen, named } = reading;
  // Without git, nobody knows where the project is in its repository.
  const isElsewhere = new Set([chosen.directory, recorded.directory].filter(Boolean)).size > 1;
  const differs = {
    compose: isElsewhere || !deepEqual(chosen.compose, recorded.compose),
    env: !deepEqual(chosen.env, recorded.env) && !isWithoutEnv(reading, recorded),
  };
  return (["compose", "env"] as const).filter(kind => differs[kind] && !named.includes(kind));
}

export function filesToRecord(reading: Reading, recorded: ReleaseFiles | undefined): ReleaseFiles {
  const { chosen } = reading;
  return recorded && isWithoutEnv(reading, recorded) ? { ...chosen, env: recorded.env } : chosen;
}

/** The first file, or else the variables, that the last release had and this checkout lacks. */
export function lostInputs(
  { inputs, envFiles }: Reading,
  recorded: readonly string[] | undefined,
  specs: Specs,
): readonly string[] {
  const lost = recorded?.filter(input => inputs.missing.includes(input)) ?? emptied(inputs, specs);
  const file = lost.find(isFileInput);
  if (file !== undefined) return [file];
  // A variable with a default may come and go, unless a whole env file is missing.
  const unset = inputs.unset.filter(name => recorded?.includes(FILLED + name));
  return [...new Set([...(envFiles.length > 0 ? [] : lost), ...unset])];
}

export function inputsToRecord(
  { inputs, envFiles }: Reading,
  recorded: readonly string[] = [],
): readonly string[] {
  // CI may have the variables in its environment. The next checkout needs them all the same.
  const kept = envFiles.length > 0 ? [] : recorded.filter(input => !input.startsWith(FILLED));
  return [...new Set([...inputs.supplied, ...kept]), ...inputs.filled.map(name => FILLED + name)];
}

/**
 * The variables without which a deployed value would become empty or shorter. This is for stack files, whose
 * releases record no variables. STORED(0.5): its releases of compose projects have no record either.
 */
export function emptied(
  inputs: Pick<Inputs, "missing" | "unset">,
  { before, after }: Specs,
): readonly string[] {
  const names = after.flatMap(spec => {
    const now = new Map(readService(spec).env.map(keyValue));
    const was = readService(before.find(({ Name }) => Name === spec.Name)).env.map(keyValue);
    return was.flatMap(([name, old]) => {
      if (old === HIDDEN) return [];
      const value = now.get(name);
      if (old !== "" && !value && inputs.missing.includes(name)) return name;
      return value !== undefined && isCutFrom(old, value) ? inputs.unset : [];
    });
  });
  return [...new Set(names)];
}

/** Whether `text` is `whole` without some parts, as a URL without its password. */
function isCutFrom(whole: string, text: string): boolean {
  let at = 0;
  for (const char of whole) if (text.startsWith(char, at)) at += char.length;
  return at === text.length && text !== whole;
}
