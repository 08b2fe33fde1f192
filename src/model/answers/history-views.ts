import { MS_PER_S } from "../../base/units.ts";
import type { Subject, Values } from "../node/figures.ts";
import type { Incident } from "../node/incidents.ts";
import { duration } from "../text/durations.ts";

export interface IncidentView
  extends Pick<Incident, "kind" | "text" | "detail" | "owner" | "atMs" | "untilMs"> {
  /** `unknown`: its recording has stopped before its end. */
  readonly state: "ended" | "lasting" | "unknown";
  /** Prints the logs of that time. */
  readonly command: string;
}

interface FromHosts {
  /** The hosts that have not answered. Their part is missing. */
  readonly silent: readonly string[];
}

export interface IncidentsView extends FromHosts {
  /** The oldest first. */
  readonly incidents: readonly IncidentView[];
}

export interface Series extends Subject {
  /** By the name of the figure: a value for each step. Null is a gap. */
  readonly figures: Readonly<Record<string, Values>>;
}

export interface FiguresView extends FromHosts {
  readonly sinceMs: number;
  readonly stepMs: number;
  readonly series: readonly Series[];
}

export interface Episode extends IncidentView {
  /** What else was unusual while a site was slow or failed. */
  readonly meanwhile: readonly string[];
}

const MEANWHILE_MAX = 5;
const BESIDE_SITES: readonly Incident["kind"][] = ["load", "pause", "release", "failover"];

/** For people: load is told with the trouble of a site, and a host's problem stands for its consequences. */
export function episodesOf(incidents: readonly IncidentView[]): readonly Episode[] {
  const overlapping = (
    one: IncidentView,
    others: readonly IncidentView[],
  ): readonly IncidentView[] =>
    others.filter(({ atMs, untilMs }) => atMs <= one.untilMs && one.atMs < untilMs);
  const unusual = incidents.filter(({ kind }) => BESIDE_SITES.includes(kind));
  const ofHosts = incidents.filter(({ kind, owner }) => kind === "problem" && owner === "");
  return incidents
    .filter(one => one.kind !== "consequence" || overlapping(one, ofHosts).length === 0)
    .map(one => {
      const others = one.kind === "slow" || one.kind === "errors" ? overlapping(one, unusual) : [];
      // The latest to begin are the closest to it.
      return { ...one, meanwhile: others.slice(-MEANWHILE_MAX).map(({ text }) => text) };
    });
}

/** Such as "for 3 min". Empty for an instant. */
export function lengthText({ atMs, untilMs, state }: IncidentView): string {
  if (state === "lasting") return "until now";
  if (untilMs - atMs < MS_PER_S) return "";
  return `for ${state === "unknown" ? "at least " : ""}${duration(untilMs - atMs)}`;
}
