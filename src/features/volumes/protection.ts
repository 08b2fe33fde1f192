import { MS_PER_MINUTE } from "../../base/units.ts";
import { askAll } from "../../model/node/ask.ts";
import type { Node } from "../../model/state/rows.ts";
import { runsAtLeast } from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import { isKeptRecord } from "../../model/volumes/listing.ts";
import { onChanges } from "../../state/on-changes.ts";
import type { VolumeFinderDeps } from "./finder.ts";

/** A node gets its list again after this time, because a user may have removed its hold. */
const RENEW_MS = 5 * MS_PER_MINUTE;
const RETRY_MS = 10_000;

interface SentList {
  readonly names: string;
  /** A different object means that the node was away since. */
  readonly status: Node["status"];
  readonly dueMs: number;
}

/** By node id: all copies of kept volumes, also old ones and those that were set aside. */
function protectedNames(view: StateView): ReadonlyMap<string, readonly string[]> {
  const kept = [...view.table("volumes").all()].filter(row => isKeptRecord(view, row));
  return new Map(
    [...Map.groupBy(kept, ({ nodeId }) => nodeId)].map(([nodeId, rows]) => [
      nodeId,
      rows.map(({ name }) => name),
    ]),
  );
}

/** Nodes of earlier releases get their lists after their upgrade. */
function takesList(node: Node): boolean {
  return (
    node.status.state === "ready" && runsAtLeast(node, "0.9") && !node.description?.isEngineLost
  );
}

/** Runs on the leader. It tells each node which volumes to protect from Docker's prunes. */
export function protectVolumes(deps: VolumeFinderDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier, clock, logger } = deps;
  const sent = new Map<string, SentList>();
  const send = async ({ id, status }: Node, names: readonly string[]): Promise<void> => {
    const { silent } = await askAll(carrier, [id], { kind: "protect-volumes", names }, signal);
    const error = silent.get(id);
    if (error !== undefined)
      logger.warn("a node cannot protect its volumes from prunes", { node: id, error });
    const afterMs =
      error !== undefined ? RETRY_MS : names.length > 0 ? RENEW_MS : Number.POSITIVE_INFINITY;
    sent.set(id, { names: names.join(), status, dueMs: clock.monoMs() + afterMs });
  };
  const step = async (): Promise<number | null> => {
    const lists = protectedNames(store.view);
    const nodes = store.view.table("nodes");
    for (const [id, { names, status, dueMs }] of sent) {
      const node = nodes.get(id);
      const isCurrent =
        node?.status === status && takesList(node) && names === (lists.get(id) ?? []).join();
      if (!isCurrent || dueMs <= clock.monoMs()) sent.delete(id);
    }
    const due = nodes.unordered().filter(node => takesList(node) && !sent.has(node.id));
    await Promise.all(due.map(node => send(node, lists.get(node.id) ?? [])));
    const dueMs = Math.min(...sent.values().map(list => list.dueMs));
    return Number.isFinite(dueMs) ? Math.max(0, dueMs - clock.monoMs()) : null;
  };
  const failure = "cannot protect volumes from prunes";
  return onChanges({ tables: ["volumes", "nodes"], failure, step }, deps, signal);
}
