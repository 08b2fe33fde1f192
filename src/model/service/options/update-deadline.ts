import { parseDurationMs } from "../../text/durations.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

const DEADLINE_LABEL = "swarmd.update.deadline";
const DEFAULT_DEADLINE_MS = 600_000;

/** The time after which a new task that is not running counts as failed. Infinity for no limit. */
export const UPDATE_DEADLINE: ServiceOption<number> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: DEADLINE_LABEL,
      allowed: "a duration such as 90s, 10m or 1h30m, or 0 for none",
      effect:
        "A new task that is not running by then counts as a failure of the update. Default: 10m.",
      accepts: value => parseDurationMs(value) !== null,
    },
  ],
  read: ({ [DEADLINE_LABEL]: text = "" }) => {
    const deadlineMs = parseDurationMs(text) ?? DEFAULT_DEADLINE_MS;
    return deadlineMs === 0 ? Number.POSITIVE_INFINITY : deadlineMs;
  },
};
