import * as json from "../api/decoders.ts";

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

/** With these limits, a page fits into a message. */
export const INCIDENTS_PAGE = 200;
const NAME_BYTES = 300;
const DETAIL_BYTES = 700;

/** One observation of an incident. */
export interface Occurrence extends json.ObjectOf<typeof OCCURRENCE> {}
const OCCURRENCE = {
  /** Identifies the incident for as long as it lasts, and is the same on all nodes. */
  topic: json.text(NAME_BYTES),
  kind: json.required(json.oneOf(KINDS)),
  text: json.text(NAME_BYTES),
  detail: json.text(DETAIL_BYTES),
  /** The name of the service, stack or volume. Empty for a host or the whole cluster. */
  owner: json.text(NAME_BYTES),
  /**
   * For the kinds `task` and `errors`, the number of failed tasks or requests. For other kinds it is a
   * severity, and the incident keeps the description of its most severe occurrence.
   */
  amount: json.count(),
};

/** An incident as nodes store it. A later record replaces one with the same `by`, `topic` and `atMs`. */
export interface Incident extends json.Decoded<typeof decodeIncident> {}
export const decodeIncident = json.object({
  ...OCCURRENCE,
  /** The node that has seen it. */
  by: json.text(NAME_BYTES),
  atMs: json.time,
  /** When it was last seen. */
  untilMs: json.time,
  isOpen: json.boolean,
});

export interface IncidentsPage extends json.Decoded<typeof decodeIncidents> {}
export const decodeIncidents = json.object({
  incidents: json.required(json.list(INCIDENTS_PAGE, decodeIncident)),
  hasMore: json.boolean,
});

export function recordKey({ by, topic, atMs }: Incident): string {
  return `${by} ${atMs} ${topic}`;
}
