import type { NamedSpec } from "../api/service-spec.ts";
import type { DirectoryEdit } from "../node/directory-edits.ts";
import type { Release, ReleaseFiles } from "../state/release-rows.ts";
import type { Blame } from "../state/site-check.ts";
import type { Harm } from "./harm.ts";

/**
 * The API's answers about stacks: their releases, and the results of deployments and rollbacks
 * (docs/design/releases.md). A release is one deployment, with the specs of all its services.
 */

export interface ReleaseView
  extends Pick<
    Release,
    | "number"
    | "origin"
    | "by"
    | "commit"
    | "changes"
    | "state"
    | "returnsTo"
    | "keptFrom"
    | "failure"
    | "traffic"
  > {
  readonly atMs: number;
  /** Notes on the release's sites that do not work. While deploying, the release waits for those sites. */
  readonly siteNotes?: readonly string[];
  /**
   * The services that the release has changed, if it failed at a site and another service than the
   * site's own may be the cause.
   */
  readonly suspects?: readonly string[];
  /**
   * Set if the release has missed its deadline and is still deploying. `reason` says how to continue or
   * roll back.
   */
  readonly overdue?: { readonly service: string; readonly reason: string };
  /** Set if the release is deployed, but one of its sites is worse than before. */
  readonly blame?: Blame;
  /** Set if the release is deployed, but a site has been in maintenance since. */
  readonly isUnproven?: true;
  /**
   * Set if the data was backed up just before this release: the number of the release that ran then.
   * `rollback --data` can return to it.
   */
  readonly hasDataOf?: number;
  /** The time of that data. */
  readonly savedAtMs?: number;
  /** Set if the code of another release than `hasDataOf` had run on that data, such as `release 4`. */
  readonly otherCode?: string;
  /** The time of the data that the release has restored, if it restored any. */
  readonly dataAtMs?: number;
}

export interface StackHistory {
  /** The oldest first. */
  readonly releases: readonly ReleaseView[];
  /** The release that the stack has now. 0: none. */
  readonly current: number;
  /** What other clients have changed since then. */
  readonly outside: Pick<ReleaseView, "by" | "atMs" | "changes" | "keptFrom"> | null;
}

export interface ServiceProgress {
  readonly name: string;
  readonly state: "ready" | "waiting" | "failed";
  readonly text: string;
  /** The ports on which it was seen to take requests; sent along with `specs`. Absent: not known. */
  readonly listening?: readonly number[];
}

export interface StackStatus {
  /** The ids of the tasks that run an earlier version; sent along with `specs`. */
  readonly outdatedTasks: readonly string[];
  /** The requested release, or else the newest. */
  readonly release: ReleaseView | null;
  readonly services: readonly ServiceProgress[];
  /** The jobs for which a deployment or rollback waits. */
  readonly runningJobs: readonly string[];
  /**
   * The specs of the services, if requested. All images have their digests, even those that no registry
   * has.
   */
  readonly specs: readonly NamedSpec[];
  /** The specs of the services that `compose down` has removed, if requested. */
  readonly removedSpecs: readonly NamedSpec[];
  /** The files of the current release, if it has recorded them. */
  readonly files?: ReleaseFiles | undefined;
  /** Set for a fork: the name of production. */
  readonly forkOf?: string | undefined;
}

export interface StackOutcome {
  /** The number of the new release. 0: nothing is released. */
  readonly release: number;
  /** What changes in the services, for users: `web: image, variable PORT`. */
  readonly changes: readonly string[];
}

/** What a deployment does to a service. */
export interface ServiceStep {
  readonly name: string;
  /** Null if the service is new. */
  readonly before: NamedSpec | null;
  /** Null if the service is removed. */
  readonly after: NamedSpec | null;
}

/** A directory or file of a host, in which `docker compose` has the data for a volume. */
export interface OldDirectory {
  readonly volume: string;
  readonly host: string;
  readonly path: string;
  /** Whether deployments will update the volume's files. Otherwise the volume holds data. */
  readonly follows: boolean;
  /** The service that has the directory as an anonymous volume, and must stop for the last copy. */
  readonly service?: string;
}

/** The edits in the directory of `docker compose` from which a volume was copied. */
export interface DirectoryEdits {
  readonly host: string;
  readonly volume: string;
  /** Or why the host has not answered. */
  readonly edits: readonly DirectoryEdit[] | string;
}

/** A container of `docker compose` that loses its name and its restart policy. */
export interface RetiredContainer {
  readonly host: string;
  readonly name: string;
  readonly newName: string;
  /** Its project's directory. Empty if it is unknown. */
  readonly directory: string;
}

/** The result of a deployment, or of its *plan*: a dry run that says what the deployment would do. */
export interface DeployOutcome extends StackOutcome {
  /** What must be copied before the deployment. */
  readonly directories: readonly OldDirectory[];
  /** In a plan: the old containers of the services that are added. */
  readonly retired?: readonly RetiredContainer[];
  /** In a plan: what the volumes lack of the directories that were copied earlier. */
  readonly directoryEdits?: readonly DirectoryEdits[];
  /** The env files, and the names of the variables from them, of the last release that has recorded any. */
  readonly inputs?: readonly string[] | undefined;
  /** Fingerprints of the advice that the user has seen, from the last release that has recorded any. */
  readonly advice?: readonly string[] | undefined;
  /** Those `warnings` that are advice, and do not concern this deployment. */
  readonly standingWarnings: readonly string[];
  /** For each service, the ports that answer at every address of the hosts: `web: 80, 53/udp`. */
  readonly openPorts: readonly string[];
  /** New networks, and new or changed secrets and configs: `network shop_default`. */
  readonly objects: readonly string[];
  /** The host of each kept volume. Empty for a new one. */
  readonly volumes: Readonly<Record<string, string>>;
  /**
   * The host that was chosen for the services that must share one, for example because they mount its paths
   * (`OnOneHost` in the request). Empty if there are none.
   */
  readonly host: string;
  /** The directories that are created on that host. */
  readonly newPaths: readonly string[];
  /** Whether the stack was created by another command, so that this deployment takes it over. */
  readonly takesOver: boolean;
  /** If the project is a fork: the name of production. */
  readonly forkOf?: string;
  readonly warnings: readonly string[];
  /** In a plan: what the deployment is refused for, unless the user consents. */
  readonly harms?: readonly Harm[];
  /** In a plan: the containers that must stop before the deployment, as text. */
  readonly obstacles?: readonly string[];
  /** In a plan, if they were asked for: the services that change. */
  readonly steps?: readonly ServiceStep[];
  /**
   * In a plan: the deployment runs a job or changes the image of a service with data, so a backup of the
   * project should come first.
   */
  readonly needsBackup?: boolean;
  /** In a plan: the deployment runs new code of any kind, so a backup should come first if possible. */
  readonly wantsBackup?: boolean;
  /** In a plan: the services that have exited with 0, and count as completed jobs. */
  readonly finished?: readonly string[];
  /** In a plan: that backup can be prepared while the images are sent. */
  readonly canPrepareBackup?: boolean;
}

export interface RollbackOutcome extends StackOutcome {
  readonly returnsTo: number;
  /** What is deleted for good, as in `ProjectPlan`. */
  readonly losses: readonly string[];
  readonly warnings: readonly string[];
}

/**
 * Such as `compose up`, `rollback to 3` or `changed outside`. `keptFrom` is set if the only changes are new
 * images that the rollback of that failed release has left in place.
 */
export function originText({ origin, returnsTo, dataAtMs, keptFrom }: ReleaseView): string {
  if (keptFrom) return `kept from ${keptFrom}`;
  if (origin === "rollback") return `rollback to ${returnsTo}${dataAtMs ? " with data" : ""}`;
  return origin === "outside" ? "changed outside" : origin;
}

/** One sentence for each service that an automatic rollback has left alone, without the full stop. */
export function keptImageNotes({ failure }: Pick<ReleaseView, "failure">): readonly string[] {
  return (failure?.keptImages ?? []).map(
    name => `${name} keeps its new image, because the old one may not read its data any more`,
  );
}

export function lostImagesText(services: readonly string[]): string {
  return `its image or files for ${services.join(", ")} are lost`;
}
