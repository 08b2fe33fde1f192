import { appendFile, mkdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_MINUTE } from "../../src/base/units.ts";
import { pause } from "../chaos/pause.ts";
import { Lab } from "../lab/lab.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { withPackagedNode } from "./packaged-node.ts";
import { buildProbed, readHost, writeHeapSnapshot } from "./soak/probe.ts";
import { METRICS_ADDR, Project } from "./soak/project.ts";
import { PHASES, type Phase, report, type Sample } from "./soak/report.ts";

const LAB_DIR = join(tmpdir(), "swarmd-soak");
const HELP = `usage: npm run bench -- soak [flags]

Three managers and a worker on this machine, as root. They run a compose project with a site, a kept
volume, a standby, backups, a receiver, and users who follow logs and open shells. The first third of
the time is a warm-up. The second has a job every 5 s, and the last one has a release each minute.
It prints what has grown on each host, and what that makes in a year.

  --minutes N  length of the run (120)
  --heaps      write a heap snapshot of each daemon after each third, to find what has grown.
               That adds to their resident memory
  --this-node  use the running Node.js instead of the one in swarmd's packages
  --lab DIR    directory of the lab it makes and removes (${LAB_DIR}). DIR.records keeps the
               samples and the snapshots
`;
const SAMPLE_MS = 20_000;
/** Each half of each third needs some samples. */
const MIN_MINUTES = 6;

/** Runs the benchmark; returns the exit code. */
export async function benchSoak(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      minutes: { type: "string", default: "120" },
      heaps: { type: "boolean", default: false },
      "this-node": { type: "boolean", default: false },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const minutes = Number(values.minutes);
  if (!Number.isInteger(minutes) || minutes < MIN_MINUTES) {
    throw new Error(`--minutes takes an integer from ${MIN_MINUTES} on, not "${values.minutes}"`);
  }
  if (!values["this-node"]) return withPackagedNode("soak", argv);
  const lab = Lab.open(values.lab);
  const [build, records] = [`${lab.dir}.build`, `${lab.dir}.records`];
  await lab.down();
  await rm(records, { recursive: true, force: true });
  await mkdir(records);
  try {
    const daemonArgs = ["--http-addr", METRICS_ADDR];
    await lab.up({ managers: 3, workers: 2, daemonArgs, swarmdBin: await buildProbed(build) });
    console.log(Object.values(await readMachine("of the lab")).join("; "));
    const project = await Project.deploy(lab);
    const samples: Sample[] = [];
    for (const phase of PHASES) {
      console.log(`${phase}: begins; ${loadNow()}`);
      samples.push(...(await sample(project, phase, minutes / PHASES.length, records)));
      for (const host of values.heaps ? project.hosts : [])
        await writeHeapSnapshot(host, join(records, `${host.name}-${phase}.heapsnapshot`));
    }
    console.log(`\n${report(samples)}\n${project.summary()}; ${loadNow()}`);
  } finally {
    await lab.down();
    await rm(build, { recursive: true, force: true });
  }
  return 0;
}

async function sample(
  project: Project,
  phase: Phase,
  minutes: number,
  records: string,
): Promise<readonly Sample[]> {
  const end = AbortSignal.timeout(Math.round(minutes * MS_PER_MINUTE));
  const samples: Sample[] = [];
  const watch = async (): Promise<void> => {
    for (await pause(SAMPLE_MS, end); !end.aborted; await pause(SAMPLE_MS, end)) {
      const hosts: Record<string, Sample["hosts"][string]> = {};
      for (const host of project.hosts) hosts[host.name] = await readHost(host);
      const one = { phase, counts: await project.counts(), hosts };
      samples.push(one);
      await appendFile(join(records, "samples.jsonl"), `${JSON.stringify(one)}\n`);
    }
  };
  await Promise.all([project.live(phase, end), watch()]);
  return samples;
}
