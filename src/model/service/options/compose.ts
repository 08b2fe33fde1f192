import { fieldsFor } from "../../state/state-feature.ts";
import {
  labelsWith,
  NO_CLAIMS,
  NO_CONFLICTS,
  NOTHING_ELSE,
  oneOf,
  type ServiceOption,
} from "./option.ts";

/** `swarmd compose` gives this label to all services of a project. */
export const COMPOSE_LABEL = "swarmd.compose";

/** An earlier release would stop unhealthy containers, and forget the files of projects. */
export const COMPOSE_FEATURE = "compose projects";

export const COMPOSE: ServiceOption<boolean> = {
  ...NOTHING_ELSE,
  claims: NO_CLAIMS,
  conflicts: NO_CONFLICTS,
  labels: [
    {
      key: COMPOSE_LABEL,
      ...oneOf("true"),
      effect:
        "Tasks behave like containers of docker compose: an unhealthy one keeps running, the " +
        "service's name leads a task to itself, and variables are not templates. Set by swarmd compose.",
    },
  ],
  read: labels => labels[COMPOSE_LABEL] === "true",
  ofTasks: labels => labelsWith(labels, key => key === COMPOSE_LABEL),
  ability: { name: COMPOSE_FEATURE, isNeeded: isCompose => isCompose, field: "compose" },
  features: [
    {
      name: COMPOSE_FEATURE,
      isIn: change => fieldsFor("services", change)?.spec?.Labels?.[COMPOSE_LABEL] !== undefined,
    },
  ],
};
