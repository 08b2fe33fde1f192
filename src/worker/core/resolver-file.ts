import type { TaskFile } from "./task-work.ts";

type Version = readonly [major: number, minor: number, patch: number];

/**
 * Engine versions that do not forward DNS queries if a container has only internal networks. Each entry
 * has the first version with this bug and the first version with the fix.
 */
const DNS_DROPPING_ENGINES: readonly (readonly [Version, Version])[] = [
  [
    [23, 0, 11],
    [24, 0, 0],
  ],
  [
    [25, 0, 5],
    [26, 1, 3],
  ],
];

export function dropsDnsOnInternal(engineVersion: string): boolean {
  const match = /^(\d+)\.(\d+)\.(\d+)/.exec(engineVersion);
  if (match === null) return false;
  const version: Version = [Number(match[1]), Number(match[2]), Number(match[3])];
  return DNS_DROPPING_ENGINES.some(
    ([first, fixed]) => !isBefore(version, first) && isBefore(version, fixed),
  );
}

function isBefore(a: Version, b: Version): boolean {
  const at = a.findIndex((part, i) => part !== b[i]);
  return at >= 0 && (a[at] ?? 0) < (b[at] ?? 0);
}

/** The DNS settings of a task on an overlay network. */
export interface ResolverSettings {
  /** swarmd's name server on the network. */
  readonly nameserver: string;
  readonly search: readonly string[];
  readonly options: readonly string[];
}

export const RESOLVER_FILE = "/etc/resolv.conf";
/** The Engine's resolver in each container. */
const ENGINE_RESOLVER = "127.0.0.11";

/**
 * Builds a resolv.conf that lists swarmd first, and the Engine as a fallback while swarmd is down. Some
 * C libraries query both at once, so an Engine that does not forward queries is left out.
 */
export function resolverFile(
  { nameserver, search, options }: ResolverSettings,
  {
    engineDropsDns,
    isReadOnly,
  }: { readonly engineDropsDns: boolean; readonly isReadOnly: boolean },
): TaskFile {
  const lines = [
    `nameserver ${nameserver}`,
    ...(engineDropsDns ? [] : [`nameserver ${ENGINE_RESOLVER}`]),
    ...(search.length > 0 ? [`search ${search.join(" ")}`] : []),
    `options ${[...options, "ndots:0"].join(" ")}`,
  ];
  return {
    kind: "config",
    id: "resolver",
    target: RESOLVER_FILE,
    uid: 0,
    gid: 0,
    mode: 0o644,
    data: new TextEncoder().encode(`${lines.join("\n")}\n`),
    // Some images change the file when they start.
    isWritable: !isReadOnly,
  };
}
