import { type Dict, isDict } from "./dict.ts";
import { composeError } from "./errors.ts";
import type { Path } from "./faults.ts";

/** A value with the tag `!reset`: earlier files lose the value at its place. */
export const RESET = Symbol("!reset");

/** A value with the tag `!override`: it replaces that of earlier files, and is not merged with it. */
export class Override {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }
}

/** Returns the value without tags, and adds their places to `tagged`. */
function withoutTags(value: unknown, path: Path, tagged: Path[]): unknown {
  if (value === RESET || value instanceof Override) {
    tagged.push(path);
    return value === RESET ? undefined : withoutTags(value.value, path, []);
  }
  if (Array.isArray(value)) {
    if (value.some(item => item === RESET || item instanceof Override)) {
      throw composeError(
        `${path.join(".")}: !reset and !override are for a whole list, not for its items`,
      );
    }
    return value.map((item, i) => withoutTags(item, [...path, String(i)], tagged));
  }
  if (!isDict(value)) return value;
  const entries = Object.entries(value)
    .map(([key, item]) => [key, withoutTags(item, [...path, key], tagged)] as const)
    .filter(([, item]) => item !== undefined);
  return Object.fromEntries(entries);
}

/** Removes a value. Variables and labels can be items such as NAME=VALUE, too. */
function removed(value: unknown, [key = "", ...rest]: Path): unknown {
  if (Array.isArray(value)) {
    return value.filter(item => item !== key && !String(item).startsWith(`${key}=`));
  }
  if (!isDict(value) || !Object.hasOwn(value, key)) return value;
  const { [key]: held, ...others } = value;
  return rest.length === 0 ? others : { ...value, [key]: removed(held, rest) };
}

/** A file without its tags `!reset` and `!override`, and their places. */
export function splitTags(file: Dict): { readonly own: Dict; readonly tagged: readonly Path[] } {
  const tagged: Path[] = [];
  return { own: withoutTags(file, [], tagged) as Dict, tagged };
}

export function withoutPlaces(file: Dict, places: readonly Path[]): Dict {
  return places.reduce<unknown>(removed, file) as Dict;
}

/** Applies the tags `!reset` and `!override` of each file to the files before it. */
export function withOverrides(files: readonly Dict[]): readonly Dict[] {
  const result: Dict[] = [];
  for (const file of files) {
    const { own, tagged } = splitTags(file);
    for (const [i, earlier] of result.entries()) result[i] = withoutPlaces(earlier, tagged);
    result.push(own);
  }
  return result;
}
