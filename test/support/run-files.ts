import { resolve } from "node:path";
import { performance } from "node:perf_hooks";
import { pathToFileURL } from "node:url";
import { endOfFile, FILES_VARIABLE } from "../../scripts/test-runner/outcome.ts";
import { translated } from "../../scripts/test-runner/translated.ts";
import { rootTest } from "./root-test.ts";

/**
 * A program that runs translated test files one after the other in this process. After tap's output
 * of each file it prints a line with the file's name, so that the caller knows which file a crash
 * has ended.
 */

async function run(file: string): Promise<void> {
  const startedMs = performance.now();
  const root = rootTest(file);
  root.on("data", (chunk: string | Buffer) => void process.stdout.write(chunk));
  const ended = new Promise<void>(resolve => void root.on("end", resolve));
  await import(pathToFileURL(resolve(translated(file))).href);
  root.end();
  await ended;
  const { total, pass, fail, skip, todo } = root.counts;
  const counts = Object.entries({ total, pass, fail, skip, todo }).filter(([, count]) => count > 0);
  const totals = counts.map(([name, count]) => `${name}: ${count}`).join(", ");
  const code = root.passing() ? 0 : 1;
  const end = endOfFile({ file, code, ms: performance.now() - startedMs });
  process.stdout.write(`# { ${totals} }\n${end}\n`);
}

/** A file may change the environment for the code that it tests. */
function restore(environment: Readonly<NodeJS.ProcessEnv>): void {
  for (const name of Object.keys(process.env)) {
    if (environment[name] === undefined) delete process.env[name];
  }
  Object.assign(process.env, environment);
}

const files = (process.env[FILES_VARIABLE] ?? "").split(" ");
const environment = { ...process.env };
// Node.js loads it incompletely after the first call of `X509Certificate.toLegacyObject`.
await import("node:tls");
for (const file of files) {
  await run(file);
  restore(environment);
}
