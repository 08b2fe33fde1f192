import { readFile } from "node:fs/promises";
import { MS_PER_HOUR, MS_PER_S } from "../../src/base/units.ts";
import type { StandbyView, VolumeView } from "../../src/model/answers/slot-views.ts";
import { COMPARE_EVERY_MS } from "../../src/standby/core/evidence.ts";
import { setClock } from "../chaos/project/clock.ts";
import type { Lab } from "../lab/lab.ts";
import { api, leaderOf } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { untilStandby } from "../support/standbys.ts";
import { loadNow } from "./cluster/machine.ts";

const LONG = { timeoutMs: 3_600_000 };
const TURNS = 3;
const FILES_PER_GB = 1_000;
/** In /proc/PID/stat: user and system time of the process, and of its children that have ended. */
const CPU_FIELDS = [13, 17] as const;
const TICKS_PER_S = 100;

/** Lets a week pass for the leader, and watches the comparison that follows. */
export async function benchComparison(lab: Lab, gb: number): Promise<void> {
  const m1 = lab.host("m1");
  const fill = `for i in $(seq ${gb * FILES_PER_GB}); do head -c 1000000 /dev/urandom >/d/$i; done`;
  await m1.swarmd([
    ...["service", "create", "--name", "files", "--no-resolve-image", "--init"],
    ...["--label", "swarmd.data=standby", "--mount", "source=files,target=/d", "busybox"],
    ...["sh", "-c", "while :; do date >>/d/log; sync /d/log; sleep 0.1; done"],
  ]);
  await m1.swarmd(["exec", "files.1", "sh", "-c", fill], LONG);
  await untilStandby(lab, m1, "files");
  const { home, standby } = await untilStandby(lab, m1, "files");
  const leader = await leaderOf(lab);
  const read = async (): Promise<Partial<StandbyView>> => {
    const volumes = await api<VolumeView[]>(leader, "GET", "/swarmd/v1/volumes");
    return volumes.find(({ name }) => name === "files")?.standby ?? {};
  };
  const cpuS = async (): Promise<number> => {
    const stat = await readFile(`/proc/${await standby.pid()}/stat`, "utf8");
    const ticks = stat.split(" ").slice(...CPU_FIELDS);
    return ticks.reduce((sum, one) => sum + Number(one), 0) / TICKS_PER_S;
  };
  for (let turn = 1; turn <= TURNS; turn += 1) {
    const offsetMs = turn * (COMPARE_EVERY_MS + MS_PER_HOUR);
    const [{ verifiedAtMs: before, atMs: roundMs }, cpuBeforeS] = [await read(), await cpuS()];
    await setClock(leader, offsetMs);
    // The comparison begins with the next round.
    await eventually(async () => (await read()).atMs !== roundMs, {
      what: "a round",
      everyMs: 100,
    });
    const startMs = Date.now();
    let [looks, unarmed, behindMs] = [0, 0, 0];
    const isVerified = async (): Promise<boolean> => {
      const { verifiedAtMs, isArmed, atMs = 0 } = await read();
      looks += 1;
      unarmed += Number(!isArmed);
      behindMs = Math.max(behindMs, Date.now() + offsetMs - atMs);
      return verifiedAtMs !== before;
    };
    await eventually(isVerified, { what: "the copy is verified", ...LONG, everyMs: 250 });
    const [tookS, behindS] = [Date.now() - startMs, behindMs].map(ms => (ms / MS_PER_S).toFixed(1));
    console.log(
      `comparison of ${gb} GB on ${home.name} and ${standby.name}: ${tookS} s, ${((await cpuS()) - cpuBeforeS).toFixed(1)} s of CPU on the standby; ` +
        `armed in ${looks - unarmed} of ${looks} looks, at most ${behindS} s behind; ${loadNow()}`,
    );
  }
  await setClock(leader, 0);
  await m1.swarmd(["service", "rm", "files"]);
}
