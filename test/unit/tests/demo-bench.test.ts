import t from "tap";
import { median, medianInterval, quantile } from "../../bench/cluster/samples.ts";
import { medians, type Row, tableOf as raftTable } from "../../bench/raft/report.ts";
import { Board, NO_POWER, type TaskChip } from "../../demo/board.ts";
import { type Census, countRestarts } from "../../demo/census.ts";
import { frameOf } from "../../demo/frame.ts";
import { explainFailures } from "../../demo/results.ts";
import { LogScreen } from "../../demo/screen.ts";
import { ASCII, clip, fill, glyphsFor, paint, span, UNICODE, widthOf } from "../../demo/text.ts";
import { type TaskRow, versionOf } from "../../demo/watcher.ts";
import { WEB_STORY } from "../../demo/web-story.ts";

t.test("quantiles are samples of the nearest rank", async t => {
  t.equal(quantile([3, 1, 2], 0.5), 2);
  t.equal(quantile([4, 1, 3, 2], 0.5), 2);
  t.equal(quantile([1, 2, 3], 0.99), 3);
  t.equal(quantile([7], 0.99), 7);
  t.ok(Number.isNaN(quantile([], 0.5)));
  t.strictSame([median([3, 1, 2]), median([4, 1, 3, 2])], [2, 2.5], "the median favours no side");
});

t.test("the interval of a median has the ranks of the sign test's table", async t => {
  const ranks = (count: number): number[] => Array.from({ length: count }, (_, i) => count - i);
  t.equal(medianInterval(ranks(4)), null);
  t.strictSame(medianInterval(ranks(9)), [2, 8]);
  t.strictSame(medianInterval(ranks(18)), [5, 14]);
  t.strictSame(medianInterval(ranks(45)), [16, 30]);
});

t.test("the Raft benchmark shows the medians of its rounds", async t => {
  const row = (system: string, count: number, p50Ms: number): Row => {
    const rates = { count, failed: 0, seconds: 2, p50Ms, p99Ms: 9, p999Ms: 9 };
    return { what: "write, 1 in flight", system, rates, memberCpuS: 1, clientCpuS: 1 };
  };
  const rounds = [row("a", 100, 3), row("b", 50, 7), row("b", 70, 5), row("a", 400, 1)];
  const [a, b] = medians([...rounds, row("a", 200, 2), row("b", 60, 6)]);
  t.strictSame([a?.rates.count, a?.rates.p50Ms, a?.range], [200, 2, [50, 200]]);
  t.strictSame([b?.rates.count, b?.rates.p50Ms, b?.range], [60, 6, [25, 35]]);
  t.match(raftTable(medians(rounds)), /a +50 +50 - 200 /);
});

t.test("texts are cut to their columns", async t => {
  const line = [span("abc", "good"), span("defg")];
  t.equal(widthOf(line), 7);
  t.equal(paint(clip(line, 7, UNICODE), false), "abcdefg");
  t.equal(paint(clip(line, 5, UNICODE), false), "abcd…");
  t.equal(paint(fill(line, 9, ASCII), false), "abcdefg  ");
  t.equal(paint([span("x", "bad"), span("y")], true), "\u001b[1;31mx\u001b[0my");
});

t.test("the terminal's locale determines the characters", async t => {
  t.equal(glyphsFor({ LANG: "de_DE.UTF-8" }), UNICODE);
  t.equal(glyphsFor({}), UNICODE);
  t.equal(glyphsFor({ LANG: "C" }), ASCII);
  t.equal(glyphsFor({ LC_ALL: "C.utf8", LANG: "C" }), UNICODE);
  t.equal(glyphsFor({ LANG: "C.UTF-8", TERM: "linux" }), ASCII);
});

const STEPS = ["hosts", "cluster", ...WEB_STORY.steps];

function busyBoard(): Board {
  const board = new Board(STEPS);
  board.begin("update", "A rolling update.");
  board.hosts = ["m1", "m2", "m3", "w1", "w2"].map(name => {
    const role = name === "m1" ? "leader" : name.startsWith("m") ? "manager" : "worker";
    return { name, addr: "10.77.0.1", role, state: "ready", mood: "good" as const };
  });
  const phases = ["running", "starting", "stopping", "failed", "lost"] as const;
  board.tasks = Array.from({ length: 20 }, (_, i): TaskChip => {
    const phase = phases[i % phases.length] ?? "running";
    return { host: `m${1 + (i % 3)}`, slot: i, version: i < 9 ? "v1" : "v2", phase };
  });
  const update = { state: "updating", done: 4 };
  board.service = { name: "web", image: "swarmd/web:2", running: 9, replicas: 10, update };
  board.traffic = {
    perSecond: 39.6,
    answered: 12_345,
    retried: 3,
    failed: 1,
    shares: { v1: 10, v2: 30 },
    history: [0, 10, 40, 40, 5],
    longestPauseMs: null,
  };
  board.faults.set("w2", NO_POWER);
  for (let i = 0; i < 40; i++) board.say(`event ${i} ${"long ".repeat(i)}`, "fault");
  return board;
}

t.test("a frame fills terminals of any size exactly", async t => {
  for (const board of [new Board(STEPS), busyBoard()]) {
    for (const glyphs of [UNICODE, ASCII]) {
      for (const [columns, rows] of [
        [80, 24],
        [120, 40],
        [200, 60],
        [40, 10],
      ] as const) {
        const frame = frameOf(board, { columns, rows }, glyphs);
        t.equal(frame.length, rows, `the frame has ${rows} rows`);
        t.ok(
          frame.every(line => widthOf(line) === Math.min(columns, 120)),
          `all lines fit ${columns} columns`,
        );
      }
    }
  }
  const text = frameOf(busyBoard(), { columns: 80, rows: 24 }, ASCII)
    .map(line => paint(line, false))
    .join("\n");
  t.match(text, /v hosts {2}v cluster {2}v deploy {2}v scale {2}> update {2}\. power off/);
  t.match(text, /m1 +leader +ready +\* 0 v1 {3}x 3 v1/);
  t.match(text, /update +####+\.+ {2}4\/10 {2}updating/);
  t.match(text, /40\/s {2}12345 answered, of them 3 at a second try {2}1 failed/);
  t.match(text, /v1 25% {2}v2 75%/);
  t.match(text, /event 39/, "the latest event is in view");
  const writing = busyBoard();
  if (writing.traffic !== null) writing.traffic = { ...writing.traffic, longestPauseMs: 1_234 };
  const lines = frameOf(writing, { columns: 80, rows: 24 }, ASCII).map(line => paint(line, false));
  t.match(lines.join("\n"), /40\/s {2}12345 writes acknowledged, longest pause 1.23 s/);
});

t.test("a pipe gets the status only when it has changed", async t => {
  const board = busyBoard();
  const lines: string[] = [];
  const screen = new LogScreen({ board, write: line => lines.push(line.replace(/^ *\S+ +/, "")) });
  t.teardown(() => screen.close());
  const { traffic, service } = board;
  if (traffic === null || service === null) throw new Error("the board has no service");
  screen.showStatus();
  board.traffic = { ...traffic, perSecond: 38, answered: 20_000 };
  screen.showStatus();
  board.service = { ...service, running: 10 };
  screen.showStatus();
  board.traffic = { ...traffic, failed: 2 };
  screen.showStatus();
  screen.showStatus();
  t.strictSame(lines, [
    "leader m1; web 9/10 running; update 4/10 updating; failed requests: 1",
    "leader m1; web 10/10 running; update 4/10 updating; failed requests: 1",
    "leader m1; web 10/10 running; update 4/10 updating; failed requests: 2",
  ]);
});

function task(id: string, slot: number, version: 1 | 2, desired = "running"): TaskRow {
  return {
    ID: id,
    Slot: slot,
    NodeID: `node-of-${id}`,
    DesiredState: desired,
    Spec: { ContainerSpec: { Image: `swarmd/web:${version}` } },
    Status: { State: "running", Timestamp: "2024-01-01T00:00:00Z" },
  };
}

function census(entries: readonly [string, string, string][]): Census {
  return new Map(
    entries.map(([taskId, version, startedAt]) => [
      `container-of-${taskId}`,
      { taskId, version, startedAt },
    ]),
  );
}

t.test("the replacements of an update do not count as restarts", async t => {
  const tasks = (...rows: TaskRow[]): Map<string, TaskRow> => new Map(rows.map(r => [r.ID, r]));
  const before = census([
    ["a1", "v1", "t0"],
    ["b2", "v2", "t1"],
  ]);
  const known = tasks(task("a1", 1, 1), task("a2", 1, 2), task("b2", 2, 2));
  const calm = census([
    ["a2", "v2", "t2"],
    ["b2", "v2", "t1"],
  ]);
  t.equal(
    countRestarts(before, calm, known, "v2", new Set()),
    0,
    "tasks that the update has replaced do not count as restarts",
  );
  const again = census([
    ["a2", "v2", "t2"],
    ["b2", "v2", "t9"],
  ]);
  t.equal(
    countRestarts(before, again, known, "v2", new Set()),
    1,
    "a container that was started again counts as a restart",
  );
  const moved = census([
    ["a2", "v2", "t2"],
    ["b3", "v2", "t3"],
  ]);
  const more = tasks(...known.values(), task("b3", 2, 2));
  t.equal(
    countRestarts(before, moved, more, "v2", new Set()),
    1,
    "a second task of a slot counts as one restart",
  );
  t.equal(
    countRestarts(before, moved, more, "v2", new Set(["b2"])),
    0,
    "the task of a host that was away too long does not count",
  );
  t.equal(
    countRestarts(before, moved, tasks(...more.values(), task("b4", 2, 2)), "v2", new Set(["b2"])),
    1,
    "a restart of its replacement counts",
  );
  t.equal(versionOf("swarmd/web:2@sha256:00"), "v2");
});

t.test("a failed attempt names the state of the task and the host", async t => {
  const tasks = new Map([
    ["gone", task("gone", 1, 1, "shutdown")],
    ["dark", task("dark", 2, 1)],
    ["fine", task("fine", 3, 1)],
  ]);
  const causes = explainFailures(
    [
      { backend: "gone", why: "refused", atMs: 5 },
      { backend: "gone", why: "refused", atMs: 6 },
      { backend: "dark", why: "no answer", atMs: 15 },
      { backend: "fine", why: "no answer", atMs: 15 },
    ],
    {
      tasks,
      hostOf: row => (row?.ID === "dark" ? "w2" : "w1"),
      outages: [{ host: "w2", fromMs: 10, toMs: 20 }],
    },
  );
  t.strictSame(
    [...causes],
    [
      ["refused: the task was being stopped by the update", 2],
      ["no answer: w2 had no power", 1],
      ["no answer: the task ran and should have answered", 1],
    ],
  );
});
