import type { Labels } from "../../api/service-spec.ts";
import { parseNetworks } from "../../text/address-list.ts";
import { NO_CONFLICTS, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/** Service label with the networks from which visitors may come. */
export const ALLOW_LABEL = "swarmd.host.allow";
/** Service label with the secret that has the users and their passwords. */
export const USERS_LABEL = "swarmd.host.users";

/** Limit of networks in one list. */
export const ALLOWED_MAX = 256;
const SECRET_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,63}$/;

/** Who may visit the host names of a service. A visitor must pass both the allow-list and the password. */
export interface HostGuard {
  /** Absent: all addresses. */
  readonly allow?: readonly string[];
  /** The secret as the label names it. Absent: no password is needed. */
  readonly users?: string;
}

export function isGuarded({ allow, users }: HostGuard): boolean {
  return allow !== undefined || users !== undefined;
}

const OPEN: HostGuard = {};

function read({ [ALLOW_LABEL]: allow, [USERS_LABEL]: users }: Labels): HostGuard {
  if (allow === undefined && users === undefined) return OPEN;
  return {
    // An invalid list admits nobody.
    ...(allow !== undefined && { allow: parseNetworks(allow, ALLOWED_MAX) ?? [] }),
    ...(users !== undefined && { users }),
  };
}

export const HOST_GUARD: ServiceOption<HostGuard> = {
  ...OPTION_DEFAULTS,
  claims: ({ users }) => (users === undefined ? [] : [{ kind: "secret of users", name: users }]),
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: ALLOW_LABEL,
      allowed: `up to ${ALLOWED_MAX} comma-separated IP addresses or networks, such as 192.0.2.0/24`,
      effect: "Only visitors from these addresses reach the service by its host names.",
      accepts: value => parseNetworks(value, ALLOWED_MAX) !== null,
    },
    {
      key: USERS_LABEL,
      allowed: "the name of a secret",
      effect:
        "The service's host names ask for a password. The secret has a line user:password for each user.",
      accepts: value => SECRET_NAME.test(value),
    },
  ],
  read,
};
