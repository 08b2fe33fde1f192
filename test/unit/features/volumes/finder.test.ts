import t, { type Test } from "tap";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { VolumeFinder, type VolumeFinderDeps } from "../../../../src/features/volumes/finder.ts";
import type { NamedSpec } from "../../../../src/model/api/service-spec.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import type { FoundVolume } from "../../../../src/model/node/volume-work.ts";
import type { Task } from "../../../../src/model/state/rows.ts";
import { exactly } from "../../../support/exactly.ts";
import { SimCluster } from "../../../support/sim-cluster.ts";
import { advanceUntil, elapse } from "../../../support/virtual-run.ts";

const HANGS = "hangs";
const AWAY = "away";

/** What each node answers. Other nodes have no volumes. */
type Engines = Map<string, Answer>;
type Answer = readonly FoundVolume[] | typeof HANGS | typeof AWAY;

function db(Replicas: number, Name = "db"): NamedSpec {
  const mount = { Type: "volume", Source: `${Name}-{{.Task.Slot}}`, Target: "/data" } as const;
  const TaskTemplate = { ContainerSpec: { Image: "i", Mounts: [mount] } };
  const Labels = { "swarmd.stateful": "true" };
  return { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas } } };
}

/** A leader's search on three nodes. `lead` starts it as a new leader does. */
function aRig(t: Test, engines: Engines = new Map()) {
  const sim = new SimCluster(1);
  sim.addNodes(3);
  const asked: string[] = [];
  const ask: VolumeFinderDeps["carrier"]["ask"] = async (
    nodeId,
    question: NodeQuestion,
    timeoutMs,
  ) => {
    asked.push(`${nodeId} ${question.kind === "find-volumes" ? question.names.length : ""}`);
    const volumes = engines.get(nodeId) ?? [];
    if (volumes === AWAY) throw new SwarmError("failed_precondition", "no Engine");
    if (volumes !== HANGS) return { volumes };
    const { promise, reject } = Promise.withResolvers<never>();
    sim.clock.setTimer("ask", timeoutMs, () => reject(new SwarmError("deadline_exceeded", "late")));
    return promise;
  };
  const lead = (): AbortController => {
    const term = new AbortController();
    const finder = new VolumeFinder({
      carrier: { ask },
      store: sim.store,
      clock: sim.clock,
      logger: silentLogger,
    });
    finder.run(term.signal).catch(() => undefined);
    t.teardown(() => term.abort(new Error("the test is over")));
    return term;
  };
  const tasks = (service = "s1"): readonly Task[] => sim.store.view.tasksOfService(service);
  const found = (service = "s1"): Promise<void> =>
    advanceUntil(
      sim.clock,
      () => tasks(service).every(task => !task.seeksVolumes),
      "the search ends",
    );
  return { sim, asked, lead, tasks, found };
}

t.test("each node gets one question for all replicas of a new service", async t => {
  const { sim, asked, lead, found, tasks } = aRig(
    t,
    new Map([["n2", [{ name: "db-7", changedAtMs: 1 }]]]),
  );
  lead();
  sim.addService("s1", db(150));
  sim.plan();
  await found();
  t.strictSame(asked, ["n1 150", "n2 150", "n3 150"]);
  t.strictSame(
    tasks().flatMap(({ nodeId, slot }) => (nodeId === "" ? [] : `${slot} ${nodeId}`)),
    ["7 n2"],
  );
});

t.test("a replica waits for an Engine that is away, and says so", async t => {
  const engines: Engines = new Map([["n3", AWAY]]);
  const { sim, lead, found, tasks } = aRig(t, engines);
  lead();
  sim.addService("s1", db(1));
  sim.plan();
  await elapse(sim.clock, 5_000);
  t.match(
    tasks(),
    exactly([{ nodeId: "", status: { err: "waits for an answer about its volumes from n3" } }]),
  );
  engines.set("n3", [{ name: "db-1", changedAtMs: 1 }]);
  await found();
  t.match(tasks(), exactly([{ nodeId: "n3", volumeNote: "" }]));
});

t.test(
  "a node that never answers delays a replica for half a minute, and no other one",
  async t => {
    const old = [{ name: "old-1", changedAtMs: 1 }];
    const { sim, lead, found, tasks } = aRig(
      t,
      new Map<string, Answer>([
        ["n3", HANGS],
        ["n1", old],
      ]),
    );
    lead();
    sim.addService("s1", db(1));
    const row = { name: "old-1", nodeId: "n1", serviceName: "old", slot: 1, releasedTask: null };
    sim.store.put({ op: "create", table: "volumes", row: { id: "n1/old-1", ...row } });
    sim.addService("s2", db(1, "old"));
    sim.plan();
    await found("s2");
    t.ok(sim.clock.monoMs() < 5_000, "its volume was recorded on another node");
    await found();
    t.match(
      tasks(),
      exactly([{ nodeId: "", volumeNote: /^starts with a new, empty volume: node n3 did not/ }]),
    );
    t.ok(sim.clock.monoMs() < 35_000);
  },
);

t.test("a new leader asks again", async t => {
  const engines: Engines = new Map([["n1", HANGS]]);
  const { sim, asked, lead, found, tasks } = aRig(t, engines);
  const term = lead();
  sim.addService("s1", db(1));
  sim.plan();
  await advanceUntil(sim.clock, () => asked.length === 3, "all nodes are asked");
  term.abort(new Error("another manager leads"));
  engines.set("n1", [{ name: "db-1", changedAtMs: 1 }]);
  lead();
  await found();
  t.match(tasks(), exactly([{ nodeId: "n1" }]));
});
