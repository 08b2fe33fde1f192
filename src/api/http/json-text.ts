/**
 * The exact 64-bit limits, by their rounded form. Clients send them for "no limit". JSON.parse rounds
 * them, and Go's clients would refuse a whole answer that contains the rounded number.
 */
const LIMITS: ReadonlyMap<string, string> = new Map([
  [String(2 ** 63), "9223372036854775807"],
  [String(-(2 ** 63)), "-9223372036854775808"],
  [String(2 ** 64), "18446744073709551615"],
]);
/** A quote inside a string follows a backslash, so this finds only the values of fields. */
const LONG_NUMBER = /(\w":)(-?\d{19,20})(?=[,}])/g;

/** Like `JSON.stringify`, but writes the 64-bit limits exactly, such as 9223372036854775807. */
export function jsonText(value: unknown): string {
  const text = String(JSON.stringify(value));
  if (![...LIMITS.keys()].some(number => text.includes(number))) return text;
  return text.replace(LONG_NUMBER, (_all, name: string, number: string) => {
    return name + (LIMITS.get(number) ?? number);
  });
}
