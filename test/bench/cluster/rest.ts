import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { LabHost } from "../../lab/lab.ts";
import { readStat } from "../../lab/proc.ts";
import type { Cluster } from "./cluster.ts";
import type { Recorder } from "./samples.ts";
import { appService } from "./services.ts";

/** After the last change, so that its work has ended. */
const SETTLE_MS = 20_000;
/**
 * It contains all regular work, also the recheck of the networks. In half a minute, a single
 * garbage collection would double the result.
 */
const WATCH_MS = 300_000;
const TASKS = 20;
const PORT = 18_080;
/** Linux counts processor time in hundredths of a second (`USER_HZ`). */
const TICKS_PER_S = 100;
const MS_PER_S = 1_000;
/** proc(5): user and system time of the process, then of its children that have ended. */
const [FIRST_TIME_FIELD, TIME_FIELDS] = [11, 4];

interface Reading {
  readonly daemonTicks: number;
  readonly engineTicks: number;
  readonly wakeUps: number;
  /** The last process id of the host. Threads take one, too. */
  readonly lastPid: number;
}

/**
 * Measures what a cluster without any change costs its hosts: the daemon with the programs that it
 * starts, and the Engine, of one core.
 */
export async function measureRest(cluster: Cluster, recorder: Recorder): Promise<void> {
  const network = await cluster.on<{ readonly Id: string }>(
    cluster.first,
    "POST",
    "/networks/create",
    { Name: "rest", Driver: "overlay" },
  );
  const app = appService("rest", TASKS);
  const id = await cluster.createService({
    ...app,
    TaskTemplate: { ...app.TaskTemplate, Networks: [{ Target: network.Id }] },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: PORT }] },
  });
  await cluster.untilRunning(id, TASKS);
  await sleep(SETTLE_MS);
  await watch(cluster, recorder);
  await cluster.removeService(id);
  await cluster.untilNoContainers();
}

async function watch(cluster: Cluster, recorder: Recorder): Promise<void> {
  const leader = await cluster.leader();
  const before = await readAll(cluster);
  await sleep(WATCH_MS);
  const after = await readAll(cluster);
  for (const host of cluster.hosts) {
    const [from, to] = [before.get(host.name), after.get(host.name)];
    if (from === undefined || to === undefined) continue;
    const who = host.name === leader?.name ? "the leader" : `a ${host.role}`;
    const share = (ticks: number): number => cpuPercent(ticks, WATCH_MS);
    const perSecond = (count: number): number => count / (WATCH_MS / MS_PER_S);
    recorder.add(`CPU of ${who} at rest`, "%", share(to.daemonTicks - from.daemonTicks));
    recorder.add(`CPU of ${who}'s Engine at rest`, "%", share(to.engineTicks - from.engineTicks));
    recorder.add(`wake-ups of ${who} at rest`, "/s", perSecond(to.wakeUps - from.wakeUps));
    recorder.add(`programs on ${who}'s host`, "/s", perSecond(to.lastPid - from.lastPid));
  }
}

async function readAll(cluster: Cluster): Promise<ReadonlyMap<string, Reading>> {
  const readings = new Map<string, Reading>();
  for (const host of cluster.hosts)
    readings.set(host.name, await readUse(host, await cluster.system.pid(host)));
  return readings;
}

/** What the daemon with this process id has used so far. */
export async function readUse(host: LabHost, pid: number | null): Promise<Reading> {
  const engine = await host.enginePid();
  if (pid === null || engine === null) throw new Error(`${host.name}: a daemon does not run`);
  const family = pid === engine ? [pid] : familyOf(pid);
  return {
    daemonTicks: sum(family.map(ticksOf)),
    engineTicks: ticksOf(engine),
    wakeUps: sum(family.map(wakeUpsOf)),
    lastPid: Number(await host.exec(["cat", "/proc/sys/kernel/ns_last_pid"])),
  };
}

/** Of one core. */
export function cpuPercent(ticks: number, withinMs: number): number {
  return (ticks / TICKS_PER_S / (withinMs / MS_PER_S)) * 100;
}

/** A process and all that descend from it. */
export function familyOf(pid: number): number[] {
  const parents = readdirSync("/proc")
    .filter(name => /^\d+$/.test(name))
    .map(name => [Number(name), readStat(Number(name))?.parent ?? 0] as const);
  const family = [pid];
  for (const one of family) {
    family.push(...parents.filter(([, parent]) => parent === one).map(([child]) => child));
  }
  return family;
}

/** Includes children that have ended. */
function ticksOf(pid: number): number {
  const line = readFileSync(`/proc/${pid}/stat`, "utf8");
  const fields = line.slice(line.lastIndexOf(")") + 2).split(" ");
  return sum(fields.slice(FIRST_TIME_FIELD, FIRST_TIME_FIELD + TIME_FIELDS).map(Number));
}

/** How often a thread of the process waited and went on. */
export function wakeUpsOf(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  const counts = threads.map(thread => {
    const status = readFileSync(`/proc/${pid}/task/${thread}/status`, "utf8");
    return Number(/^voluntary_ctxt_switches:\s+(\d+)$/m.exec(status)?.[1]);
  });
  return sum(counts);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
