import { MS_PER_MINUTE } from "../src/base/units.ts";
import type { FiguresView, IncidentsView } from "../src/model/answers/history-views.ts";
import { callOwn } from "./access.ts";
import { firstStep } from "./core/charts.ts";
import { type Answer, useRenewed } from "./use-answer.ts";

export type History = FiguresView & IncidentsView;

export interface Subjects {
  readonly kind?: string;
  readonly of?: string;
}

/** If the records begin later than the period, their own period gives finer steps. */
async function readFigures(
  query: Required<Subjects> & { readonly since: number },
): Promise<FiguresView> {
  const whole = await callOwn("GET /swarmd/v1/history/figures", { query });
  const emptyMs = firstStep(whole.series) * whole.stepMs;
  if (emptyMs === 0 || whole.stepMs === MS_PER_MINUTE) return whole;
  return callOwn("GET /swarmd/v1/history/figures", {
    query: { ...query, since: whole.sinceMs + emptyMs },
  });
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
      readFigures({ since, kind, of }),
      callOwn("GET /swarmd/v1/history/incidents", { query: { since } }),
    ]);
    return { ...incidents, ...figures };
  };
  return useRenewed(`${kind} ${of}`, read, { everyMs: MS_PER_MINUTE, version: lengthMs });
}
