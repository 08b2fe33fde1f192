import type { Logger } from "../../base/logger.ts";
import type { PlanNote } from "../../model/state/planner.ts";

/** Logs a planner's notes. Notes with the same text share one line, because there may be thousands. */
export function logNotes(logger: Logger, planner: string, notes: readonly PlanNote[]): void {
  for (const [text, [first, ...others]] of Map.groupBy(notes, note => note.text)) {
    if (first === undefined) continue;
    const more = others.length === 0 ? {} : { others: others.length };
    logger.info(text, { planner, [first.kind]: first.id, ...more });
  }
}
