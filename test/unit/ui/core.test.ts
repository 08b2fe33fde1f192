import t from "tap";
import type { DoctorReport } from "../../../src/model/answers/data-path-status.ts";
import { specChanges } from "../../../src/model/service/spec-changes.ts";
import type { Node, Service, Task } from "../../../src/model/state/rows.ts";
import { duration } from "../../../src/model/text/durations.ts";
import { feedNode, feedService, feedTask } from "../../../src/state/feed/core/objects.ts";
import { Picture } from "../../../src/state/feed/core/picture.ts";
import { firstStep } from "../../../ui/core/charts.ts";
import {
  COLOURS,
  clusterView,
  countText,
  freeOf,
  nameInStack,
  serviceColours,
  stateText,
  taskLabel,
} from "../../../ui/core/cluster.ts";
import { doctorMatrix } from "../../../ui/core/doctor.ts";
import { type ApiEvent, happeningsOf } from "../../../ui/core/events.ts";
import { matches } from "../../../ui/core/filter.ts";
import { TaskLives } from "../../../ui/core/life.ts";
import { LogReader, mergeLines } from "../../../ui/core/log-lines.ts";
import { mayFail, quorumText } from "../../../ui/core/quorum.ts";
import { rolloutOf } from "../../../ui/core/rollout.ts";
import { settingsOf } from "../../../ui/core/settings.ts";
import { certificateText } from "../../../ui/core/site-text.ts";
import { stacksOf } from "../../../ui/core/stacks.ts";
import { bytes } from "../../../ui/core/text.ts";
import { exactly } from "../../support/exactly.ts";
import { aNode, aService, aStatus, aTask } from "../../support/rows.ts";

const META = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
const GIB = 2 ** 30;

/** The state of two hosts: m1 leads, and w1 is down. */
function picture(tasks: readonly Parameters<typeof aTask>[0][]): Picture {
  const made = new Picture();
  const manager = { Role: "manager", Availability: "active" } as const;
  const down = { state: "down", message: "heartbeat failure", addr: "" } as const;
  const nodes = [aNode({ id: "w1", status: down }), aNode({ id: "m1", spec: manager })];
  const spec = {
    Name: "web",
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: { Resources: { Reservations: { NanoCPUs: 5e8, MemoryBytes: GIB } } },
  };
  const service = feedService({ ...aService({ id: "s", spec }), ...META } as Service);
  made.apply({ kind: "reset", index: 1 });
  for (const node of nodes) {
    made.apply({ kind: "put", type: "node", object: feedNode({ ...node, ...META } as Node) });
  }
  if (service !== null) made.apply({ kind: "put", type: "service", object: service });
  for (const task of tasks) {
    const row = { ...aTask({ serviceId: "s", ...task }), ...META } as Task;
    made.apply({ kind: "put", type: "task", object: feedTask(row) });
  }
  made.apply({ kind: "ready", index: 1, cluster: "" });
  const managers = [{ nodeId: "m1", reachable: true }];
  made.apply({ kind: "status", atMs: 0, leader: "m1", managers });
  return made;
}

t.test("hosts show their live tasks and free resources", async t => {
  const err = "no suitable node";
  const view = clusterView(
    picture([
      { id: "b", slot: 10, nodeId: "m1", status: aStatus("starting") },
      { id: "a", slot: 2, nodeId: "m1", status: aStatus("running") },
      { id: "old", slot: 2, nodeId: "m1", desiredState: "shutdown", status: aStatus("failed") },
      { id: "c", slot: 3, status: aStatus("pending", { err }) },
    ]),
  );
  t.strictSame(
    view.hosts.map(({ node, isLeader, tasks }) => [node.id, isLeader, tasks.map(({ id }) => id)]),
    [
      ["m1", true, ["a", "b"]],
      ["w1", false, []],
    ],
  );
  t.match(view.hosts[0], { reservedCpus: 1, reservedMemoryBytes: 2 * GIB });
  t.strictSame(
    view.waiting.map(({ id }) => id),
    ["c"],
  );
  t.match(view.services.get("s"), { running: 1, wanted: 3 });
});

t.test("a completed job is not short of tasks", async t => {
  const jobOf = (state: "running" | "complete" | "failed") => {
    const made = picture([
      { id: "a", nodeId: "m1", desiredState: "complete", status: aStatus(state) },
    ]);
    const spec = { Name: "dump", Mode: { ReplicatedJob: { TotalCompletions: 1 } } };
    const job = feedService({ ...aService({ id: "s", spec }), ...META } as Service);
    if (job !== null) made.apply({ kind: "put", type: "service", object: job });
    return clusterView(made).services.get("s");
  };
  t.match(jobOf("running"), { running: 1, wanted: 1 });
  t.match(jobOf("complete"), { running: 0, wanted: 0 });
  const texts = [jobOf("running"), jobOf("complete")].map(view => view && countText(view));
  t.strictSame(texts, ["1/1", "completed"]);
  t.match(jobOf("failed"), { running: 0, wanted: 1 });
});

t.test("a service that has done its work, or is stopped, lacks no tasks", async t => {
  const made = picture([{ id: "a", nodeId: "m1", status: aStatus("complete") }]);
  const shown = (state: "done" | "failed") => {
    const verdict = { id: "s", name: "web", state, reason: "", missing: 0 };
    const view = clusterView(made, [verdict]).services.get("s");
    return view && [countText(view), view.wanted, view.isShort];
  };
  t.strictSame(shown("done"), ["completed", 0, false]);
  t.strictSame(shown("failed"), ["0/3", 3, true], "a server that has exited does");
  const web = made.tables.service.get("s");
  if (web) made.tables.service.set("s", { ...web, replicas: 0, isStopped: true });
  t.strictSame(shown("failed"), ["stopped", 0, false]);
});

t.test("a task is shown as running only if its container is known to run", async t => {
  const made = picture([
    { id: "a", nodeId: "m1", status: aStatus("running") },
    { id: "b", nodeId: "m1", status: aStatus("running", { isStoppedByHand: true }) },
    { id: "c", nodeId: "w1", status: aStatus("running") },
    { id: "d", nodeId: "w1", status: aStatus("failed") },
    { id: "e", nodeId: "w1", status: aStatus("pending") },
  ]);
  t.strictSame(
    [...made.tables.task.values()].map(task => stateText(task, clusterView(made))),
    ["running", "stopped", "unknown", "failed", "pending"],
  );
});

t.test("a global service that fails everywhere is short of tasks", async t => {
  const made = picture([
    { id: "old", nodeId: "m1", desiredState: "shutdown", status: aStatus("failed") },
    // It waits for the restart delay.
    { id: "new", nodeId: "m1", desiredState: "ready", status: aStatus("ready") },
  ]);
  const spec = { Name: "agent", Mode: { Global: {} } };
  const object = feedService({ ...aService({ id: "s", spec }), ...META } as Service);
  if (object !== null) made.apply({ kind: "put", type: "service", object });
  t.match(clusterView(made).services.get("s"), { running: 0, wanted: 1, isShort: true });
  const done = { id: "s", name: "agent", state: "done", reason: "", missing: 0 } as const;
  t.match(clusterView(made, [done]).services.get("s"), { isShort: false });
});

t.test("a service on a schedule is not short of tasks between its runs", async t => {
  const spec = { Name: "dump", Mode: { Replicated: { Replicas: 1 } } };
  const schedule = { runs: [], suspended: false, skipped: null };
  const row = { ...aService({ id: "s", spec }), ...META, schedule } as unknown as Service;
  const made = picture([]);
  const object = feedService(row);
  if (object !== null) made.apply({ kind: "put", type: "service", object });
  t.match(clusterView(made).services.get("s"), { running: 0, wanted: 0 });
});

t.test("services keep their colours, and share them only if there are too few", async t => {
  const names = Array.from({ length: COLOURS }, (_, i) => `service${i}`);
  t.equal(new Set(serviceColours(names).values()).size, COLOURS);
  t.strictSame(serviceColours([...names].reverse()), serviceColours(names));
  t.equal(serviceColours([...names, "one more"]).size, COLOURS + 1);
});

t.test("the doctor's table shows only affected hosts in a large cluster", async t => {
  const report = (hosts: number): DoctorReport => ({
    hosts: Array.from({ length: hosts }, (_, i) => {
      return { nodeId: `${i}`, hostname: `w${i + 1}`, addr: "", probed: true };
    }),
    ways: [],
    moreFindings: 0,
    findings: [{ what: "vxlan", from: "w2", to: "w1", problem: "no packet", advice: "" }],
  });
  const small = doctorMatrix(report(3));
  t.strictSame([small.hosts, small.isCut], [["w1", "w2", "w3"], false]);
  t.strictSame(
    [small.problemOf("w2", "w1"), small.problemOf("w1", "w2")],
    ["VXLAN: no packet", ""],
  );
  t.strictSame(doctorMatrix(report(200)).hosts, ["w1", "w2"]);
});

t.test("the effect of another manager on the quorum", async t => {
  t.strictSame([1, 2, 3, 4, 5].map(mayFail), [0, 0, 1, 1, 2]);
  t.equal(quorumText(3, 4), "4 managers instead of 3: as before, 1 of them may fail.");
  t.equal(quorumText(3, 2), "2 managers instead of 3: 0 of them may fail instead of 1.");
});

t.test("log lines of several nodes are in the order of their times", async t => {
  const line = (number: number, time: string) => ({
    number,
    time,
    isError: false,
    taskId: "t",
    text: `${number}`,
  });
  const first = [line(1, "2026-01-01T00:00:10.51Z"), line(2, "2026-01-01T00:00:12Z")];
  const newLines = [line(3, "2026-01-01T00:00:10.5Z"), line(4, "2026-01-01T00:00:12Z")];
  const order = (max: number) => mergeLines(first, newLines, max).map(({ number }) => number);
  t.strictSame(order(9), [3, 1, 2, 4]);
  t.strictSame(order(2), [2, 4], "with too many lines the last ones stay");
  const again = first.map(one => ({ ...one, number: one.number + 10 }));
  t.strictSame(mergeLines(first, again, 9), first, "after a break, the same lines come again");
});

t.test("the settings of a service have readable texts, and none is left out", async t => {
  const spec = {
    Name: "web",
    Labels: { team: "shop" },
    TaskTemplate: {
      ContainerSpec: {
        Image: "web:1",
        Args: ["sh", "-c", "sleep 9"],
        Env: ["A=1", "B="],
        User: "app",
        Mounts: [{ Type: "volume", Source: "data", Target: "/data", ReadOnly: true }] as const,
        Secrets: [{ SecretID: "s1", SecretName: "key", File: { Name: "/etc/key" } }],
        StopGracePeriod: 15e9,
      },
      Resources: { Limits: { NanoCPUs: 5e8, MemoryBytes: GIB, Pids: 99 } },
      Networks: [{ Target: "n1" }],
    },
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8_080 }] },
  };
  t.strictSame(
    settingsOf(spec, ref => `net-${ref}`).map(({ name, values }) => [name, ...values]),
    [
      ["Image", "web:1"],
      ["Command", 'sh -c "sleep 9"'],
      ["Variables", "A=1", "B="],
      ["Ports", "8080 → 80/tcp"],
      ["Networks", "net-n1"],
      ["Mounts", "volume data → /data (read-only)"],
      ["Secrets", "key → /etc/key"],
      ["Limits", "0.5 CPU", "1 GiB"],
      [
        "Updates",
        "1 at a time, the old task stops first, failures within 5 s count, pause on the first failure",
      ],
      ["Labels", "team=shop"],
      ["User", "app"],
      ["StopGracePeriod", "15 s"],
      ["Resources.Limits.Pids", "99"],
    ],
  );
});

t.test("events of the cluster and failures of tasks are one list, the newest first", async t => {
  const made = picture([
    { id: "f", slot: 2, nodeId: "m1", status: aStatus("failed", { timestampMs: 20, exitCode: 1 }) },
  ]);
  const event = (Type: string, ID: string, atMs: number, more = {}): ApiEvent => ({
    Type,
    Action: "update",
    timeNano: atMs * 1e6,
    Actor: { ID, Attributes: { name: `name-${ID}`, ...more } },
  });
  const events = [
    event("service", "s", 10, { "image.old": "web:1", "image.new": "web:2" }),
    event("node", "w1", 30, { "state.old": "ready", "state.new": "down" }),
    event("service", "removed", 5),
  ];
  t.strictSame(happeningsOf(events, made), [
    {
      atMs: 30,
      isBad: true,
      what: "node name-w1",
      text: "updated, state ready → down",
      link: "#/hosts/w1",
    },
    { atMs: 20, isBad: true, what: "task web.2", text: "failed: exit code 1", link: "#/tasks/f" },
    {
      atMs: 10,
      isBad: false,
      what: "service name-s",
      text: "updated, image web:1 → web:2",
      link: "#/services/s",
    },
    { atMs: 5, isBad: false, what: "service name-removed", text: "updated", link: "" },
  ]);
});

t.test("free is what tasks neither reserve nor use", async t => {
  t.equal(freeOf(4, 1, undefined), 3, "without a measurement, only reservations count");
  t.equal(freeOf(4, 1, 0.5), 3, "reserved processors are not free, even if they are idle");
  t.equal(freeOf(4, 0, 4), 0, "a host that is busy without reservations has nothing free");
  t.equal(freeOf(4, 0, 4.2), 0);
});

t.test("services are grouped by stack, with names that are short and unique", async t => {
  const made = picture([]);
  for (const [name, stack] of [
    ["shop_web", "shop"],
    ["shop_db", "shop"],
    ["blog_db", "blog"],
  ]) {
    const Labels = { "com.docker.stack.namespace": stack ?? "" };
    const spec = { Name: name ?? "", Labels };
    const object = feedService({ ...aService({ id: name ?? "", spec }), ...META } as Service);
    if (object !== null) made.apply({ kind: "put", type: "service", object });
  }
  const { services } = clusterView(made);
  t.strictSame(
    stacksOf(services.values()).map(({ name, services: some }) => [
      name,
      ...some.map(({ service, shortName }) => `${nameInStack(service)} ${shortName}`),
    ]),
    [
      ["blog", "db blog_db"],
      ["shop", "db shop_db", "web shop_web"],
      ["", "web web"],
    ],
  );
});

t.test("a task of a removed service has a readable label", async t => {
  const made = picture([{ id: "a", serviceId: "gone", slot: 2 }]);
  const task = made.tables.task.get("a");
  t.equal(task && taskLabel(task, undefined), "task of a removed service");
});

t.test("texts", async t => {
  t.strictSame([0, 59_000, 3_600_000, 90_061_000].map(duration), ["0 s", "59 s", "1 h", "1 d 1 h"]);
  t.strictSame([0, 2_048, 5 * 2 ** 20, 1.5 * GIB, 2_048 * GIB].map(bytes), [
    "0 MiB",
    "2 KiB",
    "5 MiB",
    "1.5 GiB",
    "2 TiB",
  ]);
  t.ok(matches("WEB shop", "web", "shop/web:1"));
  t.notOk(matches("web w1", "web"));
});

t.test("a rollout names its next conditions and their time", async t => {
  const spec = {
    Name: "web",
    UpdateConfig: { Parallelism: 1, Delay: 10e9, Monitor: 5e9 },
    Labels: { "swarmd.update.deadline": "1m" },
  };
  const row = aService({ id: "s", spec });
  const updating = { state: "updating", startedAtMs: 100_000, completedAtMs: 0, message: "" };
  const service = feedService({ ...row, ...META, updateStatus: updating } as Service);
  const stepsAt = (...tasks: readonly (readonly [string, number, number])[]): unknown => {
    const told = tasks.map(([state, createdAtMs, timestampMs], i) => {
      const status = aStatus(state as "running", { timestampMs });
      return feedTask({
        ...aTask({ id: `t${i}`, slot: i + 1, status }),
        ...META,
        createdAtMs,
      } as Task);
    });
    if (service === null) return null;
    const rollout = rolloutOf(service, spec, told);
    return rollout?.steps.map(
      ({ text, untilMs }) => `${rollout.done}/${rollout.all} ${text} ${untilMs}`,
    );
  };
  const old = ["running", 1_000, 2_000] as const;
  t.strictSame(stepsAt(["starting", 101_000, 102_000], old, old), [
    "0/3 web.1 is starting and not yet running 161000",
    "0/3 2 tasks to go, the next one after that null",
  ]);
  t.strictSame(stepsAt(["running", 101_000, 104_000], old, old), [
    "1/3 2 tasks to go, the next one 114000",
  ]);
  const last = stepsAt(["running", 101_000, 104_000], ["running", 115_000, 118_000]);
  // The monitor period is longer than the delay.
  t.strictSame(last, ["2/2 All tasks are updated, and the last one is being monitored 129000"]);
});

t.test("a rollout does not count a host on which the service has ended", async t => {
  const spec = { Name: "agent", Mode: { Global: {} } };
  const updateStatus = { state: "updating", startedAtMs: 100_000, completedAtMs: 0, message: "" };
  const service = feedService({ ...aService({ id: "s", spec }), ...META, updateStatus } as Service);
  const at = (nodeId: string, createdAtMs: number, fields: object): ReturnType<typeof feedTask> => {
    return feedTask({
      ...aTask({ id: nodeId, nodeId, slot: 0, ...fields }),
      ...META,
      createdAtMs,
    } as Task);
  };
  const tasks = [
    at("w1", 101_000, { status: aStatus("running") }),
    at("drained", 1_000, { desiredState: "shutdown", status: aStatus("shutdown") }),
  ];
  t.match(service && rolloutOf(service, spec, tasks), {
    done: 1,
    all: 1,
    steps: exactly([{ text: "All tasks are updated, and the last one is being monitored" }]),
  });
});

t.test("differences of two specs compare variables by name", async t => {
  const spec = (Image: string, Env: readonly string[], Replicas: number): object => ({
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image, Env } },
  });
  t.strictSame(specChanges(spec("a:1", ["X=1", "Y=a=b"], 2), spec("a:2", ["NEW=1", "Y=a=b"], 2)), [
    { what: "Image", before: "a:1", after: "a:2" },
    { what: "Env X", before: "1", after: null },
    { what: "Env NEW", before: null, after: "1" },
  ]);
});

t.test("values that the cluster adds are not differences", t => {
  const Labels = { "com.docker.stack.image": "a:1" };
  const Mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };
  t.strictSame(specChanges({ Labels, Mode }, { Labels: {}, Mode: { ReplicatedJob: {} } }), []);
  t.end();
});

t.test("log lines are read from any chunks, without colours", async t => {
  const details = "com.docker.swarm.node.id=n,com.docker.swarm.task.id=t1";
  const frame = (stream: number, text: string): Buffer => {
    const data = Buffer.from(`2026-12-18T17:00:00.000000000Z ${details} ${text}\n`);
    const header = Buffer.alloc(8);
    header.writeUInt8(stream);
    header.writeUInt32BE(data.length, 4);
    return Buffer.concat([header, data]);
  };
  const bytes = Buffer.concat([frame(1, "\u001b[32mgrün\u001b[0m <b>"), frame(2, "")]);
  for (const size of [1, 7, bytes.length]) {
    const reader = new LogReader(false);
    const lines = [];
    for (let i = 0; i < bytes.length; i += size)
      lines.push(...reader.push(bytes.subarray(i, i + size)));
    t.match(
      lines,
      exactly([
        { taskId: "t1", text: "grün <b>", isError: false, time: /^2026/ },
        { taskId: "t1", text: "", isError: true },
      ]),
    );
  }
});

t.test(
  "a line without details belongs to the task before, and an empty frame only counts",
  async t => {
    const frame = (text: string): Buffer =>
      Buffer.from([1, 0, 0, 0, 0, 0, 0, text.length, ...Buffer.from(text)]);
    const texts = [
      "1Z com.docker.swarm.task.id=a one\n",
      "",
      "2Z  two\n",
      "3Z com.docker.swarm.task.id=b \n",
    ];
    const reader = new LogReader(false);
    const lines = reader.push(Buffer.concat([...texts, "Error grabbing logs: gone\n"].map(frame)));
    t.strictSame(
      lines.map(({ number, taskId, text }) => `${number} ${taskId} ${text}`),
      ["1 a one", "3 a two", "4 b ", "5  Error grabbing logs: gone"],
    );
  },
);

t.test("a task's life begins with the first known state", async t => {
  const lives = new TaskLives();
  const at = (state: "preparing" | "running" | "failed", timestampMs: number, exitCode = 0) =>
    feedTask({
      ...aTask({ id: "t", status: aStatus(state, { timestampMs, exitCode }) }),
      ...META,
      createdAtMs: 1,
    } as Task);
  const [first, second, third] = [at("preparing", 2), at("running", 3), at("failed", 4, 1)];
  t.strictSame(
    lives.of(second).map(({ state }) => state),
    ["created", "running"],
    "a new task has only its first states",
  );
  lives.note({ type: "task", before: first, after: second, atMs: 3 });
  lives.note({ type: "task", before: second, after: third, atMs: 4 });
  lives.note({ type: "task", before: null, after: third, atMs: 9 });
  t.strictSame(
    lives.of(third).map(({ state, text }) => `${state} ${text}`.trim()),
    [...["created", "preparing", "running", "failed exit code 1"]],
  );
});

t.test("a certificate is valid, expired, awaited or missing", async t => {
  const text = (expiresAtMs: number, nextTryMs: number): string =>
    certificateText({ expiresAtMs, nextTryMs }, 60_000);
  t.equal(text(180_000, 0), "expires in 2 min");
  t.equal(text(60_000, 0), "expired");
  t.equal(text(0, 85_000), "next try in 25 s");
  t.equal(text(0, 30_000), "none");
});

t.test("a chart begins with its first value, which may be zero", async t => {
  const figures = { requests: [null, null, 0, 4], median: [null, null, null, 9], p95: [null] };
  t.equal(firstStep([{ kind: "site", name: "a.test", owner: "web", figures }]), 2);
  t.equal(firstStep([]), 0);
});
