import type { Bucket } from "../../../model/state/bucket-rows.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * A receipt is a file in the bucket whose name, `ORDER-WRITER-TIME`, says that a backup is complete and
 * which cluster wrote it. The leader writes it after the upload (docs/design/bucket.md).
 */

export interface Receipt {
  /** A sequence number across the bucket, so that the order of backups depends on no clock. */
  readonly order: number;
  /** When the writing cluster was created or restored. This tells a restored cluster from its original. */
  readonly writer: number;
  /** When the data was copied. */
  readonly atMs: number;
}

/** In each repository: the receipts of its backups. */
export const RECEIPTS_DIR = "complete";
/** Beside the repositories: the last receipt of the whole bucket. */
export const WRITER_DIR = "writer";

export function receiptName({ order, writer, atMs }: Receipt): string {
  return `${order}-${writer}-${atMs}`;
}

/** The receipts among these file names, the newest first. */
export function receiptsIn(names: readonly string[]): readonly Receipt[] {
  const receipts = names.flatMap(name => {
    const [, order, writer, atMs] = /^(\d{1,15})-(\d{1,15})-(\d{1,15})$/.exec(name) ?? [];
    if (order === undefined) return [];
    return { order: Number(order), writer: Number(writer), atMs: Number(atMs) };
  });
  return receipts.sort((a, b) => b.order - a.order || b.writer - a.writer);
}

/** The number that identifies this cluster in receipts. */
export function writerOf({ writer, createdAtMs }: Pick<Bucket, "writer" | "createdAtMs">): number {
  return Math.floor(writer ?? createdAtMs);
}

/** The order of the last receipt that this cluster has written. 0 if its state does not tell. */
export function lastOrderOf(view: StateView): number {
  const rows = view.table("backups").unordered();
  return rows.reduce((max, { order = 0 }) => Math.max(max, order), 0);
}

/**
 * Whether another cluster wrote the receipt after this cluster began; earlier receipts are its own
 * history. A clone of this cluster's disks has the same `writer`, but its receipts have orders that
 * this state lacks.
 */
export function isForeign(receipt: Receipt, writer: number, lastOrder: number): boolean {
  if (receipt.writer === writer) return lastOrder > 0 && receipt.order > lastOrder;
  return Math.max(receipt.atMs, receipt.writer) > writer;
}

/**
 * The name of the file in `WRITER_DIR` that tells the old managers that `--force-new-cluster` has
 * replaced their cluster.
 */
export function recoveryName(atMs: number): string {
  return `recovered-${Math.floor(atMs)}`;
}

/** When the newest cluster that these files show was created, restored or forced. */
export function lastFoundingIn(names: readonly string[]): number {
  const forced = names.map(name => Number(/^recovered-(\d{1,15})$/.exec(name)?.[1] ?? 0));
  return Math.max(receiptsIn(names)[0]?.writer ?? 0, ...forced);
}
