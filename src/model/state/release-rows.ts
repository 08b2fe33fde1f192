import type { NETWORK_SPEC_SHAPE } from "../api/api-shapes.ts";
import type { NamedSpec } from "../api/service-spec.ts";
import type { TypeOf } from "../api/shape.ts";
import type { DataHistory } from "./data-history.ts";
import type { RowMeta } from "./row-meta.ts";
import type { ReleaseSites } from "./site-check.ts";

/** The stored form of a release: one deployment of a stack or compose project (docs/design/releases.md). */

/**
 * - `deploying`: the leader watches its services.
 * - `failed`: a service has failed, and the stack stays as it is.
 * - `rolled back`: a service has failed, and the stack has returned to an earlier release.
 * - `replaced`: the next release, or a change by another client, came before the result.
 * - `down`: the release has only removed services. It keeps this state if the project stayed down for an
 *   hour.
 */
export type ReleaseState =
  "deploying" | "deployed" | "failed" | "rolled back" | "replaced" | "down";

/** The services of a stack at one moment (docs/design/releases.md). */
export interface Release extends RowMeta {
  readonly stack: string;
  /** From 1, in each stack. */
  readonly number: number;
  /**
   * What has made the release. `outside`: the services were changed by other means, such as `docker service
   * update`, and the next deployment has recorded that as a release. `restore`: the services are the same,
   * with other data.
   */
  readonly origin:
    | "compose up"
    | "compose down"
    | "stack deploy"
    | "rollback"
    | "restore"
    | "outside";
  /**
   * Who made the release, as text for users. A user of the socket is not authenticated, so the name that
   * the client gave precedes that text.
   */
  readonly by: string;
  /** The `container_name` of each service. Read it with `containerNamesOf`. Each release inherits it. */
  readonly containerNames?: Readonly<Record<string, string>>;
  /** The git commit of its files, as the client said: `3f2a9c1` or `3f2a9c1-dirty`. */
  readonly commit?: string;
  /** The files of the compose project. A release without its own inherits them. STORED(0.8): absent. */
  readonly files?: ReleaseFiles;
  /** The networks that are not internal, although the files say so. Absent if that is not known. */
  readonly openNetworks?: readonly string[];
  /** By service: its dependencies with `restart: true`, separated by commas. STORED(0.8): absent. */
  readonly restartsWith?: Readonly<Record<string, string>>;
  /** As `AwaitedHealthy` of its request. Such a dependent may follow at once, as with `compose run`. */
  readonly awaitedHealthy?: readonly string[];
  /** The names of the variables that had values, and the files of `env_file` (src/model/harms/inputs.ts). */
  readonly inputs?: readonly string[];
  /** Fingerprints of the advice that the user saw with this deployment. The next one does not repeat it. */
  readonly advice?: readonly string[];
  readonly services: readonly NamedSpec[];
  /**
   * The services whose results decide the release's state. For the origin `outside`, it lists the services
   * that did not work when the release was recorded.
   */
  readonly watched: readonly string[];
  /** What it has changed, for users: `web: image, variable PORT`. */
  readonly changes: readonly string[];
  readonly state: ReleaseState;
  /**
   * For a rollback: the release whose specs it deploys. After a failure: the one to which the stack
   * returned.
   */
  readonly returnsTo?: number;
  /**
   * The rollback of a failed release may leave new images in place (`keptImages`), which then look like
   * changes from outside. If they are the only such changes, this is the number of that failed release.
   */
  readonly keptFrom?: number;
  readonly failure?: ReleaseFailure;
  /** Set when the release fails, if its automatic rollback needs images or networks. */
  readonly wayBack?: WayBack;
  /** It counts only while the release is deploying. Read it with `openSwitchOf`. */
  readonly switch?: Switch | null;
  readonly sites?: ReleaseSites;
  /** The requests to its sites while it was the current one, and the errors among them. */
  readonly traffic?: { readonly requests: number; readonly errors: number };
  /** The restore that created the release, and the time of the restored data. */
  readonly restored?: { readonly id: string; readonly atMs: number };
  readonly dataBefore?: DataBefore;
  /** The fingerprint of its code. Read it with `releaseCode`. */
  readonly code?: string;
  /** The history of the data with which it began. STORED(0.5): absent. */
  readonly began?: DataHistory;
  /** The commands of `compose run` with new code, while this was the newest release. */
  readonly runs?: readonly RunOfNewCode[];
  /** Set if the release only restarts what worked until a `compose down`, with unchanged data. */
  readonly isRepetition?: true;
  /** Set for the origin `compose down`. */
  readonly down?: Down;
}

/** Services whose old tasks stay beside the new ones until the release ends (docs/design/switch.md). */
export interface Switch {
  readonly services: readonly string[];
  /** The tasks that get the traffic. `ending`: the new ones have passed, and the old ones stop. */
  readonly serves: "old" | "new" | "ending";
}

/** The names are relative to the project's directory, so they are the same in each checkout. */
export interface ReleaseFiles {
  readonly compose: readonly string[];
  readonly env: readonly string[];
  /** The project's directory in its git repository, such as `/` or `/deploy`. Empty if unknown. */
  readonly directory: string;
}

/** Whether the images and networks for an automatic rollback are available yet. */
export type WayBack =
  /** The names of the services that would return. */
  | { readonly state: "preparing"; readonly services: readonly string[] }
  | { readonly state: "ready" }
  | { readonly state: "blocked"; readonly reason: string };

/** What the next deployment or rollback needs after `compose down`. Only the last one of a stack counts. */
export interface Down {
  /** True for the first hour after `compose down`. */
  readonly isRecent: boolean;
  /** The networks that the releases use. They are removed, and return with other ids. */
  readonly networks: readonly {
    readonly id: string;
    readonly spec: TypeOf<typeof NETWORK_SPEC_SHAPE> & { readonly Name: string };
  }[];
  /** By removed service: the image that `compose pull` has found. */
  readonly pulled: Readonly<Record<string, string>>;
}

/** A `compose run` with code that no release has deployed. It may have changed the data, like a migration. */
export interface RunOfNewCode {
  readonly service: string;
  readonly images: readonly string[];
  readonly dataBefore?: DataBefore;
}

/** The data of a project just before a release or a run, to which `rollback --data` returns. */
export interface DataBefore {
  /** The release that had this data. */
  readonly release: number;
  readonly atMs: number;
  /** Whether all volumes were copied at the same instant. */
  readonly isOneMoment: boolean;
  readonly volumes: readonly (BackedUpVolume | ReplacedVolume)[];
  /** STORED(0.5): absent. */
  readonly history?: DataHistory;
}

/** A volume in a backup. `atMs` is the time of its snapshot, which is kept as long as the release. */
export interface BackedUpVolume {
  readonly name: string;
  readonly atMs: number;
}

/** A volume whose data a restore has set aside on that node. `keptAs` is empty if it had no data. */
export interface ReplacedVolume {
  readonly name: string;
  readonly nodeId: string;
  readonly keptAs: string;
}

/** Who made a release, and from which commit. Managers of 0.3 neither pass this on nor record it. */
export type Provenance = {
  readonly user?: string;
  readonly commit?: string;
};

export interface ReleaseFailure {
  readonly service: string;
  readonly reason: string;
  /** The release's jobs that had started. No rollback undoes their work. */
  readonly jobs: readonly string[];
  /** The services that were not rolled back, because their new image has run on their data. */
  readonly keptImages?: readonly string[];
}

export type ReleaseFields = Omit<Release, "version" | "createdAtMs" | "updatedAtMs">;
