import t from "tap";
import {
  isSeeking,
  volumeChanges,
  volumeQuestions,
} from "../../../../src/features/volumes/core/search.ts";
import type { VolumeAnswer } from "../../../../src/features/volumes/core/search-answers.ts";
import { replacedName } from "../../../../src/features/volumes/replaced-name.ts";
import type { Mount, NamedSpec } from "../../../../src/model/api/service-spec.ts";
import { releaseChanges } from "../../../../src/orchestrator/core/slot-release.ts";
import { SimCluster } from "../../../support/sim-cluster.ts";

/** A replica runs where its volume is, whatever the records say. If it starts empty, it says why. */

interface Form {
  readonly volume?: string;
  readonly type?: string;
  readonly on?: string;
  readonly replicas?: number;
}

function db({ volume = "data", type = "", on = "", replicas = 1 }: Form = {}): NamedSpec {
  const options = { DriverConfig: { Options: { type } } };
  const mount: Mount = {
    Type: "volume",
    Source: `${volume}-{{.Task.Slot}}`,
    Target: "/data",
    VolumeOptions: options,
  };
  return {
    Name: "db",
    Labels: { "swarmd.stateful": "true" },
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: {
      ContainerSpec: { Image: "db", Mounts: [mount] },
      Placement: { Constraints: on === "" ? [] : [`node.hostname==${on}`] },
    },
  };
}

function aCluster(volumes: Readonly<Record<string, Readonly<Record<string, number>>>> = {}) {
  const sim = new SimCluster(1);
  sim.addNodes(3);
  for (const [node, own] of Object.entries(volumes))
    sim.volumes.set(node, new Map(Object.entries(own)));
  return sim;
}

/** Lets everything happen that can, and returns node and note of db.1. */
function outcome(sim: SimCluster): string {
  for (let i = 0; i < 10; i += 1) {
    sim.clock.advance(10_000);
    sim.settle();
    sim.step(1);
  }
  sim.settle();
  const tasks = [...sim.store.view.table("tasks").all()];
  const task = tasks.find(({ id, slot }) => slot === 1 && sim.containers.has(id));
  return task === undefined ? "waits" : [task.nodeId, task.volumeNote].filter(Boolean).join(": ");
}

/** Runs `swarmd service release db.1 --force`. */
function release({ store, clock }: SimCluster): void {
  const service = store.view.serviceByName("db");
  if (service === undefined) throw new Error("the service is there");
  store.put(...releaseChanges(store.view, service, 1, clock.nowMs()));
}

/** Removes the service, and waits until its containers are gone. */
function removeService(sim: SimCluster): void {
  sim.removeService("s1");
  outcome(sim);
}

t.test("a volume from before the service decides about the node", t => {
  for (const node of ["n1", "n2", "n3"]) {
    const sim = aCluster({ [node]: { "data-1": 5, other: 7 } });
    sim.addService("s1", db());
    t.equal(outcome(sim), node);
  }
  const sim = aCluster({ n1: { "data-1": 5 } });
  sim.addService("s1", db({ on: "n2" }));
  t.equal(
    outcome(sim),
    "n2: starts with a new, empty volume: node n1 has data-1, and does not meet the constraints",
  );
  t.end();
});

t.test("of two volumes the replica gets the one that changed last, and names the other", t => {
  const sim = aCluster({ n1: { "data-1": 5 }, n2: { "data-1": 9 }, n3: { "data-1": 0 } });
  sim.addService("s1", db());
  t.equal(
    outcome(sim),
    "n2: uses data-1 of node n2; also found: node n1 has data-1; node n3 has data-1",
  );
  // A release and a constraint choose another one.
  sim.updateService("s1", db({ replicas: 0 }));
  t.equal(outcome(sim), "waits");
  release(sim);
  sim.updateService("s1", db({ on: "n1" }));
  t.match(
    outcome(sim),
    /^n1: uses data-1 of node n1; also found: node n2 has data-1, from which db.1/,
  );
  t.end();
});

t.test("a host that left and joined again keeps its replica", t => {
  const sim = aCluster();
  sim.addService("s1", db({ on: "n2" }));
  t.equal(outcome(sim), "n2");
  sim.updateService("s1", db());
  sim.joinAgain("n2", "again");
  t.equal(outcome(sim), "again");
  t.end();
});

t.test("a volume that somebody removed binds the replica to no node", t => {
  const sim = aCluster();
  sim.addService("s1", db({ on: "n3" }));
  t.equal(outcome(sim), "n3");
  removeService(sim);
  sim.volumes.clear();
  sim.addService("s2", db({ on: "n1" }));
  t.equal(outcome(sim), "n1: starts with a new, empty volume: its old volume data-1 was not found");
  t.strictSame(
    [...sim.store.view.table("volumes").all()].map(({ id }) => id),
    ["n1/data-1"],
  );
  t.end();
});

t.test("a released replica says where its old volume is, and stays when that node returns", t => {
  const sim = aCluster();
  sim.addService("s1", db({ on: "n2" }));
  outcome(sim);
  sim.updateService("s1", db());
  outcome(sim);
  sim.setNode("n2", "down", "active");
  t.equal(
    outcome(sim),
    "n2",
    "the task stays with its volume while its node is down, because it may still run there",
  );
  release(sim);
  sim.containers.clear();
  const moved = outcome(sim);
  t.match(moved, /^n[13]: starts with a new, empty volume: node n2 is down and may have data-1$/);
  sim.setNode("n2", "ready", "active");
  t.equal(outcome(sim), moved);
  t.end();
});

t.test("a replica leaves a drained node whose volume and containers somebody removed", t => {
  const sim = aCluster();
  sim.addService("s1", db({ on: "n2" }));
  outcome(sim);
  sim.updateService("s1", db());
  outcome(sim);
  sim.setNode("n2", "ready", "drain");
  t.equal(outcome(sim), "waits");
  sim.volumes.clear();
  release(sim);
  t.match(
    outcome(sim),
    /^n[13]: starts with a new, empty volume: its old volume data-1 was not found$/,
  );
  t.end();
});

t.test("the note about a new volume leaves out data that a restore has set aside", t => {
  const sim = aCluster();
  sim.addService("s1", db({ on: "n2" }));
  outcome(sim);
  for (const row of sim.store.view.table("volumes").unordered()) {
    const replaced = { ...row, id: "replaced", name: replacedName(row.name, 0) };
    sim.store.put({ op: "create", table: "volumes", row: replaced });
  }
  sim.updateService("s1", db({ on: "n2", volume: "pg" }));
  t.match(outcome(sim), /volume: node n2 has data-1, which the service no longer mounts$/);
  t.end();
});

t.test("a volume with another name is new, unless a node has it", t => {
  const sim = aCluster({ n1: { "log-1": 1 } });
  sim.addService("s1", db({ on: "n2" }));
  outcome(sim);
  sim.updateService("s1", db({ volume: "pg" }));
  t.equal(
    outcome(sim),
    "n2: starts with a new, empty volume: node n2 has data-1, which the service no longer mounts",
  );
  sim.updateService("s1", db({ volume: "log" }));
  t.equal(outcome(sim), "n1");
  t.end();
});

t.test("the node does not matter for volumes that all nodes reach", t => {
  const sim = aCluster({ n1: { "data-1": 5 }, n2: { "data-1": 9 } });
  sim.addService("s1", db({ type: "nfs" }));
  sim.settle();
  const [task] = sim.store.view.tasksOfService("s1");
  t.equal(task?.seeksVolumes, undefined);
  t.notMatch(outcome(sim), /:/);
  t.end();
});

t.test(
  "one question for each node has all volumes, and recorded ones concern their node only",
  t => {
    const sim = aCluster();
    sim.addService("s1", db({ replicas: 100 }));
    sim.plan();
    const questions = volumeQuestions(sim.store.view, sim.seeking());
    t.strictSame(
      [...questions].map(([id, names]) => `${id} ${names.size}`),
      ["n1 100", "n2 100", "n3 100"],
    );
    sim.updateService("s1", db({ replicas: 1, on: "n3" }));
    outcome(sim);
    sim.updateService("s1", db({ replicas: 0 }));
    outcome(sim);
    sim.updateService("s1", db());
    sim.plan();
    const again = sim.seeking();
    t.equal(again.length, 1);
    const [home] = sim.store.view.volumesOfSlot("db", 1);
    t.strictSame(
      [...volumeQuestions(sim.store.view, again)],
      [[home?.nodeId, new Set(["data-1"])]],
    );
    t.end();
  },
);

t.test("a node that does not answer is named, and its recorded volumes count", t => {
  const sim = aCluster();
  sim.addService("s1", db());
  const search = (silent: string): string => {
    sim.plan();
    const tasks = sim.seeking();
    const { view } = sim.store;
    const answers = new Map<string, VolumeAnswer>();
    for (const [id, asked] of volumeQuestions(view, tasks)) {
      answers.set(id, { asked, found: id === silent ? null : [] });
    }
    const [task] = tasks;
    if (task === undefined) throw new Error("no task seeks volumes");
    t.strictSame(
      volumeChanges(view, task, new Map()),
      [],
      "before any node has answered, the task stays as it is",
    );
    sim.store.put(...volumeChanges(view, task, answers));
    const found = view.table("tasks").get(task.id);
    t.notOk(found !== undefined && isSeeking(found));
    return [found?.nodeId, found?.volumeNote].join(": ");
  };
  t.equal(
    search("n2"),
    ": starts with a new, empty volume: node n2 did not say whether it has data-1",
  );
  const first = outcome(sim).split(":")[0] ?? "";
  sim.updateService("s1", db({ replicas: 0 }));
  outcome(sim);
  sim.updateService("s1", db());
  t.equal(search(first), `${first}: `);
  t.end();
});
