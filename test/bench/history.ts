import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { MB, MS_PER_DAY, MS_PER_MINUTE } from "../../src/base/units.ts";
import { busyFigures, HistoryHost } from "../support/history-host.ts";
import { loadNow } from "./cluster/machine.ts";

/** One host records in virtual time. All services run on it, and each has a site with visitors in each minute. */

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: { days: { type: "string", default: "365" } },
});
const DAYS = Number(values.days);
if (!(DAYS >= 7)) throw new Error("--days takes a number from 7 on");
setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

function heapMb(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed / MB;
}

/** The CPU time of one minute's record from the real sources. The proxy needs ports of its own. */
function minuteMs(services: number, dir: string): number {
  const namespaces = ["--net", "--mount-proc", "--pid", "--fork", "--kill-child"];
  const node = [process.execPath, join(import.meta.dirname, "history/minute-main.ts")];
  const start = ["sh", "-c", 'ip link set lo up && "$@"', "sh", ...node, dir, `${services}`];
  return Number(execFileSync("unshare", [...namespaces, ...start], { encoding: "utf8" }));
}

async function measure(services: number, days: number, dir: string): Promise<string> {
  const figures = busyFigures(services);
  const beforeMb = heapMb();
  const host = new HistoryHost(dir);
  let mostBytes = 0;
  for (let quarter = 0; quarter < 4 * days; quarter += 1) {
    await host.pass(360, figures);
    mostBytes = Math.max(mostBytes, host.dateFiles());
  }
  const memoryMb = heapMb() - beforeMb;
  const sinceMs = performance.now();
  const [first] = await host.series(7 * MS_PER_DAY, "site");
  const readS = (performance.now() - sinceMs) / 1_000;
  const kept = first?.figures["requests"] ?? [];
  return [
    `disk ${(mostBytes / MB).toFixed(1)} MB`,
    `heap ${memoryMb.toFixed(1)} MB`,
    `${((100 * minuteMs(services, dir)) / MS_PER_MINUTE).toFixed(3)} % of a core`,
    `a week of all sites read in ${readS.toFixed(2)} s`,
    `${((7 * kept.filter(value => value !== null).length) / kept.length).toFixed(1)} days of it kept`,
  ].join(", ");
}

// Ten times the services write as much in a tenth of the time.
for (const [services, days] of [
  [30, DAYS],
  [300, Math.max(7, Math.ceil(DAYS / 10))],
] as const) {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-history-"));
  try {
    console.log(
      `${services} services, ${days} days: ${await measure(services, days, dir)}; ${loadNow()}`,
    );
  } finally {
    rmSync(dir, { recursive: true });
  }
}
