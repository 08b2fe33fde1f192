import t, { type Test } from "tap";
import { addNodeCommands } from "../../../cli/commands/node.ts";
import type { ServiceCondition, ServiceReport } from "../../../src/model/answers/service-report.ts";
import { withConstraint } from "../../../src/model/service/edit-spec.ts";
import { aReport, reporting } from "../../support/cli-answers.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { projectSpec } from "../../support/project-cluster.ts";

interface Task {
  readonly Slot: number;
  readonly NodeID: string;
  readonly State: string;
  readonly Err?: string;
}

const web = (condition: ServiceCondition, more: Partial<ServiceReport>): ServiceReport =>
  aReport("web", condition, { id: "s1", ...more });

/**
 * Drains n1, which has web.1 and web.2. Each request for its tasks takes the next of `steps`, and
 * the last one stays. `later` is the report of web after the drain has begun.
 */
async function drain(
  t: Test,
  steps: readonly (readonly Task[])[],
  later = web("working", { running: 2 }),
  state = "ready",
) {
  const node = {
    ID: "n1",
    Version: { Index: 7 },
    Status: { State: state },
    Description: { Hostname: "w1" },
    Spec: { Role: "worker", Availability: "active" },
  };
  let step = 0;
  const tasks = () => {
    const now = steps[Math.min(step, steps.length - 1)] ?? [];
    step += 1;
    return now.map(({ Slot, NodeID, State, Err }, i) => ({
      ID: `t${i}`,
      ServiceID: "s1",
      Slot,
      NodeID,
      DesiredState: State === "shutdown" ? State : "running",
      CreatedAt: "1970-01-01T00:00:00Z",
      Status: { State, Err, Timestamp: "1970-01-01T00:00:00Z" },
    }));
  };
  const daemon = await fakeDaemon(t, {
    "GET /nodes/n1": node,
    "GET /nodes": [node],
    "POST /nodes/n1/update": {},
    "GET /services": [{ ID: "s1", Spec: { Name: "web" } }],
    "GET /services/s1": { ID: "s1", Spec: { Name: "web", Mode: { Replicated: { Replicas: 2 } } } },
    "GET /tasks": tasks,
    "GET /swarmd/v1/volumes": [],
    "POST /swarmd/v1/nodes/n1/prepare-drain": { lack: "" },
    ...reporting(() => [step > 1 ? later : web("working", { running: 2 })]),
  });
  const words = ["node", "drain", "--wait", "--timeout", "1m", "n1"];
  const ran = await runProgram(daemon.socket, words, addNodeCommands);
  const sent = daemon.seen.findLast(({ method }) => method === "POST")?.body;
  return { ...ran, sent };
}

const here = [1, 2].map(Slot => ({ Slot, NodeID: "n1", State: "running" }));
const moved = { Slot: 1, NodeID: "n2", State: "running" };

t.test("drain --wait ends when the node is empty and its replicas run elsewhere", async t => {
  const starting = { Slot: 2, NodeID: "n2", State: "preparing" };
  const ended = here.map(task => ({ ...task, State: "shutdown" }));
  const last = [...ended, moved, { ...starting, State: "running" }];
  const ran = await drain(t, [here, here, [...ended, moved, starting], last]);
  t.equal(ran.error, null);
  t.match(ran.sent, { Availability: "drain", Role: "worker" });
  t.match(
    ran.out,
    /^n1\nw1 no longer runs any tasks\. .*swarmd node update --availability active w1/,
  );
  t.equal(ran.err, "");
});

t.test("drain --wait names replicas that no other node can run", async t => {
  const waiting = { Slot: 2, NodeID: "", State: "pending", Err: "no suitable node (disk)" };
  const report = web("unplaced", { running: 1, text: `web.2: ${waiting.Err}` });
  const ran = await drain(t, [here, here, [moved, waiting]], report);
  t.equal(ran.error, null);
  t.equal(ran.err, "warning: web is not ready: web.2: no suitable node (disk)\n");
});

t.test("drain --wait does not wait for a replica whose volume is on the node", async t => {
  const Err = "waits for node w1 (drained), because it has volume data-2";
  const waiting = { Slot: 2, NodeID: "n1", State: "pending", Err };
  const ended = here.map(task => ({ ...task, State: "shutdown" }));
  const report = web("unplaced", { running: 1, text: `web.2 on w1: ${Err}` });
  const ran = await drain(t, [here, here, [...ended, moved, waiting]], report);
  t.equal(ran.error, null);
  t.equal(ran.err, `warning: web is not ready: web.2 on w1: ${Err}\n`);
});

t.test("drain --wait ends with an error if it takes too long, or the node is down", async t => {
  const slow = await drain(t, [here]);
  t.match(slow.error?.message, /^w1 is not empty within 1m:\nweb\.1 has not stopped on w1\nweb\.2/);
  const down = await drain(t, [here], undefined, "down");
  t.match(down.error?.message, /^w1 is down: /);
});

t.test("a drain and a removal name the services that are tied to the host", async t => {
  const node = { ID: "n1", Version: { Index: 7 }, Description: { Hostname: "w1" }, Spec: {} };
  const Spec = withConstraint(projectSpec("web", { bind: "/srv/web" }), "node.hostname==w1");
  const daemon = await fakeDaemon(t, {
    "GET /nodes/n1": node,
    "GET /nodes": [node],
    "POST /nodes/n1/update": {},
    "DELETE /nodes/n1": {},
    "GET /services": [{ ID: "s1", Spec }],
    "GET /tasks": [],
    "GET /swarmd/v1/volumes": [],
    "POST /swarmd/v1/nodes/n1/prepare-drain": { lack: "" },
  });
  const run = (...words: string[]) =>
    runProgram(daemon.socket, ["node", ...words, "n1"], addNodeCommands);
  const text = "shop_web cannot run without w1, which keeps /srv/web";
  t.match((await run("drain", "--move-data", "--yes")).error?.message, text);
  t.ok(daemon.seen.every(({ method }) => method === "GET"));
  t.match((await run("drain")).err, text);
  t.match((await run("rm")).err, text);
});
