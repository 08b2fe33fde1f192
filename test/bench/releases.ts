import { existsSync } from "node:fs";
import { mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { buildRelease } from "../support/releases.ts";
import { readMachine } from "./cluster/machine.ts";
import { BENCHMARKS_PAGE, machineText, withBlocks } from "./compare/pages.ts";
import { readCount, readNames } from "./flags.ts";
import { goalsTable, ROWS, type Series } from "./releases/goals.ts";
import { DJANGO, LARAVEL } from "./releases/projects.ts";
import { type Plan, Trial } from "./releases/trial.ts";

const LAB_DIR = join(tmpdir(), "swarmd-releases-bench");
const PROJECTS = ["django", "laravel"] as const;
const HELP = `usage: npm run bench -- releases [--peer] [--against BUILD] [--write] [--only LIST] [--projects LIST]
                                [--bad N] [--good N] [--copies N] [--shop DIR] [--lab DIR] [--keep]

Releases examples/django and examples/laravel beside 20 requests a second, and prints each figure beside its
goal. Exits with 1 if a goal is missed.

  --peer           docker compose too. $DOCKER_COMPOSE names its program
  --against BUILD  compare the time of a good release with that of a commit, or of a checkout that is built
  --write          put the table into ${BENCHMARKS_PAGE}
  --only LIST      ${ROWS.join(",")} (all)
  --projects LIST  ${PROJECTS.join(",")} (both)
  --bad N          releases of each bad kind (20)
  --good N         releases of each good kind, which run alone (5)
  --copies N       copies of the project that make bad releases at the same time (5)
  --shop DIR       in place of examples/laravel: a project with the same services, images and .env. Its front
                   page shows the first text of config/shop.php
  --lab DIR        directory of the lab (${LAB_DIR}). DIR.log gets the output of each release
  --keep           leave the last lab running
`;

/** Runs the benchmark; returns the exit code. */
export async function benchReleases(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      peer: { type: "boolean", default: false },
      against: { type: "string" },
      write: { type: "boolean", default: false },
      only: { type: "string", default: ROWS.join(",") },
      projects: { type: "string", default: PROJECTS.join(",") },
      bad: { type: "string", default: "20" },
      good: { type: "string", default: "5" },
      copies: { type: "string", default: "5" },
      shop: { type: "string", default: LARAVEL.source },
      lab: { type: "string", default: LAB_DIR },
      keep: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  const plan: Plan = {
    rows: readNames("only", values.only, ROWS),
    good: readCount("good", values.good),
    bad: readCount("bad", values.bad),
    copies: readCount("copies", values.copies),
    hasPeer: values.peer,
    log: `${lab.dir}.log`,
  };
  const known = { django: DJANGO, laravel: { ...LARAVEL, source: resolve(values.shop) } };
  const projects = readNames("projects", values.projects, PROJECTS).map(name => known[name]);
  if (!existsSync(join(values.shop, ".env"))) throw new Error(`--shop: ${values.shop} has no .env`);
  if (values.against !== undefined && process.env["SWARMD_BIN"] !== undefined)
    throw new Error("SWARMD_BIN would replace the build of --against too: unset it");

  await using scratch = await mkdtempDisposable(`${lab.dir}-build-`);
  const program = await buildSwarmd();
  const other = values.against === undefined ? null : await programOf(values.against, scratch.path);
  const all: Series[] = [];
  await writeFile(plan.log, "");
  try {
    for (const project of projects) {
      // The good releases of both builds follow each other, because the speed of a machine drifts.
      const earlier = [];
      if (other !== null && plan.rows.includes("good")) {
        console.log(`With ${values.against}:`);
        const trial = new Trial(lab, project, { ...plan, rows: ["good"], hasPeer: false });
        for await (const { own } of trial.run(other)) earlier.push(...own);
        console.log("With this checkout:");
      }
      for await (const releases of new Trial(lab, project, plan).run(program))
        all.push({ ...releases, project, earlier });
    }
    const engine = await lab.host("m1").docker(["version", "--format={{.Server.Version}}"]);
    const machine = machineText(await readMachine(engine.trim()));
    const before = other === null ? "" : ` "Before" is ${values.against}.`;
    const { text, isMet } = goalsTable(all);
    if (values.write) await writeTable(`${machine}${before}\n\n${text}`);
    return isMet ? 0 : 1;
  } finally {
    // Also after a failure, which would otherwise lose the figures of many minutes.
    console.log(`\n${goalsTable(all).text}\n\nThe output of each release is in ${plan.log}`);
    if (!values.keep) await lab.down();
  }
}

async function programOf(build: string, scratch: string): Promise<string> {
  const built = resolve(build, "dist/swarmd.js");
  if (existsSync(built)) return built;
  if (existsSync(build)) throw new Error(`--against: run \`npm run build\` in ${build} first`);
  return buildRelease({ commit: build }, scratch);
}

async function writeTable(text: string): Promise<void> {
  const page = await readFile(BENCHMARKS_PAGE, "utf8");
  await writeFile(BENCHMARKS_PAGE, withBlocks(page, new Map([["table", text]]), "releases"));
}
