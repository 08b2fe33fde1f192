import type { Violation } from "../../core/history.ts";
import { checkBlame } from "./check-blame.ts";
import { checkExitCodes, checkReleases } from "./check-commands.ts";
import {
  checkBackups,
  checkData,
  checkOldContainers,
  checkOneWriter,
  checkUndo,
} from "./check-data.ts";
import { checkForks } from "./check-forks.ts";
import { checkPromise } from "./check-promise.ts";
import { checkSpace } from "./check-space.ts";
import { checkRest, checkTruth } from "./check-truth.ts";
import type { ProjectHistory } from "./history.ts";

const RULES = {
  data: checkData,
  "one writer": checkOneWriter,
  "old containers": checkOldContainers,
  backups: checkBackups,
  undo: checkUndo,
  "exit codes": checkExitCodes,
  truth: checkTruth,
  blame: checkBlame,
  releases: checkReleases,
  forks: checkForks,
  promise: checkPromise,
  space: checkSpace,
  rest: checkRest,
};

/** The earliest first. */
export function violationsOf(history: ProjectHistory): readonly Violation[] {
  return Object.entries(RULES)
    .flatMap(([rule, check]) => check(history).map(finding => ({ rule, ...finding })))
    .sort((a, b) => a.atMs - b.atMs);
}
