import t from "tap";
import { silentLogger } from "../../../../src/base/logger.ts";
import { lastFoundingIn, recoveryName } from "../../../../src/features/backups/core/receipts.ts";
import { watchSuccession } from "../../../../src/features/backups/succession.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import { DataCluster } from "../../../support/data-cluster.ts";
import { elapse } from "../../../support/virtual-run.ts";

const HOUR = 3_600_000;

/** After two hours off, the bucket does not answer one leader, and shows the next one a cluster of that age. */
async function returned(ageMs: number, fields = {}, leaderlessMs = Number.POSITIVE_INFINITY) {
  const sim = new DataCluster();
  const { store, clock } = sim;
  const row = {
    id: BUCKET_ID,
    address: "/mnt",
    credentials: {},
    password: "p",
    isPaused: false,
    ...fields,
  };
  store.put({ op: "create", table: "bucket", row });
  clock.advance(9 * HOUR);
  sim
    .deploy("db", { data: "keep", host: "==n1" })
    .deploy("web", { volumes: [], host: "==n2" })
    .rest();
  clock.advance(2 * HOUR);
  const answers = [null, clock.nowMs() - ageMs];
  const catalog = {
    compareFoundings: async () => answers.shift() ?? new Promise<number>(() => undefined),
  };
  const deps = { store, clock, catalog, logger: silentLogger, leaderlessMs };
  const term = new AbortController();
  void watchSuccession(deps, term.signal);
  await elapse(clock, 500);
  term.abort();
  await watchSuccession({ ...deps, leaderlessMs: 100 }, new AbortController().signal);
  return sim;
}

t.test(
  "a cluster that was replaced while it was off stops the tasks of its kept volumes",
  async t => {
    const sim = await returned(HOUR);
    t.match(sim.where("db"), /^waits.*another cluster has replaced this one/);
    t.equal(sim.where("web"), "n2");
    sim.store.put({ op: "delete", table: "bucket", id: BUCKET_ID });
    t.equal(sim.where("db"), "n1");
  },
);

t.test("an earlier outage that the bucket has not explained does not hide this one", async t => {
  const sim = await returned(HOUR, { openOutage: { fromMs: 1, toMs: 2 } });
  t.match(sim.where("db"), /another cluster has replaced this one/);
});

t.test("nothing stops without that proof", async t => {
  const cases = {
    "it has written since": () => returned(3 * HOUR),
    "it has had a leader since": () => returned(HOUR, {}, 60_000),
    "the other one began later": () => returned(-HOUR),
    "it is a drill": () => returned(HOUR, { isPaused: true }),
    "a user has overruled it": () => returned(HOUR, { recoveredAtMs: Number.MAX_SAFE_INTEGER }),
  };
  for (const [why, run] of Object.entries(cases)) t.equal((await run()).where("db"), "n1", why);
});

t.test("the bucket shows forced and restored clusters", async t => {
  t.strictSame(
    [[], ["7-100-900", "probe"], ["7-100-900", recoveryName(500)]].map(lastFoundingIn),
    [0, 100, 500],
  );
});
