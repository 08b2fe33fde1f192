import { backoffMs } from "../../base/backoff.ts";
import { sleep } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Bucket, Outage } from "../../model/state/bucket-rows.ts";
import { bucketOf } from "../../model/volumes/backups.ts";
import type { DutyDeps } from "../../state/on-changes.ts";
import type { Catalog } from "./catalog.ts";
import { writerOf } from "./core/receipts.ts";

/** Shorter outages are ignored, because nobody recovers a cluster during an ordinary election. */
const SHORTEST_OUTAGE_MS = 30_000;
const RETRY = { baseMs: 1_000, maxMs: 60_000 } as const;

export interface SuccessionDeps extends DutyDeps {
  readonly catalog: Pick<Catalog, "compareFoundings">;
  /** How long this manager knew no leader before its term. Infinite if it has known none since its start. */
  readonly leaderlessMs: number;
}

/**
 * Finds out whether another cluster has replaced this one while all its managers were off, for example
 * after a restore from the bucket (docs/design/recovery.md). That is so if the bucket shows a cluster
 * that began during the outage. A new leader calls this before its first write, because the time of the
 * last write shows when the outage began.
 */
export async function watchSuccession(deps: SuccessionDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger, leaderlessMs } = deps;
  const toMs = clock.nowMs();
  // An outage that an earlier leader has recorded, but could not compare with the bucket.
  const open = bucketOf(store.view)?.openOutage ?? null;
  const fromMs = open?.fromMs ?? Math.max(store.view.nowMs, toMs - leaderlessMs);
  const outage = leaderlessMs < SHORTEST_OUTAGE_MS ? open : { fromMs, toMs };
  for (let failures = 0; ; failures += 1) {
    try {
      return await compare(deps, outage, signal);
    } catch (error) {
      signal.throwIfAborted();
      logger.warn("cannot ask the bucket for a newer cluster", { error: errorMessage(error) });
    }
    await sleep(clock, backoffMs(RETRY, failures), signal);
  }
}

/** Records that this cluster was replaced, if the newest cluster in the bucket began during the outage. */
async function compare(
  { store, catalog, logger }: SuccessionDeps,
  outage: Outage | null,
  signal: AbortSignal,
): Promise<void> {
  const bucket = bucketOf(store.view);
  if (bucket === undefined || bucket.isPaused) return;
  // A recovered cluster goes on even without an outage, to leave a marker for the one that it replaced.
  if (outage === null && !bucket.recoveredAtMs) return;
  const record = (fields: Pick<Bucket, "openOutage" | "replacedAtMs">): Promise<unknown> =>
    store.submit([{ op: "patch", table: "bucket", id: bucket.id, fields }], signal);
  // Record the outage first, because the term may end before the bucket answers.
  if (outage && outage.toMs !== bucket.openOutage?.toMs) await record({ openOutage: outage });
  const atMs = await catalog.compareFoundings(bucket, signal);
  if (outage === null) return;
  // A cluster that began by this time is this one, or is older than the outage.
  const knownMs = Math.max(outage.fromMs, writerOf(bucket), bucket.recoveredAtMs ?? 0);
  if (atMs > knownMs && atMs <= outage.toMs) {
    logger.error("another cluster has replaced this one: services with kept volumes stop");
    await record({ openOutage: null, replacedAtMs: atMs });
  } else await record({ openOutage: null });
}
