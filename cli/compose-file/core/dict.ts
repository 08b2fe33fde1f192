/** A mapping of a compose file. */
export type Dict = Readonly<Record<string, unknown>>;

export function isDict(value: unknown): value is Dict {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns the value if it is a mapping, else an empty one. */
export function dictOf(value: unknown): Dict {
  return isDict(value) ? value : {};
}

export function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

export function without(dict: Dict, keys: readonly string[]): Dict {
  return Object.fromEntries(Object.entries(dict).filter(([key]) => !keys.includes(key)));
}

/** The key with its changed value, if the mapping has it. */
export function changed(dict: Dict, key: string, change: (value: unknown) => unknown): Dict {
  return dict[key] === undefined ? {} : { [key]: change(dict[key]) };
}

/** Changes all values of a mapping, or all items of a list. */
export function eachOf(value: unknown, change: (item: unknown, key: string) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item, i) => change(item, String(i)));
  return isDict(value) ? mapValues(value, change) : value;
}

export function mapValues<A, B>(
  map: Readonly<Record<string, A>>,
  change: (value: A, key: string) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(map).map(([key, item]) => [key, change(item, key)]));
}

/** The order of Go's sort.Strings: by code unit, independent of the language. */
export function byText(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

export function sortedEntries(dict: Dict): [string, unknown][] {
  return Object.entries(dict).sort(([a], [b]) => byText(a, b));
}

/** Writes a scalar like Go's fmt.Sprint. */
export function textOf(value: unknown): string {
  if (value === null || value === undefined) return "<nil>";
  return typeof value === "number" ? goNumber(value, SPRINT_DIGITS) : String(value);
}

const SPRINT_DIGITS = 21;
const SMALLEST_PLAIN = 1e-4;

/** Writes a number like Go: with an exponent from 10^`digits` on, and below 0.0001. */
export function goNumber(value: number, digits: number): string {
  const size = Math.abs(value);
  if (Number.isInteger(value) && size < 10 ** SPRINT_DIGITS) return String(value);
  if (size >= SMALLEST_PLAIN && size < 10 ** digits) return String(value);
  return value.toExponential().replace(/e([+-])(\d)$/, "e$10$2");
}
