import { addTo } from "./group-by.ts";

/** Searches in lists whose keys never change. The first one indexes a list, so later ones are quick. */

const sets = new WeakMap<readonly unknown[], ReadonlySet<unknown>>();

export function isIn<T>(list: readonly T[], item: T): boolean {
  let set = sets.get(list);
  if (set === undefined) {
    set = new Set(list);
    sets.set(list, set);
  }
  return set.has(item);
}

/**
 * Returns a function that finds the items of a list that have a key. It remembers positions, because
 * the state's indexes replace a changed row in its list.
 */
export function lookupBy<T, K>(
  keyOf: (item: T) => K,
): (list: readonly T[], key: K) => readonly T[] {
  const indexes = new WeakMap<readonly T[], ReadonlyMap<K, readonly number[]>>();
  return (list, key) => {
    let index = indexes.get(list);
    if (index === undefined) {
      const positions = new Map<K, number[]>();
      for (const [at, item] of list.entries()) addTo(positions, keyOf(item), at);
      index = positions;
      indexes.set(list, index);
    }
    return (index.get(key) ?? []).flatMap(at => list.slice(at, at + 1));
  };
}
