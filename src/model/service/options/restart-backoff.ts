import { parseDurationMs } from "../../text/durations.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

const BACKOFF_LABEL = "swarmd.restart.backoff";
const DEFAULT_LIMIT_MS = 300_000;

/** The longest restart delay after repeated fast failures. 0 if the delay does not grow. */
export const RESTART_BACKOFF: ServiceOption<number> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: BACKOFF_LABEL,
      allowed: "on, off, or the longest delay as a duration such as 90s or 10m",
      effect:
        "The restart delay doubles after repeated fast failures, up to this limit. on, the default, " +
        "means 5 minutes; off gives swarm mode's constant delay.",
      accepts: value => ["on", "off"].includes(value) || parseDurationMs(value) !== null,
    },
  ],
  read: ({ [BACKOFF_LABEL]: text = "on" }) =>
    text === "off" ? 0 : (parseDurationMs(text) ?? DEFAULT_LIMIT_MS),
};
