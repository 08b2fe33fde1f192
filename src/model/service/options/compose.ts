import { badRequest } from "../../api/validate-errors.ts";
import {
  type CheckedService,
  labelsWith,
  NO_CLAIMS,
  NO_CONFLICTS,
  OPTION_DEFAULTS,
  oneOf,
  type ServiceOption,
} from "./option.ts";
import { filesOf } from "./project-files.ts";

/** `swarmd compose` gives this label to all services of a project. */
export const COMPOSE_LABEL = "swarmd.compose";

/** Remembers the VOLUME paths of the image, so that an unchanged image need not be read again. */
export const IMAGE_VOLUMES_LABEL = "swarmd.compose.volumes";

/** Marks a service that `swarmd compose stop` has stopped, and remembers its replicas. */
export const STOPPED_LABEL = "swarmd.compose.stopped";

/** The image that `swarmd compose pull` has found for the next deployment. */
export const PULLED_LABEL = "swarmd.compose.pulled";

/**
 * Validates the mounts that get files of the project, such as `./conf`. Their service needs the compose
 * label, because only such services get these files.
 */
function checkProjectFiles({ labels, mounts }: CheckedService): void {
  for (const mount of mounts.filter(other => filesOf(other) !== null)) {
    const { Type = "volume", Source, Target, ImageOptions } = mount;
    const subject = `the mount at ${Target} has files of a project`;
    if (labels[COMPOSE_LABEL] !== "true") {
      throw badRequest(`${subject}, so the service needs the label ${COMPOSE_LABEL}=true`);
    }
    if (ImageOptions?.Subpath) {
      throw badRequest(`${subject}, so it cannot have a subpath`);
    }
    const isNamedVolume = Type === "volume" && Boolean(Source);
    if (Type !== "image" && !isNamedVolume) {
      throw badRequest(`${subject}, so it needs a named volume`);
    }
  }
}

export const COMPOSE: ServiceOption<boolean> = {
  ...OPTION_DEFAULTS,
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
    {
      key: IMAGE_VOLUMES_LABEL,
      allowed: "paths, one on each line",
      effect: "The volumes that the image declares. Set by swarmd compose.",
      accepts: () => true,
    },
    {
      key: STOPPED_LABEL,
      allowed: "a number",
      effect: "The replicas that a stopped service gets back. Set by swarmd compose stop.",
      accepts: value => /^\d{1,9}$/.test(value),
    },
    {
      key: PULLED_LABEL,
      allowed: "an image with its digest",
      effect: "The image that the next swarmd compose up deploys. Set by swarmd compose pull.",
      accepts: value => value.includes("@"),
    },
  ],
  read: labels => labels[COMPOSE_LABEL] === "true",
  refuse: checkProjectFiles,
  ofTasks: labels => labelsWith(labels, key => key === COMPOSE_LABEL),
};
