import type { Clock } from "../../src/base/clock.ts";
import { MS_PER_S } from "../../src/base/units.ts";
import type { CliContext } from "../context.ts";

/** Leaves room for a late timer, so that no gap is longer than 10 s. */
const SILENCE_MS = 9_500;

/**
 * Runs a command whose output goes to a log, where silence looks like a hang. If nothing was printed for a
 * while, this prints the reason that the command has last given to `waitsFor`.
 */
export async function withHeartbeat(
  context: CliContext,
  clock: Clock,
  command: (context: CliContext) => Promise<void>,
): Promise<void> {
  const startMs = clock.monoMs();
  let [printedMs, reason]: [number, string | null] = [startMs, null];
  const noting = (print: (text: string) => void) => (text: string) => {
    printedMs = clock.monoMs();
    print(text);
  };
  const [out, warn] = [noting(context.out), noting(context.warn)];
  const beat = (): void => {
    const nowMs = clock.monoMs();
    if (reason === null) printedMs = nowMs;
    else if (nowMs - printedMs >= SILENCE_MS)
      warn(`Still waiting: ${reason} (${Math.round((nowMs - startMs) / MS_PER_S)} s)`);
    timer = clock.setTimer("heartbeat", printedMs + SILENCE_MS - nowMs, beat);
  };
  let timer = clock.setTimer("heartbeat", SILENCE_MS, beat);
  const waitsFor = (next: string | null): void => {
    reason = next;
  };
  await command({ ...context, out, warn, waitsFor }).finally(() => timer.cancel());
}
