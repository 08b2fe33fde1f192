import { readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MS_PER_S } from "../../src/base/units.ts";
import type { MoveView } from "../../src/model/answers/slot-views.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { must } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { call } from "./cluster/api.ts";
import { healthOf, METRICS_ARGS } from "./cluster/health.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { MemoryWatch } from "./cluster/memory.ts";
import { quantile } from "./cluster/samples.ts";

const LAB_DIR = join(tmpdir(), "swarmd-move-bench");
const HELP = `usage: npm run bench -- move [--mb N] [--rounds N] [--workers] [--lab DIR]

Three managers on this machine, as root. A volume moves between two hosts while a service writes to it,
in turn with swarmd and by hand: rsync over ssh while a container runs, docker stop, rsync, docker run.
Both ways write the copy to disk before they go on.

  --mb N      size of the volume (1000)
  --rounds N  moves each way (3)
  --workers   move between two workers, whose data passes through a manager
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;
const FILE_MB = 20;
const WAIT = { timeoutMs: 900_000, everyMs: 50 };
const IMAGE = "swarmd/app:1";
const SSH_PORT = "2222";

/** The longest gap between two lines of the log is the pause. */
function writer(log: string): readonly string[] {
  const loop = `while :; do cut -d' ' -f1 /proc/uptime >>/data/${log}; sleep 0.05; done`;
  return ["sh", "-c", `trap exit TERM; ${loop}`];
}

interface Trial {
  readonly copyMs: number;
  readonly pauseMs: number;
}

/** Runs the benchmark; returns the exit code. */
export async function benchMove(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      mb: { type: "string", default: "1000" },
      rounds: { type: "string", default: "3" },
      workers: { type: "boolean", default: false },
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
  try {
    const workers = values.workers ? 2 : 0;
    await lab.up({
      managers: 3,
      workers,
      swarmdBin: await buildSwarmd(),
      daemonArgs: METRICS_ARGS,
    });
    console.log(`${Object.values(await readMachine("of the lab")).join("; ")}; ${loadNow()}`);
    const [from = "", to = ""] = values.workers ? ["w1", "w2"] : ["m2", "m3"];
    await compare(lab, [lab.host(from), lab.host(to)], Number(values.mb), Number(values.rounds));
  } finally {
    await lab.down();
  }
  return 0;
}

type Pair = readonly [from: LabHost, to: LabHost];

async function compare(lab: Lab, first: Pair, mb: number, rounds: number): Promise<void> {
  const manager = lab.host("m1");
  const key = await startSshServers(lab, first);
  const files = `seq ${Math.ceil(mb / FILE_MB)}`;
  const fill = `for i in $(${files}); do head -c ${FILE_MB}000000 /dev/urandom >$i; done; sync -f .`;
  await first[0].docker(["volume", "create", "data"]);
  await inVolume(first[0], "data", fill);
  const service = ["--label", "swarmd.data=keep", "--mount", "source=data,target=/data"];
  const create = ["service", "create", "--name", "app", "--no-resolve-image", "--entrypoint", ""];
  await manager.swarmd([...create, ...service, IMAGE, ...writer("moved")]);
  const before = await healthOf(lab);
  const watches = await Promise.all(lab.hosts().map(host => MemoryWatch.of(host)));
  const [moved, byHand]: [Trial[], Trial[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    const pair: Pair = round % 2 === 0 ? first : [first[1], first[0]];
    byHand.push(await moveByHand(pair, key));
    moved.push(await move(manager, pair));
  }
  for (const watch of watches) watch.stop();
  report("swarmd", moved, mb);
  report("by hand", byHand, mb);
  const growth = Math.max(...watches.map(watch => watch.peak - watch.before));
  const elections = (await healthOf(lab)).term - before.term;
  console.log(`elections: ${elections}; largest growth of a daemon: ${growth} MB; ${loadNow()}`);
}

function report(way: string, trials: readonly Trial[], mb: number): void {
  const shown = (values: readonly number[], digits: number): string =>
    `${quantile(values, 0.5).toFixed(digits)} (${values.map(one => one.toFixed(digits)).join(", ")})`;
  const speeds = trials.map(({ copyMs }) => (mb * MS_PER_S) / copyMs);
  const pauses = trials.map(({ pauseMs }) => pauseMs / MS_PER_S);
  console.log(`${way}: ${shown(speeds, 0)} MB/s, pause ${shown(pauses, 2)} s`);
}

async function move(manager: LabHost, [from, to]: Pair): Promise<Trial> {
  await inVolume(from, "data", ": >moved");
  const path = `/swarmd/v1/volumes/${from.name}/data/move?to=${to.name}`;
  const startMs = performance.now();
  await call(manager.socketPath, "POST", path);
  const phaseAfter = (phases: readonly string[]): Promise<MoveView> =>
    eventually(
      async () => {
        const last = (await call<MoveView[]>(manager.socketPath, "GET", "/swarmd/v1/moves")).at(-1);
        return phases.includes(last?.phase ?? "") ? null : last;
      },
      { what: "the next phase of the move", ...WAIT },
    );
  await phaseAfter(["copying"]);
  const copyMs = performance.now() - startMs;
  const { phase, message } = await phaseAfter(["copying", "stopping", "stopped"]);
  if (phase !== "done") throw new Error(`the move has failed: ${message}`);
  const pauseMs = await pauseIn(to, "data", "moved");
  await manager.swarmd(["volume", "rm", `${from.name}/data`]);
  return { copyMs, pauseMs };
}

async function moveByHand([from, to]: Pair, key: string): Promise<Trial> {
  const start = (host: LabHost, volume: string): Promise<string> => {
    const options = ["-d", "--name", "hand", "-v", `${volume}:/data`, "--entrypoint", ""];
    return host.docker(["run", ...options, IMAGE, ...writer("hand")]);
  };
  const hostKeys = "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null";
  const ssh = `ssh -q -F /dev/null -i ${key} -p ${SSH_PORT} ${hostKeys}`;
  const rsync = `rsync -aHAX --numeric-ids --delete -e '${ssh}' ./ root@${to.addr}:/data/`;
  const copy = async (): Promise<void> => {
    await inVolume(from, "data", rsync);
    await to.exec(["sync", "-f", folder], WAIT);
  };
  const folder = await folderOf(to, "copy");
  await start(from, "data");
  const startMs = performance.now();
  await copy();
  const copyMs = performance.now() - startMs;
  await from.docker(["stop", "hand"]);
  await copy();
  await start(to, "copy");
  const pauseMs = await pauseIn(to, "copy", "hand");
  for (const host of [from, to]) await host.docker(["rm", "-f", "hand"]);
  await inVolume(from, "data", "rm hand");
  await inVolume(to, "copy", "find . -mindepth 1 -delete; sync -f .");
  return { copyMs, pauseMs };
}

/** Waits until the writer runs on this host, and returns the longest gap in its log. */
async function pauseIn(host: LabHost, volume: string, log: string): Promise<number> {
  const read = async (): Promise<number[]> =>
    (await inVolume(host, volume, `cat ${log}`)).trim().split("\n").map(Number);
  const { length } = await read();
  await eventually(async () => (await read()).length > length, { what: "a new line", ...WAIT });
  const times = await read();
  return MS_PER_S * Math.max(...times.map((time, i) => time - (times[i - 1] ?? time)));
}

const folders = new Map<string, string>();

/** Asks the Engine only once, so that the question is not part of a pause. */
async function folderOf(host: LabHost, volume: string): Promise<string> {
  const key = `${host.name}/${volume}`;
  const inspect = ["volume", "inspect", "-f", "{{.Mountpoint}}", volume];
  const folder = folders.get(key) ?? (await host.docker(inspect)).trim();
  folders.set(key, folder);
  return folder;
}

async function inVolume(host: LabHost, volume: string, script: string): Promise<string> {
  return host.exec(["sh", "-ec", `cd "$0"; ${script}`, await folderOf(host, volume)], WAIT);
}

/** Each server writes to the volume `copy` of its host. Returns the path of the client's key. */
async function startSshServers(lab: Lab, hosts: Pair): Promise<string> {
  const key = join(lab.dir, "ssh-key");
  await must("a key", ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
  await importProgram("sshd", hosts, ["sshd"]);
  const env = ["-e", `KEY=${await readFile(`${key}.pub`, "utf8")}`, "-e", `PORT=${SSH_PORT}`];
  for (const host of hosts) {
    await host.docker(["run", "-d", "--network", "host", "-v", "copy:/data", ...env, "sshd"]);
    const scan = ["ssh-keyscan", "-p", SSH_PORT, host.addr];
    await eventually(() => host.exec(scan), { what: `sshd on ${host.name}`, ...WAIT });
  }
  return key;
}
