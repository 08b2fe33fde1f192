/** JSON in the layout of the recorded results, with sorted keys. */

export type Json = null | boolean | number | string | Json[] | { [key: string]: Json };

/** Undefined if the text is not JSON. */
export function parseJson(text: string): Json | undefined {
  try {
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

export function inOneLine(value: Json): string {
  return print(value, items => items.join(", "));
}

export function indented(value: Json): string {
  return print(value, items => `\n ${items.join(",\n").replaceAll("\n", "\n ")}\n`);
}

function print(value: Json, join: (items: readonly string[]) => string): string {
  if (value === null || typeof value !== "object" || isEmpty(value)) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${join(value.map(item => print(item, join)))}]`;
  const members = sortedBy(Object.entries(value), ([key]) => key);
  return `{${join(members.map(([key, item]) => `${JSON.stringify(key)}: ${print(item, join)}`))}}`;
}

export function isEmpty(value: Json): boolean {
  return value === null || (typeof value === "object" && Object.keys(value).length === 0);
}

/** The order does not depend on the locale. */
export function sortedBy<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return items.toSorted((a, b) => Buffer.compare(Buffer.from(keyOf(a)), Buffer.from(keyOf(b))));
}
