import { orNull } from "../base/errors.ts";
import type { DockerEngine } from "./docker-engine.ts";

/** A volume in the Engine's answers, the fields that are read. */
export interface EngineVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Mountpoint: string;
  readonly CreatedAt?: string;
  readonly Scope?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Options?: Readonly<Record<string, string>> | null;
}

export function inspectVolume(
  engine: Pick<DockerEngine, "docker">,
  name: string,
  signal: AbortSignal,
): Promise<EngineVolume | null> {
  return orNull(engine.docker(signal).getVolume(encodeURIComponent(name)).inspect());
}

/** The named volumes that exist in the Engine, and those that pass `isAdded`. */
export async function listVolumes(
  engine: Pick<DockerEngine, "docker">,
  names: readonly string[],
  signal: AbortSignal,
  isAdded: (volume: EngineVolume) => boolean = () => false,
): Promise<readonly EngineVolume[]> {
  const wanted = new Set(names);
  const { Volumes }: { readonly Volumes: readonly EngineVolume[] | null } = await engine
    .docker(signal)
    .listVolumes();
  return (Volumes ?? []).filter(volume => wanted.has(volume.Name) || isAdded(volume));
}

/** Why the volume's data is not a plain local folder; null if it is. Reading a remote volume may hang. */
export function whyNotPlainFolder({ Driver, Options }: EngineVolume): string | null {
  if (Driver !== "local") return `it has the driver ${Driver}`;
  return Object.keys(Options ?? {}).length > 0 ? "it has options of its driver" : null;
}
