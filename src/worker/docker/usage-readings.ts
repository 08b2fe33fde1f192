import { readFile } from "node:fs/promises";
import { freemem, totalmem } from "node:os";
import { isSwarmError } from "../../base/errors.ts";
import type { DockerEngine } from "../../engine/docker-engine.ts";
import { type MemoryStats, usedMemory } from "../../model/node/usage.ts";
import type { Reading, RunningContainer } from "../usage-meter.ts";
import { readCgroupUsage } from "./cgroup-usage.ts";

/** Linux counts processor time in hundredths of a second (`USER_HZ`). */
const NS_PER_TICK = 1e7;

/** The part of an Engine's statistics of a container that is used here. */
interface StatsAnswer {
  readonly cpu_stats?: { readonly cpu_usage?: { readonly total_usage?: number } };
  readonly memory_stats?: MemoryStats;
}

/**
 * Reads a container's CPU and memory usage from its cgroup, or else from the Engine, which needs up to a
 * second for each. Returns null if the container has ended.
 */
export async function readContainerUsage(
  engine: DockerEngine,
  container: RunningContainer,
  signal: AbortSignal,
): Promise<Reading | null> {
  const known = await readCgroupUsage(container);
  if (known !== null) return known;
  const query = { stream: false, "one-shot": true } as const;
  try {
    const stats: StatsAnswer = await engine
      .docker(signal)
      .getContainer(container.containerId)
      .stats(query);
    const { cpu_stats: cpu, memory_stats: memory } = stats;
    // An Engine answers for a stopped container with empty statistics.
    if (memory?.usage === undefined) return null;
    return { cpuNs: cpu?.cpu_usage?.total_usage ?? 0, memoryBytes: usedMemory(memory) };
  } catch (error) {
    if (isSwarmError(error, "not_found")) return null;
    throw error;
  }
}

/** Reads the host's usage. `os.cpus` is avoided: it blocks the event loop to read each processor's speed. */
export async function readHostUsage(): Promise<Reading> {
  const cpuNs = busyNsOf(await readFile("/proc/stat", "latin1"));
  return { cpuNs, memoryBytes: totalmem() - freemem() };
}

/** Reads the first line of /proc/stat, which sums up all processors (proc_stat(5)). */
export function busyNsOf(stat: string): number {
  const [line = ""] = stat.split("\n", 1);
  const [_name, user = 0, nice = 0, system = 0, _idle, _iowait, irq = 0] = line
    .split(/ +/)
    .map(Number);
  return (user + nice + system + irq) * NS_PER_TICK;
}
