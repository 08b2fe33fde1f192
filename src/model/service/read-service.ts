import type { ServiceSpec } from "../api/service-spec.ts";
import {
  type DockerRestart,
  type DockerSettings,
  type DockerUpdate,
  readDockerSettings,
} from "./docker-settings.ts";
import { type OptionValues, readOptions } from "./options/all-options.ts";
import { STOPPED_LABEL } from "./options/compose.ts";
import { shortName } from "./options/stateful.ts";
import { type Policies, policiesOf } from "./policies.ts";

export interface RestartPolicyMs extends DockerRestart {
  /** The longest delay after repeated fast failures. Equal to delayMs if backoff is off. */
  readonly maxDelayMs: number;
}

export interface UpdatePolicy extends Omit<DockerUpdate, "order"> {
  /** `prepare-first`: the old task stops when the container of the new one is ready to start. */
  readonly order: DockerUpdate["order"] | "prepare-first";
  /** A new task that is not running by then counts as failed; Infinity for no limit. */
  readonly deadlineMs: number;
}

/** All settings of a service. None is missing: those that the spec lacks have their defaults. */
export interface ServiceSettings
  extends Omit<DockerSettings, "restart" | "update" | "rollback">,
    OptionValues,
    Policies {
  readonly restart: RestartPolicyMs;
  readonly update: UpdatePolicy;
  readonly rollback: UpdatePolicy;
  /** The template for the containers' host name; empty for that of the Engine. */
  readonly hostname: string;
  /** Like `replicas`, but also right for a stopped service in the form of the API (stopped-spec.ts). */
  readonly startedReplicas: number;
}

function settingsOf(spec: ServiceSpec): ServiceSettings {
  const docker = readDockerSettings(spec);
  const options = readOptions(docker);
  const { restart, container } = docker;
  const { stateful, restartBackoffMs, updateDeadlineMs: deadlineMs } = options;
  // Like docker compose, get the image before stopping the old container. Not with a fixed address,
  // which two containers cannot share.
  const mayPrepare = options.isCompose && !docker.isJob && options.fixedAddresses.length === 0;
  const policyOf = (policy: DockerUpdate): UpdatePolicy => {
    const { parallelism, delayMs, monitorMs, failureAction, maxFailureRatio } = policy;
    const preparesFirst = stateful || (mayPrepare && policy.order === "stop-first");
    const order = preparesFirst ? "prepare-first" : policy.order;
    return { parallelism, delayMs, monitorMs, failureAction, maxFailureRatio, order, deadlineMs };
  };
  // `Object.assign`, because spreading this many fields takes five times as long.
  return Object.assign(docker, options, policiesOf(docker, options), {
    // The reverse proxy reaches services through the ingress network, like other connections from outside.
    usesIngress: docker.usesIngress || options.hostRoutes.length > 0,
    restart: { ...restart, maxDelayMs: Math.max(restart.delayMs, restartBackoffMs) },
    startedReplicas: docker.replicas || Number(docker.labels[STOPPED_LABEL] ?? 0),
    update: policyOf(docker.update),
    rollback: policyOf(docker.rollback),
    hostname: container.Hostname || (stateful ? `${shortName(docker)}-{{.Task.Slot}}` : ""),
  });
}

/** Specs never change, so each is read once. */
const known = new WeakMap<ServiceSpec, ServiceSettings>();

/** For a task whose spec is no longer stored. */
const NO_SPEC: ServiceSpec = {};

/** Returns the settings of a service, cached by spec. All other code reads specs through this function. */
export function readService(spec: ServiceSpec = NO_SPEC): ServiceSettings {
  return known.getOrInsertComputed(spec, settingsOf);
}
