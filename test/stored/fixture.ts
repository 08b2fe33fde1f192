import { readFileSync } from "node:fs";
import { join } from "node:path";

/** What the recorder and the test of stored data agree on. README.md describes a fixture. */

/** Where each host has the bucket. The path is stored in the cluster's state. */
export const BUCKET = "/mnt";
export const PROJECT = "shop";
export const SITE = "shop.example.com";
export const SECRET = { name: "word", data: "a throw-away word" };

/** Lists the names, kinds, modes, owners, targets and contents below the directory `$1`. */
export const DESCRIBE = `cd "$1"
find . -mindepth 1 -printf '%p %y %m %U:%G %l\\n' | LC_ALL=C sort
find . -type f -exec sha256sum {} + | LC_ALL=C sort`;

/** All of it comes from the release's own program, or from the hosts on which it ran. */
export interface Recording {
  readonly version: string;
  readonly commit: string;
  /** When the daemons had stopped. */
  readonly atMs: number;
  /** Where the hosts' directories were. The answers of their Engines contain such paths. */
  readonly labDir: string;
  /** The answers of the manager's API, by their path. */
  readonly answers: Readonly<Record<string, unknown>>;
  /** The output of `DESCRIBE` for each volume in the bucket, at the time of its newest backup. */
  readonly volumes: Readonly<Record<string, readonly string[]>>;
}

export function fixtureOf(commit: string): { archive: string; recording: string } {
  const base = join(import.meta.dirname, "fixtures", commit.slice(0, 8));
  return { archive: `${base}.tar.gz`, recording: `${base}.json` };
}

export function recordingOf(commit: string): Recording {
  return JSON.parse(readFileSync(fixtureOf(commit).recording, "utf8")) as Recording;
}
