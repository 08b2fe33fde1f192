import { existsSync } from "node:fs";
import { join } from "node:path";
import type { CliContext } from "../context.ts";

/** The names and their order are those of `docker compose`. */
const NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];

/**
 * Returns the given compose files, or the one in this folder. `docker compose` also reads a file of
 * overrides there. That is meant for the developer's machine, so it is named and left out.
 */
export function composeFiles(
  context: CliContext,
  given: readonly string[],
  cwd: string,
): readonly string[] {
  if (given.length > 0) return given;
  const [file, ...others] = NAMES.filter(name => existsSync(join(cwd, name)));
  if (file === undefined) {
    // The reader of the files then refuses in docker's words.
    context.warn(`This directory has no ${NAMES.join(", ")}`);
    return [];
  }
  const overrides = NAMES.map(name => name.replace(/\.(ya?ml)$/, ".override.$1"));
  const left = [...others, ...overrides.filter(name => existsSync(join(cwd, name)))];
  const rest = left.length === 0 ? "" : `, without ${left.join(" and ")}: add them with -c`;
  context.warn(`Using ${file}${rest}`);
  return [file];
}
