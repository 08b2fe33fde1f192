import { readdirSync, readFileSync } from "node:fs";
import { errnoOf } from "../../../src/base/errors.ts";
import type { LabHost } from "../../lab/lab.ts";
import { allPids, namespaceOf, readStat } from "../../lab/proc.ts";

/** proc(5): user and system time of the process, then of its children that have ended. */
const [FIRST_TIME_FIELD, TIME_FIELDS] = [11, 4];

/** All processes of a host but those in containers, which have PID namespaces of their own. */
export async function processesOf(host: LabHost): Promise<number[]> {
  const engine = await host.enginePid();
  const namespace = engine === null ? null : namespaceOf(engine, "pid");
  if (namespace === null) throw new Error(`${host.name}: the Engine does not run`);
  return allPids().filter(pid => namespaceOf(pid, "pid") === namespace);
}

/** A process and all that descend from it. */
export function familyOf(pid: number): number[] {
  const parents = allPids().map(one => [one, readStat(one)?.parent] as const);
  const family = [pid];
  for (const one of family) {
    family.push(...parents.filter(([, parent]) => parent === one).map(([child]) => child));
  }
  return family;
}

/** Reads this file in /proc for each process that has not ended meanwhile. */
export function readEach(pids: readonly number[], file: string): string[] {
  return pids.flatMap(pid => {
    try {
      return readFileSync(`/proc/${pid}/${file}`, "utf8");
    } catch (error) {
      if (["ENOENT", "ESRCH"].includes(errnoOf(error))) return [];
      throw error;
    }
  });
}

/** The processor time so far. It includes children that have ended. */
export function ticksOf(pids: readonly number[]): number {
  const times = readEach(pids, "stat").flatMap(line => {
    const fields = line.slice(line.lastIndexOf(")") + 2).split(" ");
    return fields.slice(FIRST_TIME_FIELD, FIRST_TIME_FIELD + TIME_FIELDS);
  });
  return sum(times.map(Number));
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

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
