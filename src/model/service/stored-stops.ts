import type { NamedSpec } from "../api/service-spec.ts";
import { withStopsInSpecs } from "../previous-release/stops.ts";
import type { Change } from "../state/change.ts";
import type { RowMeta } from "../state/row-meta.ts";
import type { Service } from "../state/rows.ts";
import { isAtLeast } from "../state/versions.ts";
import type { StateView } from "../state/view.ts";
import { intentOf, stopped } from "./stopped-spec.ts";

/**
 * STORED(0.8): that release stores a stop inside the spec, in the form of the API. Such rows are read before
 * their migration, and a stop that is taken for a scale to 0 removes containers. So the store converts them,
 * and all other code sees the field. The log and snapshots have each row as it was written.
 */

/** Cached, because planners take a spec that is another object for a changed one. */
const INTENTS = new WeakMap<NamedSpec, ReturnType<typeof intentOf<NamedSpec>>>();
const STORED_ROWS = new WeakMap<RowMeta, RowMeta>();

/** The row that readers get for a stored one. */
export function withStopFields(stored: Service): Service {
  const read = (spec: NamedSpec) => INTENTS.getOrInsertComputed(spec, intentOf);
  const present = read(stored.spec);
  const previous = stored.previousSpec ? read(stored.previousSpec) : null;
  const isPreviousOld = previous !== null && previous.spec !== stored.previousSpec;
  if (present.spec === stored.spec && !isPreviousOld) return stored;
  const row = {
    ...stored,
    ...stopFieldsOf(stored),
    ...(present.spec !== stored.spec && present),
    ...(isPreviousOld && { previousSpec: previous.spec, wasStopped: previous.isStopped }),
  };
  STORED_ROWS.set(row, stored);
  return row;
}

/** The reverse of `withStopFields`. Rows of other tables are stored as they are read. */
export function asStored(row: RowMeta): RowMeta {
  return STORED_ROWS.get(row) ?? row;
}

type StopFields = Pick<Service, "spec" | "isStopped" | "previousSpec" | "wasStopped">;

export function stopFieldsOf(service: StopFields): Required<StopFields> {
  const { spec, isStopped = false, previousSpec, wasStopped = false } = service;
  return { spec, isStopped, previousSpec, wasStopped };
}

/** The change in the form that all managers understand. */
export function inStoredForm(view: StateView, change: Change): Change {
  if (change.op === "taskStatus" || change.op === "delete" || change.table !== "services")
    return change;
  const hasFields = isAtLeast(view, "0.9");
  if (change.op !== "patch")
    return hasFields ? change : { ...change, row: withStopsInSpecs(change.row, stopped) };
  const service = view.table("services").get(change.id);
  if (service === undefined) return change;
  if (Object.keys(stopFieldsOf(service)).every(key => !(key in change.fields))) return change;
  // The stored row may have the old form, in which a patch of a spec alone would lose the stop.
  const fields = { ...change.fields, ...stopFieldsOf({ ...service, ...change.fields }) };
  return { ...change, fields: hasFields ? fields : withStopsInSpecs(fields, stopped) };
}
