import { existsSync, fstatSync, readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { basename, dirname, join } from "node:path";
import { errnoOf } from "../../src/base/errors.ts";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { COMPOSE_NAMES } from "../compose/find-files.ts";
import { GitError, ignoresNewFiles } from "../compose/tracked-files.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";

/** Keeps key files out of projects and checkouts, from where a commit or another tool would publish them. */

/** A build, or a path such as `.:/app` or `$PWD`. */
const USES_FILES = /\bbuild\b|[\s"'[]\.\.?[/:\s"']|PWD/;

/** Throws unless the key file may be written there. Call it before any change. */
export function checkKeyPlace(path: string): void {
  refusePlace(
    path,
    publicPlaceOf(path, () => true),
  );
}

/** Throws if a deployment could send the user's own key file. */
export function checkKeyInput(path: string): void {
  refusePlace(path, publicPlaceOf(path, usesFiles, { inCheckouts: false }));
}

function usesFiles(composeFile: string): boolean {
  return USES_FILES.test(readFileSync(composeFile, "utf8"));
}

function refusePlace(path: string, place: string | null): void {
  if (place === null) return;
  const better = `~/${shellWord(basename(path))}`;
  const advice = existsSync(path)
    ? `Move it to ${better}, and name that`
    : `Name ${better} instead`;
  throw new CliError(`${path} is secret, and must not lie in ${place}. ${advice}`, EXIT_USAGE);
}

/**
 * Likewise for a command that prints a key, if its output is redirected to a file. Scripts that do so keep
 * working beside a compose file that uses no files of its directory.
 */
export function checkKeyOutput({ streams }: Pick<CliContext, "streams">): void {
  const path = streams.stdout.fd === undefined ? undefined : pathOf(streams.stdout.fd);
  if (path === undefined) return;
  const place = publicPlaceOf(path, usesFiles);
  if (place === null) return;
  throw new CliError(
    `the output is secret, and must not lie in ${place}. ` +
      `Redirect it with > ~/${shellWord(basename(path))} instead`,
    EXIT_USAGE,
  );
}

/** The name of an open file. Without `/proc`, as on macOS, only the working directory can be searched. */
function pathOf(fd: number): string | undefined {
  const open = fstatSync(fd);
  if (!open.isFile() || open.nlink === 0) return undefined;
  const link = `/proc/self/fd/${fd}`;
  if (existsSync(link)) return realPathOf(link);
  return readdirSync(".").find(name => statSync(name, { throwIfNoEntry: false })?.ino === open.ino);
}

/**
 * The project or checkout that has the path, for users. The home directory is neither, even if it is a
 * checkout of dotfiles.
 */
function publicPlaceOf(
  path: string,
  isProject: (composeFile: string) => boolean,
  { inCheckouts = true } = {},
): string | null {
  const [folder, home] = [dirname(realPathOf(path)), realPathOf(homedir())];
  for (let dir = folder; dir !== home && dir !== dirname(dir); dir = dirname(dir)) {
    const files = COMPOSE_NAMES.map(name => join(dir, name)).filter(existsSync);
    if (files.some(isProject)) return `the project ${dir}`;
    if (inCheckouts && existsSync(join(dir, ".git")) && !isIgnored(folder))
      return `the git checkout ${dir}`;
  }
  return null;
}

/** No commit takes a file from a directory that git ignores as a whole. */
function isIgnored(folder: string): boolean {
  try {
    return ignoresNewFiles(folder);
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    return false;
  }
}

/** Resolves the links in the part of the path that exists and is open to this user. */
function realPathOf(path: string): string {
  try {
    return realpathSync.native(path);
  } catch (error) {
    if (!["ENOENT", "EACCES"].includes(errnoOf(error)) || dirname(path) === path) throw error;
    return join(realPathOf(dirname(path)), basename(path));
  }
}
