import type { Problem } from "../../../../model/answers/problem.ts";
import type { Receiver, ToldProblem } from "../../../../model/state/receiver-rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { receiverKey } from "../../core/problems/receivers.ts";
import { problemsFor } from "../../core/problems/sight.ts";
import { type Damper, gradeOf } from "./damper.ts";

/**
 * A *receiver* is a webhook that gets notifications. Its row lists the problems that it has been `told`
 * about and that have not ended. Its next message is the difference between that list and the current
 * problems.
 */

/** The most open problems in a receiver's row. Further problems are sent when others have ended. */
export const TOLD_MAX = 200;

/** The content of one message. */
export interface ProblemChanges {
  /** New problems, and those that have become worse. */
  readonly begun: readonly Problem[];
  readonly ended: readonly ToldProblem[];
}

/**
 * Returns the problems that have begun or ended since the receiver was last told. Nothing is queued:
 * after a failure, the next message has the whole difference. `told` is what the receiver knows
 * afterwards.
 */
export function changesFor(
  view: StateView,
  { id: name, project, told }: Receiver,
  lasting: readonly Problem[],
  { damper, nowMs }: { readonly damper: Damper; readonly nowMs: number },
): ProblemChanges & Pick<Receiver, "told"> {
  // The receiver sees what a viewer of its project sees. An empty project stands for the whole cluster.
  const person = { name, rights: [{ role: "view", project } as const] };
  const ended = told.filter(({ key }) => damper.hasEnded(key, nowMs));
  const known = new Map(
    told.filter(problem => !ended.includes(problem)).map(problem => [problem.key, problem]),
  );
  // Skip the receiver's own failure. Also skip problems that a host has caused, because the message about
  // the host names them. A receiver that is limited to a project gets no messages about hosts, so it does
  // get those problems, unless the cause is a drain.
  const needsMessage = ({ key, cause }: Problem): boolean =>
    key !== receiverKey(name) && (cause === undefined || (cause !== "drain" && project !== ""));
  const begun: Problem[] = [];
  for (const problem of problemsFor(view, person, lasting).filter(needsMessage)) {
    const { key, kind, text, owner } = problem;
    const before = known.get(key);
    if (before === undefined) {
      if (known.size >= TOLD_MAX) continue;
      begun.push(problem);
      known.set(key, { key, kind, text, owner, grade: gradeOf(problem) });
      continue;
    }
    // A known problem is sent again only if its grade, which is its severity, has risen.
    const grade = damper.gradeAfter(before, problem, nowMs);
    const isWorse = grade > before.grade;
    if (isWorse) begun.push(problem);
    known.set(key, isWorse ? { key, kind, text, owner, grade } : { ...before, grade });
  }
  return { begun, ended, told: [...known.values()] };
}
