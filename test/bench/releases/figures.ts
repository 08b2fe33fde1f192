import { MS_PER_S } from "../../../src/base/units.ts";
import type { Visit } from "../../support/django.ts";
import type { Fault } from "./projects.ts";

export const VISIT_EVERY_MS = 50;
/** So many answers in a row, those of two seconds, show which version is in service. */
const STEADY_VISITS = 40;

/** What one release has done to its visitors. */
export interface Figures {
  /** The exit code is right, and so is the version that serves at the end. */
  readonly hasEndedRight: boolean;
  readonly isBrokenAtEnd: boolean;
  readonly requests: number;
  readonly failed: number;
  readonly errorsS: number;
  readonly slowestS: number;
  readonly commandS: number;
  /** From the first answer of the new version until the last request that the old one has answered. */
  readonly oldAnswersS: number;
}

export interface Observed {
  readonly fault: Fault | null;
  /** The title of the new version. */
  readonly title: string;
  readonly code: number;
  readonly commandMs: number;
  /** In the order of their ends. */
  readonly visits: readonly Visit[];
}

const hasFailed = ({ status }: Visit): boolean => status !== 200;

/** Whether the last requests have all succeeded, and got a page with this title. */
export function servesSteadily(visits: readonly Visit[], title: string): boolean {
  const good = visits
    .slice(-STEADY_VISITS)
    .filter(one => !hasFailed(one) && one.body.includes(title));
  return good.length === STEADY_VISITS;
}

export function figuresOf(observed: Observed, oldTitle: string): Figures {
  const { fault, title, code, commandMs, visits } = observed;
  const failed = visits.filter(hasFailed).length;
  const firstNewMs = visits.find(({ body }) => body.includes(title))?.endMs ?? Infinity;
  const old = visits.filter(({ body }) => body.includes(oldTitle));
  const longestS = (spansMs: readonly number[]): number => Math.max(0, ...spansMs) / MS_PER_S;
  const isGood = fault === null;
  return {
    hasEndedRight: (code === 0) === isGood && servesSteadily(visits, isGood ? title : oldTitle),
    isBrokenAtEnd: visits.slice(-STEADY_VISITS).some(hasFailed),
    requests: visits.length,
    failed,
    errorsS: (failed * VISIT_EVERY_MS) / MS_PER_S,
    slowestS: longestS(visits.map(({ startMs, endMs }) => endMs - startMs)),
    commandS: commandMs / MS_PER_S,
    oldAnswersS: longestS(old.map(({ startMs }) => startMs - firstNewMs)),
  };
}
