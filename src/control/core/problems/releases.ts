import { groupBy } from "../../../base/group-by.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import type { StateView } from "../../../model/state/view.ts";

/** A failed release is a problem until its stack gets the next one. */
export function releaseProblems(view: StateView): readonly Problem[] {
  const byStack = groupBy(view.table("releases").unordered(), ({ stack }) => stack);
  return [...byStack].flatMap(([stack, releases]) => {
    const { number, state, failure } = releases.reduce((a, b) => (a.number > b.number ? a : b));
    if (state !== "failed" && state !== "rolled back") return [];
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
