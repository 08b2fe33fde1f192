import { readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { errorMessage } from "../../src/base/errors.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { BENCHMARKS_PAGE, machineText, withBlocks } from "./compare/pages.ts";
import { readCount, readNames } from "./flags.ts";
import { measure } from "./sizes/measure.ts";
import { Scene } from "./sizes/scene.ts";
import type { Subject } from "./sizes/subject.ts";
import { CLUSTER_SUBJECTS } from "./sizes/subjects/cluster.ts";
import { FILE_SUBJECTS } from "./sizes/subjects/files.ts";
import { STREAM_SUBJECTS } from "./sizes/subjects/streams.ts";
import { VOLUME_SUBJECTS } from "./sizes/subjects/volumes.ts";
import { progressLine, type Result, sizesTable } from "./sizes/table.ts";
import { Viewer } from "./sizes/viewer.ts";

const LAB_DIR = join(tmpdir(), "swarmd-sizes-bench");
const SUBJECTS = [...STREAM_SUBJECTS, ...FILE_SUBJECTS, ...CLUSTER_SUBJECTS, ...VOLUME_SUBJECTS];
const SIZES = ["usual", "large"];
const BLOCK = /<!--sizes:table-->.*<!--\/sizes-->/s;
const namesOf = (subjects: readonly Subject[]): string[] => subjects.map(({ name }) => name);
const DEFAULT = namesOf(SUBJECTS.filter(({ isExtra }) => !isExtra)).join();
const HELP = `usage: npm run bench -- sizes [--only LIST] [--size LIST] [--rounds N] [--write] [--lab DIR]

Two managers on this machine, as root. It times each feature at a usual size and at ten times that, in turn
with the plain tool for the same job, and checks each result. Exits with 1 if a row fails.

  --only LIST  ${DEFAULT}
               Only if named: ${namesOf(SUBJECTS.filter(({ isExtra }) => isExtra))}
  --size LIST  ${SIZES}
  --rounds N   runs of each row (1)
  --write      renew the rows of these subjects in ${BENCHMARKS_PAGE}
  --lab DIR    directory of the lab it makes and removes (${LAB_DIR})
`;

/** Runs the benchmark; returns the exit code. */
export async function benchSizes(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: DEFAULT },
      size: { type: "string", default: SIZES.join() },
      rounds: { type: "string", default: "1" },
      write: { type: "boolean", default: false },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const names = readNames("only", values.only, namesOf(SUBJECTS));
  const sizes = readNames("size", values.size, SIZES).map(name => SIZES.indexOf(name));
  const rounds = readCount("rounds", values.rounds);
  const lab = Lab.open(values.lab);
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => lab.down());
  await lab.down();
  // A single manager would hold no election, however long it stalls.
  await lab.up({ managers: 2, workers: 0, swarmdBin: await buildSwarmd() });
  const viewer = cleanUp.use(new Viewer(lab.host("m1")));
  const engine = await lab.host("m1").docker(["version", "--format={{.Server.Version}}"]);
  const machine = await readMachine(engine.trim());
  const results: Result[] = [];
  for (const subject of SUBJECTS.filter(({ name }) => names.includes(name))) {
    for (const size of subject.sizes.filter((_, i) => sizes.includes(i)))
      for (let round = 1; round <= rounds; round += 1)
        results.push(...(await play(subject, new Scene(lab, subject, size, round), viewer)));
    // After each subject, so that an interrupted run keeps what it has.
    if (values.write) await writeTable(results, machine.commit, machineText(machine));
  }
  console.log(`\n${machineText(machine)}\n\n${sizesTable(results, machine.commit)}`);
  return results.every(({ sample }) => sample !== null) ? 0 : 1;
}

/** Measures the rows of a subject. A failure costs only the rows that it concerns. */
async function play(subject: Subject, scene: Scene, viewer: Viewer): Promise<Result[]> {
  const { size } = scene;
  const atS = (performance.now() / MS_PER_S).toFixed(0);
  console.log(`\n${subject.name}, ${size} ${subject.unit} (after ${atS} s, ${loadNow()})`);
  const orNull = <T>(what: string, work: Promise<T>): Promise<T | null> =>
    work.catch((error: unknown) => {
      console.log(`  ${what}: FAILED: ${errorMessage(error)}`);
      return null;
    });
  const isOpen = (await orNull("the preparation", scene.open())) !== null;
  const results: Result[] = [];
  for (const row of subject.rows) {
    const sample = isOpen ? await orNull(row.work, measure(scene, row, viewer)) : null;
    const result = { subject, row, size, sample };
    if (sample !== null) console.log(`  ${row.work}: ${progressLine(result, sample)}`);
    results.push(result);
  }
  await orNull("the clean-up", scene.close());
  return results;
}

async function writeTable(
  results: readonly Result[],
  commit: string,
  caption: string,
): Promise<void> {
  const page = await readFile(BENCHMARKS_PAGE, "utf8");
  const text = `${caption}\n\n${sizesTable(results, commit, BLOCK.exec(page)?.[0])}`;
  await writeFile(BENCHMARKS_PAGE, withBlocks(page, new Map([["table", text]]), "sizes"));
}
