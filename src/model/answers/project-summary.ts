import type { ReleaseView } from "./stack-views.ts";

/** The API's overview of a stack or compose project. */
export interface ProjectSummary {
  readonly name: string;
  readonly isCompose: boolean;
  /** Whether `compose down` has removed its services, and kept its releases. */
  readonly isDown: boolean;
  /** The newest release. Null if it has none. */
  readonly release: Pick<ReleaseView, "number" | "state" | "by" | "atMs"> | null;
  /** The number of the release that it has now. */
  readonly current: number;
  /** The names of its volumes and directories, as backups have them. */
  readonly data: readonly string[];
  readonly protection: Protection;
}

export interface Protection {
  /** The time of the oldest of the last backups of its data. Null if none of its data has a backup. */
  readonly backedUpAtMs: number | null;
  /** The volumes and directories without a backup. */
  readonly unsaved: readonly string[];
  /** What the loss of a host means for the data. */
  readonly text: string;
  /** Whether data would be lost, although no label accepts that. */
  readonly isAtRisk: boolean;
}
