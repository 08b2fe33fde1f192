import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab } from "../lab/lab.ts";
import { loadNow } from "./cluster/machine.ts";
import { measureRestarts } from "./overlay/restarts.ts";
import { measureSites } from "./restarts/site.ts";

const LAB_DIR = join(tmpdir(), "swarmd-restarts-bench");
const HELP = `usage: npm run bench -- restarts [--site] [--rounds N] [--lab DIR]

Two hosts on this machine, as root. It counts the look-ups that fail while a daemon restarts, and the
connections that fail after an Engine stops.

  --site      instead, times a site's return after a reboot and after a restart of the Engine, in turns
              with docker compose ($DOCKER_COMPOSE names its program)
  --rounds N  restarts of each kind (3)
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;

/** Runs the benchmark; returns the exit code. */
export async function benchRestarts(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      site: { type: "boolean", default: false },
      rounds: { type: "string", default: "3" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  const builds = await mkdtemp(`${values.lab}-builds-`);
  try {
    const rounds = Number(values.rounds);
    const figures = await (values.site
      ? measureSites(lab, rounds)
      : measureRestarts(lab, builds, rounds));
    for (const [event, result] of figures) console.log(`${event}: ${result}`);
    console.log(loadNow());
  } finally {
    await lab.down();
    await rm(builds, { recursive: true });
  }
  return 0;
}
