import type { Command } from "commander";
import t, { type Test } from "tap";
import { type ApiClient, ApiError, NoDaemonError } from "../../../cli/client.ts";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import { addStackCommands } from "../../../cli/commands/stack.ts";
import type { CliContext } from "../../../cli/context.ts";
import { CliError } from "../../../cli/errors.ts";
import { waitForServices } from "../../../cli/service/progress.ts";
import type { ServiceCondition, ServiceReport } from "../../../src/model/answers/service-report.ts";
import { aReport, EMPTY_SHOP, reporting } from "../../support/cli-answers.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

function addCommands(program: Command, context: CliContext): void {
  addServiceWriteCommands(program.command("service"), context);
}

const report = (condition: ServiceCondition, more: Partial<ServiceReport> = {}): ServiceReport =>
  aReport("web", condition, { id: "id1", ...more });

/** The task in a slot. The API leaves out slot 0. */
function taskIn(slot: number): object {
  const Status = { State: "complete" };
  const CreatedAt = "2026-01-02T03:04:05Z";
  return { ID: `t${slot}`, ...(slot > 0 && { Slot: slot }), CreatedAt, Status };
}

t.test("service create waits until all tasks of a job have completed", async t => {
  const Mode = { ReplicatedJob: { MaxConcurrent: 2 } };
  const daemon = await fakeDaemon(t, {
    "POST /services/create": { ID: "id1" },
    "GET /services/id1": { ID: "id1", Version: { Index: 7 }, Spec: { Name: "migrate", Mode } },
    "GET /tasks": [taskIn(0), taskIn(1)],
    ...reporting([report("working", { isJob: true })]),
    "GET /nodes": [],
  });
  const flags = ["--mode", "replicated-job", "--replicas", "2", "--no-resolve-image"];
  const args = ["service", "create", ...flags, "app:1"];
  const { out, error } = await runProgram(daemon.socket, args, addCommands);
  t.equal(error, null);
  t.match(out, /job progress: 2 out of 2 tasks\njob complete\n$/);
});

t.test("service create waits for the first task of a global job", async t => {
  const Spec = { Name: "migrate", Mode: { GlobalJob: {} } };
  let reads = 0;
  const daemon = await fakeDaemon(t, {
    "POST /services/create": { ID: "id1" },
    "GET /services/id1": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /tasks": () => (reads++ < 2 ? [] : [{ ...taskIn(0), NodeID: "w1" }]),
    ...reporting(() => [report(reads < 2 ? "starting" : "working", { isJob: true })]),
    "GET /nodes": [],
  });
  const args = ["service", "create", "--mode", "global-job", "--no-resolve-image", "app:1"];
  const { out, error } = await runProgram(daemon.socket, args, addCommands);
  t.equal(error, null);
  t.match(out, /job progress: 0 out of 0 tasks\njob progress: 1 out of 1 tasks\njob complete\n$/);
});

const NODES = [{ ID: "n1", Description: { Hostname: "w1" }, Status: { State: "ready" } }];
const CREATED = "2026-01-02T03:04:05Z";

function aWebTask(slot: number, State: string, more: object = {}): object {
  return {
    ID: `t${slot}`,
    Slot: slot,
    NodeID: "n1",
    CreatedAt: CREATED,
    Status: { State, ...more },
  };
}

/** Runs `service update` of `web` with these answers of the daemon. */
async function updateWeb(
  t: Test,
  answers: {
    readonly service: object;
    readonly tasks: readonly object[];
    readonly report: ServiceReport;
  },
  ...flags: string[]
): Promise<Ran> {
  const Spec = { Name: "web", Mode: { Replicated: { Replicas: 2 } } };
  const service = { ID: "id1", Version: { Index: 7 }, Spec, ...answers.service };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": service,
    "GET /services/id1": service,
    "POST /services/id1/update": { Warnings: null },
    "GET /tasks": answers.tasks,
    ...reporting([answers.report]),
    "GET /nodes": NODES,
  });
  return runProgram(daemon.socket, ["service", "update", ...flags, "web"], addCommands);
}

const exitCodeOf = ({ error }: Ran): number =>
  error instanceof CliError ? error.exitCode : error === null ? 0 : -1;

t.test("a wait ends when the update is paused, with the cause and the next commands", async t => {
  const service = { UpdateStatus: { State: "paused" }, PreviousSpec: { Name: "web" } };
  const paused = report("paused", { text: "update paused: web.2 on w1: no" });
  const ran = await updateWeb(t, { service, tasks: [aWebTask(1, "running")], report: paused });
  t.equal(exitCodeOf(ran), 1);
  t.equal(
    ran.error?.message,
    "web: update paused: web.2 on w1: no\nSee its logs: swarmd logs web\n" +
      "Return to the previous version: swarmd service rollback web",
  );
});

t.test("an update that continued after failures has not succeeded", async t => {
  const service = { UpdateStatus: { State: "completed" } };
  const exited = report("exited", { text: "web.2 on w1: exit; no other attempt" });
  const ran = await updateWeb(t, { service, tasks: [aWebTask(1, "running")], report: exited });
  t.equal(exitCodeOf(ran), 1);
  t.match(ran.error?.message, /^web has failed: web\.2 on w1: exit/);
});

t.test("a wait says why an old task does not make way", async t => {
  const Err = "the Docker Engine of this node does not answer";
  const old = [
    aWebTask(1, "running", { Err }),
    aWebTask(1, "ready", { Err }),
    aWebTask(2, "failed", { Err: "long ago" }),
  ];
  const Spec = { Name: "web", Mode: { Replicated: { Replicas: 1 } } };
  const daemon = await fakeDaemon(t, {
    "POST /services/create": { ID: "id1" },
    "GET /services/id1": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /tasks": (): object[] =>
      daemon.seen.at(-1)?.url.includes("shutdown")
        ? old
        : [{ ...aWebTask(1, "ready"), DesiredState: "ready" }],
    ...reporting([report("starting")]),
    "GET /nodes": NODES,
  });
  const args = ["service", "create", "--timeout", "1s", "--no-resolve-image", "app:1"];
  const { out } = await runProgram(daemon.socket, args, addCommands);
  t.equal(out, `id1\noverall progress: 0 out of 1 tasks\nweb.1 on w1: ${Err}\n`);
});

t.test("a wait prints each reason once and whole, and ends after --timeout", async t => {
  const Err = `no suitable node (${"insufficient resources on 1 node; ".repeat(6)})`;
  const waiting = [1, 2].map(slot => ({ ...aWebTask(slot, "pending", { Err }), NodeID: "" }));
  const answers = { service: {}, tasks: waiting, report: report("unplaced") };
  const ran = await updateWeb(t, answers, "--timeout", "3s");
  const reason = `web.1, web.2: ${Err}`;
  t.equal(ran.out, `web\noverall progress: 0 out of 2 tasks\n${reason}\n`);
  t.equal(exitCodeOf(ran), 1);
  t.match(ran.error?.message, "service web has not converged within 3s: overall progress: 0 out");
  t.match(ran.error?.message, reason);
  const bad = await updateWeb(t, answers, "--timeout", "soon");
  t.equal(exitCodeOf(bad), 2);
  const both = await updateWeb(t, answers, "-d", "--timeout", "3s");
  t.match(both.error?.message, /--timeout has no effect with --detach/);
});

t.test("a task that is not ready has not converged", async t => {
  const Err = "not ready: http://:80/ answered 404";
  const tasks = [aWebTask(1, "running"), aWebTask(2, "running", { Err, Health: "notReady" })];
  const ran = await updateWeb(
    t,
    { service: {}, tasks, report: report("starting") },
    "--timeout",
    "30s",
  );
  t.match(ran.out, `overall progress: 1 out of 2 tasks\nweb.2 on w1: ${Err}\n`);
  t.equal(exitCodeOf(ran), 1);
});

t.test("a service in a crash loop has not converged, although its tasks run just now", async t => {
  const looping = report("crash-loop", { text: "web.2 on w1: exit, 3 times in a row" });
  const tasks = [aWebTask(1, "running"), aWebTask(2, "running")];
  const ran = await updateWeb(t, { service: {}, tasks, report: looping }, "--timeout", "8s");
  t.equal(exitCodeOf(ran), 1);
  t.match(ran.error?.message, looping.text);
});

t.test("a service that runs at intervals converges between its runs", async t => {
  const tasks = [aWebTask(1, "ready"), aWebTask(2, "ready")];
  const ran = await updateWeb(
    t,
    { service: {}, tasks, report: report("working", { running: 0 }) },
    "--timeout",
    "8s",
  );
  t.equal(ran.error, null);
});

t.test("tasks that have done their work are not waited for", async t => {
  const Spec = {
    Name: "web",
    Mode: { Replicated: { Replicas: 2 } },
    TaskTemplate: { RestartPolicy: { Condition: "on-failure" } },
  };
  const tasks = [aWebTask(1, "running"), aWebTask(2, "complete")];
  const ran = await updateWeb(t, { service: { Spec }, tasks, report: report("working") });
  t.equal(ran.error, null);
  t.match(ran.out, /2 out of 2 tasks\nverify: Service id1 converged\n$/);
});

t.test("stack deploy ends when one service has failed, and names it", async t => {
  const specs = ["migrate", "web"].map(Name => ({ Name: `shop_${Name}` }));
  const text = "shop_migrate on w1: exit; no other attempt";
  const daemon = await fakeDaemon(t, {
    ...reporting([
      aReport("shop_migrate", "paused", { id: "0", text }),
      aReport("shop_web", "starting", { id: "1" }),
    ]),
    "GET /services/0": { ID: "0", Version: { Index: 1 }, Spec: specs[0] },
    "GET /services/1": { ID: "1", Version: { Index: 1 }, Spec: specs[1] },
    "GET /tasks": [],
    "GET /nodes": NODES,
  });
  const wait = (program: Command, context: CliContext): void => {
    program.command("wait").action(() => waitForServices(context, ["0", "1"], { quiet: false }));
  };
  const ran = await runProgram(daemon.socket, ["wait"], wait);
  t.match(ran.out, "shop_web: overall progress: 0 out of 1 tasks\n");
  t.match(ran.error?.message, /^shop_migrate: shop_migrate on w1: exit/);
  t.match(ran.error?.message, /\nNo longer waiting for: shop_web$/);
});

t.test("after scaling down, any of the slots may remain", async t => {
  const running = [1, 3].map(slot => ({ ...aWebTask(slot, "running"), DesiredState: "running" }));
  const ending = { ...aWebTask(2, "shutdown"), DesiredState: "remove" };
  const ran = await updateWeb(t, {
    service: {},
    tasks: [ending, ...running],
    report: report("working"),
  });
  t.equal(ran.error, null);
  t.match(ran.out, /overall progress: 2 out of 2 tasks\nverify: /);
});

t.test("a task counts although a wrong clock has dated it before its predecessor", async t => {
  const running = [1, 2].map(slot => ({ ...aWebTask(slot, "running"), DesiredState: "running" }));
  const ended = { ...aWebTask(2, "orphaned"), DesiredState: "shutdown" };
  const tasks = [...running, { ...ended, CreatedAt: "2026-01-02T06:00:00Z" }];
  const ran = await updateWeb(t, { service: {}, tasks, report: report("working") });
  t.equal(ran.error, null);
  t.match(ran.out, "overall progress: 2 out of 2 tasks\n");
});

t.test("a replica without its image has printed nothing", async t => {
  const paused = report("paused", { text: "update paused: web.2: No such image" });
  const ran = await updateWeb(t, { service: {}, tasks: [aWebTask(2, "rejected")], report: paused });
  t.equal(ran.error?.message, "web: update paused: web.2: No such image");
});

t.test("a service that is removed meanwhile ends the wait", async t => {
  const daemon = await fakeDaemon(t, { "POST /services/create": { ID: "id1" } });
  const ran = await runProgram(daemon.socket, ["service", "create", "app:1"], addCommands);
  t.equal(ran.error?.message, "service id1 was removed");
});

t.test("stack rm does not wait for tasks on hosts that are down", async t => {
  const Status = { State: "down" };
  const daemon = await fakeDaemon(t, {
    "GET /services": [{ ID: "id1", Spec: { Name: "shop_web" } }],
    "DELETE /services/id1": {},
    ...EMPTY_SHOP,
    "GET /secrets": [],
    "GET /configs": [],
    "GET /networks": [],
    "GET /tasks": [aWebTask(1, "running")],
    "GET /nodes": [{ ...NODES[0], Status }],
  });
  const args = ["stack", "rm", "--detach=false", "shop"];
  const ran = await runProgram(daemon.socket, args, addStackCommands);
  t.match(
    `${ran.err}${ran.error?.message}`,
    /1 tasks of stack shop may still run on hosts that are/,
  );
  t.match(`${ran.err}${ran.error?.message}`, "swarmd node rm --force w1");
  t.not(ran.error, null);
});

t.test("a terminal shows the whole reason in lines that fit", async t => {
  const Err = `no suitable node (insufficient resources): ${"x".repeat(50)} is too long for a line`;
  const service = { ID: "id1", Version: { Index: 7 }, Spec: { Name: "web" } };
  const task = { ...aWebTask(1, "pending", { Err }), NodeID: "" };
  const answers = { "GET /services/id1": service, "GET /tasks": [task], "GET /nodes": NODES };
  const daemon = await fakeDaemon(t, { ...answers, ...reporting([report("unplaced")]) });
  const wait = (program: Command, context: CliContext): void => {
    const terminal = { ...context, stdoutIsTty: true, columns: 40 };
    const options = { quiet: false, timeout: "100ms" };
    program.command("wait").action(() => waitForServices(terminal, ["id1"], options));
  };
  const { out } = await runProgram(daemon.socket, ["wait"], wait);
  const [first = ""] = out.split("\x1b[5A");
  const lines = first.replaceAll("\x1b[2K", "").trimEnd().split("\n");
  t.strictSame(
    lines.filter(line => line.length > 39),
    [],
  );
  t.match(lines.slice(2).join(" ").replaceAll(" ", ""), `web.1: ${Err}`.replaceAll(" ", ""));
});

t.test("a wait outlasts the restart of a manager", async t => {
  const service = { ID: "id1", Version: { Index: 7 }, Spec: { Name: "web" } };
  const tasks = [aWebTask(1, "running", {})];
  const daemon = await fakeDaemon(t, {
    "GET /services/id1": service,
    "GET /tasks": tasks,
    ...reporting([report("working")]),
    "GET /nodes": NODES,
  });
  let downFor = 5;
  const wait = (program: Command, context: CliContext): void => {
    const client = (): ApiClient => {
      downFor -= 1;
      if (downFor < 0) return context.client();
      throw downFor > 2 ? new NoDaemonError("unix:///s", "no such socket") : new ApiError(503, "x");
    };
    program
      .command("wait")
      .action(() => waitForServices({ ...context, client }, ["id1"], { quiet: true }));
  };
  t.equal((await runProgram(daemon.socket, ["wait"], wait)).error, null);
  downFor = Number.POSITIVE_INFINITY;
  const { error } = await runProgram(daemon.socket, ["wait"], wait);
  t.match(error?.message, /Cannot connect/, "the wait for an answer has an end");
});
