import t from "tap";
import { simulate } from "../../sim/run.ts";
import { SHORT_RUN_SEEDS, testSeeds } from "../../sim/test-seeds.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";

/** A seed with many events: members join and leave, disks fail, clocks jump. */
const LIVELY_SEED = 2;
const LIVELY_TICKS = 600;

t.test("a seed determines the whole run", async t => {
  const options = {
    seed: LIVELY_SEED,
    ticks: LIVELY_TICKS,
    full: true,
    maxLines: Number.MAX_SAFE_INTEGER,
  };
  const first = await simulate(options);
  const second = await simulate(options);
  t.ok(
    first.commits > 10 && first.trace.length > 1_000,
    `the run has enough events: ${first.trace.length}`,
  );
  t.equal(second.trace.join("\n"), first.trace.join("\n"));
  t.strictSame({ ...second, trace: [] }, { ...first, trace: [] });
  const quiet = await simulate({ seed: LIVELY_SEED, ticks: LIVELY_TICKS });
  t.equal(quiet.hash, first.hash, "a run with a short trace has the same hash");
  const other = await simulate({ seed: LIVELY_SEED + 1, ticks: LIVELY_TICKS });
  t.not(other.hash, first.hash);
});

t.setTimeout(NO_TIMEOUT);

t.test(`${SHORT_RUN_SEEDS} seeds keep every property`, t => testSeeds(t, 1, SHORT_RUN_SEEDS));
