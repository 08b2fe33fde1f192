import { groupBy } from "../../../base/group-by.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isWorking } from "../releases/release-planner.ts";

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
