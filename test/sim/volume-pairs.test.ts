import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { COMMANDS, type Pairing, playPair, STARTS, UPSETS } from "../support/volume-pairs.ts";

/** Every pair of commands on one volume, from each start, with each upset at each step. */

t.setTimeout(NO_TIMEOUT);

/** Returns the number of pairs that were played. It ends at the first fault. */
async function playSteps(fixed: Omit<Pairing, "second" | "step">): Promise<number | string> {
  for (let [step, played] = [0, 0]; ; step += 1) {
    for (const second of Object.keys(COMMANDS)) {
      const faults = await playPair({ ...fixed, second, step });
      if (faults === null) return played;
      if (faults.length > 0) return `${second} at step ${step}: ${faults.join("; ")}`;
      played += 1;
    }
  }
}

for (const start of Object.keys(STARTS) as readonly Pairing["start"][]) {
  t.test(start, async t => {
    for (const first of Object.keys(COMMANDS)) {
      for (const upset of UPSETS) {
        const played = await playSteps({ start, first, upset });
        t.type(played, "number", `${first}, ${upset}: ${played}`);
      }
    }
  });
}
