import { patchOf } from "../../model/state/change.ts";
import type { TaskBlocker } from "../../model/state/rows.ts";
import type { RowStep } from "./step.ts";

/** The scheduler's texts in those releases. The first that matches counts. */
const TEXTS: readonly (readonly [RegExp, TaskBlocker])[] = [
  [/^waits (until node|for an answer about its volumes from) /, "move"],
  [/^waits for node .* \(removed\), /s, "removed-home"],
  [/^waits for node /, "home"],
  [/ not available for new tasks/, "unavailable"],
];

/**
 * Until 0.6, the scheduler stored only a text for why a task gets no node. It writes again only when that
 * text changes, so a task that still waits would never get its `obstacle`.
 */
export const taskObstacles: RowStep = {
  what: "store why tasks wait as a field",
  changes: view =>
    [...view.table("tasks").all()].flatMap(task => {
      if (task.status.state !== "pending" || task.obstacle !== undefined) return [];
      const [, obstacle] = TEXTS.find(([text]) => text.test(task.status.err)) ?? [];
      return obstacle === undefined ? [] : patchOf("tasks", task, { obstacle });
    }),
};
