import { MS_PER_MINUTE } from "../../../../base/units.ts";
import type { Period } from "../../../../model/node/figures.ts";
import type { Incident, Occurrence } from "../../../../model/node/incidents.ts";

/**
 * An `Occurrence` is a single observation, such as a failed task or a slow minute. Occurrences with the
 * same identity are joined into an *incident* with a start and an end. An incident is *open* while it
 * lasts, and is written again from time to time, because the daemon may stop before it ends.
 */

/**
 * How often an open incident is written again: after a tenth of its age, so that its records do not
 * crowd out other incidents.
 */
export function rewriteMs({ atMs, untilMs }: Incident): number {
  return Math.min(REWRITE_MAX_MS, (untilMs - atMs) / 10);
}

export const REWRITE_MAX_MS = 10 * MS_PER_MINUTE;
/** Task failures less than this apart count as one incident. */
export const FAILURES_APART_MS = 10 * MS_PER_MINUTE;

/** Whether the amounts add up, as for failed tasks. For other kinds, an incident keeps its highest amount. */
export function isCounted({ kind }: Occurrence): boolean {
  return kind === "task" || kind === "errors";
}

export function isProblem({ kind }: Occurrence): boolean {
  return kind === "problem" || kind === "consequence";
}

/**
 * Whether the text is part of the incident's identity. One topic, such as the tasks of a service, can have
 * different problems, and each is an incident of its own. Hosts are the exception: a host that is first
 * unreachable and then down has one outage.
 */
function isKnownByText(occurrence: Occurrence): boolean {
  return isProblem(occurrence) && !occurrence.topic.startsWith("host/");
}

/**
 * A key that is the same for all parts of one incident. It ignores counts and ages in the text. A problem's
 * `amount` is 1 if it is urgent, so a problem that becomes urgent is a new incident.
 */
export function identityOf(occurrence: Occurrence): string {
  const { topic, amount, text } = occurrence;
  return isKnownByText(occurrence) ? `${topic} ${amount} ${text.replace(/ \d\S*/g, "")}` : topic;
}

/** Joins two parts of one incident. `next` does not begin before `first`. */
export function joinIncidents(first: Incident, next: Incident): Incident {
  const { untilMs, isOpen } = next.untilMs >= first.untilMs ? next : first;
  // The later part is shown, unless the amount is a peak and the earlier one was higher.
  const shown = isCounted(first) || next.amount >= first.amount ? next : first;
  const amount = isCounted(first) ? first.amount + next.amount : shown.amount;
  // A problem keeps its first text, which is shown beside the start time and must have been true then.
  const { text, detail } = isKnownByText(first) ? first : shown;
  return { ...shown, text, detail, amount, atMs: first.atMs, untilMs, isOpen };
}

interface Entry {
  readonly incident: Incident;
  readonly endsAtMs: number;
  /** The version of the incident that was last written, if any. */
  written: Incident | undefined;
}

/** Turns repeated observations into incidents with a start and an end. */
export class IncidentJournal {
  readonly #by: string;
  readonly #entries = new Map<string, Entry>();

  constructor(nodeId: string) {
    this.#by = nodeId;
  }

  /** Records an observation. Its incident ends unless it is seen again within `quietMs`. */
  see(occurrence: Occurrence, { sinceMs: atMs, untilMs }: Period, quietMs = 0): void {
    const identity = identityOf(occurrence);
    const known = this.#entries.get(identity);
    // A task failure is an instant, so it is never open, even if later failures are counted with it.
    const seen = { ...occurrence, by: this.#by, atMs, untilMs, isOpen: occurrence.kind !== "task" };
    const incident = known ? joinIncidents(known.incident, seen) : seen;
    this.#entries.set(identity, {
      incident,
      endsAtMs: untilMs + quietMs,
      written: known?.written,
    });
  }

  /** The records to write now. */
  take(nowMs: number): readonly Incident[] {
    const records: Incident[] = [];
    for (const [identity, entry] of this.#entries) {
      const { incident, endsAtMs, written } = entry;
      if (nowMs >= endsAtMs) {
        this.#entries.delete(identity);
        records.push({ ...incident, isOpen: false });
        continue;
      }
      const hasChanged = written !== incident;
      if (hasChanged && nowMs - (written?.untilMs ?? 0) >= rewriteMs(incident)) {
        entry.written = incident;
        records.push(incident);
      }
    }
    return records;
  }
}
