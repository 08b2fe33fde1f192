import { BOOL, INT, STRING, STRINGS, struct, type TypeOf } from "../api/shape.ts";
import { formatBytes } from "../service/resources.ts";
import type { Fork } from "../state/fork-rows.ts";
import { duration } from "../text/durations.ts";

/** What the API takes and returns for forks (docs/design/forks.md). */

export const FORK_REQUEST_SHAPE = struct("fork", {
  /** The project to copy. */
  Of: STRING,
  /** Takes the last backup until this time, with its release. Absent: the present data and release. */
  AtMs: INT,
  Node: STRING,
  Host: STRING,
  /** Each as HOST:PORT. */
  Allow: STRINGS,
  /** The fork is removed soon after its user has stopped renewing it. */
  IsRehearsal: BOOL,
  /** The user has agreed to replace the data of an existing fork. */
  Refreshes: BOOL,
});

export type ForkRequest = TypeOf<typeof FORK_REQUEST_SHAPE>;

/** A service of production that the fork does not have, because it could escape the seal. */
export interface LeftOut {
  readonly service: string;
  readonly why: string;
}

export interface ForkView
  extends Pick<
    Fork,
    "of" | "purpose" | "by" | "state" | "message" | "release" | "dataAtMs" | "allowed" | "host"
  > {
  readonly name: string;
  readonly node: string;
  readonly createdAtMs: number;
  /** The size of its data when it was copied. */
  readonly bytes: number;
}

const STATE_TEXTS: Readonly<Record<Fork["state"], string>> = {
  clearing: ", being refreshed",
  copying: ", being copied",
  started: "",
  failed: ", failed",
  removing: ", being removed",
  removed: ", removed",
};

/** Such as `of shop, 2 h old, 1.2GiB`. The age is that of its data. */
export function forkText({ of, dataAtMs, bytes, state }: ForkView, nowMs: number): string {
  const age = dataAtMs === 0 ? "" : `, ${duration(nowMs - dataAtMs)} old`;
  return `of ${of}${age}, ${formatBytes(bytes)}${STATE_TEXTS[state]}`;
}

export interface ForkPlan {
  readonly fork: ForkView;
  /** Whether a fork of this name exists, whose data would be lost. */
  readonly isRefresh: boolean;
  readonly leftOut: readonly LeftOut[];
  readonly notes: readonly string[];
  /** Whether its site keeps the password of the earlier copy. */
  readonly keepsPassword: boolean;
  /** The user and password of its site. Only the answer that has created them has them. */
  readonly login?: string;
}
