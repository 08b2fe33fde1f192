import { MS_PER_MINUTE } from "../../base/units.ts";
import type { IncidentKind } from "../node/incidents.ts";
import type { IncidentView } from "./history-views.ts";

/**
 * Groups incidents into episodes, for the history that the command line and the web UI show. For example,
 * a release, its failed tasks and the errors of its site are one episode.
 */

/**
 * Related incidents that users see as one, such as an update and its failed tasks. The inherited fields
 * describe the first of them.
 */
export interface Episode extends IncidentView {
  /** The other incidents of the episode. */
  readonly further: readonly IncidentView[];
  /** Descriptions of other incidents that happened while a site of the episode was slow or failed. */
  readonly meanwhile: readonly string[];
}

type Group = [IncidentView, ...IncidentView[]];

/** Incidents that begin within this time of each other may be related. */
const CLOSE_MS = 3 * MS_PER_MINUTE;
/** The default limit of a backup's pause. A shorter pause is shown only if a site was slow or failed then. */
const ROUTINE_PAUSE_MS = 5_000;
const MEANWHILE_MAX = 5;
/** The kinds of incident that may explain why a site was slow or failed at the same time. */
const POSSIBLE_CAUSES: readonly IncidentKind[] = [
  "load",
  "pause",
  "release",
  "failover",
  "problem",
];

/**
 * Groups incidents into episodes. `incidents` must be sorted, the oldest first. Short backup pauses get no
 * episode, and neither do problems that only follow from a host's problem at the same time.
 */
export function episodesOf(incidents: readonly IncidentView[]): readonly Episode[] {
  const hostProblems = incidents.filter(isHostProblem);
  const candidates = incidents.filter(incident => POSSIBLE_CAUSES.includes(incident.kind));
  const followsFromHost = (incident: IncidentView): boolean =>
    incident.kind === "consequence" && hostProblems.some(problem => overlap(incident, problem));
  const shown = incidents.filter(
    incident => !isRoutineBackup(incident) && !followsFromHost(incident),
  );
  const groups = grouped(shown).map(parts => ({
    parts,
    others: concurrentWith(parts, candidates),
  }));
  // A high load that began with another episode is listed there, and needs no episode of its own.
  const mentioned = new Set(
    groups.flatMap(({ parts, others }) =>
      others.filter(incident => incident.kind === "load" && areClose(incident, parts[0])),
    ),
  );
  return groups
    .filter(({ parts }) => !parts.every(part => mentioned.has(part)))
    .map(({ parts, others }) => episodeOf(parts, others));
}

/**
 * The possible causes of a group's trouble: the newest few candidates that overlap a time when one of its
 * sites was slow or failed. A problem of another service is no possible cause.
 */
function concurrentWith(
  parts: Group,
  candidates: readonly IncidentView[],
): readonly IncidentView[] {
  const troubles = parts.filter(({ kind }) => kind === "slow" || kind === "errors");
  const isUnrelatedProblem = ({ kind, owner }: IncidentView): boolean =>
    kind === "problem" && owner !== "" && !troubles.some(trouble => trouble.owner === owner);
  if (troubles.length === 0) return [];
  // A week can have thousands of groups and of candidates, so the cheapest test comes first.
  const sinceMs = Math.min(...troubles.map(trouble => trouble.atMs));
  const untilMs = Math.max(...troubles.map(trouble => trouble.untilMs));
  return candidates
    .filter(incident => incident.untilMs > sinceMs && incident.atMs <= untilMs)
    .filter(incident => troubles.some(trouble => overlap(trouble, incident)))
    .filter(incident => !parts.includes(incident) && !isUnrelatedProblem(incident))
    .slice(-MEANWHILE_MAX);
}

export function isRoutineBackup({ kind, atMs, untilMs }: IncidentView): boolean {
  return kind === "pause" && untilMs - atMs <= ROUTINE_PAUSE_MS;
}

/** The project of a service, by its name alone: `shop` for `shop_web`. Other names stay as they are. */
export function projectOfOwner(owner: string): string {
  return owner.split("_", 1)[0] ?? owner;
}

/** `owner` names the service, stack or volume concerned. It is empty for a host or the whole cluster. */
function isHostProblem({ kind, owner }: IncidentView): boolean {
  return kind === "problem" && owner === "";
}

function overlap(incident: IncidentView, other: IncidentView): boolean {
  return other.atMs <= incident.untilMs && incident.atMs < other.untilMs;
}

function areClose(incident: IncidentView, other: IncidentView): boolean {
  return Math.abs(incident.atMs - other.atMs) <= CLOSE_MS;
}

/**
 * The key by which incidents are grouped. A project's services share a key, because they fail together.
 * So do all backup pauses, all starts of hosts, and all loads of hosts.
 */
function subjectOf(incident: IncidentView): string {
  if (isHostProblem(incident)) return incident.text;
  return incident.owner === "" || incident.kind === "pause"
    ? `/${incident.kind}`
    : projectOfOwner(incident.owner);
}

/**
 * Whether the incident joins the group that begins with `first`. A release always begins a new group,
 * which takes everything that happens to its project until the release ends.
 */
function follows(first: IncidentView, incident: IncidentView): boolean {
  if (incident.kind === "release") return false;
  return areClose(first, incident) || (first.kind === "release" && incident.atMs <= first.untilMs);
}

/** Groups incidents that have the same subject and begin close together. */
function grouped(incidents: readonly IncidentView[]): readonly Group[] {
  const groups: Group[] = [];
  const latest = new Map<string, Group>();
  for (const incident of incidents) {
    const subject = subjectOf(incident);
    const known = latest.get(subject);
    if (known !== undefined && follows(known[0], incident)) known.push(incident);
    else {
      const parts: Group = [incident];
      groups.push(parts);
      latest.set(subject, parts);
    }
  }
  return groups;
}

function episodeOf(parts: Group, others: readonly IncidentView[]): Episode {
  const [first, ...further] = parts;
  // Uses the logs command of the first actual failure, which is closest to the cause.
  const { command } = parts.find(({ kind }) => kind !== "release" && kind !== "load") ?? first;
  return { ...first, command, further, meanwhile: [...new Set(others.map(({ text }) => text))] };
}
