import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { standbyGroups } from "../../../model/volumes/standbys.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import { keptVolumesOf } from "./data-places.ts";

/** Names the kept volumes that no service mounts after a deployment. */
export function unmountedNotes(
  before: StateView,
  after: StateView,
  stack: string,
): readonly string[] {
  const names = servicesOfStack(before, stack).flatMap(({ spec }) => keptVolumesOf(spec));
  return [...new Set(names)]
    .filter(name => homesOf(before, name).length > 0 && usersOf(after, name).length === 0)
    .map(name => `volume ${name} keeps its data, but is no longer mounted or backed up`);
}

/** Warns if volumes of a project fail over separately: a database often names files in another volume. */
export function separateFailoverNotes(view: StateView, stack: string): readonly string[] {
  const groups = standbyGroups(view);
  const parts = servicesOfStack(view, stack).flatMap(({ spec }) => {
    const group = groups.get(keptVolumesOf(spec)[0] ?? "");
    return group === undefined ? [] : { group, name: spec.Name };
  });
  // One service for each group of volumes that fail over together.
  const names = [...new Map(parts.map(({ group, name }) => [group, name])).values()].sort();
  if (names.length < 2) return [];
  return [
    `${names.join(", ")} may fail over to moments that are some seconds apart, ` +
      "so the data of one can refer to something that another has lost",
  ];
}
