import { groupBy } from "../../../base/group-by.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isUnderWay } from "../../../model/volumes/moves.ts";
import { commandToRepeat } from "../../../model/volumes/project-restores.ts";
import { isWorking } from "../releases/release-planner.ts";
import { obstacleOf } from "../releases/restore-progress.ts";

/** A failed release is a problem until it works, or its stack gets the next one. */
export function releaseProblems(view: StateView, nowMs: number): readonly Problem[] {
  const byStack = groupBy(view.table("releases").unordered(), ({ stack }) => stack);
  return [...byStack].flatMap(([stack, releases]) => {
    const last = releases.reduce((a, b) => (a.number > b.number ? a : b));
    const { number, state, failure } = last;
    const isBroken = state === "failed" && !isWorking(view, last, nowMs);
    if (!isBroken && state !== "rolled back") return [];
    return {
      key: `release/${stack}/${number}`,
      kind: "release",
      level: state === "failed" ? "urgent" : "warning",
      text: `Release ${number} of ${stack} ${state === "failed" ? state : "was rolled back"}`,
      detail: failure === undefined ? "" : `${failure.service}: ${failure.reason}`,
      command: `swarmd stack ps ${stack}`,
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}

/** A restore that has stopped the services, and does not get to start them. */
export function restoreProblems(view: StateView): readonly Problem[] {
  const moves = view
    .table("moves")
    .unordered()
    .filter(move => move.isTorn || isUnderWay(move));
  return [...groupBy(moves, ({ project }) => project?.stack ?? "")].flatMap(([stack, parts]) => {
    const torn = parts.some(isUnderWay) ? undefined : parts.at(-1);
    const detail = torn
      ? `${torn.message}. Its volumes may not fit each other`
      : obstacleOf(view, parts);
    if (stack === "" || detail === "") return [];
    return {
      key: `restore/${stack}`,
      kind: "data",
      level: "urgent",
      text: `${stack} is stopped, because its restore ${torn ? "has failed half-way" : "cannot continue"}`,
      detail,
      command: torn?.project ? commandToRepeat(torn.project) : "swarmd volume moves",
      link: `#/stacks/${stack}`,
      owner: stack,
    };
  });
}
