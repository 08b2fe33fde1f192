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
import { attachDesk, startVisitors } from "./visitor/desk.ts";
import { DOORS, recordsOfDoors, startBalancers } from "./visitor/doors.ts";
import { pictureOf } from "./visitor/picture.ts";
import { deployShop, importCertificates } from "./visitor/shop.ts";
import { outageOf, PATIENCE_MS, type Visit } from "./visitor/visitors.ts";

const LAB_DIR = join(tmpdir(), "swarmd-visitor-bench");
const WATCH_S = 180;
const HELP = `usage: npm run bench -- visitor [--picture FILE] [--lab DIR]

Three managers on this machine, as root, run a shop whose PostgreSQL has a standby. Chromium, Firefox and
curl write to it through each front door, and give up after ${PATIENCE_MS / MS_PER_S} s.
The host with the leader and the database loses power for ${WATCH_S} s.

  --picture FILE  draws the visits as SVG
  --lab DIR       directory of the lab it makes and removes (${LAB_DIR})
`;
const CURL_TIMEOUT = 28;
const LONG = { timeoutMs: 600_000, everyMs: 1_000 };
/** Before a cut, every visit has succeeded for this long. */
const HEALTHY_MS = 15_000;
const COLUMNS = ["chromium new", "firefox new", "curl new", "chromium open", "firefox open"];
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
      picture: { type: "string" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  console.log(Object.values(await readMachine("of the lab")).join("; "));
  const lab = Lab.open(values.lab);
  await inLab(lab, outside => measure(lab, outside, values.picture));
  return 0;
}

async function inLab(lab: Lab, use: (outside: Outside) => Promise<void>): Promise<void> {
  await lab.down();
  try {
    await lab.up({ managers: 3, workers: 0, swarmdBin: await buildSwarmd() });
    const outside = await Outside.open(lab);
    try {
      for (const name of ["postgres", "nodejs-pg"] as const)
        await publishProgram(name, lab.host("m1"), name);
      await attachDesk(lab);
      await startBalancers(outside, lab.hosts());
      await use(outside);
    } finally {
      outside.stop();
    }
  } finally {
    await lab.down();
  }
}

async function measure(lab: Lab, outside: Outside, picture: string | undefined): Promise<void> {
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
  if ((await leaderOf(lab)).name !== leader.name)
    throw new Error("the leader has changed: run it again");
  const cutMs = await measureCut(lab, leader, visits);
  if (picture !== undefined) {
    const rowOf = (door: string) => visits.filter(one => keyOf(one) === `${door} chromium new`);
    const rows = Object.entries(PICTURED).map(([door, title]) => [title, rowOf(door)] as const);
    await writeFile(picture, pictureOf(new Map(rows), cutMs));
  }
  stop();
}

function keyOf({ door, client, kind }: Visit): string {
  return `${door} ${client} ${kind}`;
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

/** Prints a table, and returns the time of the cut. */
async function measureCut(lab: Lab, victim: LabHost, visits: readonly Visit[]): Promise<number> {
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
  const watched = Map.groupBy(
    visits.filter(({ startMs, endMs }) => endMs > cutMs && startMs < untilMs),
    keyOf,
  );
  const cellOf = (own: readonly Visit[] = []): string => {
    if (own.length === 0) return "";
    const outage = outageOf(own, cutMs, untilMs);
    if (outage !== null) {
      const later = outage.laterFailures === 0 ? "" : ` (${outage.laterFailures} failed later)`;
      return `${(outage.ms / MS_PER_S).toFixed(0)} s${later}`;
    }
    const late = own.filter(({ startMs }) => startMs > (cutMs + untilMs) / 2);
    return `${((100 * late.filter(({ isGood }) => !isGood).length) / late.length).toFixed(0)}% still fail`;
  };
  console.log(`\nTime until all writes succeed; ${loadNow()}\n`);
  console.log(`| front door | ${COLUMNS.join(" | ")} |\n|${"---|".repeat(COLUMNS.length + 1)}`);
  for (const [door, name] of Object.entries(DOORS)) {
    const cells = COLUMNS.map(column => cellOf(watched.get(`${door} ${column}`)));
    if (cells.some(cell => cell !== "")) console.log(`| ${name} | ${cells.join(" | ")} |`);
  }
  return cutMs;
}
