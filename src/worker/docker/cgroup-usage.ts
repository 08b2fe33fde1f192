import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { NS_PER_US } from "../../base/units.ts";
import { usedMemory } from "../../model/node/usage.ts";
import type { Reading, RunningContainer } from "../usage-meter.ts";

const CGROUPS = "sys/fs/cgroup";
/** Finding the folders of a container costs more than reading them, and waits for a lock of the kernel. */
const readers = new Map<string, () => Reading>();
const READERS_MAX = 500;

/**
 * Reads the kernel's accounts of a container, without work for its Engine. Null if the container has
 * none of its own, or if they are not where systemd and Docker put them.
 *
 * @param root - the folder with `proc` and `sys`.
 */
export async function readCgroupUsage(
  container: RunningContainer,
  root = "/",
): Promise<Reading | null> {
  const key = `${root} ${container.pid} ${container.containerId}`;
  // Many containers must not hold the event loop together.
  await setImmediate();
  try {
    const read = readers.get(key) ?? (await readerOf(container, root));
    const reading = read();
    if (readers.size >= READERS_MAX) readers.clear();
    readers.set(key, read);
    return reading;
  } catch {
    if (readers.delete(key)) return readCgroupUsage(container, root);
    // Also if the container has just ended. The Engine knows more.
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
    if (!path.includes(containerId)) throw new Error("other containers share this account");
    return join(root, CGROUPS, controller, path);
  };
  // Version 1 has a hierarchy for each controller. Version 2 has one for all, without a name.
  return paths.has("memory")
    ? readSplit.bind(null, folderOf("memory"), folderOf("cpuacct"))
    : readUnified.bind(null, folderOf(""));
}

/** The path of a process by controller: `4:memory:/docker/ID`. */
function cgroupPaths(text: string): ReadonlyMap<string, string> {
  const lines = [...text.matchAll(/^\d+:([^:]*):(.*)$/gm)];
  return new Map(
    lines.flatMap(([, controllers = "", path = ""]) =>
      controllers.split(",").map(name => [name, path] as const),
    ),
  );
}

function readUnified(folder: string): Reading {
  const [cpu, usage, stats] = readAll(folder, "cpu.stat", "memory.current", "memory.stat");
  const cache = { inactive_file: fieldOf(stats, "inactive_file") };
  return {
    cpuNs: fieldOf(cpu, "usage_usec") * NS_PER_US,
    memoryBytes: usedMemory({ usage: Number(usage), stats: cache }),
  };
}

function readSplit(memory: string, cpu: string): Reading {
  const [usage, stats] = readAll(memory, "memory.usage_in_bytes", "memory.stat");
  const [cpuNs] = readAll(cpu, "cpuacct.usage");
  const cache = { total_inactive_file: fieldOf(stats, "total_inactive_file") };
  return {
    cpuNs: Number(cpuNs),
    memoryBytes: usedMemory({ usage: Number(usage), stats: cache }),
  };
}

/** The kernel has these counters at hand. The thread pool would cost more than the reading. */
function readAll(folder: string, ...names: readonly string[]): string[] {
  return names.map(name => readFileSync(join(folder, name), "utf8"));
}

/** The number after the name at the beginning of a line. */
function fieldOf(text: string | undefined, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text ?? "")?.[1] ?? 0);
}
