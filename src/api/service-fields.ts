import { SERVICE_SPEC_SHAPE } from "../model/api/api-shapes.ts";
import { fieldShape, type Shape } from "../model/api/shape.ts";
import { type ApiVersion, atLeast } from "../model/api/version.ts";

/**
 * A field that was added in API 1.41 or earlier is always removed for older clients, whatever `newest`
 * is.
 */
const ALWAYS_GATED = 41;

/**
 * Removes the fields that do not exist in the client's version of the API (moby
 * daemon/server/router/swarm, adjustForAPIVersion). Fields that are newer than `newest`, the newest
 * version that this daemon offers, stay, because no client could request them otherwise.
 */
export function specOfVersion(spec: object, version: ApiVersion, newest: ApiVersion): object {
  // `since` is the minor version of the API that added the field.
  const isTooNew = ({ since = 0 }: Shape): boolean => {
    if (atLeast(version, since)) return false;
    return since <= ALWAYS_GATED || atLeast(newest, since);
  };
  return withoutFields(SERVICE_SPEC_SHAPE, spec, isTooNew);
}

/** Copies a value without the fields that are too new, at any depth. Unknown fields stay. */
function withoutFields(shape: Shape, value: object, isTooNew: (field: Shape) => boolean): object {
  const filterItem = (field: Shape | undefined, item: unknown): unknown =>
    field !== undefined && typeof item === "object" && item !== null
      ? withoutFields(field, item, isTooNew)
      : item;
  if (Array.isArray(value)) {
    return shape.kind === "list" ? value.map(item => filterItem(shape.item, item)) : value;
  }
  const kept = Object.entries(value)
    .map(([name, item]) => ({ name, item, field: fieldShape(shape, name) }))
    .filter(({ field }) => field === undefined || !isTooNew(field))
    .map(({ name, item, field }) => [name, filterItem(field, item)]);
  return Object.fromEntries(kept);
}
