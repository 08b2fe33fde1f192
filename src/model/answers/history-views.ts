import { MS_PER_S } from "../../base/units.ts";
import type { Subject, Values } from "../node/figures.ts";
import type { Incident } from "../node/incidents.ts";
import { duration } from "../text/durations.ts";

/** The API's answers about the history: the incidents and metrics of all hosts (docs/design/history.md). */

export interface IncidentView
  extends Pick<Incident, "kind" | "text" | "detail" | "owner" | "atMs" | "untilMs"> {
  /** `unknown`: the recording stopped before the incident ended. */
  readonly state: "ended" | "lasting" | "unknown";
  /** Set for a problem that was not urgent. Such a problem can last for months. */
  readonly isWarning?: true;
  /** The command that prints the logs of that time. */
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

/**
 * The duration of an incident, such as "for 3 min". Empty if it took under a second, and for a backup's
 * pause, whose description already has the duration.
 */
export function lengthText({ kind, atMs, untilMs, state }: IncidentView): string {
  if (state === "lasting") return "until now";
  if (untilMs - atMs < MS_PER_S || kind === "pause") return "";
  return `for ${state === "unknown" ? "at least " : ""}${duration(untilMs - atMs)}`;
}
