import type { Clock } from "../../base/clock.ts";
import { startDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { MS_PER_S } from "../../base/units.ts";
import { checkRestic } from "./restic.ts";

interface Limit {
  readonly address: string;
  readonly limitMs: number;
  readonly clock: Clock;
}

/** Runs `ask` with a short time limit, because a user is waiting. restic alone would retry for minutes. */
export async function quickly<T>(
  { address, limitMs, clock }: Limit,
  signal: AbortSignal,
  ask: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  await checkRestic(signal);
  using limit = startDeadline(clock, "the bucket", limitMs, signal);
  try {
    return await ask(limit.signal);
  } catch (error) {
    if (!limit.expired) throw error;
    throw new SwarmError(
      "failed_precondition",
      `no valid answer from ${address} within ${limitMs / MS_PER_S} s: ` +
        "check its address, its name and the credentials",
    );
  }
}
