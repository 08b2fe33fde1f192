import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import type { Provenance } from "../../src/model/state/release-rows.ts";
import { gitEnvironment } from "../git-environment.ts";

/** Null without git, without a repository, or if git has no answer. */
function git(directory: string, ...args: readonly string[]): string | null {
  const all = ["--no-optional-locks", "-c", "core.fsmonitor=false", ...args];
  const { env } = gitEnvironment(resolve(directory));
  const { status, stdout } = spawnSync("git", all, { cwd: directory, env, encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

/** Only the files that git tracks in the directory count. Empty if there are none. */
function commitOf(directory: string): string {
  const hash = git(directory, "ls-tree", "HEAD") && git(directory, "rev-parse", "--short", "HEAD");
  if (!hash) return "";
  const changes = git(directory, "status", "--porcelain", "--untracked-files=no", "--", ".");
  return changes === "" ? hash : `${hash}-dirty`;
}

/** The directory's path in its repository, such as `/` or `/deploy`. Empty if git tracks nothing in it. */
export function pathInRepository(directory: string): string {
  if (!git(directory, "ls-tree", "HEAD")) return "";
  return resolve("/", git(directory, "rev-parse", "--show-prefix") ?? "");
}

/** The name for the history of a user who has no key of the cluster. */
export function localUser(directory = "."): string {
  const { SUDO_USER, USER } = process.env;
  return git(directory, "config", "user.name") || SUDO_USER || USER || "";
}

/** Who deploys which commit from this directory. Null: the files are not from a directory. */
export function provenanceOf(directory: string | null): Required<Provenance> {
  if (directory === null) return { user: localUser(), commit: "" };
  return { user: localUser(directory), commit: commitOf(directory) };
}
