import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import type { ProcessHost } from "../process/host.ts";
import { ProcessLab } from "../process/lab.ts";
import { api, tasksOf } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { loadNow } from "./cluster/machine.ts";
import { kilobytes } from "./cluster/memory.ts";
import { withPackagedNode } from "./packaged-node.ts";

const HELP = `usage: npm run bench -- level [flags]

One manager runs jobs as fast as it can, with containers that are ordinary processes. After each 1,000
runs, it prints the daemon's resident memory. Run \`npm run build\` first.

  --thousands N  length of the run (30)
  --this-node    use the running Node.js instead of the one in swarmd's packages
`;
const JOBS = Array.from({ length: 10 }, (_, i) => `job${i}`);
const RUNS_OF_EACH = 100;

/** Runs the benchmark; returns the exit code. */
export async function benchLevel(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      thousands: { type: "string", default: "30" },
      "this-node": { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const thousands = Number(values.thousands);
  if (!Number.isInteger(thousands) || thousands < 1) {
    throw new Error(`--thousands takes a positive integer, not "${values.thousands}"`);
  }
  if (!values["this-node"]) return withPackagedNode("level", argv);
  const lab = new ProcessLab(join(tmpdir(), "swarmd-level"));
  await lab.down();
  try {
    const swarmdBin = resolve(import.meta.dirname, "../../dist/swarmd.js");
    await lab.up({ managers: 1, workers: 0, mode: "cluster", swarmdBin });
    const host = lab.host("m1");
    for (const name of JOBS) await api(host, "POST", "/services/create", jobSpec(name));
    for (let round = 1; round <= thousands; round += 1) {
      for (let i = 0; i < RUNS_OF_EACH; i += 1) await Promise.all(JOBS.map(job => run(host, job)));
      console.log(`${round},000 runs: ${await memoryOf(host)}; ${loadNow()}`);
    }
  } finally {
    await lab.down();
  }
  return 0;
}

function jobSpec(Name: string): object {
  return {
    Name,
    Labels: { "swarmd.cron": "0 0 29 2 *" },
    Mode: { ReplicatedJob: {} },
    TaskTemplate: { ContainerSpec: { Image: "busybox", Command: ["echo", "done"] } },
  };
}

async function run(host: ProcessHost, job: string): Promise<void> {
  const known = new Set((await tasksOf(host, job)).map(task => task.ID));
  await eventually(() => api(host, "POST", `/swarmd/v1/cron/${job}/run`).then(() => true), {
    what: `a new run of ${job}`,
  });
  await eventually(
    async () =>
      (await tasksOf(host, job)).some(
        ({ ID, Status }) => !known.has(ID) && Status.State === "complete",
      ),
    { what: `the end of ${job}` },
  );
}

async function memoryOf(host: ProcessHost): Promise<string> {
  const pid = await host.pid();
  if (pid === null) throw new Error("the daemon has exited");
  const read = (field: string): string => kilobytes(pid, "status", field).toFixed(0);
  return `${read("VmRSS")} MB, of which ${read("RssAnon")} MB are anonymous; the peak is ${read("VmHWM")} MB`;
}
