const MAX_COUNT = 100;

export function readCount(flag: string, text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= MAX_COUNT) return count;
  throw new Error(`--${flag} takes an integer from 1 to ${MAX_COUNT}, not "${text}"`);
}

/** Reads a list with commas. The result has the order of `known`. */
export function readNames<T extends string>(flag: string, text: string, known: readonly T[]): T[] {
  const names = text.split(",");
  const unknown = names.find(name => !known.some(one => one === name));
  if (unknown === undefined) return known.filter(one => names.includes(one));
  throw new Error(`--${flag} takes some of ${known.join(",")}, not "${unknown}"`);
}
