/** How many managers a cluster has from a number of hosts on. The greatest comes first. */
const MANAGERS: readonly (readonly [hosts: number, managers: number])[] = [
  [7, 5],
  [3, 3],
  [1, 1],
];

/** How many managers a cluster of this size should have: it survives the loss of a minority of them. */
export function managersFor(hosts: number): number {
  return MANAGERS.find(([from]) => hosts >= from)?.[1] ?? 1;
}

/**
 * How many of the candidates become managers. An even number of managers is avoided, because it
 * survives no more failures than one less.
 */
export function newManagers(wanted: number, present: number, candidates: number): number {
  const missing = Math.min(Math.max(wanted - present, 0), candidates);
  return missing > 0 && (present + missing) % 2 === 0 ? missing - 1 : missing;
}

/** Whether a majority of the managers is left if one more fails. */
export function survivesLoss(managers: number, working: number): boolean {
  return working - 1 > managers / 2;
}
