import { dirname, join, resolve } from "node:path";
import { SwarmError } from "../../src/base/errors.ts";
import type { LookUp } from "../compose-file/core/interpolate.ts";
import { isFile } from "./project-files.ts";

/** In the order in which `docker compose` prefers them. */
export const COMPOSE_NAMES = [
  "compose.yaml",
  "compose.yml",
  "docker-compose.yml",
  "docker-compose.yaml",
];
const OVERRIDES = [
  "compose.override.yml",
  "compose.override.yaml",
  "docker-compose.override.yml",
  "docker-compose.override.yaml",
];

function firstOf(
  names: readonly string[],
  directory: string,
  warn: (line: string) => void,
): string[] {
  const [first, ...others] = names.filter(name => isFile(join(directory, name)));
  if (others.length > 0) warn(`Using ${first}, and ignoring ${others.join(", ")}`);
  return first === undefined ? [] : [join(directory, first)];
}

/** The files of COMPOSE_FILE, or else the nearest default file from `start` upwards, with its override. */
export function findFiles(
  start: string,
  deps: { readonly cwd: string; readonly lookUp: LookUp; warn(line: string): void },
): readonly string[] {
  const { cwd, lookUp, warn } = deps;
  const listed = (lookUp("COMPOSE_FILE") ?? "").split(lookUp("COMPOSE_PATH_SEPARATOR") || ":");
  const named = listed.filter(path => path !== "");
  if (named.length > 0) return named.map(path => resolve(cwd, path));
  for (let directory = start; ; directory = dirname(directory)) {
    const found = firstOf(COMPOSE_NAMES, directory, warn);
    if (found.length > 0) return [...found, ...firstOf(OVERRIDES, directory, warn)];
    if (directory === dirname(directory)) break;
  }
  throw new SwarmError(
    "not_found",
    `no compose file in ${start} or above it. Go to the directory with ${COMPOSE_NAMES[0]}, or use -f FILE`,
  );
}
