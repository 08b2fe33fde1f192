import { parseArgs } from "node:util";
import { errorMessage } from "../../src/base/errors.ts";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { type Case, readCases, SUITES, type Suite } from "./case-file.ts";
import { Hosts } from "./hosts.ts";
import { loadImages } from "./images.ts";
import { newShell, writeCommands } from "./shell.ts";
import { runSteps } from "./steps.ts";

const SUITE_NAMES = SUITES.map(({ name }) => name).join(",");
const HELP = `usage: npm run test:compat [-- flags]

Runs the conformance suite (what real Docker clients see) against the hosts of a lab. As root.

  --suite LIST   some of ${SUITE_NAMES} (all)
  -k REGEX       only the cases whose names match
  --keep         leave the lab up
`;
const EXIT_USAGE = 2;

interface Chosen extends Suite {
  readonly cases: readonly Case[];
}

function choose(names: readonly string[], only: RegExp): Chosen[] {
  const chosen = names.flatMap(name => {
    const suite = SUITES.find(one => one.name === name);
    if (suite === undefined) throw new Error(`--suite takes some of ${SUITE_NAMES}, not "${name}"`);
    const cases = readCases(suite).filter(one => only.test(one.name));
    return cases.length === 0 ? [] : { ...suite, cases };
  });
  if (chosen.length === 0) throw new Error(`no case has a name that matches ${only}`);
  return chosen;
}

/** Returns the number of cases that pass. */
async function runSuite(lab: Lab, suite: Chosen): Promise<number> {
  const used = lab.hosts().slice(0, suite.hosts);
  const hosts = new Hosts(used);
  const runCase = async (one: Case): Promise<string | null> => {
    await hosts.prepare(one);
    return runSteps(one.steps, await newShell(lab.dir, used));
  };
  let passed = 0;
  for (const one of suite.cases) {
    const failure = await runCase(one).catch(errorMessage);
    console.log(`${failure === null ? "ok  " : "FAIL"} ${suite.name}/${one.name}`);
    if (failure === null) passed += 1;
    else console.log(failure.trimEnd().replace(/^/gm, "     "));
  }
  return passed;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      suite: { type: "string", default: SUITE_NAMES },
      k: { type: "string", short: "k", default: "" },
      keep: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const suites = choose(values.suite.split(","), new RegExp(values.k));
  const lab = Lab.open(process.env["SWARMD_LAB_DIR"] ?? "/tmp/swarmd-compat");
  const managers = Math.max(...suites.map(({ hosts }) => hosts));
  await lab.up({ managers, workers: 0, mode: "bare", swarmdBin: await buildSwarmd() });
  let passed = 0;
  try {
    await loadImages(lab);
    await writeCommands(lab.dir);
    for (const suite of suites) passed += await runSuite(lab, suite);
  } finally {
    if (!values.keep) await lab.down();
  }
  const total = suites.flatMap(({ cases }) => cases).length;
  console.log(`${passed} of ${total} cases passed`);
  return passed === total ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`test:compat: ${errorMessage(error)}`);
  process.exitCode = EXIT_USAGE;
}
