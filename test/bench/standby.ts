import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { GIB, MS_PER_S } from "../../src/base/units.ts";
import { poolPathsOf } from "../../src/engine/pool-links.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { ROUND_MS } from "../../src/model/volumes/standbys.ts";
import { writeClockWrapper } from "../chaos/project/clock.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { buildSwarmd } from "../support/build.ts";
import { api, untilRunning } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { untilStandby } from "../support/standbys.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { benchComparison } from "./standby-compare.ts";
import { benchCuts } from "./standby-cuts.ts";
import { createDatabase, inDatabase, LONG, summary } from "./standby-databases.ts";
import { benchEvents } from "./standby-events.ts";
import { benchBackups, benchSpace } from "./standby-pool.ts";
import { benchRest } from "./standby-rest.ts";

const LAB_DIR = join(tmpdir(), "swarmd-standby-bench");
const HELP = `usage: npm run bench -- standby [--only commits,rounds,events,cuts,compare,space,backups,rest] [--cuts N] [--minutes N] [--gb N]

Three managers on this machine, as root, and PostgreSQL with swarmd.data=standby.

  commits       pgbench in turn with the same database with swarmd.data=keep, and the pause of a move
  rounds        how long rounds take at 100 transactions a second, and the size of the pools
  events        outage and lost writes in ordinary events, beside swarmd.failover=never and keep
  cuts          the host loses power at a random moment, with a light writer and under pgbench
  compare       what the comparison of a copy with its source costs, while a client writes
  space         the size of the pools beside their data, after it has grown and after it was deleted
  backups       a second backup of 100,000 unchanged files, in turn with restic by hand
  rest          what an armed standby costs its hosts while nothing is written, beside swarmd.data=keep

  --only LIST   these parts (rest,commits,compare,space,backups,cuts)
  --cuts N      power cuts for each of the two loads (10)
  --minutes N   length of the part rounds (60)
  --gb N        size of the data of the parts rounds, compare and space (1)
  --lab DIR     directory of the lab it makes and removes (${LAB_DIR})
`;
const TURNS = 5;
/** Each turn meets at least one round. */
const TURN_S = ROUND_MS / MS_PER_S;
const SCALE_PER_GB = 68;

/** Runs the benchmark; returns the exit code. */
export async function benchStandby(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      only: { type: "string", default: "rest,commits,compare,space,backups,cuts" },
      cuts: { type: "string", default: "10" },
      minutes: { type: "string", default: "60" },
      gb: { type: "string", default: "1" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  const parts: Readonly<Record<string, (lab: Lab) => Promise<void>>> = {
    commits,
    rounds: lab => rounds(lab, Number(values.gb), Number(values.minutes)),
    compare: lab => benchComparison(lab, Number(values.gb)),
    space: lab => benchSpace(lab, Number(values.gb)),
    backups: benchBackups,
    events: benchEvents,
    rest: benchRest,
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
  const pauses: number[] = [];
  for (let turn = 0; turn < TURNS; turn += 1) {
    const [before] = await untilRunning(m1, "standby", 1);
    await m1.swarmd(["volume", "move", "--yes", "standby"], LONG);
    const [after] = await untilRunning(m1, "standby", 1);
    const ended = await api<{ Status: { Timestamp: string } }>(m1, "GET", `/tasks/${before?.ID}`);
    pauses.push(
      (Date.parse(after?.Status.Timestamp ?? "") - Date.parse(ended.Status.Timestamp)) / MS_PER_S,
    );
  }
  console.log(`move to the standby, seconds without a container: ${summary(pauses, 2)}`);
  await m1.swarmd(["service", "rm", "keep", "standby"]);
}

async function rounds(lab: Lab, gb: number, minutes: number): Promise<void> {
  const m1 = lab.host("m1");
  await createDatabase(lab, "large", "standby");
  await inDatabase(
    lab,
    "large",
    "pgbench",
    "--initialize",
    "--quiet",
    `--scale=${Math.ceil(gb * SCALE_PER_GB)}`,
  );
  const { home, standby } = await untilStandby(lab, m1, "large");
  const seconds = new Map<number, number>();
  let [isOver, looks, unarmed] = [false, 0, 0];
  const load = inDatabase(
    lab,
    "large",
    "pgbench",
    "-n",
    "-c8",
    "-R100",
    `-T${minutes * 60}`,
  ).finally(() => {
    isOver = true;
  });
  const startMs = Date.now();
  const look = async (): Promise<boolean> => {
    const volumes = await api<VolumeView[]>(m1, "GET", "/swarmd/v1/volumes");
    const { atMs = 0, isArmed } = volumes.find(({ name }) => name === "large")?.standby ?? {};
    if (atMs > startMs && !seconds.has(atMs)) seconds.set(atMs, (Date.now() - atMs) / MS_PER_S);
    looks += 1;
    unarmed += Number(!isArmed);
    return isOver;
  };
  await eventually(look, { what: "the load ends", ...LONG, everyMs: 250 });
  const times = [...seconds.values()];
  const late = times.filter(time => time > TURN_S).length;
  console.log(
    `${times.length} rounds of ${gb} GB at ${/tps = (\d+)/.exec(await load)?.[1]} transactions a second: ${summary(times, 1)} s, ${late} above ${TURN_S} s, not armed for ${((100 * unarmed) / looks).toFixed(1)} % of the time; ${loadNow()}`,
  );
  const data = await inDatabase(lab, "large", "du", "-sb", "/var/lib/postgresql/data");
  const poolOf = async (host: LabHost): Promise<string> =>
    gibOf(await host.exec(["du", "-b", poolPathsOf(host.paths.docker).file]));
  console.log(
    `GiB: files ${gibOf(data)}, pool of the home ${await poolOf(home)}, of the standby ${await poolOf(standby)}`,
  );
  await m1.swarmd(["service", "rm", "large"]);
}

function gibOf(outputOfDu: string): string {
  return (Number.parseInt(outputOfDu, 10) / GIB).toFixed(1);
}
