import type { TableName } from "../../../model/state/rows.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { StateTables } from "../../../state/core/tables.ts";

/** This many rows are copied between two calls of `pause`. */
const ROWS_AT_ONCE = 200;

/** Yields to other work once the time slice is used up. Rejects if the caller has given up. */
export type Pause = () => Promise<void>;

/** A copy of these tables and of the tasks that still matter, on which changes can be tried. */
export async function copyOfState(
  { view, pause }: { readonly view: StateView; readonly pause: Pause },
  names: readonly TableName[],
): Promise<StateTables> {
  const copy = new StateTables({ freezesRows: false });
  copy.index = view.index;
  // The view changes during the pauses, so all rows are collected first.
  const tables = names.map(name => [name, [...view.table(name).all()]] as const);
  const tasks = [...view.table("tasks").all()].filter(({ status, desiredState }) => {
    const isCompletedJob = status.state === "complete" && desiredState === "complete";
    return isCompletedJob || !isTerminal(status.state);
  });
  for (const [name, rows] of [...tables, ["tasks", tasks] as const]) {
    for (const [i, row] of rows.entries()) {
      copy.rows(name).put(row.id, row);
      if (i % ROWS_AT_ONCE === 0) await pause();
    }
  }
  return copy;
}
