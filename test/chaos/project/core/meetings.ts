import { overlap, type PlayedRound } from "./history.ts";
import {
  ACTIONS,
  type Action,
  FAULTS,
  type FaultKind,
  FORK_ACTIONS,
  UNDO_ACTIONS,
} from "./plan.ts";

export interface Meeting {
  readonly action: Action;
  readonly fault: FaultKind | "none";
}

/** An action has met a fault only if one of its commands ran while the fault lasted. */
export function meetingsOf(rounds: readonly PlayedRound[]): readonly Meeting[] {
  return rounds.flatMap(({ commands, fault, faulty }) =>
    [...new Set(commands.map(({ action }) => action))].map(action => {
      const hasMet =
        faulty !== null && commands.some(one => one.action === action && overlap(one, faulty));
      return { action, fault: hasMet && fault !== null ? fault.kind : "none" };
    }),
  );
}

/** How often each action has met each fault. A dot is a gap. */
export function meetingsTable(
  meetings: readonly Meeting[],
  kinds: readonly FaultKind[] = FAULTS,
): string {
  const columns = ["none", ...kinds];
  const actions = [...ACTIONS, ...UNDO_ACTIONS, ...FORK_ACTIONS];
  const width = Math.max(...actions.map(({ length }) => length));
  const rows = actions.map(action => {
    const own = meetings.filter(one => one.action === action);
    const cells = columns.map(name =>
      String(own.filter(({ fault }) => fault === name).length || ".").padStart(name.length),
    );
    return [action.padEnd(width), ...cells];
  });
  return [["".padEnd(width), ...columns], ...rows].map(cells => cells.join("  ")).join("\n");
}
