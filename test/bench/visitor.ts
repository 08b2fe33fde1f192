import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { publishProgram } from "../lab/programs.ts";
import { buildSwarmd } from "../support/build.ts";
import { followersOf, leaderOf } from "../support/e2e.ts";
import { deployDns, Outside, startResolvers } from "../support/edge/name-servers.ts";
import { eventually } from "../support/eventually.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { readCount } from "./flags.ts";
import { attachDesk, startVisitors } from "./visitor/desk.ts";
import { DOORS, recordsOfDoors, startBalancers } from "./visitor/doors.ts";
import { pictureOf } from "./visitor/picture.ts";
import { deployShop, importCertificates } from "./visitor/shop.ts";
import { COLUMNS, type Cut, cutTable, keyOf, middleCut, summaryTable } from "./visitor/table.ts";
import { PATIENCE_MS, type Visit } from "./visitor/visitors.ts";

const LAB_DIR = join(tmpdir(), "swarmd-visitor-bench");
const WATCH_S = 180;
const HELP = `usage: npm run bench -- visitor [--cuts N] [--picture FILE] [--lab DIR]

Three managers on this machine, as root, run a shop whose PostgreSQL has a standby. Chromium, Firefox and
curl write to it through each front door, and give up after ${PATIENCE_MS / MS_PER_S} s.
The host with the leader and the database loses power for ${WATCH_S} s.

  --cuts N        power cuts, each in a new lab (1)
  --picture FILE  draws the visits of the median cut as SVG
  --lab DIR       directory of the lab it makes and removes (${LAB_DIR})
`;
const CURL_TIMEOUT = 28;
const LONG = { timeoutMs: 600_000, everyMs: 1_000 };
/** Before a cut, every visit has succeeded for this long. */
const HEALTHY_MS = 15_000;
const SPARE_LABS = 2;
const PICTURED = {
  records: "An A record for each host",
  unbound: "examples/dns",
  quick: "A load balancer",
};

/** Runs the benchmark; returns the exit code. */
export async function benchVisitor(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      cuts: { type: "string", default: "1" },
      picture: { type: "string" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const count = readCount("cuts", values.cuts);
  console.log(Object.values(await readMachine("of the lab")).join("; "));
  const [lab, swarmdBin] = [Lab.open(values.lab), await buildSwarmd()];
  const cuts: Cut[] = [];
  // Each cut has a new lab, because a database fails over by itself only once in an hour.
  for (let labs = 0; cuts.length < count; labs += 1) {
    if (labs - cuts.length > SPARE_LABS)
      throw new Error("the leader keeps changing before the cut");
    const cut = await inLab(lab, swarmdBin, outside => measure(lab, outside));
    if (cut === null) {
      console.log("\nThe leader has changed before the cut, so this lab does not count");
      continue;
    }
    cuts.push(cut);
    console.log(
      `\nCut ${cuts.length}: time until all writes succeed; ${loadNow()}\n\n${cutTable(cut)}`,
    );
    // A later cut that fails must not take the results of the earlier ones with it.
    if (cuts.length > 1)
      console.log(`\nMedian / worst of ${cuts.length} cuts\n\n${summaryTable(cuts)}`);
    if (values.picture !== undefined) await draw(values.picture, middleCut(cuts) ?? cut);
  }
  return 0;
}

function draw(file: string, { visits, cutMs }: Cut): Promise<void> {
  const rowOf = (door: string) => visits.filter(one => keyOf(one) === `${door} chromium new`);
  const rows = Object.entries(PICTURED).map(([door, title]) => [title, rowOf(door)] as const);
  return writeFile(file, pictureOf(new Map(rows), cutMs));
}

async function inLab<T>(
  lab: Lab,
  swarmdBin: string,
  use: (outside: Outside) => Promise<T>,
): Promise<T> {
  await lab.down();
  try {
    await lab.up({ managers: 3, workers: 0, swarmdBin });
    const outside = await Outside.open(lab);
    try {
      for (const name of ["postgres", "nodejs-pg"] as const)
        await publishProgram(name, lab.host("m1"), name);
      await attachDesk(lab);
      await startBalancers(outside, lab.hosts());
      return await use(outside);
    } finally {
      outside.stop();
    }
  } finally {
    await lab.down();
  }
}

/** Null if the database's host is not the leader when all is ready. */
async function measure(lab: Lab, outside: Outside): Promise<Cut | null> {
  const hosts = lab.hosts();
  await lab.host("m1").swarmd(["edge", "on", "--no-certificates"], LONG);
  const root = await importCertificates(lab.host("m1"), outside);
  const records = await deployDns(lab, hosts.map(({ addr }) => addr).join(" "));
  await startResolvers(outside, `${records}\n${recordsOfDoors(hosts)}`);
  const leader = await leaderOf(lab);
  const [, standby = leader] = await followersOf(lab);
  await deployShop(lab, "shop", { home: leader, standby });
  const { visits, stop } = await startVisitors(lab, outside, Object.keys(DOORS), root);
  await untilHealthy(visits, Object.keys(DOORS).length * COLUMNS.length);
  if ((await leaderOf(lab)).name !== leader.name) return null;
  return measureCut(lab, leader, visits).finally(stop);
}

async function untilHealthy(visits: readonly Visit[], kinds: number): Promise<void> {
  const notBeforeMs = Date.now() + HEALTHY_MS;
  const check = (): boolean => {
    if (Date.now() < notBeforeMs) return false;
    const recent = visits.filter(({ endMs }) => endMs > Date.now() - HEALTHY_MS);
    const failing = new Set(recent.filter(({ isGood }) => !isGood).map(keyOf));
    if (failing.size > 0) throw new Error(`these fail: ${[...failing].join(", ")}`);
    const seen = new Set(recent.map(keyOf));
    if (seen.size < kinds) throw new Error(`only these have come: ${[...seen].join(", ")}`);
    return true;
  };
  await eventually(check, { what: "all visitors can write", ...LONG, timeoutMs: 300_000 });
}

async function measureCut(lab: Lab, victim: LabHost, visits: readonly Visit[]): Promise<Cut> {
  const cutMs = Date.now();
  const untilMs = cutMs + WATCH_S * MS_PER_S;
  await victim.poweroff();
  const { code } = await lab.asClient(["curl", "-m", "10", `http://${victim.addr}/`]);
  if (code !== CURL_TIMEOUT)
    throw new Error(`${victim.name} is not silent: curl exits with ${code}`);
  await eventually(() => Date.now() > untilMs + 2 * PATIENCE_MS, {
    what: "the time is over",
    ...LONG,
  });
  return { cutMs, untilMs, visits: [...visits] };
}
