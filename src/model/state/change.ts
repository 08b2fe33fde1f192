import { isSwarmError } from "../../base/errors.ts";
import type { TableName, Tables, TaskStatus } from "./rows.ts";

type RowFields<T extends TableName> = Omit<Tables[T], "version" | "createdAtMs" | "updatedAtMs">;

/**
 * One change of the replicated state. A transaction is a list of changes, which are applied all or
 * not at all.
 *
 * - `create`: fails with already_exists if the id is taken.
 * - `update`: replaces the row. Fails with out_of_sequence if the row's version is not `ifVersion`.
 * - `patch`: sets top-level fields of a row. So owners of different fields (the orchestrator's
 *   `desiredState`, the dispatcher's `status`) never overwrite each other. `ifVersion` is checked as
 *   in `update`. Without it, a patch of a deleted row is skipped.
 * - `delete`: `ifVersion` is checked if present. A deleted row is skipped.
 * - `taskStatus`: reports an observed state. A state earlier than the present one is ignored.
 */
export type Change =
  | {
      [T in TableName]: { readonly op: "create"; readonly table: T; readonly row: RowFields<T> };
    }[TableName]
  | {
      [T in TableName]: {
        readonly op: "update";
        readonly table: T;
        readonly row: RowFields<T>;
        readonly ifVersion: number;
      };
    }[TableName]
  | {
      [T in TableName]: {
        readonly op: "patch";
        readonly table: T;
        readonly id: string;
        readonly fields: Partial<Omit<RowFields<T>, "id">>;
        readonly ifVersion?: number;
      };
    }[TableName]
  | {
      readonly op: "delete";
      readonly table: TableName;
      readonly id: string;
      readonly ifVersion?: number;
    }
  | { readonly op: "taskStatus"; readonly id: string; readonly status: TaskStatus };

/** A patch that fails if the row has changed since it was read. */
export function patchOf<T extends TableName>(
  table: T,
  { id, version }: { readonly id: string; readonly version: number },
  fields: Partial<Omit<RowFields<T>, "id">>,
): Change {
  return { op: "patch", table, id, fields, ifVersion: version } as Change;
}

/** An entry of the log: changes, and the leader's time. */
export interface Transaction {
  readonly nowMs: number;
  readonly changes: readonly Change[];
  /** What a manager must know to apply the changes (requirements.ts). Absent: nothing. */
  readonly features?: readonly string[];
  /**
   * Who requested the changes, as users read it: the name of a person, or `a user of host-1's
   * socket`. Absent: swarmd itself, or an earlier release.
   */
  readonly by?: string;
}

/** The result of applying a transaction. It is the same on every manager. */
export type TransactionResult =
  | { readonly ok: true; readonly index: number }
  | {
      readonly ok: false;
      readonly code: "already_exists" | "out_of_sequence" | "not_found" | "invalid_argument";
      readonly message: string;
    };

/** The errors of a transaction whose rows have changed since it was made. */
const STALE_CODES = ["out_of_sequence", "already_exists", "not_found"] as const;

export function isStale(error: unknown): boolean {
  return STALE_CODES.some(code => isSwarmError(error, code));
}

/** As in SwarmKit (MaxChangesPerTransaction). */
export const MAX_CHANGES_PER_TRANSACTION = 200;

/** Splits changes that need not be atomic into chunks that fit into one transaction each. */
export function inParts<T>(changes: readonly T[]): readonly (readonly T[])[] {
  const size = MAX_CHANGES_PER_TRANSACTION;
  const length = Math.ceil(changes.length / size);
  return Array.from({ length }, (_, i) => changes.slice(i * size, (i + 1) * size));
}

/** A row before and after a transaction. Null: it does not exist then. */
export type RowEvent = {
  [T in TableName]: {
    readonly table: T;
    readonly id: string;
    readonly before: Tables[T] | null;
    readonly after: Tables[T] | null;
  };
}[TableName];

/** A transaction that was applied and has changed rows. Watchers and the planner loop get it. */
export interface Commit {
  readonly index: number;
  readonly nowMs: number;
  readonly events: readonly RowEvent[];
  /** As in `Transaction`. */
  readonly by?: string;
}

/** The fields that a change writes into a row of this table. Null if it writes none. */
export function fieldsFor<T extends TableName>(
  table: T,
  change: Change,
): Partial<Tables[T]> | null {
  if (change.op === "taskStatus" || change.op === "delete" || change.table !== table) return null;
  return (change.op === "patch" ? change.fields : change.row) as Partial<Tables[T]>;
}
