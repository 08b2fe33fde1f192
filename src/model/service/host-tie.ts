import type { NamedSpec, ServiceSpec } from "../api/service-spec.ts";
import { withConstraintsOf } from "./edit-spec.ts";
import { hostPathOf, isOnAllHosts } from "./host-paths.ts";
import { readService } from "./read-service.ts";

/**
 * A compose service that mounts a path of its host is *tied* to that host by a placement constraint. This
 * file finds such ties, and keeps a rollback from moving a service back to a host with outdated files.
 */

/** The key of the constraint that ties a service to a host. */
export const HOST_KEY = "node.hostname";

/** The paths of its host whose content a service would not find on another one. */
export function tiedPaths(spec: ServiceSpec): readonly string[] {
  const { mounts, isGlobal } = readService(spec);
  if (isGlobal) return [];
  return mounts
    .flatMap(mount => hostPathOf(mount) ?? [])
    .filter(path => !isOnAllHosts(path) && !path.endsWith(".sock"));
}

/** The host in the constraint `node.hostname==HOST`. Null without one, or if several name different hosts. */
function namedHost(spec: ServiceSpec | undefined): string | null {
  const hosts = (readService(spec).placement.constraints ?? [])
    .filter(({ key, operator }) => key === HOST_KEY && operator === "==")
    .map(({ value }) => value);
  const hasSeveral = new Set(hosts.map(host => host.toLowerCase())).size > 1;
  return hasSeveral ? null : (hosts.at(-1) ?? null);
}

/**
 * The host to which a constraint ties a compose service. Null without such a constraint, and for global
 * services and the jobs of `compose run` (`oneOff`).
 */
export function tiedHost(spec: ServiceSpec | undefined): string | null {
  const { isCompose, isGlobal, oneOff } = readService(spec);
  return isCompose && !isGlobal && oneOff === null ? namedHost(spec) : null;
}

/**
 * For a rollback: gives the earlier specs the constraints of their services' newest versions, if those have
 * moved to another host. For example, release 3 ran on host a and release 4 on host b. A rollback to 3 then
 * stays on b, because the mounted paths on a are outdated. A service that is tied to a host without
 * mounting a path is treated alike, because it may have to run beside the others.
 *
 * @param history - the services of the project at several times, the newest first.
 */
export function onNewestHosts(
  earlier: readonly NamedSpec[],
  history: readonly (readonly NamedSpec[])[],
): readonly NamedSpec[] {
  if (earlier.every(spec => tiedPaths(spec).length === 0)) return earlier;
  // A service that was renamed is found by its paths.
  const keysOf = (spec: NamedSpec): readonly string[] => [spec.Name, ...tiedPaths(spec)];
  const versions = history.map(
    specs => new Map(specs.flatMap(spec => keysOf(spec).map(key => [key, spec] as const))),
  );
  return earlier.map(spec => {
    const hasPaths = readService(spec).isCompose && tiedPaths(spec).length > 0;
    if (!hasPaths && namedHost(spec) === null) return spec;
    const keys = keysOf(spec);
    const matches = versions.flatMap(byKey => keys.map(key => byKey.get(key)));
    const newest = matches.find(match => match !== undefined) ?? spec;
    const newestHost = tiedHost(newest);
    const hasMoved = newestHost !== null && newestHost !== namedHost(spec);
    return hasMoved ? withConstraintsOf(spec, newest) : spec;
  });
}

/** Tells the user that a rollback has not restored the host of `earlier`. */
export function keptHostNotes(
  earlier: ServiceSpec | undefined,
  restored: NamedSpec,
): readonly string[] {
  const old = namedHost(earlier);
  const host = tiedHost(restored);
  if (old === null || host === null || old === host) return [];
  return [
    `${restored.Name} stays on ${host}, because ${old} lacks what was written since the move. ` +
      `If its data is still there, deploy it with the constraint ${HOST_KEY}==${old}`,
  ];
}
