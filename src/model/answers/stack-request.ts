import {
  CONFIG_SPEC_SHAPE,
  MOUNT,
  NETWORK_SPEC_SHAPE,
  SECRET_SPEC_SHAPE,
  SERVICE_SPEC_SHAPE,
} from "../api/api-shapes.ts";
import type { NamedSpec } from "../api/service-spec.ts";
import { BOOL, list, STRING, STRING_MAP, STRINGS, struct, type TypeOf } from "../api/shape.ts";

/** New mounts for a deployed service, in place of and below one that does not show what others write. */
const REMOUNT = struct("remount", { Service: STRING, Stale: MOUNT, Mounts: list(MOUNT) });

export type Remount = TypeOf<typeof REMOUNT>;

/** A whole project, as `swarmd compose` sends it. */
export const STACK_REQUEST_SHAPE = struct("stack", {
  /** Networks that already exist are not changed. */
  Networks: list(NETWORK_SPEC_SHAPE),
  /** Secrets and configs include their content. If that has changed, they get a new version. */
  Secrets: list(SECRET_SPEC_SHAPE),
  Configs: list(CONFIG_SPEC_SHAPE),
  /** The names of those whose content does not come from a file. */
  InlineSecrets: STRINGS,
  InlineConfigs: STRINGS,
  /**
   * Companions come after their main service. Secrets and configs are named, and the cluster adds their
   * ids.
   */
  Services: list(SERVICE_SPEC_SHAPE),
  /** Docker's X-Registry-Auth, by service. */
  RegistryAuth: STRING_MAP,
  /** The TCP ports in `expose`, by service, in the format of the label that the cluster stores them in. */
  Exposed: STRING_MAP,
  /** By service: the services whose new versions restart it, separated by commas. */
  RestartsWith: STRING_MAP,
  /** The services whose health is awaited by others of the file that the request leaves out. */
  AwaitedHealthy: STRINGS,
  /** The services whose file leaves the pace of updates open, so that all replicas may change at once. */
  MaySwitch: STRINGS,
  /** Services that get new containers even if they have not changed. */
  Recreate: STRINGS,
  /** Replicas that have ended are not started again. */
  OnlyCreates: BOOL,
  /** The `container_name` by service. Absent: the names stay as they are. */
  ContainerNames: STRING_MAP,
  /** They apply only to services that `Services` lacks. */
  Remounts: list(REMOUNT),
  /** Services of the stack that are to be removed. */
  Remove: STRINGS,
  /** The services in the file, and those to remove. The deployment takes no volume from any other service. */
  Known: STRINGS,
  /**
   * Services that depend on a host, for example by a bind mount. The cluster chooses one host for all
   * of them.
   */
  OnOneHost: STRINGS,
  /**
   * The host paths with those services' data. A host that has one is chosen, and missing ones are
   * created as directories.
   */
  HostPaths: STRINGS,
  /** Volumes that must exist already. */
  ExternalVolumes: STRINGS,
  /** The names of the variables and env files that the project has read. Stored in the release. */
  Inputs: STRINGS,
  /** The project's compose files and env files. Stored in the release. */
  Files: struct("files", { Compose: STRINGS, Env: STRINGS, Directory: STRING }),
  /** The kinds of the plan's `harms` to which the user has consented. */
  Consents: STRINGS,
  /** Fingerprints of the advice that the client has shown. Stored in the release. */
  Advice: STRINGS,
  /** The request was made for production, and is tried in a fork of it. It needs no consents there. */
  Rehearses: BOOL,
});

export type StackRequest = TypeOf<typeof STACK_REQUEST_SHAPE>;

/** A request whose specs the leader has normalized. */
export type NamedRequest = Omit<StackRequest, "Services"> & {
  readonly Services: readonly NamedSpec[];
};
