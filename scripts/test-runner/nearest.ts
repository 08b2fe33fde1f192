import { secondsOf } from "./times.ts";

/** Most tests load most of the product. So the tests of a change are those that are nearest to it. */

/** The recorded time of the files that are chosen. It is about a minute with two processors. */
const BUDGET_S = 60;

/**
 * Chooses among `tests`: all that have changed or import a changed file, and then the nearest of those that
 * load one through other files, as far as the time allows. `others` are the rest of these.
 */
export function nearestTests(
  tests: readonly string[],
  changed: readonly string[],
  importers: ReadonlyMap<string, readonly string[]>,
): Readonly<Record<"chosen" | "others", readonly string[]>> {
  const distances = new Map(changed.map(file => [file, 0]));
  // A breadth-first search: the loop also visits the files that it adds.
  for (const [file, distance] of distances)
    for (const importer of importers.get(file) ?? []) distances.getOrInsert(importer, distance + 1);
  const distanceOf = (file: string): number => distances.get(file) ?? 0;
  const touched = tests
    .filter(file => distances.has(file))
    .sort((a, b) => distanceOf(a) - distanceOf(b) || secondsOf(a) - secondsOf(b));
  let leftS = BUDGET_S;
  const { chosen = [], others = [] } = Object.groupBy(touched, file => {
    if (distanceOf(file) > 1 && secondsOf(file) > leftS) return "others";
    leftS -= secondsOf(file);
    return "chosen";
  });
  return { chosen, others };
}
