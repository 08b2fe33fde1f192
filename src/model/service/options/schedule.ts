import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import { parseDurationMs } from "../../text/durations.ts";
import {
  type CheckedService,
  GO_TRUE,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  oneOf,
  type ServiceOption,
} from "./option.ts";

/**
 * The labels `swarmd.cron*`, which run a service on a schedule. The labels `swarm.cronjob.*` are read too.
 * They belong to swarm-cronjob ("the tool"), a third-party scheduler for Docker's swarm mode.
 */

/** The schedule in a service's labels. */
export interface Schedule {
  readonly expression: string;
  readonly timezone: string;
  /** What happens at a due time while the previous run continues. */
  readonly overlap: "forbid" | "replace";
  /** A run starts at most this long after its due time. Null: no limit. */
  readonly deadlineMs: number | null;
  /** For how many ended runs the tasks are kept, by result. */
  readonly kept: { readonly complete: number; readonly failed: number };
  /**
   * The number of tasks in a run, for a service in mode `replicated`. The replicas in its spec are 0,
   * because they would run all the time.
   */
  readonly replicas: number;
  /** Whether the labels enable swarm-cronjob. If that tool runs in the cluster, it starts the service. */
  readonly asksTool: boolean;
  /** Whether the schedule comes only from the labels of swarm-cronjob. */
  readonly isForeign: boolean;
}

export const CRON_LABEL = "swarmd.cron";
const CRON_TIMEZONE_LABEL = "swarmd.cron.timezone";
const CRON_OVERLAP_LABEL = "swarmd.cron.overlap";
const CRON_DEADLINE_LABEL = "swarmd.cron.deadline";
const CRON_HISTORY_LABEL = "swarmd.cron.history";

const DEFAULT_TIMEZONE = "UTC";
const DEFAULT_KEPT = { complete: 3, failed: 1 };
const KEPT_MAX = 100;

/**
 * Reads the number of successful and failed runs to keep, such as `3,1`. Returns null for other
 * texts.
 */
function parseKept(text: string): Schedule["kept"] | null {
  const [, complete, failed] = /^(\d{1,3}),(\d{1,3})$/.exec(text) ?? [];
  if (complete === undefined || failed === undefined) return null;
  const kept = { complete: Number(complete), failed: Number(failed) };
  return Math.max(kept.complete, kept.failed) <= KEPT_MAX ? kept : null;
}

/** Limits of characters for a cron expression and the name of a time zone. */
const CRON_LENGTH_MAX = 256;

const TOOL_PREFIX = "swarm.cronjob.";

/** Whether the labels enable swarm-cronjob for the service. */
function asksTool(labels: Labels): boolean {
  return GO_TRUE.includes(labels[`${TOOL_PREFIX}enable`]);
}

/** Reads the schedule from the labels of the tool swarm-cronjob. */
function scheduleOfTool(labels: Labels): Schedule | null {
  const text = labels[`${TOOL_PREFIX}schedule`]?.trim() ?? "";
  if (!asksTool(labels) || text === "") return null;
  const [, timezone = DEFAULT_TIMEZONE, expression = text] =
    /^(?:CRON_)?TZ=(\S+)\s+(.+)$/.exec(text) ?? [];
  const replicas = Number(labels[`${TOOL_PREFIX}replicas`] ?? 1);
  return {
    expression,
    timezone,
    overlap: GO_TRUE.includes(labels[`${TOOL_PREFIX}skip-running`]) ? "forbid" : "replace",
    deadlineMs: null,
    kept: DEFAULT_KEPT,
    replicas: Number.isSafeInteger(replicas) && replicas > 0 ? replicas : 1,
    asksTool: true,
    isForeign: true,
  };
}

function read(labels: Labels): Schedule | null {
  const expression = labels[CRON_LABEL];
  if (expression === undefined) return scheduleOfTool(labels);
  return {
    expression,
    timezone: labels[CRON_TIMEZONE_LABEL] ?? DEFAULT_TIMEZONE,
    overlap: labels[CRON_OVERLAP_LABEL] === "replace" ? "replace" : "forbid",
    deadlineMs: parseDurationMs(labels[CRON_DEADLINE_LABEL] ?? ""),
    kept: parseKept(labels[CRON_HISTORY_LABEL] ?? "") ?? DEFAULT_KEPT,
    replicas: 1,
    asksTool: asksTool(labels),
    isForeign: false,
  };
}

/** Refuses labels for a schedule on a service that cannot have one. */
function refuse({ labels, isJob, mode, replicas, restart }: CheckedService): void {
  if (labels[CRON_LABEL] === undefined) {
    const detail = Object.keys(labels).find(key => key.startsWith(`${CRON_LABEL}.`));
    if (detail === undefined) return;
    throw refusal(`label ${detail} has no effect without label ${CRON_LABEL}`);
  }
  // Like swarm-cronjob, accepts a service that is not a job if nothing keeps its tasks running between runs.
  const isIdle = mode === "global" || replicas === 0;
  if (isJob || (isIdle && restart.condition === "none")) return;
  throw refusal(
    `label ${CRON_LABEL} needs a job (mode replicated-job or global-job; a new service without ` +
      "replicas becomes one), or a service with restart condition none that is global or has 0 " +
      "replicas",
  );
}

export const SCHEDULE: ServiceOption<Schedule | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: CRON_LABEL,
      allowed: "a cron expression such as 0 3 * * *",
      effect: "The service runs at these times.",
      accepts: value => value.trim() !== "" && value.length <= CRON_LENGTH_MAX,
    },
    {
      key: CRON_TIMEZONE_LABEL,
      allowed: "a time zone such as Europe/Berlin",
      effect: "The time zone of the cron expression. Default: UTC.",
      accepts: value => value !== "" && value.length <= CRON_LENGTH_MAX,
    },
    {
      key: CRON_OVERLAP_LABEL,
      ...oneOf("forbid", "replace"),
      effect:
        "What happens if a run is still in progress when the next is due: nothing starts (forbid, " +
        "the default), or that run is stopped first (replace).",
    },
    {
      key: CRON_DEADLINE_LABEL,
      allowed: "a duration such as 90s, 10m or 1h30m",
      effect: "How late a run may start. Default: no limit.",
      accepts: value => parseDurationMs(value) !== null,
    },
    {
      key: CRON_HISTORY_LABEL,
      allowed:
        "how many successful and how many failed runs to keep, such as 3,1, and at most 100,100",
      effect: "How many finished runs keep their tasks and logs. Default: 3,1.",
      accepts: value => parseKept(value) !== null,
    },
  ],
  read,
  refuse,
};
