import { ACCEPTED, type Accepted } from "./accepted.ts";
import { evidenceOf, type Played } from "./evidence.ts";
import { type Difference, differences } from "./facts.ts";

export interface Judgement {
  readonly faults: readonly Difference[];
  readonly accepted: readonly Accepted[];
}

/** Judges all differences after the last step, also those that an earlier step had already. */
export function judge(steps: readonly Played[]): Judgement {
  const step = steps.at(-1);
  if (step === undefined) throw new Error("there is no step to judge");
  const faults: Difference[] = [];
  const accepted = new Set<Accepted>();
  for (const difference of differences(step.compose, step.swarmd)) {
    const evidence = evidenceOf(difference, step, steps);
    const row = ACCEPTED.find(one => one.covers(evidence));
    if (row === undefined) faults.push(difference);
    else accepted.add(row);
  }
  return { faults, accepted: [...accepted] };
}
