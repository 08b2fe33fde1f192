import { addTo } from "../../../src/base/lookups.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { hostRoutesOf, routeKey } from "../../../src/model/service/options/host-names.ts";
import { publishedKey } from "../../../src/model/service/service-port.ts";
import { fullNames, startsAfter } from "../../../src/model/service/start-order.ts";

/** A service of a deployment. */
export interface ServiceChange {
  readonly name: string;
  /** The present spec. Undefined for a new service. */
  readonly before: ServiceSpec | undefined;
  readonly after: ServiceSpec;
}

/** What only one service can have. */
type KeysOf = (spec: ServiceSpec | undefined) => readonly string[];

const portsOf: KeysOf = spec =>
  (spec?.EndpointSpec?.Ports ?? []).flatMap(port => publishedKey(port) ?? []);
const namesOf: KeysOf = spec => hostRoutesOf(spec?.Labels ?? {}).map(routeKey);
const entrancesOf: KeysOf = spec => [...portsOf(spec), ...namesOf(spec)];

/** Returns a function for the services that give up something which another one gets. */
function giversOf<T extends ServiceChange>(
  services: readonly T[],
  keysOf = entrancesOf,
): (service: T) => readonly T[] {
  const byKey = new Map<string, T[]>();
  for (const service of services) {
    const kept = new Set(keysOf(service.after));
    for (const key of new Set(keysOf(service.before)))
      if (!kept.has(key)) addTo(byKey, key, service);
  }
  return ({ after }) => keysOf(after).flatMap(key => byKey.get(key) ?? []);
}

/** Puts each item behind those that it needs. In a circle, one of them comes too early. */
function afterNeeds<T>(items: readonly T[], needsOf: (item: T) => readonly T[]): readonly T[] {
  const ordered: T[] = [];
  const seen = new Set<T>();
  const enter = (item: T): { readonly item: T; readonly needs: T[] } => {
    seen.add(item);
    return { item, needs: [...needsOf(item)].reverse() };
  };
  for (const root of items) {
    const path = seen.has(root) ? [] : [enter(root)];
    for (let last = path.at(-1); last !== undefined; last = path.at(-1)) {
      const next = last.needs.pop();
      if (next !== undefined && !seen.has(next)) path.push(enter(next));
      if (next !== undefined) continue;
      ordered.push(last.item);
      path.pop();
    }
  }
  return ordered;
}

/**
 * Puts a service that gives up a published port or a host name before the one that gets it, because
 * neither can have two owners. Each service stays behind those after which it starts. Otherwise the order
 * stays.
 */
export function inOrderOfPorts<T extends ServiceChange>(services: readonly T[]): readonly T[] {
  const byName = new Map(services.map(service => [service.name, service]));
  const givers = giversOf(services);
  return afterNeeds(services, service => {
    const names = startsAfter(service.after).flatMap(name => fullNames(service.after, name));
    const first = names.flatMap(name => byName.get(name) ?? []);
    return [...first, ...givers(service)];
  });
}

/**
 * The present services that must change their ports and host names together before the others are
 * updated in this order: one of them gets a port that a later one gives up, such as when two exchange
 * their ports. A name always moves so, because its visitors would find no service in between.
 */
export function exchangesPorts<T extends ServiceChange>(ordered: readonly T[]): readonly T[] {
  const givers = giversOf(ordered);
  const nameGivers = giversOf(ordered, namesOf);
  const done = new Set<T>();
  const exchanging = new Set<T>();
  for (const service of ordered) {
    const later = givers(service).filter(giver => !done.has(giver));
    const together = [...later, ...(service.before === undefined ? [] : nameGivers(service))];
    if (together.length > 0) for (const member of [service, ...together]) exchanging.add(member);
    done.add(service);
  }
  // The set grows while it is read, until it has everything that gives to one of its services.
  for (const service of exchanging) for (const giver of givers(service)) exchanging.add(giver);
  return [...exchanging].filter(({ before }) => before !== undefined);
}
