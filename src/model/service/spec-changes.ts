import { serviceSpecDto } from "./spec-json.ts";

/** Lists the differences between two specs of a service, field by field, for users. */

/** One difference between two specs of a service. */
export interface SpecChange {
  /** `Image`, `Env FOO`, `Mode.Replicated.Replicas`. */
  readonly what: string;
  /** Null if the value is not set. */
  readonly before: string | null;
  readonly after: string | null;
}

/** The common prefixes of paths, which are left out for display. */
const HIDDEN_PREFIX = /^TaskTemplate\.(ContainerSpec\.)?/;

/** Values that the cluster adds to a spec without them. */
const DEFAULTS = new Map(
  [{ Replicated: {} }, { ReplicatedJob: {} }].flatMap(Mode =>
    leaves("", serviceSpecDto({ Mode, TaskTemplate: { ContainerSpec: {} }, EndpointSpec: {} })),
  ),
);

/**
 * `stack deploy` notes the file's image in this label. It is ignored, because it repeats the spec's
 * image.
 */
const IMAGE_NOTE = "Labels.com.docker.stack.image";

/** Matches the paths of user-defined strings, where "false" differs from a missing value. */
const USER_DEFINED = /[ ]|\]$|\b(?:Labels|Options|DriverOpts|Sysctls)\./;

/** Lists the differences. A missing value equals its default. */
export function specChanges(before: unknown, after: unknown): SpecChange[] {
  const oldValues = new Map(leaves("", before));
  const newValues = new Map(leaves("", after));
  const paths = new Set([...oldValues.keys(), ...newValues.keys()]);
  return [...paths].flatMap(path => {
    const what = path.replace(HIDDEN_PREFIX, "");
    const oldValue = oldValues.get(path) ?? null;
    const newValue = newValues.get(path) ?? null;
    // Docker's API omits fields that are false, so a missing field without a default equals "false".
    const fallback = DEFAULTS.get(path) ?? (USER_DEFINED.test(what) ? null : "false");
    const isSame = what === IMAGE_NOTE || (oldValue ?? fallback) === (newValue ?? fallback);
    return isSame ? [] : { what, before: oldValue, after: newValue };
  });
}

/** Returns all values of a spec with their paths. */
function leaves(path: string, value: unknown): [string, string][] {
  if (value === undefined || value === null) return [];
  if (Array.isArray(value)) {
    return value.flatMap((item, i) => {
      const pair = typeof item === "string" ? /^([^=\s]+)=(.*)$/s.exec(item) : null;
      // Compares variables by name, because an insertion moves all later ones.
      if (pair !== null) return [[`${path} ${pair[1]}`, pair[2] ?? ""] as [string, string]];
      return leaves(`${path}[${i}]`, item);
    });
  }
  if (typeof value === "object") {
    return Object.entries(value).flatMap(([key, item]) =>
      leaves(path === "" ? key : `${path}.${key}`, item),
    );
  }
  return [[path, String(value)]];
}
