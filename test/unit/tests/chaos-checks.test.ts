import t from "tap";
import {
  checkContainers,
  explainEnds,
  scaleDownBudget,
} from "../../chaos/core/check-containers.ts";
import { COPIES_RULE, checkCopies } from "../../chaos/core/check-copies.ts";
import { checkHomes, HOME_RULE } from "../../chaos/core/check-homes.ts";
import {
  checkQuorumLoss,
  checkReads,
  checkWrites,
  PROMPT_MS,
  PROMPT_RULE,
  READ_RULE,
  WRITE_RULE,
} from "../../chaos/core/check-writes.ts";
import {
  ContainerLog,
  GENERATION_LABEL,
  SERVICE_LABEL,
  TASK_LABEL,
} from "../../chaos/core/container-log.ts";
import { LOST_AFTER_MS, merged, silences, withoutQuorum } from "../../chaos/core/disturbances.ts";
import type { ContainerRecord, RequestRecord, Value } from "../../chaos/core/history.ts";
import { idleElections, longestGaps, summary } from "../../chaos/core/report.ts";
import {
  container,
  fault,
  history,
  read,
  SHAPE,
  stopped,
  write,
} from "../../support/chaos-history.ts";
import { exactly } from "../../support/exactly.ts";

const CREATED = write("service/app", "w1", { action: "create", shape: SHAPE });

/** Returns the rules that these requests and this final state break. */
function broken(requests: readonly RequestRecord[], final: Readonly<Record<string, Value>>) {
  const state = { via: "m2", values: new Map(Object.entries(final)) };
  const run = history({ requests });
  const found = [...checkReads(run), ...checkWrites(run, state)];
  return found.map(({ rule, text }) => ({ rule, text }));
}

t.test("acknowledged writes", async t => {
  const later = { startMs: 2_000 };
  const unknown = { ...later, outcome: "unknown" } as const;
  const refused = { ...later, outcome: "refused" } as const;

  await t.test("an acknowledged object exists", async t => {
    t.strictSame(broken([CREATED], { "service/app": "w1" }), []);
    t.match(
      broken([CREATED], {}),
      exactly([{ rule: WRITE_RULE, text: /app is absent at m2.*"w1"/ }]),
    );
    const updated = [CREATED, write("service/app", "w2", later)];
    t.strictSame(broken(updated, { "service/app": "w2" }), []);
    t.match(
      broken(updated, { "service/app": "w1" }),
      exactly([{ rule: WRITE_RULE }]),
      "a lost update is a violation",
    );
  });

  await t.test("a removed object does not exist", async t => {
    const removed = [CREATED, write("service/app", null, later)];
    t.strictSame(broken(removed, {}), []);
    t.match(
      broken(removed, { "service/app": "w1" }),
      exactly([{ rule: WRITE_RULE }]),
      "a removed object that exists again is a violation",
    );
  });

  await t.test("a refused object does not exist", async t => {
    const created = write("secret/s", "w1", { ...refused, action: "create" });
    t.strictSame(broken([created], {}), []);
    t.match(broken([created], { "secret/s": "w1" }), exactly([{ rule: WRITE_RULE }]));
    const updated = [CREATED, write("service/app", "w2", refused)];
    t.match(broken(updated, { "service/app": "w2" }), exactly([{ rule: WRITE_RULE }]));
  });

  await t.test("an object with an unknown write has the old or the new value", async t => {
    const updated = [CREATED, write("service/app", "w2", unknown)];
    t.strictSame(broken(updated, { "service/app": "w1" }), []);
    t.strictSame(broken(updated, { "service/app": "w2" }), []);
    t.match(broken(updated, { "service/app": "w3" }), exactly([{ rule: WRITE_RULE }]));
    t.match(broken(updated, {}), exactly([{ rule: WRITE_RULE }]));
  });

  await t.test("an unknown update cannot take effect after an acknowledged one", async t => {
    const updated = [
      CREATED,
      write("service/app", "w2", unknown),
      write("service/app", "w3", { startMs: 3_000 }),
    ];
    t.strictSame(broken(updated, { "service/app": "w3" }), []);
    t.match(broken(updated, { "service/app": "w2" }), exactly([{ rule: WRITE_RULE }]));
  });

  await t.test("an unknown removal can take effect later", async t => {
    const writes = [
      CREATED,
      write("service/app", null, unknown),
      write("service/app", "w3", { startMs: 3_000 }),
    ];
    t.strictSame(broken(writes, { "service/app": "w3" }), []);
    t.strictSame(broken(writes, {}), []);
  });

  await t.test("only one of two updates of one version succeeds", async t => {
    const one = write("service/app", "w2", { startMs: 2_000, base: 7 });
    const two = write("service/app", "w3", { startMs: 2_000, base: 7 });
    const final = { "service/app": "w3" };
    t.match(
      broken([CREATED, one, two], final),
      exactly([{ rule: WRITE_RULE, text: /app version 7/ }]),
    );
    t.strictSame(broken([CREATED, { ...one, outcome: "unknown" }, two], final), []);
    t.strictSame(broken([CREATED, one, { ...two, base: 8 }], final), []);
  });

  await t.test("an object without a request is a fault", async t => {
    t.match(
      broken([], { "config/x": "w9" }),
      exactly([{ rule: WRITE_RULE, text: /only be absent/ }]),
    );
  });

  await t.test("a read that returns an unknown write proves it", async t => {
    const seen = [
      CREATED,
      write("service/app", "w2", unknown),
      read("service/app", "w2", { startMs: 3_000 }),
    ];
    t.strictSame(broken(seen, { "service/app": "w2" }), []);
    t.match(broken(seen, { "service/app": "w1" }), exactly([{ rule: WRITE_RULE }]));
  });
});

t.test("reads are linearizable", async t => {
  const updated = [CREATED, write("service/app", "w2", { startMs: 2_000 })];
  const after = (value: Value | undefined) => [
    ...updated,
    read("service/app", value, { startMs: 3_000, via: "m3" }),
  ];
  const final = { "service/app": "w2" };
  t.strictSame(broken(after("w2"), final), []);
  t.strictSame(broken(after(undefined), final), [], "a read without an answer is not a violation");
  t.match(broken(after("w1"), final), exactly([{ rule: READ_RULE, text: /through m3 gave "w1"/ }]));
  t.match(broken(after(null), final), exactly([{ rule: READ_RULE, text: /gave absent/ }]));
});

const LOSS = fault(
  "quorum-loss",
  [
    { kind: "kill", host: "m1" },
    { kind: "cut", host: "m2" },
  ],
  10_000,
  20_000,
);

t.test("a minority refuses writes promptly", async t => {
  const rules = (requests: readonly RequestRecord[]) =>
    checkQuorumLoss(history({ requests, faults: [LOSS] })).map(one => `${one.rule}: ${one.text}`);
  const inside = { startMs: 11_000, endMs: 16_000, via: "m3" };
  const refused = { ...inside, outcome: "refused" } as const;
  t.strictSame(rules([write("config/p", "w1", refused)]), []);
  t.match(rules([write("config/p", "w1", inside)]), exactly([/^G8.*was granted though/]));
  t.match(rules([read("config/p", "w1", inside)]), exactly([/^G8.*was granted though/]));
  t.strictSame(
    rules([write("config/p", "w1", { ...inside, endMs: 20_500 })]),
    [],
    "a write that ends after the heal is not a violation",
  );
  t.strictSame(
    rules([write("config/p", "w1", { ...inside, startMs: 9_000 })]),
    [],
    "a write that began before the loss is not a violation",
  );
  const slow = { ...refused, endMs: inside.startMs + PROMPT_MS + 1 };
  t.match(rules([write("config/p", "w1", slow)]), exactly([/answered after 12001 ms/]));
  t.match(
    rules([write("config/p", "w1", { ...slow, via: "m2" })]),
    exactly([/answered/]),
    "a manager that is cut off must answer in time",
  );
  t.strictSame(
    rules([write("config/p", "w1", { ...slow, via: "m1" })]),
    [],
    "a killed manager need not answer",
  );
  t.strictSame(
    rules([write("config/p", "w1", { ...slow, via: "" })]),
    [],
    "an operator may try until the quorum is back",
  );
  const busy = { requests: [write("config/p", "w1", slow)], faults: [LOSS] };
  const lag = (atMs: number) => history({ ...busy, lags: [{ atMs, lateMs: 1_500 }] });
  t.strictSame(
    checkQuorumLoss(lag(12_000)),
    [],
    "an answer is not late if the machine stood still",
  );
  t.equal(
    checkQuorumLoss(lag(1_000)).length,
    1,
    "a standstill before the request is not an excuse",
  );
  t.ok(PROMPT_RULE.startsWith("G8"));
});

t.test("times without a quorum", async t => {
  const managers = ["m1", "m2", "m3"];
  t.strictSame(withoutQuorum(managers, [LOSS]).at(0), { fromMs: 10_000, toMs: 20_000 });
  const first = fault("leader-kill", [{ kind: "kill", host: "m1" }], 0, 10_000);
  const second = fault("follower-cut", [{ kind: "cut", host: "m2" }], 4_000, 20_000);
  t.strictSame(withoutQuorum(managers, [first, second]), [{ fromMs: 4_000, toMs: 10_000 }]);
  t.strictSame(withoutQuorum(managers, [first]), []);
  const again = fault("leader-pause", [{ kind: "pause", host: "m1" }], 4_000, 20_000);
  t.strictSame(
    withoutQuorum(managers, [first, again]),
    [],
    "two faults of the same manager take one manager away",
  );
  const worker = fault("worker-cut", [{ kind: "cut", host: "w1" }], 4_000, 20_000);
  t.strictSame(withoutQuorum(managers, [first, worker]), []);
});

function causes(
  containers: readonly ContainerRecord[],
  given: Parameters<typeof history>[0] = {},
): readonly (string | null)[] {
  const run = history({ requests: [CREATED], ...given, containers });
  const ends = explainEnds(run);
  const unexplained = ends.filter(end => end.cause === null).length;
  t.equal(checkContainers(run).length, unexplained, "each end without a cause is a violation");
  return ends.map(end => end.cause);
}

t.test("ends of containers", async t => {
  await t.test("a stop without a reason is a fault", async t => {
    t.strictSame(causes([container({ end: stopped(30_000) })]), [null]);
    const [violation] = checkContainers(
      history({ requests: [CREATED], containers: [container({ end: stopped(30_000) })] }),
    );
    t.match(violation, { rule: /^G4/, text: /service app.* on w1 was stopped, exit code 0/ });
    t.strictSame(causes([container()]), [], "a container that runs needs no cause");
  });

  await t.test("the failure of a leader is not a reason to stop a container", async t => {
    const faults = [fault("leader-kill", [{ kind: "kill", host: "m1" }], 20_000, 40_000)];
    t.strictSame(causes([container({ end: stopped(30_000) })], { faults }), [null]);
  });

  await t.test("removal", async t => {
    const removal = write("service/app", null, { startMs: 29_000 });
    const end = stopped(30_000);
    t.strictSame(causes([container({ end })], { requests: [CREATED, removal] }), [
      "service removed",
    ]);
    const early = container({ end: stopped(20_000) });
    t.strictSame(
      causes([early], { requests: [CREATED, removal] }),
      [null],
      "a request after the end is not a cause",
    );
    const refused = { ...removal, outcome: "refused" } as const;
    t.strictSame(causes([container({ end })], { requests: [CREATED, refused] }), [null]);
    const unknown = { ...removal, outcome: "unknown" } as const;
    t.strictSame(causes([container({ end })], { requests: [CREATED, unknown] }), [
      "service removed",
    ]);
    const other = { ...removal, key: "service/other" };
    t.strictSame(causes([container({ end })], { requests: [CREATED, other] }), [null]);
  });

  await t.test("update", async t => {
    const shape = { ...SHAPE, generation: 2 };
    const update = write("service/app", "w2", { startMs: 29_000, shape });
    const requests = [CREATED, update];
    t.strictSame(causes([container({ end: stopped(30_000) })], { requests }), ["service updated"]);
    const fresh = container({ end: stopped(30_000), generation: 2 });
    t.strictSame(
      causes([fresh], { requests }),
      [null],
      "a container of the new version has no cause to end",
    );
    const relabel = write("service/app", "w3", { startMs: 29_000, shape: SHAPE });
    const relabelled = { requests: [CREATED, relabel] };
    t.strictSame(
      causes([container({ end: stopped(30_000) })], relabelled),
      [null],
      "a change of labels is not a cause",
    );
  });

  await t.test("scaling down is a reason to stop that many tasks", async t => {
    const shape = { ...SHAPE, replicas: 1 };
    const scale = write("service/app", "w2", { startMs: 29_000, shape });
    const requests = [CREATED, scale];
    const one = container({ end: stopped(30_000) });
    const two = container({ end: stopped(31_000) });
    t.strictSame(causes([one], { requests }), ["service scaled down"]);
    t.strictSame(causes([one, two], { requests }), ["service scaled down", null]);
    t.strictSame(
      causes([container({ end: stopped(20_000) })], { requests }),
      [null],
      "a request after the end is not a cause",
    );
    const up = write("service/app", "w3", { startMs: 29_500, shape: { ...SHAPE, replicas: 4 } });
    t.strictSame(
      causes([one, two], { requests: [CREATED, up] }),
      [null, null],
      "scaling up is not a cause",
    );
  });

  await t.test("an unknown scaling may have stopped tasks", async t => {
    const to = (replicas: number, outcome: "acknowledged" | "unknown") =>
      write("service/app", "w", { shape: { ...SHAPE, replicas }, outcome });
    t.equal(scaleDownBudget([to(4, "acknowledged"), to(1, "acknowledged")]), 3);
    t.equal(scaleDownBudget([to(1, "acknowledged"), to(4, "unknown"), to(2, "acknowledged")]), 2);
    t.equal(scaleDownBudget([to(1, "acknowledged"), to(4, "acknowledged")]), 0);
  });

  await t.test("a fault of the host's Engine or power", async t => {
    const off = fault("worker-poweroff", [{ kind: "poweroff", host: "w1" }], 29_000, 32_000);
    const unseen = { fromMs: 28_000, toMs: 33_000, exitCode: null, asked: false };
    t.strictSame(causes([container({ end: unseen })], { faults: [off] }), ["engine or host down"]);
    const elsewhere = container({ host: "w2", end: unseen });
    t.strictSame(
      causes([elsewhere], { faults: [off] }),
      [null],
      "the fault of another host is not a cause",
    );
    const late = container({ end: stopped(60_000) });
    t.strictSame(
      causes([late], { faults: [off] }),
      [null],
      "a fault long before the end is not a cause",
    );
    const engine = fault(
      "worker-engine-restart",
      [{ kind: "engine-restart", host: "w1" }],
      29_000,
      32_000,
    );
    t.strictSame(causes([container({ end: stopped(29_500) })], { faults: [engine] }), [
      "engine or host down",
    ]);
  });

  await t.test(
    "the tasks of a node that was cut off for long stop after their replacement",
    async t => {
      const lost = (toMs: number, downMs = 30_000, kind: "cut" | "pause" = "pause") => ({
        faults: [fault(`worker-${kind}`, [{ kind, host: "w1" }], 20_000, toMs)],
        downs: [{ host: "w1", atMs: downMs }],
      });
      const end = stopped(41_000);
      t.strictSame(causes([container({ end })], lost(40_000)), ["node lost"]);
      t.strictSame(
        causes([container({ end })], { ...lost(40_000), downs: [] }),
        [null],
        "the loss of a node that was never marked as down is not a cause",
      );
      t.strictSame(
        causes([container({ end })], { ...lost(40_000), faults: [] }),
        [null],
        "a node that is marked as down without a fault is not a cause",
      );
      t.strictSame(
        causes([container({ end })], lost(24_000, 24_000)),
        [null],
        "a fault that is too short is not a cause",
      );
      t.strictSame(
        causes([container({ end })], lost(24_000, 24_000, "cut")),
        ["node lost"],
        "a node that was cut off long enough is a cause",
      );
      t.strictSame(
        causes([container({ end })], lost(24_000, 22_000, "cut")),
        [null],
        "a node that was marked as down too early is not a cause",
      );
      t.strictSame(
        causes([container({ end })], lost(40_000, 22_000)),
        [null],
        "a node that was marked as down too early is not a cause",
      );
      t.strictSame(
        causes([container({ end })], lost(40_000, 42_000)),
        [null],
        "an end before the node was marked as down has no cause",
      );
      const other = container({ host: "w2", end });
      t.strictSame(
        causes([other], lost(40_000)),
        [null],
        "the loss of another node is not a cause",
      );
      const fresh = container({ startedMs: 47_000, end: stopped(48_000) });
      t.strictSame(
        causes([fresh], lost(40_000)),
        [null],
        "a container that began after the node's return has no cause",
      );
      const late = container({ end: stopped(200_000) });
      t.strictSame(
        causes([late], lost(40_000)),
        [null],
        "an end long after the node's return has no cause",
      );
    },
  );

  await t.test("a drained node", async t => {
    const drain = write("node/w1", "w8", { startMs: 20_000, availability: "drain" });
    const active = write("node/w1", "w9", { startMs: 30_000, availability: "active" });
    const requests = [CREATED, drain, active];
    t.strictSame(causes([container({ end: stopped(21_000) })], { requests }), ["node drained"]);
    t.strictSame(
      causes([container({ end: stopped(19_000) })], { requests }),
      [null],
      "a drain after the end is not a cause",
    );
    t.strictSame(
      causes([container({ end: stopped(90_000) })], { requests }),
      [null],
      "a drain long before the end is not a cause",
    );
    const other = container({ host: "w2", end: stopped(21_000) });
    t.strictSame(causes([other], { requests }), [null], "the drain of another node is not a cause");
    const refused = [CREATED, { ...drain, outcome: "refused" } as const];
    t.strictSame(causes([container({ end: stopped(21_000) })], { requests: refused }), [null]);
    const open = [CREATED, drain, { ...active, outcome: "unknown" } as const];
    t.strictSame(causes([container({ end: stopped(90_000) })], { requests: open }), [
      "node drained",
    ]);
  });

  await t.test("a job that had completed on a silent host is stopped", async t => {
    const scheduled = { ...CREATED, shape: { ...SHAPE, mode: "scheduled" } } as const;
    const itself = { fromMs: 20_000, toMs: 20_000, exitCode: 0, asked: false };
    const first = container({ host: "w2", startedMs: 19_000, end: itself });
    const second = container({ startedMs: 29_000, end: stopped(30_000) });
    const cut = fault("worker-cut", [{ kind: "cut", host: "w2" }], 19_500, 28_000);
    const given = { requests: [scheduled], faults: [cut] };
    t.strictSame(causes([first, second], given), ["ended by itself", "completed elsewhere"]);
    t.strictSame(causes([first, second], { ...given, faults: [] }), ["ended by itself", null]);
    t.strictSame(
      causes([first, second], { faults: [cut] }),
      [null, null],
      "the service is not a job",
    );
  });

  await t.test("a container of a job ends by itself", async t => {
    const mortal = { ...CREATED, shape: { ...SHAPE, mode: "mortal" } } as const;
    const itself = { fromMs: 30_000, toMs: 30_000, exitCode: 3, asked: false };
    t.strictSame(causes([container({ end: itself })], { requests: [mortal] }), ["ended by itself"]);
    t.strictSame(causes([container({ end: stopped(30_000) })], { requests: [mortal] }), [null]);
    t.strictSame(
      causes([container({ end: itself })]),
      [null],
      "a service whose tasks do not end by themselves has no cause",
    );
  });
});

t.test("copies of a slot", async t => {
  const one = (startedMs: number, endMs: number | null, given: Partial<ContainerRecord> = {}) =>
    container({
      name: `app.1.${startedMs}`,
      startedMs,
      end: endMs === null ? null : stopped(endMs),
      ...given,
    });
  const copies = (
    containers: readonly ContainerRecord[],
    given: Parameters<typeof history>[0] = {},
  ) => checkCopies(history({ requests: [CREATED], ...given, containers })).map(one => one.rule);
  const homes = (containers: readonly ContainerRecord[], given: Parameters<typeof history>[0]) =>
    checkHomes(history({ requests: [CREATED], ...given, containers })).map(({ rule }) => rule);
  const first = one(10_000, 30_000);

  t.strictSame(
    copies([first, one(30_100, null, { host: "w2" })]),
    [],
    "two tasks that follow each other are not a violation",
  );
  t.strictSame(copies([first, one(25_000, null, { host: "w2" })]), [COPIES_RULE]);
  t.strictSame(
    copies([one(10_000, null), one(25_000, null)]),
    [COPIES_RULE],
    "two tasks that run side by side are a violation",
  );
  t.strictSame(
    copies([first, one(25_000, null, { name: "app.2.x" })]),
    [],
    "tasks of different slots are not a violation",
  );

  const lost = (toMs: number, downMs = 22_000) => ({
    faults: [fault("worker-cut", [{ kind: "cut", host: "w1" }], 12_000, toMs)],
    downs: [{ host: "w1", atMs: downMs }],
  });
  const elsewhere = one(25_000, null, { host: "w2" });
  t.strictSame(
    copies([first, elsewhere], lost(29_000)),
    [],
    "a second task is allowed after the loss of the first one's node",
  );
  const stateful = { ...CREATED, shape: { ...SHAPE, mode: "stateful" } } as const;
  const kept = { ...lost(29_000), requests: [stateful] };
  t.strictSame(
    copies([first, elsewhere], kept),
    [COPIES_RULE],
    "a stateful service may not have a second task while its node is lost",
  );
  t.strictSame(
    homes([first, elsewhere], kept),
    [HOME_RULE],
    "a stateful service may not leave the node of its volume",
  );
  t.strictSame(homes([first, one(25_000, null)], kept), []);
  t.strictSame(
    homes([first, elsewhere], lost(29_000)),
    [],
    "a service that is not stateful may change its node",
  );
  const rejoin = { kind: "rejoin", host: "w1" } as const;
  const left = { ...kept, faults: [fault("worker-rejoin", [rejoin], 22_000, 24_000)] };
  t.strictSame(
    homes([first, elsewhere], left),
    [],
    "a stateful service may move after its host has left the cluster",
  );
  t.strictSame(
    homes([first, elsewhere, one(50_000, null)], left),
    [HOME_RULE],
    "after the move it may not return",
  );
  t.strictSame(
    copies([first, elsewhere], lost(15_000)),
    [COPIES_RULE],
    "the node was lost for too short a time",
  );
  t.strictSame(
    copies([first, elsewhere], lost(29_000, 26_000)),
    [COPIES_RULE],
    "the second task has started too early",
  );

  const rebooted = one(31_000, 33_000);
  const since = one(32_000, null, { host: "w2" });
  t.strictSame(
    copies([rebooted, since], lost(29_000)),
    [],
    "the task of a rebooted node may run until the node is told to stop it",
  );
  t.strictSame(copies([rebooted, since], { ...lost(29_000), downs: [] }), [COPIES_RULE]);

  const stays = one(10_000, null, { host: "w2" });
  const back = one(30_000, 31_000);
  t.strictSame(
    copies([stays, back], lost(29_000)),
    [],
    "the old task may run until its node is told to stop it",
  );
  t.strictSame(copies([stays, back], lost(15_000)), [COPIES_RULE]);
  t.strictSame(
    copies([stays, one(30_000, null)], lost(29_000)),
    [COPIES_RULE],
    "the old task must stop after its node is back",
  );

  const updated = one(25_000, null, { generation: 2 });
  const startFirst = { ...CREATED, shape: { ...SHAPE, order: "start-first" } } as const;
  const onReturned = one(30_000, null, { generation: 2 });
  const updatedThen = { ...lost(29_000), requests: [startFirst] };
  t.strictSame(
    copies([stays, onReturned], updatedThen),
    [],
    "an update may begin on a node that is back",
  );
  t.strictSame(
    copies([first, updated]),
    [COPIES_RULE],
    "with stop-first, two tasks are a violation",
  );
  t.strictSame(
    copies([first, updated], { requests: [startFirst] }),
    [],
    "with start-first, two tasks are allowed during an update",
  );
  t.strictSame(
    copies([first, elsewhere], { requests: [startFirst] }),
    [COPIES_RULE],
    "without an update, start-first allows no second task",
  );

  const down = write("service/app", "w2", { startMs: 20_000, shape: { ...SHAPE, replicas: 0 } });
  t.strictSame(
    copies([first, one(25_000, null)], { requests: [CREATED, down] }),
    [],
    "a slot that was given up may have another task",
  );
  const late = { ...down, startMs: 26_000 };
  t.strictSame(copies([first, one(25_000, null)], { requests: [CREATED, late] }), [COPIES_RULE]);

  const off = fault("worker-poweroff", [{ kind: "poweroff", host: "w1" }], 12_000, 28_000);
  t.strictSame(
    copies([first, one(15_000, null)], { faults: [off] }),
    [],
    "the end of a task on a host without power may be reported late",
  );
});

t.test("nodes that were cut off", async t => {
  const cut = fault("worker-cut", [{ kind: "cut", host: "w1" }], 10_000, 13_000);
  const pause = fault("worker-pause", [{ kind: "pause", host: "w1" }], 15_000, 20_000);
  const both = history({ faults: [cut, pause] });
  t.strictSame(
    silences("w1", both),
    [{ fromMs: 10_000, toMs: 20_000 }],
    "overlapping silences count as one",
  );
  t.strictSame(silences("w2", both), []);

  const parted = fault(
    "partition",
    [{ kind: "partition", host: "m1", other: "w1", oneWay: true }],
    10_000,
    10_000 + LOST_AFTER_MS,
  );
  const faults = [parted];
  t.equal(
    silences("w1", history({ faults })).length,
    1,
    "a node that is cut off from the leader is silent",
  );
  t.equal(silences("m1", history({ faults })).length, 0, "the leader always hears itself");
  const m2 = [{ atMs: 0, host: "m2", term: 2 }];
  t.strictSame(
    silences("w1", history({ faults, leaders: m2 })),
    [],
    "a node that is cut off from a follower only is not silent",
  );
  const changed = [...m2, { atMs: 12_000, host: "m1", term: 3 }];
  t.equal(silences("w1", history({ faults, leaders: changed })).length, 1);

  const kill = fault("worker-kill", [{ kind: "kill", host: "w1" }], 10_000, 12_000);
  const back = (atMs: number) =>
    silences("w1", history({ faults: [kill], sessions: [{ host: "w1", atMs }] })).at(0)?.toMs;
  t.equal(back(14_500), 14_500, "the silence ends when the node has a session again");
  t.equal(back(11_000), 42_000, "an earlier session does not end the silence");
  t.equal(back(90_000), 42_000, "a session long after the fault does not extend the silence");
  t.strictSame(
    merged(
      [
        { fromMs: 5, toMs: 6 },
        { fromMs: 1, toMs: 2 },
        { fromMs: 1, toMs: 4 },
      ],
      0,
    ),
    [
      { fromMs: 1, toMs: 4 },
      { fromMs: 5, toMs: 6 },
    ],
  );
});

t.test("containers from an Engine's events", async t => {
  const labels = { [TASK_LABEL]: "t1", [SERVICE_LABEL]: "app", [GENERATION_LABEL]: "4" };
  const started = (log: ContainerLog, host = "w1") =>
    log.event(host, {
      action: "start",
      containerId: "c1",
      attributes: { ...labels, name: "app.1.t1" },
      atMs: 100,
    });
  const said = (action: string, atMs: number, attributes = {}) => ({
    action,
    containerId: "c1",
    attributes,
    atMs,
  });
  const inspected = { id: "c1", name: "app.1.t1", labels, running: true, startedMs: 100 };
  const alive = { ...inspected, finishedMs: 0, exitCode: 0 };
  const times = { heardMs: 500, fromMs: 900, toMs: 1_000 };

  await t.test("a requested stop", async t => {
    const log = new ContainerLog();
    started(log);
    t.match(log.records, exactly([{ host: "w1", service: "app", generation: 4, end: null }]));
    log.event("w1", said("kill", 190));
    log.event("w1", said("die", 200, { exitCode: "137" }));
    log.event("w1", said("destroy", 300));
    t.match(
      log.records,
      exactly([{ end: { fromMs: 200, toMs: 200, exitCode: 137, asked: true } }]),
    );
  });

  await t.test("a container that ended by itself", async t => {
    const log = new ContainerLog();
    started(log);
    log.event("w2", said("die", 150));
    t.match(log.records, exactly([{ end: null }]), "the end on another host does not count");
    log.event("w1", said("die", 200, { exitCode: "3" }));
    t.match(log.records, exactly([{ end: { exitCode: 3, asked: false } }]));
    log.event("w1", { ...said("start", 1), attributes: { name: "not a task" }, containerId: "x" });
    t.equal(log.records.length, 1);
  });

  await t.test("an end whose event is missing", async t => {
    const log = new ContainerLog();
    started(log);
    log.snapshot("w1", [alive], times);
    t.match(log.records, exactly([{ end: null }]));
    log.snapshot("w1", [{ ...alive, running: false, finishedMs: 700, exitCode: 255 }], times);
    t.match(log.records, exactly([{ end: { fromMs: 700, toMs: 700, exitCode: 255 } }]));
    const gone = new ContainerLog();
    started(gone);
    gone.snapshot("w2", [], times);
    t.match(
      gone.records,
      exactly([{ end: null }]),
      "the list of another host says nothing about the container",
    );
    gone.snapshot("w1", [], times);
    t.match(gone.records, exactly([{ end: { fromMs: 500, toMs: 1_000, exitCode: null } }]));
    const young = new ContainerLog();
    started(young);
    young.snapshot("w1", [], { heardMs: 50, fromMs: 90, toMs: 110 });
    t.match(
      young.records,
      exactly([{ end: null }]),
      "a container that began after the request for the list may be missing in it",
    );
  });

  await t.test("a start whose event is missing", async t => {
    const log = new ContainerLog();
    log.snapshot("w1", [alive, { ...alive, id: "c2", running: false, startedMs: 0 }], times);
    t.match(log.records, exactly([{ id: "c1", taskId: "t1", startedMs: 100, end: null }]));
    t.equal(log.records.length, 1, "a container that has never started does not count");
  });
});

t.test("changes of the leader without a fault", async t => {
  const kill = fault("leader-kill", [{ kind: "kill", host: "m1" }], 2_500, 5_000);
  const cut = fault("worker-cut", [{ kind: "cut", host: "w1" }], 20_000, 30_000);
  const led = (atMs: number) => [...history().leaders, { atMs, host: "m2", term: 3 }];
  t.equal(idleElections(history({ faults: [kill, cut], leaders: led(3_000) })), 0);
  t.equal(idleElections(history({ faults: [kill, cut], leaders: led(25_000) })), 1);
});

t.test("summary", async t => {
  const acks = [1_000, 2_000, 9_000, 10_000].map(endMs => write("config/p", "w", { endMs }));
  const kill = fault("leader-kill", [{ kind: "kill", host: "m1" }], 2_500, 5_000);
  const late = fault("leader-cut", [{ kind: "cut", host: "m1" }], 9_200, 9_400);
  const run = history({
    requests: [...acks, write("config/p", "w", { outcome: "refused", endMs: 5_000 })],
    faults: [kill, late],
    containers: [container({ end: stopped(30_000) }), container()],
  });
  t.strictSame(
    [...longestGaps(run)],
    [
      ["leader-kill", 7_000],
      ["leader-cut", 1_000],
    ],
  );
  const loss = fault("quorum-loss", [{ kind: "kill", host: "m1" }], 3_000, 8_000);
  const worse = longestGaps(history({ ...run, faults: [...run.faults, loss] }));
  t.equal(worse.get("quorum-loss"), 7_000);
  t.not(worse.get("leader-kill"), 7_000);
  const facts = { seed: 9, faultMs: 60_000, convergeMs: 4_200, finalServices: 5 };
  const text = summary(run, { ...facts, snapshots: { taken: 12, received: 3 } });
  t.match(text, /snapshots: 12 taken, 3 received/);
  t.match(text, /seed 9, 60\.0 s of faults/);
  t.match(text, /leader-kill +1 +7\.0 s/);
  t.match(text, /writes: 4 granted, 1 refused, 0 unknown/);
  t.match(text, /containers: 2 started, 1 run at the end/);
  t.match(text, /UNEXPLAINED +1/);
  t.match(text, /leaders: 1, 0 of them without a fault/);
  t.match(text, /came to rest after 4\.2 s with 5 services/);
});
