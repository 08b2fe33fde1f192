/**
 * Assigns the backends of a virtual address to numbered slots. A connection uses a random slot. A new
 * backend, or else the last one, takes the slot of one that leaves, so that few nftables elements change:
 * without `a`, [a, b, c] becomes [c, b].
 */
export function nextSlots(
  current: readonly string[],
  wanted: readonly string[],
): readonly string[] {
  const keep = new Set(wanted);
  const known = new Set(current);
  const fresh = wanted.filter(backend => !known.has(backend));
  const slots: string[] = [];
  const holes: number[] = [];
  for (const [i, backend] of current.entries()) {
    if (keep.has(backend)) slots[i] = backend;
    else holes.push(i);
  }
  // New backends fill the holes first.
  for (const hole of holes) {
    const next = fresh.shift();
    if (next !== undefined) slots[hole] = next;
  }
  // The last backends move into the remaining holes, until only holes at the end are left.
  const open = holes.filter(hole => slots[hole] === undefined);
  while (open.length > 0) {
    const last = lastFilled(slots);
    const hole = open.shift();
    if (hole === undefined || last < hole) break;
    slots[hole] = slots[last] ?? "";
    slots.length = last;
  }
  slots.length = lastFilled(slots) + 1;
  return [...slots, ...fresh];
}

function lastFilled(slots: readonly (string | undefined)[]): number {
  let last = slots.length - 1;
  while (last >= 0 && slots[last] === undefined) last -= 1;
  return last;
}
