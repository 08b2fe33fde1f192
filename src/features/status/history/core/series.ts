import { MS_PER_DAY } from "../../../../base/units.ts";
import type { Series } from "../../../../model/answers/history-views.ts";
import {
  FIGURES,
  type FiguresQuestion,
  type SubjectRows,
  subjectKey,
} from "../../../../model/node/figures.ts";
import { JoinedRow } from "./joined-row.ts";

/**
 * Turns the figures that the hosts have recorded, such as CPU use, into series for charts. A chart has one
 * value for each *step*, a period of 1 to 60 minutes.
 */

/** The figures of a site without requests: counts are zero, and response times are null. */
const IDLE_SITE = FIGURES.site.map(({ unit }) => (unit === "" ? 0 : null));
export const HISTORY_MS = 8 * MS_PER_DAY;

/**
 * Joins the rows of all hosts into one series for each site, service or host. A row of the subject `proxy`
 * only shows that a host's reverse proxy was counting requests in that step.
 */
export function seriesOf(
  { sinceMs, untilMs, stepMs }: FiguresQuestion,
  hosts: readonly (readonly SubjectRows[])[],
): readonly Series[] {
  const steps = Array.from(
    { length: Math.ceil((untilMs - sinceMs) / stepMs) },
    (_, i) => sinceMs / stepMs + i,
  );
  const parts = hosts.flatMap(subjects => {
    const counted = new Set(
      subjects
        .filter(({ kind }) => kind === "proxy")
        .flatMap(({ rows }) => rows.map(([step]) => step)),
    );
    return subjects.map(subject => ({ ...subject, counted }));
  });
  return [...Map.groupBy(parts, subjectKey).values()].flatMap(own => {
    const { kind = "proxy", name = "", owner = "" } = own[0] ?? {};
    if (kind === "proxy") return [];
    const byStep = Map.groupBy(
      own.flatMap(({ rows }) => rows),
      ([step]) => step,
    );
    const ofHosts = new JoinedRow(kind, "overHosts");
    const joined = steps.map(step => {
      // A step without rows is idle only if all hosts of the site have counted in it. Otherwise it is a gap.
      const idle =
        kind === "site" && own.every(({ counted }) => counted.has(step))
          ? [[step, ...IDLE_SITE]]
          : [];
      for (const row of byStep.get(step) ?? idle) ofHosts.add(row);
      return ofHosts.take();
    });
    const figures = FIGURES[kind].map((figure, i) => [
      figure.name,
      joined.map(values => values[i] ?? null),
    ]);
    return { kind, name, owner, figures: Object.fromEntries(figures) };
  });
}
