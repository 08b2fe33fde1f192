import { opendir } from "node:fs/promises";
import { posix } from "node:path";
import type { Clock } from "../../../base/clock.ts";
import {
  databaseOfJournal,
  isAtOrBelow,
  parentOf,
} from "../../../model/project-files/fill-plan.ts";
import { SQLITE } from "../../../model/service/known-programs.ts";
import type { Directory } from "./directory.ts";
import { OWN_PREFIX } from "./volume-manifest.ts";

/** A user waits for the answer, so the search of a large volume is cut short. */
const SEARCH_MS = 20;
/** The search ends after the maximum, or after the minimum once `SEARCH_MS` have passed. */
const ENTRIES_MIN = 200;
const ENTRIES_MAX = 2_000;

/**
 * The deepest path below `top` that contains all files written since `sinceMs`, or null if none was found.
 * For writes to `a/b/x` and `a/c`, that is `a`. The empty path stands for `top` itself, and is also the
 * result if a search that was cut short has seen a change.
 *
 * A large tree of data belongs to a service, which writes there at any time. Only its top level counts,
 * where a command would put a dump, unless that level alone is too large for the search.
 */
export async function writtenSince(
  top: Directory,
  { sinceMs, isData }: { readonly sinceMs: number; readonly isData: boolean },
  clock: Pick<Clock, "nowMs">,
): Promise<string | null> {
  const startMs = clock.nowMs();
  // An archive may have given a file a time in the future.
  const isRecent = (ms: bigint): boolean => ms >= sinceMs && ms <= clock.nowMs() + 1;
  const queue: string[] = [];
  const written: string[] = [];
  const created: string[] = [];
  let count = 0;
  let hasChanged = isRecent((await top.handle.stat({ bigint: true })).mtimeMs);
  const isOver = (): boolean =>
    count >= (clock.nowMs() - startMs > SEARCH_MS ? ENTRIES_MIN : ENTRIES_MAX);
  const search = async (dir: Directory, prefix: string): Promise<void> => {
    const names: string[] = [];
    for await (const { name } of await opendir(dir.path)) {
      if (!name.startsWith(OWN_PREFIX)) names.push(name);
      count += 1;
      if (isOver()) break;
    }
    const stats = await Promise.all(names.map(name => dir.stat(name)));
    for (const [i, found] of stats.entries()) {
      if (found === null) continue;
      const path = posix.join(prefix, names[i] ?? "");
      // Check the birth time too, because a copied file may keep the mtime of its original. The ctime
      // would not do, because each new hard link changes it.
      const isNew = isRecent(found.mtimeMs) || isRecent(found.birthtimeMs);
      hasChanged ||= isNew;
      if (isRecent(found.birthtimeMs)) created.push(path);
      // Search changed directories first, because the search may be cut short.
      if (found.isDirectory() && isNew) queue.unshift(path);
      else if (found.isDirectory()) queue.push(path);
      else if (isNew) written.push(path);
    }
  };
  await search(top, "");
  const topLevel = isOver() ? null : possibleOutput(written, created);
  while (queue.length > 0 && !isOver()) {
    const path = queue.shift() ?? "";
    await top.below(path, dir => search(dir, path));
  }
  if (isData && count >= ENTRIES_MIN && topLevel !== null) return placeOf(topLevel);
  if (isOver()) return hasChanged ? "" : null;
  return placeOf(written);
}

/** Leaves out the service's database. A new database may be a dump. */
function possibleOutput(written: readonly string[], created: readonly string[]): readonly string[] {
  return [...written.filter(path => !SQLITE.usualName.test(path)), ...created].filter(
    path => databaseOfJournal(path) === null,
  );
}

function placeOf(paths: readonly string[]): string | null {
  return paths.length === 0 ? null : paths.reduce(commonPath);
}

function commonPath(a: string, b: string): string {
  return isAtOrBelow(a, b) ? a : commonPath(parentOf(a), b);
}
