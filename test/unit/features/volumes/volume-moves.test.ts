import { PassThrough, Readable } from "node:stream";
import t, { type Test } from "tap";
import { addHostCommands } from "../../../../cli/commands/host.ts";
import { addNodeCommands } from "../../../../cli/commands/node.ts";
import { addVolumeCommands } from "../../../../cli/commands/volume.ts";
import { failureText } from "../../../../cli/volume/moves.ts";
import { confirmUnusedData } from "../../../../cli/volume/node-volumes.ts";
import { GIB } from "../../../../src/base/units.ts";
import type { NodeAsker } from "../../../../src/control/ports.ts";
import { copiesWarning, splitWarnings } from "../../../../src/features/volumes/core/warnings.ts";
import type { MeasuredVolume, VolumeReport } from "../../../../src/model/node/volume-work.ts";
import { allVolumes } from "../../../../src/model/volumes/listing.ts";
import { slotVolumeId } from "../../../../src/model/volumes/slot-volumes.ts";
import { runProgram } from "../../../support/cli-rig.ts";
import { anId, create, never, refusal, refused } from "../../../support/control-calls.ts";
import { apiRig, type ControlRig, controlRig, SELF_ID } from "../../../support/control-rig.ts";
import { type DataForm, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { aNode, aStatus, aTask } from "../../../support/rows.ts";

/** Everything that can prevent a move is found before a task stops. */

function aVolume(name: string, fields: Partial<MeasuredVolume> = {}): MeasuredVolume {
  const size = { bytes: GIB, files: 1_000, changedAtMs: 0 };
  return { name, obstacle: "", isEmpty: false, size, labels: {}, containers: [], ...fields };
}

interface World extends ControlRig {
  /** What the nodes answer, where it differs from an empty host with room. */
  readonly hosts: Record<string, Partial<VolumeReport & { lack: string }>>;
  run(name: string, nodeId: string, form: DataForm): Promise<void>;
}

/** The workers w1 and w2. `db` runs on w1, and keeps volume `data`. */
async function world(form: DataForm = { data: "keep" }): Promise<World> {
  const hosts: World["hosts"] = {};
  const empty = { volumes: [], room: { bytes: 10 * GIB, files: 1e6 }, hasRsync: true };
  const asker: NodeAsker = {
    ask: async nodeId => ({ ...empty, ...hosts[nodeId] }),
    progress: () => null,
    expected: () => null,
  };
  const rig = controlRig({ asker });
  const manager = { Role: "manager", Availability: "drain" } as const;
  const fields = { spec: manager };
  rig.store.put(
    { op: "patch", table: "nodes", id: SELF_ID, fields },
    { op: "create", table: "nodes", row: aNode({ id: "w1" }) },
    { op: "create", table: "nodes", row: aNode({ id: "w2" }) },
  );
  const run: World["run"] = async (serviceName, nodeId, { volumes = ["data"], ...rest }) => {
    const serviceId = await create(rig, dataSpec(serviceName, { volumes, ...rest }));
    const task = aTask({ id: anId(), serviceId, serviceName, nodeId, status: aStatus("running") });
    rig.store.put({ op: "create", table: "tasks", row: task });
    for (const name of volumes) {
      const kind = rest.data === "keep" ? "kept" : "plain";
      const place = { id: slotVolumeId(nodeId, name), name, nodeId, releasedTask: null };
      const row = { ...place, serviceName, slot: 1, kind } as const;
      rig.store.put({ op: "create", table: "volumes", row });
      hosts[nodeId] = { volumes: [...(hosts[nodeId]?.volumes ?? []), aVolume(name)] };
    }
  };
  await run("db", "w1", form);
  return { ...rig, hosts, run };
}

const MOVE = { node: "w1", name: "data", to: "w2", id: "move", isPlan: false };
const movesIn = ({ store }: ControlRig) => store.view.table("moves").unordered();

t.test("a plan names size, services and pause, and starts nothing", async t => {
  const rig = await world();
  const [offer] = await rig.client.call("volume.move", { ...MOVE, to: "", isPlan: true }, never);
  t.match(offer, {
    volumes: exactly(["data"]),
    from: "w1",
    to: "w2",
    bytes: GIB,
    services: exactly(["db"]),
  });
  t.ok((offer?.lastCopyMs ?? 0) > 0);
  t.strictSame(movesIn(rig), []);
});

/** Gives w2 a copy of `data` that was left, by a move if it has a lineage. */
function leaveCopy(rig: World, fields: { readonly lineage?: string } = {}): void {
  const place = { id: slotVolumeId("w2", "data"), name: "data", nodeId: "w2", releasedTask: "" };
  const row = { ...place, serviceName: "db", slot: 1, kind: "plain", ...fields } as const;
  rig.store.put(
    { op: "create", table: "volumes", row },
    { op: "patch", table: "volumes", id: slotVolumeId("w1", "data"), fields },
  );
  rig.hosts["w2"] = { volumes: [aVolume("data")] };
}

t.test("a move names the old copy that it replaces, and no pause if nothing runs", async t => {
  const rig = await world();
  leaveCopy(rig, { lineage: "earlier" });
  for (const { id } of rig.store.view.tasksOfNode("w1"))
    rig.store.put({ op: "delete", table: "tasks", id });
  const { out } = await command(t, rig, "volume move --yes --detach data w2");
  t.equal(out, "Moving data (1 GiB) from w1 to w2. This replaces the old data of w2/data.\n");
  t.equal((await command(t, rig, "volume cancel w1/data")).error, null);
  t.match(movesIn(rig), exactly([{ phase: "failed" }]));
});

t.test("a copy with data is named if the one in use is empty, unless a move left it", async t => {
  const warning = async (fields: { readonly lineage?: string }): Promise<string | null> => {
    const rig = await world();
    leaveCopy(rig, fields);
    const empty = aVolume("data", { size: { bytes: 0, files: 1, changedAtMs: 0 } });
    const reports = new Map([
      ["w1", { volumes: [empty] }],
      ["w2", { volumes: [aVolume("data")] }],
    ]);
    return copiesWarning(rig.store.view, "data", allVolumes(rig.store.view, reports), 0);
  };
  t.match(await warning({}), /w1 \(0 B, .*in use\); w2 \(1 GiB/);
  t.equal(await warning({ lineage: "earlier" }), null);
});

t.test("after a restore, a copy that may be newer is neither replaced nor removed", async t => {
  const rig = await world();
  leaveCopy(rig, { lineage: "earlier" });
  const id = slotVolumeId("w1", "data");
  for (const [fields, reason] of [
    [{ trust: "unverified" }, /not all nodes have said/],
    [{ trust: "outdated", newerOn: "w2" }, /choose with swarmd volume use w2\/data/],
  ] as const) {
    rig.store.put({ op: "patch", table: "volumes", id, fields });
    t.match(await refusal(rig, "volume.move", MOVE), reason);
    t.match(await refusal(rig, "volume.remove", { node: "w2", name: "data" }), reason);
  }
  const use = { node: "w2", name: "data", id: "use", force: false };
  t.equal(await refusal(rig, "volume.use", use), "done");
});

t.test("a move is refused with its reason", async t => {
  const cases: readonly [Record<string, Partial<VolumeReport>>, RegExp][] = [
    [{ w2: { room: { bytes: GIB, files: 1e6 } } }, /w2 has no room: .* needed, 1 ?GiB free/],
    [{ w2: { room: { bytes: 9 * GIB, files: 10 } } }, /w2 has no room for 1000 more files/],
    [{ w2: { hasRsync: false } }, /rsync is not installed on node w2/],
    [{ w1: { volumes: [aVolume("data")], hasRsync: false } }, /rsync is not installed on node w1/],
    [{ w2: { volumes: [aVolume("data")] } }, /w2 has another volume data with data/],
    [{ w1: { volumes: [] } }, /does not have volume data/],
    [{ w1: { volumes: [aVolume("data", { size: null })] } }, /still measuring/],
    [{ w1: { volumes: [aVolume("data", { containers: ["psql"] })] } }, /container psql uses/],
  ];
  for (const [hosts, reason] of cases) {
    const rig = await world();
    Object.assign(rig.hosts, hosts);
    t.match(await refusal(rig, "volume.move", MOVE), reason);
    t.strictSame(movesIn(rig), []);
  }
  const pinned = await world({ data: "keep", host: "==w1" });
  t.match(await refusal(pinned, "volume.move", MOVE), /w2 cannot run the tasks/);
  const spread = await world({ replicas: 2 });
  t.match(await refusal(spread, "volume.move", MOVE), /swarmd.data=keep first/);
});

t.test("of many requests at once one starts a move, and it can be canceled", async t => {
  const rig = await world();
  const requests = Array.from({ length: 10 }, () => ({ ...MOVE, id: anId() }));
  const answers = await Promise.all(requests.map(args => refusal(rig, "volume.move", args)));
  t.equal(answers.filter(text => /is being moved/.test(text)).length, 9);
  t.match(await refusal(rig, "volume.remove", { node: "w2", name: "data" }), /is being moved/);
  t.equal(await refusal(rig, "move.cancel", { name: "data" }), "done");
  t.match(movesIn(rig), exactly([{ phase: "failed", message: /canceled by/ }]));
  t.match(await refusal(rig, "move.cancel", { name: "data" }), /^404/);
});

t.test("a move cannot be canceled once its target has the order to install", async t => {
  const rig = await world();
  await rig.client.call("volume.move", MOVE, never);
  const fields = { phase: "stopped", asideNames: [] } as const;
  rig.store.put({ op: "patch", table: "moves", id: MOVE.id, fields });
  t.match(await refusal(rig, "move.cancel", { name: "data" }), /is about to end/);
});

t.test("an import that fails after its order does not say that nothing has changed", async t => {
  const rig = await world();
  const row = { id: "i", names: ["data"], fromId: "", toId: "w1", bytes: 0, copiedBytes: 0 };
  const failed = { kind: "import", phase: "failed", message: "node w1 is down" } as const;
  const texts = async (): Promise<readonly string[]> =>
    (await rig.client.call("move.list", {}, never)).map(failureText);
  rig.store.put({ op: "create", table: "moves", row: { ...row, ...failed } });
  t.strictSame(await texts(), ["data stays unchanged: node w1 is down"]);
  rig.store.put({ op: "patch", table: "moves", id: "i", fields: { asideNames: ["data.before"] } });
  t.strictSame(await texts(), [
    "data: node w1 is down; node w1 may have the new data already. " +
      "If so, the replaced data is in w1/data.before",
  ]);
});

t.test("the volumes of a node move together or not at all", async t => {
  const rig = await world();
  await rig.run("wiki", "w1", { volumes: ["pages"] });
  const args = { ref: "w1", id: "move", isPlan: false };
  rig.hosts["w2"] = { room: { bytes: 2 * GIB, files: 1e6 } };
  t.match(await refusal(rig, "node.moveData", args), /has no room/, "each alone would fit");
  t.strictSame(movesIn(rig), []);
  rig.hosts["w2"] = {};
  t.equal(await refusal(rig, "node.moveData", args), "done");
  t.strictSame(
    movesIn(rig)
      .flatMap(({ names }) => names)
      .sort(),
    ["data", "pages"],
  );
});

t.test("a drain keeps the volumes of a project together, and spreads others", async t => {
  const project = { "com.docker.stack.namespace": "shop", "swarmd.compose": "true" };
  for (const [labels, targets] of [
    [project, 1],
    [{}, 2],
  ] as const) {
    const rig = await world({ data: "keep", labels });
    rig.store.put({ op: "create", table: "nodes", row: aNode({ id: "w3" }) });
    await rig.run("wiki", "w1", { data: "keep", volumes: ["pages"], labels });
    await rig.client.call("node.moveData", { ref: "w1", id: "move", isPlan: false }, never);
    t.equal(new Set(movesIn(rig).map(({ toId }) => toId)).size, targets);
  }
});

t.test("another copy is not used while a node that is down may still write", async t => {
  const rig = await world();
  const args = { node: "w2", name: "data", id: "use", force: false };
  t.match(await refusal(rig, "volume.use", args), /w2 has no volume data/);
  rig.hosts["w2"] = { volumes: [aVolume("data")] };
  const status = { state: "down", message: "", addr: "" } as const;
  rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
  t.match(await refusal(rig, "volume.use", args), /w1 is down and may still run db/);
  t.equal(await refusal(rig, "volume.use", { ...args, force: true }), "done");
  t.match(movesIn(rig), exactly([{ kind: "use", toId: "w2", phase: "stopping" }]));
});

t.test(
  "the choice of a copy names the kept volumes that its users will still wait for",
  async t => {
    const rig = await world({ data: "keep", volumes: ["data", "conf"] });
    const node = rig.store.view.table("nodes").get("w2");
    t.match(
      node && splitWarnings(rig.store.view, ["data"], node),
      exactly([/^db will wait until volume conf is on node w2, too: swarmd volume move conf w2/]),
    );
    t.strictSame(node && splitWarnings(rig.store.view, ["data", "conf"], node), []);
    const status = { state: "down", message: "", addr: "" } as const;
    rig.store.put({ op: "patch", table: "nodes", id: "w1", fields: { status } });
    t.match(
      node && splitWarnings(rig.store.view, ["data"], node),
      exactly([/too: its host is away/]),
    );
  },
);

t.test("a volume needs a name, and a node before a slash", async t => {
  const rig = await world();
  for (const line of ["use w1/", "export /data", "rm w1/a/b", "move w1/"]) {
    t.match((await command(t, rig, `volume ${line}`)).error?.message, /use NAME or NODE\/NAME/);
  }
});

t.test("an import replaces no data of a running service", async t => {
  const rig = await world();
  const args = { node: "w1", name: "data", id: "import", force: false };
  t.match(await refusal(rig, "volume.prepareImport", args), /db is running on the data/);
  t.match(await refusal(rig, "volume.prepareImport", { ...args, name: "../x" }), /not a valid/);
  rig.hosts["w1"] = { volumes: [aVolume("data", { isEmpty: true })] };
  t.equal(await refusal(rig, "volume.finishImport", args), "done");
  t.match(movesIn(rig), exactly([{ kind: "import", needsEmpty: true }]));
});

t.test("a service is refused if no node can have all its kept volumes", async t => {
  const rig = await world({ data: "keep", host: "==w1" });
  await rig.run("cache", "w2", { data: "keep", volumes: ["keys"] });
  const both = dataSpec("dump", { volumes: ["data", "keys"] });
  t.match(await refused(create(rig, both)), /Bring them together first: swarmd volume move/);
  t.match(await refused(create(rig, dataSpec("dump", { host: "==w2" }))), /exclude each other/);
});

/** Runs a command at a terminal where the user types `answer`, or in a script. */
async function command(t: Test, rig: ControlRig, line: string, answer?: string) {
  const api = await apiRig(rig, "/nonexistent");
  t.teardown(() => api.close());
  const stdin = Object.assign(Readable.from([`${answer}\n`]), { isTTY: answer !== undefined });
  const streams = { stdin, stdout: new PassThrough(), stderr: new PassThrough() };
  return runProgram(api.socketPath, line.split(" "), (program, context) => {
    for (const add of [addNodeCommands, addHostCommands, addVolumeCommands]) {
      add(program, { ...context, streams, stdoutIsTty: stdin.isTTY });
    }
  });
}

t.test("a drain leaves data behind only with consent", async t => {
  for (const [answer, availability] of [
    ["n", "active"],
    ["y", "drain"],
    [undefined, "active"],
  ]) {
    const rig = await world({ isReader: true });
    const { err } = await command(t, rig, "node drain w1", answer);
    t.match(err, /volume data stays behind on w1/);
    t.equal(rig.store.view.table("nodes").get("w1")?.spec.Availability, availability);
  }
});

t.test("a node that is made active while its data moves is not drained afterwards", async t => {
  const rig = await world();
  await rig.client.call("node.moveData", { ref: "w1", id: "move", isPlan: false }, never);
  await command(t, rig, "node update --label-add rack=1 w1");
  t.match(movesIn(rig), exactly([{ drains: true }]));
  await command(t, rig, "node update --availability active w1");
  t.match(movesIn(rig), exactly([{ drains: false, phase: "copying" }]));
});

t.test("a drain leaves no volume behind whose users wait for a kept one", async t => {
  const rig = await world();
  await create(rig, dataSpec("dump", { volumes: ["data", "dumps"], isReader: true }));
  const place = { id: slotVolumeId("w1", "dumps"), name: "dumps", nodeId: "w1" };
  const row = {
    ...place,
    serviceName: "dump",
    slot: 1,
    kind: "plain",
    releasedTask: null,
  } as const;
  rig.store.put({ op: "create", table: "volumes", row });
  const { err } = await command(t, rig, "node drain w1");
  t.equal(err, "db, dump will wait for this node, which has volume data\n");
});

t.test("a host with a kept volume is not removed", async t => {
  const rig = await world();
  const { error } = await command(t, rig, "host rm --yes w1");
  t.match(error?.message, /w1 has volume data of db\nAdd --move-data/);
  t.equal(rig.store.view.table("nodes").get("w1")?.spec.Availability, "active");
});

t.test("a host does not leave unasked with the data of a project that is down", async t => {
  const rig = await world();
  const api = await apiRig(rig, "/nonexistent");
  t.teardown(() => api.close());
  const ask = (node: string, isConfirmed: boolean) =>
    runProgram(api.socketPath, ["rm"], (program, context) => {
      program.command("rm").action(() => confirmUnusedData(context, node, isConfirmed));
    });
  t.match(
    await ask("w1", false),
    { error: null, err: /^$/ },
    "a volume in use has its own refusal",
  );
  for (const table of ["tasks", "services"] as const)
    for (const { id } of [...rig.store.view.table(table).all()])
      rig.store.put({ op: "delete", table, id });
  const named = /w1 has volume data, with the latest data of db/;
  t.match(await ask("w1", false), { error: { message: /add --yes/ }, err: named });
  t.match(await ask("w1", true), { error: null, err: named });
  t.match(await ask("w2", false), { error: null, err: /^$/ });
});

t.test("a running service does not switch to a copy on a node without its image", async t => {
  const rig = await world();
  rig.hosts["w2"] = { volumes: [aVolume("data")], lack: "no room" };
  const args = { node: "w2", name: "data", id: "use", force: false };
  t.match(
    await refused(rig.client.call("volume.use", args, never)),
    /w2 lacks the image .*no room/,
  );
  t.strictSame(movesIn(rig), []);
});
