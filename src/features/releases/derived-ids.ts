import type { IdSource } from "../../base/ids.ts";

const RADIX = 36;
/** The counter is in the leading characters, because users and device names use prefixes of ids. */
const COUNTED_CHARS = 3;

/**
 * Derives the ids of all new objects of a request from the request's random id, by counting up its first
 * characters: `a09xyz` gives `a0axyz`, `a0bxyz` and so on. A repeated request therefore gets the same ids.
 */
export function idsFrom(id: string): IdSource {
  let next = Number.parseInt(id.slice(0, COUNTED_CHARS), RADIX);
  return {
    newId: () => {
      next = (next + 1) % RADIX ** COUNTED_CHARS;
      return next.toString(RADIX).padStart(COUNTED_CHARS, "0") + id.slice(COUNTED_CHARS);
    },
  };
}
