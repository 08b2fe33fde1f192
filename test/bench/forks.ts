import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { BENCHMARKS_PAGE, machineText, withBlocks } from "./compare/pages.ts";
import { readCount, readNames } from "./flags.ts";
import { measureForks, type Size } from "./forks/measure.ts";
import { forksTable } from "./forks/table.ts";

const LAB_DIR = join(tmpdir(), "swarmd-forks-bench");
const NAMES = ["small", "1gb", "10gb", "files"] as const;
const SIZES: Readonly<Record<(typeof NAMES)[number], Size>> = {
  small: { title: "PostgreSQL with 100 MB", mb: 100, files: 1_000, hasGoals: false },
  "1gb": { title: "PostgreSQL with 1 GB", mb: 1_000, files: 0, hasGoals: true },
  "10gb": { title: "PostgreSQL with 10 GB", mb: 10_000, files: 0, hasGoals: false },
  files: { title: "100,000 files of 4 kB", mb: 1, files: 100_000, hasGoals: false },
};
const HELP = `usage: npm run bench -- forks [--only LIST] [--rounds N] [--write] [--lab DIR] [--keep]

One host on this machine, as root. It copies a project with PostgreSQL beside its visitors, in turn with
swarmd compose fork and with a script that exports a new backup. Exits with 1 if a goal is missed.

  --only LIST  ${NAMES.join(",")} (1gb). 10gb needs 60 GB of disk
  --rounds N   copies of each kind (3)
  --write      put the tables into ${BENCHMARKS_PAGE}
  --lab DIR    directory of the lab (${LAB_DIR})
  --keep       leave the last lab running
`;

/** Runs the benchmark; returns the exit code. */
export async function benchForks(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: "1gb" },
      rounds: { type: "string", default: "3" },
      write: { type: "boolean", default: false },
      lab: { type: "string", default: LAB_DIR },
      keep: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const [names, rounds] = [
    readNames("only", values.only, NAMES),
    readCount("rounds", values.rounds),
  ];
  const lab = Lab.open(values.lab);
  const swarmdBin = await buildSwarmd();
  let areAllMet = true;
  try {
    for (const name of names) {
      await lab.down();
      await lab.up({ managers: 1, workers: 0, swarmdBin });
      const { text, isMet } = forksTable(SIZES[name], await measureForks(lab, SIZES[name], rounds));
      areAllMet &&= isMet;
      console.log(`\n${text}\n\n${loadNow()}`);
      if (values.write) await writeTable(lab, name, text);
    }
  } finally {
    if (!values.keep) await lab.down();
  }
  return areAllMet ? 0 : 1;
}

async function writeTable(lab: Lab, name: string, table: string): Promise<void> {
  const engine = await lab.host("m1").docker(["version", "--format={{.Server.Version}}"]);
  const text = `${machineText(await readMachine(engine.trim()))}\n\n${table}`;
  const page = await readFile(BENCHMARKS_PAGE, "utf8");
  await writeFile(BENCHMARKS_PAGE, withBlocks(page, new Map([["table", text]]), `forks-${name}`));
}
