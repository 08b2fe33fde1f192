import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ApiService } from "../../cli/types.ts";
import { listed } from "../../src/base/text.ts";
import { MS_PER_DAY, MS_PER_HOUR } from "../../src/base/units.ts";
import {
  type Episode,
  episodesOf,
  isRoutineBackup,
  projectOfOwner,
} from "../../src/model/answers/episodes.ts";
import {
  type IncidentView,
  lengthText,
  type Series,
} from "../../src/model/answers/history-views.ts";
import type { Period, SubjectKind } from "../../src/model/node/figures.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { duration } from "../../src/model/text/durations.ts";
import { dateTime } from "../core/text.ts";
import { useAnswer } from "../use-answer.ts";
import { type History, type Subjects, useHistory } from "../use-history.ts";
import { Chart } from "./chart.tsx";
import { LogPane } from "./log-pane.tsx";
import { Command, Stale } from "./parts.tsx";

const LENGTHS = { Hour: MS_PER_HOUR, Day: MS_PER_DAY, Week: 7 * MS_PER_DAY };
/** The figures of each chart, by its title. */
const CHARTS: Readonly<Record<SubjectKind, Readonly<Record<string, readonly string[]>>>> = {
  site: { Requests: ["requests", "errors", "clientErrors"], "Response time": ["median", "p95"] },
  service: { "CPU, of one core": ["cpu"], Memory: ["memory"] },
  host: { CPU: ["cpu", "stolen", "diskWait"], Memory: ["memory"], Disk: ["diskFree"] },
  proxy: {},
};
const [SERIES_SHOWN, INCIDENTS_SHOWN] = [4, 8];

interface Props {
  readonly title: string;
  readonly subjects: Subjects;
  readonly nowMs: number;
  /** Stands between the charts and the incidents. */
  readonly children?: ComponentChildren;
}

/** Charts with one cursor, and the incidents of their period. */
export function HistoryPane({ title, subjects, nowMs, children }: Props) {
  const [lengthMs, setLengthMs] = useState(MS_PER_DAY);
  const [shown, setShown] = useState(SERIES_SHOWN);
  const answer = useHistory(subjects, lengthMs, nowMs);
  const history = answer.last;
  // The page is drawn each second, and the history changes once a minute.
  const all = useMemo(() => ranked(history?.series ?? []), [history]);
  const incidents = useRelated(history, subjects.kind === "host" ? "" : (subjects.of ?? ""));
  return (
    <>
      <section class="history" aria-label={title}>
        <div class="tools">
          <h2>{title}</h2>
          {Object.entries(LENGTHS).map(([name, ms]) => (
            <button
              key={name}
              type="button"
              aria-pressed={ms === lengthMs}
              onClick={() => setLengthMs(ms)}
            >
              {name}
            </button>
          ))}
          {all.length > 0 && (
            <small>Releases are green, incidents red. Drag across a chart for its logs.</small>
          )}
        </div>
        <Stale what="The history" answer={answer} />
        {history?.silent[0] && (
          <p class="bad">The part of these hosts is missing: {listed(history.silent)}</p>
        )}
        {history !== null && all.length === 0 && (
          <p class="quiet">Nothing is recorded in this period.</p>
        )}
        {history !== null &&
          all
            .slice(0, shown)
            .map(series => (
              <Charts key={series.name + series.owner} series={series} history={history} />
            ))}
        {all.length > shown && (
          <button type="button" onClick={() => setShown(2 * shown)}>
            {all.length - shown} more
          </button>
        )}
      </section>
      {children}
      {!incidents.every(isRoutineBackup) && (
        <section aria-label="Incidents">
          <h2>Incidents</h2>
          <Incidents incidents={incidents} />
        </section>
      )}
    </>
  );
}

function ranked(all: readonly Series[]): readonly Series[] {
  const withRanks = all.map(series => ({ series, rank: rankOf(series) }));
  return withRanks.sort((a, b) => b.rank - a.rank).map(({ series }) => series);
}

/** A service comes before its sites, and a site with errors before a busy one. */
function rankOf({ kind, figures }: Series): number {
  const total = (name: string): number =>
    figures[name]?.reduce<number>((sum, value) => sum + (value ?? 0), 0) ?? 0;
  return kind === "site" ? 100 * total("errors") + total("requests") : Number.MAX_SAFE_INTEGER;
}

/** A service is concerned by its project and by the hosts. */
function concerns({ owner }: IncidentView, service: string): boolean {
  return owner === "" || service === "" || projectOfOwner(owner) === projectOfOwner(service);
}

function useRelated(history: History | null, service: string): readonly IncidentView[] {
  return useMemo(
    () => history?.incidents.filter(incident => concerns(incident, service)) ?? [],
    [history, service],
  );
}

function Charts({ series, history }: { readonly series: Series; readonly history: History }) {
  const [period, setPeriod] = useState<Period | null>(null);
  const { kind, name, owner } = series;
  const related = useRelated(history, owner);
  // A lasting warning, such as that of a single manager, would cover all other marks.
  const marks = related.filter(
    incident =>
      !["load", "start", "consequence"].includes(incident.kind) &&
      !incident.isWarning &&
      !isRoutineBackup(incident),
  );
  return (
    <article class="card" aria-label={`Charts of ${name}`}>
      {kind === "site" && (
        <h3>
          {name} <small>{owner}</small>
        </h3>
      )}
      <div class="charts">
        {Object.entries(CHARTS[kind]).map(([title, names]) => (
          <Chart
            key={title}
            title={title === "Requests" ? `Requests in ${duration(history.stepMs)}` : title}
            steps={history}
            series={series}
            names={names}
            marks={marks}
            onSelect={setPeriod}
          />
        ))}
      </div>
      {period !== null && (
        <Selection
          series={series}
          period={period}
          incidents={related}
          onClose={() => setPeriod(null)}
        />
      )}
    </article>
  );
}

interface SelectionProps {
  readonly series: Series;
  readonly period: Period;
  readonly incidents: readonly IncidentView[];
  readonly onClose: () => void;
}

function Selection({ series: { kind, name, owner }, period, incidents, onClose }: SelectionProps) {
  const { sinceMs, untilMs } = period;
  const [since, until] = [sinceMs, untilMs].map(ms => Math.round(ms / 1_000));
  return (
    <div class="selection">
      <div class="tools">
        <h3>
          {dateTime(sinceMs)} to {dateTime(untilMs)}
        </h3>
        <button type="button" onClick={onClose}>
          Close
        </button>
      </div>
      <Incidents
        incidents={incidents.filter(
          incident => incident.atMs <= untilMs && incident.untilMs >= sinceMs,
        )}
      />
      {kind === "host" && (
        <Command text={`swarmd host ssh ${name} journalctl --since @${since} --until @${until}`} />
      )}
      {owner !== "" && (
        <PastLog
          key={`${since} ${until}`}
          service={owner}
          range={`since=${since}&swarmd-until=${until}`}
        />
      )}
    </div>
  );
}

function PastLog({ service, range }: { readonly service: string; readonly range: string }) {
  const path = `/services/${encodeURIComponent(service)}`;
  // Only the format of the log is taken from the answer. The log reports its own failures.
  const { last, error } = useAnswer<ApiService>(path);
  if (last === null) return <p class="quiet">{error}</p>;
  const isTerminal = readService(last.Spec).container.TTY === true;
  return (
    <LogPane path={path} range={range} isTerminal={isTerminal} nameOf={id => id.slice(0, 6)} />
  );
}

/** The colour is that of the last part that is more than a load or a warning. */
function classOf(episode: Episode): string {
  const { kind, isWarning } =
    episode.further.findLast(part => part.kind !== "load" && !part.isWarning) ?? episode;
  return `of-${isWarning ? "warning" : kind}`;
}

/** The newest first. */
function Incidents({ incidents }: { readonly incidents: readonly IncidentView[] }) {
  const [shown, setShown] = useState(INCIDENTS_SHOWN);
  const episodes = useMemo(() => episodesOf(incidents).toReversed(), [incidents]);
  return (
    <ul class="incidents">
      {episodes.slice(0, shown).map(episode => (
        <li key={`${episode.atMs} ${episode.text}`} class={classOf(episode)}>
          <small>
            {dateTime(episode.atMs)} {lengthText(episode)}
          </small>
          <div>
            {[episode, ...episode.further].map(part => (
              <p key={`${part.atMs} ${part.text}`} title={dateTime(part.atMs)}>
                {part.text} {part !== episode && <small>{lengthText(part)}</small>}{" "}
                <bdi class="quiet">{part.detail}</bdi>
              </p>
            ))}
            {episode.meanwhile.length > 0 && (
              <p class="quiet">Meanwhile: {episode.meanwhile.join(". ")}</p>
            )}
          </div>
        </li>
      ))}
      {episodes.length > shown && (
        <button type="button" onClick={() => setShown(4 * shown)}>
          {episodes.length - shown} earlier
        </button>
      )}
    </ul>
  );
}
