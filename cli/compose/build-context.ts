import {
  accessSync,
  constants,
  cpSync,
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { isAbsolute, join, posix, relative } from "node:path";
import dockerignore from "@balena/dockerignore";
import { errnoOf } from "../../src/base/errors.ts";
import { dockerfileFlag } from "./core/build-order.ts";
import type { Build } from "./core/sources.ts";
import { isKeyFile } from "./key-files.ts";

/** `docker build` has no flag that leaves out a file. So a context with key files is built from a copy. */

/** Large directories that only tools write to. */
const UNSEARCHED = new Set([".git", "node_modules"]);
/** The builder reads these even if they are ignored. */
const OF_BUILDER = /^(?:\.dockerignore|dockerfile(?:\.dockerignore)?)$/i;

export interface CleanBuild extends Disposable {
  readonly build: Build;
  /** The key files that its contexts lack, each relative to its context. */
  readonly keys: readonly string[];
}

/** The build without key files in its local contexts. Disposing of it removes the copies. */
export function withoutKeys(build: Build): CleanBuild {
  using copies = new DisposableStack();
  const keys: string[] = [];
  const cleaned = (path: string, dockerfile?: string): string => {
    // Other contexts are URLs. Docker reports a missing one.
    if (!isAbsolute(path) || !statSync(path, { throwIfNoEntry: false })?.isDirectory()) return path;
    const context = new Context(path, dockerfile);
    const found = [...context.keysIn("")];
    if (found.length === 0) return path;
    keys.push(...found);
    const folder = mkdtempSync(join(tmpdir(), "swarmd-context-"));
    copies.defer(() => rmSync(folder, { recursive: true }));
    return context.copyTo(join(folder, "context"), found);
  };
  const context = cleaned(build.context, dockerfileFlag(build) ?? `${build.context}/Dockerfile`);
  const flags = build.flags.map((word, i) =>
    build.flags[i - 1] === "--build-context"
      ? word.replace(/(?<==).*/s, path => cleaned(path))
      : word,
  );
  const kept = copies.move();
  return { build: { ...build, context, flags }, keys, [Symbol.dispose]: () => kept.dispose() };
}

/** The files of a directory that a builder may get. */
class Context {
  readonly #root: string;
  readonly #rules: readonly { ignores(path: string): boolean }[];
  /** A rule with `!` can bring back a file of an ignored directory. */
  readonly #hasExceptions: boolean;

  constructor(root: string, dockerfile: string | undefined) {
    this.#root = realpathSync.native(root);
    // BuildKit prefers the Dockerfile's own rules, and the classic builder does not know them.
    const texts = [
      textOf(join(root, ".dockerignore")) ?? "",
      ...(dockerfile === undefined ? [] : [textOf(`${dockerfile}.dockerignore`) ?? []].flat()),
    ];
    this.#rules = texts.map(text => dockerignore.default({ ignorecase: false }).add(text));
    this.#hasExceptions = texts.some(text => /^\s*!/m.test(text));
  }

  #isIgnored(path: string, isDirectory: boolean): boolean {
    if (OF_BUILDER.test(path) || (isDirectory && this.#hasExceptions)) return false;
    return this.#rules.every(rules => rules.ignores(path));
  }

  *keysIn(folder: string): Generator<string> {
    const entries = ifReadable(() =>
      readdirSync(join(this.#root, folder), { withFileTypes: true }),
    );
    for (const entry of entries ?? []) {
      const path = posix.join(folder, entry.name);
      const place = join(this.#root, path);
      if (UNSEARCHED.has(entry.name) || this.#isIgnored(path, entry.isDirectory())) continue;
      if (entry.isDirectory()) yield* this.keysIn(path);
      if (entry.isFile() && ifReadable(() => isKeyFile(place, lstatSync(place).size))) yield path;
    }
  }

  /** Modes and links stay, so the builder's cache holds for the copy. */
  copyTo(copy: string, leftOut: readonly string[]): string {
    const filter = (place: string): boolean => {
      const [path, found] = [relative(this.#root, place), lstatSync(place)];
      if (path === "") return true;
      if (leftOut.includes(path) || this.#isIgnored(path, found.isDirectory())) return false;
      if (!found.isFile() && !found.isDirectory()) return found.isSymbolicLink();
      return ifReadable(() => accessSync(place, constants.R_OK)) !== null;
    };
    const mode = constants.COPYFILE_FICLONE;
    cpSync(this.#root, copy, { recursive: true, verbatimSymlinks: true, mode, filter });
    return copy;
  }
}

function textOf(path: string): string | undefined {
  return existsSync(path) ? readFileSync(path, "utf8") : undefined;
}

/** Null for what is gone, or closed to this user. Docker cannot send that either. */
function ifReadable<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (!["EACCES", "EPERM", "ENOENT"].includes(errnoOf(error))) throw error;
    return null;
  }
}
