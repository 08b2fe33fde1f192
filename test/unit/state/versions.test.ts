import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { PRODUCT_VERSION } from "../../../src/base/version.ts";
import { createServiceChanges } from "../../../src/control/core/services/service-rows.ts";
import { joinRequestOf } from "../../../src/daemon/group/announcement.ts";
import { membershipHandlers } from "../../../src/daemon/group/group-service.ts";
import { versionProblem } from "../../../src/features/status/core/problems/versions.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { PREVIOUS_ABILITIES } from "../../../src/model/previous-release/abilities.ts";
import { PREVIOUS_FEATURES } from "../../../src/model/previous-release/state-features.ts";
import type { Change } from "../../../src/model/state/change.ts";
import type { Node, NodeState } from "../../../src/model/state/rows.ts";
import {
  clusterVersion,
  compareVersions,
  isNeighbour,
  minorOf,
  nodeVersion,
  OWN_VERSION,
  PREVIOUS_VERSION,
  whyNotYet,
} from "../../../src/model/state/versions.ts";
import { versionPlanner } from "../../../src/orchestrator/core/version-planner.ts";
import { imageOfNewGroup } from "../../../src/recovery/core/new-group.ts";
import { demandOf } from "../../../src/scheduler/core/demand.ts";
import { filtersFor, refusedBy } from "../../../src/scheduler/core/filters.ts";
import { emptyNodeInfo } from "../../../src/scheduler/core/node-info.ts";
import { encodeImage } from "../../../src/state/core/snapshot-codec.ts";
import { encodeTransaction } from "../../../src/state/core/transaction-codec.ts";
import { ReplicatedStore } from "../../../src/state/store.ts";
import { newIdSource } from "../../../src/system/kernel-rng.ts";
import { realClock } from "../../../src/system/real.ts";
import { aCluster, aNode } from "../../support/rows.ts";

const { signal } = new AbortController();
const DEPS = { clock: realClock, logger: silentLogger };
const INTERNAL = { "swarmd.internal": "true" };

/** What the nodes of each release report. */
const REPORTS = {
  "0.7": { siteRules: true },
  "0.8": PREVIOUS_ABILITIES,
  own: { ...PREVIOUS_ABILITIES, version: PRODUCT_VERSION },
  distant: { version: "7.3.0" },
} as const;
type Runs = keyof typeof REPORTS;

/** A cluster that release 0.8 has founded, with this release as its leader. `m…` are managers. */
class Group {
  readonly store = new ReplicatedStore({}, DEPS);
  readonly view = this.store.view;
  readonly log: Uint8Array[] = [];

  constructor(nodes: Readonly<Record<string, Runs>>) {
    this.store.attach({ propose: async data => this.#append(data) });
    const { clusterVersion: _, ...row } = aCluster();
    this.put({ op: "create", table: "cluster", row });
    for (const [index, [id, runs]] of Object.entries(nodes).entries()) {
      this.put({ op: "create", table: "nodes", row: aNode({ id }) });
      this.report(id, runs);
      const member = { id, nodeId: id, raftId: index + 1, addr: "" };
      if (id.startsWith("m")) this.put({ op: "create", table: "members", row: member });
    }
  }

  #append(data: Uint8Array): unknown {
    this.log.push(data);
    return this.store.apply({ index: this.log.length, data });
  }

  put(...changes: readonly Change[]): void {
    this.#append(encodeTransaction({ nowMs: 1, changes }));
  }

  node(id: string): Node {
    const node = this.view.table("nodes").get(id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  report(id: string, runs: Runs, state: NodeState = "ready"): void {
    const description = readNodeDescription({ hostname: id, ...REPORTS[runs] });
    const fields = { description, status: { state, message: "", addr: "" } };
    this.put({ op: "patch", table: "nodes", id, fields });
  }

  plan(): readonly Change[] {
    return versionPlanner.plan(this.view, "cluster", { nowMs: 1, ids: newIdSource() }).changes;
  }

  /** Lets the leader plan, and returns the cluster's version. */
  async settled(): Promise<string> {
    const changes = this.plan();
    if (changes.length > 0) await this.store.submit(changes, signal);
    return clusterVersion(this.view);
  }

  deploy(Name: string, Labels: Readonly<Record<string, string>> = {}): Promise<unknown> {
    const spec = { Name, Labels, TaskTemplate: { ContainerSpec: { Image: "app:1" } } };
    return this.store.submit(
      createServiceChanges(Name, spec, { view: this.view, nowMs: 1 }),
      signal,
    );
  }

  async snapshot(): Promise<string> {
    return Buffer.concat(await Array.fromAsync(this.store.snapshot())).toString();
  }
}

/** What a log entry, or the first line of a snapshot, requires of its reader. */
function requirementsIn(data: Uint8Array | string = ""): unknown {
  const [line = ""] = Buffer.from(data).toString().split("\n");
  return JSON.parse(line).features;
}

async function* whole(text: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

t.test("versions are compared by their minor release", async t => {
  t.strictSame(["0.9.1", "0.10.0-rc.1", "1.0"].map(minorOf), ["0.9", "0.10", "1.0"]);
  t.strictSame(["", "9", "v0.9", "0.9x", "0.9."].map(minorOf), [null, null, null, null, null]);
  t.ok(compareVersions("0.9", "0.10") < 0);
  t.ok(compareVersions("1.0", "0.10") > 0);
  t.strictSame((["0.7", "0.8", "0.9", "0.10", "0.11", "1.0", "1.1"] as const).filter(isNeighbour), [
    "0.8",
    "0.9",
    "0.10",
    "1.0",
  ]);
  t.strictSame([PREVIOUS_VERSION, OWN_VERSION], ["0.8", "0.9"], "a new release changes both");
});

t.test("a node's version is what it reports, or follows from its flags", async t => {
  const reports = [REPORTS.own, REPORTS["0.8"], REPORTS["0.7"], { version: "new", joinsTasks: 1 }];
  t.strictSame(
    reports.map(report => nodeVersion({ description: readNodeDescription(report) })),
    [OWN_VERSION, "0.8", "0.7", "0.7"],
  );
  t.equal(nodeVersion({ description: null }), null);
  t.hasStrict(
    readNodeDescription(REPORTS.own),
    PREVIOUS_ABILITIES,
    "a leader of 0.8 finds its flags",
  );
});

t.test("the cluster's version rises with its last node, and never falls", async t => {
  const group = new Group({ m1: "own", m2: "0.8", w1: "0.8" });
  t.equal(await group.settled(), "0.8");
  group.report("m2", "own");
  t.equal(await group.settled(), "0.8");
  t.equal(
    whyNotYet(group.view, "0.9"),
    "node w1 runs an older swarmd: upgrade it first (swarmd upgrade)",
  );
  group.report("w1", "own");
  t.match(whyNotYet(group.view, "0.9"), /try again in a moment/);
  t.equal(await group.settled(), OWN_VERSION);
  t.equal(whyNotYet(group.view, "0.9"), null);
  group.report("w1", "0.8");
  t.equal(await group.settled(), OWN_VERSION);
  const fields = { clusterVersion: PREVIOUS_VERSION };
  const lowering = group.store.submit(
    [{ op: "patch", table: "cluster", id: "cluster", fields }],
    signal,
  );
  await t.rejects(lowering, /cannot become 0.8/);
});

t.test("an absent manager holds the version back, and a worker only until it is down", async t => {
  const group = new Group({ m1: "own", m2: "own", w1: "0.8" });
  group.put({ op: "create", table: "nodes", row: aNode({ id: "never", description: null }) });
  group.report("w1", "0.8", "unknown");
  t.equal(await group.settled(), "0.8", "the worker may be about to connect to a new leader");
  group.report("w1", "0.8", "down");
  group.report("m2", "0.8", "down");
  t.equal(await group.settled(), "0.8");
  group.put({ op: "delete", table: "members", id: "m2" });
  t.equal(await group.settled(), OWN_VERSION);
});

t.test("a manager joins only if its release fits", async t => {
  const group = new Group({ m1: "own" });
  const { gate } = group.store;
  t.throws(
    () => gate.admit("0.7"),
    /\(0.7 or older\) is too old for the cluster \(0.8\): install swarmd 0.9/,
  );
  {
    using _joining = gate.admit("0.8");
    await t.rejects(
      group.settled(),
      /cannot become 0.9/,
      "it would stop as soon as it is a member",
    );
  }
  const planned = group.plan();
  group.put({ op: "create", table: "nodes", row: aNode({ id: "m2", description: null }) });
  group.put({
    op: "create",
    table: "members",
    row: { id: "m2", nodeId: "m2", raftId: 2, addr: "" },
  });
  await t.rejects(group.store.submit(planned, signal), /cannot become 0.9/, "the plan is stale");
  group.report("m2", "own");
  gate.propose(group.plan());
  t.throws(() => gate.admit("0.8"), /too old/, "the new version may be in the log already");
  t.throws(() => gate.admit("0.11"), /too new for the cluster/);
  t.doesNotThrow(() => gate.admit("0.10"));
});

t.test("the leader tells the release of a joining manager from its request", async t => {
  const group = new Group({ m1: "own", w1: "own" });
  const spec = { Role: "manager", Availability: "active" } as const;
  group.put({ op: "patch", table: "nodes", id: "w1", fields: { spec } });
  const raft = { status: () => ({ role: "leader" }), addMember: async () => undefined };
  const clients = { unary: async () => ({ raftId: 2 }) };
  const { store } = group;
  const handlers = membershipHandlers({ raft, clients, store, gate: store.gate } as never);
  const own = joinRequestOf({ raftId: 2, advertiseAddr: "w1:2377" });
  const join = async (request: typeof own): Promise<unknown> =>
    handlers.join(request, { peer: { nodeId: "w1" }, signal } as never);
  const older = { ...own, version: "", stateFeatures: PREVIOUS_FEATURES.slice(1) };
  await t.rejects(join(older), /\(0.7 or older\) is too old/);
  await join(own);
  t.strictSame(group.node("w1").stateFeatures, PREVIOUS_FEATURES, "for a next leader of 0.8");
  await t.resolves(join({ ...own, version: "" }));
  await group.settled();
  await t.rejects(join({ ...own, version: "" }), /\(0.8\) is too old for the cluster \(0.9\)/);
  await t.resolves(join(own));
});

t.test("what is new waits for the cluster's version", async t => {
  const group = new Group({ m1: "own", m2: "0.8" });
  await t.rejects(group.deploy("db", INTERNAL), {
    code: "failed_precondition",
    message: /^internal services need swarmd 0.9, but node m2 runs an older swarmd/,
  });
  t.equal(group.view.table("services").size, 0);
  group.report("m2", "own");
  await group.settled();
  await group.deploy("db", INTERNAL);
  t.equal(group.view.table("services").size, 1);
});

t.test("the log and snapshots say who may read them", async t => {
  const group = new Group({ m1: "own" });
  await group.deploy("before");
  t.equal(PREVIOUS_FEATURES.length, 32);
  t.strictSame(requirementsIn(group.log.at(-1)), PREVIOUS_FEATURES, "or 0.8 would skip the entry");
  t.strictSame(requirementsIn(await group.snapshot()), PREVIOUS_FEATURES);
  await group.settled();
  t.strictSame(requirementsIn(group.log.at(-1)), ["swarmd 0.9"], "0.8 stops at this unknown name");
  t.strictSame(requirementsIn(await group.snapshot()), ["swarmd 0.9"]);
  await group.deploy("after");
  t.equal(requirementsIn(group.log.at(-1)), undefined);
  const follower = new ReplicatedStore({}, DEPS);
  for (const [index, data] of group.log.entries()) follower.apply({ index: index + 1, data });
  t.equal(follower.digest(), group.store.digest());
});

t.test(
  "a manager stops at the state of a later release, and reads that of all earlier ones",
  async t => {
    const group = new Group({ m1: "own" });
    await group.settled();
    const store = new ReplicatedStore({}, DEPS);
    const apply = (name: string) =>
      store.apply({
        index: 1,
        data: encodeTransaction({ nowMs: 1, changes: [], features: [name] }),
      });
    const refusal = { code: "failed_precondition", message: /needs swarmd 0.10.*upgrade swarmd/ };
    t.throws(() => apply("swarmd 0.10"), refusal);
    t.equal(apply("compose projects").ok, true);
    const snapshot = await group.snapshot();
    await t.rejects(
      store.restore(whole(snapshot.replace("swarmd 0.9", "swarmd 0.10")), 99),
      refusal,
    );
    await store.restore(whole(snapshot), group.log.length);
    t.equal(store.digest(), group.store.digest());
  },
);

t.test("a restored or recovered cluster has the version of its founder at once", async t => {
  const { view } = new Group({ m1: "0.8", m2: "0.8", w1: "0.8" });
  for (const isRestored of [true, false]) {
    const founder = { raftId: 9, nodeId: "m1", addr: "" };
    const image = imageOfNewGroup(view, { index: 100, nowMs: 1, founder, isRestored });
    const store = new ReplicatedStore({}, DEPS);
    await store.restore(whole(Buffer.concat([...encodeImage(image)]).toString()), 100);
    t.equal(clusterVersion(store.view), OWN_VERSION);
  }
});

t.test("a node gets only the tasks that its release runs correctly", async t => {
  const group = new Group({ older: "0.7", previous: "0.8", own: "own", distant: "distant" });
  const takers = (Labels: Readonly<Record<string, string>>): readonly string[] => {
    const demand = demandOf({ Labels });
    const takes = (id: string): boolean =>
      refusedBy(filtersFor(demand), emptyNodeInfo(group.node(id)), demand, "s") === null;
    return ["older", "previous", "own", "distant"].filter(takes);
  };
  t.strictSame(takers({}), ["previous", "own"]);
  t.strictSame(takers(INTERNAL), ["own"]);
});

t.test("status names a node of another release, with its cure", async t => {
  const group = new Group({ m1: "0.8", w1: "0.8" });
  const said = (runs: Runs): string => {
    group.report("w1", runs);
    const problem = versionProblem(group.view, group.node("w1"));
    return problem
      ? `${problem.level}: ${problem.text}: ${problem.detail}: ${problem.command}`
      : "";
  };
  t.equal(said("0.8"), "", "under a leader of 0.8, no node has a version");
  group.report("m1", "own");
  t.match(said("0.8"), /^note: Host w1 runs swarmd 0.8: what is new in 0.9 waits/);
  t.equal(said("own"), "");
  await group.settled();
  t.match(said("0.8"), /^warning: Host w1 runs swarmd 0.8: it has missed .*: swarmd upgrade$/);
  t.match(said("0.7"), /^warning: Host w1 runs swarmd 0.7 or older: .*starts no tasks.*Upgrade it/);
  t.match(said("distant"), /^warning: Host w1 runs swarmd 7.3.0: .*Install swarmd 0.9 there/);
});
