import type { RowMeta } from "./row-meta.ts";

/**
 * A *fork* is a sealed copy of a compose project, with its data from one moment (docs/design/forks.md). The
 * project that it copies is called *production*. The row's id is the fork's own project name. It exists
 * before the fork's first object and outlasts its last one, so whatever has that name is sealed.
 */
export interface Fork extends RowMeta {
  /** The name of production. */
  readonly of: string;
  /** A `rehearsal` and the `check` of a backup are temporary. */
  readonly purpose: "staging" | "rehearsal" | "check";
  /** Who has made it, as text for users. */
  readonly by: string;
  /** The node with all its tasks and data. */
  readonly nodeId: string;
  /**
   * - `clearing`: what an earlier copy has left is being removed.
   * - `copying`: its volumes are being filled, and it has no services.
   * - `started`: it was deployed, and its releases tell whether it works.
   * - `failed`: it could not be copied or deployed, and `message` says why.
   * - `removing`: its services and data are being removed. The row of a temporary fork goes with them.
   * - `removed`: only the name is left, and nothing can be deployed under it.
   */
  readonly state: "clearing" | "copying" | "started" | "failed" | "removing" | "removed";
  readonly message: string;
  /** The number of production's release with which it began. */
  readonly release: number;
  /** The moment of its data. 0 until a copy of the present data is made. */
  readonly dataAtMs: number;
  readonly volumes: readonly ForkedVolume[];
  /** The only destinations outside that its tasks may reach, each as HOST:PORT. */
  readonly allowed: readonly string[];
  /** The host name of its site, which asks for a password. Empty: it has none. */
  readonly host: string;
  /** When the leader removes a temporary fork, unless its user renews it. 0: never. */
  readonly expiresAtMs: number;
  /** The id of the request that has made or last refreshed it. */
  readonly requestId?: string;
  /** Whether it has the data and the release of a backup, and not the present ones. */
  readonly isOfBackup?: boolean;
  /** Set for a temporary fork of services with host privileges. Only admins may make one, and use it. */
  readonly isPrivileged?: boolean;
  /** Set in the state `started` until its first release is recorded. */
  readonly awaitsRelease?: boolean;
}

export interface ForkedVolume {
  /** The volume or directory of production. `forkedVolumeName` gives that of the copy. */
  readonly from: string;
  readonly bytes: number;
  /** The node that had the present data when the fork was planned, or the backup in the bucket. */
  readonly source:
    | { readonly nodeId: string }
    | { readonly snapshot: string; readonly length: number };
}
