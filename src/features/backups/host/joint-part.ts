import type { Clock } from "../../../base/clock.ts";
import { waitAtMost } from "../../../base/deadline.ts";
import { SwarmError } from "../../../base/errors.ts";
import {
  type Cue,
  HOLD_MS,
  type JointReport,
  type JointStage,
  type PauseCue,
  type Snapshot,
} from "../../../model/node/backup-work.ts";

export type ProjectTags = Pick<Snapshot, "moment" | "release" | "isTogether" | "record">;

/** The leader's request is answered after this time, even if the stage has not changed. */
const REPORT_AFTER_MS = 1_000;
/** A leader that has not asked for this long is gone, and its successor sends no cues. */
const SILENCE_MS = 15_000;

/**
 * A node's side of a project's backup (docs/design/undo.md). Each *part* copies some of the project's
 * volumes, and goes through the stages `preparing`, `ready`, `paused` and `copied`. The leader polls the
 * stage, and sends *cues*: pause when all parts are ready, resume when all are paused. Every wait has a
 * timeout, so without cues the part becomes a backup of just its own volumes.
 */
export class JointPart {
  readonly #clock: Clock;
  #report: JointReport = { stage: "preparing", atMs: 0, isTogether: false };
  #changed = Promise.withResolvers<void>();
  #askedAtMs: number;
  /** The cue to pause. Null until it arrives. */
  #cue: PauseCue | null = null;
  /** Whether all parts were paused at once. Null until the cue to resume. */
  #isTogether: boolean | null = null;
  /** How often the containers were paused. More than once if the copy had to be retried. */
  #pauses = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#askedAtMs = clock.monoMs();
  }

  /** Takes the leader's cue, and answers as soon as the stage differs from the one that it knows. */
  async answer(known: JointStage, cue: Cue | undefined, signal: AbortSignal): Promise<JointReport> {
    const { stage } = this.#report;
    this.#askedAtMs = this.#clock.monoMs();
    if (cue?.kind === "pause" && stage === "ready") this.#cue = cue;
    if (cue?.kind === "resume" && stage === "paused") this.#isTogether ??= cue.isTogether;
    if (cue !== undefined) this.#publish();
    await this.#until(() => this.#report.stage !== known, REPORT_AFTER_MS, signal);
    return this.#report;
  }

  /**
   * Reports that the part is ready to pause, and waits for the leader's cue. Returns whether the part
   * must stay paused until the others have paused too, which `hold` does.
   */
  async ready(signal: AbortSignal): Promise<boolean> {
    if (this.#report.stage !== "preparing") return false;
    this.#publish({ stage: "ready" });
    const leftMs = (): number => this.#askedAtMs + SILENCE_MS - this.#clock.monoMs();
    while (this.#cue === null && leftMs() > 0)
      await this.#until(() => this.#cue !== null, leftMs(), signal);
    if (this.#cue?.isDropped)
      throw new SwarmError("failed_precondition", "no release has claimed the backup");
    // The cue's `way` is `hold` if the parts wait for each other. It is `only` if this part is the whole
    // project, and `apart` if a common pause is not possible, as when another part is missing.
    return this.#cue?.way === "hold";
  }

  /** Keeps the containers paused until the other parts have paused too. A repeated pause does not wait. */
  async hold(limitMs: number, signal: AbortSignal): Promise<void> {
    this.#pauses += 1;
    if (this.#pauses > 1 || this.#cue?.way !== "hold") return;
    this.#publish({ stage: "paused" });
    try {
      await this.#until(() => this.#isTogether !== null, Math.min(HOLD_MS, limitMs / 2), signal);
    } finally {
      this.#isTogether ??= false;
    }
  }

  /**
   * Tells the leader that the copy is done, and returns its tags. `isStill` is as for `tags`. `isHeld`
   * means that the node keeps the copy until the bucket has it, and has nothing to do with `hold`.
   */
  copied(atMs: number, isStill: boolean, isHeld = false): ProjectTags {
    const tags = this.tags(isStill);
    this.#publish({
      stage: "copied",
      atMs,
      isTogether: tags.isTogether === true,
      ...(isHeld && { isHeld }),
    });
    return tags;
  }

  /** The project's tags for the snapshot. `isStill` means that nothing could write during the copy. */
  tags(isStill: boolean): ProjectTags {
    const wasHeld = this.#isTogether === true && this.#pauses === 1;
    const isTogether = isStill && (wasHeld || this.#cue?.way === "only");
    if (this.#cue === null) return {};
    const { moment, release, record } = this.#cue;
    if (record === undefined) return { moment, release, isTogether };
    // Drop the history after a second pause, because other code may have started since the cue.
    const history = this.#pauses > 1 ? undefined : record.history;
    return { moment, release, isTogether, record: { ...record, history } };
  }

  #publish(changes: Partial<JointReport> = {}): void {
    this.#report = { ...this.#report, ...changes };
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #until(condition: () => boolean, limitMs: number, signal: AbortSignal): Promise<void> {
    const untilMs = this.#clock.monoMs() + limitMs;
    while (!condition() && this.#clock.monoMs() < untilMs)
      await waitAtMost(this.#clock, untilMs - this.#clock.monoMs(), this.#changed.promise, signal);
  }
}
