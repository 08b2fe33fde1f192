import { isSwarmError } from "../../../base/errors.ts";
import type { NamedSpec, ServiceSpec } from "../../../model/api/service-spec.ts";
import { badRequestAs500 } from "../../../model/api/validate-errors.ts";
import { withTargets } from "../../../model/service/edit-spec.ts";
import { usesIngressIn } from "../../../model/service/host-routes.ts";
import { readService } from "../../../model/service/read-service.ts";
import { predefinedName } from "../../../model/state/predefined-networks.ts";
import type { Network, Service, Task } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { rpcError } from "../errors.ts";
import { findNetwork, visibleServices } from "../lookup.ts";

/** Refuses missing references. Secrets and configs must match by both id and name, networks by id. */
export function checkReferences(view: StateView, spec: ServiceSpec): void {
  const service = readService(spec);
  // An earlier version of a secret or config was renamed, and has its original name in `versionOf`.
  const secrets = service.secrets
    .filter(ref => {
      const row = view.table("secrets").get(ref.SecretID ?? "");
      return row === undefined || (row.versionOf ?? row.spec.Name) !== ref.SecretName;
    })
    .map(ref => ref.SecretName ?? "");
  refuseMissing("secret", secrets);
  const configs = service.configs
    .filter(ref => {
      const row = view.table("configs").get(ref.ConfigID ?? "");
      return row === undefined || (row.versionOf ?? row.spec.Name) !== ref.ConfigName;
    })
    .map(ref => ref.ConfigName ?? "");
  refuseMissing("config", configs);
  // `targetId` throws for a missing network and for the ingress network. Its result is not needed.
  for (const { Target } of service.networks) targetId(view, Target);
}

function refuseMissing(noun: string, names: readonly string[]): void {
  if (names.length === 0) return;
  const nouns = names.length === 1 ? noun : `${noun}s`;
  throw rpcError("invalid_argument", `${nouns} not found: ${names.join(", ")}`);
}

/** Replaces names and id prefixes of networks by ids. Refuses networks that services cannot use. */
export function resolveNetworks(view: StateView, spec: NamedSpec): NamedSpec {
  return withTargets(spec, target => targetId(view, target));
}

function targetId(view: StateView, target: string): string {
  const predefined = predefinedName(target);
  if (predefined !== null) return predefined;
  const network = findNetworkOf(view, target);
  if (isIngress(network)) {
    throw rpcError(
      "invalid_argument",
      `Service cannot be explicitly attached to the ingress network "${network.spec.Name}"`,
    );
  }
  return network.id;
}

/** Like `findNetwork`, but a missing network gives status 500, as in Docker. */
function findNetworkOf(view: StateView, target: string): Network {
  try {
    return findNetwork(view, target);
  } catch (error) {
    if (isSwarmError(error, "not_found")) throw badRequestAs500(error.message);
    throw error;
  }
}

export function isIngress(network: Network): boolean {
  return network.spec.Ingress === true;
}

/** The services whose spec passes the test `uses`, in order of id. */
export function servicesUsing(
  view: StateView,
  uses: (spec: ServiceSpec) => boolean,
): readonly Service[] {
  return [...visibleServices(view)].filter(service => uses(service.spec));
}

/** Refuses the removal of a secret or config that services refer to. */
export function refuseInUse(noun: string, name: string, users: readonly Service[]): void {
  if (users.length === 0) return;
  const services = users.length === 1 ? "service" : "services";
  const names = users.map(service => service.spec.Name).join(", ");
  throw rpcError(
    "invalid_argument",
    `${noun} '${name}' is in use by the following ${services}: ${names}`,
  );
}

/** Refuses the removal of a network that a service or a live task is on. */
export function refuseNetworkInUse(view: StateView, network: Network): void {
  const { id } = network;
  if (isIngress(network)) {
    const user = servicesUsing(view, spec => usesIngressIn(view, spec))[0];
    if (user === undefined) return;
    throw rpcError(
      "failed_precondition",
      `ingress network cannot be removed because service ${user.id} depends on it`,
    );
  }
  const user = servicesUsing(view, spec =>
    readService(spec).networks.some(ref => ref.Target === id),
  )[0];
  if (user !== undefined) {
    throw rpcError("failed_precondition", `network ${id} is in use by service ${user.id}`);
  }
  const task = liveTaskOn(view, id);
  if (task !== undefined) {
    throw rpcError("failed_precondition", `network ${id} is in use by task ${task}`);
  }
}

const LIVE_DESIRED = ["ready", "running"];

function liveTaskOn(view: StateView, networkId: string): string | undefined {
  for (const task of view.table("tasks").all()) {
    if (!LIVE_DESIRED.includes(task.desiredState)) continue;
    if (isOfRemovedService(view, task)) continue;
    if (task.networks.some(attachment => attachment.networkId === networkId)) return task.id;
  }
  return undefined;
}

/** The service is being removed, so its tasks will end, whatever their desired state. */
function isOfRemovedService(view: StateView, { serviceId }: Task): boolean {
  if (serviceId === "") return false;
  const service = view.table("services").get(serviceId);
  return service === undefined || service.pendingDelete;
}
