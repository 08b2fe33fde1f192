import { type Fields, fieldsOf } from "../api/untrusted.ts";

/**
 * Hides strings in JSON from users who may not read them. Clients read an object and send all of it back, so
 * the placeholder in a request stands for the stored string.
 */

export const HIDDEN = "(hidden)";

/** Returns what is shown of a string. `key` is its key in a map, or its index in a list. */
type Hider = (text: string, key: string) => string;

/** A hider for a string, or for each string of a list or map; or the masks of an object's fields. */
export type Mask = Hider | { readonly [field: string]: Mask };

export const whole: Hider = text => text && HIDDEN;

/** For `NAME=VALUE`. */
export const variables: Hider = text => text.replace(/=.*/s, `=${HIDDEN}`);

/** For the test of a health check, whose first word is its kind, such as `CMD`. */
export const afterFirst: Hider = (text, index) => (index === "0" ? text : HIDDEN);

/** The labels that Docker and swarmd define. Clients need them, and they hold names and settings. */
const DEFINED_LABEL = /^(swarmd|com\.docker\.(stack|swarm|compose))\./;
/** Those of them that hold commands, URLs or headers. */
const FREE_LABEL =
  /^swarmd\.(compose\.hooks|backup\.before|scale\.metric|(startup|ready|live)(\.headers\..*)?)$/s;

export const labels: Hider = (text, key) =>
  DEFINED_LABEL.test(key) && !FREE_LABEL.test(key) ? text : whole(text, key);

/** The value with placeholders for the strings that the mask hides. */
export function masked<T>(mask: Mask, value: T): T {
  // Only strings are replaced, and by strings, so the type stays.
  return hide(mask, value, "") as T;
}

function hide(mask: Mask | undefined, value: unknown, key: string): unknown {
  if (mask === undefined) return value;
  if (typeof value === "string") return typeof mask === "function" ? mask(value, key) : value;
  if (Array.isArray(value)) return value.map((item, index) => hide(mask, item, `${index}`));
  return mapFields(value, (name, field) => hide(partOf(mask, name), field, name));
}

/** What a client has sent, not validated yet, with the strings of `stored` in place of their placeholders. */
export function unmasked(
  mask: Mask | undefined,
  sent: unknown,
  stored: unknown,
  key = "",
): unknown {
  if (mask === undefined || stored === undefined) return sent;
  if (typeof sent === "string") return sent === hide(mask, stored, key) ? stored : sent;
  if (!Array.isArray(sent)) {
    return mapFields(sent, (name, field) =>
      unmasked(partOf(mask, name), field, fieldsOf(stored)[name], name),
    );
  }
  // Clients reorder lists. So a string is found by what was shown of it, and an object by its target.
  const identity = (item: unknown): unknown => fieldsOf(item)["Target"] ?? item;
  const items = Map.groupBy(Array.isArray(stored) ? stored : [], (item: unknown, index) =>
    identity(hide(mask, item, `${index}`)),
  );
  return sent.map((item: unknown) => {
    const found: unknown = items.get(identity(item))?.shift();
    return typeof item === "string" ? (found ?? item) : unmasked(mask, item, found);
  });
}

function partOf(mask: Mask, name: string): Mask | undefined {
  if (typeof mask === "function") return mask;
  return Object.hasOwn(mask, name) ? mask[name] : undefined;
}

function mapFields(value: unknown, map: (name: string, field: unknown) => unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value as Fields);
  return Object.fromEntries(entries.map(([name, field]) => [name, map(name, field)]));
}
