import {
  afterFirst,
  labels,
  type Mask,
  masked,
  unmasked,
  variables,
  whole,
} from "../access/masks.ts";
import type { ServiceSpec } from "../api/service-spec.ts";

/**
 * The fields of a service that roles below `deploy` may not read. Clients fill in `${PASSWORD}` before they
 * send a spec, so the leader cannot know where a password is, and hides all free text. Names and paths stay:
 * those of images, hosts, volumes, networks and secrets.
 */

export const MOUNT_MASK: Mask = {
  VolumeOptions: { Labels: labels, DriverConfig: { Options: whole } },
};

const SERVICE_MASK: Mask = {
  Labels: labels,
  Networks: { DriverOpts: whole },
  TaskTemplate: {
    LogDriver: { Options: whole },
    Networks: { DriverOpts: whole },
    ContainerSpec: {
      Env: variables,
      Command: whole,
      Args: whole,
      Healthcheck: { Test: afterFirst },
      Labels: labels,
      Mounts: MOUNT_MASK,
      Hostname: whole,
      Dir: whole,
      User: whole,
      Hosts: whole,
      Sysctls: whole,
    },
  },
};

export function withoutValues<S extends ServiceSpec>(spec: S): S {
  return masked(SERVICE_MASK, spec);
}

/** Puts the stored values of `present` in place of the hidden ones, in a spec that is not validated yet. */
export function withStoredValues(sent: unknown, present: ServiceSpec): unknown {
  return unmasked(SERVICE_MASK, sent, present);
}
