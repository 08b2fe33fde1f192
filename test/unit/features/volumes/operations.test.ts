import type { Command } from "commander";
import t from "tap";
import { addNodeCommands } from "../../../../cli/commands/node.ts";
import { addReleaseCommand, addVolumeCommands } from "../../../../cli/commands/volume.ts";
import type { CliContext } from "../../../../cli/context.ts";
import { taskDto } from "../../../../src/api/dto/task.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import type { NodeAsker } from "../../../../src/control/ports.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { Change } from "../../../../src/model/state/change.ts";
import type { NodeState } from "../../../../src/model/state/rows.ts";
import type { TaskState } from "../../../../src/model/state/task-state.ts";
import { feedTask } from "../../../../src/state/feed/core/objects.ts";
import { fakeDaemon, runProgram } from "../../../support/cli-rig.ts";
import { anId, create, never, refusal, refused, update } from "../../../support/control-calls.ts";
import { type ControlRig, controlRig } from "../../../support/control-rig.ts";
import { exactly } from "../../../support/exactly.ts";
import { aNode, aStatus, aTask } from "../../../support/rows.ts";

const Labels = { "swarmd.stateful": "true" };

function db(Replicas: number): object {
  const mount = { Type: "volume", Source: "data-{{.Task.Slot}}", Target: "/data" };
  const TaskTemplate = { ContainerSpec: { Image: "app:1", Mounts: [mount] } };
  return { Name: "db", Labels, TaskTemplate, Mode: { Replicated: { Replicas } } };
}

/** A cluster whose replica db.1 has run on w1, where its volume is. */
async function world(asked: NodeQuestion[] = []): Promise<ControlRig> {
  const asker: NodeAsker = {
    ask: async (_node, question) => {
      asked.push(question);
      return {};
    },
    progress: () => null,
    expected: () => null,
  };
  const rig = controlRig({ asker });
  const id = await create(rig, db(1));
  const volume = { name: "data-1", nodeId: "w1", serviceName: "db", slot: 1, releasedTask: null };
  const task = aTask({ id: "t1", serviceId: id, serviceName: "db", nodeId: "w1", stateful: true });
  rig.store.put(
    { op: "create", table: "nodes", row: aNode({ id: "w1" }) },
    { op: "create", table: "volumes", row: { id: "w1/data-1", ...volume } },
    { op: "create", table: "tasks", row: { ...task, status: aStatus("running") } },
  );
  return rig;
}

function nodeBecomes(rig: ControlRig, state: NodeState): void {
  const status = { state, message: "", addr: "" };
  rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
}

function taskEnds(rig: ControlRig, state: TaskState): void {
  const fields = { desiredState: "shutdown" } as const;
  const end: Change = { op: "patch", table: "tasks", id: "t1", fields };
  rig.store.put(end, { op: "taskStatus", id: "t1", status: aStatus(state) });
}

t.test("a replica is released when it waits for its node", async t => {
  const rig = await world();
  const release = (ref: string, force = false) => refusal(rig, "slot.release", { ref, force });
  t.match(await release("db"), /not a replica: name it SERVICE.SLOT, such as db.1/);
  t.match(await release("db.7"), /db.7 is tied to no node/);
  t.match(await release("db.1", true), /db.1 runs on node w1: drain the node first/);
  nodeBecomes(rig, "down");
  t.match(await release("db.1"), /node w1 is down and may still run db.1: make sure/);
  const tie = await rig.client.call("slot.get", { ref: "db.1" }, never);
  t.match(tie, { hostname: "w1", volumes: exactly(["data-1"]), mayRun: true });
  t.equal(await release("db.1", true), "done");
  const { view } = rig.store;
  t.equal(view.table("tasks").get("t1")?.status.state, "orphaned");
  t.equal(view.table("volumes").get("w1/data-1")?.releasedTask, "t1");
  t.match(
    await rig.client.call("volume.list", {}, never),
    exactly([{ name: "data-1", state: "left" }]),
  );
});

t.test("a volume can be removed by its name, unless a replica uses it", async t => {
  const asked: NodeQuestion[] = [];
  const rig = await world(asked);
  asked.length = 0;
  const args = { node: "w1", name: "data-1" };
  t.match(await refusal(rig, "volume.remove", args), /in use by db.1/);
  t.match(
    await refusal(rig, "volume.remove", { ...args, name: "x" }),
    /no service has or had volume x/,
  );
  rig.store.put({
    op: "patch",
    table: "services",
    id: rig.store.view.serviceByName("db")?.id ?? "",
    fields: { pendingDelete: true },
  });
  taskEnds(rig, "shutdown");
  t.match(
    await rig.client.call("volume.list", {}, never),
    exactly([{ service: "db", state: "left" }]),
  );
  t.strictSame(asked, [], "removing the service removes no volume");
  t.equal(await refusal(rig, "volume.remove", args), "done");
  t.strictSame(asked, [{ kind: "remove-volume", name: "data-1" }]);
  t.equal(
    rig.store.view.table("tasks").get("t1")?.desiredState,
    "remove",
    "the container is removed before its volume",
  );
  t.strictSame(await rig.client.call("volume.list", {}, never), []);
});

t.test("the warning of missing data ends when its last copy is removed", async t => {
  const rig = await world();
  const copy = { name: "data-1", serviceName: "db", slot: 1, releasedTask: "" };
  rig.store.put({ op: "patch", table: "tasks", id: "t1", fields: { volumeNote: "stays behind" } });
  for (const nodeId of ["w2", "w3"]) {
    rig.store.put(
      { op: "create", table: "nodes", row: aNode({ id: nodeId }) },
      { op: "create", table: "volumes", row: { id: `${nodeId}/data-1`, nodeId, ...copy } },
    );
  }
  const noteWithout = async (node: string): Promise<string | undefined> => {
    await rig.client.call("volume.remove", { node, name: "data-1" }, never);
    return rig.store.view.table("tasks").get("t1")?.volumeNote;
  };
  t.equal(await noteWithout("w2"), "stays behind");
  t.equal(await noteWithout("w3"), "");
});

t.test("a leader that cannot commit has no volume removed", async t => {
  const asked: NodeQuestion[] = [];
  const rig = await world(asked);
  rig.store.put(
    { op: "delete", table: "tasks", id: "t1" },
    { op: "patch", table: "volumes", id: "w1/data-1", fields: { releasedTask: "" } },
  );
  asked.length = 0;
  rig.store.failWith = new SwarmError("failed_precondition", "another manager leads");
  t.match(await refusal(rig, "volume.remove", { node: "w1", name: "data-1" }), /another manager/);
  t.strictSame(asked, []);
});

t.test("a replica is not released while its volume moves", async t => {
  const rig = await world();
  taskEnds(rig, "shutdown");
  const move = { id: "m", kind: "move", names: ["data-1"], fromId: "w1", toId: "w2" } as const;
  const progress = { phase: "stopped", bytes: 0, copiedBytes: 0, message: "" } as const;
  rig.store.put({ op: "create", table: "moves", row: { ...move, ...progress } });
  t.match(await refusal(rig, "slot.release", { ref: "db.1", force: true }), /is being moved/);
});

t.test("a plan of a drain names the volumes for which replicas would wait", async t => {
  const rig = await world();
  rig.store.put({ op: "create", table: "nodes", row: aNode({ id: "w2" }) });
  const plan = await rig.client.call("node.plan", { ref: "w1", availability: "drain" }, never);
  t.match(
    plan.waiting,
    exactly([
      {
        tasks: 1,
        reason: "waits for node w1 (drained), because it has volume data-1",
        nodes: exactly(["w1"]),
      },
    ]),
  );
});

t.test(
  "the API and the change feed say what users must know about the volumes of a task",
  async t => {
    const volumeNote = "starts with a new, empty volume";
    const row = { ...aTask({ id: "t1", volumeNote }), version: 1, createdAtMs: 0, updatedAtMs: 0 };
    const view = { task: row, spec: null, networks: {}, job: false };
    t.match(taskDto(view), { Status: { Err: volumeNote } });
    const failed = { ...row, status: { ...row.status, err: "no room" } };
    t.match(taskDto({ ...view, task: failed }), { Status: { Err: `no room; ${volumeNote}` } });
    t.equal(feedTask(row).err, volumeNote);
    t.equal(
      feedTask({ ...row, desiredState: "shutdown" }).err,
      "",
      "a task that is to end does not show the note about its volume",
    );
  },
);

t.test(
  "a plan shows a new service on a node, although nobody is asked for its volumes",
  async t => {
    const rig = await world();
    const args = { id: anId(), ref: "", fallbackName: "", registryAuth: "" };
    const spec = {
      ...db(1),
      Name: "pg",
      TaskTemplate: {
        ContainerSpec: { Image: "app:1", Mounts: [{ Type: "volume", Source: "pg", Target: "/d" }] },
      },
    };
    const plan = await rig.client.call("service.plan", { ...args, spec }, never);
    t.match(plan, { waiting: exactly([]), nodes: exactly([{ added: 1 }]) });
  },
);

t.test("two services cannot share a volume, and all volumes of a slot are on one node", async t => {
  const rig = await world();
  const args = { id: anId(), fallbackName: "", registryAuth: "" };
  const other = refusal(rig, "service.create", { ...args, spec: { ...db(2), Name: "other" } });
  t.match(
    await other,
    /volume data-1 has the data of db.1: choose another name, such as other-data-1/,
  );
  await update(rig, "db", db(0));
  const scaledDown = { ...args, spec: { ...db(1), Name: "other" } };
  t.match(
    await refusal(rig, "service.create", scaledDown),
    /data of db.1/,
    "scaling to 0 keeps the volume reserved for its service",
  );
  rig.store.put({ op: "create", table: "nodes", row: aNode({ id: "w2" }) });
  const log = { name: "log-1", nodeId: "w2", serviceName: "db", slot: 1, releasedTask: null };
  rig.store.put({ op: "create", table: "volumes", row: { id: "w2/log-1", ...log } });
  const mounts = ["data", "log"].map(name => {
    return { Type: "volume", Source: `${name}-{{.Task.Slot}}`, Target: `/${name}` };
  });
  const both = { ...db(1), TaskTemplate: { ContainerSpec: { Image: "app:1", Mounts: mounts } } };
  const why = await refused(update(rig, "db", both));
  t.match(why, /db.1 would need volumes data-1 and log-1, which are on two nodes/);
});

function addCommands(program: Command, context: CliContext): void {
  addNodeCommands(program, context);
  addReleaseCommand(program.command("service"), context);
  addVolumeCommands(program, context);
}

t.test("the command line names remaining volumes and waiting replicas", async t => {
  const volume = { name: "data-1", nodeId: "id1", hostname: "w1", service: "db", slot: 1 };
  const node = { ID: "id1", Version: { Index: 1 }, Spec: { Role: "worker" } };
  const tie = { replica: "db.1", nodeId: "id1", hostname: "w1", volumes: ["data-1"] };
  const daemon = await fakeDaemon(t, {
    "GET /swarmd/v1/volumes": [
      { ...volume, state: "in use" },
      { ...volume, nodeId: "id2", hostname: "w2", state: "left" },
    ],
    "GET /swarmd/v1/bucket": { address: "", backups: [] },
    "DELETE /swarmd/v1/volumes/id2/data-1": {},
    "GET /swarmd/v1/replicas/db.1/tie": tie,
    "POST /swarmd/v1/replicas/db.1/release": tie,
    "GET /nodes/w1": node,
    "POST /nodes/id1/update": {},
    "DELETE /nodes/w1": {},
    "GET /services": [],
  });
  const run = (...words: string[]) => runProgram(daemon.socket, words, addCommands);
  const listed = await run("volume", "ls");
  t.match(listed.out, /^VOLUME +NODE +SERVICE +SLOT +STATE\ndata-1 +w1 +db +1 +In use\n/);
  t.match((await run("volume", "rm", "data-1")).error?.message, /name w1\/data-1 or w2\/data-1/);
  t.match(await run("volume", "rm", "w2/data-1"), { error: null, out: "w2/data-1\n" });
  const released = await run("service", "release", "db.1");
  t.match(released, { error: null, out: "db.1\n", err: /data-1 of db.1 stays on node w1/ });
  const drained = await run("node", "update", "--availability", "drain", "w1");
  t.match(drained, { error: null, err: /db.1 will wait for this node, which has volume data-1/ });
  t.match(await run("node", "rm", "w1"), { error: null, err: /data-1 of db.1 stays on the host/ });
});
