import { hasCallers } from "./callers.ts";
import type { PortRange } from "./options/exposed-ports.ts";
import type { ServiceSettings } from "./read-service.ts";
import { hasCheck } from "./start-order.ts";

/**
 * Without a health check, a task counts as running as soon as its process starts, and an update would
 * continue too early. So a new task must first listen on the declared ports that the old task listened
 * on. A declared port alone is not enough, because the program may not use it.
 */

/**
 * Whether new tasks must listen before they count as running. Other services behave as in swarm mode.
 * `main` is set only for a companion (a sidecar), which shares the network of that main service.
 */
export function awaitsListening({ isCompose, hostRoutes, isJob, main }: ServiceSettings): boolean {
  return (isCompose || hostRoutes.length > 0) && !isJob && main === null;
}

/** Whether nodes report the ports on which the tasks listen, so that updates or clients can wait for them. */
export function reportsListening(service: ServiceSettings): boolean {
  const { networks, isJob, main } = service;
  const isReachable = networks.length > 0 || hasCallers(service);
  return awaitsListening(service) || (isReachable && !isJob && main === null);
}

/** The ports to which the edge sends requests. */
export function routedPorts({ hostRoutes, traefikRoutes }: ServiceSettings): readonly number[] {
  return [...hostRoutes, ...traefikRoutes]
    .filter(({ redirect }) => redirect === undefined)
    .map(({ target }) => target);
}

export function declaredTcpPorts(service: ServiceSettings): readonly PortRange[] {
  const published = service.ports
    .filter(port => port.Protocol === "tcp")
    .map(port => port.TargetPort);
  const single = [...published, ...routedPorts(service)];
  return [...single.map(port => ({ first: port, last: port })), ...service.exposedPorts];
}

export function isInRange(port: number, { first, last }: PortRange): boolean {
  return first <= port && port <= last;
}

/** The ports in an old task's `listening` on which its successor must listen too. */
export function portsToTakeOver(
  service: ServiceSettings,
  listening: readonly number[],
): readonly number[] {
  if (!awaitsListening(service) || hasCheck(service)) return [];
  const declared = declaredTcpPorts(service);
  return listening.filter(port => declared.some(range => isInRange(port, range)));
}
