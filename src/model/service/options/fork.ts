import { type HostRoute, parseHostRoutes } from "./host-names.ts";
import {
  labelsWith,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  type ServiceOption,
} from "./option.ts";

/** On the services, networks and volumes of a fork. Its value is the name of production. */
export const FORK_LABEL = "swarmd.fork";

/** The project of whose fork the service is a part. Null for any other service. */
export const FORK: ServiceOption<string | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: FORK_LABEL,
      allowed: "the name of a project",
      effect: "The service belongs to a sealed copy of that project. Set by swarmd compose fork.",
      accepts: value => value !== "",
    },
  ],
  read: labels => labels[FORK_LABEL] ?? null,
  ofTasks: labels => labelsWith(labels, key => key === FORK_LABEL),
  novelty: { name: "forks", version: "0.9", isUsed: of => of !== null },
};

export const FORK_SITE_LABEL = "swarmd.fork.site";

/** The sites that the service would have in production. The reverse proxy does not serve them. */
export const FORK_SITES: ServiceOption<readonly HostRoute[]> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: FORK_SITE_LABEL,
      allowed: "host names, as in swarmd.host",
      effect:
        "The names with which swarmd checks the service in a fork. No visitor reaches them. Set by swarmd.",
      accepts: value => parseHostRoutes(value) !== null,
    },
  ],
  read: labels => parseHostRoutes(labels[FORK_SITE_LABEL] ?? "") ?? [],
  novelty: { name: "forks", version: "0.9", isUsed: routes => routes.length > 0 },
};
