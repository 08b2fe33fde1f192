import type { IncidentView } from "../../../../model/answers/history-views.ts";
import { type Incident, recordKey } from "../../../../model/node/incidents.ts";
import { plural } from "../../../../model/text/amounts.ts";
import { identityOf, isProblem, joinIncidents, rewriteMs } from "./incident-journal.ts";

/**
 * Turns the records of incidents that all nodes have stored into one list for users. An incident has
 * several records if it was written again while it lasted, or if several nodes have seen it.
 */

/** Records this close belong to one incident: hosts record once a minute, and a new leader needs a moment. */
const GAP_MS = 90_000;

/**
 * The latest record of each incident. Several managers store the leader's records, and some may lack a
 * few.
 */
export function latestRecords(records: Iterable<Incident>): readonly Incident[] {
  const latest = new Map<string, Incident>();
  // The later end wins. With the same end, a closed record wins over an open one.
  const rank = ({ untilMs, isOpen }: Incident): number => 2 * untilMs + Number(!isOpen);
  for (const record of records) {
    const known = latest.get(recordKey(record));
    if (known === undefined || rank(record) >= rank(known)) latest.set(recordKey(record), record);
  }
  return [...latest.values()];
}

/** Until when the incident may have lasted without a further record. */
export function reachMs(incident: Incident): number {
  return incident.untilMs + GAP_MS + (incident.isOpen ? rewriteMs(incident) : 0);
}

/** Whether `next` continues `last`. A problem whose end was recorded is over, however soon it comes back. */
function continues(last: Incident, next: Incident): boolean {
  const endMs = isProblem(last) && !last.isOpen ? last.untilMs : reachMs(last);
  return identityOf(last) === identityOf(next) && next.atMs <= endMs;
}

/** Joins what several hosts, or several leaders in turn, have seen of one incident. */
export function incidentViews(
  records: readonly Incident[],
  nowMs: number,
  commandOf: (incident: Incident) => string,
): readonly IncidentView[] {
  const inOrder = (a: Incident, b: Incident): number => a.atMs - b.atMs;
  const joined: Incident[] = [];
  for (const parts of Map.groupBy(latestRecords(records).toSorted(inOrder), identityOf).values()) {
    for (const part of parts) {
      const last = joined.at(-1);
      if (last !== undefined && continues(last, part))
        joined.splice(-1, 1, joinIncidents(last, part));
      else joined.push(part);
    }
  }
  return joined.sort(inOrder).map(incident => {
    const { kind, detail, owner, atMs, untilMs, isOpen } = incident;
    // An open incident without a recent record may have ended unnoticed.
    const openState = nowMs <= reachMs(incident) ? "lasting" : "unknown";
    const state = isOpen ? openState : "ended";
    const seen = { ...incident, untilMs: state === "lasting" ? nowMs : untilMs };
    return {
      kind,
      text: textOf(incident),
      detail,
      owner,
      atMs,
      untilMs: seen.untilMs,
      state,
      ...(isProblem(incident) && incident.amount === 0 && { isWarning: true }),
      command: commandOf(seen),
    };
  });
}

function textOf({ kind, text, amount }: Incident): string {
  if (kind === "errors") return `${text} for ${plural(amount, "request")}`;
  return kind === "task" && amount > 1 ? `${text}, ${amount} times` : text;
}
