import type { ReadDueTimes } from "../../../../src/model/service/schedule.ts";
import * as real from "../../../../src/orchestrator/due-times.ts";

let shared: ReadDueTimes | undefined;

/** The real reader, with one cache for all runs. That saves a tenth of their time. */
export function newDueTimesReader(): ReadDueTimes {
  shared ??= real.newDueTimesReader();
  return shared;
}
