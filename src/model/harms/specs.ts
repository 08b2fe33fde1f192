import type { ServiceSpec } from "../api/service-spec.ts";

/** The services of a stack before a deployment, and after it. One that is left alone is the same object. */
export interface Specs {
  readonly before: readonly ServiceSpec[];
  readonly after: readonly ServiceSpec[];
}

/** @param removed - names of services. */
export function specsOf(
  before: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
  removed: readonly string[] = [],
): Specs {
  const replaced = new Set([...removed, ...wanted.map(({ Name }) => Name)]);
  return { before, after: [...wanted, ...before.filter(({ Name }) => !replaced.has(Name))] };
}
