import { MS_PER_MINUTE } from "../src/base/units.ts";
import type { FiguresView, IncidentsView } from "../src/model/answers/history-views.ts";
import { stepsOf } from "../src/model/node/figures.ts";
import { callOwn } from "./access.ts";
import { firstStep } from "./core/charts.ts";
import { type Answer, useRenewed } from "./use-answer.ts";

export type History = FiguresView & IncidentsView;

export interface Subjects {
  readonly kind?: string;
  readonly of?: string;
}

/** If the records begin later than the period, their own period may give finer steps. */
async function readFigures(
  query: Required<Subjects> & { readonly since: number },
  untilMs: number,
): Promise<FiguresView> {
  const whole = await callOwn("GET /swarmd/v1/history/figures", { query });
  const sinceMs = whole.sinceMs + firstStep(whole.series) * whole.stepMs;
  if (stepsOf({ sinceMs, untilMs }).stepMs >= whole.stepMs) return whole;
  return callOwn("GET /swarmd/v1/history/figures", { query: { ...query, since: sinceMs } });
}

/** The figures and incidents of the last `lengthMs`, renewed each minute. */
export function useHistory(
  { kind = "", of = "" }: Subjects,
  lengthMs: number,
  nowMs: number,
): Answer<History> {
  const read = async (): Promise<History> => {
    const since = Math.round(nowMs - lengthMs);
    const [figures, incidents] = await Promise.all([
      readFigures({ since, kind, of }, nowMs),
      callOwn("GET /swarmd/v1/history/incidents", { query: { since } }),
    ]);
    return { ...incidents, ...figures };
  };
  return useRenewed(`${kind} ${of}`, read, { everyMs: MS_PER_MINUTE, version: lengthMs });
}
