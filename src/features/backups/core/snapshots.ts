import { KIB, MIB, MS_PER_MINUTE } from "../../../base/units.ts";
import { jsonOf } from "../../../model/api/untrusted.ts";
import type { Snapshot } from "../../../model/node/backup-work.ts";
import { decodeProjectRecord } from "../../../model/state/data-history.ts";
import type { Receipt } from "./receipts.ts";

/** What swarmd notes in the tags of restic's snapshots, and which of them are complete backups. */

export interface Tagged {
  readonly id: string;
  readonly tags: readonly string[];
}

/** Correct clocks differ by less than this. */
export const CLOCK_TOLERANCE_MS = 10 * MS_PER_MINUTE;

/** The values of the tags `KEY=VALUE`. */
export function tagValues({ tags }: Tagged, key: string): readonly string[] {
  return tags.filter(tag => tag.startsWith(`${key}=`)).map(tag => tag.slice(key.length + 1));
}

export function tagsOf({
  atMs,
  bytes,
  length,
  generation,
  isLive,
  writer,
  moment,
  release,
  isTogether,
  record,
}: Omit<Snapshot, "id">): string[] {
  const tags = [`at=${atMs}`, `bytes=${bytes}`, `generation=${generation}`];
  if (length !== undefined) tags.push(`length=${length}`);
  if (writer !== undefined) tags.push(`writer=${writer}`);
  if (moment !== undefined) tags.push(`moment=${moment}`);
  if (release !== undefined) tags.push(`release=${release}`);
  if (isTogether === true) tags.push("together");
  // restic splits tags at commas, so use `;` and `'` in the JSON, after escaping those of a path.
  if (record) {
    const json = JSON.stringify(record).replaceAll(";", "\\u003b").replaceAll("'", "\\u0027");
    tags.push(`project=${json.replaceAll(",", ";").replaceAll('"', "'")}`);
  }
  return isLive ? [...tags, "live"] : tags;
}

/** Parses the tags of snapshots. Those that swarmd did not make are left out, so it never removes them. */
export function snapshotsIn(all: readonly Tagged[]): readonly (Tagged & Snapshot)[] {
  return all.flatMap(snapshot => {
    const numberOf = (key: string): number => Number(tagValues(snapshot, key)[0]);
    const facts = {
      atMs: numberOf("at"),
      bytes: numberOf("bytes"),
      generation: numberOf("generation"),
      ...(tagValues(snapshot, "length").length > 0 && { length: numberOf("length") }),
      ...(tagValues(snapshot, "writer").length > 0 && { writer: numberOf("writer") }),
      ...(tagValues(snapshot, "moment").length > 0 && { moment: numberOf("moment") }),
      ...(tagValues(snapshot, "release").length > 0 && { release: numberOf("release") }),
    };
    if (!Object.values(facts).every(Number.isSafeInteger)) return [];
    const together = snapshot.tags.includes("together") && { isTogether: true };
    const [text = "null"] = tagValues(snapshot, "project");
    const record = decodeProjectRecord(jsonOf(text.replaceAll(";", ",").replaceAll("'", '"')));
    return {
      ...snapshot,
      ...facts,
      ...together,
      ...(record && { record }),
      isLive: snapshot.tags.includes("live"),
    };
  });
}

/** The key that matches a snapshot with its *receipt*, the file by which the leader marks it as complete. */
export function receiptKey({ writer, atMs }: Pick<Snapshot, "writer" | "atMs">): string {
  return `${writer}-${atMs}`;
}

/** The snapshots that count as backups because they have a receipt, the newest first. */
export function completeIn<T extends Snapshot>(
  snapshots: readonly T[],
  receipts: readonly Receipt[],
  nowMs: number,
): readonly T[] {
  const byKey = new Map(snapshots.map(snapshot => [receiptKey(snapshot), snapshot]));
  const confirmed = [...new Set(receipts.flatMap(receipt => byKey.get(receiptKey(receipt)) ?? []))];
  // STORED(0.3): backups of that release have no writer or receipt. Some were written during an upgrade.
  const timeOf = ({ atMs }: T): number => (atMs > nowMs + CLOCK_TOLERANCE_MS ? 0 : atMs);
  const older = snapshots
    .filter(({ writer }) => writer === undefined)
    .sort((a, b) => b.generation - a.generation || timeOf(b) - timeOf(a));
  const [last] = confirmed;
  if (last === undefined) return older;
  // The backups in `older` normally precede all that have a receipt, and so end the list. Those that an
  // old node has made later, during an upgrade, begin it.
  const latestMs =
    confirmed.reduce((max, snapshot) => Math.max(max, timeOf(snapshot)), 0) || last.atMs;
  const isLater = (snapshot: T): boolean =>
    snapshot.generation >= last.generation && timeOf(snapshot) > latestMs;
  return [...older.filter(isLater), ...confirmed, ...older.filter(snapshot => !isLater(snapshot))];
}

export function hasShrunk(before: Snapshot, after: Snapshot): boolean {
  return after.bytes < before.bytes / 2;
}

/** An upper bound of the space that a file system wastes on one file or directory. */
const BYTES_PER_ENTRY = 16 * KIB;

/**
 * Whether a snapshot lacks files: its tag `bytes`, the disk space of the volume, is far more than its
 * content explains.
 * STORED(0.3): that release saved snapshots even if files could not be read.
 */
export function isPartial(
  { bytes }: Snapshot,
  content: { readonly bytes: number; readonly files: number },
): boolean {
  return bytes > 1.5 * content.bytes + content.files * BYTES_PER_ENTRY + MIB;
}
