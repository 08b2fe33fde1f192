import { receiverKey } from "../../control/core/problems/receivers.ts";
import { problemsFor } from "../../control/core/problems/sight.ts";
import type { Problem } from "../../model/answers/problem.ts";
import type { Receiver, ToldProblem } from "../../model/state/receiver-rows.ts";
import type { StateView } from "../../model/state/view.ts";

/** Limit of the open problems in a receiver's row. Further ones are sent when others have ended. */
export const TOLD_MAX = 200;

/** The content of one message. */
export interface News {
  readonly begun: readonly Problem[];
  readonly ended: readonly ToldProblem[];
}

/**
 * Returns what the receiver does not know yet. Nothing is queued: after a failure, it gets the
 * difference between what it knows and the present.
 */
export function newsFor(
  view: StateView,
  { id: name, project, told }: Receiver,
  lasting: readonly Problem[],
  hasEnded: (key: string) => boolean,
): News {
  const person = { name, rights: [{ role: "view", project } as const] };
  const known = new Set(told.map(({ key }) => key));
  const ended = told.filter(({ key }) => hasEnded(key));
  // The message about a host names its services, but a project does not get that message.
  const isOwnMessage = ({ cause }: Problem): boolean =>
    cause === undefined || (cause === "down" && project !== "");
  const begun = problemsFor(view, person, lasting)
    .filter(({ key }) => key !== receiverKey(name))
    .filter(problem => !known.has(problem.key) && isOwnMessage(problem))
    .slice(0, TOLD_MAX - told.length + ended.length);
  return { begun, ended };
}

export function toldAfter(told: readonly ToldProblem[], { begun, ended }: News): ToldProblem[] {
  return [
    ...told.filter(one => !ended.includes(one)),
    ...begun.map(({ key, kind, text, owner }) => ({ key, kind, text, owner })),
  ];
}
