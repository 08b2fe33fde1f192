import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { NS_PER_US } from "../../base/units.ts";
import { usedMemory } from "../../model/node/usage.ts";
import type { Reading, RunningContainer } from "../usage-meter.ts";

const CGROUPS = "sys/fs/cgroup";
/** Caches a reader for each container. Finding its cgroup costs more than reading it, and takes a lock. */
const readers = new Map<string, () => Reading>();
const READERS_MAX = 500;

/**
 * Reads a container's CPU and memory usage from its cgroup, without calling the Engine. Null if it has
 * no cgroup of its own, or if that is not where systemd and Docker put it.
 *
 * @param root - the folder with `proc` and `sys`.
 */
export async function readCgroupUsage(
  container: RunningContainer,
  root = "/",
): Promise<Reading | null> {
  const key = `${root} ${container.pid} ${container.containerId}`;
  // Yield first, so that reading many containers does not block the event loop.
  await setImmediate();
  try {
    const read = readers.get(key) ?? (await readerOf(container, root));
    const reading = read();
    if (readers.size >= READERS_MAX) readers.clear();
    readers.set(key, read);
    return reading;
  } catch {
    // The cached folder may no longer be the container's cgroup, so look it up once more.
    const wasCached = readers.delete(key);
    if (wasCached) return readCgroupUsage(container, root);
    // The container may just have ended. The caller falls back to the Engine.
    return null;
  }
}

async function readerOf(
  { pid, containerId }: RunningContainer,
  root: string,
): Promise<() => Reading> {
  const paths = cgroupPaths(await readFile(join(root, `proc/${pid}/cgroup`), "utf8"));
  const folderOf = (controller: string): string => {
    const path = paths.get(controller) ?? "";
    // Without its id in the path, the cgroup is not the container's own, and would count other processes
    // too.
    if (!path.includes(containerId)) throw new Error("other containers share this account");
    return join(root, CGROUPS, controller, path);
  };
  // cgroup v1 has a hierarchy for each controller. cgroup v2 has a single, unnamed hierarchy.
  return paths.has("memory")
    ? readV1.bind(null, folderOf("memory"), folderOf("cpuacct"))
    : readV2.bind(null, folderOf(""));
}

/** Maps each controller to its cgroup path, from lines such as `4:memory:/docker/ID`. */
function cgroupPaths(text: string): ReadonlyMap<string, string> {
  const lines = [...text.matchAll(/^\d+:([^:]*):(.*)$/gm)];
  return new Map(
    lines.flatMap(([, controllers = "", path = ""]) =>
      controllers.split(",").map(name => [name, path] as const),
    ),
  );
}

function readV2(folder: string): Reading {
  const [cpu, usage, stats] = readAll(folder, "cpu.stat", "memory.current", "memory.stat");
  const cache = { inactive_file: fieldOf(stats, "inactive_file") };
  return {
    cpuNs: fieldOf(cpu, "usage_usec") * NS_PER_US,
    memoryBytes: usedMemory({ usage: Number(usage), stats: cache }),
  };
}

function readV1(memory: string, cpu: string): Reading {
  const [usage, stats] = readAll(memory, "memory.usage_in_bytes", "memory.stat");
  const [cpuNs] = readAll(cpu, "cpuacct.usage");
  const cache = { total_inactive_file: fieldOf(stats, "total_inactive_file") };
  return {
    cpuNs: Number(cpuNs),
    memoryBytes: usedMemory({ usage: Number(usage), stats: cache }),
  };
}

/** Reads synchronously: the counters are in memory, so the thread pool would cost more than the read. */
function readAll(folder: string, ...names: readonly string[]): string[] {
  return names.map(name => readFileSync(join(folder, name), "utf8"));
}

/** The number after the name at the beginning of a line. */
function fieldOf(text: string | undefined, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text ?? "")?.[1] ?? 0);
}
