import { resolve } from "node:path";
import { Test, type TestOpts } from "tap";
import { NO_TIMEOUT } from "./eventually.ts";

const roots = new Map<string, Test>();

/**
 * Returns the root test of a file. The test runner gives it to the file instead of tap's own one,
 * which serves a whole process, so that many files run in one process.
 */
export function rootTest(file: string): Test {
  const known = roots.get(file);
  if (known !== undefined) return known;
  const options: TestOpts = { name: file };
  const root = new Test(options);
  root.setTimeout(NO_TIMEOUT);
  // tap names the folder after the program, which is the same in all processes that run at once. The name
  // must be short, because tests put sockets there.
  root.testdirName = resolve(root.testdirName, "..", String(process.pid));
  roots.set(file, root);
  return root;
}
