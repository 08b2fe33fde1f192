import { join } from "node:path";
import { GIB, MS_PER_S } from "../../src/base/units.ts";
import { poolPathsOf } from "../../src/engine/pool-links.ts";
import type { BucketView } from "../../src/model/answers/bucket-views.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "../lab/plan.ts";
import { api } from "../support/e2e.ts";
import { eventually } from "../support/eventually.ts";
import { S3Server } from "../support/s3-server.ts";
import { type StandbyPair, untilStandby } from "../support/standbys.ts";
import { loadNow } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";

/** The parts `space` and `backups` of `npm run bench -- standby`. */

const LONG = { timeoutMs: 3_600_000, everyMs: 500 };
const FILES = 100_000;
const TURNS = 3;
/** The pool counts as shrunk when this much of the deleted data's space is back. */
const MOST = 0.8;
/** A backup reads a file again that was written shortly before the last one. */
const RECENT_S = 61;

function createService(
  lab: Lab,
  name: string,
  script: string,
  ...flags: string[]
): Promise<string> {
  return lab
    .host("m1")
    .swarmd(
      [
        ...["service", "create", "--name", name, "--no-resolve-image", "--init", ...flags],
        ...["--label", "swarmd.data=standby", "--mount", `source=${name},target=/data`],
        ...["--entrypoint", "", "swarmd/app:1", "sh", "-c", script],
      ],
      LONG,
    );
}

function inVolume(host: LabHost, name: string, script: string): Promise<string> {
  return host.exec(
    ["sh", "-ec", `cd -P ${host.paths.docker}/volumes/${name}/_data; ${script}`],
    LONG,
  );
}

async function remove(lab: Lab, name: string): Promise<void> {
  const m1 = lab.host("m1");
  await m1.swarmd(["service", "rm", name]);
  const rm = () => m1.swarmd(["volume", "rm", name], LONG).then(() => true);
  await eventually(rm, { what: `${name} is removed`, ...LONG });
}

async function poolsOf({ home, standby }: StandbyPair): Promise<readonly number[]> {
  const sizes = [home, standby].map(host =>
    host.exec(["stat", "-c", "%s", poolPathsOf(host.paths.docker).file]),
  );
  return (await Promise.all(sizes)).map(text => Number(text) / GIB);
}

/** The oldest files go, so the pool must move the others before it can shrink. */
export async function benchSpace(lab: Lab, gb: number): Promise<void> {
  const m1 = lab.host("m1");
  await createService(lab, "space", "while sleep 0.2; do date >>/data/log; sync /data/log; done");
  const pair = await untilStandby(lab, m1, "space");
  const report = async (when: string): Promise<readonly number[]> => {
    const data = Number.parseInt(await inVolume(pair.home, "space", "du -sb ."), 10) / GIB;
    const pools = await poolsOf(pair);
    const [home, standby] = pools.map(gib => gib.toFixed(2));
    console.log(
      `GiB ${when}: data ${data.toFixed(2)}, pool of the home ${home}, of the standby ${standby}`,
    );
    return pools;
  };
  const empty = await report("at first");
  const write = `head -c ${Math.ceil((gb * GIB) / 10)} /dev/urandom >$i; sync $i`;
  await inVolume(pair.home, "space", `for i in $(seq 0 9); do ${write}; done`);
  await untilStandby(lab, m1, "space");
  await report("after growth");
  await inVolume(pair.home, "space", "rm [0-7]");
  const [startMs, deleted] = [Date.now(), 0.8 * gb];
  let [looks, unarmed] = [0, 0];
  const hasShrunk = async (): Promise<boolean> => {
    const volumes = await api<VolumeView[]>(m1, "GET", "/swarmd/v1/volumes");
    looks += 1;
    unarmed += Number(!volumes.find(({ name }) => name === "space")?.standby?.isArmed);
    return (await poolsOf(pair)).every((gib, i) => gib - (empty[i] ?? 0) <= gb - MOST * deleted);
  };
  await eventually(hasShrunk, { what: "the pools shrink", ...LONG });
  await report(`${((Date.now() - startMs) / MS_PER_S).toFixed(0)} s after deletion`);
  console.log(`not armed for ${((100 * unarmed) / looks).toFixed(1)} % of that time; ${loadNow()}`);
  await remove(lab, "space");
}

export async function benchBackups(lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  const place = { addr: clientAddr(DEFAULT_NETWORK), dir: join(lab.dir, "s3") };
  const s3 = await S3Server.start({ ...place, command: words => lab.clientCommand(words) });
  try {
    await createService(lab, "files", "sleep 1d", "--label", "swarmd.backup=@yearly");
    const { home } = await untilStandby(lab, m1, "files");
    const split = "head -c 5000000 /dev/urandom | split -b 5000 -a 3 - $d/";
    const fill = `for d in $(seq ${FILES / 1_000}); do mkdir $d; ${split}; done`;
    await inVolume(home, "files", `${fill}; sleep ${RECENT_S}`);
    await untilStandby(lab, m1, "files");
    const recovery = join(lab.dir, "recovery");
    const files = ["--credentials-file", s3.credentialsFile, "--recovery-file", recovery];
    await m1.swarmd(["bucket", "set", s3.address, ...files]);
    const hasBackup = async (): Promise<boolean> =>
      (await api<BucketView>(m1, "GET", "/swarmd/v1/bucket")).backups.every(({ last }) => last);
    await eventually(hasBackup, { what: "the first backup", ...LONG });
    const env = `set -a; . ${s3.credentialsFile}; RESTIC_REPOSITORY=${s3.address}/hand
      RESTIC_PASSWORD=hand; XDG_CACHE_HOME=${lab.dir}/cache`;
    const snapshot = `${poolPathsOf(home.paths.docker).mount}/by-hand`;
    // Its path stays the same, so restic finds the parent.
    const byHand = `${env}; btrfs subvolume snapshot -r ../.. ${snapshot}; cd ${snapshot}/*/
      restic -q backup _data; cd /; btrfs subvolume delete ${snapshot}`;
    await inVolume(home, "files", `${env}; restic -q init; ${byHand}`);
    const secondsOf = async (work: Promise<unknown>): Promise<number> => {
      const startMs = performance.now();
      await work;
      return (performance.now() - startMs) / MS_PER_S;
    };
    const [own, hand]: [number[], number[]] = [[], []];
    for (let turn = 0; turn < TURNS; turn += 1) {
      own.push(await secondsOf(m1.swarmd(["volume", "backup", "files"], LONG)));
      hand.push(await secondsOf(inVolume(home, "files", byHand)));
    }
    const ratio = (quantile(own, 0.5) / quantile(hand, 0.5)).toFixed(2);
    const listOf = (times: readonly number[]): string => times.map(s => s.toFixed(1)).join(", ");
    console.log(
      `seconds for a backup of ${FILES} unchanged files: swarmd ${listOf(own)}, by hand ${listOf(hand)}, ratio of the medians ${ratio}; ${loadNow()}`,
    );
    await remove(lab, "files");
  } finally {
    s3.stop();
  }
}
