import t from "tap";
import { explainEnds } from "../../chaos/core/check-containers.ts";
import { checkLedger, checkWriters, DATA_RULE, WRITERS_RULE } from "../../chaos/core/check-kept.ts";
import type { ChaosHistory, ContainerRecord } from "../../chaos/core/history.ts";
import { container, fault, history, SHAPE, stopped, write } from "../../support/chaos-history.ts";

const requests = [
  write("service/keeper", "w1", { action: "create", shape: { ...SHAPE, mode: "kept" } }),
  write("service/sharer", "w2", { action: "create", shape: { ...SHAPE, mode: "sharing" } }),
  write("service/app", "w3", { action: "create", shape: SHAPE }),
];
const keeper = container({ service: "keeper", end: stopped(30_000) });

t.test("writers of the kept volume on two hosts", async t => {
  const broken = (other: Partial<ContainerRecord>, given: Partial<ChaosHistory> = {}) => {
    const containers = [container({ service: "sharer", startedMs: 20_000, ...other }), keeper];
    return checkWriters(history({ requests, containers, ...given })).map(({ rule }) => rule);
  };
  t.strictSame(broken({}), [], "may share one host");
  t.strictSame(broken({ host: "w2", startedMs: 31_000 }), [], "may follow each other");
  t.strictSame(broken({ host: "w2", service: "app" }), [], "other services do not count");
  t.strictSame(broken({ host: "w2" }), [WRITERS_RULE]);
  const faults = [fault("worker-cut", [{ kind: "cut", host: "w1" }], 5_000, 29_000)];
  const downs = [{ host: "w1", atMs: 15_000 }];
  t.strictSame(
    broken({ host: "w2" }, { faults, downs }),
    [WRITERS_RULE],
    "a lost node is not an excuse",
  );
});

t.test("the kept volume has each line that has a receipt", async t => {
  const broken = (receipts: readonly string[], stored: readonly string[]) =>
    checkLedger({ receipts, host: "w2", stored }).map(({ rule }) => rule);
  const lines = ["a 1", "a 2", "b 1"];
  t.strictSame(broken(lines, [...lines, "b 2"]), []);
  t.strictSame(broken(lines, ["b 1"]), [DATA_RULE], "a task started on an empty volume");
  t.strictSame(broken(lines, ["a 1", "b 1"]), [DATA_RULE], "a task started on an old copy");
  t.strictSame(broken([], []), [DATA_RULE], "a run without writes proves nothing");
});

t.test("a move explains only later ends of the volume's writers", async t => {
  const causes = (move: ChaosHistory["moves"][number]) => {
    const containers = [keeper, container({ end: stopped(30_001) })];
    return explainEnds(history({ requests, containers, moves: [move] })).map(({ cause }) => cause);
  };
  t.strictSame(causes({ startMs: 20_000, outcome: "unknown" }), ["volume moved", null]);
  t.strictSame(causes({ startMs: 20_000, outcome: "refused" }), [null, null]);
  t.strictSame(causes({ startMs: 40_000, outcome: "acknowledged" }), [null, null]);
});
