import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import { jsonOf } from "../../../model/api/untrusted.ts";
import type { Traffic } from "../../../model/node/edge-traffic.ts";
import type { WorkerCounts } from "../core/request-counter.ts";

/**
 * Passes the request counters to the next daemon through a file, so that a restart loses no counts. The
 * file is in memory, so synchronous calls do not block.
 */

/** An older handover is ignored, because the requests since then cannot be assigned to a minute. */
const VALID_MS = 5 * MS_PER_MINUTE;

export interface Handover {
  readonly atMs: number;
  readonly worker: WorkerCounts;
  readonly sampledUntilMs: number;
  /** Requests that are counted but not yet in the history, by site. A site may appear twice. */
  readonly unrecorded: readonly (readonly [string, Traffic])[];
}

export function writeHandover(file: string, handover: Handover): void {
  writeFileSync(`${file}.new`, JSON.stringify(handover));
  renameSync(`${file}.new`, file);
}

/** Returns null unless a daemon has written the file recently. */
export function readHandover(file: string, nowMs: number): Handover | null {
  if (!existsSync(file)) return null;
  const found = jsonOf(readFileSync(file, "utf8")) as Handover | undefined;
  return found?.worker !== undefined && nowMs - found.atMs <= VALID_MS ? found : null;
}
