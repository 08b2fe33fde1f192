import { type Finding, overlap, type ProjectHistory, type Runaway, type Span } from "./history.ts";

/** The spare of the disk, a step of the pool's growth, and what a fast write misses. */
const FULL_MB = 200;
/** A disk is nearly full for a moment before the runaway's write fails, and a database takes time to recover. */
const [LEAD_MS, RECOVERY_MS] = [10_000, 60_000];

function ofRunaway({ failedAtMs, endMs, freeMb, wasNamed }: Runaway): readonly Finding[] {
  const faults = [
    freeMb.failed > FULL_MB && `a write has failed while its disk had ${freeMb.failed} MB free`,
    !wasNamed && "a write has failed for lack of space, and status has not named the full pool",
  ];
  const kept = `the disk had ${freeMb.before} MB free before a runaway write, and ${freeMb.after} MB after its deletion`;
  return [
    ...faults.flatMap(text => (text ? { atMs: failedAtMs, text } : [])),
    ...(isGivenBack(freeMb) ? [] : [{ atMs: endMs, text: kept }]),
  ];
}

/** Most of what the write has taken. */
export function isGivenBack({ before, failed, after }: Runaway["freeMb"]): boolean {
  return after - failed >= 0.6 * (before - failed);
}

/** A write fails for lack of space only if the disk is full, and the space of deleted data comes back. */
export function checkSpace({ runaways = [], rounds, visits }: ProjectHistory): readonly Finding[] {
  const full: readonly Span[] = [
    ...runaways.map(({ failedAtMs, endMs }) => ({ startMs: failedAtMs - LEAD_MS, endMs })),
    ...rounds.flatMap(({ fault, faulty }) => (fault?.kind === "full-disk" && faulty) || []),
  ].map(({ startMs, endMs }) => ({ startMs, endMs: endMs + RECOVERY_MS }));
  const needless = visits.find(
    visit =>
      /No space left|disk is full/.test(visit.error) && !full.some(one => overlap(one, visit)),
  );
  const text = `a write to ${needless?.target} has failed for lack of space, but no disk was full`;
  return [...runaways.flatMap(ofRunaway), ...(needless ? [{ atMs: needless.endMs, text }] : [])];
}
