import { deepEqual } from "../../base/deep-equal.ts";
import { PLACEMENT, SERVICE_SPEC_SHAPE } from "../api/api-shapes.ts";
import type { Labels, Mount, RestartPolicy, ServiceSpec } from "../api/service-spec.ts";
import { fieldShape, type Shape } from "../api/shape.ts";
import { SERVICE_DEFAULTS } from "./defaults.ts";
import { withMounts } from "./edit-spec.ts";
import { hasSlotVolumes } from "./local-volumes.ts";
import { ALL_OPTIONS } from "./options/all-options.ts";
import { readService } from "./read-service.ts";

/**
 * Compares the meaning of specs. Docker's clients read a spec, change one field and send all of it
 * back. This adds or removes empty values (`null`, `[]`, `""`, Go's zero values) and words for
 * defaults. Such differences are not a change.
 */

/**
 * Whether the value means the same as an absent field. The *shape* describes the field: `unused` if it has
 * no effect, `usual` for its default, and `zero: "value"` if 0 and false differ from an absent field.
 */
function isUnset(shape: Shape | undefined, value: unknown): boolean {
  if (value === undefined || value === null || value === "" || shape?.unused) return true;
  if (value === 0 || value === false) return shape?.zero !== "value";
  if (value === shape?.usual) return true;
  if (typeof value !== "object") return false;
  return Object.entries(value).every(([name, item]) => isUnset(partOf(shape, name), item));
}

function partOf(shape: Shape | undefined, name: string): Shape | undefined {
  return shape?.kind === "list" ? shape.item : fieldShape(shape, name);
}

/** Whether two values of this shape have the same meaning. */
export function sameSpec(shape: Shape | undefined, a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (isUnset(shape, a) || isUnset(shape, b)) return isUnset(shape, a) && isUnset(shape, b);
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  if (Array.isArray(a) && Array.isArray(b) && a.length !== b.length) return false;
  const left = new Map<string, unknown>(Object.entries(a));
  const right = new Map<string, unknown>(Object.entries(b));
  for (const name of new Set([...left.keys(), ...right.keys()])) {
    if (!sameSpec(partOf(shape, name), left.get(name), right.get(name))) return false;
  }
  return true;
}

/** Caches `sameContainerFields`: planners compare the same specs again and again, and specs never change. */
const SAME_FIELDS = new WeakMap<ServiceSpec, WeakMap<ServiceSpec, boolean>>();

function sameContainerFields(a: ServiceSpec, b: ServiceSpec): boolean {
  const known = SAME_FIELDS.getOrInsertComputed(a, () => new WeakMap<ServiceSpec, boolean>());
  return known.getOrInsertComputed(b, () =>
    sameSpec(SERVICE_SPEC_SHAPE, containerFields(a), containerFields(b)),
  );
}

/**
 * Whether both specs lead to the same containers. The placement of the tasks does not matter.
 *
 * When a compose service gets a second replica, its anonymous volume `NAME-1` becomes
 * `NAME-{{.Task.Slot}}`. That changes nothing in slot 1, where a single replica usually runs, so it counts
 * as mere scaling. To decide whether a certain task may stay, pass its `slot`.
 */
export function sameTasks(a: ServiceSpec, b: ServiceSpec, slot = 1): boolean {
  if (sameContainerFields(a, b)) return true;
  return slot === 1 && sameContainerFields(inFirstSlot(a), inFirstSlot(b));
}

/** Caches `inFirstSlot`, whose results are keys of `SAME_FIELDS`. */
const IN_FIRST_SLOT = new WeakMap<ServiceSpec, ServiceSpec>();

/** The spec of a replicated compose service with the volumes of slot 1. Other specs stay unchanged. */
function inFirstSlot(spec: ServiceSpec): ServiceSpec {
  return IN_FIRST_SLOT.getOrInsertComputed(spec, () => {
    const service = readService(spec);
    const { isCompose, mode, schedule, mounts } = service;
    if (!isCompose || mode !== "replicated" || schedule !== null || !hasSlotVolumes(service))
      return spec;
    const resolved = mounts.map(mount =>
      mount.Source ? { ...mount, Source: mount.Source.replace("{{.Task.Slot}}", "1") } : mount,
    );
    return withMounts(spec, resolved);
  });
}

/** Whether an update from one spec to the other changes nothing. */
export function sameService(a: ServiceSpec, b: ServiceSpec): boolean {
  const nonContainerFields = ({ TaskTemplate, ...spec }: ServiceSpec): ServiceSpec => {
    const { Placement = {}, RestartPolicy } = TaskTemplate ?? {};
    return { ...spec, TaskTemplate: { Placement, RestartPolicy: withDefaults(RestartPolicy) } };
  };
  return (
    sameContainerFields(a, b) &&
    sameSpec(SERVICE_SPEC_SHAPE, nonContainerFields(a), nonContainerFields(b))
  );
}

/**
 * Returns the fields from which a task is made, without its placement and the credentials for its
 * image. A change of those two does not make a running task outdated. Nor does the order of the
 * mounts, which `docker service update` changes each time.
 */
function containerFields(spec: ServiceSpec): object {
  const { TaskTemplate, Networks, EndpointSpec, Labels } = spec;
  const { Placement: _where, ContainerSpec, RestartPolicy, ...task } = TaskTemplate ?? {};
  const { PullOptions: _credentials, Mounts, ...container } = ContainerSpec ?? {};
  const { takesNewRestartPolicy, usesIngress } = readService(spec);
  return {
    TaskTemplate: {
      ...task,
      RestartPolicy: takesNewRestartPolicy ? undefined : withDefaults(RestartPolicy),
      ContainerSpec: { ...container, Mounts: inOrder(Mounts) },
    },
    Networks,
    EndpointSpec,
    Labels: taskLabels(Labels),
    // When a service gets its first `swarmd.host`, its tasks must be replaced to join the ingress network.
    isOnIngress: usesIngress,
  };
}

/** Fills in the defaults of a restart policy, because Docker's clients read them and send them back. */
function withDefaults({ Condition, ...policy }: RestartPolicy = {}): RestartPolicy {
  const { restart } = SERVICE_DEFAULTS;
  const { condition, delayNs: Delay, maxAttempts: MaxAttempts, windowNs: Window } = restart;
  return { Delay, MaxAttempts, Window, ...policy, Condition: Condition || condition };
}

/** Sorts mounts by their targets, which are unique in a container. */
function inOrder(mounts: readonly Mount[] = []): readonly Mount[] {
  return [...mounts].sort((a, b) => ((a.Target ?? "") < (b.Target ?? "") ? -1 : 1));
}

/** The labels on which a container depends. */
function taskLabels(labels: Labels = {}): Labels {
  return Object.assign({}, ...ALL_OPTIONS.map(({ ofTasks }) => ofTasks?.(labels)));
}

/** Whether both specs put tasks on the same nodes. */
export function samePlacement(a: ServiceSpec, b: ServiceSpec): boolean {
  return sameSpec(PLACEMENT, a.TaskTemplate?.Placement, b.TaskTemplate?.Placement);
}

/** Whether both specs ask for the same published ports, networks and addresses. */
export function sameAddresses(a: ServiceSpec, b: ServiceSpec): boolean {
  return (
    deepEqual(a.EndpointSpec, b.EndpointSpec) &&
    deepEqual(a.TaskTemplate?.Networks, b.TaskTemplate?.Networks) &&
    deepEqual(a.Networks, b.Networks) &&
    deepEqual(readService(a).fixedAddresses, readService(b).fixedAddresses) &&
    deepEqual(readService(a).hostRoutes, readService(b).hostRoutes) &&
    deepEqual(readService(a).traefikRoutes, readService(b).traefikRoutes)
  );
}

/** Whether an update changes the deprecated `Networks` of the spec, but not `TaskTemplate.Networks`. */
export function changesOldNetworks(a: ServiceSpec, b: ServiceSpec): boolean {
  const isSame = (value: unknown, other: unknown): boolean =>
    JSON.stringify(value ?? []) === JSON.stringify(other ?? []);
  return (
    !isSame(a.Networks, b.Networks) && isSame(a.TaskTemplate?.Networks, b.TaskTemplate?.Networks)
  );
}
