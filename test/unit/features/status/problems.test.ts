import t from "tap";
import { addStatusCommand } from "../../../../cli/commands/status.ts";
import { GIB, MS_PER_DAY, MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { mayLastUnlisted } from "../../../../src/features/status/core/problems/kinds.ts";
import {
  type ProblemFacts,
  problemsOf,
} from "../../../../src/features/status/core/problems/problems.ts";
import { problemsFor } from "../../../../src/features/status/core/problems/sight.ts";
import type { BackupView } from "../../../../src/model/answers/bucket-views.ts";
import type { SiteView } from "../../../../src/model/answers/edge-view.ts";
import type { Problem } from "../../../../src/model/answers/problem.ts";
import type { ServiceSpec } from "../../../../src/model/api/service-spec.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import { BUCKET_ID } from "../../../../src/model/state/bucket-rows.ts";
import type { Release } from "../../../../src/model/state/release-rows.ts";
import type { Node, Service, Task } from "../../../../src/model/state/rows.ts";
import { completedText, rolledBackText } from "../../../../src/model/state/update-text.ts";
import { slotVolumeId } from "../../../../src/model/volumes/slot-volumes.ts";
import { ENGINE_LOST_TEXT } from "../../../../src/worker/core/task-machine.ts";
import { fakeDaemon, runProgram } from "../../../support/cli-rig.ts";
import { aSpec } from "../../../support/control-calls.ts";
import { DataCluster } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { MemoryStore } from "../../../support/memory-store.ts";
import { aCluster, aNode, aService, aStatus, aTask, createService } from "../../../support/rows.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const MANAGERS = ["m1", "m2", "m3"];
const ONCE = { TaskTemplate: { RestartPolicy: { Condition: "on-failure" } } } as const;
const DOWN = { state: "down", message: "heartbeat failure", addr: "" } as const;
const SITE: SiteView = {
  host: "a.test",
  path: "",
  service: "web",
  serviceId: "s",
  problem: "5xx",
  target: 80,
  running: 1,
  wanted: 1,
  expiresAtMs: 0,
  nextTryMs: 0,
};
const BACKUP: BackupView = {
  name: "shop_db",
  service: "db",
  schedule: "",
  problem: "late",
  pauseLimitMs: 0,
  last: null,
  failure: null,
  dueMs: 0,
  lateAtMs: 0,
  check: null,
  checkDueMs: null,
  isBusy: false,
  isChecking: false,
  isLost: false,
};

/** Three managers, a worker, and the service `web` with one replica and no task yet. */
class Cluster {
  readonly clock = new VirtualClock();
  readonly store = new MemoryStore(this.clock);
  #tasks = 0;

  constructor(service: Partial<Service> = {}) {
    for (const id of [...MANAGERS, "w1"]) {
      const spec = { Role: id === "w1" ? "worker" : "manager", Availability: "active" } as const;
      this.store.put({ op: "create", table: "nodes", row: aNode({ id, spec }) });
    }
    const spec = aSpec("web", { Mode: { Replicated: { Replicas: 1 } } });
    this.store.put(...createService(aService({ id: "s", spec, ...service })));
  }

  add(fields: Partial<Task> = {}): this {
    this.#tasks += 1;
    this.clock.advance(1);
    const usual = { serviceId: "s", serviceName: "web", nodeId: "w1", status: aStatus("running") };
    const row = aTask({ id: `t${this.#tasks}`, ...usual, ...fields });
    this.store.put({ op: "create", table: "tasks", row });
    return this;
  }

  addFailed(fields: Partial<Task> = {}): this {
    const status = aStatus("failed", { exitCode: 3 });
    return this.add({ status, desiredState: "shutdown", endedAtMs: this.clock.nowMs(), ...fields });
  }

  addRelease(number: number, state: Release["state"]): this {
    const lists = { services: [], watched: [], changes: [] };
    const failure = { service: "web", reason: "why", jobs: [] };
    const row = { id: `shop/${number}`, stack: "shop", number, by: "", state, failure, ...lists };
    this.store.put({ op: "create", table: "releases", row: { ...row, origin: "compose up" } });
    return this;
  }

  setNode(id: string, fields: Partial<Node>): this {
    this.store.put({ op: "patch", table: "nodes", id, fields });
    return this;
  }

  after(minutes: number): this {
    this.clock.advance(minutes * MS_PER_MINUTE);
    return this;
  }

  problems(facts: Partial<ProblemFacts> = {}): readonly Problem[] {
    const usual = {
      nowMs: this.clock.nowMs(),
      managers: managers(),
      sites: [],
      backups: [],
      certificates: [],
    };
    return problemsOf(this.store.view, { ...usual, ...facts });
  }

  lines(facts: Partial<ProblemFacts> = {}): readonly string[] {
    return this.problems(facts).map(({ level, text, detail }) => `${level}: ${text}: ${detail}`);
  }
}

function managers(away: readonly string[] = [], ids = MANAGERS): ProblemFacts["managers"] {
  return ids.map(nodeId => ({
    nodeId,
    leader: nodeId === "m1" && away.length < 2,
    voter: true,
    reachable: !away.includes(nodeId),
  }));
}

t.test(
  "a service that lacks tasks is a note at first, and a problem after two minutes",
  async t => {
    t.strictSame(new Cluster().add().after(60).lines(), []);
    t.strictSame(
      new Cluster().add({ status: aStatus("preparing") }).lines(),
      [],
      "a start is normal",
    );
    const waiting = new Cluster().add({
      nodeId: "",
      status: aStatus("pending", { err: "no room" }),
    });
    t.strictSame(waiting.after(1.9).lines(), ["note: web has 0 of 1 task: no room"]);
    t.strictSame(waiting.after(0.1).lines(), ["urgent: web has 0 of 1 task: no room"]);
    const unready = aStatus("running", { health: "notReady", err: "answered 503" });
    t.match(
      new Cluster().add({ status: unready }).after(2).lines(),
      exactly([/^urgent: .*answered 503$/]),
    );
    t.strictSame(new Cluster().addFailed().after(20).lines(), [
      "urgent: web has 0 of 1 task: exit code 3",
    ]);
  },
);

t.test("a crash loop", async t => {
  t.strictSame(new Cluster().addFailed().add().lines(), [
    "note: 1 task of web failed: exit code 3",
  ]);
  const looping = (): Cluster => new Cluster().addFailed().addFailed().addFailed();
  t.strictSame(looping().add().lines(), ["urgent: web keeps failing: exit code 3"]);
  t.strictSame(looping().add().after(10).lines(), [], "it ends when the task stays up");
  const denied = { status: aStatus("rejected", { err: "pull access denied" }) };
  const rejected = new Cluster().addFailed(denied).addFailed(denied).addFailed(denied);
  const pulling = { status: aStatus("preparing"), runningSinceMs: 0 };
  t.match(rejected.add(pulling).lines(), exactly([/denied. .* deploy again$/]));
  const upFor = (minutes: number, crashedAfterMs: number): readonly string[] => {
    const cluster = new Cluster().after(5);
    const nowMs = cluster.clock.nowMs();
    for (let i = 0; i < 3; i += 1) cluster.addFailed({ runningSinceMs: nowMs - crashedAfterMs });
    return cluster.add({ runningSinceMs: nowMs }).after(minutes).lines();
  };
  t.match(upFor(0.4, 1_000), exactly([/keeps failing/]));
  t.match(upFor(0.6, 1_000), exactly([/^note/]), "or has clearly outlasted those that crashed");
  t.match(upFor(1.9, 60_000), exactly([/keeps failing/]));
  t.match(looping().add({ specVersion: 2 }).lines(), exactly([/^note/]), "and with an update");
  t.match(new Cluster().addFailed().add({ fastFailures: 7 }).lines(), exactly([/keeps failing/]));
  const spread = new Cluster().addFailed().addFailed({ slot: 2 }).addFailed({ slot: 3 }).add();
  t.match(spread.lines(), exactly([/^note/]), "three replicas that fail once are none");
  const spec = aSpec("web", { Labels: { "swarmd.run": "started" } });
  t.strictSame(
    new Cluster({ spec }).addFailed().after(5).lines(),
    [],
    "a one-off job is never a problem",
  );
});

t.test("the advice of rejected tasks ends when a later one starts", async t => {
  const missing = {
    status: aStatus("rejected", { err: "start without its data" }),
    runningSinceMs: 0,
  };
  const next = (state: "preparing" | "starting" | "running"): readonly string[] => {
    const cluster = new Cluster().addFailed(missing).addFailed(missing).addFailed(missing).after(1);
    const runningSinceMs = state === "running" ? cluster.clock.nowMs() : 0;
    return cluster.add({ status: aStatus(state), runningSinceMs, fastFailures: 3 }).lines();
  };
  t.match(next("preparing"), exactly([/keeps failing/]));
  t.strictSame([...next("starting"), ...next("running")], []);
});

t.test("a program that exits with 0 as soon as it starts is a crash loop too", async t => {
  const restarted = (cluster: Cluster, ranMs: number): readonly string[] => {
    const runningSinceMs = cluster.clock.nowMs() - ranMs;
    for (let i = 0; i < 3; i += 1)
      cluster.addFailed({ status: aStatus("complete"), runningSinceMs });
    return cluster.add().lines();
  };
  t.match(
    restarted(new Cluster(), 500),
    exactly([/^urgent: web keeps failing: it exits with code 0/]),
  );
  t.strictSame(restarted(new Cluster(), 60_000), [], "a worker that ends after some work is none");
  const spec = aSpec("web");
  const TaskTemplate = { ...spec.TaskTemplate, RestartPolicy: { Delay: 60e9 } };
  const periodic = new Cluster({ spec: { ...spec, TaskTemplate } });
  t.strictSame(restarted(periodic, 500), [], "nor is a program that runs each minute");
});

t.test("a global service that has given up on a host is missing there", async t => {
  const global = (): Cluster =>
    new Cluster({ spec: aSpec("web", { Mode: { Global: {} }, ...ONCE }) }).add({
      slot: 0,
      nodeId: "m1",
    });
  const givenUp = (): Cluster => global().addFailed({ slot: 0 }).after(11);
  t.strictSame(givenUp().lines(), ["warning: web has 1 of 2 tasks: exit code 3"]);
  const drained = { spec: { Role: "worker", Availability: "drain" } } as const;
  t.strictSame(givenUp().setNode("w1", drained).lines(), []);
  t.strictSame(givenUp().add({ slot: 0 }).lines(), []);
  t.strictSame(
    global()
      .addFailed({ slot: 0, status: aStatus("complete") })
      .after(11)
      .lines(),
    [],
  );
});

t.test("a step that has completed and is not restarted is not missing", async t => {
  const ended = (ranMs: number, status = {}, more: ServiceSpec = {}): readonly string[] => {
    const cluster = new Cluster({ spec: aSpec("web", { ...ONCE, ...more }) });
    const runningSinceMs = cluster.clock.nowMs() - ranMs;
    return cluster
      .addFailed({ status: aStatus("complete", status), runningSinceMs })
      .after(3)
      .lines();
  };
  const listens = { listening: [5432] };
  const Mounts = [{ Type: "tmpfs", Target: "/var/lib/postgresql" }] as const;
  const ContainerSpec = { Image: "postgres", Mounts };
  const database = { TaskTemplate: { ...ONCE.TaskTemplate, ContainerSpec } };
  const published = { EndpointSpec: { Ports: [{ TargetPort: 80 }] } };
  const isMissing = exactly([/^urgent: web has 0 of 1 task: exited with 0; its restart policy/]);
  for (const ranMs of [5_000, 86_400_000]) {
    t.strictSame(ended(ranMs), []);
    t.strictSame(ended(ranMs, listens), [], "a script may listen");
    t.strictSame(ended(ranMs, {}, database), [], "a script may have the image of a database");
    t.match(ended(ranMs, listens, database), isMissing, "a database that was stopped is");
    t.match(ended(ranMs, {}, published), isMissing, "a server that was stopped is");
  }
});

t.test("a host that is away is the cause of what its services lack", async t => {
  const stranded = (): Cluster =>
    new Cluster()
      .add({ desiredState: "shutdown", status: aStatus("shutdown") })
      .add({ nodeId: "", status: aStatus("pending", { err: "no room" }) })
      .after(2);
  t.match(
    stranded().setNode("w1", { status: DOWN }).problems(),
    exactly([
      { kind: "host", text: "Host w1 is down", detail: "heartbeat failure; short of tasks: web" },
      { kind: "tasks", cause: "down" },
    ]),
  );
  t.match(stranded().setNode("w1", { status: DOWN, isHostOn: true }).problems()[0], {
    detail: "may still run",
    command: "systemctl restart swarmd",
  });
  const spec = { Role: "worker", Availability: "drain" } as const;
  t.match(
    stranded().setNode("w1", { spec }).problems(),
    exactly([{ kind: "tasks", cause: "drain" }]),
  );
  t.equal(stranded().problems()[0]?.cause, undefined);
});

t.test("with autolock, a silent manager may only need its key", async t => {
  const silent = { status: DOWN, isHostOn: true };
  const cluster = new Cluster()
    .setNode("w1", silent)
    .setNode("m2", { ...silent, certRole: "manager" });
  const commandOf = (id: string) =>
    cluster.problems().find(({ key }) => key === `host/${id}`)?.command;
  t.match(commandOf("m2"), "systemctl restart");
  const spec = { ...aCluster().spec, EncryptionConfig: { AutoLockManagers: true } };
  cluster.store.put({ op: "create", table: "cluster", row: aCluster({ spec }) });
  t.equal(commandOf("m2"), "swarmd unlock-key -q | swarmd host ssh m2 swarmd unlock");
  t.match(commandOf("w1"), "systemctl restart");
  const managers = [{ nodeId: "m2", leader: false, voter: true, reachable: false }];
  t.match(cluster.problems({ managers })[0], { key: "quorum", detail: "swarmd unlock" });
});

t.test("also while the task on that host stays, because no other host has its data", async t => {
  const sim = new DataCluster().deploy("db", { data: "keep" });
  sim.setNode(sim.where("db"), "down", "active");
  sim.rest();
  const lists = { managers: managers(), sites: [], backups: [], certificates: [] };
  const problems = problemsOf(sim.store.view, { ...lists, nowMs: sim.clock.nowMs() });
  t.match(
    problems.find(({ kind }) => kind === "tasks"),
    { cause: "down" },
  );
});

t.test("a task that waits for the data of a removed node is urgent at once", async t => {
  const sim = new DataCluster().deploy("db", { data: "keep" });
  sim.store.put({ op: "delete", table: "nodes", id: sim.where("db") });
  sim.settle();
  const lists = { managers: managers(), sites: [], backups: [], certificates: [] };
  const problems = problemsOf(sim.store.view, { ...lists, nowMs: sim.clock.nowMs() });
  t.match(
    problems.find(({ kind }) => kind === "tasks"),
    { level: "urgent", detail: "(removed)" },
  );
});

t.test("managers", async t => {
  const cluster = new Cluster().add();
  t.strictSame(cluster.lines({ managers: managers(["m2"]) }), [
    "urgent: Host m2 is unreachable: the cluster cannot lose another manager",
  ]);
  t.match(cluster.lines({ managers: managers(["m1", "m2"]) })[0], /no leader: .*managers: m1; m2/);
  t.notMatch(cluster.lines({ managers: managers(["m1", "m2"]) }).join(), "cannot lose another");
  t.match(
    cluster.problems({ managers: managers([], ["m1", "m2"]) }),
    exactly([{ level: "warning", kind: "managers", command: "swarmd node promote w1" }]),
  );
  cluster.store.put(...["m2", "m3"].map(id => ({ op: "delete", table: "nodes", id }) as const));
  t.match(
    cluster.lines({ managers: managers([], ["m1"]) }),
    exactly([/^note/]),
    "two hosts have no choice",
  );
});

t.test("disks", async t => {
  const linesWith = (freeBytes: number, freeInodes: number): readonly string[] => {
    const disk = { totalBytes: 100 * GIB, freeBytes, totalInodes: 100, freeInodes };
    const { description } = aNode({ id: "w1" });
    return new Cluster()
      .add()
      .setNode("w1", { description: description && { ...description, disk } })
      .lines();
  };
  t.strictSame(linesWith(16 * GIB, 16), []);
  t.strictSame(linesWith(10 * GIB, 50), [
    "warning: The disk of w1 is almost full: 90% used, 10 GiB free",
  ]);
  t.match(linesWith(50 * GIB, 0), exactly([/^urgent: .*100% of its inodes/]));
});

t.test("of a manager that is away while its node is ready, the full disk is named", async t => {
  const disk = { totalBytes: GIB, freeBytes: 0, totalInodes: 0, freeInodes: 0 };
  const { description } = aNode({ id: "m3" });
  const cluster = new Cluster()
    .add()
    .setNode("m3", { description: description && { ...description, disk } });
  t.match(
    cluster.lines({ managers: managers(["m3"]) }),
    exactly([
      /^urgent: The disk of m3 .* its manager is unreachable; the cluster cannot lose another/,
    ]),
  );
});

t.test("a run holds up its schedule from the first skipped time until it ends", async t => {
  const linesOf = (dueMs: number, endedAtMs = 0): readonly string[] => {
    const runs = [{ iteration: 0, dueMs: 60_000, startedAtMs: 60_000, endedAtMs, failed: false }];
    const skipped = { dueMs, reason: "running" } as const;
    const schedule = { suspended: false, open: [], runs, skipped, completed: 0, failed: 0 };
    return new Cluster({ spec: aSpec("web", { Labels: { "swarmd.cron": "* * * * *" } }), schedule })
      .add()
      .lines();
  };
  t.match(
    linesOf(120_000),
    exactly([
      /^warning: A run of web holds up its schedule: it began at 00:01.* 00:02.* was skipped/,
    ]),
  );
  t.strictSame(linesOf(0), [], "an earlier run has caused that");
  t.strictSame(linesOf(120_000, 130_000), []);
});

t.test("updates, runs and data", async t => {
  const linesOf = (
    state: "paused" | "rollback_completed",
    message: string,
    more = {},
  ): readonly string[] =>
    new Cluster({ updateStatus: { state, message, startedAtMs: 0, completedAtMs: 0, ...more } })
      .add()
      .lines();
  t.strictSame(linesOf("paused", "why"), ["urgent: The update of web is paused: why"]);
  const automatic = completedText("rollback", rolledBackText("a crash"));
  t.match(
    linesOf("rollback_completed", automatic, { isAutomatic: true }),
    exactly([/was rolled back: .*a crash$/]),
  );
  t.strictSame(
    linesOf("rollback_completed", completedText("rollback", "manually requested rollback")),
    [],
  );

  const scheduled = (...results: boolean[]): readonly string[] => {
    const runs = results.map(failed => ({
      iteration: 0,
      dueMs: 0,
      startedAtMs: 1,
      endedAtMs: 2,
      failed,
    }));
    const schedule = { suspended: false, open: [], runs, skipped: null, completed: 0, failed: 1 };
    const spec = aSpec("web", { Labels: { "swarmd.cron": "0 3 * * *" } });
    return new Cluster({ spec, schedule }).addFailed().after(60).lines();
  };
  t.strictSame(scheduled(true), ["warning: The last run of web failed: exit code 3"]);
  t.strictSame(scheduled(false, true), []);

  const volumeNote = "volume data stays behind";
  t.strictSame(new Cluster().add({ volumeNote }).lines(), [
    `urgent: web may run without its data: ${volumeNote}`,
  ]);
  t.strictSame(new Cluster().add({ volumeNote, desiredState: "shutdown" }).add().lines(), []);
});

t.test("a site whose only task has been starting for a minute is a problem", async t => {
  const cluster = new Cluster().add({ status: aStatus("starting"), runningSinceMs: 0 });
  const sites = [{ ...SITE, running: 0, problem: "no task is ready" }];
  t.strictSame(cluster.lines({ sites }), ["note: a.test has a problem: no task is ready"]);
  t.strictSame(cluster.after(1).lines({ sites }), [
    "warning: a.test has a problem: no task is ready",
  ]);
});

t.test("a site without a ready task is down, unless that is intended", async t => {
  const outages = (cluster: Cluster, more: Partial<SiteView> = {}): readonly string[] =>
    cluster
      .problems({ sites: [{ ...SITE, running: 0, ...more }] })
      .filter(({ kind }) => kind === "outage")
      .map(({ level, text }) => `${level}: ${text}`);
  const starting = { status: aStatus("starting"), runningSinceMs: 0 };
  const down = ["urgent: a.test is down"];
  t.strictSame(outages(new Cluster().add(starting)), [], "its first start");
  t.strictSame(outages(new Cluster().add(starting).after(2)), down, "which takes too long");
  const replaced = new Cluster()
    .add({ status: aStatus("shutdown"), desiredState: "shutdown" })
    .add({ ...starting, clientWait: { ports: [80], untilMs: 1 } });
  t.strictSame(outages(replaced), [], "its visitors wait");
  const crashed = new Cluster().addFailed().add(starting);
  t.strictSame(outages(crashed), down);
  for (const more of [{ running: 1 }, { wanted: 0 }, { isInMaintenance: true }, { redirect: "a" }])
    t.strictSame(outages(crashed, more as Partial<SiteView>), [], JSON.stringify(more));
});

t.test("a site that is down comes first, for as long as its host is down", async t => {
  const cluster = new Cluster().add({ runningSinceMs: 1 }).setNode("w1", { status: DOWN });
  const facts = {
    sites: [{ ...SITE, running: 0, problem: "no task is ready" }],
    managers: managers([], ["m1"]),
  };
  for (const minutes of [0, 4]) {
    const problems = cluster.after(minutes).problems(facts);
    const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/problems": problems });
    const { out } = await runProgram(socket, ["status"], addStatusCommand);
    t.strictSame(out.match(/^\S.*/gm), [
      "a.test is down",
      "Host w1 is down",
      "The cluster cannot lose a manager",
    ]);
  }
});

t.test("sites, certificates and keys", async t => {
  const cluster = new Cluster().add();
  t.strictSame(cluster.lines({ sites: [SITE] }), ["urgent: a.test has a problem: 5xx"]);

  const nowMs = cluster.clock.nowMs();
  const span = (nodeId: string | null, days: number, left: number): Partial<ProblemFacts> => {
    const notAfterMs = nowMs + left * MS_PER_DAY;
    return { certificates: [{ nodeId, notBeforeMs: notAfterMs - days * MS_PER_DAY, notAfterMs }] };
  };
  t.match(cluster.lines(span(null, 3650, 20)), exactly([/root certificate .* 20 days left/]));
  t.strictSame(cluster.lines(span("w1", 90, 20)), [], "the node renews it by itself");
  t.match(cluster.lines(span("w1", 90, 8)), exactly([/not renewed: w1/]));

  const addKey = (id: string): void => {
    const expiresAtMs = cluster.clock.nowMs() + 365 * MS_PER_DAY;
    const row = {
      id,
      name: "ci",
      role: "deploy",
      project: "shop",
      address: "",
      expiresAtMs,
      usedAtMs: 0,
    } as const;
    cluster.store.put({ op: "create", table: "access", row });
  };
  addKey("a");
  t.strictSame(cluster.after(355 * 24 * 60).lines(), [
    "warning: The key of ci expires soon: 10 days left",
  ]);
  addKey("b");
  t.strictSame(cluster.lines(), []);
});

t.test("an Engine that does not answer is a problem of its host", async t => {
  const { description, spec } = aNode({ id: "w1" });
  const lost = description && { ...description, isEngineLost: true as const };
  const empty = new Cluster({ spec: aSpec("web", { Mode: { Replicated: { Replicas: 0 } } }) });
  t.match(
    empty.setNode("w1", { description: lost }).lines(),
    exactly([/^urgent: Docker Engine on w1/]),
  );
  const drained = { description: lost, spec: { ...spec, Availability: "drain" as const } };
  t.strictSame(empty.setNode("w1", drained).lines(), []);
  const stuck = new Cluster().add({ status: aStatus("running", { err: ENGINE_LOST_TEXT }) });
  t.match(stuck.setNode("w1", drained).lines().join(), /urgent: Docker Engine on w1/);
});

t.test("a host that reports the need for a reboot has a note", async t => {
  const description = readNodeDescription({
    ...aNode({ id: "w1" }).description,
    needsReboot: true,
  });
  const cluster = new Cluster().add().setNode("w1", { description });
  t.match(cluster.lines(), exactly([/^note: Host w1 needs a reboot/]));
});

t.test("hosts with an old HAProxy have one note, once a site has HTTPS", async t => {
  const cluster = new Cluster().add();
  for (const id of ["m1", "w1"]) {
    const description = readNodeDescription({ ...aNode({ id }).description, lacksHttp2: true });
    cluster.setNode(id, { description });
  }
  t.strictSame(cluster.lines(), []);
  const certificate = { certificatePem: "", keyPem: "", expiresAtMs: 0, problem: "" };
  const row = { id: "shop.example.com", ...certificate, orderAtMs: 0, order: null, failures: 0 };
  cluster.store.put({ op: "create", table: "certificates", row });
  t.match(cluster.lines(), exactly([/^note: .* only HTTP\/1.1 on m1.* w1: .* Debian 13/]));
});

t.test("a receiver that fails is a problem", async t => {
  const cluster = new Cluster().add();
  const row = {
    id: "ops",
    url: "",
    heartbeatUrl: "",
    format: "json",
    project: "",
    told: [],
    sentAtMs: 0,
    failure: { sinceMs: 1, message: "status 404" },
    heartbeatFailure: null,
    isTestRequested: false,
  } as const;
  cluster.store.put({ op: "create", table: "receivers", row });
  t.strictSame(cluster.lines(), ["warning: Notifications do not reach ops: status 404"]);
});

t.test("only the newest release of a stack counts", async t => {
  const cluster = new Cluster().add();
  t.strictSame(cluster.addRelease(1, "rolled back").lines(), [
    "warning: Release 1 of shop was rolled back: web: why",
  ]);
  t.strictSame(cluster.addRelease(2, "deployed").lines(), []);
});

t.test("backups", async t => {
  const problemsWith = (fields: object) =>
    new Cluster().add().problems({ backups: [{ ...BACKUP, ...fields }] });
  t.match(problemsWith({}), exactly([{ kind: "backup", owner: "shop_db", detail: "late" }]));
  t.match(problemsWith({ isLost: true }), exactly([{ cause: "down" }]));
  t.strictSame(problemsWith({ problem: "" }), []);
  const paused = (pauseMs: number) =>
    problemsWith({ problem: "", pauseLimitMs: 5_000, last: { atMs: 0, bytes: 1, pauseMs } });
  t.strictSame(paused(2_500), []);
  t.match(
    paused(2_600),
    exactly([{ level: "note", text: /paused it for 2.6 s/, detail: /fail at 5 s/ }]),
  );
});

t.test("a dead host and its services name the restore of a volume that has a backup", async t => {
  const spec = aSpec("web");
  const Mounts = [{ Type: "volume", Source: "pg", Target: "/data" } as const];
  const TaskTemplate = { ContainerSpec: { ...spec.TaskTemplate?.ContainerSpec, Mounts } };
  const cluster = new Cluster({ spec: { ...spec, TaskTemplate } }).add().after(2);
  cluster.setNode("w1", { status: DOWN }).setNode("m2", { status: DOWN });
  const row = {
    id: slotVolumeId("w1", "pg"),
    nodeId: "w1",
    name: "pg",
    serviceName: "web",
    slot: 1,
    releasedTask: null,
  };
  cluster.store.put({ op: "create", table: "volumes", row });
  const problems = (last: BackupView["last"]) =>
    cluster
      .problems({ backups: [{ ...BACKUP, name: "pg", problem: "", isLost: true, last }] })
      .filter(({ level }) => level !== "note");
  const commands = (last: BackupView["last"]): readonly string[] =>
    problems(last).map(({ command }) => command);
  const restore = "swarmd volume restore pg";
  const last = { atMs: 0, bytes: 1, pauseMs: 0 };
  const offers = (backup: BackupView["last"]): readonly boolean[] =>
    problems(backup).map(({ detail }) => detail.endsWith(`permanently lost, run: ${restore}`));
  t.strictSame(offers(last), [false, true, false]);
  t.strictSame(offers(null), [false, false, false]);
  t.strictSame(
    commands(last),
    ["swarmd node ps m2", "swarmd node ps w1", "swarmd ps web"],
    "w1 may return",
  );
  cluster.store.put({ op: "delete", table: "nodes", id: "w1" });
  cluster.store.put({ op: "delete", table: "tasks", id: "t1" });
  cluster
    .add({ nodeId: "", status: aStatus("pending", { err: "waits for node w1" }), obstacle: "home" })
    .after(2);
  t.strictSame(commands(last), ["swarmd node ps m2", restore], "removed");
});

t.test(
  "after a restore of the state, the hosts of the volumes come before their backups",
  async t => {
    const cluster = new Cluster().add().after(2).setNode("m2", { status: DOWN });
    const bucket = {
      id: BUCKET_ID,
      address: "/mnt",
      credentials: {},
      password: "",
      isPaused: true,
    };
    const home = { nodeId: "w1", name: "shop_db", serviceName: "web", slot: 1, releasedTask: null };
    cluster.store.put(
      { op: "create", table: "bucket", row: bucket },
      { op: "create", table: "volumes", row: { ...home, id: slotVolumeId("w1", "shop_db") } },
    );
    const saved = { ...BACKUP, last: { atMs: 0, bytes: 1, pauseMs: 0 } };
    const first = (backup: BackupView) => cluster.problems({ backups: [backup] })[0];
    const restore = {
      command: "swarmd node ls",
      detail: /shop_db still exist.*lost.*bucket restore$/,
    };
    t.equal(first(saved)?.key, "host/m2", "the host of the volume has connected");
    cluster.setNode("w1", { status: { ...DOWN, state: "unknown" } });
    t.match(first(saved), restore, "right after the restore, no host is down yet");
    cluster.setNode("w1", { status: DOWN });
    const lost = { ...saved, isLost: true };
    t.match(first(lost), restore);
    t.equal(first({ ...lost, last: null })?.key, "host/m2", "the bucket has no backup of it");
    cluster.store.put({ op: "delete", table: "nodes", id: "w1" });
    t.equal(first(lost)?.command, "swarmd bucket restore", "the user has given up the host");
    cluster.store.put({ op: "patch", table: "bucket", id: BUCKET_ID, fields: { isPaused: false } });
    t.equal(first(lost)?.key, "host/m2", "the cluster was not restored");
  },
);

t.test(
  "a problem is unexamined while a greater one hides it, or its fix has no result",
  async t => {
    const isOpen = (cluster: Cluster, key: string, facts: Partial<ProblemFacts> = {}): boolean => {
      const look = {
        nowMs: cluster.clock.nowMs(),
        managers: managers(),
        traffic: new Map(),
        ...facts,
        listed: cluster.problems(facts),
      };
      const [topic = ""] = key.split("/");
      const kind = { engine: "host", reboot: "drained-host" }[topic] ?? topic;
      return mayLastUnlisted({ ...look, view: cluster.store.view }, { kind, key });
    };
    const keys = ["engine/w1", "disk/w1", "reboot/w1", "network/w1", "expiry/nodes", "tasks/s"];
    const cluster = new Cluster().add();
    const open = (): readonly string[] =>
      [...keys, "disk/removed", "host/w1", "unknown-kind/w1"].filter(key => isOpen(cluster, key));
    t.strictSame(open(), []);
    cluster.setNode("w1", { status: DOWN });
    t.strictSame(open(), keys);
    t.ok(isOpen(new Cluster().add({ status: aStatus("preparing") }), "tasks/s"));
    t.ok(isOpen(cluster, "disk/m2", { managers: managers(["m2"]) }));

    const updateStatus = {
      state: "updating",
      message: "",
      startedAtMs: 0,
      completedAtMs: 0,
    } as const;
    t.strictSame(
      [isOpen(new Cluster({ updateStatus }), "update/s"), isOpen(cluster, "update/s")],
      [true, false],
    );

    const sites = [{ ...SITE, running: 0 }];
    t.strictSame(
      [isOpen(cluster, "site/a.test", { sites }), isOpen(cluster, "site/a.test")],
      [true, false],
    );

    const after = (["deploying", "rolled back", "deployed"] as const).map(state =>
      isOpen(new Cluster().addRelease(2, state), "release/shop/1"),
    );
    t.strictSame(after, [true, true, false]);
    const fixed = new Cluster().addRelease(2, "deployed").addRelease(3, "deploying");
    t.notOk(isOpen(fixed, "release/shop/1"), "further deployments do not put off the end");
  },
);

t.test("a project sees its own problems, without the names of other services", async t => {
  const cluster = new Cluster().add({ status: aStatus("pending", { err: "db has the port" }) });
  cluster.store.put(...createService(aService({ id: "other", spec: aSpec("db") })));
  const all = cluster.setNode("m2", { status: DOWN }).after(2).problems();
  const person = { name: "ann", rights: [{ role: "view", project: "web" } as const] };
  t.equal(all.length, 3);
  t.strictSame(
    problemsFor(cluster.store.view, person, all).map(one => one.detail),
    ["(hidden) has the port"],
  );
});

t.test("swarmd status", async t => {
  const status = async (cluster: Cluster) => {
    const { socket } = await fakeDaemon(t, { "GET /swarmd/v1/problems": cluster.problems() });
    return runProgram(socket, ["status"], addStatusCommand);
  };
  t.match(await status(new Cluster().addFailed().add()), {
    out: "No problems.\n\nNote: 1 task of web failed\n  exit code 3\n",
    error: null,
  });
  t.match(await status(new Cluster().add().setNode("m2", { status: DOWN })), {
    out: "Host m2 is down\n  heartbeat failure\n  Next: swarmd node ps m2\n",
    error: { exitCode: 1 },
  });
});

t.test("a drain that leaves a service no host is urgent at once, except for a reboot", async t => {
  for (const form of [{ data: "keep" }, { data: "stateful" }, { host: "==n1" }] as const) {
    const sim = new DataCluster().deploy("db", form);
    const id = sim.where("db");
    const nowMs = sim.clock.nowMs();
    sim.setNode(id, "ready", "drain");
    sim.rest();
    const facts = { managers: managers(), sites: [], backups: [], certificates: [], nowMs };
    const found = () => problemsOf(sim.store.view, facts).find(({ kind }) => kind === "tasks");
    t.match(found(), { level: "urgent", cause: "drain" });
    const spec = {
      Role: "worker",
      Availability: "drain",
      Labels: { "swarmd.reboot": "1" },
    } as const;
    sim.store.put({ op: "patch", table: "nodes", id, fields: { spec } });
    t.match(found(), { level: "note" });
  }
});

t.test("a failure before the last run is not the reason of a shortage", async t => {
  const cluster = new Cluster()
    .addFailed()
    .add({ desiredState: "shutdown", status: aStatus("shutdown"), runningSinceMs: 1 })
    .add({ status: aStatus("preparing") });
  t.strictSame(
    cluster
      .after(11)
      .lines()
      .map(line => line.includes("exit code")),
    [false],
  );
});
