import type { Problem } from "../../../../model/answers/problem.ts";
import type { StateView } from "../../../../model/state/view.ts";

export function receiverKey(name: string): string {
  return `receiver/${name}`;
}

/**
 * Reports each receiver of notifications that cannot be reached, because its users miss all other
 * problems.
 */
export function receiverProblems(view: StateView): readonly Problem[] {
  return [...view.table("receivers").all()].flatMap(({ id, failure }) =>
    failure === null
      ? []
      : {
          key: receiverKey(id),
          kind: "receiver",
          level: "warning",
          text: `Notifications do not reach ${id}`,
          detail: failure.message,
          command: `swarmd notify test ${id}`,
          link: "#/",
          owner: "",
        },
  );
}
