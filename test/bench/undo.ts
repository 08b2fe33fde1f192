import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab } from "../lab/lab.ts";
import { buildSwarmd } from "../support/build.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { summary } from "./cluster/report.ts";
import { measureUndo } from "./undo/measure.ts";

const LAB_DIR = join(tmpdir(), "swarmd-undo-bench");
const HELP = `usage: npm run bench -- undo [--peer] [--mb N] [--rounds N] [--lab DIR]

Three managers and a laptop on this machine, as root.

A project has PostgreSQL with a standby, and uploads on another host. It measures how long a release
waits for its backup, and rollback --data after a migration has dropped a table: its whole time, and how long
the site is down. The bucket is a directory.
At the end it removes the standby, and measures the wait for the backup again.

  --peer      in turn with docker compose, and restic, on the laptop. $DOCKER_COMPOSE names its
              program (docker-compose)
  --mb N      size of the database (1000)
  --rounds N  measurements of each kind (5)
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;

/** Runs the benchmark; returns the exit code. */
export async function benchUndo(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      mb: { type: "string", default: "1000" },
      peer: { type: "boolean", default: false },
      rounds: { type: "string", default: "5" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const [lab, rounds] = [Lab.open(values.lab), Number(values.rounds)];
  const peer = values.peer ? (process.env["DOCKER_COMPOSE"] ?? "docker-compose") : null;
  await lab.down();
  try {
    await lab.up({ managers: 3, workers: 1, swarmdBin: await buildSwarmd() });
    console.log(`${Object.values(await readMachine("of the lab")).join("; ")}; ${loadNow()}`);
    await lab.host("w1").exec(["swarmd", "leave"]);
    const figures = await measureUndo(lab, { mb: Number(values.mb), rounds, peer });
    for (const [name, seconds] of figures) console.log(`${name}: ${summary(seconds)}`);
    console.log(loadNow());
  } finally {
    await lab.down();
  }
  return 0;
}
