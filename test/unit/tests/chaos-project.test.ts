import t from "tap";
import type {
  Command,
  ContainerRun,
  PlayedRound,
  ProjectHistory,
  Rest,
  Restore,
  Visit,
} from "../../chaos/project/core/history.ts";
import { FOREIGN_RECORD } from "../../chaos/project/core/history.ts";
import { meetingsOf, meetingsTable } from "../../chaos/project/core/meetings.ts";
import { ACTIONS, type Action, FAULTS, roundsOf } from "../../chaos/project/core/plan.ts";
import { violationsOf } from "../../chaos/project/core/rules.ts";
import { UNDOING } from "../../chaos/project/core/undo-actions.ts";

/** Each rule of a project's life refuses a wrong history, and accepts the nearest right one. */

const EMPTY = {
  rounds: [],
  visits: [],
  restores: [],
  readings: [],
  backups: [],
  containers: [],
  statuses: [],
  messages: [],
  ending: null,
};
const POWER_CUT = { kind: "power-cut", afterMs: 0, forMs: 1, seed: 0 } as const;

const broken = (history: Partial<ProjectHistory>) =>
  violationsOf({ ...EMPTY, ...history }).map(({ rule }) => rule);
/** Record N is written at second N. */
const visit = (record: number, more: Partial<Visit> = {}): Visit => {
  const startMs = record * 1_000;
  return {
    target: "sqlite",
    record,
    startMs,
    endMs: startMs + 10,
    error: "",
    server: "a",
    ...more,
  };
};
const rest = (version: string, problems: string[] = []): Rest => ({
  facts: { version },
  problems,
  isWorking: true,
});
const command = (more: Partial<Command> = {}): Command => ({
  action: "deploy",
  line: "up",
  code: 0,
  output: "",
  startMs: 0,
  endMs: 5_000,
  effect: { version: "2" },
  seen: { version: "2" },
  ...more,
});
const rounds = (more: Partial<PlayedRound> = {}, action: Action = "deploy"): PlayedRound[] => [
  {
    number: 1,
    startMs: 0,
    endMs: 9_000,
    fault: null,
    faulty: null,
    steps: [{ user: 0, action, afterMs: 0, seed: 0 }],
    commands: [command()],
    before: rest("1"),
    after: rest("2"),
    ...more,
  },
];
const container = (startMs: number, more: Partial<ContainerRun> = {}): ContainerRun => {
  const run = { containerId: `c${startMs}`, isKilled: false, startMs, endMs: startMs + 10 };
  return { role: "database", host: "m1", ...run, ...more };
};

t.test("data", async t => {
  const visits = [visit(1), visit(2), visit(3, { error: "503" }), visit(5), visit(9)];
  const read = (...sqlite: number[]) => ({
    visits,
    readings: [{ atMs: 8_000, contents: { sqlite } }],
  });
  const restore = { stores: ["sqlite"], toMs: 1_500, startMs: 3_000, endMs: 4_000 } as const;
  t.strictSame(broken(read(1, 2, 5)), []);
  t.strictSame(broken(read(1, 2, 5, FOREIGN_RECORD)), ["data"]);
  t.strictSame(broken(read(1, 5)), ["data"]);
  t.strictSame(broken({ ...read(1, 5), restores: [restore] }), []);
  t.strictSame(broken({ ...read(5), restores: [restore] }), ["data"], "before the named time");
  t.strictSame(broken({ ...read(1), restores: [restore] }), ["data"], "after the restore");
  t.strictSame(broken({ ...read(1, 5), restores: [{ ...restore, stores: ["uploads"] }] }), [
    "data",
  ]);
});

t.test("one writer", async t => {
  const by = (servers: string) => ({
    visits: [...servers].map((server, i) => visit(i, { server })),
  });
  t.strictSame(broken(by("aabb")), []);
  t.strictSame(broken(by("aba")), ["one writer"]);
  t.strictSame(
    broken({ containers: [container(0), container(10), container(5, { host: "m2" })] }),
    [],
  );
  t.strictSame(broken({ containers: [container(0), container(5)] }), ["one writer"]);
  const again = container(40, { containerId: "c0" });
  t.strictSame(broken({ containers: [container(0), again] }), []);
  t.strictSame(broken({ containers: [container(0), container(20, { host: "m2" }), again] }), [
    "old containers",
  ]);
});

t.test("backups", async t => {
  const visits = [visit(1), visit(2), visit(3, { target: "uploads" })];
  const of = (sqlite: number[], uploads: number[], error = "") =>
    broken({ visits, backups: [{ atMs: 1_500, contents: { sqlite, uploads }, error }] });
  t.strictSame([of([1], []), of([1, 2], [3])], [[], []]);
  t.strictSame(of([], []), ["backups"], "older than listed");
  t.strictSame(of([1], [3]), ["backups"], "two moments");
  t.strictSame(of([1], [], "malformed"), ["backups"]);
});

t.test("exit codes", async t => {
  const of = (...commands: Partial<Command>[]) =>
    broken({ rounds: rounds({ commands: commands.map(command) }) });
  const stale = { seen: { version: "1" } };
  t.strictSame(of({}), []);
  t.strictSame(of(stale), ["exit codes"]);
  t.strictSame(of(stale, {}), [], "another user may have changed it");
  t.strictSame(of(stale, { startMs: 6_000 }), ["exit codes"], "but not later");
  const undo = { ...stale, action: "undo", line: "rollback --data", startMs: 4_000 } as const;
  t.strictSame(of(undo, { endMs: 1_000 }), [], "an undo depends on the releases of another user");
  t.strictSame(of(undo, { endMs: 1_000, action: "undo" }), ["exit codes"], "its own are known");
  const scale = (replicas: string) => ({
    effect: { version: "2", replicas: "3" },
    seen: { replicas },
  });
  const restore = { action: "restore-project", effect: {} } as const;
  t.strictSame(of(scale("0"), restore), [], "a restore stops the services");
  t.strictSame([of(scale("0")), of(scale("2"), restore)], [["exit codes"], ["exit codes"]]);
  t.strictSame(of({ effect: { version: "broken" }, seen: {} }), ["exit codes"]);
  t.strictSame(of({ effect: {} }), ["exit codes"], "a side effect");
  t.strictSame(of({ code: 1, output: "no leader" }), ["exit codes"]);
  t.strictSame([of({ code: 1, output: "the release goes on" }), of({ code: null })], [[], []]);
});

t.test("truth", async t => {
  const visits = [0, 100, 400].map(second => visit(second, { error: "503" }));
  const named = [{ atMs: 140_000, problems: ["host/1"] }];
  const resolved = [...named, { atMs: 300_000, problems: [] }];
  t.strictSame(broken({ visits, statuses: named, messages: named }), []);
  t.strictSame(broken({ visits: visits.slice(0, 2) }), [], "within the delay");
  t.strictSame(broken({ visits }), ["truth", "truth"]);
  t.strictSame(
    broken({ visits, statuses: named, messages: resolved }),
    ["truth"],
    "resolved too early",
  );
  const after = rest("2", ["tasks/1"]);
  t.strictSame(broken({ rounds: rounds({ after }) }), ["truth"], "a false alarm");
  t.strictSame(broken({ rounds: rounds({ after, fault: POWER_CUT }) }), []);
  const ending = { ...rest("1"), atMs: 400_000, leftovers: [] };
  t.strictSame(broken({ ending, statuses: resolved, messages: resolved }), []);
  t.strictSame(
    broken({ ending, statuses: resolved, messages: named }),
    ["truth"],
    "never resolved",
  );
});

t.test("releases", async t => {
  const visits = [visit(1, { target: "page", error: "502" })];
  const containers = [container(0, { role: "migration", isKilled: true })];
  t.strictSame(broken({ visits, rounds: rounds() }), ["releases"]);
  t.strictSame(broken({ visits, rounds: rounds({}, "down-up") }), []);
  t.strictSame(broken({ containers, rounds: rounds() }), ["releases"]);
  t.strictSame(broken({ visits, containers, rounds: rounds({ fault: POWER_CUT }) }), []);
  t.strictSame(broken({ rounds: rounds({ after: rest("broken-2") }) }), ["releases"]);
});

t.test("forks", async t => {
  const of = (more: Partial<PlayedRound>, history: Partial<ProjectHistory> = {}) =>
    broken({ ...history, rounds: rounds({ commands: [], after: rest("1"), ...more }, "fork") });
  const harmed = { visits: [visit(1, { error: "502" })] };
  const failed = (output: string) => [command({ code: 1, effect: {}, output })];
  t.strictSame(of({}, { visits: [visit(1)], containers: [container(-5)] }), []);
  t.strictSame(of({}, harmed), ["forks"]);
  t.strictSame(of({}, { containers: [container(5)] }), ["forks"], "the database has restarted");
  t.strictSame(of({ fault: POWER_CUT, commands: failed("not proven") }, harmed), []);
  t.strictSame(of({ commands: failed("not proven") }), ["forks"]);
  const alarm = failed("shop did not start from its backup");
  t.strictSame(of({ fault: POWER_CUT, commands: alarm }), ["forks"]);
});

t.test("rest", async t => {
  const ending = { ...rest("1"), atMs: 0, leftovers: [] };
  t.strictSame(broken({ ending }), []);
  for (const wrong of [{ isWorking: false }, { problems: ["disk/1"] }, { leftovers: ["a lock"] }])
    t.strictSame(broken({ ending: { ...ending, ...wrong } }), ["rest"]);
});

t.test("a seed gives one plan, which soon has all actions and faults", async t => {
  const planOf = (seed: number) => {
    const all = roundsOf(seed);
    return Array.from({ length: 25 }, () => all.next().value);
  };
  const plan = planOf(1);
  t.strictSame(plan, planOf(1));
  t.strictNotSame(plan, planOf(2));
  t.strictSame(
    new Set(plan.flatMap(({ steps }) => steps.map(({ action }) => action))),
    new Set(ACTIONS),
  );
  t.strictSame(new Set(plan.flatMap(({ fault }) => fault?.kind ?? [])), new Set(FAULTS));
});

t.test("a fault that comes after the command has not met it", async t => {
  const at = (startMs: number) => rounds({ fault: POWER_CUT, faulty: { startMs, endMs: 8_000 } });
  const table = meetingsTable(meetingsOf([...at(1_000), ...at(2_000), ...at(6_000)]));
  t.match(table, /^deploy +1 +\. +\. +\. +2 +\./m);
});

t.test("promise: a failover that status names works, with the home's files", async t => {
  const faulty = { startMs: 0, endMs: 1, wasPromised: true };
  const cut = { fault: POWER_CUT, faulty };
  t.strictSame(broken({ rounds: rounds({ ...cut, hasFailedOver: true }) }), []);
  t.strictSame(broken({ rounds: rounds(cut) }), ["promise"]);
  t.strictSame(broken({ rounds: rounds(cut, "drain") }), []);
  const link = { fault: { ...POWER_CUT, kind: "one-link" } } as const;
  t.strictSame(broken({ rounds: rounds(link) }), []);
  t.strictSame(broken({ rounds: rounds({ ...link, hasFailedOver: true }) }), ["promise"]);
  const audit = { atMs: 0, isPromised: true, hasImage: true, original: "a", copy: "a" };
  t.strictSame(broken({ audits: [audit, { ...audit, isPromised: false, hasImage: false }] }), []);
  t.strictSame(broken({ audits: [{ ...audit, hasImage: false }] }), ["promise"]);
  t.strictSame(broken({ audits: [{ ...audit, copy: "b" }] }), ["promise"]);
});

t.test("an undo leaves all stores at the one instant that it has named", async t => {
  const visits = [1, 2, 3, 4, 30].map(n => visit(n, { target: n % 2 ? "postgres" : "uploads" }));
  const stores = ["postgres", "uploads"] as const;
  const restores = [{ stores, toMs: 2_000, startMs: 40_000, endMs: 41_000, isOneMoment: true }];
  const after = (postgres: number[], uploads: number[]) =>
    broken({ visits, restores, readings: [{ atMs: 50_000, contents: { postgres, uploads } }] });
  t.strictSame([after([1], [2]), after([1, 3], [2])], [[], []]);
  t.strictSame(after([1, 3], []), ["undo"], "a row lacks its file");
  t.strictSame(after([1, 3], [2, 4, 30]), ["undo"], "a store has not gone back");
});

t.test("an undo that was undone excuses missing records only until then", async t => {
  const visits = [visit(1), visit(3)];
  const undo = { toMs: 2_000, startMs: 4_000, endMs: 5_000, undoneAtMs: 8_000 };
  const restores = [{ ...undo, stores: ["sqlite"] as const }];
  const backupAt = (atMs: number) =>
    broken({ visits, restores, backups: [{ atMs, contents: { sqlite: [1] }, error: "" }] });
  t.strictSame([backupAt(6_000), backupAt(9_000)], [[], ["backups"]]);
});

t.test("a second undo takes back the first, unless another release came between", async t => {
  const undoTwice = async (secondRelease: number, version = "good") => {
    const [restores, expected]: [Restore[], unknown[]] = [[], []];
    await UNDOING["undo-twice"]({
      restores,
      compose: async (_words, effect) => {
        if (effect !== undefined) expected.push(effect["version"]);
        const release = restores.length === 0 ? 1 : secondRelease;
        const output = `discards all writes since 1970-01-01 00:00:02\nis back at release ${release}`;
        return command({ output });
      },
      deploy: async () => command({ output: "Saved the data\nDeploying release 2" }),
      versions: async () => ({ version }),
      setCache: () => undefined,
      runCron: async () => command({}),
      insist: step => step(),
      healed: async () => undefined,
      trueTime: atMs => atMs,
    });
    return { isUndone: restores[0]?.undoneAtMs !== undefined, expected };
  };
  t.strictSame(await undoTwice(2), { isUndone: true, expected: ["good", "good"] });
  t.strictSame(await undoTwice(3, "broken"), { isUndone: false, expected: [null, null] });
});

t.test("restarts of a service delay the end of its alarm, but not for ever", async t => {
  const messages = [{ atMs: 0, problems: ["tasks/1"] }];
  const until = (atMs: number, played: PlayedRound[]) =>
    broken({ messages, rounds: played, ending: { ...rest("2"), atMs, leftovers: [] } });
  t.strictSame(until(90_000, []), ["truth"]);
  t.strictSame(until(90_000, rounds()), []);
  t.strictSame(until(200_000, rounds()), ["truth"]);
});

t.test("a backup may be missing after a long move", async t => {
  const named = (action: Action, endMs: number) =>
    broken({ rounds: rounds({ after: rest("2", ["backup/db"]), endMs }, action) });
  t.strictSame(named("drain", 64_000), []);
  t.strictSame([named("drain", 30_000), named("deploy", 64_000)], [["truth"], ["truth"]]);
});

t.test("just after a wrong clock, a backup may look old", async t => {
  const jump = rounds({ fault: { ...POWER_CUT, kind: "clock-jump" } });
  const named = (key: string, endMs: number) =>
    broken({ rounds: [...jump, ...rounds({ after: rest("2", [key]), endMs })] });
  t.strictSame(named("backup/db", 30_000), []);
  t.strictSame([named("backup/db", 90_000), named("tasks/1", 30_000)], [["truth"], ["truth"]]);
});
