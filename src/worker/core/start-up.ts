import { MS_PER_MINUTE } from "../../base/units.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { targetKey } from "../../model/service/service-port.ts";
import { hasCheck } from "../../model/service/start-order.ts";

/** A task without a check runs at once. Its start-up ends when it listens on a port of its service. */

/** Some programs never listen, and some runtimes hide their sockets from the kernel. */
const START_UP_MAX_MS = 10 * MS_PER_MINUTE;
/** A local port and the state: LISTEN for TCP, unconnected for UDP (proc_net(5)). */
const SOCKETS = { tcp: /:(\w{4}) \w+:0000 0A /g, udp: /:(\w{4}) \w+:0000 07 /g } as const;

export type Protocol = keyof typeof SOCKETS;

/** Such as `80/tcp`. None if the start-up of a task that has run for this long is over anyway. */
export function awaitedPorts(spec: ServiceSpec, runningMs: number): readonly string[] {
  const service = readService(spec);
  if (hasCheck(service) || runningMs >= START_UP_MAX_MS) return [];
  const routes = [...service.hostRoutes, ...service.traefikRoutes];
  return [
    ...service.ports.map(targetKey),
    ...routes.flatMap(({ target, redirect }) => (redirect === undefined ? `${target}/tcp` : [])),
  ];
}

/** The ports that accept clients, from the kernel's table of sockets. */
export function listeningPorts(protocol: Protocol, table: string): readonly string[] {
  const found = [...table.matchAll(SOCKETS[protocol])];
  return found.map(([, hex = ""]) => `${Number.parseInt(hex, 16)}/${protocol}`);
}
