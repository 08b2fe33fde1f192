/** Compares an answer that a release has recorded with today's answer to the same request. */

/**
 * What may differ, as patterns for `PATH FIELD.FIELD`. All else that a release has reported must be
 * reported again. Add a pattern only for what was never stored, or changes because a daemon runs.
 */
const NOT_STORED: readonly RegExp[] = [
  // Nodes report themselves and their tasks again, and migrations write rows.
  /\.(Version\.Index|UpdatedAt)$/,
  // A node asks its Engine. Since 0.3, it lists its own network plugin too.
  /\.Description\.Engine\.Plugins$/,
  // Measured on the machine of the test.
  /\/disks \.nodes\./,
  // The clock goes on.
  /\/bucket \.backups\.\d+\.(dueMs|lateAtMs|checkDueMs)$/,
  /\/history\/incidents \.incidents\.\d+\.(untilMs|state|command)$/,
  // The state is backed up again some minutes after a change. Its entry is the first.
  /\/bucket \.backups\.0\.(last\.(atMs|bytes)|isBusy)$/,
  // Nothing listens at the receiver's address.
  /\/receivers \.\d+\.(failure|open)\b/,
  // An ability of the node that answers.
  /\/paths \.\d+\.facts\.knowsCode$/,
  // An ability of the leader.
  /\/stacks\/\S+ \.stopsInOrder$/,
];

/** Numbers that may have risen: the test uses the key and the site, and rounds went on until the end. */
const RISING = /\.(usedAtMs|traffic\.\w+|standby\.(atMs|verifiedAtMs))$/;

/** Lists that may have further items, in any order. */
const GROWING = /\/(volumes |bucket \.backups|requests \.requests|incidents \.incidents)$/;

/** A container is made from these, so they may not gain a field either. */
const SPEC = /\.(Spec|PreviousSpec|specs)\./;
/** Newer releases show this default, as Docker does. */
const SHOWN_DEFAULT = /\.NoNewPrivileges$/;

/** Returns a line for each field that is lost or has changed. */
export function differences(recorded: unknown, present: unknown, place: string): string[] {
  if (NOT_STORED.some(pattern => pattern.test(place))) return [];
  if (Array.isArray(recorded) && Array.isArray(present) && GROWING.test(place))
    return recorded.flatMap((item, i) => fewestDifferences(item, present, `${place}.${i}`));
  if (isObject(recorded) && isObject(present)) {
    const isExact = Array.isArray(recorded) || SPEC.test(`${place}.`);
    const keys = new Set(Object.keys(isExact ? { ...recorded, ...present } : recorded));
    return [...keys].flatMap(key => differences(recorded[key], present[key], `${place}.${key}`));
  }
  if (recorded === present) return [];
  if (RISING.test(place) && Number(present) > Number(recorded)) return [];
  if (recorded === undefined && present === false && SHOWN_DEFAULT.test(place)) return [];
  // A step of the history in which nothing was measured yet.
  if (recorded === null && place.includes("/history/figures")) return [];
  return [`${place}: was ${JSON.stringify(recorded)}, is ${JSON.stringify(present)}`];
}

function fewestDifferences(item: unknown, candidates: readonly unknown[], place: string): string[] {
  const all = candidates.map(candidate => differences(item, candidate, place));
  return all.toSorted((a, b) => a.length - b.length)[0] ?? differences(item, undefined, place);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
