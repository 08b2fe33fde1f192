import * as json from "../api/decoders.ts";

/** The load of hosts and tasks. Nodes measure it when somebody asks. The state does not contain it. */

const MAX_TASKS = 10_000;

export interface Usage extends json.ObjectOf<typeof USAGE> {}
const USAGE = {
  /** Busy processors: 1.5 means one and a half. */
  cpus: amountOf,
  memoryBytes: amountOf,
};

const decodeTaskUsage = json.object({
  taskId: json.required(json.nonEmpty(json.text())),
  ...USAGE,
  /** Set if the task's program does not listen yet. */
  isStarting: json.flag,
});

/** The answer of a node. `host` includes all other programs on the host. */
export interface NodeUsage extends json.Decoded<typeof decodeNodeUsage> {}
export const decodeNodeUsage = json.object({
  host: json.required(json.object(USAGE)),
  tasks: json.list(MAX_TASKS, decodeTaskUsage),
});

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

/** Where in its container a task serves a number about its load. */
export interface MetricSource {
  readonly scheme: "http" | "https";
  readonly port: number;
  readonly path: string;
}

/** A number that a task serves about its own load. */
export const decodeTaskMetric = json.object({
  taskId: json.text(),
  /** The item is left out if this is negative or not a number. */
  value: json.required(amountOf, value => amountOf(value) === value),
});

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
