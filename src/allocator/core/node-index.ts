import type { Change, RowEvent } from "../../model/state/change.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
} from "../../model/state/planner.ts";
import type { StateView } from "../../model/state/view.ts";

/** Link-local addresses (src/overlay/core/names.ts) and routing tables have room for this many nodes. */
const MAX_OVERLAY_INDEX = 15_000;
const RETRY_MS = 30_000;

/** All nodes are planned together, because each plan reads the indexes of all nodes. */
const KEY = "nodes";

/**
 * Gives each node the smallest free index. The data paths of the hosts identify each other by it. A
 * node keeps its index as long as it is in the cluster.
 */
export const nodeIndexPlanner: Planner = {
  name: "node-index-allocator",
  keysOf: ({ table, after }: RowEvent) => {
    const isDue = table === "nodes" && (after === null || after.overlayIndex === undefined);
    return isDue ? [KEY] : [];
  },
  allKeys: () => [KEY],
  plan: (view, _key, ctx) => plan(view, ctx),
};

function plan(view: StateView, ctx: PlanContext): Plan {
  const nodes = [...view.table("nodes").all()];
  const waiting = nodes.filter(node => node.overlayIndex === undefined);
  if (waiting.length === 0) return EMPTY_PLAN;
  const free = freeIndexes(new Set(nodes.map(node => node.overlayIndex)));
  const changes: Change[] = [];
  for (const { id } of waiting) {
    const { value: overlayIndex } = free.next();
    if (overlayIndex === undefined) {
      const text = `no free data path index: all ${MAX_OVERLAY_INDEX} are in use`;
      return { changes, wakeAtMs: ctx.nowMs + RETRY_MS, notes: [{ kind: "node", id, text }] };
    }
    changes.push({ op: "patch", table: "nodes", id, fields: { overlayIndex } });
  }
  return { changes, wakeAtMs: null, notes: [] };
}

function* freeIndexes(taken: ReadonlySet<number | undefined>): Generator<number, undefined> {
  for (let index = 1; index <= MAX_OVERLAY_INDEX; index += 1) if (!taken.has(index)) yield index;
  return undefined;
}
