import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { MS_PER_MINUTE, MS_PER_S } from "../../src/base/units.ts";
import { poolPathsOf } from "../../src/engine/pool-links.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { leaderOf } from "../support/e2e.ts";
import { untilStandby } from "../support/standbys.ts";
import { loadNow } from "./cluster/machine.ts";
import { cpuPercent, readUse } from "./cluster/rest.ts";

/** The first rounds, and the clean-up after them. */
const SETTLE_MS = MS_PER_MINUTE;
const WATCH_MS = 2 * MS_PER_MINUTE;
const SECTOR_BYTES = 512;
/** In the file `stat` of a block device. */
const WRITTEN_FIELD = 6;

/** Prints what each host spends on a volume that nobody writes to, without a standby and with one. */
export async function benchRest(lab: Lab): Promise<void> {
  const leader = await leaderOf(lab);
  for (const data of ["keep", "standby"]) {
    const name = `resting-${data}`;
    await leader.swarmd([
      ...["service", "create", "--name", name, "--no-resolve-image"],
      ...["--label", `swarmd.data=${data}`, "--constraint", `node.hostname!=${leader.name}`],
      ...["--mount", `source=${name},target=/d`, "swarmd/app:1"],
    ]);
    const pair = data === "standby" ? await untilStandby(lab, leader, name) : null;
    await sleep(SETTLE_MS);
    const lines = lab.hosts().map(async host => {
      const role = host.name === pair?.home.name ? "the home" : "the standby";
      const hasPool = pair !== null && host.name !== leader.name;
      const who = host.name === leader.name ? "the leader" : hasPool ? role : "a manager";
      return `at rest with ${data}, ${who}: ${await watch(host, hasPool)}`;
    });
    console.log(`${(await Promise.all(lines)).join("\n")}\n${loadNow()}`);
    await leader.swarmd(["service", "rm", name]);
  }
}

async function watch(host: LabHost, hasPool: boolean): Promise<string> {
  const read = async () => ({
    ...(await readUse(host, await host.pid())),
    written: hasPool ? await writtenToPool(host) : 0,
  });
  const from = await read();
  await sleep(WATCH_MS);
  const to = await read();
  const perSecond = (field: keyof typeof from): number =>
    (to[field] - from[field]) / (WATCH_MS / MS_PER_S);
  const [daemon, engine] = (["daemonTicks", "engineTicks"] as const).map(field =>
    cpuPercent(to[field] - from[field], WATCH_MS).toFixed(2),
  );
  return [
    `CPU ${daemon} %, of its Engine ${engine} %`,
    `${perSecond("wakeUps").toFixed(0)} wake-ups/s`,
    `${perSecond("lastPid").toFixed(1)} programs/s`,
    ...(hasPool ? [`${(perSecond("written") / 1_000).toFixed(1)} kB/s into the pool`] : []),
  ].join(", ");
}

async function writtenToPool(host: LabHost): Promise<number> {
  const { mount } = poolPathsOf(host.paths.docker);
  const device = (await host.exec(["findmnt", "-no", "SOURCE", mount])).trim();
  const stat = readFileSync(`${device.replace("/dev", "/sys/block")}/stat`, "utf8");
  return Number(stat.trim().split(/\s+/)[WRITTEN_FIELD]) * SECTOR_BYTES;
}
