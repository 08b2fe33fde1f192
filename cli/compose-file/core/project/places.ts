import type { Dict } from "../dict.ts";
import type { Locate, Path } from "../faults.ts";

/** A file as it was read, and where its values are. */
export interface Origin {
  readonly dict: Dict;
  readonly locate: Locate;
}

/** How many keys of the path the value has. */
function depthIn(value: unknown, [key, ...rest]: Path): number {
  if (key === undefined || typeof value !== "object" || value === null) return 0;
  return Object.hasOwn(value, key) ? 1 + depthIn((value as Dict)[key], rest) : 0;
}

/** A value of merged files is in the last file of those that have most of its path. */
export function locateIn(origins: readonly Origin[]): Locate {
  return path => {
    const depths = origins.map(({ dict }) => depthIn(dict, path));
    return origins[depths.lastIndexOf(Math.max(...depths))]?.locate(path) ?? null;
  };
}

/** The service `base` of a file, as the origin of the service `name` that extends it. */
export function inherited({ dict, locate }: Origin, base: string, name: string): Origin {
  const services = dict["services"] as Dict | undefined;
  return {
    dict: { services: { [name]: services?.[base] } },
    locate: ([section = "", , ...rest]) => locate([section, base, ...rest]),
  };
}
