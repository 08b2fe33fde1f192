import type { IdSource } from "../base/ids.ts";

const RADIX = 36;
/** Users and devices know objects by the beginnings of their ids, so these characters differ. */
const COUNTED_CHARS = 3;

/** The ids of all new objects of a request, which brings one random id. */
export function idsFrom(id: string): IdSource {
  let next = Number.parseInt(id.slice(0, COUNTED_CHARS), RADIX);
  return {
    newId: () => {
      next = (next + 1) % RADIX ** COUNTED_CHARS;
      return next.toString(RADIX).padStart(COUNTED_CHARS, "0") + id.slice(COUNTED_CHARS);
    },
  };
}
