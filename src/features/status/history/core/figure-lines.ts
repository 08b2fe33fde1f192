import { MS_PER_MINUTE } from "../../../../base/units.ts";
import { countOf, fieldsOf } from "../../../../model/api/untrusted.ts";
import {
  decodeSubject,
  type FiguresPage,
  type FiguresQuestion,
  type Measured,
  type Subject,
  subjectKey,
  type Values,
} from "../../../../model/node/figures.ts";
import { JoinedRow } from "./joined-row.ts";

/**
 * The file format of the history's *figures*: the numbers, such as CPU use, that a node records each
 * minute for each *subject* (a site, a service or the host).
 *
 * Each minute has one line for each kind of subject: `[KIND, MINUTE, RUN, {NUMBER: SUBJECT}, [NUMBER,
 * VALUE…]…]`. To save space, a row names its subject by a number, which the first line that uses it
 * defines. The numbers start afresh with each *run*, which is up to 30 minutes of lines. So a lost line
 * costs at most the rest of its run, and never mislabels a value.
 *
 * The subject `proxy` only shows that the reverse proxy was counting in that minute. A site without a row
 * then had no requests.
 */

/** The longest run. */
export const RUN_MS = 30 * MS_PER_MINUTE;
/** A page must fit into a message between nodes, which has at most 512 KB. */
const PAGE_BYTES = 300_000;
/** Estimates of what a row and a subject add to a page. */
const ROW_BYTES = 32;
const SUBJECT_BYTES = 50;

export class LineWriter {
  #runAtMs = Number.NEGATIVE_INFINITY;
  #numbers = new Map<string, number>();

  linesOf(atMs: number, all: readonly Measured[]): readonly unknown[] {
    if (atMs < this.#runAtMs || atMs - this.#runAtMs >= RUN_MS) {
      this.#runAtMs = atMs;
      this.#numbers = new Map();
    }
    const byKind = Map.groupBy(all, ({ kind }) => (kind === "proxy" ? "site" : kind));
    return [...byKind].map(([kind, own]) => [kind, ...this.#fieldsOf(atMs, own)]);
  }

  #fieldsOf(atMs: number, all: readonly Measured[]): readonly unknown[] {
    const added: Record<number, Subject> = {};
    const rows = all.map(({ kind, name, owner, values }) => {
      const subject = { kind, name, owner };
      const number = this.#numbers.getOrInsertComputed(subjectKey(subject), () => {
        added[this.#numbers.size] = subject;
        return this.#numbers.size;
      });
      return [number, ...values];
    });
    return [atMs / MS_PER_MINUTE, this.#runAtMs / MS_PER_MINUTE, added, ...rows];
  }
}

/** The prefix of the lines that a request needs. Other lines are skipped, because parsing takes most time. */
export function prefixFor({ subjects }: FiguresQuestion): string {
  return subjects === "" ? "" : `["${subjects}"`;
}

interface Collected {
  readonly subject: Subject;
  readonly rows: Values[];
  /** The minutes of the current step, the period that one point of a chart covers. */
  readonly minutes: JoinedRow;
}

/** Reads lines in order, and collects the requested figures until a page is full. */
export class PageReader {
  readonly #question: FiguresQuestion;
  readonly #collected = new Map<string, Collected>();
  #run: unknown;
  /** Null for a subject that is not asked for. */
  #byNumber = new Map<unknown, Collected | null>();
  #step = 0;
  #bytes = 0;
  /** Where the next page begins. 0 while this one has room. */
  #nextMs = 0;

  constructor(question: FiguresQuestion) {
    this.#question = question;
  }

  /** Adds a line, and returns whether the page has room for more. */
  add(line: unknown): boolean {
    if (!Array.isArray(line)) return true;
    const [, minute, run, added]: readonly unknown[] = line;
    const { sinceMs, untilMs, stepMs } = this.#question;
    const atMs = countOf(minute) * MS_PER_MINUTE;
    this.#learn(run, added);
    const step = Math.floor(atMs / stepMs);
    // Skips lines outside the period, and minutes that repeat because the clock was set back.
    if (atMs < sinceMs || atMs >= untilMs || step < this.#step) return true;
    if (step > this.#step) this.#endStep();
    this.#step = step;
    if (this.#bytes > PAGE_BYTES) this.#nextMs = step * stepMs;
    else this.#collect(line.filter(Array.isArray));
    return this.#nextMs === 0;
  }

  page(): FiguresPage {
    this.#endStep();
    const filled = [...this.#collected.values()].filter(({ rows }) => rows.length > 0);
    return {
      subjects: filled.map(({ subject, rows }) => ({ ...subject, rows })),
      nextMs: this.#nextMs,
    };
  }

  /**
   * Collects a line's rows. Drops the whole line if a subject is unknown, because a site without its row
   * would seem idle.
   */
  #collect(rows: readonly Values[]): void {
    if (!rows.every(row => this.#byNumber.has(row[0]))) return;
    for (const row of rows) this.#byNumber.get(row[0])?.minutes.add(row);
  }

  /** Takes the subjects that a line defines, after forgetting those of an earlier run. */
  #learn(run: unknown, added: unknown): void {
    if (run !== this.#run) {
      this.#run = run;
      this.#byNumber = new Map();
    }
    for (const [number, value] of Object.entries(fieldsOf(added))) {
      const subject = decodeSubject(value);
      this.#byNumber.set(Number(number), null);
      if (subject === null || !this.#isWanted(subject)) continue;
      const fresh = (): Collected => ({
        subject,
        rows: [],
        minutes: new JoinedRow(subject.kind, "overTime"),
      });
      this.#byNumber.set(
        Number(number),
        this.#collected.getOrInsertComputed(subjectKey(subject), fresh),
      );
    }
  }

  #isWanted({ kind, name, owner }: Subject): boolean {
    const { subjects, of } = this.#question;
    // An empty `subjects` or `of` matches everything.
    return kind === "proxy" || (["", kind].includes(subjects) && ["", name, owner].includes(of));
  }

  #endStep(): void {
    for (const { subject, rows, minutes } of this.#collected.values()) {
      if (minutes.isEmpty) continue;
      this.#bytes +=
        ROW_BYTES + (rows.length === 0 ? SUBJECT_BYTES + subjectKey(subject).length : 0);
      rows.push([this.#step, ...minutes.take()]);
    }
  }
}
