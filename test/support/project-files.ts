import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Project } from "../../cli/compose/core/project.ts";
import type { PathFacts } from "../../cli/compose/core/sources.ts";
import { type ProjectOptions, readProject } from "../../cli/compose/read.ts";

/** Contents by relative path. A path that ends with a slash is an empty directory. */
export type Files = Readonly<Record<string, string | Uint8Array>>;

export interface Ending {
  teardown(work: () => void): void;
}

/** Writes the files into a new directory `shop`, and returns it. */
export function writeProject(ending: Ending, files: Files): string {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "swarmd project-")));
  ending.teardown(() => rmSync(root, { recursive: true }));
  const directory = join(root, "shop");
  for (const [name, content] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(name.endsWith("/") ? path : dirname(path), { recursive: true });
    if (!name.endsWith("/")) writeFileSync(path, content);
  }
  return directory;
}

export interface Reading extends Partial<ProjectOptions> {
  readonly environment?: Readonly<Record<string, string>>;
  readonly input?: string;
  /** Gets the warnings. */
  readonly told?: string[];
}

export function readIn(cwd: string, reading: Reading = {}): Promise<Project> {
  const { environment = {}, input = "", told = [], ...options } = reading;
  return readProject(
    { files: [], envFiles: [], profiles: [], services: [], ...options },
    { cwd, environment, input: async () => Buffer.from(input), warn: line => void told.push(line) },
  );
}

/** A directory with the file PG_VERSION has local data. */
export function inspectPath(path: string): PathFacts {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return { is: "missing" };
  if (stats.isFile()) return { is: "file", bytes: stats.size };
  const names = readdirSync(path);
  if (names.includes("PG_VERSION")) return { is: "local data", why: "it has a database" };
  return { is: names.length === 0 ? "empty directory" : "directory" };
}

export const FROM_DISK = { bytes: (path: string): Uint8Array => readFileSync(path) };
