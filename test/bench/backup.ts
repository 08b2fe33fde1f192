import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { ApiTask } from "../../cli/types.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import type { BucketView } from "../../src/model/answers/bucket-views.ts";
import type { MoveView } from "../../src/model/answers/slot-views.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "../lab/plan.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { S3Server } from "../support/s3-server.ts";
import { call } from "./cluster/api.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { quantile } from "./cluster/samples.ts";

const LAB_DIR = join(tmpdir(), "swarmd-backup-bench");
const HELP = `usage: npm run bench -- backup [--mb N] [--rounds N] [--lab DIR]

Three managers and an S3 server on this machine, as root. A volume whose files have all changed is backed
up and restored, in turn with swarmd and with the same commands by hand: sync, rsync, docker pause, rsync,
docker unpause, restic backup; and restic restore, sync, docker stop, docker start.

  --mb N          size of the volume (100)
  --rounds N      backups and restores each way (3)
  --lab DIR       directory of the lab it makes and removes (${LAB_DIR})
`;
const FILE_MB = 20;
const WAIT = { timeoutMs: 900_000, everyMs: 100 };
/** The files keep changing during the first copy. Otherwise swarmd's journal leaves nothing for its pause. */
const TOUCH_FILES = "trap exit TERM; while :; do touch -c /data/*; sleep 0.1 & wait; done";
const WRITER = ["swarmd/app:1", "sh", "-c", TOUCH_FILES];
const RSYNC = "rsync -aHAX --numeric-ids --delete --inplace --no-whole-file --modify-window=-1";

interface Trial {
  readonly backupMs: number;
  readonly pauseMs: number;
  readonly restoreMs: number;
}

/** Runs the benchmark; returns the exit code. */
export async function benchBackup(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      mb: { type: "string", default: "100" },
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
  let s3: S3Server | null = null;
  try {
    await lab.up({
      managers: 3,
      workers: 0,
      swarmdBin: await buildSwarmd(),
    });
    console.log(`${Object.values(await readMachine("of the lab")).join("; ")}; ${loadNow()}`);
    const place = { addr: clientAddr(DEFAULT_NETWORK), dir: join(lab.dir, "s3") };
    s3 = await S3Server.start({ ...place, command: words => lab.clientCommand(words) });
    await compare(lab, s3, {
      mb: Number(values.mb),
      rounds: Number(values.rounds),
    });
  } finally {
    s3?.stop();
    await lab.down();
  }
  return 0;
}

async function compare(
  lab: Lab,
  s3: S3Server,
  { mb, rounds }: { readonly mb: number; readonly rounds: number },
): Promise<void> {
  const [manager, host] = [lab.host("m1"), lab.host("m2")];
  await manager.swarmd([
    ...["service", "create", "--name", "app", "--no-resolve-image", "--entrypoint", ""],
    ...[
      "--label",
      "swarmd.data=keep",
      "--label",
      "swarmd.backup.pause=5m",
      "--restart-delay",
      "0s",
    ],
    ...["--label", "swarmd.backup=@yearly", "--constraint", "node.hostname==m2"],
    ...["--mount", "source=data,target=/data", ...WRITER],
  ]);
  await host.docker([
    "run",
    "-d",
    "--name",
    "hand",
    "-v",
    "hand:/data",
    "--entrypoint",
    "",
    ...WRITER,
  ]);
  const files = [
    "--credentials-file",
    s3.credentialsFile,
    "--recovery-file",
    join(lab.dir, "recovery"),
  ];
  await manager.swarmd(["bucket", "set", s3.address, ...files]);
  await untilIdle(manager);
  const shell = (script: string): Promise<string> =>
    host.exec(
      [
        "sh",
        "-ec",
        `set -a; . ${s3.credentialsFile}; RESTIC_REPOSITORY=${s3.address}/hand
      RESTIC_PASSWORD=hand; XDG_CACHE_HOME=${lab.dir}/cache; cd "$0/volumes"; ${script}`,
        root,
      ],
      WAIT,
    );
  const root = (await host.docker(["info", "-f", "{{.DockerRootDir}}"])).trim();
  const fill = (volume: string): Promise<string> =>
    shell(`for i in $(seq ${Math.ceil(mb / FILE_MB)}); do head -c ${FILE_MB}000000 /dev/urandom >${volume}/_data/$i; done
      sync -f .`);
  await shell("restic -q init");
  const [own, byHand]: [Trial[], Trial[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    // Otherwise the backup that follows a restore would run during the next trial.
    if (round > 0) await manager.swarmd(["volume", "backup", "data"], WAIT);
    await fill("hand");
    byHand.push(await trialByHand(shell));
    await fill("data");
    own.push(await trial(manager));
  }
  report("swarmd", own);
  report("by hand", byHand);
  console.log(loadNow());
}

function report(way: string, trials: readonly Trial[]): void {
  const shown = (key: keyof Trial): string => {
    const values = trials.map(one => one[key] / MS_PER_S);
    return `${quantile(values, 0.5).toFixed(2)} s (${values.map(one => one.toFixed(2)).join(", ")})`;
  };
  console.log(
    `${way}: backup ${shown("backupMs")}, pause ${shown("pauseMs")}, restore ${shown("restoreMs")}`,
  );
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** Waits until no backup runs or is due, and returns the pause of the last one. */
async function untilIdle(manager: LabHost): Promise<number> {
  const backups = await eventually(
    async () => {
      const all = (await call<BucketView>(manager.socketPath, "GET", "/swarmd/v1/bucket")).backups;
      return all.every(({ isBusy, dueMs }) => !isBusy && (dueMs ?? 0) > Date.now()) ? all : null;
    },
    { what: "the end of the backup", ...WAIT },
  );
  const problem = backups.find(one => one.problem !== "")?.problem;
  if (problem !== undefined) throw new Error(problem);
  return backups.at(-1)?.last?.pauseMs ?? 0;
}

async function trial(manager: LabHost): Promise<Trial> {
  const ask = <T>(method: string, path: string): Promise<T> =>
    call<T>(manager.socketPath, method, `/swarmd/v1/${path}`);
  const startMs = performance.now();
  await ask("POST", "bucket/backup?volume=data");
  const pauseMs = await untilIdle(manager);
  const backupMs = performance.now() - startMs;
  const restoreMs = await timed(async () => {
    await ask("POST", "bucket/volumes/data/restore");
    const phase = async (): Promise<string> =>
      (await ask<MoveView[]>("GET", "moves")).at(-1)?.phase ?? "";
    await eventually(async () => (await phase()) === "done", {
      what: "the end of the restore",
      ...WAIT,
    });
    const filters = encodeURIComponent('{"desired-state":["running"]}');
    const tasks = () => call<ApiTask[]>(manager.socketPath, "GET", `/tasks?filters=${filters}`);
    await eventually(async () => (await tasks())[0]?.Status.State === "running", {
      what: "the task",
      ...WAIT,
    });
  });
  return { backupMs, pauseMs, restoreMs };
}

async function trialByHand(shell: (script: string) => Promise<string>): Promise<Trial> {
  const copy = `${RSYNC} hand/_data/ hand/still/`;
  const live = await timed(() => shell(`sync -f .; ${copy}; touch -d @1 hand/still/*`));
  const pauseMs = await timed(() => shell(`docker pause hand; ${copy}; docker unpause hand`));
  const upload = await timed(() => shell("cd hand; restic -q backup still"));
  const restoreMs = await timed(() =>
    shell(`cd hand; restic -q restore --no-lock latest --target new; sync -f .; docker stop hand
      mv _data old; mv new/still _data; docker start hand`),
  );
  await shell("rm -r hand/old hand/new");
  return { backupMs: live + pauseMs + upload, pauseMs, restoreMs };
}
