import type { ServiceSpec } from "../api/service-spec.ts";
import { readService } from "../service/read-service.ts";
import type { Specs } from "./specs.ts";

function hostsOf(specs: readonly ServiceSpec[]): ReadonlySet<string> {
  return new Set(specs.flatMap(spec => readService(spec).hostRoutes.map(({ host }) => host)));
}

/** The host names that a deployment takes from a project. */
export function lostHosts({ before, after }: Specs): readonly string[] {
  return [...hostsOf(before).difference(hostsOf(after))].sort();
}

export function losesAllHosts({ before, after }: Specs): boolean {
  const had = hostsOf(before);
  return had.size > 0 && had.isDisjointFrom(hostsOf(after));
}
