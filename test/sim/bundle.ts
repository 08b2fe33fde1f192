import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import { withStandIns } from "./project/stand-ins/plugin.ts";

export const ROOT = resolve(import.meta.dirname, "../..");
/** The simulator makes much short-lived garbage, which a larger nursery collects faster. */
const NODE_FLAGS = ["--max-semi-space-size=64", "--enable-source-maps"];

/** The simulation has its own database, so the native one is not loaded. */
const withoutLevel: Plugin = {
  name: "without-level",
  setup(context) {
    context.onResolve({ filter: /^classic-level$/ }, () => ({
      path: "classic-level",
      namespace: "left-out",
    }));
    context.onLoad({ filter: /.*/, namespace: "left-out" }, () => ({
      contents: "export class ClassicLevel {}",
    }));
  },
};

/** Replaces the text of source files. Their paths start at the root of the repository. */
export function withTexts(texts: ReadonlyMap<string, string>): Plugin {
  return {
    name: "with-texts",
    setup(context) {
      context.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const contents = texts.get(relative(ROOT, path));
        return contents === undefined ? null : { contents, loader: "ts" };
      });
    },
  };
}

const SCENARIOS = [
  "project",
  "standby",
  "undo",
  "outcomes",
  "interruptions",
  "containers",
  "last-backup",
] as const;

/** Without any, it is the simulation of the whole cluster. */
export type Scenario = { readonly [Name in (typeof SCENARIOS)[number]]?: boolean };

export interface Simulator {
  /** Starts the simulator with the arguments of `seeds.ts`. */
  run(args: readonly string[], options?: RunOptions): Promise<CommandResult>;
  remove(): Promise<void>;
}

export interface RunOptions {
  /** Also prints the output at once. */
  readonly live?: boolean;
  readonly cwd?: string;
  /** The process is killed after this time. */
  readonly timeoutMs?: number;
  /** The process is killed when this aborts. */
  readonly interrupt?: AbortSignal;
}

export interface CommandResult {
  readonly code: number;
  readonly output: string;
  readonly timedOut: boolean;
}

/**
 * Bundles the simulator with the production code in one file, which loads faster than the single
 * sources. `texts` replaces source files.
 */
export async function buildSimulator(
  texts: ReadonlyMap<string, string> = new Map(),
  scenario: Scenario = {},
): Promise<Simulator> {
  const folder = SCENARIOS.find(name => scenario[name]) ?? "";
  const standIns = ["project", "outcomes", "interruptions", "containers", "last-backup"].includes(
    folder,
  )
    ? [withStandIns(ROOT)]
    : [];
  const dir = await mkdtemp(join(tmpdir(), "swarmd-sim-"));
  const outfile = join(dir, "seeds.mjs");
  await build({
    absWorkingDir: ROOT,
    entryPoints: [join("test/sim", folder, "seeds.ts")],
    outfile,
    bundle: true,
    platform: "node",
    target: "node26",
    format: "esm",
    sourcemap: "inline",
    logLevel: "silent",
    // Only code that no simulation runs loads these.
    external: ["koffi", "*.node", "*/daemon/main.ts"],
    plugins: [withoutLevel, ...standIns, withTexts(texts)],
    banner: {
      js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);",
    },
  });
  return {
    run: (args, options) => runNode([...NODE_FLAGS, outfile, ...args], options),
    remove: () => rm(dir, { recursive: true }),
  };
}

/** Runs Node.js until it ends. */
export function runNode(
  args: readonly string[],
  { live = false, cwd = ROOT, timeoutMs, interrupt }: RunOptions = {},
): Promise<CommandResult> {
  return new Promise((done, fail) => {
    const signal = timeoutMs === undefined ? undefined : AbortSignal.timeout(timeoutMs);
    const child = spawn(process.execPath, args, {
      cwd,
      stdio: ["ignore", "pipe", "pipe"],
      // A busy machine must not cause a failure.
      env: { ...process.env, TAP_TIMEOUT: "600" },
    });
    const kill = (): void => void child.kill("SIGKILL");
    for (const one of [signal, interrupt]) one?.addEventListener("abort", kill, { once: true });
    const chunks: Buffer[] = [];
    const keep = (chunk: Buffer): void => {
      if (live) process.stdout.write(chunk);
      chunks.push(chunk);
    };
    child.stdout.on("data", keep);
    child.stderr.on("data", keep);
    child.on("error", fail);
    child.on("close", code => {
      for (const one of [signal, interrupt]) one?.removeEventListener("abort", kill);
      const output = Buffer.concat(chunks).toString("utf8");
      done({ code: code ?? 1, output, timedOut: signal?.aborted === true });
    });
  });
}
