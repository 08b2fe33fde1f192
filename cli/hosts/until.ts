import { MS_PER_S } from "../../src/base/units.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";

export const TIMEOUT_MS = 120_000;
export const POLL_MS = 500;

/** Waits until `missing` returns nothing. While a daemon restarts, requests may fail. */
export async function until(
  context: CliContext,
  missing: () => Promise<string>,
  { timeoutMs = TIMEOUT_MS, advice = "" } = {},
): Promise<void> {
  const deadlineMs = context.nowMs() + timeoutMs;
  for (;;) {
    const reason = await missing().catch((error: unknown) => {
      if (error instanceof Error) return error.message;
      throw error;
    });
    if (reason === "") return;
    if (context.nowMs() > deadlineMs) {
      throw new CliError(
        `timed out after ${Math.round(timeoutMs / MS_PER_S)} s: ${reason}${advice}`,
      );
    }
    context.interrupt.throwIfAborted();
    await context.sleep(POLL_MS);
  }
}
