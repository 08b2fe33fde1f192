import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const LEAVE_LABEL = "swarmd.data.leave";

function namesIn(text: string): readonly string[] {
  return text.split(",").map(name => name.trim());
}

/** The data that a service may leave behind. It is named, so a forgotten label allows no later change. */
export const LEFT_DATA: ServiceOption<readonly string[]> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: LEAVE_LABEL,
      allowed: "volumes or paths, separated by commas",
      effect:
        "A deployment may move the service from this data to an empty volume or directory. " +
        "The data is not removed.",
      accepts: value => !namesIn(value).includes(""),
    },
  ],
  read: ({ [LEAVE_LABEL]: text }) => (text === undefined ? [] : namesIn(text)),
};
