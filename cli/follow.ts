import { Option } from "commander";
import { sleep } from "../src/base/clock.ts";
import { parseDurationMs } from "../src/model/text/durations.ts";
import { realClock } from "../src/system/real.ts";
import { ApiError, NoDaemonError } from "./client.ts";
import type { CliContext } from "./context.ts";
import { CliError, EXIT_USAGE, faultText, isBrokenOff } from "./errors.ts";
import { Progress } from "./format/progress.ts";

export const POLL_MS = 200;
/** Waits go on for minutes, and during an upgrade each manager restarts once. */
const PATIENCE_MS = 30_000;
/** How long a poll may still take when the wait is over. */
const GRACE_MS = 5_000;
const UNAVAILABLE = 503;
const NO_ANSWER = "the manager does not answer";

export interface WaitFlags {
  /** For example `5m`. Absent: no limit. */
  readonly timeout?: string | undefined;
  readonly quiet?: boolean | undefined;
}

export interface Wait extends WaitFlags {
  /** Ends the message if the wait is given up: whether the work goes on, and what to do. */
  readonly afterwards: string;
  readonly everyMs?: number;
}

/** What a poll returns while the work is not done. */
export class Pending {
  /** What is missing, such as `w1 must be ready`. */
  readonly reason: string;
  /** The message after `--timeout`, if the reason is not enough. */
  readonly late: string | undefined;

  constructor(reason: string, late?: string) {
    this.reason = reason;
    this.late = late;
  }
}

/** `--timeout`. Its value stays text, and is checked before the command changes anything. */
export function timeoutFlag(): Option {
  const option = new Option("--timeout <duration>", "fail if it takes longer, for example 5m");
  return option.argParser(text => {
    if ((parseDurationMs(text) ?? 0) > 0) return text;
    const usage = "use a duration such as 90s or 5m";
    throw new CliError(`invalid argument "${text}" for "--timeout" flag: ${usage}`, EXIT_USAGE);
  });
}

/**
 * Repeats `poll` until it returns anything but `Pending`, and returns that. It polls at least once. Only
 * finished work lets it return: it throws what `poll` throws, and after Ctrl-C, after the timeout, or
 * when all requests have failed for 30 s.
 */
export async function follow<T>(
  context: CliContext,
  { afterwards, timeout, quiet = false, everyMs = POLL_MS }: Wait,
  poll: (progress: Progress) => Promise<T | Pending>,
): Promise<T> {
  const progress = new Progress(context, quiet);
  const untilMs = context.nowMs() + (parseDurationMs(timeout ?? "") ?? Number.POSITIVE_INFINITY);
  let last = new Pending(NO_ANSWER);
  const checkEnd = (isLost: boolean): void => {
    const end = (why: string): CliError => new CliError(`${why}\n${afterwards}`.trimEnd());
    if (context.interrupt.aborted) throw end("interrupted");
    if (context.nowMs() >= untilMs)
      throw end(last.late ?? `timed out after ${timeout}: ${last.reason}`);
    if (isLost) throw end(last.reason);
  };
  for (let lostMs: number | null = null; ;) {
    try {
      // systemd accepts connections for a daemon that is down, so a request can go without any answer.
      const answer = await watched(poll(progress), () => {
        checkEnd(false);
        progress.remind("no answer yet");
      });
      if (!(answer instanceof Pending)) return answer;
      [last, lostMs] = [answer, null];
    } catch (error) {
      if (!isPassing(error)) throw error;
      last = new Pending(faultText(error));
      lostMs ??= context.nowMs();
    }
    progress.remind(last.reason);
    await context.sleep(everyMs);
    checkEnd(lostMs !== null && context.nowMs() - lostMs >= PATIENCE_MS);
  }
}

/** Whether the same question may be answered soon: a daemon restarts, or a leader is elected. */
function isPassing(error: unknown): boolean {
  // As in Docker, the lack of a leader has status 500.
  if (error instanceof ApiError)
    return error.status === UNAVAILABLE || error.refusal === "no-leader";
  return error instanceof NoDaemonError || isBrokenOff(error);
}

/** Waits for `work`, unless `check` throws meanwhile. */
function watched<T>(work: Promise<T>, check: () => void): Promise<T> {
  const over = new AbortController();
  const watch = async (): Promise<never> => {
    for (;;) {
      await sleep(realClock, GRACE_MS, over.signal);
      check();
    }
  };
  return Promise.race([work, watch()]).finally(() => over.abort());
}
