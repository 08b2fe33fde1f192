import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const HOST_CHECK_LABEL = "swarmd.host.check";
/** Visible ASCII, as in the first line of a request. */
const PATH = /^\/[!-~]{0,1000}$/;

/** The path that swarmd requests to check a service's sites. Empty: each site's own path. Null: no check. */
export const HOST_CHECK: ServiceOption<string | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: HOST_CHECK_LABEL,
      allowed: "a path such as /up, or off",
      effect:
        "What swarmd requests to see whether a new version or a replica of a site works. The default is " +
        "the site's own path.",
      accepts: value => value === "off" || PATH.test(value),
    },
  ],
  read: ({ [HOST_CHECK_LABEL]: text = "" }) => {
    if (text === "off") return null;
    return PATH.test(text) ? text : "";
  },
};
