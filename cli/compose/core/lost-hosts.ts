import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";

export interface LostHosts {
  readonly names: readonly string[];
  /** The project has data, and keeps none of its names. So the file may be that of another site. */
  readonly isSuspect: boolean;
}

/** The host names that a deployment takes from a project. `removed` are names of services. */
export function lostHosts(
  deployed: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
  removed: readonly string[],
): LostHosts {
  const hostsOf = (specs: readonly ServiceSpec[]): ReadonlySet<string> =>
    new Set(specs.flatMap(spec => readService(spec).hostRoutes.map(({ host }) => host)));
  const replaced = new Set([...removed, ...wanted.map(({ Name }) => Name)]);
  const before = hostsOf(deployed);
  const after = hostsOf([...wanted, ...deployed.filter(({ Name }) => !replaced.has(Name))]);
  const names = [...before].filter(host => !after.has(host)).sort();
  const hasData = deployed.some(spec => readService(spec).data === "keep");
  return { names, isSuspect: hasData && names.length > 0 && names.length === before.size };
}
