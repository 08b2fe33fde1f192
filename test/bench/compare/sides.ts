import type { Figures } from "../cluster/report.ts";
import { Recorder } from "../cluster/samples.ts";
import { BUSY } from "./table.ts";

/** The figures of swarmd, or of what it is compared with. */
export class Side {
  readonly quiet: Recorder;
  readonly busy: Recorder;

  constructor(name: string) {
    const tell = (when: string) => (line: string) => console.log(`${name}${when}: ${line}`);
    this.quiet = new Recorder({ tell: tell("") });
    this.busy = new Recorder({ tell: tell(BUSY) });
  }

  figures(): Figures {
    const busy = Object.entries(this.busy.result()).map(([row, all]) => [`${row}${BUSY}`, all]);
    return { ...this.quiet.result(), ...Object.fromEntries(busy) };
  }
}

export interface Sides {
  readonly own: Side;
  readonly peer: Side;
}

/**
 * Measures one after the other in each round, because the speed of a machine changes within minutes.
 * Each is the first in every other round, because the second finds warm caches.
 */
export async function inTurn<T>(
  rounds: number,
  all: readonly T[],
  measure: (one: T, round: number) => Promise<void>,
): Promise<void> {
  for (let round = 1; round <= rounds; round += 1) {
    for (const one of round % 2 === 1 ? all : [...all].reverse()) await measure(one, round);
  }
}
