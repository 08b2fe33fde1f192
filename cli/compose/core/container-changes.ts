import { parentOf } from "../../../src/model/volumes/fill-plan.ts";

/** A line of `docker diff`. */
export interface FileChange {
  readonly Path: string;
  readonly Kind: number;
}

const DELETED = 2;
/** What programs write again at their next start, or what nobody misses. */
const PASSING = [
  /^\/(?:etc|dev|\.swarmd)(?:\/|$)/,
  /\/(?:te?mp|run|logs?|\.?cache|__pycache__|\.npm|node_modules)(?:\/|$)/,
  /\.(?:pid|sock|lock|log)$|_history$|\/docker-init$/,
];

/** The files that a container has written outside its mounts, and that a user may want to keep. */
export function likelyData(
  changes: readonly FileChange[],
  mountPoints: readonly string[],
  isDatabase: (path: string) => boolean,
): readonly string[] {
  const matters = (path: string): boolean =>
    isDatabase(path) || !PASSING.some(one => one.test(path));
  const others = new Set([
    ...changes.map(({ Path }) => parentOf(Path)),
    ...mountPoints.map(path => `/${path.split("/").filter(Boolean).join("/")}`),
  ]);
  return changes
    .filter(({ Path, Kind }) => Kind !== DELETED && !others.has(Path) && matters(Path))
    .map(({ Path }) => Path)
    .sort();
}
