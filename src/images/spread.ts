import { type BackoffOptions, backoffMs } from "../base/backoff.ts";
import { errorMessage } from "../base/errors.ts";
import { MS_PER_HOUR, MS_PER_MINUTE } from "../base/units.ts";
import { askNode, type QuestionCarrier } from "../model/node/ask.ts";
import type { ImageStatus } from "../model/node/image-status.ts";
import { authOf } from "../model/service/edit-spec.ts";
import { readService } from "../model/service/read-service.ts";
import type { StateView } from "../model/state/view.ts";
import { type DutyDeps, onChanges } from "../state/on-changes.ts";
import { type ImageOrder, ordersFor } from "./core/orders.ts";
import { mayHaveCopy } from "./core/registry-copies.ts";

/** Interval at which an image is ordered again, because somebody may have pruned it. */
const RECHECK_MS = 5 * MS_PER_MINUTE;
/** Backoff after a failed pull. It is long, because registries have rate limits. */
const RETRY: BackoffOptions = { baseMs: 10_000, maxMs: MS_PER_HOUR };

/** Asks a node to pull a spare copy. `lack` says why the node does not have it, and is empty on success. */
export function orderImage(
  carrier: QuestionCarrier,
  { nodeId, ...wanted }: ImageOrder,
  signal: AbortSignal,
): Promise<ImageStatus> {
  return askNode(carrier, nodeId, { kind: "get-image", ...wanted, isSpare: true }, signal).catch(
    (error: unknown) => ({ lack: errorMessage(error) }),
  );
}

/** The orders for all services, each under a key that is the same for equal orders. */
function wantedOrders(view: StateView): ReadonlyMap<string, ImageOrder> {
  const orders = view
    .table("services")
    .unordered()
    // The tasks of a global service do not fail over.
    .filter(({ spec, pendingDelete }) => !pendingDelete && !readService(spec).isGlobal)
    .flatMap(({ spec }) => ordersFor(view, spec, authOf(spec)))
    .filter(({ image }) => mayHaveCopy(image));
  return new Map(orders.map(order => [Object.values(order).join(" "), order]));
}

/**
 * Runs on the leader, and makes the managers pull the images of services right after a deployment, while
 * the registry's credentials are still valid. A node whose own pull fails later can then get the image from
 * a manager. An *order* asks one manager to pull one image, and each manager pulls one at a time.
 */
export async function spreadImages(
  deps: DutyDeps & { readonly carrier: QuestionCarrier },
  signal: AbortSignal,
): Promise<void> {
  const { store, carrier, clock, logger } = deps;
  // For each order that was answered: when to send it again, and how often it has failed in a row.
  const asked = new Map<string, { readonly dueMs: number; readonly failures: number }>();

  /** Sends one order. Returns false if the manager is still pulling, so that its next order must wait. */
  const ask = async (key: string, order: ImageOrder): Promise<boolean> => {
    const { lack: reason, isPulling } = await orderImage(carrier, order, signal);
    if (isPulling || signal.aborted) return false;
    const failures = reason === "" ? 0 : (asked.get(key)?.failures ?? 0) + 1;
    asked.set(key, {
      failures,
      dueMs: clock.monoMs() + (reason === "" ? RECHECK_MS : backoffMs(RETRY, failures - 1)),
    });
    if (failures === 1)
      logger.warn("a manager lacks an image", {
        node: order.nodeId,
        image: order.image,
        error: reason,
      });
    return true;
  };

  /** Sends the orders that are due. Returns the delay until the next; null if there are no orders. */
  const step = async (): Promise<number | null> => {
    const orders = wantedOrders(store.view);
    // Forget orders that are no longer wanted, but keep failed ones for a while. A manager whose disk a
    // pull has filled gets no orders for a moment, and that must not reset the backoff.
    for (const [key, { dueMs, failures }] of asked) {
      const isRemembered = failures > 0 && clock.monoMs() < dueMs + MS_PER_HOUR;
      if (!orders.has(key) && !isRemembered) asked.delete(key);
    }
    const waitOf = (key: string): number =>
      Math.max(0, (asked.get(key)?.dueMs ?? 0) - clock.monoMs());
    const due = Map.groupBy(
      [...orders].filter(([key]) => waitOf(key) === 0),
      ([, { nodeId }]) => nodeId,
    );
    await Promise.all(
      [...due.values()].map(async own => {
        for (const [key, order] of own) if (!(await ask(key, order))) return;
      }),
    );
    return orders.size === 0
      ? null
      : [...orders.keys()].reduce((least, key) => Math.min(least, waitOf(key)), RECHECK_MS);
  };
  await onChanges(
    { tables: ["services", "members", "nodes"], failure: "cannot spread images", step },
    deps,
    signal,
  );
}
