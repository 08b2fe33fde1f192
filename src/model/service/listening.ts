import { MS_PER_MINUTE } from "../../base/units.ts";
import type { Task } from "../state/rows.ts";
import { hasCallers } from "./callers.ts";
import { known } from "./known-programs.ts";
import type { PortRange } from "./options/exposed-ports.ts";
import type { ServiceSettings } from "./read-service.ts";
import { hasCheck } from "./start-order.ts";

/**
 * Without a health check, a task counts as running as soon as its process starts, and an update would
 * continue too early. So a new task must first listen on the declared ports that the old task listened
 * on. A declared port alone is not enough, because the program may not use it. A service that others call
 * may declare no port at all, so its new task also waits for the undeclared ones, but not for long.
 */

/** A task that has run for less than this time without opening a port may still be starting. */
export const SLOW_START_MS = 2 * MS_PER_MINUTE;

/** From here on, Linux picks ports at random for programs that ask for any. */
const FIRST_EPHEMERAL_PORT = 32_768;
/** The one port in that range which programs commonly choose themselves. */
const GRPC_PORT = 50_051;
const DIAGNOSTIC_PORTS = known("diagnosticPorts").flat();

/** Whether other services may send their requests to a port that nobody has declared. */
export function isRequestPort(port: number): boolean {
  return (port < FIRST_EPHEMERAL_PORT || port === GRPC_PORT) && !DIAGNOSTIC_PORTS.includes(port);
}

/**
 * The ports on which the tasks of a service, also ended ones, were seen to take requests. Empty only if a
 * task has had the time to open one. Null if the tasks do not tell, as in a crash loop.
 */
export function seenPorts(tasks: readonly Task[], nowMs: number): readonly number[] | null {
  const ports = new Set(
    tasks.flatMap(({ status }) => status.listening ?? []).filter(isRequestPort),
  );
  const hasStartedUp = ({ status, runningSinceMs }: Task): boolean =>
    status.state === "running" && runningSinceMs > 0 && nowMs - runningSinceMs >= SLOW_START_MS;
  return ports.size > 0 || tasks.some(hasStartedUp) ? [...ports] : null;
}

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

/** The ports to which the edge sends requests, or would send them if the service were not in a fork. */
export function routedPorts(service: ServiceSettings): readonly number[] {
  return [...service.hostRoutes, ...service.traefikRoutes, ...service.forkRoutes]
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

export function isDeclared(service: ServiceSettings, port: number): boolean {
  return declaredTcpPorts(service).some(range => isInRange(port, range));
}

/** The ports in an old task's `listening` on which its successor must listen too. */
export function portsToTakeOver(
  service: ServiceSettings,
  listening: readonly number[],
  hasDependants: boolean,
): readonly number[] {
  if (!awaitsListening(service) || hasCheck(service)) return [];
  const awaitsUndeclared = hasDependants && service.isCompose && service.startsFirst;
  return listening.filter(
    port => isDeclared(service, port) || (awaitsUndeclared && isRequestPort(port)),
  );
}
