import { statSync } from "node:fs";
import { resolve } from "node:path";
import { decodeText } from "../../src/base/text.ts";
import { composeError } from "../compose-file/core/errors.ts";
import type { Variables } from "../compose-file/core/interpolate.ts";
import { isWindowsAbsolute, isWithin, relativePath } from "../compose-file/core/paths.ts";
import type { CombineDeps } from "../compose-file/core/project/combine.ts";
import { readDotenv } from "../compose-file/core/project/dotenv.ts";
import type { Origin } from "../compose-file/core/project/places.ts";
import { readBytes } from "../compose-file/read-bytes.ts";
import { type ReadDeps, readYamlFile, type TextFile } from "../compose-file/read-files.ts";

export function isFile(path: string): boolean {
  try {
    return !statSync(path).isDirectory();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // Reading reports all other errors.
    return code !== "ENOENT" && code !== "ENOTDIR";
  }
}

/** Files that each include the next one twice would otherwise take for ever. */
const USES_MAX = 2000;

/** Reads the files of a project, and remembers which ones. */
export class ProjectFiles implements CombineDeps {
  readonly #deps: ReadDeps;
  readonly #home: string | undefined;
  readonly #parsed = new Map<string, Origin>();
  #uses = 0;
  /** By absolute path. */
  readonly composeFiles = new Map<string, TextFile>();
  readonly envFiles = new Set<string>();
  /** The values of all env files. That of the first one wins. */
  readonly values = new Map<string, string>();
  /** Paths that were not absolute, each with whether it began with `~`. */
  readonly relative = new Map<string, boolean>();

  constructor(deps: ReadDeps, home: string | undefined) {
    this.#deps = deps;
    this.#home = home;
  }

  readText(path: string): TextFile {
    const { cwd } = this.#deps;
    const name = isWithin(cwd, path) ? relativePath(cwd, path) : path;
    return { name, text: decodeText(readBytes(path, name), name, { utf16: true }) };
  }

  readYaml(path: string): Origin {
    this.#uses += 1;
    if (this.#uses > USES_MAX)
      throw composeError(`extends and include name files more than ${USES_MAX} times`);
    const text = this.composeFiles.getOrInsertComputed(path, () => this.readText(path));
    return this.#parsed.getOrInsertComputed(path, () => readYamlFile(text, this.#deps));
  }

  withEnvFiles(variables: Variables, paths: readonly string[], directory: string): Variables {
    const values = new Map<string, string>();
    for (const path of paths.length > 0 ? paths : [resolve(directory, ".env")].filter(isFile)) {
      const file = this.readText(path);
      this.envFiles.add(file.name);
      readDotenv(file, values, variables);
    }
    for (const [name, value] of values) this.values.getOrInsert(name, value);
    return { ...variables, lookUp: name => variables.lookUp(name) ?? values.get(name) };
  }

  absolute(directory: string, path: string): string {
    if (path === "" || isWindowsAbsolute(path)) return path;
    if (path.startsWith("/")) return resolve(path);
    const isAtHome = path.startsWith("~");
    const start = isAtHome ? this.#home : directory;
    if (start === undefined) throw composeError(`cannot expand ${path}, because HOME is not set`);
    const full = resolve(start, isAtHome ? `./${path.slice(1)}` : path);
    this.relative.set(full, isAtHome);
    return full;
  }
}
