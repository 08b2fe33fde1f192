import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { fullNames, startsAfter } from "../../../src/model/service/start-order.ts";

/** The order of deployed services, from their specs, so that no file is needed. */

function needs(spec: NamedSpec, other: NamedSpec): boolean {
  return startsAfter(spec).some(name => fullNames(spec, name).includes(other.Name));
}

/** The services of `all` that are chosen, or after which a chosen one starts. */
export function withDependencies(
  chosen: readonly NamedSpec[],
  all: readonly NamedSpec[],
): readonly NamedSpec[] {
  const found = new Set(chosen);
  for (const spec of found) for (const other of all) if (needs(spec, other)) found.add(other);
  return all.filter(spec => found.has(spec));
}

/** Groups of services. Each comes after those of its dependencies. The cluster refuses circles. */
export function inStages(specs: readonly NamedSpec[]): readonly (readonly NamedSpec[])[] {
  const first = specs.filter(spec => !specs.some(other => needs(spec, other)));
  if (first.length === 0) return specs.length === 0 ? [] : [specs];
  return [first, ...inStages(specs.filter(spec => !first.includes(spec)))];
}
