import type { Clock } from "../../../base/clock.ts";
import { type Deadline, startDeadline, waitAtMost } from "../../../base/deadline.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import type { Question } from "../../../model/node/questions.ts";
import type { Digest, DigestReport } from "../../../model/node/standby-work.ts";

/** A request waits this long for the digest, and is otherwise answered with `running`. */
const REPORT_AFTER_MS = 1_000;
/** A digest is dropped after this long without a request: the leader has changed or does not need it. */
const FORGET_MS = 2 * MS_PER_MINUTE;
/** Concurrent digests. After a boot all are due, and one large volume must not hold up the others. */
const AT_ONCE = 2;
const NO_DIGEST: Digest = { entries: "", contents: "" };

export interface RoundDigestsDeps {
  readonly clock: Clock;
  /** The path of a round's snapshot. Null if the node does not have the round. */
  readonly find: (standbyId: string, round: string, signal: AbortSignal) => Promise<string | null>;
  readonly digest: (path: string, signal: AbortSignal) => Promise<Digest>;
}

interface Run {
  readonly round: string;
  readonly canceled: AbortController;
  readonly deadline: Deadline;
  readonly ended: Promise<void>;
  report: DigestReport;
}

/**
 * Computes the digest of one *round* (a snapshot of the volumes) per standby in the background. The
 * leader's `Comparisons` compares the digests of the home and the standby. It polls for the result, and the
 * work is canceled if it stops asking.
 */
export class RoundDigests {
  readonly #deps: RoundDigestsDeps;
  readonly #slots = new Semaphore({ slots: AT_ONCE });
  /** The digests that are being computed or are done, by the id of the standby. */
  readonly #runs = new Map<string, Run>();

  constructor(deps: RoundDigestsDeps) {
    this.#deps = deps;
  }

  async answer(question: Question<"round-digest">, signal: AbortSignal): Promise<DigestReport> {
    const known = this.#runs.get(question.standbyId);
    const run = known?.round === question.round ? known : await this.#start(question, signal);
    run.deadline.extend();
    await waitAtMost(this.#deps.clock, REPORT_AFTER_MS, run.ended, signal);
    // A run that was canceled says nothing about the data.
    run.deadline.signal.throwIfAborted();
    return run.report;
  }

  /** The round whose digest is being computed, and which must therefore not be removed. */
  roundBeingRead(standbyId: string): string | undefined {
    const run = this.#runs.get(standbyId);
    return run?.report.state === "running" ? run.round : undefined;
  }

  cancel(standbyId: string): void {
    this.#runs.get(standbyId)?.canceled.abort(new SwarmError("canceled", "the round has gone"));
  }

  close(): void {
    for (const standbyId of [...this.#runs.keys()]) this.cancel(standbyId);
  }

  async #start({ standbyId, round }: Question<"round-digest">, asked: AbortSignal): Promise<Run> {
    const { clock, find, digest } = this.#deps;
    const path = await find(standbyId, round, asked);
    if (path === null) throw new SwarmError("not_found", "the round has gone");
    this.cancel(standbyId);
    const canceled = new AbortController();
    const deadline = startDeadline(clock, "the comparison", FORGET_MS, canceled.signal);
    const { signal } = deadline;
    signal.addEventListener("abort", () => {
      deadline.done();
      this.#runs.delete(standbyId);
    });
    const ended = this.#slots
      .use(signal, () => digest(path, signal))
      .then(
        (sums): DigestReport => ({ state: "done", error: "", ...sums }),
        (error): DigestReport => ({ state: "failed", error: errorMessage(error), ...NO_DIGEST }),
      )
      .then(report => {
        run.report = report;
      });
    const report: DigestReport = { state: "running", error: "", ...NO_DIGEST };
    const run: Run = { round, canceled, deadline, ended, report };
    this.#runs.set(standbyId, run);
    return run;
  }
}
