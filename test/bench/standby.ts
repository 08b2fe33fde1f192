import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { ROUND_MS } from "../../src/model/volumes/standbys.ts";
import { writeClockWrapper } from "../chaos/project/clock.ts";
import { Lab } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { buildSwarmd } from "../support/build.ts";
import { untilStandby } from "../support/standbys.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { benchCuts } from "./standby/cuts.ts";
import { createDatabase, inDatabase, summary } from "./standby/databases.ts";

const LAB_DIR = join(tmpdir(), "swarmd-standby-bench");
const HELP = `usage: npm run bench -- standby [--only commits,cuts] [--cuts N] [--lab DIR]

Three managers on this machine, as root, and PostgreSQL with swarmd.data=standby.

  commits       pgbench in turn with the same database with swarmd.data=keep
  cuts          the host loses power at a random moment, with a light writer and under pgbench

  --only LIST   these parts (commits,cuts)
  --cuts N      power cuts for each of the two loads (10)
  --lab DIR     directory of the lab it makes and removes (${LAB_DIR})
`;
const TURNS = 5;
/** Each turn meets at least one round. */
const TURN_S = ROUND_MS / MS_PER_S;

/** Runs the benchmark; returns the exit code. */
export async function benchStandby(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: "commits,cuts" },
      cuts: { type: "string", default: "10" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  const parts: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
    commits,
    cuts: lab => benchCuts(lab, Number(values.cuts)),
  };
  const chosen = values.only.split(",").map(name => parts[name]);
  if (values.help || chosen.includes(undefined)) {
    console.log(HELP);
    return values.help ? 0 : 2;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  try {
    const swarmdBin = `${values.lab}.mjs`;
    await writeClockWrapper(swarmdBin, await buildSwarmd());
    await lab.up({ managers: 3, workers: 0, swarmdBin });
    await importProgram("postgres", lab.hosts(), ["postgres"]);
    console.log(Object.values(await readMachine("of the lab")).join("; "));
    for (const part of chosen) await part?.(lab);
  } finally {
    await lab.down();
  }
  return 0;
}

async function commits(lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  for (const data of ["keep", "standby"]) {
    await createDatabase(lab, data, data);
    await inDatabase(lab, data, "pgbench", "--initialize", "--quiet", "--scale=10");
  }
  await untilStandby(lab, m1, "standby");
  const rateOf = async (name: string, clients: number): Promise<number> => {
    const output = await inDatabase(lab, name, "pgbench", "-n", `-c${clients}`, `-T${TURN_S}`);
    return Number(/tps = ([\d.]+)/.exec(output)?.[1]);
  };
  for (const clients of [1, 8]) {
    const [kept, pooled]: [number[], number[]] = [[], []];
    for (let turn = 0; turn < TURNS; turn += 1) {
      // The last round of the standby must not slow the other database.
      await untilStandby(lab, m1, "standby", () => true);
      kept.push(await rateOf("keep", clients));
      pooled.push(await rateOf("standby", clients));
    }
    const ratios = pooled.map((rate, i) => rate / (kept[i] ?? 0));
    console.log(
      `commits a second, ${clients} clients: standby ${summary(pooled, 0)}, keep ${summary(kept, 0)}, ratio ${summary(ratios, 2)}; ${loadNow()}`,
    );
  }
  await m1.swarmd(["service", "rm", "keep", "standby"]);
}
