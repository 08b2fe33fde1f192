import { parseDurationMs } from "../../text/durations.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const FAILOVER_LABEL = "swarmd.failover";

/**
 * How many milliseconds a standby waits for the failed host before it takes over. 0: the default.
 * Infinity: it never takes over automatically.
 */
export const FAILOVER: ServiceOption<number> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: FAILOVER_LABEL,
      allowed: "a duration such as 5m, or never",
      effect:
        "How long a standby waits for a silent host before it takes over. With `never`, you promote it " +
        "yourself, and the service does not depend on the quorum. Default and minimum: 35s.",
      accepts: value => value === "never" || parseDurationMs(value) !== null,
    },
  ],
  read: ({ [FAILOVER_LABEL]: text = "" }) =>
    text === "never" ? Number.POSITIVE_INFINITY : (parseDurationMs(text) ?? 0),
};
