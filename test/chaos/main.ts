import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { cp, mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Lab } from "../lab/lab.ts";
import { exitWithout, programs } from "../lab/needs.ts";
import { prepareProgram, programsUnavailable } from "../lab/programs.ts";
import { type LongOptions, watchConnections } from "../support/edge/long-connections.ts";
import { s3Unavailable } from "../support/s3-server.ts";
import { type ChaosOptions, parseChaosArgs, USAGE } from "./args.ts";
import { formatTimeline, formatViolations, summary } from "./core/report.ts";
import { writeClockWrapper } from "./project/clock.ts";
import { dropRecords, keepLogs, keepRecords } from "./records.ts";
import { ChaosRun, type RunResult } from "./run.ts";

/**
 * `npm run chaos`: runs a cluster of five hosts with a seeded mix of faults and requests, and then
 * checks the history. The exit code is 0 on success, 1 after a violation, and 2 for wrong
 * arguments.
 */

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;
const EXIT_INTERRUPTED = 130;
const MS_PER_MINUTE = 60_000;

const CHECKOUT = resolve(import.meta.dirname, "../..");
const CHAOS_DIR = join(CHECKOUT, ".chaos");
const LAB_DIR = process.env["SWARMD_CHAOS_LAB_DIR"] ?? join(CHAOS_DIR, "lab");

async function main(options: ChaosOptions, signal: AbortSignal): Promise<number> {
  const dir = join(CHAOS_DIR, `${options.project ? "project-" : ""}${options.seed}`);
  await mkdir(CHAOS_DIR, { recursive: true });
  await dropRecords(dir);
  const lab = Lab.open(LAB_DIR);
  await lab.down();
  try {
    return await onLab(lab, dir, options, signal);
  } finally {
    if (!options.keep) await lab.down();
  }
}

async function onLab(
  lab: Lab,
  dir: string,
  options: ChaosOptions,
  signal: AbortSignal,
): Promise<number> {
  const startedMs = Date.now();
  const say = (text: string): void =>
    console.log(`${((Date.now() - startedMs) / 1_000).toFixed(1).padStart(7)}  ${text}`);
  let run: ChaosRun | null = null;
  try {
    if (options.project) return await playProject(lab, dir, options, signal);
    await lab.up({ swarmdBin: await copyOfBuild(dir) });
    say(`a cluster of ${lab.hosts().length} hosts is up, seed ${options.seed}`);
    signal.throwIfAborted();
    const faultMs = options.minutes * MS_PER_MINUTE;
    if (options.edge) return await watchEdge(lab, dir, { forMs: faultMs, seed: options.seed, say });
    run = new ChaosRun({ seed: options.seed, faultMs }, { lab, onLine: say });
    const result = await run.run(signal);
    signal.throwIfAborted();
    return await report(lab, dir, options, result);
  } catch (error) {
    if (signal.aborted) return EXIT_INTERRUPTED;
    await keepLogs(dir, lab);
    console.error(error instanceof Error ? error.stack : error);
    console.error(failureAdvice(dir, options));
    return EXIT_FAILURE;
  }
}

async function playProject(
  lab: Lab,
  dir: string,
  options: ChaosOptions,
  signal: AbortSignal,
): Promise<number> {
  const swarmdBin = join(dir, "swarmd.mjs");
  await mkdir(dir, { recursive: true });
  await writeClockWrapper(swarmdBin, resolve(await copyOfBuild(dir)));
  // The lab's network has no way to Debian's packages.
  await Promise.all([prepareProgram("postgres"), prepareProgram("sqlite")]);
  // Hosts would start it without the wrapper.
  delete process.env["SWARMD_BIN"];
  await lab.up({ swarmdBin, mode: "bare" });
  const script = [process.execPath, join(import.meta.dirname, "project/main.ts")];
  const [program = "", ...args] = lab.clientCommand([
    ...script,
    lab.dir,
    dir,
    ...process.argv.slice(2),
  ]);
  const [code] = await once(spawn(program, args, { stdio: "inherit", signal }), "exit");
  signal.throwIfAborted();
  if (code === 0) return 0;
  await keepLogs(dir, lab);
  console.log(failureAdvice(dir, options));
  return EXIT_FAILURE;
}

/** Prints the connections that were lost without a good reason, and requests that went wrong. */
async function watchEdge(lab: Lab, dir: string, options: LongOptions): Promise<number> {
  const { lost, requests, open, sites } = await watchConnections(lab, options);
  options.say(`${requests} requests, ${open} open connections, ${lost.length} lost`);
  options.say(`${sites.answers} answers of changing sites, ${sites.faults.length} faults`);
  if (lost.length + sites.faults.length === 0) return 0;
  for (const fault of sites.faults) console.log(fault);
  await keepLogs(dir, lab);
  for (const visit of lost) console.log(JSON.stringify(visit));
  console.log(`logs: ${dir}`);
  return EXIT_FAILURE;
}

/** A build during the run must not change or remove the program of the hosts. */
async function copyOfBuild(dir: string): Promise<string> {
  const given = process.env["SWARMD_BIN"];
  if (given !== undefined) return given;
  const built = join(CHECKOUT, "dist");
  if (!existsSync(join(built, "swarmd.js"))) throw new Error("run `npm run build` first");
  await cp(built, join(dir, "dist"), { recursive: true });
  return join(dir, "dist/swarmd.js");
}

async function report(
  lab: Lab,
  dir: string,
  options: ChaosOptions,
  result: RunResult,
): Promise<number> {
  const { history, timeline, violations } = result;
  const originMs = timeline[0]?.atMs ?? 0;
  const good = violations.length === 0;
  await keepRecords(dir, result);
  if (!good || options.keep) await keepLogs(dir, lab);
  if (!good) console.log(`\n${formatTimeline(timeline, originMs)}`);
  console.log(`\n${summary(history, { seed: options.seed, ...result })}`);
  if (good) {
    console.log("nothing was wrong");
    return 0;
  }
  console.log(`${violations.length} violations:\n${formatViolations(violations, originMs)}`);
  console.log(failureAdvice(dir, options));
  return EXIT_FAILURE;
}

function failureAdvice(
  dir: string,
  { minutes, seed, project, standby, sick }: ChaosOptions,
): string {
  const mode = `${project ? " --project" : ""}${standby ? " --standby" : ""}${sick ? " --sick" : ""}`;
  return (
    `seed ${seed}; again: npm run chaos --${mode} --minutes ${minutes} --seed ${seed}\n` +
    `logs and history: ${dir}`
  );
}

function interruptible(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    process.on(name, () => {
      if (controller.signal.aborted) process.exit(EXIT_INTERRUPTED);
      console.error("ending; once more to leave everything as it is");
      controller.abort(new Error("interrupted"));
    });
  }
  return controller.signal;
}

function readOptions(): ChaosOptions | null {
  try {
    const options = parseChaosArgs(process.argv.slice(2));
    if (options.edge) exitWithout("chaos", [programs(["haproxy", "openssl"])]);
    if (options.project)
      exitWithout("chaos", [
        programsUnavailable,
        s3Unavailable,
        programs(["haproxy", "rsync", "mkfs.btrfs"]),
      ]);
    return options;
  } catch (error) {
    console.error(`chaos: ${error instanceof Error ? error.message : error}\n${USAGE}`);
    return null;
  }
}

const options = readOptions();
process.exitCode = options === null ? EXIT_USAGE : await main(options, interruptible());
