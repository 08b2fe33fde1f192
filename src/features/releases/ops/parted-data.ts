import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { NamedSpec, ServiceSpec } from "../../../model/api/service-spec.ts";
import {
  databaseDirectories,
  unmountedDirectory,
} from "../../../model/service/database-servers.ts";
import type { StateView } from "../../../model/state/view.ts";
import { homesOf } from "../../../model/volumes/homes.ts";
import { standbyGroups } from "../../../model/volumes/standbys.ts";
import { usersOf } from "../../../model/volumes/users.ts";
import { keptVolumesOf } from "./data-places.ts";

/**
 * Warns if a deployment separates services from their data: a persistent volume is no longer mounted,
 * or a database gets a data directory that is different or in no volume.
 */
export function partedDataNotes(
  before: StateView,
  after: StateView,
  stack: string,
): readonly string[] {
  const specsIn = (view: StateView): readonly NamedSpec[] =>
    servicesOfStack(view, stack).map(({ spec }) => spec);
  const left = [...new Set(specsIn(before).flatMap(keptVolumesOf))].filter(
    name => homesOf(before, name).length > 0 && usersOf(after, name).length === 0,
  );
  return [
    ...left.map(name => `volume ${name} keeps its data, but is no longer mounted or backed up`),
    ...specsIn(after).flatMap(
      spec => databaseNote(before.serviceByName(spec.Name)?.spec, spec) ?? [],
    ),
  ];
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

function databaseNote(before: NamedSpec | undefined, spec: NamedSpec): string | null {
  const unmounted = unmountedDirectory(spec);
  if (unmounted !== undefined)
    return `${spec.Name} LOSES its database with each restart, because no volume contains ${unmounted}`;
  const placesOf = (version: ServiceSpec): readonly string[] =>
    databaseDirectories(version).flatMap(({ place, isCertain }) => (isCertain ? place : []));
  const had = placesOf(before ?? {});
  const has = placesOf(spec);
  const added = has.find(place => !had.includes(place));
  if (had.length === 0 || added === undefined) return null;
  return (
    `${spec.Name} gets another data directory, ${added}, without the database in ${had.join(", ")}. ` +
    "If it loads a dump there, stop its clients before that dump is made"
  );
}
