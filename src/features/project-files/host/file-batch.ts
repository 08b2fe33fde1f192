import { once } from "node:events";
import type { BigIntStats, Stats } from "node:fs";
import { Worker } from "node:worker_threads";
import type { Directory } from "./directory.ts";

/**
 * Does the same work on many files. For a small file, the trips through Node's thread pool cost several
 * times as much as its system calls. Blocking calls avoid them, but a hanging disk must not stop the daemon.
 * So a large batch makes blocking calls in a thread of its own.
 *
 * That thread gets `callsOf`, `runBatch` and the step as source text. So these functions must use nothing
 * from their modules, only their arguments and globals.
 */

/** Up to this many files, the thread's start takes longer than it saves. */
export const FEW_FILES = 100;

/** The functions of `node:fs` with these names. */
export interface FileCalls {
  open(path: string, flags: number | string, mode?: number): Promise<number>;
  close(fd: number): Promise<void>;
  read(fd: number, into: Buffer, at: number, length: number, position: number): Promise<number>;
  writeFile(fd: number, bytes: Buffer): Promise<void>;
  fstat(fd: number): Promise<Stats>;
  lstat(path: string, options: { readonly bigint: true }): Promise<BigIntStats>;
  readlink(path: string): Promise<string>;
  fchown(fd: number, uid: number, gid: number): Promise<void>;
  fchmod(fd: number, mode: number): Promise<void>;
  fsync(fd: number): Promise<void>;
  lchown(path: string, uid: number, gid: number): Promise<void>;
  mkdir(path: string, mode: number): Promise<void>;
  symlink(target: string, path: string): Promise<void>;
}

interface Item {
  /** Relative, and without `.` or `..`. */
  readonly path: string;
}

/** The work on one file. `place` is as from `Directory.at`. */
export type Step<I, R> = (calls: FileCalls, place: string, item: I) => Promise<R>;

/**
 * Runs the step for each item in turn. As with `Directory.below`, an item's result is null if the path of
 * its directory is missing or contains a link. Items and results must be plain data.
 */
export async function forEachFile<I extends Item, R>(
  { handle: { fd } }: Directory,
  items: readonly I[],
  step: Step<I, R>,
): Promise<readonly (R | null)[]> {
  if (items.length <= FEW_FILES) return runBatch(callsOf(false), fd, items, step);
  const program = `
    const { parentPort, workerData: { fd, items } } = process.getBuiltinModule("node:worker_threads");
    (${runBatch})((${callsOf})(true), fd, items, ${step}).then(all => parentPort.postMessage(all));`;
  const thread = new Worker(program, { eval: true, execArgv: [], workerData: { fd, items } });
  const [results] = await once(thread, "message");
  return results;
}

function callsOf(isBlocking: boolean): FileCalls {
  const fs = process.getBuiltinModule("node:fs");
  const call = async (name: string, args: readonly unknown[]): Promise<unknown> => {
    if (isBlocking) return Reflect.get(fs, `${name}Sync`)(...args);
    const { promise, resolve, reject } = Promise.withResolvers();
    Reflect.get(fs, name)(...args, (error: unknown, result: unknown) =>
      error ? reject(error) : resolve(result),
    );
    return promise;
  };
  const get =
    (_: FileCalls, name: string) =>
    (...args: unknown[]) =>
      call(name, args);
  return new Proxy({} as FileCalls, { get });
}

async function runBatch<I extends Item, R>(
  calls: FileCalls,
  root: number,
  items: readonly I[],
  step: Step<I, R>,
): Promise<readonly (R | null)[]> {
  const { O_DIRECTORY, O_NOFOLLOW } = process.getBuiltinModule("node:fs").constants;
  // The open directories on the way to the last item. The next item mostly needs the same ones.
  const way: { readonly name: string; readonly fd: number }[] = [];
  const at = (name: string): string => `/proc/self/fd/${way.at(-1)?.fd ?? root}/${name}`;
  const leave = async (depth: number): Promise<void> => {
    for (const { fd } of way.splice(depth)) await calls.close(fd);
  };
  const enter = async (names: readonly string[]): Promise<boolean> => {
    const fork = way.findIndex(({ name }, i) => name !== names[i]);
    if (fork >= 0) await leave(fork);
    try {
      for (const name of names.slice(way.length))
        way.push({ name, fd: await calls.open(at(name), O_DIRECTORY | O_NOFOLLOW) });
      return true;
    } catch (error) {
      const { code = "" } = error as NodeJS.ErrnoException;
      if (["ENOENT", "ENOTDIR", "ELOOP"].includes(code)) return false;
      throw error;
    }
  };
  const results: (R | null)[] = [];
  try {
    for (const item of items) {
      const names = item.path.split("/");
      if (names.some(part => /^\.{0,2}$/.test(part))) throw new Error(`invalid path ${item.path}`);
      const name = names.pop() ?? "";
      results.push((await enter(names)) ? await step(calls, at(name), item) : null);
    }
    return results;
  } finally {
    await leave(0);
  }
}
