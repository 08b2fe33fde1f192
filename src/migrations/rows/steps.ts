import { taskFlags } from "./001-task-flags.ts";
import { taskObstacles } from "./002-task-obstacles.ts";
import { automaticRollbacks } from "./003-automatic-rollbacks.ts";
import { lostWrites } from "./004-lost-writes.ts";
import { certificateAuthorities } from "./005-certificate-authorities.ts";
import { problemGrades } from "./006-problem-grades.ts";
import { stopFields } from "./007-stop-fields.ts";
import type { RowStep } from "./step.ts";

/** A step's number is its place here, from 1. Clusters store that number, so only append. */
export const ROW_STEPS: readonly RowStep[] = [
  taskFlags,
  taskObstacles,
  automaticRollbacks,
  lostWrites,
  certificateAuthorities,
  problemGrades,
  stopFields,
];
