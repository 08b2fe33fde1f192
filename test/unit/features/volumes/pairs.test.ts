import t from "tap";
import { randomInt, SeededRng } from "../../../../src/base/rng.ts";
import { NO_TIMEOUT } from "../../../support/eventually.ts";
import { COMMANDS, type Pairing, playPair, STARTS, UPSETS } from "../../../support/volume-pairs.ts";

/** A part of what test/sim/volume-pairs.test.ts plays in full. */

t.setTimeout(NO_TIMEOUT);

const COMMAND_NAMES = Object.keys(COMMANDS);
/** Most commands have fewer. */
const STEPS_MAX = 8;

async function faultsOf(pairing: Pairing): Promise<readonly string[] | null> {
  const faults = await playPair(pairing);
  return faults?.map(fault => `${fault}: ${JSON.stringify(pairing)}`) ?? null;
}

for (const first of ["move", "import w1", "restore w1"]) {
  t.test(`${first} outlasts a restart of either daemon after each step`, async t => {
    for (const upset of ["node", "leader"] as const) {
      const faults: string[] = [];
      let step = 0;
      for (; faults.length === 0; step += 1) {
        const found = await faultsOf({ start: "after a move", first, second: "", upset, step });
        if (found === null) break;
        faults.push(...found);
      }
      t.strictSame(faults, [], upset);
      t.ok(step >= 5, "it has come to its end");
    }
  });
}

t.test("a removal that is slow on its node is not overtaken", async t => {
  for (const second of COMMAND_NAMES) {
    const start = "after a move";
    t.strictSame(
      await faultsOf({ start, first: "rm w2", second, upset: "delay", step: 0 }),
      [],
      second,
    );
  }
});

t.test("nothing but a choice of the user touches a copy that may be the newest", async t => {
  for (const first of COMMAND_NAMES) {
    const start = "with a copy in doubt";
    const faults = await faultsOf({ start, first, second: "", upset: "delay", step: 0 });
    t.strictSame(faults ?? [], [], first);
  }
});

t.test("every pair of commands keeps the data, one home, and the truth", async t => {
  const rng = new SeededRng(1);
  const starts = Object.keys(STARTS) as readonly Pairing["start"][];
  for (const first of COMMAND_NAMES) {
    const faults: string[] = [];
    for (const [i, second] of COMMAND_NAMES.entries()) {
      const start = starts[randomInt(rng, starts.length)] ?? "after a move";
      const pair = { start, first, second, upset: UPSETS[i % UPSETS.length] ?? "delay" };
      const found = await faultsOf({ ...pair, step: randomInt(rng, STEPS_MAX) });
      faults.push(...(found ?? (await faultsOf({ ...pair, step: 0 })) ?? []));
    }
    t.strictSame(faults, [], first);
  }
});
