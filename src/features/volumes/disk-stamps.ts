import { errorMessage } from "../../base/errors.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import { askNode } from "../../model/node/ask.ts";
import type { AnswerTo, Question } from "../../model/node/questions.ts";
import { inParts } from "../../model/state/change.ts";
import type { Node } from "../../model/state/rows.ts";
import { nodeOf } from "../../orchestrator/core/nodes.ts";
import { onChanges } from "../../state/on-changes.ts";
import { keptHomes, wentBackChanges } from "./core/older-disk.ts";
import type { VolumeFinderDeps } from "./finder.ts";

/**
 * Detects a node whose disk has gone back in time, for example because the server was booted from its
 * provider's snapshot. The leader regularly has the node write a time, the *stamp*, to its disk, and
 * records it in the state. If the disk later has an earlier stamp, it has lost writes
 * (docs/design/volumes.md).
 */

/** The interval between stamps. A disk that goes back by less is noticed only if a backup ran meanwhile. */
const RENEW_MS = 15 * MS_PER_MINUTE;
/** A node that has not answered is asked again after this time. */
const RETRY_MS = 5_000;

/** Renews the stamp on the node's disk, or records that the disk has gone back in time. */
export async function checkDisk(
  { store, clock, logger }: Omit<VolumeFinderDeps, "carrier">,
  nodeId: string,
  ask: (question: Question<"stamp-disk">) => Promise<AnswerTo<"stamp-disk">>,
  signal: AbortSignal,
): Promise<void> {
  const expectedMs = nodeOf(store.view, nodeId)?.diskStampMs ?? 0;
  const nextMs = Math.max(Math.ceil(clock.nowMs()), expectedMs + 1);
  const { stampMs } = await ask({ kind: "stamp-disk", expectedMs, nextMs });
  if (stampMs === expectedMs) return;
  // A disk without a stamp, such as that of a node without volumes, has not gone back.
  if (stampMs > 0 && stampMs < expectedMs) {
    logger.warn("the disk of a node has gone back in time", { node: nodeId });
    for (const part of inParts(wentBackChanges(store.view, nodeId, stampMs, clock.nowMs())))
      await store.submit(part, signal);
  }
  await store.submit(
    [{ op: "patch", table: "nodes", id: nodeId, fields: { diskStampMs: stampMs } }],
    signal,
  );
}

/** Runs on the leader. It checks the disks with kept volumes regularly, and when their nodes return. */
export function watchDisks(deps: VolumeFinderDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier, clock, logger } = deps;
  /** The last check of each node, by node id. A different `status` object means that the node was away. */
  let checked = new Map<string, { readonly status: Node["status"]; readonly dueMs: number }>();
  const check = async ({ id, status }: Node): Promise<void> => {
    let afterMs = RENEW_MS;
    await checkDisk(deps, id, question => askNode(carrier, id, question, signal), signal).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        afterMs = RETRY_MS;
        logger.debug("the disk of a node is checked later", {
          node: id,
          error: errorMessage(error),
        });
      },
    );
    checked.set(id, { status, dueMs: clock.monoMs() + afterMs });
  };
  const step = async (): Promise<number | null> => {
    const ids = new Set(keptHomes(store.view).map(({ nodeId }) => nodeId));
    // Keep checking stamped nodes without homes. Otherwise an old rollback of the disk would be blamed
    // on a home that the node gets later.
    const nodes = [...store.view.table("nodes").all()].filter(
      ({ id, status, diskStampMs }) =>
        status.state === "ready" && (ids.has(id) || (diskStampMs ?? 0) > 0),
    );
    // Forget the checks that are due again, and those of nodes that were away since.
    checked = new Map(
      [...checked].filter(
        ([id, { status, dueMs }]) =>
          dueMs > clock.monoMs() && nodeOf(store.view, id)?.status === status,
      ),
    );
    await Promise.all(nodes.filter(({ id }) => !checked.has(id)).map(check));
    const dueMs = Math.min(...[...checked.values()].map(entry => entry.dueMs));
    return checked.size === 0 ? null : Math.max(0, dueMs - clock.monoMs());
  };
  const failure = "cannot check the disks of nodes";
  return onChanges({ tables: ["volumes", "nodes"], failure, step }, deps, signal);
}
