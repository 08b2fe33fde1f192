import type { Asked } from "../../../control/access/powers.ts";
import { shownText } from "../../../control/access/sight.ts";
import { ofAnyProject } from "../../../control/access/subjects.ts";
import { askerOf, type OperationContext } from "../../../control/context.ts";
import { rpcError } from "../../../control/core/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import { roleOn } from "../../../model/access/projects.ts";
import type { FiguresView, IncidentsView } from "../../../model/answers/history-views.ts";
import { askAll } from "../../../model/node/ask.ts";
import { type FiguresQuestion, type Period, stepsOf } from "../../../model/node/figures.ts";
import type { AnswerTo, Question, QuestionName } from "../../../model/node/questions.ts";
import { incidentViews } from "../history/core/incident-views.ts";
import { HISTORY_MS, seriesOf } from "../history/core/series.ts";
import { logsCommand } from "../logs-command.ts";

const TIMEOUT_MS = 60_000;

/** Limits the period to the last week. A start of 0 means a week ago, and an end of 0 now. */
function periodOf({ nowMs }: OperationContext, { sinceMs, untilMs }: Period): Period {
  const period = {
    sinceMs: Math.max(sinceMs, nowMs - HISTORY_MS),
    untilMs: Math.min(untilMs || nowMs, nowMs),
  };
  if (period.sinceMs <= period.untilMs) return period;
  throw rpcError(
    "invalid_argument",
    "the period must begin before it ends, and be within the last week",
  );
}

/** Each node stores its own history. `silent` has the host names of those that have not answered. */
async function askEveryNode<K extends QuestionName>(
  ctx: OperationContext,
  question: Question<K>,
): Promise<{ readonly answers: readonly AnswerTo<K>[]; readonly silent: readonly string[] }> {
  const ids = [...ctx.view.table("nodes").all()].map(({ id }) => id);
  const { answers, silent } = await askAll<K>(askerOf(ctx), ids, question, ctx.signal);
  return {
    answers: [...answers.values()],
    silent: [...silent.keys()].map(id => nodeHostname(ctx.view, id)),
  };
}

async function readIncidents(ctx: OperationContext, args: Period): Promise<IncidentsView> {
  const period = periodOf(ctx, args);
  const { answers, silent } = await askEveryNode(ctx, { kind: "incidents", ...period, skip: 0 });
  const all = incidentViews(
    answers.flatMap(({ incidents }) => incidents),
    ctx.nowMs,
    incident => logsCommand(ctx.view, incident),
  );
  return { incidents: all.filter(({ untilMs }) => untilMs >= period.sinceMs), silent };
}

async function readFigures(
  ctx: OperationContext,
  args: Omit<FiguresQuestion, "stepMs">,
): Promise<FiguresView> {
  const question = { ...args, ...stepsOf(periodOf(ctx, args)) };
  const { answers, silent } = await askEveryNode(ctx, { ...question, kind: "figures" });
  const series = seriesOf(
    question,
    answers.map(({ subjects }) => subjects),
  );
  return { sinceMs: question.sinceMs, stepMs: question.stepMs, series, silent };
}

function visibleTo<T extends { readonly owner: string }>(
  { person }: Asked,
  all: readonly T[],
): readonly T[] {
  return all.filter(({ owner }) => roleOn(person, owner) !== null);
}

function shownIncidents(asked: Asked, all: IncidentsView): IncidentsView {
  const own = visibleTo(asked, all.incidents);
  return {
    ...all,
    incidents: own.map(incident => ({ ...incident, detail: shownText(asked, incident.detail) })),
  };
}

function shownFigures(asked: Asked, all: FiguresView): FiguresView {
  return { ...all, series: visibleTo(asked, all.series) };
}

export const HISTORY_OPERATIONS = {
  "history.incidents": operation({
    kind: "leader",
    timeoutMs: TIMEOUT_MS,
    access: { role: "view", on: ofAnyProject, show: shownIncidents },
    run: readIncidents,
  }),
  "history.figures": operation({
    kind: "leader",
    timeoutMs: TIMEOUT_MS,
    access: { role: "view", on: ofAnyProject, show: shownFigures },
    run: readFigures,
  }),
};
