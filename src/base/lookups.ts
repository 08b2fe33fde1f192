/** The set of each list that `isIn` has seen. */
const sets = new WeakMap<readonly unknown[], ReadonlySet<unknown>>();

/**
 * Like `list.includes`, but the first call builds a set, so later ones are fast. The list must not change.
 */
export function isIn<T>(list: readonly T[], item: T): boolean {
  const set = sets.getOrInsertComputed(list, () => new Set(list));
  return set.has(item);
}

/**
 * Returns a function that finds a list's items by key. It caches positions and not items, because the
 * state's indexes replace a changed row in place.
 */
export function lookupBy<T, K>(
  keyOf: (item: T) => K,
): (list: readonly T[], key: K) => readonly T[] {
  const indexes = new WeakMap<readonly T[], ReadonlyMap<K, readonly number[]>>();
  return (list, key) => {
    const index = indexes.getOrInsertComputed(list, () => {
      const positions = new Map<K, number[]>();
      for (const [at, item] of list.entries()) addTo(positions, keyOf(item), at);
      return positions;
    });
    return (index.get(key) ?? []).flatMap(at => list.slice(at, at + 1));
  };
}

/** Appends items to the group with this key, and creates the group if necessary. */
export function addTo<T, K>(groups: Map<K, T[]>, key: K, ...items: readonly T[]): void {
  groups.getOrInsert(key, []).push(...items);
}
