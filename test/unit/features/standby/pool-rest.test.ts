import t from "tap";
import { GIB } from "../../../../src/base/units.ts";
import { SIZE_CHECK_MS, safeForMs } from "../../../../src/features/standby/core/pool-size.ts";
import { PoolRest } from "../../../../src/features/standby/host/pool-rest.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { elapse } from "../../../support/virtual-run.ts";

const { signal } = new AbortController();

/** `waitedMs` lets something happen after 250 ms, and tells how long the wait has taken. */
async function restingPool() {
  const clock = new VirtualClock();
  const pool = { used: 0 };
  const rest = new PoolRest({ file: { counters: () => String(pool.used) }, clock });
  const waitedMs = async (happen: () => void = () => undefined): Promise<number> => {
    const startMs = clock.monoMs();
    const event = clock.setTimer("event", 250, happen);
    const ended = rest.wait(100, 2_000, signal).then(() => clock.monoMs() - startMs);
    await elapse(clock, 2_500);
    event.cancel();
    return ended;
  };
  const first = await waitedMs();
  await elapse(clock, 1_000);
  return { pool, rest, waitedMs, first };
}

t.test("a pool rests until its next regular check, or until a write", async t => {
  const { pool, waitedMs, first } = await restingPool();
  t.equal(first, 0, "not one that was just mounted");
  t.equal(await waitedMs(), 2_000);
  t.equal(await waitedMs(() => (pool.used += 1)), 300);
  t.equal(await waitedMs(), 0, "more writes may follow");
  t.equal(await waitedMs(), 2_000);
});

t.test("work of the daemon ends the rest at once", async t => {
  const { rest, waitedMs } = await restingPool();
  t.equal(await waitedMs(() => rest.end()), 250);
});

t.test("only a pool with more than the smallest reserve is looked at less often", async t => {
  const pauses = [0, 1, 4, 16].map(gib => safeForMs(gib * GIB, true));
  t.strictSame(pauses, [SIZE_CHECK_MS, SIZE_CHECK_MS, 400, 1_000]);
  t.equal(safeForMs(GIB / 4, false), 1_000, "and one that has only copies");
});
