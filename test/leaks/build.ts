import { mkdir, mkdtemp, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { build, type Plugin } from "esbuild";
import { type CommandResult, ROOT, type RunOptions, runNode, withTexts } from "../sim/bundle.ts";

/** A change of the source for one build. */
export type Edit = readonly [file: string, find: string | RegExp, replacement: string];

/** A list with a limit looks like a leak until it is full. */
const SHORT_LISTS: readonly Edit[] = [
  ["src/state/feed/feed.ts", /KEPT_COMMITS = [\d_]+/, "KEPT_COMMITS = 8"],
  ["src/control/swarm-events.ts", /MAX_KEPT_EVENTS = [\d_]+/, "MAX_KEPT_EVENTS = 8"],
];

/** V8 must not add or drop code while the memory is measured. */
const STEADY_CODE = [
  "--always-sparkplug",
  "--no-opt",
  "--no-maglev",
  "--no-flush-bytecode",
  "--no-lazy-feedback-allocation",
];

async function withShortLists(edits: readonly Edit[] = []): Promise<Plugin> {
  const texts = new Map<string, string>();
  for (const [file, find, replacement] of [...SHORT_LISTS, ...edits]) {
    const text = await readFile(join(ROOT, file), "utf8");
    texts.set(file, text.replace(find, replacement));
    if (texts.get(file) === text) throw new Error(`${file} does not contain ${find}`);
  }
  return withTexts(texts);
}

/** Bundles `program.ts` with the daemon's code, and runs it in a process of its own. */
export async function findLeaks(
  args: readonly string[],
  { edits = [], ...options }: RunOptions & { readonly edits?: readonly Edit[] } = {},
): Promise<CommandResult> {
  // Inside the checkout, where Node.js finds the packages.
  await mkdir(join(ROOT, ".tap"), { recursive: true });
  const outdir = await mkdtemp(join(ROOT, ".tap/leaks-"));
  try {
    await build({
      absWorkingDir: ROOT,
      entryPoints: { program: "test/leaks/program.ts", engine: "test/process/engine/main.ts" },
      outdir,
      bundle: true,
      packages: "external",
      platform: "node",
      target: "node26",
      format: "esm",
      plugins: [await withShortLists(edits)],
    });
    const flags = [...STEADY_CODE, "--single-threaded-gc"];
    return await runNode([...flags, join(outdir, "program.js"), ...args], options);
  } finally {
    await rm(outdir, { recursive: true });
  }
}
