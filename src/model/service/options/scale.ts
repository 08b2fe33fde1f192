import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import type { MetricSource } from "../../node/usage.ts";
import { readTarget } from "./checks.ts";
import { saysKeep } from "./data.ts";
import { FIXED_ADDRESSES } from "./fixed-addresses.ts";
import {
  type CheckedService,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  type ServiceOption,
} from "./option.ts";

/** The labels `swarmd.scale*`, which turn on autoscaling and set its targets. */

export const SCALE_LABEL = "swarmd.scale";
const CPU_LABEL = `${SCALE_LABEL}.cpu`;
const MEMORY_LABEL = `${SCALE_LABEL}.memory`;
const METRIC_LABEL = `${SCALE_LABEL}.metric`;
const TARGET_LABEL = `${METRIC_LABEL}.target`;

/** The autoscaling settings of a service. */
export interface Scale {
  readonly min: number;
  readonly max: number;
  /** Has at least one goal. */
  readonly goals: readonly ScaleGoal[];
  /** Where each task serves its own load metric. */
  readonly metric: MetricSource | null;
}

export interface ScaleGoal {
  readonly kind: "cpu" | "memory" | "metric";
  /**
   * The wanted average over all tasks. For CPU and memory, in percent of the reservation, or else the
   * limit.
   */
  readonly target: number;
}

const REPLICAS_MAX = 1_000;
const PERCENT_MAX = 1_000;
const DEFAULT_CPU_PERCENT = 80;

function readRange(text: string): Pick<Scale, "min" | "max"> | null {
  const [, min = 0, max = 0] = /^(\d{1,4})\.\.(\d{1,4})$/.exec(text)?.map(Number) ?? [];
  return min >= 1 && min <= max && max <= REPLICAS_MAX ? { min, max } : null;
}

function readPercent(text = ""): number | null {
  const percent = Number(/^(\d{1,4})%?$/.exec(text)?.[1] ?? 0);
  return percent >= 1 && percent <= PERCENT_MAX ? percent : null;
}

function readAmount(text = ""): number | null {
  return /^\d{1,15}(\.\d{1,6})?$/.test(text) && Number(text) > 0 ? Number(text) : null;
}

function readSource(text = ""): MetricSource | null {
  const source = readTarget(text);
  return source === null || source.scheme === "tcp" ? null : { ...source, scheme: source.scheme };
}

function scaleOf(labels: Labels): Scale | null {
  const text = labels[SCALE_LABEL];
  const range = text === undefined ? null : readRange(text);
  if (range === null) return null;
  const metric = readSource(labels[METRIC_LABEL]);
  const targets = [
    ["cpu", readPercent(labels[CPU_LABEL])],
    ["memory", readPercent(labels[MEMORY_LABEL])],
    ["metric", metric === null ? null : readAmount(labels[TARGET_LABEL])],
  ] as const;
  const goals = targets.flatMap(([kind, target]) => (target === null ? [] : { kind, target }));
  if (goals.length === 0) goals.push({ kind: "cpu", target: DEFAULT_CPU_PERCENT });
  return { ...range, goals, metric };
}

/** What counts as 100 %, in nanoCPUs or bytes: the reservation, else the limit. 0 without both. */
export function capacityOf(
  { reservations, limits }: Pick<CheckedService, "reservations" | "limits">,
  kind: "cpu" | "memory",
): number {
  const field = kind === "cpu" ? "nanoCpus" : "memoryBytes";
  return reservations[field] || limits[field];
}

/** Why the service cannot be autoscaled. Null if it can. */
function reasonAgainst(service: CheckedService, { goals }: Scale): string | null {
  const { mode, schedule, main, stateful, labels } = service;
  if (mode !== "replicated") return `the service must be replicated, and its mode is ${mode}`;
  if (schedule !== null) return "the service cannot have a schedule";
  if (main !== null) return `a companion follows service ${main}: set the label there`;
  if (stateful || saysKeep(labels)) {
    return "the service keeps data, which new replicas would lack and removed ones would leave behind";
  }
  if (FIXED_ADDRESSES.read(labels, service).length > 0)
    return "replicas cannot share a fixed address";
  for (const { kind } of goals) {
    if (kind === "metric" || capacityOf(service, kind) > 0) continue;
    return (
      `the load is a percentage of the ${kind === "cpu" ? "CPU" : kind} reservation or limit, and the ` +
      `service has neither: set --reserve-${kind} (deploy.resources.reservations in a compose file)`
    );
  }
  return null;
}

/** Pairs of labels in which the first has no effect without the second. */
const NEEDS = [
  [CPU_LABEL, SCALE_LABEL],
  [MEMORY_LABEL, SCALE_LABEL],
  [METRIC_LABEL, SCALE_LABEL],
  [METRIC_LABEL, TARGET_LABEL],
  [TARGET_LABEL, METRIC_LABEL],
] as const;

function refuse(service: CheckedService): void {
  const { labels } = service;
  for (const [key, needed] of NEEDS) {
    if (labels[key] === undefined || labels[needed] !== undefined) continue;
    throw refusal(`label ${key} has no effect without label ${needed}`);
  }
  const scale = scaleOf(labels);
  const why = scale === null ? null : reasonAgainst(service, scale);
  if (why !== null) throw refusal(`label ${SCALE_LABEL}: ${why}`);
}

const PERCENT = {
  allowed: `a percentage from 1 to ${PERCENT_MAX}`,
  accepts: (value: string): boolean => readPercent(value) !== null,
};

export const SCALE: ServiceOption<Scale | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: SCALE_LABEL,
      allowed: `MIN..MAX, such as 2..10, from 1 to ${REPLICAS_MAX}`,
      effect: "The number of replicas follows the load, within this range.",
      accepts: value => readRange(value) !== null,
    },
    {
      key: CPU_LABEL,
      ...PERCENT,
      effect:
        "The CPU that each task should use, of its reservation or else its limit. Default: " +
        `${DEFAULT_CPU_PERCENT}, if there is no other target.`,
    },
    { key: MEMORY_LABEL, ...PERCENT, effect: "The same for memory." },
    {
      key: METRIC_LABEL,
      allowed: "http://:PORT/PATH or https://:PORT/PATH, with no host before the colon",
      effect: "Each task answers this request with a number, such as the length of its queue.",
      accepts: value => readSource(value) !== null,
    },
    {
      key: TARGET_LABEL,
      allowed: "a positive number",
      effect: "The average that the numbers of the tasks should have.",
      accepts: value => readAmount(value) !== null,
    },
  ],
  read: scaleOf,
  refuse,
};
