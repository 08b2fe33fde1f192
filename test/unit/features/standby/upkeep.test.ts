import t from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { nodeRemoval } from "../../../../src/control/ops/nodes/nodes.ts";
import { whyNotIntended } from "../../../../src/features/standby/core/arming.ts";
import { leftoversOf } from "../../../../src/features/standby/core/leftovers.ts";
import { Lease } from "../../../../src/features/standby/lease.ts";
import { Rounds } from "../../../../src/features/standby/rounds.ts";
import { Upkeep } from "../../../../src/features/standby/upkeep.ts";
import { possibleRejoins } from "../../../../src/features/volumes/core/rejoin.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { whyIrreplaceable } from "../../../../src/model/volumes/lost-writes.ts";
import { standbysAfter, withoutStandby } from "../../../../src/model/volumes/standbys.ts";
import { exactly } from "../../../support/exactly.ts";
import { aNode } from "../../../support/rows.ts";
import { DB, Scene } from "../../../support/standby-scene.ts";
import { drive } from "../../../support/virtual-run.ts";

/** The upkeep of the scene's standby, with nodes that do each job at once. */
function rig({ leaderlessMs = 0, copyAgeMs = 0 } = {}) {
  const scene = new Scene();
  scene.clock.advance(copyAgeMs);
  const image = { lack: "", asked: 0 };
  const home = {
    rounds: ["r"],
    lack: "",
    epoch: "e",
    isOn: false,
    /** In what the other nodes differ. */
    standby: {},
    /** Of these, other nodes have a volume that was set aside. */
    elsewhere: [] as string[],
    pooled: "all",
    isLimited: false,
    mustOpen: false,
    volumes: ["data", "files"],
    onSend: (): unknown => null,
    onMeasure: (): unknown => null,
  };
  const errors = new Map<string, string>();
  const stalled = new Set<string>();
  const dying = new Set<string>();
  /** As `node action`. */
  const jobs: string[] = [];
  const parents: string[] = [];
  const promoted: string[] = [];
  const ask = async (
    nodeId: string,
    question: NodeQuestion,
    _timeoutMs: number,
    signal: AbortSignal,
  ): Promise<object> => {
    if (dying.has(nodeId)) {
      scene.down(nodeId);
      throw new SwarmError("unavailable", "the node has no session");
    }
    if (question.kind === "reach") return { reached: home.isOn };
    if (question.kind === "pool") return { ...home, ...(nodeId !== "n1" && home.standby) };
    if (question.kind === "get-image") {
      image.asked += 1;
      return image;
    }
    if (question.kind === "gate")
      return { ticket: {}, isLimited: home.isLimited, mustOpen: home.mustOpen, refusal: "" };
    if (question.kind === "measure-volumes") {
      home.onMeasure();
      const volumes = (
        nodeId === "n1"
          ? home.volumes
          : question.names.filter(name => home.elsewhere.some(one => name.startsWith(`${one}.`)))
      ).map(name => ({ name, obstacle: "" }));
      return { volumes, room: { bytes: 2 ** 40, files: 2 ** 20 } };
    }
    if (question.kind === "relay-volume" && question.from.job.action === "send-round") {
      home.onSend();
      jobs.push("n1 send-round");
      parents.push(question.from.job.parent);
    }
    if (question.kind === "volume-job" && question.start)
      jobs.push(`${nodeId} ${question.start.action}`);
    if (question.kind === "volume-job" && question.start?.action === "promote")
      promoted.push(...question.start.volumes.map(({ name }) => name));
    if (stalled.has(nodeId) && question.kind === "volume-job" && !question.start) {
      await sleep(scene.clock, 1_000, signal);
      return { state: "running" };
    }
    const error = errors.get(nodeId);
    return error === undefined ? { state: "done" } : { state: "failed", error };
  };
  const { store, clock } = scene;
  const deps = {
    store,
    clock,
    raft: { reachable: (id: number) => !scene.unreachable.has(id) },
    carrier: { ask },
    ids: new RngIdSource(scene.rng),
    logger: silentLogger,
    nodeId: "n3",
    leaderlessMs,
  };
  const lease = new Lease("s", deps);
  const rounds = new Rounds("s", { ...deps, lease });
  const upkeep = new Upkeep("s", { ...deps, lease, rounds });
  const step = () => drive(clock, upkeep.step(new AbortController().signal));
  const kept = () => scene.listing().filter(line => line.includes(".before-")).length;
  return {
    scene,
    home,
    image,
    errors,
    stalled,
    dying,
    jobs,
    parents,
    promoted,
    lease,
    rounds,
    upkeep,
    step,
    kept,
  };
}

t.test("a home whose lease ends soon is disarmed, so that its services go on", async t => {
  const { scene, home, lease } = rig();
  Object.assign(home, { isLimited: true, mustOpen: true });
  await lease.check(new AbortController().signal);
  t.equal(scene.row.isArmed, false);
});

t.test("managers that do not vote disarm the standby only with a round", async t => {
  const { scene, home, lease, step } = rig();
  home.isLimited = true;
  scene.unreachable.add(1).add(2);
  await lease.check(new AbortController().signal);
  t.equal(scene.row.isArmed, true, "a leader that hears nobody leaves the failover possible");
  scene.unreachable.delete(1);
  await step();
  t.match(scene.row, { isArmed: false, reason: /the cluster cannot lose another manager/ });
});

t.test(
  "after the home has lost its data, no round replaces the copy before it is kept",
  async t => {
    const { scene, home, jobs, step, kept } = rig();
    home.lack = "volume data is missing";
    await t.rejects(step(), /volume data is missing/);
    t.match(
      scene.problems,
      /^urgent: Node n1 has lost the data .*: swarmd volume use --force n2\/data$/,
    );
    home.lack = "";
    await step();
    t.strictSame(jobs.slice(0, 3), ["n2 promote", "n2 discard", "n1 send-round"]);
    t.equal(kept(), 2);
  },
);

t.test(
  "when the volumes get another home, the copy goes only if the old one has the data",
  async t => {
    const keptAfter = async (change: (one: ReturnType<typeof rig>) => unknown): Promise<number> => {
      const one = rig();
      one.scene.move(["data", "files"], "n1", "n3");
      change(one);
      await one.step();
      return one.kept();
    };
    t.equal(await keptAfter(() => undefined), 0);
    t.equal(await keptAfter(({ scene }) => scene.down("n1")), 2);
    t.equal(await keptAfter(({ home }) => home.volumes.pop()), 2);
  },
);

t.test("the copy goes with the last volume that a user removes", async t => {
  const { scene, home, jobs, step, kept } = rig();
  scene.remove("web").rest().remove("db").rest();
  for (const name of home.volumes.splice(0)) {
    const removal = { op: "delete", table: "volumes", id: `n1/${name}` } as const;
    scene.store.put(...withoutStandby(scene.store.view, name), removal);
  }
  await step();
  t.strictSame(
    [jobs, kept(), scene.store.view.table("standbys").size],
    [["n2 drop-rounds", "n1 drop-rounds"], 0, 0],
  );
});

t.test("the standby stays if its label is missing only while a stack is removed", async t => {
  const { scene, step } = rig();
  const moves = () => scene.store.view.table("moves").unordered();
  scene.remove("db").rest().deploy("dump").rest();
  await step();
  scene.remove("dump").rest();
  await step();
  t.strictSame([moves(), scene.row.copy?.nodeId], [[], "n2"]);
  scene.deploy("dump").rest();
  await step();
  t.strictSame(moves(), []);
  await step();
  t.match(moves(), exactly([{ kind: "unpool" }]));
});

t.test("the volumes stay in the pool if the label returns while they are measured", async t => {
  const { scene, home, step } = rig();
  scene.deploy("db", { ...DB, data: "keep" }).rest();
  await step();
  home.onMeasure = () => scene.deploy("db", DB).rest();
  await step();
  t.strictSame(scene.store.view.table("moves").unordered(), []);
});

t.test("the copy follows a host that joins again, if that has snapshots", async t => {
  const { scene, home, step } = rig();
  scene.down("n1").down("n2");
  await step();
  t.equal(scene.row.copy?.nodeId, "n2", "another host may have older ones");
  scene.describe("n3", { hostname: "n2" });
  home.rounds = [];
  await step();
  t.equal(scene.row.copy?.nodeId, "n2");
  home.rounds = ["later"];
  await step();
  t.match(scene.problems, /the standby on n2 has the data .*: swarmd volume use --force n3\/data$/);
  t.notOk(scene.promote(), "a person decides");
});

t.test("a standby that dies in a round does not delay an overdue copy to another node", async t => {
  const { scene, dying, step } = rig({ copyAgeMs: 200_000 });
  const startMs = scene.clock.nowMs();
  dying.add("n2");
  await step();
  t.match(scene.row.copy, { nodeId: "n3", atMs: startMs });
});

t.test("only changes that btrfs refuses are followed by a whole copy", async t => {
  const { errors, parents, step } = rig();
  for (const error of ["ERROR: short read from stream", "ERROR: cannot find parent subvolume"]) {
    errors.set("n2", error);
    await t.rejects(step(), new RegExp(error));
  }
  errors.clear();
  await step();
  t.strictSame(parents, ["r", "r", ""]);
});

t.test(
  "a move into the pool that has failed is repeated only after a change of the service",
  async t => {
    const { scene, home, step } = rig();
    const moves = () => scene.store.view.table("moves").unordered();
    home.pooled = "none";
    await step();
    const fields = { phase: "failed", message: "no attributes" } as const;
    scene.store.put({ op: "patch", table: "moves", id: moves()[0]?.id ?? "", fields });
    await t.rejects(step(), /no attributes\). To try again: swarmd service update --force db/);
    scene.deploy("db", { ...DB, image: "app:2" }).rest();
    await step();
    t.equal(moves().length, 2);
  },
);

t.test("a standby is armed only while its node has the images", async t => {
  const { scene, home, image, step } = rig();
  const round = () => {
    home.rounds = [scene.row.copy?.round ?? ""];
    return step();
  };
  await round();
  t.ok(scene.row.isArmed);
  image.lack = "no registry";
  await round();
  t.match(scene.row, { isArmed: false, reason: /^node n2 lacks the image \S+: no registry/ });
  image.lack = "";
  await round();
  t.equal(image.asked, 2, "a registry that has failed gets a rest");
  scene.clock.advance(30_000);
  await round();
  t.ok(scene.row.isArmed);
});

t.test("a copy that differs is replaced by a whole one, at most once an hour", async t => {
  const { scene, home, jobs, parents, step } = rig();
  const roundAfterDifference = () => {
    const { copy } = scene.row;
    if (!copy?.chain) throw new Error("there is no copy");
    scene.patch({ copy: { ...copy, chain: { ...copy.chain, differs: true } } });
    home.rounds = [copy.round];
    return step();
  };
  await roundAfterDifference();
  t.strictSame(
    jobs.slice(0, 2),
    ["n1 send-round", "n2 drop-rounds"],
    "the old one goes afterwards",
  );
  await roundAfterDifference();
  scene.clock.advance(3_600_000);
  await roundAfterDifference();
  t.strictSame(parents.map(Boolean), [false, true, false]);
});

t.test("after an outage of the managers, a person decides about a home that is lost", async t => {
  const isArmedAfter = async (outage: Parameters<typeof rig>[0]): Promise<boolean> => {
    const { scene, lease } = rig(outage);
    scene.down("n1");
    await lease.check(new AbortController().signal);
    return scene.row.isArmed;
  };
  t.notOk(await isArmedAfter({ leaderlessMs: 40_000, copyAgeMs: 45_000 }));
  t.ok(await isArmedAfter({ leaderlessMs: 2_000, copyAgeMs: 3_600_000 }), "only a wrong clock");
  t.ok(await isArmedAfter({ leaderlessMs: Infinity, copyAgeMs: 5_000 }), "only a restart");
});

t.test("writes that failovers have left stay named, whatever happens next", async t => {
  const { scene, upkeep } = rig();
  const tidy = () => drive(scene.clock, upkeep.tidy(new AbortController().signal));
  const failOver = (from: string, to: string): void => {
    const copy = { nodeId: to, hostname: to, round: "r", atMs: scene.clock.nowMs() };
    t.ok(scene.patch({ isArmed: true, copy }).down(from).promote(`m-${to}`));
    t.ok(scene.rest().finish(`m-${to}`));
    scene.volumes.set(to, new Map(scene.row.names.map(name => [name, 1])));
    scene.rest().clock.advance(2 * 3_600_000);
  };
  failOver("n1", "n2");
  failOver("n2", "n3");
  t.match(scene.problems, /stays on node n1.*stays on node n2/s);
  t.match(
    whyIrreplaceable(scene.store.view, "n1", "data"),
    "swarmd volume export n1/data > ~/data.tar",
  );
  const { description } = scene.store.view.table("nodes").get("n1") ?? {};
  scene.store.put({
    op: "create",
    table: "nodes",
    row: { ...aNode({ id: "n4" }), description: description ?? null },
  });
  t.strictSame(
    possibleRejoins(scene.store.view)
      .map(({ volume, node }) => `${volume.id} ${node.id}`)
      .sort(),
    ["n1/data n4", "n1/files n4"],
    "they follow a host that has left and joined again",
  );
  scene.store.put({ op: "delete", table: "nodes", id: "n4" });
  scene.setNode("n1", "ready", "active");
  await tidy();
  const named = /kept in n1\/data.before-.*: swarmd volume export n1\/data.before-/;
  t.match(scene.problems, named, "also those of the earlier failover are set aside");
  const records = scene.store.view.table("volumes").unordered();
  const volumes = [...records.filter(one => one.nodeId === "n1").map(one => one.name), "other"];
  scene.describe("n1", { pool: { volumes } as never });
  t.strictSame(
    leftoversOf(scene.store.view),
    [{ nodeId: "n1", name: "other" }],
    "they stay in the pool",
  );
  scene.remove("web").rest().remove("db").rest();
  scene.store.put(
    { op: "delete", table: "standbys", id: "s" },
    ...nodeRemoval(scene.store.view, "n1", 0),
  );
  t.match(scene.problems, named, "without the services, the standby and the node");
  t.notMatch(scene.problems, "volume rm");
});

t.test("a copy that was kept before is not replaced when it is kept again", async t => {
  const { scene, home, promoted, step } = rig();
  scene.move(["data", "files"], "n1", "n3").down("n1");
  home.elsewhere = ["data"];
  await step();
  t.strictSame(promoted, ["files"]);
});

for (const [what, own, others] of [
  ["disk has", "old", "r"],
  ["disk and state have", "r", "new"],
]) {
  t.test(`a home whose ${what} gone back in time does not replace the copy`, async t => {
    const { scene, home, jobs, step } = rig();
    Object.assign(home, { rounds: [own], standby: { rounds: [others] } });
    for (let i = 0; i < 2; i += 1)
      await t.rejects(step(), /gone back in time.*volume use n1\/data/);
    t.strictSame(jobs, []);
    t.match(scene.problems, /^urgent: .*swarmd volume use --force n2\/data$/);
    scene.store.put(...standbysAfter(scene.store.view, { kind: "use", names: ["data"] } as never));
    await step();
    t.strictSame(
      jobs.slice(0, 3),
      ["n2 promote", "n2 discard", "n1 send-round"],
      "the user's choice keeps both",
    );
  });
}

t.test("the promotion waits for a host that is on, and as long as the label says", async t => {
  const secondsWith = async (isOn: boolean | "with lost probes", wait?: string) => {
    const { scene, home, lease } = rig();
    const { store } = scene;
    for (const { id, spec } of wait ? store.view.table("services").unordered() : []) {
      const fields = {
        spec: { ...spec, Labels: { ...spec.Labels, "swarmd.failover": wait ?? "" } },
      };
      store.put({ op: "patch", table: "services", id, fields });
    }
    scene.down("n1");
    for (let seconds = 0; seconds < 400; seconds += 5) {
      home.isOn = isOn === "with lost probes" ? seconds % 10 === 0 : isOn;
      await lease.check(new AbortController().signal);
      if (store.view.table("moves").size > 0) return seconds;
      scene.clock.advance(5_000);
    }
    return whyNotIntended(store.view, scene.row, 0);
  };
  const all = [
    secondsWith(false),
    secondsWith(true),
    secondsWith("with lost probes"),
    secondsWith(false, "1s"),
    secondsWith(false, "5m"),
    secondsWith(false, "never"),
  ];
  t.strictSame(await Promise.all(all), [35, 90, 90, 35, 300, "swarmd.failover is never"]);
});

t.test("a standby's host keeps its copy while it reboots", async t => {
  const { scene, step } = rig();
  scene.down("n2");
  await t.rejects(step(), /keeps the copy/);
  scene.clock.advance(200_000);
  await step();
  t.equal(scene.row.copy?.nodeId, "n3");
});

t.test("services take no writes on an older home until the user has chosen", async t => {
  const { scene, home, step } = rig();
  const states = () => ["db", "web"].map(name => scene.rest().wanted(name)[0]?.status.state);
  Object.assign(home, { rounds: ["old"], standby: { rounds: ["r"] } });
  await t.rejects(step(), /gone back in time/);
  t.strictSame(states(), ["pending", "pending"]);
  t.match(scene.wanted("db")[0]?.status.err, "has newer data than its home");
  scene.move(["data", "files"], "", "n1");
  t.strictSame(states(), ["running", "running"]);
});

t.test("an older home is also recognized while the standby's host is down", async t => {
  const { scene, home, jobs, step } = rig({ copyAgeMs: 600_000 });
  scene.down("n2");
  home.rounds = ["old"];
  await t.rejects(step(), /gone back in time/);
  t.strictSame(jobs, []);
});

t.test(
  "a home that goes back just before a round, or in it, does not replace the copy",
  async t => {
    for (const [toId, when] of [
      ["n2", "before"],
      ["n3", "before"],
      ["n2", "in"],
    ] as const) {
      const { scene, home, jobs, errors, rounds, step } = rig();
      // The next round is then a whole copy, which needs no parent.
      errors.set("n2", "ERROR: cannot find parent subvolume");
      await t.rejects(step(), /parent/);
      errors.clear();
      home.onMeasure = () => Object.assign(home, { rounds: ["old"], standby: { rounds: ["r"] } });
      if (when === "before") home.onMeasure();
      const sent = rounds.send(
        { toId, names: scene.row.names, isLast: false },
        new AbortController().signal,
      );
      await t.rejects(
        drive(scene.clock, sent),
        /data that its home lacks/,
        `${when} a round to ${toId}`,
      );
      t.equal(scene.row.copy?.round, "r");
      t.notMatch(jobs.join(), /drop-rounds/);
    }
  },
);

t.test("a round is not armed if its standby has had a power cut just before", async t => {
  const { scene, home, step } = rig();
  home.isLimited = true;
  await step();
  t.ok(scene.row.isArmed);
  home.rounds = [scene.row.copy?.round ?? ""];
  home.onSend = () => Object.assign(home.standby, { epoch: "next" });
  await step();
  t.match(scene.row, { isArmed: false, reason: /not been verified/ });
});

t.test("a standby whose own disk has gone back gets a whole copy", async t => {
  const { scene, home, parents, step } = rig();
  await step();
  Object.assign(home, { rounds: [scene.row.copy?.round], standby: { rounds: ["r"] } });
  await step();
  t.strictSame(parents, ["r", ""]);
});

t.test("a former standby keeps its copy if it has rounds of a state that is lost", async t => {
  const jobsAfterReturn = async (round: string, nodeId = "n2") => {
    const { scene, home, jobs, upkeep, step } = rig({ copyAgeMs: 600_000 });
    scene.patch({ sent: [{ nodeId, hostname: "n2", index: 7 }] }).down("n2");
    await step();
    scene.setNode("n2", "ready", "active");
    home.standby = { rounds: [round] };
    jobs.length = 0;
    await drive(scene.clock, upkeep.tidy(new AbortController().signal));
    return { jobs, problems: scene.problems };
  };
  t.strictSame((await jobsAfterReturn("7_known")).jobs, ["n2 drop-rounds"]);
  t.strictSame(
    (await jobsAfterReturn("7_known", "removed")).jobs,
    ["n2 drop-rounds"],
    "it has joined again",
  );
  t.match(await jobsAfterReturn("8_later"), {
    jobs: exactly(["n2 promote", "n2 discard", "n2 drop-rounds"]),
    problems:
      /warning: .* may lack writes that its former standby on n2 has.*volume export n2\/data.before/,
  });
});

t.test("a first copy does not replace the rounds of a state that is lost", async t => {
  const { scene, home, jobs, upkeep, step, kept } = rig();
  scene.patch({ copy: null, nodeIds: [], isArmed: false });
  home.standby = { rounds: ["900_later"] };
  await t.rejects(step(), /has a copy that may be newer/);
  t.strictSame(jobs, []);
  await drive(scene.clock, upkeep.tidy(new AbortController().signal));
  await step();
  t.strictSame([kept(), scene.row.copy?.nodeId], [2, "n2"]);
});

t.test("a copy without progress says why, and another node is tried", async t => {
  const { scene, stalled, step } = rig();
  stalled.add("n2");
  await t.rejects(step(), /no data from n1 has arrived on n2 for 1 min.*network doctor/);
  await t.rejects(step(), /for 2 min/);
  await step();
  t.equal(scene.row.copy?.nodeId, "n3");
});
