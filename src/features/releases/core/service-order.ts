import { fullNames, startsAfter } from "../../../model/service/start-order.ts";
import type { Service } from "../../../model/state/rows.ts";

/** The order in which the services of a project start. */

function needs({ spec }: Service, other: Service): boolean {
  return startsAfter(spec).some(name => fullNames(spec, name).includes(other.spec.Name));
}

/** The services of `all` that are chosen, or after which a chosen one starts. */
export function withDependencies(
  chosen: readonly Service[],
  all: readonly Service[],
): readonly Service[] {
  const found = new Set(chosen);
  for (const service of found) for (const other of all) if (needs(service, other)) found.add(other);
  return [...found];
}

/** Sorts each chosen service after its dependencies, also those through other services of `all`. */
export function inStartOrder(
  chosen: readonly Service[],
  all: readonly Service[],
): readonly Service[] {
  const free = all.filter(service => !all.some(other => needs(service, other)));
  // The cluster refuses circles.
  const first = free.length > 0 ? free : all;
  const rest = all.filter(service => !first.includes(service));
  return [
    ...first.filter(service => chosen.includes(service)),
    ...(rest.length > 0 ? inStartOrder(chosen, rest) : []),
  ];
}
