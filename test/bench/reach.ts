import { rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab, type LabHost } from "../lab/lab.ts";
import { must, run } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { SteadyWriter } from "../support/steady-writer.ts";
import { call, filtered, type TaskRow } from "./cluster/api.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";
import { MemoryWatch } from "./cluster/memory.ts";
import { quantile } from "./cluster/samples.ts";

const HELP = `usage: npm run bench -- reach [--rounds N] [--mib N] [--lab DIR]

Three managers and a worker on this machine, as root. Reaches a container on the worker by the
worker's own Engine, and by the leader's socket.

  --rounds N  commands run in the container each way (50)
  --mib N     size of the file that is copied in and out each way (1024)
  --lab DIR   folder of the lab it makes and removes (${join(tmpdir(), "swarmd-reach-bench")})
`;
const MIB = 1024 * 1024;
const MS_PER_S = 1_000;
const START_TIMEOUT_MS = 60_000;
const COPY_TIMEOUT_MS = 600_000;
const WRITE_EVERY_MS = 25;
/** The time of the writes before the copies. They are compared with those during the copies. */
const QUIET_MS = 5_000;

interface Options {
  readonly rounds: number;
  readonly mib: number;
  readonly lab: string;
}

/** A socket through which a container is reached. */
interface Way {
  readonly title: string;
  readonly socket: string;
}

/** Runs the benchmark; returns the exit code. */
export async function benchReach(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      rounds: { type: "string", default: "50" },
      mib: { type: "string", default: "1024" },
      lab: { type: "string", default: join(tmpdir(), "swarmd-reach-bench") },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const options = { rounds: Number(values.rounds), mib: Number(values.mib), lab: values.lab };
  const lab = Lab.open(options.lab);
  await lab.down();
  try {
    await lab.up({ managers: 3, workers: 1, mode: "cluster", swarmdBin: await buildSwarmd() });
    const [leader, worker] = [await leaderOf(lab), lab.host("w1")];
    const container = await startOn(leader, worker);
    const ways: readonly Way[] = [
      { title: "the worker's Engine", socket: worker.dockerSocketPath },
      { title: "the leader", socket: leader.socketPath },
    ];
    console.log(Object.values(await readMachine("of the lab")).join("; "));
    console.log(`before: ${loadNow()}`);
    for (const way of ways) await measureCommands(way, container, options.rounds);
    await measureCopies(ways, container, leader, options);
    console.log(`after: ${loadNow()}`);
  } finally {
    await lab.down();
  }
  return 0;
}

async function leaderOf(lab: Lab): Promise<LabHost> {
  const nodes = await call<
    readonly {
      readonly Description: { readonly Hostname: string };
      readonly ManagerStatus?: { readonly Leader?: boolean };
    }[]
  >(lab.host("m1").socketPath, "GET", "/nodes");
  const leader = nodes.find(node => node.ManagerStatus?.Leader === true);
  if (leader === undefined) throw new Error("the cluster has no leader");
  return lab.host(leader.Description.Hostname);
}

/** Starts a task on that host and returns the id of its container. */
async function startOn(manager: LabHost, host: LabHost): Promise<string> {
  const { ID } = await call<{ readonly ID: string }>(
    manager.socketPath,
    "POST",
    "/services/create",
    {
      Name: "target",
      TaskTemplate: {
        ContainerSpec: { Image: "swarmd/app:1" },
        Placement: { Constraints: [`node.hostname==${host.name}`] },
      },
      Mode: { Replicated: { Replicas: 1 } },
    },
  );
  const path = filtered("/tasks", { service: [ID], "desired-state": ["running"] });
  let container = "";
  await eventually(
    async () => {
      const [task] = await call<
        readonly (TaskRow & {
          readonly Status: { readonly ContainerStatus?: { readonly ContainerID?: string } };
        })[]
      >(manager.socketPath, "GET", path);
      container = task?.Status.ContainerStatus?.ContainerID ?? "";
      return task?.Status.State === "running";
    },
    { what: "the task runs", timeoutMs: START_TIMEOUT_MS },
  );
  return container;
}

/** Measures `exec` through the API, because the command line would add its own start. */
async function measureCommands(way: Way, container: string, rounds: number): Promise<void> {
  const times: number[] = [];
  for (let i = 0; i < rounds; i += 1) {
    const sinceMs = performance.now();
    const { Id } = await call<{ readonly Id: string }>(
      way.socket,
      "POST",
      `/containers/${container}/exec`,
      { Cmd: ["true"], AttachStdout: true },
    );
    await call(way.socket, "POST", `/exec/${Id}/start`, { Detach: false, Tty: false });
    times.push(performance.now() - sinceMs);
  }
  const shown = [0.5, 0.99].map(q => `${quantile(times, q).toFixed(1)} ms`).join(" / ");
  console.log(`exec of "true" by ${way.title}: ${shown} (middle / p99 of ${rounds})`);
}

async function measureCopies(
  ways: readonly Way[],
  container: string,
  leader: LabHost,
  options: Options,
): Promise<void> {
  const file = join(options.lab, "big");
  await writeRandom(file, options.mib);
  const writer = new SteadyWriter({ sockets: [leader.socketPath], everyMs: WRITE_EVERY_MS });
  const memory = await MemoryWatch.of(leader);
  writer.start();
  const quietSinceMs = performance.now();
  await eventually(() => performance.now() - quietSinceMs >= QUIET_MS, {
    what: "writes without copies",
    timeoutMs: 2 * QUIET_MS,
  });
  try {
    report("writes to the cluster, nothing copied", writer, quietSinceMs);
    for (const { title, socket } of ways) {
      const docker = ["docker", "-H", `unix://${socket}`, "cp"];
      const sinceMs = performance.now();
      await timedCopy(`into the container by ${title}`, options.mib, [
        ...docker,
        file,
        `${container}:/tmp/big`,
      ]);
      await timedCopy(`out of it by ${title}`, options.mib, [
        ...docker,
        `${container}:/tmp/big`,
        `${file}.back`,
      ]);
      report(`writes to the cluster meanwhile`, writer, sinceMs);
      const { code } = await run(["cmp", file, `${file}.back`], { timeoutMs: COPY_TIMEOUT_MS });
      if (code !== 0) throw new Error(`what came back by ${title} differs from what was sent`);
      await rm(`${file}.back`);
    }
  } finally {
    await writer.stop();
    memory.stop();
  }
  console.log(`RSS of the leader: ${memory.before} MB before, ${memory.peak} MB at most`);
}

async function writeRandom(path: string, mib: number): Promise<void> {
  await must("a file to copy", ["dd", "if=/dev/urandom", `of=${path}`, "bs=1M", `count=${mib}`], {
    timeoutMs: COPY_TIMEOUT_MS,
  });
  const { size } = await stat(path);
  if (size !== mib * MIB) throw new Error(`${path} has ${size} bytes instead of ${mib} MiB`);
}

async function timedCopy(what: string, mib: number, command: readonly string[]): Promise<void> {
  const sinceMs = performance.now();
  await must(`copy ${what}`, command, { timeoutMs: COPY_TIMEOUT_MS });
  const seconds = (performance.now() - sinceMs) / MS_PER_S;
  console.log(`${mib} MiB ${what}: ${seconds.toFixed(1)} s, ${(mib / seconds).toFixed(0)} MiB/s`);
}

function report(what: string, writer: SteadyWriter, sinceMs: number): void {
  const times = writer.acknowledged
    .filter(({ sentMs }) => sentMs >= sinceMs)
    .map(({ sentMs, ackMs }) => ackMs - sentMs);
  const [middle, p99] = [0.5, 0.99].map(q => quantile(times, q).toFixed(1));
  console.log(`${what}: ${middle} / ${p99} ms (middle / p99 of ${times.length})`);
}
