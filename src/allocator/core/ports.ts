import type { PortConfig } from "../../model/api/service-spec.ts";
import { HostRoutes } from "../../model/service/host-routes.ts";
import {
  findPortConflict,
  heldPorts,
  portConflictMessage,
} from "../../model/service/published-ports.ts";
import { readService } from "../../model/service/read-service.ts";
import {
  completePort,
  isHostPort,
  publishedKey,
  targetKey,
} from "../../model/service/service-port.ts";
import type { Change } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import { clusterPorts } from "../../model/state/cluster-ports.ts";
import { EDGE_PORT_MAX, EDGE_PORT_MIN } from "../../model/state/edge.ts";
import type { EdgePort, Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";

/** The range for ports that the cluster chooses (SwarmKit allocator/portallocator.go). */
const DYNAMIC_PORT_MIN = 30_000;
const DYNAMIC_PORT_MAX = 32_767;

export type PortAllocation =
  | { readonly ok: true; readonly ports: readonly PortConfig[] }
  | { readonly ok: false; readonly message: string };

/**
 * The ports of a service. The cluster chooses a number for each port of the routing mesh that has none. Such
 * a port keeps its number as long as its target port stays the same, so an update does not move it.
 */
export function allocatePorts(view: StateView, service: Service): PortAllocation {
  const others = [...view.table("services").all()].filter(
    other => other.id !== service.id && !other.pendingDelete,
  );
  const { ports: asked } = readService(service.spec);
  const conflict = findPortConflict(asked, others, heldPorts);
  if (conflict !== null) return { ok: false, message: portConflictMessage(conflict) };
  const numbers = new DynamicPorts(view, service, [...others.flatMap(heldPorts), ...asked]);
  const ports: PortConfig[] = [];
  for (const port of asked) {
    if (publishedKey(port) !== null || isHostPort(port)) {
      ports.push(port);
      continue;
    }
    const number = numbers.take(port);
    if (number === null) {
      const range = `${DYNAMIC_PORT_MIN}-${DYNAMIC_PORT_MAX}`;
      return { ok: false, message: waitReason("noPort", { range }) };
    }
    ports.push({ ...port, PublishedPort: number });
  }
  return { ok: true, ports };
}

export const EDGE_PORTS = `${EDGE_PORT_MIN}-${EDGE_PORT_MAX}`;

/**
 * Chooses the published ports through which the edge (the reverse proxy for host names) reaches the service,
 * one per target port. A port keeps its number unless a user publishes that number. Null if no number is
 * free.
 */
export function allocateEdgePorts(view: StateView, service: Service): readonly EdgePort[] | null {
  const routes = new HostRoutes(view).served(service.spec);
  const targets = [...new Set(routes.map(({ target }) => target))];
  if (targets.length === 0) return [];
  const used = new Set<number>();
  for (const other of view.table("services").all()) {
    for (const { PublishedPort = 0 } of heldPorts(other)) used.add(PublishedPort);
    if (other.id === service.id) continue;
    for (const { published } of other.endpoint.edge ?? []) used.add(published);
  }
  const had = service.endpoint.edge ?? [];
  const kept = had.filter(port => targets.includes(port.target) && !used.has(port.published));
  for (const { published } of kept) used.add(published);
  // swarmd's own ports are added last, so they are avoided for new numbers but take no kept number away.
  for (const { PublishedPort } of clusterPorts(view)) used.add(PublishedPort);
  const ports: EdgePort[] = [];
  let next = EDGE_PORT_MIN;
  for (const target of targets) {
    const own = kept.find(port => port.target === target);
    if (own === undefined) {
      while (used.has(next)) next += 1;
      if (next > EDGE_PORT_MAX) return null;
      used.add(next);
    }
    ports.push(own ?? { published: next, target });
  }
  return ports;
}

/** Renumbers the edge ports of other services if this service publishes their numbers. */
export function edgePortsGivingWay(view: StateView, service: Service): readonly Change[] {
  const asked = new Set(readService(service.spec).ports.map(port => port.PublishedPort));
  return [...view.table("services").all()].flatMap(other => {
    const { edge = [] } = other.endpoint;
    if (other.id === service.id || !edge.some(({ published }) => asked.has(published))) return [];
    const moved = allocateEdgePorts(view, other) ?? [];
    const fields = { endpoint: { ...other.endpoint, edge: moved } };
    return patchOf("services", other, fields);
  });
}

/** The numbers that the cluster chooses for the ports of one service. */
class DynamicPorts {
  readonly #view: StateView;
  /** The ports that are taken, as keys such as `30000/tcp`. */
  readonly #used: Set<string | null>;
  /** The numbers that the service has already, by target port. */
  readonly #had: ReadonlyMap<string, readonly PortConfig[]>;
  /** By protocol: no lower number is free. */
  readonly #next = new Map<string, number>();
  /** The ports that swarmd itself uses, read when first needed. They are avoided only for new numbers. */
  #reserved: ReadonlySet<string | null> | null = null;

  constructor(view: StateView, { endpoint }: Service, used: readonly PortConfig[]) {
    this.#view = view;
    this.#used = new Set(used.map(publishedKey));
    const had = endpoint.ports.filter(
      port => !isHostPort(port) && isDynamic(port.PublishedPort ?? 0),
    );
    this.#had = Map.groupBy(had, targetKey);
  }

  /** The port's number: its earlier one, or the next free one. Null if no number is free. */
  take(port: PortConfig): number | null {
    const kept = this.#had.get(targetKey(port))?.find(old => !this.#used.has(publishedKey(old)));
    const number = kept?.PublishedPort ?? this.#free(port);
    if (number !== null) this.#used.add(publishedKey({ ...port, PublishedPort: number }));
    return number;
  }

  #free(port: PortConfig): number | null {
    const protocol = completePort(port).Protocol;
    let number = this.#next.get(protocol) ?? DYNAMIC_PORT_MIN;
    this.#reserved ??= new Set(clusterPorts(this.#view).map(publishedKey));
    const taken = [this.#used, this.#reserved];
    while (taken.some(keys => keys.has(publishedKey({ ...port, PublishedPort: number }))))
      number += 1;
    this.#next.set(protocol, number);
    return isDynamic(number) ? number : null;
  }
}

function isDynamic(number: number): boolean {
  return number >= DYNAMIC_PORT_MIN && number <= DYNAMIC_PORT_MAX;
}
