import { backoffMs } from "../../../../base/backoff.ts";
import { MS_PER_HOUR, MS_PER_MINUTE, MS_PER_S } from "../../../../base/units.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import type { ToldProblem } from "../../../../model/state/receiver-rows.ts";
import { PROBLEM_KINDS } from "../../core/problems/kinds.ts";

/** How long a problem must be absent to count as ended. The time doubles whenever the problem comes back. */
const QUIET = { baseMs: 30 * MS_PER_S, maxMs: 30 * MS_PER_MINUTE } as const;
const FORGET_MS = MS_PER_HOUR;

const WORST_GRADE = 2;

/** The severity of a problem, from 0 to `WORST_GRADE`. A problem is sent again when its grade rises. */
export function gradeOf({ kind, level }: Problem): number {
  return kind === "crash-loop" ? WORST_GRADE : Number(level === "urgent");
}

/**
 * The key of a problem at one grade. Each grade begins and ends separately, and a problem counts as present
 * at its own grade and at all lower ones.
 */
function keyAt(key: string, grade: number): string {
  return grade === 0 ? key : `${key} ${grade}`;
}

function keysUpTo(key: string, grade = 0): readonly string[] {
  return Array.from({ length: grade + 1 }, (_, lower) => keyAt(key, lower));
}

/** When a problem was first and last seen at one grade. */
interface Episode {
  readonly firstMs: number;
  readonly lastMs: number;
  /** How often the problem has come back. */
  readonly returns: number;
  readonly isPresent: boolean;
}

/**
 * Debounces problems for notifications. A problem has *begun* when it has lasted for its kind's delay, and
 * has *ended* when it has been absent for a while. So a problem that comes and goes is sent only once.
 */
export class Damper {
  readonly #episodes = new Map<string, Episode>();
  readonly #startedMs: number;

  /** All times are of a monotonic clock. */
  constructor(nowMs: number) {
    this.#startedMs = nowMs;
  }

  /**
   * Records which problems are present now. `hidden` are problems that were sent and may still exist,
   * although they are not listed. They count as present.
   */
  observe(problems: readonly Problem[], hidden: readonly ToldProblem[], nowMs: number): void {
    const present = new Set([
      ...problems.flatMap(problem => keysUpTo(problem.key, gradeOf(problem))),
      ...hidden.flatMap(({ key, grade }) => keysUpTo(key, grade)),
    ]);
    for (const [key, episode] of this.#episodes) {
      if (present.has(key)) continue;
      if (nowMs - episode.lastMs > FORGET_MS) this.#episodes.delete(key);
      else this.#episodes.set(key, { ...episode, isPresent: false });
    }
    for (const key of present) {
      const known = this.#episodes.get(key);
      const firstMs = known === undefined || this.hasEnded(key, nowMs) ? nowMs : known.firstMs;
      const returns = known === undefined ? 0 : known.returns + (known.isPresent ? 0 : 1);
      this.#episodes.set(key, { firstMs, lastMs: nowMs, returns, isPresent: true });
    }
  }

  hasBegun({ key, kind }: Problem): boolean {
    const episode = this.#episodes.get(key);
    return (
      episode !== undefined && episode.lastMs - episode.firstMs >= PROBLEM_KINDS[kind].sendAfterMs
    );
  }

  /** The new grade of a problem that was sent. It changes only after the change has lasted long enough. */
  gradeAfter({ key, grade }: ToldProblem, problem: Problem, nowMs: number): number {
    const present = gradeOf(problem);
    const hasLasted =
      present > grade
        ? this.hasBegun({ ...problem, key: keyAt(key, present) })
        : this.hasEnded(keyAt(key, grade), nowMs);
    return hasLasted ? present : grade;
  }

  /**
   * Whether a problem has been absent long enough. If only an earlier leader saw it, the time counts
   * from this damper's start.
   */
  hasEnded(key: string, nowMs: number): boolean {
    const episode = this.#episodes.get(key);
    const quietMs = backoffMs(QUIET, episode?.returns ?? 0);
    return episode?.isPresent !== true && nowMs - (episode?.lastMs ?? this.#startedMs) >= quietMs;
  }
}
