import { deepEqual } from "../../../base/deep-equal.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { recreated, withLabel } from "../../../model/service/edit-spec.ts";
import {
  addressAdvice,
  hasOnly,
  hasOnlyIngressExit,
  isOnInternalNetworks,
  portsWithoutAddress,
  portText,
  privateUse,
} from "../../../model/service/exposure.ts";
import { isGuarded } from "../../../model/service/options/host-guard.ts";
import { INTERNAL_LABEL } from "../../../model/service/options/internal.ts";
import {
  addressesAt,
  hasAddress,
  hostIpOf,
  isNamed,
  nameOfPort,
  type PortName,
  withPublishAddresses,
} from "../../../model/service/options/publish-address.ts";
import { readService, type ServiceSettings } from "../../../model/service/read-service.ts";
import {
  completePort,
  isHostPort,
  type ServicePort,
  targetKey,
} from "../../../model/service/service-port.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { lastDownOf, releasesOf, removedByDown } from "../../../model/state/releases.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * Closes what a spec would newly expose (model/service/exposure.ts), whichever client has sent it. The result
 * depends only on that spec and on what the service has exposed so far, so a repeated request changes
 * nothing. Rollbacks and restores use stored specs, and do not pass here.
 */

const LOOPBACK = "127.0.0.1";
const EVERYWHERE = "0.0.0.0";

/** The service as it is, or as it was before `compose down`. */
interface Earlier {
  readonly spec: NamedSpec;
  readonly isOnInternalNetworks: boolean;
}

function earlierOf(view: StateView, { Name, Labels }: NamedSpec): Earlier | null {
  const present = view.serviceByName(Name)?.spec;
  if (present) return { spec: present, isOnInternalNetworks: isOnInternalNetworks(view, present) };
  const stack = stackOf(Labels);
  const spec = removedByDown(view, stack).find(removed => removed.Name === Name);
  if (spec === undefined) return null;
  // A network may have been created again with other settings. The `down` has recorded the old ones.
  const recorded = lastDownOf(releasesOf(view, stack))?.down?.networks ?? [];
  const wasInternal = (id: string): boolean =>
    (recorded.find(network => network.id === id) ?? view.table("networks").get(id))?.spec
      .Internal === true;
  return { spec, isOnInternalNetworks: hasOnly(readService(spec), wasInternal) };
}

function keyOf(port: ServicePort): string {
  return `${port.PublishedPort}:${targetKey(port)}`;
}

/** The spec to store. The networks of `sent` must be resolved. */
export function withClosedPorts(view: StateView, sent: NamedSpec): NamedSpec {
  const earlier = earlierOf(view, sent);
  const isInternal = isOnInternalNetworks(view, sent);
  const wasInternal = earlier?.isOnInternalNetworks ? earlier.spec : undefined;
  // Swarm mode publishes the ports of internal services, and docker compose does not.
  const published =
    isInternal && readService(sent).isCompose ? withoutNewPorts(sent, wasInternal) : sent;
  const bound = withPrivatePortsBound(published, readService(earlier?.spec));
  const hadWayOut =
    wasInternal !== undefined &&
    hasOnlyIngressExit(view, wasInternal) &&
    !readService(wasInternal).isInternal;
  const isShut =
    isInternal && hasOnlyIngressExit(view, bound) && (readService(sent).isInternal || !hadWayOut);
  const spec =
    isShut === readService(bound).isInternal
      ? bound
      : withLabel(bound, INTERNAL_LABEL, isShut ? "true" : undefined);
  const present = view.serviceByName(sent.Name)?.spec;
  return present === undefined ? spec : withHostPortsRebound(spec, present);
}

function withoutNewPorts(spec: NamedSpec, earlier: NamedSpec | undefined): NamedSpec {
  const kept = new Set(readService(earlier).ports.map(keyOf));
  const { Ports: asked = [] } = spec.EndpointSpec ?? {};
  const Ports = asked.filter(port => kept.has(keyOf(completePort(port))));
  if (Ports.length === asked.length) return spec;
  return withoutStaleAddresses({ ...spec, EndpointSpec: { ...spec.EndpointSpec, Ports } }, spec);
}

/**
 * Binds private ports without an address to 127.0.0.1, except those that were open and private before. A new
 * password or allow-list ends that exception, because the port would bypass it.
 */
function withPrivatePortsBound(spec: NamedSpec, earlier: ServiceSettings): NamedSpec {
  const service = readService(spec);
  const isNewlyGuarded = isGuarded(service.hostGuard) && !isGuarded(earlier.hostGuard);
  const guarded = new Set(isNewlyGuarded ? service.hostRoutes.map(({ target }) => target) : []);
  const exposed = new Set(
    portsWithoutAddress(earlier)
      .filter(port => privateUse(earlier, port) !== null && !guarded.has(port.TargetPort))
      .map(keyOf),
  );
  const names = portsWithoutAddress(service)
    .filter(port => privateUse(service, port) !== null && !exposed.has(keyOf(port)))
    .map(nameOfPort);
  return withAddresses(spec, names, [LOOPBACK]);
}

function withAddresses(
  spec: NamedSpec,
  names: readonly PortName[],
  addresses: readonly string[],
): NamedSpec {
  if (names.length === 0) return spec;
  const changed = new Map(names.map(name => [name, addresses]));
  return { ...spec, Labels: withPublishAddresses(spec.Labels ?? {}, changed) };
}

/**
 * Removes the addresses of ports that `present` publishes and `spec` does not. `docker service update
 * --publish-rm` leaves them in the label.
 */
export function withoutStaleAddresses(spec: NamedSpec, present: NamedSpec): NamedSpec {
  const publishes = (version: NamedSpec, name: PortName): boolean =>
    readService(version).ports.some(port => isNamed(port, name));
  const names = [...readService(spec).publishAddresses.byPort.keys()];
  return withAddresses(
    spec,
    names.filter(name => publishes(present, name) && !publishes(spec, name)),
    [],
  );
}

/**
 * Replaces the tasks if a host port gets other addresses, because the Engine binds it when it creates the
 * container. To write `0.0.0.0` for an open port replaces nothing.
 */
export function withHostPortsRebound(spec: NamedSpec, present: NamedSpec): NamedSpec {
  const bindingsOf = ({
    ports,
    publishAddresses,
  }: ServiceSettings): readonly (readonly string[])[] =>
    ports.filter(isHostPort).map(port => {
      const addresses = addressesAt(publishAddresses, port).map(hostIpOf);
      return addresses.length === 0 ? [EVERYWHERE] : addresses;
    });
  const isSame = deepEqual(bindingsOf(readService(spec)), bindingsOf(readService(present)));
  return isSame || !sameTasks(present, spec) ? spec : recreated(spec);
}

/** Tells what `withClosedPorts` has changed, and how to undo it. What `present` has already is left out. */
export function closingNotes(
  sent: NamedSpec,
  stored: NamedSpec,
  present?: NamedSpec,
): readonly string[] {
  const asked = readService(sent);
  const now = readService(stored);
  const before = readService(present);
  const kept = new Set(now.ports.map(keyOf));
  const dropped = asked.ports.filter(port => !kept.has(keyOf(port)));
  const isClosedIn = ({ publishAddresses }: ServiceSettings, port: ServicePort): boolean =>
    addressesAt(publishAddresses, port).join() === LOOPBACK;
  const bound = portsWithoutAddress(asked)
    .filter(port => hasAddress(now.publishAddresses, port) && !isClosedIn(before, port))
    .flatMap(port => {
      const use = privateUse(now, port);
      if (use === null) return [];
      const advice = `To open it, write ${addressAdvice(port, EVERYWHERE)}`;
      return `${portText(port)} (${use}) is published only at ${LOOPBACK}. ${advice}`;
    });
  const cure = "because all its networks are internal. To change that, add one that is not";
  return [
    ...new Set(bound),
    ...(dropped.length > 0
      ? [`${[...new Set(dropped.map(portText))].join(", ")} will not be published, ${cure}`]
      : []),
    ...(now.isInternal && !asked.isInternal && !before.isInternal
      ? [`it answers its visitors but cannot connect to the outside, ${cure}`]
      : []),
  ].map(note => `${sent.Name}: ${note}`);
}
