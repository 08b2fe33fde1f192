import { setTimeout as sleep } from "node:timers/promises";
import { KIB, MB } from "../../../src/base/units.ts";
import type { Cluster } from "./cluster.ts";
import { readEach, sum } from "./processes.ts";
import type { Recorder } from "./samples.ts";

const QUIET_MS = 10_000;
/** An entry of smaps begins with its range of addresses. */
const BEFORE_MAPPING = /^(?=[0-9a-f]+-[0-9a-f]+ )/m;

/**
 * The resident memory of a host's processes, from their smaps files: all anonymous pages, and each
 * mapped part of a file once. A sum of RSS would count the shim's program for each container, and PSS
 * would divide each program among all hosts of the machine.
 */
export function residentMb(smaps: readonly string[]): number {
  const mappings = smaps.flatMap(text => text.split(BEFORE_MAPPING));
  const files = new Map<string, number>();
  for (const mapping of mappings) {
    const [, , offset, device, inode] = mapping.split(/\s+/, 5);
    const part = `${device} ${inode} ${offset}`;
    const mappedMb = fieldMb(mapping, "Rss") - fieldMb(mapping, "Anonymous");
    files.set(part, Math.max(mappedMb, files.get(part) ?? 0));
  }
  return sum([...files.values(), ...mappings.map(mapping => fieldMb(mapping, "Anonymous"))]);
}

/** Measures each daemon without the rest of its host: its RSS, and the PSS of its helpers. */
export async function measureDaemonMemory(cluster: Cluster, recorder: Recorder): Promise<void> {
  await sleep(QUIET_MS);
  for (const [host, who] of await cluster.roles()) {
    const pids = await cluster.daemonProcesses(host);
    const sizes = [
      ...readEach(pids.slice(0, 1), "status").map(text => fieldMb(text, "VmRSS")),
      ...readEach(pids.slice(1), "smaps_rollup").map(text => fieldMb(text, "Pss")),
    ];
    recorder.add(`memory of ${who}'s daemon`, "MB", sum(sizes));
  }
}

/** A process that has exited, but was not reaped yet, has no such fields. */
export function fieldMb(text: string, field: string): number {
  const [, kib = 0] = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(text) ?? [];
  return (Number(kib) * KIB) / MB;
}
