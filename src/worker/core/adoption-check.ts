import type { ContainerCreateBody, ContainerNetworks } from "./container-config.ts";

/** The settings of a container that depend on its host, and cannot be changed. */
export interface FixedSettings {
  readonly Mounts?:
    | readonly { readonly Source?: string; readonly Target?: string }[]
    | null
    | undefined;
  readonly ExtraHosts?: readonly string[] | null | undefined;
  readonly NetworkMode?: string | undefined;
}

/**
 * Why a stopped container cannot be reused instead of a new one with the same definition. Null if it
 * can. Missing mounts and hosts are accepted, because an earlier release may have created the
 * container.
 */
export function whyNotAdoptable(
  stopped: FixedSettings,
  { HostConfig: wanted }: ContainerCreateBody,
  { endpoints }: Pick<ContainerNetworks, "endpoints">,
): string | null {
  const sources = new Map((wanted.Mounts ?? []).map(({ Target, Source = "" }) => [Target, Source]));
  // After a volume has moved into the pool, a mount of a single file would still use the old path.
  const moved = stopped.Mounts?.find(({ Target, Source = "" }) => sources.get(Target) !== Source);
  if (moved !== undefined) return `the source of ${moved.Target} has changed`;
  const hosts = new Set(wanted.ExtraHosts);
  if (stopped.ExtraHosts?.some(entry => !hosts.has(entry))) return "its address has changed";
  // STORED(0.7): containers of that release have the id of their first network as `NetworkMode`.
  const modes = [wanted.NetworkMode ?? stopped.NetworkMode, endpoints[0]?.networkId];
  return modes.includes(stopped.NetworkMode) ? null : "its network was replaced";
}
