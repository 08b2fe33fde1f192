import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { errnoOf } from "../../../src/base/errors.ts";
import type { Cluster } from "./cluster.ts";
import { familyOf } from "./rest.ts";
import type { Recorder } from "./samples.ts";

const QUIET_MS = 10_000;
const KB_PER_MB = 1_000_000 / 1_024;

/** Measures the memory of each host's daemon after a quiet time. */
export async function measureMemory(
  cluster: Cluster,
  recorder: Recorder,
  when: "idle" | "after load",
): Promise<void> {
  await sleep(QUIET_MS);
  const leader = await cluster.leader();
  for (const host of cluster.hosts) {
    const pid = await cluster.system.pid(host);
    if (pid === null) throw new Error(`${host.name}: the daemon does not run`);
    const who = host.name === leader?.name ? "the leader" : `a ${host.role}`;
    recorder.add(`RSS of ${who}, ${when}`, "MB", kilobytes(pid, "status", "VmRSS"));
    // The children of an Engine, such as containerd, run with either system.
    const helpers = pid === (await host.enginePid()) ? 0 : helpersMb(pid);
    recorder.add(
      `memory of ${who} with its helpers, ${when}`,
      "MB",
      kilobytes(pid, "status", "VmRSS") + helpers,
    );
    recorder.add(`anonymous memory of ${who}, ${when}`, "MB", kilobytes(pid, "status", "RssAnon"));
    recorder.add(`PSS of ${who}, ${when}`, "MB", kilobytes(pid, "smaps_rollup", "Pss"));
  }
}

/** The proportional size of the programs that a daemon has started, which share most of their pages. */
export function helpersMb(pid: number): number {
  const sizeOf = (helper: number): number => {
    try {
      return kilobytes(helper, "smaps_rollup", "Pss");
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes(errnoOf(error))) return 0;
      throw error;
    }
  };
  return familyOf(pid)
    .slice(1)
    .reduce((sum, helper) => sum + sizeOf(helper), 0);
}

/** Returns a field of proc(5) that counts KiB, in MB. */
export function kilobytes(pid: number, file: string, field: string): number {
  const text = readFileSync(`/proc/${pid}/${file}`, "utf8");
  const match = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(text);
  if (match === null) throw new Error(`/proc/${pid}/${file} says no ${field}`);
  return Number(match[1]) / KB_PER_MB;
}
