import { parseDurationMs } from "../../text/durations.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const CANARY_LABEL = "swarmd.update.canary";

/** How long an update watches its first new task before it replaces the others. 0 for no such wait. */
export const UPDATE_CANARY: ServiceOption<number> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: CANARY_LABEL,
      allowed: "a duration such as 90s, 10m or 1h30m",
      effect:
        "An update replaces one task first, and the others after it has run this long and is " +
        "ready. If it fails in that time, the update fails. Default: no canary.",
      accepts: value => parseDurationMs(value) !== null,
    },
  ],
  read: ({ [CANARY_LABEL]: text = "" }) => parseDurationMs(text) ?? 0,
};
