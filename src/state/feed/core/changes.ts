import { deepEqual } from "../../../base/deep-equal.ts";
import type { Commit, RowEvent } from "../../../model/state/change.ts";
import type { StateView } from "../../../model/state/view.ts";
import {
  type FeedObjects,
  type FeedType,
  feedNamed,
  feedNetwork,
  feedNode,
  feedService,
  feedTask,
} from "./objects.ts";

/** Converts commits, and the whole state, to the lines of the feed (docs/design/feed.md). */

/** One line of the feed about an object. */
export type FeedChange =
  | { readonly [T in FeedType]: Put<T> }[FeedType]
  | { readonly kind: "gone"; readonly type: FeedType; readonly id: string };

interface Put<T extends FeedType> {
  readonly kind: "put";
  readonly type: T;
  readonly object: FeedObjects[T];
}

type ObjectChange = Exclude<FeedChange, { readonly kind: "gone" }>;

/** Converts a row to a `put` of its feed object. Null for tables and rows that users do not see. */
function objectChange(table: RowEvent["table"], row: unknown): ObjectChange | null {
  switch (table) {
    case "nodes":
      return { kind: "put", type: "node", object: feedNode(row as RowOf<"nodes">) };
    case "services": {
      const object = feedService(row as RowOf<"services">);
      return object === null ? null : { kind: "put", type: "service", object };
    }
    case "tasks":
      return { kind: "put", type: "task", object: feedTask(row as RowOf<"tasks">) };
    case "networks":
      return { kind: "put", type: "network", object: feedNetwork(row as RowOf<"networks">) };
    case "secrets":
      return { kind: "put", type: "secret", object: feedNamed(row as RowOf<"secrets">) };
    case "configs":
      return { kind: "put", type: "config", object: feedNamed(row as RowOf<"configs">) };
    default:
      return null;
  }
}

type RowOf<T extends RowEvent["table"]> = NonNullable<
  Extract<RowEvent, { readonly table: T }>["after"]
>;

/**
 * Returns the feed's changes for a commit. Changes of fields that are not in the feed are left out.
 */
export function changesOf({ events }: Pick<Commit, "events">): FeedChange[] {
  return events.flatMap<FeedChange>(({ table, before, after }) => {
    const old = before === null ? null : objectChange(table, before);
    const next = after === null ? null : objectChange(table, after);
    if (old === null) return next === null ? [] : [next];
    if (next === null) return [{ kind: "gone", type: old.type, id: old.object.id }];
    return deepEqual(old.object, next.object) ? [] : [next];
  });
}

/** In this order, objects come before those that refer to them. */
const TABLES = ["nodes", "networks", "secrets", "configs", "services", "tasks"] as const;

/**
 * Yields the whole state. The rows are collected up front and converted lazily, which is safe because
 * rows are immutable.
 */
export function* snapshotOf(view: StateView): Generator<FeedChange, void> {
  const tables = TABLES.map(table => ({ table, rows: [...view.table(table).all()] }));
  yield* changesOfRows(tables);
}

function* changesOfRows(
  tables: readonly { readonly table: RowEvent["table"]; readonly rows: readonly unknown[] }[],
): Generator<FeedChange, void> {
  for (const { table, rows } of tables) {
    for (const row of rows) {
      const change = objectChange(table, row);
      if (change !== null) yield change;
    }
  }
}
