import { boundedText, fieldsOf, itemsOf } from "../api/untrusted.ts";

/** The load of hosts and tasks. Nodes measure it when somebody asks. The state does not contain it. */

export interface Usage {
  /** Busy processors: 1.5 means one and a half. */
  readonly cpus: number;
  readonly memoryBytes: number;
}

export interface TaskUsage extends Usage {
  readonly taskId: string;
  /** Set if the task's program does not listen yet. */
  readonly isStarting?: true;
}

/** The answer of a node. `host` includes all other programs on the host. */
export interface NodeUsage {
  readonly host: Usage;
  readonly tasks: readonly TaskUsage[];
}

export interface ClusterUsage {
  /** By node id. Nodes that did not answer are missing. */
  readonly nodes: Readonly<Record<string, NodeUsage>>;
}

/** `ClusterUsage`, indexed by node id and by task id. */
export interface UsageById {
  readonly hosts: ReadonlyMap<string, Usage>;
  readonly tasks: ReadonlyMap<string, Usage>;
}

export const UNKNOWN_USAGE: UsageById = { hosts: new Map(), tasks: new Map() };

export function usageById({ nodes }: ClusterUsage): UsageById {
  const all = Object.entries(nodes);
  return {
    hosts: new Map(all.map(([id, { host }]) => [id, host])),
    tasks: new Map(all.flatMap(([, { tasks }]) => tasks.map(task => [task.taskId, task] as const))),
  };
}

const MAX_TASKS = 10_000;

/** Decodes the answer of a node, which may be compromised. */
export function decodeNodeUsage(value: unknown): NodeUsage | null {
  const { host, tasks } = fieldsOf(value);
  if (host === undefined) return null;
  return {
    host: usageOf(host),
    tasks: itemsOf(tasks, MAX_TASKS, item => {
      const taskId = boundedText(fieldsOf(item)["taskId"]);
      if (taskId === "") return null;
      const isStarting = fieldsOf(item)["isStarting"] === true;
      return { taskId, ...usageOf(item), ...(isStarting && { isStarting }) };
    }),
  };
}

/** Where in its container a task serves a number about its load. */
export interface MetricSource {
  readonly scheme: "http" | "https";
  readonly port: number;
  readonly path: string;
}

/** A number that a task serves about its own load. */
export interface TaskMetric {
  readonly taskId: string;
  readonly value: number;
}

/** Decodes one item of a node's answer. Null if its `value` is negative or not a number. */
export function decodeTaskMetric(item: unknown): TaskMetric | null {
  const { taskId, value } = fieldsOf(item);
  return amountOf(value) === value ? { taskId: boundedText(taskId), value: amountOf(value) } : null;
}

function usageOf(value: unknown): Usage {
  const { cpus, memoryBytes } = fieldsOf(value);
  return { cpus: amountOf(cpus), memoryBytes: amountOf(memoryBytes) };
}

/** A number that is not negative. Other values become 0. */
function amountOf(value: unknown): number {
  return typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : 0;
}

/** The part of an Engine's statistics about memory that is used here. */
export interface MemoryStats {
  readonly usage?: number;
  readonly stats?: { readonly inactive_file?: number; readonly total_inactive_file?: number };
}

/**
 * The used memory without the file cache, which the kernel can drop, as in `docker stats`. cgroup v1
 * calls the cache `total_inactive_file`; its `inactive_file` leaves out child cgroups.
 */
export function usedMemory({ usage = 0, stats = {} }: MemoryStats): number {
  const cache = stats.total_inactive_file ?? stats.inactive_file ?? 0;
  return cache < usage ? usage - cache : usage;
}
