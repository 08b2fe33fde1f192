import { KIB } from "../../src/base/units.ts";
import { type MemoryStats, usedMemory } from "../../src/model/node/usage.ts";
import { type ApiClient, ApiError, filtersQuery } from "../client.ts";
import type { CliContext } from "../context.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";
import { nameTasks } from "../tasks.ts";
import type { ApiTask } from "../types.ts";

const REFRESH_MS = 2_000;
/** Number of tasks that are requested at the same time. */
const AT_ONCE = 32;
const CLEAR_SCREEN = "\u001b[H\u001b[J";
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"] as const;

interface Cpu {
  readonly cpu_usage: { readonly total_usage: number };
  readonly system_cpu_usage?: number;
  readonly online_cpus?: number;
}

/** The fields of an Engine's statistics of one container that `swarmd stats` shows. */
interface Stats {
  readonly cpu_stats: Cpu;
  readonly precpu_stats: Cpu;
  readonly memory_stats: MemoryStats & { readonly limit?: number };
  readonly networks?: Readonly<
    Record<string, { readonly rx_bytes: number; readonly tx_bytes: number }>
  >;
  readonly pids_stats?: { readonly current?: number };
}

interface Row {
  readonly name: string;
  readonly node: string;
  /** Null if the node does not answer, or if the container has just ended. */
  readonly stats: Stats | null;
}

export interface StatsFlags extends ListFlags {
  readonly stream: boolean;
}

const COLUMNS: readonly Column<Row>[] = [
  { name: "Name", title: "NAME", of: row => row.name },
  { name: "Node", title: "NODE", of: row => row.node },
  { name: "CPUPerc", title: "CPU %", of: row => shown(row, cpuPercent) },
  { name: "MemUsage", title: "MEM USAGE / LIMIT", of: row => shown(row, memory) },
  { name: "NetIO", title: "NET I/O", of: row => shown(row, traffic) },
  { name: "PIDs", title: "PIDS", of: row => shown(row, pids) },
];

/** `swarmd stats`: running tasks of the cluster, or of these services. */
export async function printStats(
  context: CliContext,
  services: readonly string[],
  flags: StatsFlags,
): Promise<void> {
  const client = context.client();
  const isLive = flags.stream && context.stdoutIsTty;
  for (;;) {
    const rows = await readRows(client, services);
    if (isLive) context.raw(CLEAR_SCREEN);
    printList(context, rows, COLUMNS, flags, row => row.name);
    if (!flags.stream || context.signal.aborted) return;
    await context.sleep(REFRESH_MS);
  }
}

async function readRows(client: ApiClient, services: readonly string[]): Promise<Row[]> {
  const wanted = ["desired-state=running", ...services.map(service => `service=${service}`)];
  const tasks = await client.get<ApiTask[]>("/tasks", { filters: filtersQuery(wanted) });
  const running = tasks.filter(({ Status }) => Status.State === "running");
  const named = await nameTasks(client, running, false);
  const rows: Row[] = [];
  for (let i = 0; i < named.length; i += AT_ONCE) {
    const part = named.slice(i, i + AT_ONCE).map(async ({ task, name, nodeName }) => ({
      name,
      node: nodeName,
      stats: await readStats(client, task.Status.ContainerStatus?.ContainerID ?? ""),
    }));
    rows.push(...(await Promise.all(part)));
  }
  return rows;
}

async function readStats(client: ApiClient, containerId: string): Promise<Stats | null> {
  try {
    return await client.get<Stats>(`/containers/${containerId}/stats`, { stream: false });
  } catch (error) {
    if (error instanceof ApiError) return null;
    throw error;
  }
}

function shown({ stats }: Row, of: (stats: Stats) => string): string {
  return stats === null ? "--" : of(stats);
}

/** As in `docker stats`, one busy CPU is 100 %, and two are 200 %. */
function cpuPercent({ cpu_stats: now, precpu_stats: before }: Stats): string {
  const used = now.cpu_usage.total_usage - before.cpu_usage.total_usage;
  const whole = (now.system_cpu_usage ?? 0) - (before.system_cpu_usage ?? 0);
  const share = whole > 0 && used > 0 ? (used / whole) * (now.online_cpus ?? 1) : 0;
  return `${(share * 100).toFixed(2)}%`;
}

function memory({ memory_stats: stats }: Stats): string {
  return `${size(usedMemory(stats))} / ${size(stats.limit ?? 0)}`;
}

function traffic({ networks = {} }: Stats): string {
  const all = Object.values(networks);
  const received = all.reduce((sum, network) => sum + network.rx_bytes, 0);
  const sent = all.reduce((sum, network) => sum + network.tx_bytes, 0);
  return `${size(received)} / ${size(sent)}`;
}

function pids({ pids_stats: { current = 0 } = {} }: Stats): string {
  return String(current);
}

function size(bytes: number): string {
  const power = Math.min(
    UNITS.length - 1,
    Math.floor(Math.log(Math.max(1, bytes)) / Math.log(KIB)),
  );
  const value = bytes / KIB ** power;
  return `${power === 0 ? value : value.toPrecision(4)}${UNITS[power]}`;
}
