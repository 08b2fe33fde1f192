import { boundedText, countOf, fieldsOf, itemsOf, timeOf } from "../api/untrusted.ts";

/**
 * Incidents are the events in a cluster's history, such as a failed task or a slow site. Nodes store them
 * in files, and the leader reads them in pages (docs/design/history.md).
 */

const KINDS = [
  "problem",
  // A problem that only follows from the problem of a host.
  "consequence",
  "release",
  // Tasks have failed.
  "task",
  "failover",
  // A host or its daemon has started, or the recording has a gap.
  "start",
  // A backup has paused containers.
  "pause",
  // A site was slow, or returned errors.
  "slow",
  "errors",
  // A host or service had an unusual load.
  "load",
] as const;
export type IncidentKind = (typeof KINDS)[number];

/** One observation of an incident. */
export interface Occurrence {
  /** Identifies the incident for as long as it lasts, and is the same on all nodes. */
  readonly topic: string;
  readonly kind: IncidentKind;
  readonly text: string;
  readonly detail: string;
  /** The name of the service, stack or volume. Empty for a host or the whole cluster. */
  readonly owner: string;
  /**
   * For the kinds `task` and `errors`, the number of failed tasks or requests. For other kinds it is a
   * severity, and the incident keeps the description of its most severe occurrence.
   */
  readonly amount: number;
}

/** An incident as nodes store it. A later record replaces one with the same `by`, `topic` and `atMs`. */
export interface Incident extends Occurrence {
  /** The node that has seen it. */
  readonly by: string;
  readonly atMs: number;
  /** When it was last seen. */
  readonly untilMs: number;
  readonly isOpen: boolean;
}

export interface IncidentsPage {
  readonly incidents: readonly Incident[];
  readonly hasMore: boolean;
}

/** With these limits, a page fits into a message. */
export const INCIDENTS_PAGE = 200;
const NAME_BYTES = 300;
const DETAIL_BYTES = 700;

export function recordKey({ by, topic, atMs }: Incident): string {
  return `${by} ${atMs} ${topic}`;
}

export function decodeIncident(value: unknown): Incident | null {
  const { topic, kind, text, detail, owner, amount, by, atMs, untilMs, isOpen } = fieldsOf(value);
  const known = KINDS.find(candidate => candidate === kind);
  if (known === undefined) return null;
  return {
    topic: boundedText(topic, NAME_BYTES),
    kind: known,
    text: boundedText(text, NAME_BYTES),
    detail: boundedText(detail, DETAIL_BYTES),
    owner: boundedText(owner, NAME_BYTES),
    amount: countOf(amount),
    by: boundedText(by, NAME_BYTES),
    atMs: timeOf(atMs),
    untilMs: timeOf(untilMs),
    isOpen: isOpen === true,
  };
}

export function decodeIncidents(value: unknown): IncidentsPage | null {
  const { incidents, hasMore } = fieldsOf(value);
  if (incidents === undefined) return null;
  return {
    incidents: itemsOf(incidents, INCIDENTS_PAGE, decodeIncident),
    hasMore: hasMore === true,
  };
}
