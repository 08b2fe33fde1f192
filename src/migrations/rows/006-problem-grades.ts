import { patchOf } from "../../model/state/change.ts";
import type { RowStep } from "./step.ts";

const WORST_GRADE = 2;

/**
 * Until 0.3, the severity with which a problem had been sent was not stored. It is taken to be the worst,
 * so that no receiver gets the problem a second time.
 */
export const problemGrades: RowStep = {
  what: "give the problems that were sent a severity",
  changes: view =>
    [...view.table("receivers").all()].flatMap(receiver => {
      if (receiver.told.every(problem => "grade" in problem)) return [];
      const told = receiver.told.map(problem => ({
        ...problem,
        grade: problem.grade ?? WORST_GRADE,
      }));
      return patchOf("receivers", receiver, { told });
    }),
};
