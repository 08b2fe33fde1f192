import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { stripVTControlCharacters } from "node:util";
import t from "tap";
import { addWatchCommands } from "../../../cli/commands/watch.ts";
import { eventOf, formatEvent, matchesEvent, shortEvent } from "../../../cli/watch/events.ts";
import {
  draw,
  FIRST_SCREEN,
  type Key,
  press,
  type Screen,
  shownRows,
  table,
} from "../../../cli/watch/screen.ts";
import {
  hostTable,
  serviceTable,
  summary,
  taskDetails,
  taskTable,
} from "../../../cli/watch/tables.ts";
import type { FeedObjects } from "../../../src/state/feed/core/objects.ts";
import { Picture } from "../../../src/state/feed/core/picture.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const NOW = Date.parse("2026-01-02T03:04:05Z");
const GIB = 2 ** 30;

function node(id: string, change: Partial<FeedObjects["node"]> = {}): FeedObjects["node"] {
  return {
    id,
    name: id,
    role: "worker",
    availability: "active",
    state: "ready",
    message: "",
    addr: "10.0.0.1",
    engine: "28",
    cpus: 4,
    memoryBytes: 8 * GIB,
    ...change,
  };
}

function service(id: string, change: Partial<FeedObjects["service"]> = {}): FeedObjects["service"] {
  return {
    id,
    name: id,
    stack: "",
    mode: "replicated",
    replicas: 2,
    image: "app:1@sha256:1",
    ports: [],
    reservedCpus: 0.5,
    reservedMemoryBytes: GIB,
    specVersion: 1,
    updatedAtMs: NOW,
    update: null,
    waits: "",
    ...change,
  };
}

function task(id: string, change: Partial<FeedObjects["task"]> = {}): FeedObjects["task"] {
  return {
    id,
    serviceId: "web",
    specVersion: 1,
    slot: 1,
    nodeId: "w1",
    desired: "running",
    state: "running",
    message: "",
    err: "",
    createdAtMs: NOW - 60_000,
    sinceMs: NOW - 60_000,
    containerId: "c",
    exitCode: 0,
    ...change,
  };
}

/** A cluster with the leader m1. w2 is down, and web has one of its two replicas. */
function picture(): Picture {
  const one = new Picture();
  for (const object of [node("m1"), node("w1"), node("w2", { state: "down" })]) {
    one.apply({ kind: "put", type: "node", object });
  }
  one.apply({ kind: "put", type: "service", object: service("web") });
  one.apply({ kind: "put", type: "task", object: task("t1") });
  const err = "no suitable node (2 GiB memory asked)";
  const waiting = task("t2", { slot: 2, nodeId: "", state: "pending", err });
  one.apply({ kind: "put", type: "task", object: waiting });
  one.apply({ kind: "ready", index: 7, cluster: "" });
  const managers = [{ nodeId: "m1", reachable: true }];
  one.apply({ kind: "status", atMs: NOW, leader: "m1", managers });
  return one;
}

t.test("top shows tables of the cluster", async t => {
  const one = picture();
  t.equal(summary(one), "2/3 hosts ready, leader m1, 1 services, 1 tasks running");
  const used = { cpus: 0.25, memoryBytes: GIB / 2 };
  const usage = { hosts: new Map([["w1", used]]), tasks: new Map([["t1", used]]) };
  t.strictSame(table(hostTable(one, usage), 80, null), [
    "HOST  ROLE    STATE  TASKS  CPU    RESERVED  MEMORY  RESERVED  DISK FREE  INODES",
    "m1    leader  ready  0      -/4    0         -/8G    0G        -          -",
    "w1    worker  ready  1      0.3/4  0.5       0.5/8G  1G        -          -",
    "w2    worker  down   0      -/4    0         -/8G    0G        -          -",
  ]);
  t.strictSame(table(serviceTable(one, NOW, usage), 80, null), [
    "SERVICE  MODE        REPLICAS  CPU   MEMORY  IMAGE  STATUS",
    "web      replicated  1/2       0.25  512M    app:1  web.2: no suitable node (2 …",
  ]);
  t.strictSame(table(taskTable(one, NOW, usage), 70, null), [
    "TASK   HOST  STATE    SINCE           CPU   MEMORY  WHY",
    "web.1  w1    running  About a minute  0.25  512M",
    "web.2        pending  About a minute  -     -       no suitable node …",
  ]);
});

t.test("a task on a host that is down does not count as running", async t => {
  const one = picture();
  one.apply({ kind: "put", type: "task", object: task("lost", { nodeId: "w2" }) });
  t.match(summary(one), /, 1 tasks running$/);
  t.match(serviceTable(one, NOW).rows, exactly([{ cells: /^web,replicated,1\/2,/ }]));
});

t.test("top counts the tasks that should run as `service ls` does", async t => {
  const one = picture();
  for (const object of [
    service("agent", { mode: "global", replicas: null }),
    service("dump", { mode: "replicated-job", replicas: 1 }),
  ]) {
    one.apply({ kind: "put", type: "service", object });
  }
  const agent = { serviceId: "agent", slot: 0 };
  for (const object of [
    task("a1", agent),
    task("a2", { ...agent, state: "preparing" }),
    task("d1", { serviceId: "dump", desired: "complete", state: "complete" }),
  ]) {
    one.apply({ kind: "put", type: "task", object });
  }
  t.match(
    serviceTable(one, NOW).rows,
    exactly([
      { ref: "agent", isBad: false, cells: /^agent,global,1\/1,/ },
      { ref: "dump", isBad: false, cells: /^dump,replicated-job,0\/0,/ },
      { ref: "web", isBad: true },
    ]),
  );
});

t.test("each step of a task is an event with a reason", async t => {
  const one = picture();
  const said = (object: FeedObjects["task"]): string => {
    const change = one.apply({ kind: "put", type: "task", object, index: 8, atMs: NOW });
    const event = change === null ? null : eventOf(one, change);
    return event === null ? "" : formatEvent(event).replace("2026-01-02T03:04:05.000Z ", "");
  };
  const t3 = task("t3", { state: "new", nodeId: "" });
  t.equal(said(t3), "task created t3 (name=web.1, service=web)");
  t.equal(
    said({ ...t3, nodeId: "w1", state: "assigned" }),
    "task placed t3 (name=web.1, service=web, node=w1)",
  );
  t.equal(
    said({ ...t3, nodeId: "w1", state: "failed", err: "task: non-zero exit (3)" }),
    "task failed t3 (name=web.1, service=web, node=w1, error=task: non-zero exit (3))",
  );
  t.equal(
    said(task("t1", { desired: "shutdown" })),
    "task ending t1 (name=web.1, service=web, node=w1)",
  );
  t.equal(
    said(task("t1", { desired: "shutdown", message: "x" })),
    "",
    "a new message alone is not an event",
  );
  const scaled = service("web", { replicas: 5 });
  const change = one.apply({ kind: "put", type: "service", object: scaled, atMs: NOW });
  const event = change === null ? null : eventOf(one, change);
  t.match(event, { action: "update", attributes: { "replicas.old": "2", "replicas.new": "5" } });
  const matches = (...filters: [string, string[]][]): boolean =>
    event !== null && matchesEvent(event, new Map(filters));
  t.strictSame(
    [
      matches(["service", ["web"]]),
      matches(["type", ["task", "service"]]),
      matches(["event", ["x"]]),
    ],
    [true, true, false],
  );
});

t.test("the filter of a service finds its tasks on a host whose name has dots", async t => {
  const one = picture();
  one.apply({ kind: "put", type: "node", object: node("w3", { name: "w3.example.com" }) });
  const object = task("t3", { slot: 0, nodeId: "w3" });
  const change = one.apply({ kind: "put", type: "task", object, atMs: NOW });
  const event = change === null ? null : eventOf(one, change);
  t.match(event, { attributes: { name: "web.w3.example.com" } });
  t.ok(event !== null && matchesEvent(event, new Map([["service", ["web"]]])));
});

t.test("a filter that no event can match is refused", async t => {
  for (const [filter, text] of [
    ["colour=red", /^invalid filter 'colour=red': use type=/],
    ["type=tasks", /^invalid type 'tasks': use node, service, task, /],
  ] as const) {
    const { error } = await runProgram("/none", ["events", "--filter", filter], addWatchCommands);
    t.match(error?.message, text);
  }
});

t.test("keys choose what the screen shows", async t => {
  const one = picture();
  const parts = { summary: summary(one), hosts: hostTable(one), list: serviceTable(one, NOW) };
  const row = parts.list.rows[0] ?? null;
  const after = (screen: Screen, ...keys: Key[]): Screen =>
    keys.reduce((now, key) => press(now, key, row).screen, screen);
  t.match(after(FIRST_SCREEN, { name: "tab" }), { list: "tasks" });
  t.match(after(FIRST_SCREEN, { name: "return" }), { list: "tasks", filter: "web." });
  const typing = [{ sequence: "/" }, { sequence: "q" }, { name: "return" }];
  t.match(
    after(FIRST_SCREEN, ...typing),
    { filter: "q", isTyping: false },
    "while the user types a filter, q is a letter",
  );
  t.equal(press(FIRST_SCREEN, { name: "q" }, row).action, "quit");
  t.equal(press(FIRST_SCREEN, { name: "x" }, row).action, "shell");
  const rowOf = (cell: string) => ({ ref: cell, service: "", cells: [cell], isBad: false });
  const cells = { header: ["CPU"], rows: ["0.4", "-", "12", "0.15"].map(rowOf) };
  const sorted = shownRows(cells, { ...FIRST_SCREEN, sortBy: 0 });
  t.strictSame(
    sorted.map(({ ref }) => ref),
    ["12", "0.4", "0.15", "-"],
    "the largest number is first",
  );
  const lines = draw(parts, FIRST_SCREEN, { columns: 40, rows: 24 });
  const plain = lines.map(stripVTControlCharacters);
  t.ok(
    plain.every(line => line.length <= 40),
    "in a narrow terminal no line is too long",
  );
  t.match(plain.join("\n"), /web +replicated +1\/2/);
});

t.test("a reader whose connection breaks misses nothing", async t => {
  const put = (id: string, index?: number): object => {
    return { kind: "put", type: "task", object: task(id), index, atMs: NOW };
  };
  const answers = [
    // The connection breaks within commit 8, whose second task is t2.
    [{ kind: "reset", index: 7 }, { kind: "ready", index: 7, cluster: "" }, put("t1", 8)],
    // The connection breaks within a new snapshot.
    [
      { kind: "resumed", index: 7, cluster: "" },
      put("t1", 8),
      put("t2", 8),
      { kind: "reset", index: 9 },
      put("t1"),
    ],
  ];
  const asked: (string | undefined)[] = [];
  const folder = mkdtempSync(join(tmpdir(), "swarmd-watch-"));
  const server = createServer(({ url }, response) => {
    if (url?.startsWith("/events")) return void response.writeHead(200).flushHeaders();
    const lines = answers[asked.length];
    asked.push(url?.replace(/^.*\/watch/, ""));
    if (lines === undefined) response.writeHead(400).end(JSON.stringify({ message: "enough" }));
    else response.end(lines.map(line => `${JSON.stringify(line)}\n`).join(""));
  });
  await new Promise<void>(resolve => server.listen(join(folder, "s"), resolve));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  const { out, error } = await runProgram(join(folder, "s"), ["events"], addWatchCommands);
  t.match(error, { message: /enough/ });
  t.strictSame(asked, ["", "?since=7", ""]);
  t.strictSame(out.match(/created t\d/g), ["created t1", "created t2"]);
});

t.test("events go on when the manager has restarted, and end when it was demoted", async t => {
  const put = (id: string) => ({
    kind: "put",
    type: "task",
    object: task(id),
    index: 8,
    atMs: NOW,
  });
  const ready = [
    { kind: "reset", index: 7 },
    { kind: "ready", index: 7, cluster: "" },
  ];
  const starting = "Manager is being prepared";
  const answers = [[...ready, put("t1")], starting, [...ready, put("t2")], "Worker nodes can't"];
  let answer: (typeof answers)[number] | undefined;
  const folder = mkdtempSync(join(tmpdir(), "swarmd-watch-"));
  const server = createServer(({ url = "" }, response) => {
    if (url.startsWith("/events")) return void response.writeHead(200).flushHeaders();
    if (url.endsWith("/status")) {
      const node = { localNodeState: "active", isManager: answer === starting };
      return response.end(JSON.stringify({ node }));
    }
    answer = answers.shift();
    if (typeof answer === "object") {
      return response.end(answer.map(line => `${JSON.stringify(line)}\n`).join(""));
    }
    return response.writeHead(503).end(JSON.stringify({ message: answer }));
  });
  await new Promise<void>(resolve => server.listen(join(folder, "s"), resolve));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  const { out, error } = await runProgram(join(folder, "s"), ["events"], addWatchCommands);
  t.strictSame(out.match(/created t\d/g), ["created t1", "created t2"]);
  t.match(error, { message: /Worker nodes can't/ });
});

t.test("events --since begins with the past", async t => {
  const one = (id: string, change: Partial<FeedObjects["task"]>) => ({
    kind: "put",
    type: "task",
    object: task(id, { createdAtMs: 20_000, sinceMs: 30_000, ...change }),
  });
  const failed = { state: "failed", err: "exit", slot: 2 };
  const state = [
    { kind: "reset", index: 7 },
    { kind: "put", type: "service", object: service("web") },
    ...[one("t1", failed), one("old", { createdAtMs: 1_000, sinceMs: 2_000 })],
    { kind: "ready", index: 7, cluster: "" },
    { ...one("t3", { slot: 3 }), index: 8, atMs: 40_000 },
  ];
  const past = {
    Type: "service",
    Action: "update",
    scope: "swarm",
    time: 25,
    timeNano: 25e9,
    Actor: { ID: "web", Attributes: { name: "web" } },
  };
  const asked: string[] = [];
  let isFirst = true;
  const server = createServer(({ url = "" }, response) => {
    asked.push(url);
    if (url.startsWith("/events")) return response.end(`${JSON.stringify(past)}\n`);
    if (!isFirst) return response.writeHead(400).end("{}");
    isFirst = false;
    return response.end(state.map(line => `${JSON.stringify(line)}\n`).join(""));
  });
  const socket = join(t.testdir(), "s");
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => server.close());
  const { out } = await runProgram(socket, ["events", "--since", "10"], addWatchCommands);
  const told = [...out.matchAll(/Z (\w+ \w+) (\w+)/g)].map(([, what, id]) => `${what} ${id}`);
  t.strictSame(told, [
    "task created t1",
    "service update web",
    "task failed t1",
    "task created t3",
  ]);
  t.match(asked[1], /^\/events\?since=10&until=\d+&filters=/);
});

t.test("a terminal shows events without ids", async t => {
  const attributes = { name: "web.2", service: "web", node: "w1", error: "exit (1)" };
  const event = { timeMs: NOW, type: "task", action: "failed", id: "b76qf8bv", attributes };
  t.match(shortEvent(event), /^2026-01-0\d \d\d:\d\d:05 task web\.2 failed on w1: exit \(1\)$/);
  const scaled = { name: "web", "replicas.old": "1", "replicas.new": "2" };
  const update = { ...event, type: "service", action: "update", attributes: scaled };
  t.match(shortEvent(update), / service web update \(replicas 1 → 2\)$/);
});

t.test("the filter that Enter sets ends with the next list", async t => {
  const one = picture();
  const row = serviceTable(one, NOW).rows[0] ?? null;
  const after = (...names: string[]): Screen =>
    names.reduce((now, name) => press(now, { name, sequence: name }, row).screen, FIRST_SCREEN);
  t.match(after("return", "tab"), { list: "events", filter: "" });
  t.match(
    after("/", "w", "return", "tab"),
    { list: "tasks", filter: "w" },
    "a typed filter stays when another list is shown",
  );
});

t.test("top describes a task", async t => {
  const one = picture();
  const old = task("t0", { slot: 2, state: "failed", err: "non-zero exit (1)", createdAtMs: 1 });
  one.apply({ kind: "put", type: "task", object: { ...old, desired: "shutdown" } });
  const row = taskTable(one, NOW).rows.find(({ ref }) => ref === "t2") ?? null;
  const { screen } = press({ ...FIRST_SCREEN, list: "tasks" }, { name: "return" }, row);
  t.match(screen, { list: "task", task: "t2" });
  const details = table(taskDetails(one, "t2", { nowMs: NOW, columns: 40 }), 40, null).join("\n");
  t.match(details, /^TASK +web\.2 {2}t2\nState +pending, since About a\n +minute/);
  t.match(
    details,
    /\nWhy +no suitable node \(2 GiB\n +memory asked\)\n/,
    "a long reason is wrapped and not cut",
  );
  t.match(details, /\nBefore +failed [^:]+:\n +non-zero exit \(1\)/);
  t.match(press(screen, { name: "escape" }, row).screen, { list: "tasks" });
  t.match(
    taskDetails(one, "nosuch", { nowMs: NOW, columns: 40 }).rows,
    exactly([{ cells: exactly(["State", "gone"]) }]),
  );
});

t.test("top shows the whole reason of the selected task", async t => {
  const one = picture();
  const parts = { summary: "", hosts: hostTable(one), list: taskTable(one, NOW) };
  const screen: Screen = { ...FIRST_SCREEN, list: "tasks", selected: 1, sortBy: 0 };
  const lines = draw(parts, screen, { columns: 60, rows: 24 }).map(stripVTControlCharacters);
  t.ok(lines.includes("no suitable node (2 GiB memory asked)"));
  t.ok(
    lines.some(line => line.startsWith("TASK↓")),
    "the title of the sorted column has a mark",
  );
});

t.test("top asks before it changes a service", async t => {
  const row = taskTable(picture(), NOW).rows[0] ?? null;
  const keys = (...names: string[]) => {
    let now: ReturnType<typeof press> = { screen: FIRST_SCREEN, action: null };
    for (const name of names) now = press(now.screen, { name, sequence: name }, row);
    return now;
  };
  t.match(keys("n", "1", "x", "2"), { action: null, screen: { ask: { answer: "12" } } });
  const scaled = { change: "scale", service: "web", answer: "3" };
  t.match(keys("n", "3", "return"), { action: "scale", screen: { ask: scaled } });
  t.match(keys("n", "return"), { action: null, screen: { ask: null } });
  t.match(keys("r"), { action: null, screen: { ask: { change: "restart", service: "web" } } });
  t.match(keys("r", "n"), { action: null, screen: { ask: null } });
  t.match(keys("b", "y"), { action: "rollback", screen: { ask: { service: "web" } } });
  t.match(keys("?"), { screen: { list: "keys" } });
});

t.test("top acts, and ends at once", async t => {
  const one = { ID: "web", Version: { Index: 7 }, Spec: { Mode: { Replicated: { Replicas: 1 } } } };
  const state = [
    { kind: "reset", index: 7 },
    { kind: "put", type: "service", object: service("web") },
    { kind: "ready", index: 7, cluster: "" },
  ];
  const sent: unknown[] = [];
  const server = createServer(async (request, response) => {
    const { url = "" } = request;
    if (url.includes("/watch")) {
      response.write(state.map(line => `${JSON.stringify(line)}\n`).join(""));
      return;
    }
    if (url.includes("/events")) {
      response.end();
      return;
    }
    if (url.includes("/problems")) {
      const down = { key: "host/w1", kind: "host", level: "urgent", text: "Host w1 is down" };
      response.end(JSON.stringify([{ ...down, detail: "" }]));
      return;
    }
    const body = await text(request);
    if (body !== "") sent.push(JSON.parse(body));
    response.end(JSON.stringify(url.includes("/update") ? {} : url.includes("/usage") ? {} : one));
  });
  const socket = join(t.testdir(), "s");
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  const stdin = new PassThrough();
  let shown = "";
  let pauses = 0;
  const press = (key: string): boolean => stdin.write(key);
  const steps: readonly (readonly [sign: RegExp, act: () => unknown])[] = [
    [/! Host w1 is down.*web +replicated/s, () => press("n")],
    [/Replicas of web: _/, () => press("4\r")],
    [/web scaled to 4/, () => press("q")],
  ];
  let step = 0;
  const { error } = await runProgram(socket, ["top"], (program, context) => {
    const raw = (text: string): void => {
      shown = stripVTControlCharacters(text);
      const [sign, act] = steps[step] ?? [];
      if (sign?.test(shown) !== true) return;
      step += 1;
      act?.();
    };
    const sleep = async (ms: number): Promise<void> => {
      pauses = Math.max(pauses, ms);
      await setImmediate();
    };
    const streams = { ...context.streams, stdin };
    addWatchCommands(program, { ...context, raw, sleep, streams, stdoutIsTty: true });
  });
  t.equal(error, null);
  t.equal(step, steps.length, shown);
  t.match(sent, exactly([{ Mode: { Replicated: { Replicas: 4 } } }]));
  t.ok(pauses <= 200, "after `q` no wait keeps the program running");
});
