import { existsSync, readdirSync } from "node:fs";
import { dirname, relative } from "node:path";
import { errorMessage } from "../../src/base/errors.ts";
import { isPrepared, NEWEST_ENGINE, NEWEST_RELEASE } from "../../test/lab/engines.ts";
import { labBlockers } from "../../test/lab/preflight.ts";
import { programsUnavailable } from "../../test/lab/programs.ts";
import { removeProcessLabs } from "../../test/process/test-lab.ts";
import { s3Unavailable } from "../../test/support/s3-server.ts";
import { OWNER_VARIABLE, removeLabsOf, testFolder } from "../../test/support/test-labs.ts";
import { type Change, importersIn } from "./changes.ts";
import { nearestTests } from "./nearest.ts";
import { FILES_VARIABLE, NOTHING, type Outcome, outcomeOfFile, outputsOfFiles } from "./outcome.ts";
import { type Finished, runProgram } from "./program.ts";
import { secondsOf } from "./times.ts";
import { translate } from "./translate.ts";
import { translated } from "./translated.ts";

/** A command, a test file, or several test files in one process. */
export interface Step {
  readonly name: string;
  readonly files: readonly string[];
  run(signal: AbortSignal): Promise<readonly Result[]>;
}

/** The result of a command or a test file. */
export interface Result {
  readonly name: string;
  readonly outcome: Outcome;
  readonly finished: Finished;
}

export interface Stage {
  readonly name: string;
  readonly steps: readonly Step[];
  /** Whether its steps start the built daemon. */
  readonly needsBuild: boolean;
}

/** Each wait has its own limit, and a slow machine may need long for a whole file. */
const TAP_TIMEOUT_S = "0";
const CHAOS_MINUTES = "3";
/** Of seed 1: a move, two releases, a lost host, a restore and a backup, under three faults. */
const PROJECT_ROUNDS = "2,5,6,9";
const STANDBY_MINUTES = "8";
const FILE_RUNNER = "test/support/run-files.ts";
/** Limits of the unit test files in one process. A longer file has a process of its own. */
const MAX_FILES = 10;
const LONG_S = 15;
/** The end-to-end tests that also run with the newest Engine, and the name of that Engine. */
const ENGINE_TESTS = [
  { name: "core", engine: NEWEST_ENGINE },
  { name: "cluster", engine: NEWEST_ENGINE },
  { name: "getting-started", engine: NEWEST_ENGINE },
  { name: "overlay-encrypted", engine: NEWEST_RELEASE },
  { name: "overlay-names", engine: NEWEST_RELEASE },
  { name: "fork-seal", engine: NEWEST_RELEASE },
  { name: "overlay-publish", engine: NEWEST_RELEASE },
  { name: "engine-features", engine: NEWEST_RELEASE },
  { name: "containers", engine: NEWEST_RELEASE },
  { name: "from-swarm", engine: NEWEST_RELEASE },
];
const ENGINE_STAGE = "engine";
/** It needs the whole machine, so it runs only by its name. */
export const KERNEL_STAGE = "kernel";
export const IS_CI = process.env["CI"] === "true";

/** These read the project's files instead of importing them. */
const RULE_TESTS = ["test/unit/project/docs.test.ts", "test/unit/project/tidy.test.ts"];

/** The checks of everything, or only those that a change can fail. */
function checkStage(change?: Change): Stage {
  const layers = ["--config", ".dependency-cruiser.cjs", "src", "cli", "ui", "test"];
  const linted = change
    ? ["--no-errors-on-unmatched", "--files-ignore-unknown=true", ...change.files]
    : [];
  const steps = [
    command("types", "node_modules/typescript/bin/tsc", "-p", "."),
    command("types of the page", "node_modules/typescript/bin/tsc", "-p", "ui"),
    ...(change?.changesImports === false
      ? []
      : [command("layers", "node_modules/.bin/depcruise", ...layers)]),
    command("biome", "node_modules/.bin/biome", "check", ...linted),
  ];
  return { name: "check", steps, needsBuild: false };
}

/** The checks and unit tests of a change, and how many more unit tests load what has changed. */
export async function stagesOfChange(
  change: Change,
): Promise<{ readonly stages: readonly Stage[]; readonly others: number }> {
  const tests = testFiles("unit");
  const { chosen, others } = nearestTests(tests, change.files, await importersIn(tests));
  const steps = unitTests([...new Set([...RULE_TESTS, ...chosen])].sort());
  return {
    stages: [checkStage(change), { name: "unit", steps, needsBuild: false }],
    others: others.length,
  };
}

/** Returns all stages, the fastest first. */
export function allStages(): readonly Stage[] {
  return [
    checkStage(),
    { name: "unit", steps: unitTests(testFiles("unit")), needsBuild: false },
    { name: "sim", steps: testFiles("sim").map(file => testFile(file)), needsBuild: false },
    { name: "process", steps: testFiles("process").map(file => testFile(file)), needsBuild: true },
    { name: "chaos", steps: chaosRuns(), needsBuild: true },
    {
      name: "integration",
      steps: testFiles("integration").map(file => testFile(file)),
      needsBuild: true,
    },
    { name: "e2e", steps: testFiles("e2e").map(file => testFile(file)), needsBuild: true },
    { name: ENGINE_STAGE, steps: engineTests(), needsBuild: true },
    { name: KERNEL_STAGE, steps: [kernelTests()], needsBuild: true },
  ];
}

/** Returns the steps that the stages need first. If one fails, no stage can run. */
export function preparation(stages: readonly Stage[]): readonly Step[] {
  const files = stages.flatMap(({ steps }) => steps.flatMap(step => step.files));
  const steps = [translation([...new Set(files), FILE_RUNNER])];
  if (stages.some(({ needsBuild }) => needsBuild)) {
    steps.push(command("build", process.execPath, "scripts/build.ts"));
  }
  if (IS_CI && stages.some(({ name }) => name === ENGINE_STAGE)) {
    const lab = [process.execPath, "test/lab/main.ts"];
    steps.push(command("newest Engine", ...lab, "prepare", NEWEST_RELEASE));
  }
  if (stages.some(({ name }) => name === KERNEL_STAGE)) {
    steps.push(command("qemu", "sh", "scripts/bootstrap.sh", "kernel"));
  }
  return steps;
}

function translation(files: readonly string[]): Step {
  const name = "translate";
  return {
    name,
    files: [],
    run: async () => {
      const startedMs = performance.now();
      const output = await translate(files);
      const failed = output === "" ? 0 : 1;
      const finished = { code: failed, output, ms: performance.now() - startedMs };
      return [{ name, outcome: { ...NOTHING, passed: 1 - failed, failed }, finished }];
    },
  };
}

function command(name: string, ...words: string[]): Step {
  return commandWith({}, name, ...words);
}

function commandWith(
  env: Readonly<Record<string, string>>,
  name: string,
  ...words: string[]
): Step {
  return {
    name,
    files: [],
    run: async signal => {
      const finished = await runProgram(words, { env, signal });
      const passed = finished.code === 0 ? 1 : 0;
      return [{ name, outcome: { ...NOTHING, passed, failed: 1 - passed }, finished }];
    },
  };
}

function testFiles(level: string): string[] {
  const folder = `test/${level}`;
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter(name => name.endsWith(".test.ts"))
    .map(name => `${folder}/${name}`)
    .sort();
}

/**
 * Unit tests of one folder share processes, because most of them take less time than the start of
 * Node.js and tap.
 */
function unitTests(files: readonly string[]): Step[] {
  const groups: string[][] = [];
  for (const file of files) {
    const group = groups.at(-1) ?? [];
    const fits = group.length < MAX_FILES && dirname(group[0] ?? file) === dirname(file);
    const isLong = [file, ...group].some(member => secondsOf(member) > LONG_S);
    if (group.length > 0 && fits && !isLong) group.push(file);
    else groups.push([file]);
  }
  return groups.map(filesInOneProcess);
}

/** If a file ends the process, that file has failed, and the others run in a new process. */
function filesInOneProcess(files: readonly string[]): Step {
  const [first = ""] = files;
  const name = files.length === 1 ? first : `${files.length} files of ${dirname(first)}`;
  const owner = relative("test", first)
    .replace(/\.test\.ts$/, "")
    .replaceAll("/", "-");
  const step: Step = {
    name,
    files,
    run: async signal => {
      const results: Result[] = [];
      while (results.length < files.length && !signal.aborted) {
        const left = files.slice(results.length);
        const words = [process.execPath, "--enable-source-maps", translated(FILE_RUNNER)];
        const env = {
          FORCE_COLOR: "0",
          TAP_TIMEOUT: TAP_TIMEOUT_S,
          [FILES_VARIABLE]: left.join(" "),
          [OWNER_VARIABLE]: owner,
        };
        results.push(...resultsOf(left, await runProgram(words, { env, signal })));
      }
      return results;
    },
  };
  return cleaned(step, owner);
}

/** Returns the results of the files that a process has run, which may not be all. */
export function resultsOf(
  files: readonly string[],
  { code, output, ms }: Finished,
): readonly Result[] {
  const { ended, rest } = outputsOfFiles(output);
  const results = ended.map(({ file, ...finished }) => ({
    name: file,
    outcome: outcomeOfFile(file, finished.code, finished.output),
    finished,
  }));
  if (code === 0 && ended.length === files.length) return results;
  // The process may also end after its last file, by something that the file has left.
  const guilty = files[ended.length] ?? results.pop()?.name ?? "";
  const outcome = { ...NOTHING, failed: 1 };
  return [...results, { name: guilty, outcome, finished: { code, output: rest, ms } }];
}

function engineTests(): readonly Step[] {
  const steps = [
    ...ENGINE_TESTS.map(({ name, engine }) => testFile(`test/e2e/${name}.test.ts`, engine)),
    chaos(
      `chaos, a project with a standby and the Engine of ${NEWEST_ENGINE}`,
      "project-newest",
      ["--project", "--standby", "--minutes", STANDBY_MINUTES],
      projectUnavailable,
      { SWARMD_LAB_ENGINE: NEWEST_ENGINE },
    ),
  ];
  // With CI=true, the run prepares the Engine itself.
  if (IS_CI || isPrepared(NEWEST_RELEASE)) return steps;
  const reason = `The newest Engine is not here (\`npm run lab -- prepare ${NEWEST_RELEASE}\`).`;
  return steps.map(({ name }) => ({ name, files: [], run: async () => [leftOut(name, reason)] }));
}

/** The name of the step that runs a file with another Engine than this machine's. */
export function withEngine(file: string, engine: string): string {
  return `${file} with the Engine of ${engine}`;
}

function leftOut(name: string, reason: string): Result {
  const finished = { code: 0, output: "", ms: 0 };
  return { name, outcome: { ...NOTHING, leftOut: [{ name, reason }] }, finished };
}

/**
 * @param engine - the Engine of the hosts, as for `npm run lab -- up --engine`. Empty: the usual
 * one.
 */
function testFile(file: string, engine = ""): Step {
  const path = relative("test", file).replace(/\.test\.ts$/, "");
  // Options of mounts use the colon as a separator.
  const owner = `${path}${engine}`.replaceAll(/[/:]/g, "-");
  const name = engine === "" ? file : withEngine(file, engine);
  const step: Step = {
    name,
    files: [file],
    run: async signal => {
      const words = [process.execPath, "--enable-source-maps", translated(file)];
      const env = {
        TAP: "1",
        FORCE_COLOR: "0",
        TAP_TIMEOUT: TAP_TIMEOUT_S,
        [OWNER_VARIABLE]: owner,
        ...(engine !== "" && { SWARMD_LAB_ENGINE: engine }),
      };
      // Under emulation, one command can take half an hour. So can packing a release on busy cores.
      const isSlow = path.startsWith(`${KERNEL_STAGE}/`) || path === "e2e/release";
      const patience = isSlow && { silentMinutes: 60 };
      const finished = await runProgram(words, { env, signal, ...patience });
      return [{ name, outcome: outcomeOfFile(file, finished.code, finished.output), finished }];
    },
  };
  return cleaned(step, owner);
}

/** One file after the other, because each virtual machine needs a processor. */
function kernelTests(): Step {
  const files = testFiles(KERNEL_STAGE);
  return {
    name: "virtual machines",
    files,
    run: async signal => {
      const results: Result[] = [];
      for (const file of files)
        if (!signal.aborted) results.push(...(await testFile(file).run(signal)));
      return results;
    },
  };
}

function chaosRuns(): readonly Step[] {
  return [
    chaos(`chaos, ${CHAOS_MINUTES} minutes`, "chaos", ["--minutes", CHAOS_MINUTES]),
    chaos(
      "chaos, a project's life",
      "project",
      ["--project", "--rounds", PROJECT_ROUNDS],
      projectUnavailable,
    ),
  ];
}

function projectUnavailable(): string | null {
  return programsUnavailable() ?? s3Unavailable();
}

/** @param missing - what the run needs beside a lab, and this machine does not have. */
function chaos(
  name: string,
  owner: string,
  flags: readonly string[],
  missing: () => string | null = () => null,
  settings: Readonly<Record<string, string>> = {},
): Step {
  const script = ["test/chaos/main.ts", ...flags];
  const step: Step = {
    name,
    files: [],
    run: async signal => {
      const reason = (IS_CI ? "" : labBlockers().join(" ")) || (missing() ?? "");
      if (reason !== "") return [leftOut(name, reason)];
      const env = { ...settings, SWARMD_CHAOS_LAB_DIR: testFolder("lab", owner) };
      return commandWith(env, name, process.execPath, ...script).run(signal);
    },
  };
  return cleaned(step, owner);
}

/** Ends the labs that a killed step has left. */
function cleaned(step: Step, owner: string): Step {
  return {
    ...step,
    run: async signal => {
      const results = await step.run(signal);
      try {
        await removeProcessLabs(owner);
        await removeLabsOf(owner);
        return results;
      } catch (error) {
        const output = `cannot take down the labs: ${errorMessage(error)}\n`;
        const finished = { code: 1, output, ms: 0 };
        return [...results, { name: step.name, outcome: { ...NOTHING, failed: 1 }, finished }];
      }
    },
  };
}
