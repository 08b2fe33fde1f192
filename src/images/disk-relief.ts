import { errorMessage } from "../base/errors.ts";
import { askNode, type QuestionCarrier } from "../model/node/ask.ts";
import { isUnderPressure } from "../model/state/disk.ts";
import { type DutyDeps, onChanges } from "../state/on-changes.ts";
import { namedImages } from "./core/rights.ts";

/** Images become unneeded as tasks end, so a node under pressure is asked again also without a new report. */
export const RELIEF_EVERY_MS = 10_000;

export interface ReliefDeps extends DutyDeps {
  readonly carrier: QuestionCarrier;
  /** The leader's own node, if its disk is too full to record that. */
  readonly fullNodeId?: string;
}

/**
 * Runs on the leader, and tells nodes under disk pressure which of their pulled images nothing needs. So
 * a node without a leader removes none.
 */
export async function relieveDisks(deps: ReliefDeps, signal: AbortSignal): Promise<void> {
  const { store, carrier, clock, logger } = deps;
  const busy = new Set<string>();
  const asked = new Map<string, { readonly freeBytes: number; readonly atMs: number }>();

  const relieve = async (nodeId: string, needed: ReadonlySet<string>): Promise<void> => {
    busy.add(nodeId);
    try {
      const { images } = await askNode(carrier, nodeId, { kind: "pulled-images" }, signal);
      const unneeded = images.filter(image => !needed.has(image));
      await askNode(carrier, nodeId, { kind: "remove-images", unneeded }, signal);
    } catch (error) {
      if (signal.aborted) return;
      logger.info("cannot free disk space", { node: nodeId, error: errorMessage(error) });
    } finally {
      busy.delete(nodeId);
    }
  };

  const step = async (): Promise<number | null> => {
    let needed: ReadonlySet<string> | null = null;
    for (const [id, { atMs }] of asked)
      if (clock.monoMs() - atMs >= RELIEF_EVERY_MS) asked.delete(id);
    for (const { id, status, description } of store.view.table("nodes").unordered()) {
      const disk = description?.disk;
      const isDue = id === deps.fullNodeId || (isUnderPressure(disk) && status.state === "ready");
      if (disk === undefined || !isDue) continue;
      if (asked.get(id)?.freeBytes === disk.freeBytes) continue;
      asked.set(id, { freeBytes: disk.freeBytes, atMs: clock.monoMs() });
      needed ??= namedImages(store.view);
      if (!busy.has(id)) void relieve(id, needed);
    }
    return asked.size > 0 ? RELIEF_EVERY_MS : null;
  };
  await onChanges({ tables: ["nodes"], failure: "cannot free disk space", step }, deps, signal);
}
