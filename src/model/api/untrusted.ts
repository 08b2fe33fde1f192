/**
 * Reads JSON values from a sender that may be compromised. These functions never throw. A value of
 * the wrong type becomes an empty value of the right type, and long text is cut. The results can be
 * stored, and every Docker client can show them.
 */
export type Fields = Readonly<Record<string, unknown>>;

/** The default limit of a string, in bytes of UTF-8. */
const TEXT_MAX_BYTES = 4_096;
/** 31 December 9999 is the last day that Go's time type reads from JSON. */
const TIME_MAX_MS = 253_402_300_799_999;
const UTF8_BYTES_PER_CHAR = 3;

/** Undefined if the text is not JSON. */
export function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** The fields of an object, or `{}` for any other value. */
export function fieldsOf(value: unknown): Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? { ...value } : {};
}

export function boundedText(value: unknown, maxBytes = TEXT_MAX_BYTES): string {
  if (typeof value !== "string") return "";
  if (value.length * UTF8_BYTES_PER_CHAR <= maxBytes) return value;
  const { read } = new TextEncoder().encodeInto(value, new Uint8Array(maxBytes));
  return value.slice(0, read);
}

/** An integer from 0 to `max`. Other values become 0. */
export function countOf(value: unknown, max = Number.MAX_SAFE_INTEGER): number {
  return Number.isInteger(value) && Number(value) >= 0 && Number(value) <= max ? Number(value) : 0;
}

/** Whole milliseconds since 1970. A time that clients cannot show becomes 0. */
export function timeOf(value: unknown): number {
  return typeof value === "number" ? countOf(Math.floor(value), TIME_MAX_MS) : 0;
}

/** Reads the first `max` items. Leaves out those for which `read` returns null. */
export function itemsOf<T>(
  value: unknown,
  max: number,
  read: (item: unknown) => T | null,
): readonly T[] {
  const items: readonly unknown[] = Array.isArray(value) ? value.slice(0, max) : [];
  return items.map(read).filter(item => item !== null);
}

/** A map of strings with at most `max` entries. */
export function textMapOf(value: unknown, max: number): Readonly<Record<string, string>> {
  const entries = Object.entries(fieldsOf(value)).slice(0, max);
  return Object.fromEntries(entries.map(([key, text]) => [boundedText(key), boundedText(text)]));
}
