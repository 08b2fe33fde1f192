import { join } from "node:path";
import { withSignal } from "../../../base/async.ts";
import { type Clock, sleep } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/logger.ts";
import { KIB, MIB, MS_PER_HOUR, MS_PER_MINUTE, MS_PER_S } from "../../../base/units.ts";
import {
  type FiguresPage,
  type FiguresQuestion,
  type Measured,
  type Period,
  SUBJECTS_MAX,
  type SubjectRows,
  stepsOf,
} from "../../../model/node/figures.ts";
import {
  decodeIncident,
  INCIDENTS_PAGE,
  type Incident,
  type IncidentsPage,
} from "../../../model/node/incidents.ts";
import type { Question } from "../../../model/node/questions.ts";
import { LineFiles } from "../../../system/files/line-files.ts";
import { LineWriter, PageReader, prefixFor, RUN_MS } from "./core/figure-lines.ts";
import { FAILURES_APART_MS, IncidentJournal, REWRITE_MAX_MS } from "./core/incident-journal.ts";
import { latestRecords, reachMs } from "./core/incident-views.ts";
import { HISTORY_MS } from "./core/series.ts";
import { Unusual } from "./core/unusual.ts";

const FILES = { keptMs: HISTORY_MS, maxFileBytes: 128 * KIB };
const FIGURES_BYTES = 24 * MIB;
const INCIDENTS_BYTES = 4 * MIB;
/** A longer gap in the records is an outage. A restart of the daemon leaves a shorter one. */
const ABSENCE_MS = 2 * MS_PER_MINUTE;

export interface NodeHistoryOptions {
  readonly dir: string;
  readonly nodeId: string;
  readonly hostname: string;
  readonly bootedAtMs: number;
}

export interface NodeHistoryDeps {
  /** Each source returns the figures since it was last called. */
  readonly sources: readonly ((signal: AbortSignal) => Promise<readonly Measured[]>)[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs on every node, and stores the history of its last week in files (docs/design/history.md). *Figures*
 * are numbers that are recorded each minute, such as CPU use. *Incidents* are events with a start and an
 * end, such as a slow site. A manager also stores the incidents of the cluster, which the leader sends.
 */
export class NodeHistory {
  /** The figures of the last minute. */
  last: readonly Measured[] = [];
  readonly #options: NodeHistoryOptions;
  readonly #deps: NodeHistoryDeps;
  readonly #figures: LineFiles;
  readonly #incidents: LineFiles;
  readonly #lines = new LineWriter();
  readonly #unusual = new Unusual();
  readonly #journal: IncidentJournal;
  /** The incidents of a period whose further pages are awaited. Otherwise each page would read all files. */
  #paged: (Period & { readonly all: readonly Incident[] }) | null = null;

  constructor(options: NodeHistoryOptions, deps: NodeHistoryDeps) {
    this.#options = options;
    this.#deps = deps;
    const files = (name: string, maxBytes: number): LineFiles =>
      new LineFiles(
        { ...FILES, dir: join(options.dir, name), title: `the history of ${name}`, maxBytes },
        deps,
      );
    this.#figures = files("figures", FIGURES_BYTES);
    this.#incidents = files("incidents", INCIDENTS_BYTES);
    this.#journal = new IncidentJournal(options.nodeId);
  }

  readonly answers = {
    figures: (question: FiguresQuestion, signal: AbortSignal) =>
      this.#readFigures(question, signal),
    incidents: (question: Question<"incidents">, signal: AbortSignal) =>
      this.#readIncidents(question, signal),
    "keep-incidents": async ({ incidents }: Question<"keep-incidents">) => {
      for (const incident of incidents) this.#incidents.add(incident);
      return {};
    },
  };

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    const writeTimes = await this.#orNothing(() => this.#figures.writeTimes(), signal);
    this.#noteStart(Math.max(0, ...writeTimes));
    // Learns the usual values from the last hour. Empty `subjects` and `of` ask for all figures.
    const hour = stepsOf({ sinceMs: clock.nowMs() - MS_PER_HOUR, untilMs: clock.nowMs() });
    const past = async (): Promise<readonly SubjectRows[]> =>
      (await this.#readFigures({ ...hour, subjects: "", of: "" }, signal)).subjects;
    for (const subject of await this.#orNothing(past, signal)) this.#unusual.learn(subject);
    for (;;) {
      // Sleeps until the next full minute, but for at least a second. A timer that fired slightly early
      // would otherwise record the same minute twice.
      await sleep(
        clock,
        MS_PER_MINUTE + MS_PER_S - ((clock.nowMs() + MS_PER_S) % MS_PER_MINUTE),
        signal,
      );
      await this.record(signal);
    }
  }

  /** Records the minute that has just ended. */
  async record(signal: AbortSignal): Promise<void> {
    const { sources, clock } = this.#deps;
    const untilMs = Math.round(clock.nowMs() / MS_PER_MINUTE) * MS_PER_MINUTE;
    const sinceMs = untilMs - MS_PER_MINUTE;
    const parts = await Promise.all(sources.map(source => this.#orNothing(source, signal)));
    const all = parts.flat();
    // A minute has room for only `SUBJECTS_MAX` subjects (sites, services and the host). The row `proxy`
    // means that sites without a row had no requests. So it is dropped if subjects are left out, and those
    // sites show a gap instead of seeming idle.
    this.last =
      all.length > SUBJECTS_MAX
        ? all.filter(({ kind }) => kind !== "proxy").slice(0, SUBJECTS_MAX)
        : all;
    this.#figures.addAll(this.#lines.linesOf(sinceMs, this.last));
    for (const found of this.last.flatMap(measured => this.#unusual.find(measured)))
      this.#journal.see(found, { sinceMs, untilMs }, MS_PER_MINUTE);
    for (const incident of this.#journal.take(untilMs)) this.#incidents.add(incident);
  }

  /** Records a kill for lack of memory. The task may survive it, and then nothing else shows it. */
  noteOomKill(owner: string): void {
    const nowMs = this.#deps.clock.nowMs();
    const detail = `on ${this.#options.hostname}`;
    const text = `A process of ${owner} was killed for lack of memory`;
    this.#journal.see(
      { topic: `oom/${owner}`, kind: "task", text, detail, owner, amount: 1 },
      { sinceMs: nowMs, untilMs: nowMs },
      FAILURES_APART_MS,
    );
  }

  async flushed(): Promise<void> {
    await Promise.all([this.#figures.flushed(), this.#incidents.flushed()]);
  }

  /** Runs a reading with a time limit. If it fails, that is logged, and the result is empty. */
  async #orNothing<T>(
    read: (signal: AbortSignal) => Promise<readonly T[]>,
    signal: AbortSignal,
  ): Promise<readonly T[]> {
    const { clock, logger } = this.#deps;
    try {
      return await withDeadline(clock, "a reading", MS_PER_MINUTE / 3, signal, inner =>
        withSignal(read(inner), inner),
      );
    } catch (error) {
      signal.throwIfAborted();
      logger.info("the history has a gap", { error: errorMessage(error) });
      return [];
    }
  }

  /** Records the boot, the daemon's start and any gap since `recordedAtMs`, which is 0 at the first start. */
  #noteStart(recordedAtMs: number): void {
    const { nodeId, hostname, bootedAtMs } = this.#options;
    const nowMs = this.#deps.clock.nowMs();
    const note = (topic: string, text: string, atMs: number, untilMs = atMs): void =>
      this.#journal.see(
        { topic, kind: "start", text, detail: "", owner: "", amount: 0 },
        { sinceMs: atMs, untilMs },
      );
    // Records the gap here, because nobody else has recorded the outage if there was no leader.
    if (recordedAtMs > 0 && nowMs - recordedAtMs > ABSENCE_MS)
      note(
        `absence/${nodeId}`,
        `Host ${hostname} recorded nothing until swarmd started`,
        Math.round(recordedAtMs),
        nowMs,
      );
    note(`boot/${nodeId}`, `Host ${hostname} booted`, Math.round(bootedAtMs));
    note(`start/${nodeId}/${nowMs}`, `swarmd started on ${hostname}`, nowMs);
    for (const incident of this.#journal.take(nowMs)) this.#incidents.add(incident);
  }

  async #readFigures(question: FiguresQuestion, signal: AbortSignal): Promise<FiguresPage> {
    const reader = new PageReader(question);
    const until = new Date(question.untilMs + RUN_MS).toISOString();
    // Lines name their subjects by numbers, which an earlier line defines, at most `RUN_MS` before. So the
    // reading starts that much earlier.
    const sinceMs = question.sinceMs - RUN_MS;
    const prefix = prefixFor(question);
    for await (const lines of this.#figures.read(sinceMs, () => until, signal, prefix)) {
      if (!lines.every(line => reader.add(line))) break;
    }
    return reader.page();
  }

  async #readIncidents(
    { sinceMs, untilMs, skip }: Question<"incidents">,
    signal: AbortSignal,
  ): Promise<IncidentsPage> {
    const paged = this.#paged;
    const continues = skip > 0 && paged?.sinceMs === sinceMs && paged.untilMs === untilMs;
    const all = continues ? paged.all : await this.#incidentsOf({ sinceMs, untilMs }, signal);
    const hasMore = all.length > skip + INCIDENTS_PAGE;
    this.#paged = hasMore ? { sinceMs, untilMs, all } : null;
    return { incidents: all.slice(skip, skip + INCIDENTS_PAGE), hasMore };
  }

  async #incidentsOf(
    { sinceMs, untilMs }: Period,
    signal: AbortSignal,
  ): Promise<readonly Incident[]> {
    const records: Incident[] = [];
    // Reads to the end of the files, because an incident of the period may have been written after it.
    const noEnd = (): null => null;
    for await (const lines of this.#incidents.read(sinceMs - 2 * REWRITE_MAX_MS, noEnd, signal))
      records.push(...latestRecords(lines.map(decodeIncident).filter(record => record !== null)));
    return latestRecords(records).filter(
      incident => incident.atMs <= untilMs && reachMs(incident) >= sinceMs,
    );
  }
}
