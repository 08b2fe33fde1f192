import type { PortConfig } from "../api/service-spec.ts";
import type { Service } from "../state/rows.ts";
import { readService } from "./read-service.ts";
import { isHostPort, publishedKey, targetKey } from "./service-port.ts";

/**
 * The published ports that other services cannot use: those that the allocator has assigned, and
 * those in the spec. They differ while the allocator has not handled a changed spec.
 */
export function heldPorts(service: Service): readonly PortConfig[] {
  const asked = readService(service.spec).ports;
  return [...service.endpoint.ports, ...asked].filter(port => publishedKey(port) !== null);
}

/**
 * The published ports that the service has and will keep: those in its spec, and those that the allocator
 * has chosen for it. Ports that a changed spec no longer has become free with the next allocation.
 */
function keptPorts({ spec, endpoint }: Service): readonly PortConfig[] {
  const asked = readService(spec).ports;
  const unnumbered = new Set(asked.filter(port => publishedKey(port) === null).map(targetKey));
  return [...asked, ...endpoint.ports.filter(port => unnumbered.has(targetKey(port)))];
}

/** A requested published port, and the service that already has it. */
export interface PortConflict {
  readonly port: PortConfig;
  readonly service: Service;
}

/**
 * The first of the ports that another service has already. An ingress port conflicts with every use of
 * its number. Two host ports do not conflict, because the scheduler puts their tasks on different
 * nodes.
 *
 * @param portsOf - returns the ports that a service does not share.
 */
export function findPortConflict(
  ports: readonly PortConfig[],
  others: Iterable<Service>,
  portsOf: (service: Service) => readonly PortConfig[] = keptPorts,
): PortConflict | null {
  const asked = new Map<string, PortConfig>();
  for (const port of ports) {
    const key = publishedKey(port);
    if (key !== null) asked.set(key, port);
  }
  if (asked.size === 0) return null;
  for (const service of others) {
    for (const port of portsOf(service)) {
      const same = asked.get(publishedKey(port) ?? "");
      if (same === undefined || (isHostPort(same) && isHostPort(port))) continue;
      return { port, service };
    }
  }
  return null;
}

/** Docker's error (SwarmKit controlapi/service.go checkPortConflicts). */
export function portConflictMessage({ port, service }: PortConflict): string {
  const how = isHostPort(port) ? "a host-published port" : "an ingress port";
  const holder = `'${service.spec.Name}' (${service.id})`;
  return `port '${port.PublishedPort}' is already in use by service ${holder} as ${how}`;
}
