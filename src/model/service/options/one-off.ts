import { refusal } from "../../api/validate-errors.ts";
import { COMPOSE_LABEL } from "./compose.ts";
import { NO_CLAIMS, NO_CONFLICTS, OPTION_DEFAULTS, oneOf, type ServiceOption } from "./option.ts";

export const RUN_LABEL = "swarmd.run";

/**
 * `waiting`: the container is created but not started, so that a client can attach before its first
 * output.
 */
export type OneOff = "waiting" | "started";

/** A job that runs one container for a user, like `docker run --rm`. It is not part of any release. */
export const ONE_OFF: ServiceOption<OneOff | null> = {
  ...OPTION_DEFAULTS,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: RUN_LABEL,
      ...oneOf("waiting", "started"),
      effect:
        "The job's container starts when the value is started. The job is removed an hour after " +
        "it has ended or begun to wait. Set by swarmd run and swarmd compose run.",
    },
  ],
  read: ({ [RUN_LABEL]: value }) => (value === "waiting" || value === "started" ? value : null),
  refuse: ({ labels, mode }) => {
    if (labels[RUN_LABEL] === undefined) return;
    if (mode === "replicated-job" && labels[COMPOSE_LABEL] !== undefined) return;
    throw refusal(`label ${RUN_LABEL} needs mode replicated-job and the label ${COMPOSE_LABEL}`);
  },
};
