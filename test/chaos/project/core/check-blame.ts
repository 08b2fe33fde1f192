import { contains, type Finding, type ProjectHistory, type Span, type Visit } from "./history.ts";
import { SICK_FAULTS } from "./plan.ts";

const NAMED_WITHIN_MS = 90_000;
/** A visit that hangs takes 10 s. Failures that are closer than this belong to one outage. */
const GAP_MS = 15_000;
/** A condition ends with the next probe. */
const AFTERMATH_MS = 60_000;

/** When visits had kept failing for the whole limit; null if they never had. */
function dueAtMs(visits: readonly Visit[], fault: Span): number | null {
  let [sinceMs, lastMs] = [0, Number.NEGATIVE_INFINITY];
  for (const { error, startMs } of visits) {
    if (error === "" || !contains(fault, startMs)) continue;
    if (startMs - lastMs > GAP_MS) sinceMs = startMs;
    lastMs = startMs;
    if (lastMs - sinceMs >= NAMED_WITHIN_MS) return sinceMs + NAMED_WITHIN_MS;
  }
  return null;
}

/** `status` names a sick host, and no other. */
export function checkBlame({ rounds, visits, statuses }: ProjectHistory): readonly Finding[] {
  const sick = rounds.filter(({ fault }) => SICK_FAULTS.some(kind => kind === fault?.kind));
  const unnamed = sick.flatMap(({ fault, faulty }) => {
    if (faulty === null) return [];
    // A proxy that hangs is replaced. All other faults last, whether visitors notice them or not.
    const atMs =
      fault?.kind === "hung-proxy" ? dueAtMs(visits, faulty) : faulty.startMs + NAMED_WITHIN_MS;
    if (atMs === null) return [];
    const { blamed = [] } = statuses.findLast(one => one.atMs <= atMs) ?? {};
    const text = `${faulty.where} has had ${fault?.kind} for 90 s, and status does not name it`;
    return blamed.includes(faulty.where ?? "") ? [] : { atMs, text };
  });
  const wasSick = (host: string, atMs: number): boolean =>
    sick.some(
      ({ faulty }) =>
        faulty?.where === host && contains({ ...faulty, endMs: faulty.endMs + AFTERMATH_MS }, atMs),
    );
  const slandered = statuses
    .filter(({ atMs }) => sick.some(round => contains(round, atMs)))
    .flatMap(({ atMs, blamed = [], problems }) =>
      blamed
        .filter(host => !wasSick(host, atMs))
        .map(host => ({ atMs, text: `status blames ${host}, which is healthy: ${problems}` })),
    );
  return [...unnamed, ...slandered.slice(0, 1)];
}
