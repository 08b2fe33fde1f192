import { readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import t from "tap";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { SiteMinute } from "../../../../src/features/edge/core/site-minute.ts";
import { noteEvent } from "../../../../src/features/status/core/state-incidents.ts";
import { IncidentJournal } from "../../../../src/features/status/history/core/incident-journal.ts";
import { incidentViews } from "../../../../src/features/status/history/core/incident-views.ts";
import { seriesOf } from "../../../../src/features/status/history/core/series.ts";
import { IncidentWatch } from "../../../../src/features/status/incident-watch.ts";
import { HISTORY_OPERATIONS } from "../../../../src/features/status/ops/history.ts";
import { minuteFamilies } from "../../../../src/metrics/core/minute-families.ts";
import { episodesOf } from "../../../../src/model/answers/episodes.ts";
import { type IncidentView, lengthText } from "../../../../src/model/answers/history-views.ts";
import type { QuestionCarrier } from "../../../../src/model/node/ask.ts";
import type { Measured, Values } from "../../../../src/model/node/figures.ts";
import { INCIDENTS_PAGE, type Incident } from "../../../../src/model/node/incidents.ts";
import { plural } from "../../../../src/model/text/amounts.ts";
import { never } from "../../../support/control-calls.ts";
import { eventually } from "../../../support/eventually.ts";
import { HISTORY_START_MS, HistoryHost } from "../../../support/history-host.ts";
import { ProjectCluster } from "../../../support/project-cluster.ts";

const site = (values: Values, name = "shop.test"): Measured => ({
  kind: "site",
  name,
  owner: "shop_web",
  values,
});

t.test("a minute without requests is zero, and one without a daemon is a gap", async t => {
  const host = new HistoryHost(t.testdir());
  await host.pass(2, minute => (minute === 0 ? [site([10, 1, 5, 9, 3])] : []));
  host.clock.advance(MS_PER_MINUTE);
  host.restart();
  await host.pass(1, () => [site([7, 0, 1, 1], "other.test"), site([20, 0, 6, 8])]);
  const [shop] = await host.series(4 * MS_PER_MINUTE);
  t.strictSame(shop?.figures, {
    requests: [10, 0, null, 20],
    errors: [1, 0, null, 0],
    median: [5, null, null, 6],
    p95: [9, null, null, 8],
    clientErrors: [3, 0, null, null],
  });
});

t.test("steps and pages lose no request, and keep the worst minute", async t => {
  const host = new HistoryHost(t.testdir());
  await host.pass(600, minute =>
    Array.from({ length: 100 }, (_, i) => site([i, 0, 5, minute === 77 ? 400 : 9], `s${i}`)),
  );
  const all = await host.series(600 * MS_PER_MINUTE);
  t.strictSame(
    all.map(({ figures }) => [...new Set(figures["requests"])]),
    Array.from({ length: 100 }, (_, i) => [2 * i]),
  );
  t.equal(all[0]?.figures["p95"]?.[38], 400);
});

t.test("a damaged line costs at most half an hour", async t => {
  const dir = t.testdir();
  const host = new HistoryHost(dir);
  await host.pass(40, () => [site([10, 0, 5, 9])]);
  const file = join(dir, "figures", readdirSync(join(dir, "figures"))[0] ?? "");
  writeFileSync(file, `null\n[1,[2],3,[{}]]\n\0\0${readFileSync(file, "utf8").slice(9)}`);
  const [shop] = await host.series(40 * MS_PER_MINUTE);
  t.strictSame(shop?.figures["requests"], [...Array(30).fill(null), ...Array(10).fill(10)]);
});

t.test("a disk that takes nothing leaves the metrics", async t => {
  const host = new HistoryHost(join(t.testdir({ file: "" }), "file"));
  await host.pass(3, () => [site([10, 0, 500, 900])]);
  t.strictSame(minuteFamilies(host.history.last)[0]?.samples, [
    { labels: { site: "shop.test" }, value: 0.5 },
  ]);
});

t.test("a slow period is one incident for all hosts, with what else was unusual", async t => {
  const host = new HistoryHost(t.testdir());
  await host.pass(200, minute => {
    const isBad = minute >= 30 && minute < 150;
    return [
      site(isBad ? [50, 5, 900, 3_000] : [50, 0, 20, 40]),
      { kind: "service", name: "shop_db", owner: "shop_db", values: [isBad ? 95 : 3, 4_000] },
    ];
  });
  const records = (await host.incidents()).flatMap(one => [one, one, { ...one, by: "n2" }]);
  const views = incidentViews(records, host.clock.nowMs(), () => "");
  t.strictSame(
    episodesOf(views).map(one => [
      one.text,
      (one.atMs - HISTORY_START_MS) / MS_PER_MINUTE,
      lengthText(one),
      ...one.further.map(({ text }) => text),
      ...one.meanwhile,
    ]),
    [
      [
        `shop.test failed for ${plural(1_200, "request")}`,
        30,
        "for 2 h",
        "shop.test was slow: 5 % of the requests took 3.0 s or more",
        "shop_db used 95 % of a core",
      ],
    ],
  );
});

t.test("a slow period names the paths of its slowest requests", async t => {
  const host = new HistoryHost(t.testdir());
  await host.pass(3, minute => {
    const request = (path: string, durationMs: number) => ({ status: 200, path, durationMs });
    const sample = [
      ...Array(40).fill(request("/", 20)),
      ...Array(minute === 1 ? 5 : 0).fill(request("/report", 4_000)),
      request("/reset/secret", minute === 1 ? 9_000 : 20),
    ];
    const counted = new SiteMinute();
    counted.add({ requests: sample.length, errors: 0, sample });
    return [{ ...site([]), ...counted.figures() }];
  });
  const slow = (await host.incidents()).findLast(({ kind }) => kind === "slow");
  t.equal(slow?.detail, "usually 20 ms; slowest at /report");
});

t.test("incidents of one subject that begin together are one entry", async t => {
  const at = (
    minute: number,
    kind: Incident["kind"],
    owner: string,
    text: string,
  ): IncidentView => {
    const period = { atMs: minute * MS_PER_MINUTE, untilMs: (minute + 1) * MS_PER_MINUTE };
    return { kind, owner, text, ...period, detail: "", state: "ended", command: "" };
  };
  const episodes = episodesOf([
    at(0, "release", "web", "update"),
    at(0, "task", "web", "crash"),
    at(1, "task", "db", "other service"),
    at(1, "problem", "web", "loop"),
    at(2, "release", "web", "rollback"),
    at(9, "task", "web", "later crash"),
    at(9, "problem", "", "m1 down"),
    at(9, "problem", "", "m2 down"),
    at(9, "consequence", "db", "no task"),
    at(11, "start", "", "m1 started"),
    at(11, "start", "", "m2 started"),
    { ...at(20, "pause", "shop_db", "routine backup"), untilMs: 20 * MS_PER_MINUTE + 2_500 },
    { ...at(21, "release", "shop", "release"), untilMs: 30 * MS_PER_MINUTE },
    at(22, "task", "shop_web", "web fails"),
    at(28, "task", "shop_worker", "worker fails"),
    at(40, "pause", "shop_db", "long backup"),
  ]);
  t.strictSame(
    episodes.map(one => [one, ...one.further].map(({ text }) => text).join()),
    [
      "update,crash,loop",
      "other service",
      "rollback",
      "later crash",
      "m1 down",
      "m2 down",
      "m1 started,m2 started",
      "release,web fails,worker fails",
      "long backup",
    ],
  );
});

t.test("each manager gets the incidents, and a project's key sees only its own", async t => {
  const cluster = new ProjectCluster();
  const { store, clock } = cluster;
  const stored: Record<string, Incident[]> = { n1: [], n2: [] };
  let away = "n2";
  const ask: QuestionCarrier["ask"] = async (id, question) => {
    if (id === away) throw new Error("not connected");
    if (question.kind === "keep-incidents") stored[id]?.push(...question.incidents);
    return { incidents: stored[id] ?? [] };
  };
  const managers = () =>
    ["n1", "n2"].map(nodeId => ({ nodeId, leader: nodeId === "n1", voter: true, reachable: true }));
  void new IncidentWatch({
    store,
    clock,
    logger: silentLogger,
    nodeId: "n1",
    leaderlessMs: 60_000,
    managers,
    carrier: { ask },
  }).run(never);
  const pass = async () => {
    for (let i = 0; i < 30; i += 1) await setImmediate(cluster.pass(1));
  };
  await cluster.up({ web: {} });
  await pass();
  await cluster.up({ web: { image: "app:bad" } });
  await pass();
  away = "n1";
  await pass();
  const ctx = { view: store.view, nowMs: clock.nowMs(), asker: { ask }, signal: never };
  const { run, access } = HISTORY_OPERATIONS["history.incidents"];
  const all = await run(ctx as never, { sinceMs: 0, untilMs: 0 });
  const texts = ({ incidents }: typeof all) => incidents.map(({ text }) => text).join("\n");
  t.equal(all.silent.length, 1);
  t.match(
    texts(all),
    /no leader.*Release 1 of shop by admin: deployed.*Release 2 of shop by admin: rolled back.*A task of shop_web failed/s,
  );
  const seenBy = (project: string) => {
    const asked = { view: store.view, person: { name: "ci", rights: [{ role: "view", project }] } };
    return texts(
      (access as unknown as { show: (asked: object, result: typeof all) => typeof all }).show(
        asked,
        all,
      ),
    );
  };
  t.match(seenBy("shop"), /^Release 1/);
  t.equal(seenBy("blog"), "");
});

t.test("an idle proxy does not turn the gap of another host into zero", async t => {
  const proxy = (...steps: number[]) =>
    ({ kind: "proxy", name: "", owner: "", rows: steps.map(step => [step]) }) as const;
  const visited = [proxy(0, 2), { ...site([]), rows: [[0, 10, 0, 5, 9]] }];
  const question = { sinceMs: 0, untilMs: 3, stepMs: 1, subjects: "", of: "" };
  const [shop] = seriesOf(question, [visited, [proxy(0, 1, 2)]]);
  t.strictSame(shop?.figures["requests"], [10, null, 0]);
});

t.test("a host records its own outage when it is back", async t => {
  const dir = t.testdir();
  const host = new HistoryHost(dir);
  await host.pass(1, () => []);
  const atMs = host.clock.nowMs();
  for (const name of readdirSync(join(dir, "figures")))
    utimesSync(join(dir, "figures", name), atMs / 1_000, atMs / 1_000);
  host.clock.advance(180 * MS_PER_MINUTE);
  const end = new AbortController();
  const running = host.restart().run(end.signal);
  const find = async () =>
    (await host.incidents()).find(({ text }) => text.includes("recorded nothing"));
  t.match(await eventually(find, { what: "the record" }), { atMs, untilMs: host.clock.nowMs() });
  await Promise.allSettled([running, end.abort()]);
});

t.test(
  "the pages of incidents come from one reading, and the next question reads again",
  async t => {
    const host = new HistoryHost(t.testdir());
    const { answers } = host.history;
    const keep = (...topics: string[]) => {
      const common = {
        kind: "task",
        text: "",
        detail: "",
        owner: "",
        amount: 1,
        by: "n1",
      } as const;
      const times = { atMs: HISTORY_START_MS, untilMs: HISTORY_START_MS, isOpen: false };
      const incidents = topics.map(topic => ({ ...common, ...times, topic }));
      return answers["keep-incidents"]({ kind: "keep-incidents", incidents });
    };
    const topics = async (skip: number, untilMs = HISTORY_START_MS) => {
      const page = await answers.incidents({ kind: "incidents", sinceMs: 0, untilMs, skip }, never);
      return page.incidents.map(({ topic }) => topic);
    };
    await keep(...Array.from({ length: INCIDENTS_PAGE }, (_, i) => `${i}`), "last");
    await topics(0);
    await keep("late");
    t.strictSame(await topics(INCIDENTS_PAGE), ["last"]);
    await topics(0);
    t.strictSame(await topics(INCIDENTS_PAGE, 1), [], "another period has its own incidents");
    t.strictSame(await topics(INCIDENTS_PAGE), ["last", "late"]);
  },
);

t.test("failovers, long pauses and removals are incidents", async t => {
  const { view } = new ProjectCluster().store;
  const journal = new IncidentJournal("n1");
  const failover = { names: ["db"], fromId: "n1", toId: "n2", atMs: 5, dataAtMs: 1 };
  for (const event of [
    { table: "standbys", before: {}, after: { id: "s", failover } },
    { table: "backups", before: {}, after: { id: "db", last: { atMs: 5, pauseMs: 2_500 } } },
    { table: "backups", before: {}, after: { id: "quick", last: { atMs: 5, pauseMs: 90 } } },
    { table: "services", before: { id: "w", spec: { Name: "web" } }, after: null },
  ])
    noteEvent(journal, event as never, view, 9_000);
  t.strictSame(
    journal.take(9_000).map(({ text }) => text),
    [
      "db failed over from n1 to n2",
      "The backup of db paused its services for 2.5 s",
      "web was removed",
    ],
  );
});

t.test("a question about one kind gets only that kind, with its idle minutes", async t => {
  const host = new HistoryHost(t.testdir());
  const db: Measured = { kind: "service", name: "db", owner: "db", values: [3, 40] };
  await host.pass(2, minute => (minute === 0 ? [db, site([10, 1, 5, 9])] : [db]));
  const firstFigures = async (kind: string) =>
    (await host.series(2 * MS_PER_MINUTE, kind)).map(({ figures }) => Object.values(figures)[0]);
  t.strictSame(await firstFigures("site"), [[10, 0]]);
  t.strictSame(await firstFigures("service"), [[3, 3]]);
});

t.test("a problem that returns or becomes another one has its own time", async t => {
  const journal = new IncidentJournal("n1");
  const texts = [
    "db is 70s behind",
    "db is 80s behind",
    "m1 has lost db",
    "",
    "m1 has lost db",
    "",
  ];
  const records = texts.flatMap((text, i) => {
    const nowMs = i * 10_000;
    const seen = { topic: "standby/s", text, detail: `round ${i}`, owner: "db", amount: 1 };
    if (text) journal.see({ ...seen, kind: "problem" }, { sinceMs: nowMs, untilMs: nowMs }, 5_000);
    return journal.take(nowMs);
  });
  t.strictSame(
    incidentViews(records, 60_000, () => "").map(one => [
      one.atMs,
      one.untilMs,
      one.text,
      one.detail,
    ]),
    [
      [0, 10_000, "db is 70s behind", "round 0"],
      [20_000, 20_000, "m1 has lost db", "round 2"],
      [40_000, 40_000, "m1 has lost db", "round 4"],
    ],
  );
});
