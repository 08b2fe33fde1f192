import {
  labelsWith,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  oneOf,
  type ServiceOption,
} from "./option.ts";

/**
 * The reverse proxy reaches a service through the ingress network, which also leads out of the cluster. This
 * label closes that way. It is stored, and not derived from the service's networks, because a service that
 * an earlier release has deployed may depend on the way out.
 */
export const INTERNAL_LABEL = "swarmd.internal";

export const INTERNAL: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: INTERNAL_LABEL,
      ...oneOf("true"),
      effect:
        "The tasks answer the reverse proxy, but have no way out of the cluster. swarmd sets it on a " +
        "service with a host name whose networks are all internal, and removes it from others.",
    },
  ],
  read: labels => labels[INTERNAL_LABEL] === "true",
  ofTasks: labels => labelsWith(labels, key => key === INTERNAL_LABEL),
  novelty: { name: "internal services", version: "0.9", isUsed: isInternal => isInternal },
};
