import { isDnsName } from "../../api/validate-names.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const PRE_START_LABEL = "swarmd.compose.pre-start";

/**
 * The full name of the service whose `pre_start` hook a job is. The label counts only if that service starts
 * after the job (`preStartHooks`), so it gives no power over other services.
 */
export const PRE_START: ServiceOption<string | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: PRE_START_LABEL,
      allowed: "the name of a service",
      effect:
        "The job is a pre_start hook of that service, which stops meanwhile if they share a " +
        "writable mount. Set by swarmd compose.",
      accepts: isDnsName,
    },
  ],
  read: ({ [PRE_START_LABEL]: name }, { isJob }) => (isJob ? (name ?? null) : null),
};
