import { ROUND_MS, SHORT_ROUND_MS } from "../../../model/volumes/standbys.ts";

/** Rounds are spaced out to send about 200 KB/s, because each snapshot slows a busy database's commits. */
const BUSY_BYTES_PER_MS = 200;

/** The time from the start of a round to the next one. `sentBytes` is null if nothing had changed. */
export function roundInterval(tookMs: number, sentBytes: number | null): number {
  if (sentBytes === null) return ROUND_MS;
  return Math.min(ROUND_MS, Math.max(SHORT_ROUND_MS, 2 * tookMs, sentBytes / BUSY_BYTES_PER_MS));
}
