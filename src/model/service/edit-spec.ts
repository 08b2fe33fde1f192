import type {
  ContainerSpec,
  Driver,
  Mount,
  NamedSpec,
  NetworkAttachmentConfig,
  ServiceSpec,
  TaskSpec,
} from "../api/service-spec.ts";
import { registryOf } from "../text/reference.ts";
import { imagesOf } from "./images.ts";
import { givenName, isClusterImage } from "./options/cluster-image.ts";
import { STOPPED_LABEL } from "./options/compose.ts";
import { DATA_LABEL } from "./options/data.ts";
import { ALLOW_LABEL, USERS_LABEL } from "./options/host-guard.ts";
import { HOST_LABEL, REDIRECT_LABEL } from "./options/host-names.ts";
import { PUBLISH_ADDRESS_LABEL } from "./options/publish-address.ts";
import { CANARY_LABEL } from "./options/update-canary.ts";
import { readService } from "./read-service.ts";

/**
 * Functions that edit the spec of a service. Each returns a new spec, and keeps everything else as the
 * client sent it. A parameter `present` is the spec that the service has now.
 */

export function withTask<S extends ServiceSpec>(spec: S, fields: TaskSpec): S {
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...fields } };
}

export function withContainer<S extends ServiceSpec>(spec: S, fields: ContainerSpec): S {
  return withTask(spec, { ContainerSpec: { ...spec.TaskTemplate?.ContainerSpec, ...fields } });
}

/** For services of mode `replicated`. */
export function withReplicas<S extends ServiceSpec>(spec: S, replicas: number): S {
  return { ...spec, Mode: { Replicated: { Replicas: replicas } } };
}

export function withImage<S extends ServiceSpec>(spec: S, image: string): S {
  return withContainer(spec, { Image: image });
}

export function withMounts<S extends ServiceSpec>(spec: S, Mounts: readonly Mount[]): S {
  return withContainer(spec, { Mounts });
}

/**
 * A task spec as clients see it. If its image is a cluster image (one that no registry has), the digest
 * and the platforms are left out.
 */
export function withPlainImageName(task: TaskSpec): TaskSpec {
  const { ContainerSpec, Placement } = task;
  if (!isClusterImage(ContainerSpec?.Image ?? "")) return task;
  const { Platforms: _, ...placement } = Placement ?? {};
  return {
    ...task,
    ContainerSpec: { ...ContainerSpec, Image: givenName(ContainerSpec?.Image ?? "") },
    ...(Placement !== undefined && { Placement: placement }),
  };
}

/** Restores what `withPlainImageName` has hidden, because clients read a service and send all of it back. */
export function withStoredDigest<S extends ServiceSpec>(spec: S, present: ServiceSpec): S {
  const { ContainerSpec, Placement } = present.TaskTemplate ?? {};
  const image = ContainerSpec?.Image ?? "";
  if (!isClusterImage(image) || spec.TaskTemplate?.ContainerSpec?.Image !== givenName(image)) {
    return spec;
  }
  const { Platforms = [] } = Placement ?? {};
  const own = spec.TaskTemplate.Placement;
  const needsPlatforms = Platforms.length > 0 && (own?.Platforms ?? []).length === 0;
  const same = withImage(spec, image);
  return needsPlatforms ? withTask(same, { Placement: { ...own, Platforms } }) : same;
}

/** Makes an update replace all tasks and their containers without another change. */
export function recreated<S extends ServiceSpec>(spec: S): S {
  return withForceUpdate(spec, (spec.TaskTemplate?.ForceUpdate ?? 0) + 1);
}

function withForceUpdate<S extends ServiceSpec>(spec: S, ForceUpdate: number): S {
  return withTask(spec, { ForceUpdate });
}

export function withConstraint<S extends ServiceSpec>(spec: S, constraint: string): S {
  const { Placement = {} } = spec.TaskTemplate ?? {};
  const Constraints = [...(Placement.Constraints ?? []), constraint];
  return withTask(spec, { Placement: { ...Placement, Constraints } });
}

export function withConstraintsOf<S extends ServiceSpec>(spec: S, other: ServiceSpec): S {
  const { Constraints = [] } = other.TaskTemplate?.Placement ?? {};
  return withTask(spec, { Placement: { ...spec.TaskTemplate?.Placement, Constraints } });
}

export function withoutConstraint<S extends ServiceSpec>(spec: S, constraint: string): S {
  const { Placement = {} } = spec.TaskTemplate ?? {};
  if (!Placement.Constraints?.includes(constraint)) return spec;
  const Constraints = Placement.Constraints.filter(other => other !== constraint);
  return withTask(spec, { Placement: { ...Placement, Constraints } });
}

/** Copies `ForceUpdate` from the current spec, so that a spec from a file restarts nothing. */
export function withForceUpdateOf<S extends ServiceSpec>(spec: S, present: ServiceSpec = {}): S {
  return withForceUpdate(spec, present.TaskTemplate?.ForceUpdate ?? 0);
}

/** Replaces the id in each reference to a secret or config. */
export function withObjectIds<S extends ServiceSpec>(
  spec: S,
  idOf: (
    table: "secrets" | "configs",
    ref: { readonly id: string; readonly name: string },
  ) => string,
): S {
  const { Secrets, Configs } = spec.TaskTemplate?.ContainerSpec ?? {};
  const secrets = Secrets?.map(ref => {
    const { SecretID: id = "", SecretName: name = "" } = ref;
    return { ...ref, SecretID: idOf("secrets", { id, name }) };
  });
  const configs = Configs?.map(ref => {
    const { ConfigID: id = "", ConfigName: name = "" } = ref;
    return { ...ref, ConfigID: idOf("configs", { id, name }) };
  });
  return withContainer(spec, {
    ...(secrets && { Secrets: secrets }),
    ...(configs && { Configs: configs }),
  });
}

/** `docker stack deploy` notes the image of the stack's file here. */
export const IMAGE_NOTE = "com.docker.stack.image";
const OPERATIONAL_LABELS: readonly string[] = [IMAGE_NOTE, CANARY_LABEL, STOPPED_LABEL];

/**
 * Returns `spec` with those fields of `next` that a user with the role `operate` may change: the image, the
 * number of replicas, forced restarts, whether the service is stopped, and the canary label, which makes an
 * update try one task first. So is a restart policy that replaces no task, which `compose up` may change by
 * itself. If the result differs from `next`, the update needs a greater role.
 */
export function withOperationalFieldsOf(spec: ServiceSpec, next: ServiceSpec): ServiceSpec {
  // STORED(0.8): its jobs did not keep the volumes of their images, and the next `compose up` changes that.
  const { isCompose, isJob, schedule, data } = readService(spec);
  const wasDisposableJob = isCompose && (isJob || schedule !== null) && data === "disposable";
  const isNowKept = wasDisposableJob && readService(next).data === "keep";
  const keys = [...OPERATIONAL_LABELS, ...(isNowKept ? [DATA_LABEL] : [])];
  const labels = [
    ...Object.entries(spec.Labels ?? {}).filter(([key]) => !keys.includes(key)),
    ...Object.entries(next.Labels ?? {}).filter(([key]) => keys.includes(key)),
  ];
  const { ForceUpdate = 0, Placement, ContainerSpec, RestartPolicy = {} } = next.TaskTemplate ?? {};
  const replicas = next.Mode?.Replicated?.Replicas;
  const isReplicated = spec.Mode?.Replicated !== undefined && replicas !== undefined;
  const operated = withTask(withImage(spec, ContainerSpec?.Image ?? ""), {
    ForceUpdate,
    ...(readService(spec).takesNewRestartPolicy && { RestartPolicy }),
    // The platforms change with the image, because clients read them from its manifest.
    Placement: { ...spec.TaskTemplate?.Placement, Platforms: Placement?.Platforms ?? [] },
  });
  return {
    ...(isReplicated ? withReplicas(operated, replicas) : operated),
    Labels: Object.fromEntries(labels),
  };
}

/** Writes the default host name of a stateful service's containers into the spec, unless it has one. */
export function withHostname(spec: ServiceSpec): ServiceSpec {
  // `hostname` includes the default, and `container.Hostname` is only what the spec says.
  const { hostname, container } = readService(spec);
  return hostname === (container.Hostname ?? "")
    ? spec
    : withContainer(spec, { Hostname: hostname });
}

/** Sets the log driver if the spec has none. */
export function withLogDriver(spec: ServiceSpec, LogDriver: Driver): ServiceSpec {
  return spec.TaskTemplate?.LogDriver === undefined ? withTask(spec, { LogDriver }) : spec;
}

/** Replaces the `Target` of each network, its name or id, with the result of `resolve`. */
export function withTargets<S extends ServiceSpec>(
  spec: S,
  resolve: (target: string) => string,
): S {
  const resolved = (list: readonly NetworkAttachmentConfig[]): NetworkAttachmentConfig[] =>
    list.map(attachment => ({ ...attachment, Target: resolve(attachment.Target ?? "") }));
  const { Networks, TaskTemplate } = spec;
  const next = Networks === undefined ? spec : { ...spec, Networks: resolved(Networks) };
  const ofTasks = TaskTemplate?.Networks;
  return ofTasks === undefined ? next : withTask(next, { Networks: resolved(ofTasks) });
}

/** Sets the networks in the task template, and removes the deprecated list outside it. */
export function withNetworks(
  { Networks: _old, TaskTemplate, ...spec }: NamedSpec,
  networks: readonly NetworkAttachmentConfig[],
): NamedSpec {
  const { Networks: _ofTasks, ...task } = TaskTemplate ?? {};
  return { ...spec, TaskTemplate: networks.length > 0 ? { ...task, Networks: networks } : task };
}

/**
 * Credentials for the image (Docker's X-Registry-Auth header, base64). They are kept in
 * `ContainerSpec.PullOptions`, which no client may set or see. Empty: none.
 */
export function withRegistryAuth<S extends ServiceSpec>(spec: S, registryAuth: string): S {
  const { PullOptions: _, ...container } = spec.TaskTemplate?.ContainerSpec ?? {};
  const options = registryAuth === "" ? {} : { PullOptions: { RegistryAuth: registryAuth } };
  return withTask(spec, { ContainerSpec: { ...container, ...options } });
}

export function authOf(spec: ServiceSpec): string {
  return readService(spec).container.PullOptions?.RegistryAuth ?? "";
}

/**
 * Gives an earlier spec, as in a rollback, the registry credentials of one of the `present` specs, because
 * its own may have expired. That spec must use all registries of the earlier one, so that no token goes to
 * a registry for which it was not meant.
 */
export function withNewestAuth<S extends ServiceSpec>(
  earlier: S,
  present: readonly ServiceSpec[],
): S {
  const registriesOf = (spec: ServiceSpec): readonly string[] =>
    imagesOf(readService(spec))
      .filter(image => !isClusterImage(image))
      .map(registryOf);
  const needed = registriesOf(earlier);
  const source = present.find(
    candidate =>
      authOf(candidate) !== "" && needed.every(name => registriesOf(candidate).includes(name)),
  );
  return source === undefined || needed.length === 0
    ? earlier
    : withRegistryAuth(earlier, authOf(source));
}

/** Removes the registry credentials. The empty `PullOptions` shows that there were some. */
export function withoutAuth<S extends ServiceSpec>(spec: S): S {
  return withContainer(spec, { PullOptions: {} });
}

/** Updates at least this many tasks at a time. */
export function withParallelism<S extends ServiceSpec>(spec: S, least: number): S {
  const { parallelism } = readService(spec).update;
  // "All at once" is read as Infinity, and is 0 in a spec.
  const Parallelism = Number.isFinite(parallelism) ? Math.max(parallelism, least) : 0;
  return { ...spec, UpdateConfig: { ...spec.UpdateConfig, Parallelism } };
}

/** Copies the published ports of another spec, with their addresses. */
export function withPortsOf<S extends ServiceSpec>(spec: S, other: ServiceSpec): S {
  return {
    ...withLabel(spec, PUBLISH_ADDRESS_LABEL, other.Labels?.[PUBLISH_ADDRESS_LABEL]),
    EndpointSpec: { ...spec.EndpointSpec, Ports: other.EndpointSpec?.Ports ?? [] },
  };
}

/** Copies the host names of another spec, always together with their allow-list and password. */
export function withHostNamesOf<S extends ServiceSpec>(spec: S, other: ServiceSpec): S {
  const keys = [HOST_LABEL, REDIRECT_LABEL, ALLOW_LABEL, USERS_LABEL];
  return keys.reduce((changed, key) => withLabel(changed, key, other.Labels?.[key]), spec);
}

/** Without a value, removes the label. */
export function withLabel<S extends ServiceSpec>(
  spec: S,
  key: string,
  value: string | undefined,
): S {
  const { [key]: _old, ...labels } = spec.Labels ?? {};
  return { ...spec, Labels: value === undefined ? labels : { ...labels, [key]: value } };
}

/**
 * For a rollback to a spec whose secrets or configs are gone: replaces each of those with the one that
 * `present` mounts at the same path.
 */
export function withSuccessors<S extends ServiceSpec>(
  spec: S,
  present: ServiceSpec,
  isGone: (id: string) => boolean,
): S {
  const old = spec.TaskTemplate?.ContainerSpec ?? {};
  const next = present.TaskTemplate?.ContainerSpec ?? {};
  const Secrets = old.Secrets?.map(ref => {
    if (!isGone(ref.SecretID ?? "")) return ref;
    return next.Secrets?.find(({ File }) => File?.Name === ref.File?.Name) ?? ref;
  });
  const Configs = old.Configs?.map(ref => {
    if (!isGone(ref.ConfigID ?? "")) return ref;
    return next.Configs?.find(({ File }) => File?.Name === ref.File?.Name) ?? ref;
  });
  return withContainer(spec, { ...(Secrets && { Secrets }), ...(Configs && { Configs }) });
}
