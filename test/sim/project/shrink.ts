import type { Round } from "../../chaos/project/core/plan.ts";

/** The plans that lack one round, one fault or one step. */
function* smaller(rounds: readonly Round[]): Generator<readonly Round[]> {
  for (const round of rounds.toReversed()) yield rounds.filter(one => one !== round);
  for (const [i, round] of rounds.entries()) {
    if (round.fault !== null) yield rounds.with(i, { ...round, fault: null });
    for (const step of round.steps)
      yield rounds.with(i, { ...round, steps: round.steps.filter(one => one !== step) });
  }
}

/** Returns a plan that still fails, and does not without any one of its parts. */
export async function shrink(
  rounds: readonly Round[],
  fails: (rounds: readonly Round[]) => Promise<boolean>,
): Promise<readonly Round[]> {
  for (const plan of smaller(rounds)) if (await fails(plan)) return shrink(plan, fails);
  return rounds;
}
