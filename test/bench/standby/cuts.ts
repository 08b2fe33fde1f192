import { randomInt } from "node:crypto";
import { MS_PER_S } from "../../../src/base/units.ts";
import { ROUND_MS } from "../../../src/model/volumes/standbys.ts";
import type { Lab } from "../../lab/lab.ts";
import { missingIn, untilStandby } from "../../support/standbys.ts";
import { loadNow } from "../cluster/machine.ts";
import { createDatabase, inDatabase, LONG, summary, writerOn } from "./databases.ts";

/** Measures what a power cut costs a database with a standby, as a client on another host sees it. */

const LOADS = ["light", "pgbench"] as const;
type Load = (typeof LOADS)[number];

const START_PGBENCH = "pgbench -iq --scale=10 && (pgbench -n -c8 -T3600 >/dev/null 2>&1 &)";
const COUNT_CLIENTS = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'";

interface Cut {
  readonly outageS: number;
  readonly lostS: number;
}

export async function benchCuts(lab: Lab, count: number): Promise<void> {
  for (const load of LOADS) {
    const [outages, losses]: [number[], number[]] = [[], []];
    for (let cut = 1; cut <= count; cut += 1) {
      const { outageS, lostS } = await cutPower(lab, `${load}${cut}`, load);
      console.log(`${load}, cut ${cut}: ${outageS.toFixed(1)} s down, ${lostS.toFixed(1)} s lost`);
      outages.push(outageS);
      losses.push(lostS);
    }
    console.log(`${load}, seconds until a write succeeds: ${summary(outages, 1)}`);
    console.log(`${load}, seconds of writes lost: ${summary(losses, 1)}; ${loadNow()}`);
  }
}

/** Each cut has a new database, because one fails over by itself only once in an hour. */
async function cutPower(lab: Lab, name: string, load: Load): Promise<Cut> {
  const m1 = lab.host("m1");
  const query = (sql: string): Promise<string> => inDatabase(lab, name, "psql", "-Atc", sql);
  await createDatabase(lab, name, "standby", "--publish", "0.0.0.0:5432:5432");
  if (load === "pgbench") await inDatabase(lab, name, "sh", "-c", START_PGBENCH);
  const writer = await writerOn(m1);
  await writer.next();
  const { home } = await untilStandby(lab, m1, name);
  if (load === "pgbench" && Number(await query(COUNT_CLIENTS)) === 0)
    throw new Error("pgbench does not run");
  // The range spans several rounds, so the cut is as likely to meet an old copy as a fresh one.
  await writer.next(Date.now() + randomInt(ROUND_MS, 3 * ROUND_MS));
  const cutMs = Date.now();
  await home.poweroff();
  const { atMs } = await writer.next(Date.now() + MS_PER_S);
  await writer.stop();
  const [first] = missingIn(await query("SELECT n FROM r"), await writer.acknowledged());
  await Promise.all([home.poweron(), m1.swarmd(["service", "rm", name], LONG)]);
  return {
    outageS: (atMs - cutMs) / MS_PER_S,
    lostS: Math.max(0, cutMs - (first?.atMs ?? cutMs)) / MS_PER_S,
  };
}
