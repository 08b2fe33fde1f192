import type { Dict } from "./dict.ts";
import type { Locate } from "./faults.ts";
import type {
  FILE_OBJECT_SHAPE,
  NETWORK_SHAPE,
  SERVICE_SHAPE,
  TypeOf,
  VOLUME_SHAPE,
} from "./shapes.ts";

/**
 * A loaded compose file. Every value has its long form, and its key in shapes.ts. Times are in
 * nanoseconds, sizes in bytes. `extras` are the user's own keys (x-…).
 */
export interface ComposeFile {
  readonly version: string;
  readonly services: Readonly<Record<string, Dict>>;
  readonly networks: Readonly<Record<string, Dict>>;
  readonly volumes: Readonly<Record<string, Dict>>;
  readonly secrets: Readonly<Record<string, Dict>>;
  readonly configs: Readonly<Record<string, Dict>>;
  readonly extras: Dict;
  /** The services whose profiles are not active, each with its profiles. */
  readonly inactive?: ReadonlyMap<string, readonly string[]>;
  /** The variables that are empty because they have neither a value nor a default. */
  readonly unset?: readonly string[];
  readonly locate?: Locate;
}

/** A service in the form for the conversion. */
export type ComposeService = TypeOf<typeof SERVICE_SHAPE>;
export type ComposeNetwork = TypeOf<typeof NETWORK_SHAPE>;
export type ComposeVolume = TypeOf<typeof VOLUME_SHAPE>;
export type ComposeFileObject = TypeOf<typeof FILE_OBJECT_SHAPE>;

type In<T, K extends keyof T> = NonNullable<T[K]>;

export type CredentialSettings = In<ComposeService, "credential_spec">;
export type HealthSettings = In<ComposeService, "healthcheck">;
export type FileReference = In<ComposeService, "configs">[number];
export type ServiceVolume = In<ComposeService, "volumes">[number];
export type DeploySettings = In<ComposeService, "deploy">;
export type RestartSettings = In<DeploySettings, "restart_policy">;
export type UpdateSettings = In<DeploySettings, "update_config">;
type Resources = In<DeploySettings, "resources">;
export type DeviceSettings = In<ComposeService, "gpus">[number];
export type ReservedResources = In<Resources, "limits"> & In<Resources, "reservations">;

/**
 * The decoders create services of this type from validated files, so no further check is needed.
 */
export function serviceOf(dict: Dict): ComposeService {
  return dict as ComposeService;
}

export function networkOf(dict: Dict): ComposeNetwork {
  return dict as ComposeNetwork;
}

export function volumeOf(dict: Dict): ComposeVolume {
  return dict as ComposeVolume;
}

export function fileObjectOf(dict: Dict): ComposeFileObject {
  return dict as ComposeFileObject;
}
