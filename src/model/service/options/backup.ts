import type { Labels } from "../../api/service-spec.ts";
import { refusal } from "../../api/validate-errors.ts";
import type { Retention } from "../../state/bucket-rows.ts";
import { parseDurationMs } from "../../text/durations.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/** The labels `swarmd.backup*`, which say when and how a service's volumes are backed up. */

export const BACKUP_LABEL = "swarmd.backup";
const KEEP_LABEL = "swarmd.backup.keep";
export const PAUSE_LABEL = "swarmd.backup.pause";
export const BEFORE_LABEL = "swarmd.backup.before";
export const SKIP_LABEL = "swarmd.backup.skip";

/** What the labels of one service say. Null: the label is absent. */
export interface BackupLabels {
  /** A cron expression, or `off`. */
  readonly schedule: string | null;
  readonly keep: Retention | null;
  /** 0: the containers are not paused. */
  readonly pauseMs: number | null;
  /** A shell command that runs in a task before each backup, such as a database dump. */
  readonly before: string | null;
  /** The targets of mounts whose volumes are not backed up. */
  readonly skipped: readonly string[];
}

const PAUSE_MAX_MS = 600_000;
const SCHEDULE_LENGTH_MAX = 256;
const COMMAND_LENGTH_MAX = 4_096;

/** Parses a value such as `48h` or `24h,14d,8w`. Null if it is invalid. */
function parseRetention(text: string): Retention | null {
  const [, hours, days = 0, weeks = 0] =
    /^([1-9]\d{0,2})h(?:,(\d{1,3})d)?(?:,(\d{1,3})w)?$/.exec(text) ?? [];
  if (hours === undefined) return null;
  return { hours: Number(hours), days: Number(days), weeks: Number(weeks) };
}

function parsePause(text: string): number | null {
  if (text === "none") return 0;
  const ms = parseDurationMs(text) ?? 0;
  return ms > 0 && ms <= PAUSE_MAX_MS ? ms : null;
}

const NO_LABELS: BackupLabels = {
  schedule: null,
  keep: null,
  pauseMs: null,
  before: null,
  skipped: [],
};
export const BACKUP_LABELS = [BACKUP_LABEL, KEEP_LABEL, PAUSE_LABEL, BEFORE_LABEL, SKIP_LABEL];

function read(labels: Labels): BackupLabels {
  if (BACKUP_LABELS.every(key => labels[key] === undefined)) return NO_LABELS;
  return {
    schedule: labels[BACKUP_LABEL] ?? null,
    keep: parseRetention(labels[KEEP_LABEL] ?? ""),
    pauseMs: parsePause(labels[PAUSE_LABEL] ?? ""),
    before: labels[BEFORE_LABEL] ?? null,
    skipped: labels[SKIP_LABEL]?.split(",") ?? [],
  };
}

export const BACKUP: ServiceOption<BackupLabels> = {
  ...OPTION_DEFAULTS,
  // The option needs no extra rights, because the `before` command runs in the service's own container.
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: BACKUP_LABEL,
      allowed: "off, or a cron expression in UTC such as @daily or 0 3 * * *",
      effect:
        "When the service's kept volumes and host directories are backed up. Default: @hourly.",
      accepts: value => value.trim() !== "" && value.length <= SCHEDULE_LENGTH_MAX,
    },
    {
      key: KEEP_LABEL,
      allowed: "hours, and optionally days and weeks, such as 48h or 24h,14d,8w",
      effect:
        "All backups of these hours are kept, and one for each day and week. Default: 24h,14d,8w.",
      accepts: value => parseRetention(value) !== null,
    },
    {
      key: PAUSE_LABEL,
      allowed: "none, or a duration of at most 10m such as 30s",
      effect:
        "The longest pause of the containers for a backup. none copies files while they change, " +
        "which damages a database. Default: 5s.",
      accepts: value => parsePause(value) !== null,
    },
    {
      key: BEFORE_LABEL,
      allowed: `a shell command of at most ${COMMAND_LENGTH_MAX} characters`,
      effect: "Runs in a task before each backup, such as a dump. If it fails, the backup fails.",
      accepts: value => value.trim() !== "" && value.length <= COMMAND_LENGTH_MAX,
    },
    {
      key: SKIP_LABEL,
      allowed: "targets of the service's mounts, separated by commas",
      effect: "The volumes and directories at these paths are not backed up.",
      accepts: value => value.split(",").every(path => path.startsWith("/")),
    },
  ],
  read,
  refuse: ({ labels, mounts }) => {
    const targets = new Set(mounts.map(({ Target }) => Target));
    const unmounted = read(labels).skipped.find(path => !targets.has(path));
    if (unmounted !== undefined)
      throw refusal(`label ${SKIP_LABEL}: nothing is mounted at ${unmounted}`);
  },
};

/** The schedule of a volume that gets no backups. */
export const OFF = "off";
