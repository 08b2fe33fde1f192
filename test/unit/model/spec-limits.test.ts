import t from "tap";
import type { NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { compileConstraints, parseConstraints } from "../../../src/model/service/constraint.ts";
import { cycleThrough } from "../../../src/model/service/start-order.ts";
import type { Node } from "../../../src/model/state/rows.ts";
import { demandOf } from "../../../src/scheduler/core/demand.ts";
import { SCHEDULER_KEY } from "../../../src/scheduler/core/scheduler.ts";
import { SpreadTree } from "../../../src/scheduler/core/spread-tree.ts";
import { aSpec, create, refused, update } from "../../support/control-calls.ts";
import { controlRig } from "../../support/control-rig.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";
import { aWorld, ids, put } from "../../support/scheduler-world.ts";

function many<T>(count: number, make: (i: number) => T): readonly T[] {
  return Array.from({ length: count }, (_, i) => make(i));
}

function preferring(count: number): NamedSpec {
  const Preferences = many(count, i => ({ Spread: { SpreadDescriptor: `node.labels.p${i}` } }));
  return aSpec("web", {
    TaskTemplate: { ContainerSpec: { Image: "app:1" }, Placement: { Preferences } },
  });
}

const INVALID = "400 rpc error: code = InvalidArgument desc = ";

t.test("long lists in a spec are refused with their limit", async t => {
  const rig = controlRig();
  const aliases = [{ Target: "net", Aliases: ["a".repeat(20_000)] }];
  await rig.client.call(
    "network.create",
    { id: "n".repeat(25), spec: { Name: "net", Driver: "overlay" } },
    new AbortController().signal,
  );
  const after = many(101, i => `s${i}`).join();
  const devices = many(257, i => `/dev/d${i}`).join();
  const container = { ContainerSpec: { Image: "app:1" } };
  const cases: readonly (readonly [ServiceSpec, string])[] = [
    [preferring(11), "TaskTemplate.Placement.Preferences has 11 entries, at most 10 are allowed: "],
    [aSpec("web", { Labels: { "swarmd.after": after } }), "label swarmd.after has 101 services, "],
    [
      aSpec("web", {
        TaskTemplate: { ...container, Networks: many(1_001, () => ({ Target: "net" })) },
      }),
      "TaskTemplate.Networks has 1001 entries, at most 1000 are allowed: name each network once",
    ],
    [
      aSpec("web", { TaskTemplate: { ...container, Networks: aliases } }),
      "TaskTemplate.Networks has aliases of 20000 characters, at most 16384 are allowed: ",
    ],
    [
      aSpec("web", { Labels: { "swarmd.device": devices } }),
      "the service asks for 257 devices, at most 256 are allowed: ",
    ],
  ];
  for (const [spec, text] of cases) {
    t.ok((await refused(create(rig, spec))).startsWith(INVALID + text), text);
  }
  await create(rig, preferring(10));
});

t.test("a service of an older release keeps its long list until the list changes", async t => {
  const rig = controlRig();
  const stored = preferring(30);
  rig.store.put(...createService(aService({ id: "s1", spec: stored })));
  await update(rig, "web", { ...stored, Mode: { Replicated: { Replicas: 0 } } });
  t.match(await refused(update(rig, "web", preferring(29))), /has 29 entries, at most 10/);
  await update(rig, "web", preferring(3));
  t.equal(
    demandOf(stored).preferences.length,
    10,
    "the scheduler uses the first 10 preferences of a longer list",
  );
});

t.test("what all replicas have together is limited", async t => {
  const rig = controlRig();
  const sized = (name: string, Replicas: number, container: object): NamedSpec =>
    aSpec(name, {
      Mode: { Replicated: { Replicas } },
      TaskTemplate: { ContainerSpec: { Image: "app:1", ...container } },
    });
  const Mounts = many(100, i => ({ Type: "volume", Source: `v${i}`, Target: `/m${i}` }));
  await create(rig, sized("web", 200, { Mounts }));
  t.equal(
    await refused(update(rig, "web", sized("web", 201, { Mounts }))),
    `${INVALID}the service has 201 replicas with 100 local volumes each, at most 20000 are allowed together: use fewer replicas, or several services`,
  );
  const Env = [`A=${"a".repeat(100_000)}`];
  t.match(await refused(create(rig, sized("b", 1_000, { Env }))), /characters in their spec each/);
  await create(rig, sized("small", 1_000_000, {}));
  rig.store.put(...createService(aService({ id: "old", spec: sized("old", 300, { Mounts }) })));
  t.equal(await refused(update(rig, "old", sized("old", 301, { Mounts }))), "done");
});

/** Reads of nodes' ranks while one node of a tree with this many levels changes. */
function comparisons(levels: number): number {
  const tree = new SpreadTree("spread");
  let reads = 0;
  const place = (i: number) => {
    const rank = { nodeId: `n${i}`, own: 0, tasks: 0, reserved: 0, unmet: 0, at: -1 };
    const candidate = {
      ...rank,
      get penalty(): number {
        reads += 1;
        return 0;
      },
    };
    // The branches divide at the innermost level.
    const leaf = tree.leaf(many(levels, level => (level === levels - 1 ? `${i}` : "")));
    return { leaf, candidate };
  };
  const places = many(8, place);
  for (const { leaf, candidate } of places) leaf.changed(candidate, true, 0);
  reads = 0;
  places[0]?.leaf.changed(places[0].candidate, true, 1);
  t.equal(tree.best?.nodeId, "n1");
  return reads;
}

t.test("the work for placement preferences does not grow with their square", async t => {
  t.ok(
    comparisons(200) <= 2 * comparisons(100),
    `comparisons with 100 and 200 places: ${comparisons(100)}, ${comparisons(200)}`,
  );
});

t.test("many constraints are tested once for each version of a node", async t => {
  let reads = 0;
  const node: Node = {
    ...aNode({ id: "n1" }),
    version: 1,
    createdAtMs: 0,
    updatedAtMs: 0,
    get certRole(): Node["certRole"] {
      reads += 1;
      return "worker";
    },
  };
  const fits = compileConstraints(parseConstraints(many(500, i => `node.role!=r${i}`)));
  for (let task = 0; task < 100; task += 1) t.ok(fits(node));
  t.equal(reads, 500);
});

t.test("a plan without time still makes progress, and others get their turn", async t => {
  const world = aWorld();
  const tasks = (serviceId: string, count: number) =>
    many(count, slot => {
      const row = aTask({
        id: `${serviceId}.${slot}`,
        serviceId,
        slot,
        status: aStatus("pending"),
      });
      return { op: "create", table: "tasks", row } as const;
    });
  put(world.store, [
    ...many(40, i => ({ op: "create", table: "nodes", row: aNode({ id: `n${i}` }) }) as const),
    ...createService(aService({ id: "s1", spec: preferring(10) })),
    ...createService(aService({ id: "s2", spec: aSpec("other") })),
    ...tasks("s1", 60),
    ...tasks("s2", 1),
  ]);
  const isPlaced = (id: string) => world.store.view.table("tasks").get(id)?.nodeId !== "";
  const left = () => many(60, slot => `s1.${slot}`).filter(id => !isPlaced(id)).length;
  let leftThen = 0;
  for (let plans = 0; plans < 200 && left() > 0; plans += 1) {
    const ctx = { nowMs: world.clock.nowMs(), ids, isTimeUp: () => true };
    const plan = world.scheduler.plan(world.store.view, SCHEDULER_KEY, ctx);
    t.ok(plan.changes.length <= 1);
    t.equal(plan.wakeAtMs, ctx.nowMs, "the next plan follows at once");
    put(world.store, plan.changes);
    if (isPlaced("s2.0") && leftThen === 0) leftThen = left();
  }
  t.equal(left(), 0);
  t.ok(leftThen > 30, `the small service is placed while ${leftThen} tasks of the large one wait`);
});

t.test("a chain of many services is searched without recursion", async t => {
  const last = 50_000;
  const services = new Map(
    many(last + 1, i => {
      const Labels = i === last ? {} : { "swarmd.after": `s${i + 1}` };
      const row = { ...aService({ id: `s${i}`, spec: { Name: `s${i}`, Labels } }) };
      return [`s${i}` as string, { ...row, version: 1, createdAtMs: 0, updatedAtMs: 0 }] as const;
    }),
  );
  const view = {
    serviceByName: (name: string) => services.get(name),
    departingServices: () => [],
  };
  const first = { id: "s0", spec: { Name: "s0", Labels: { "swarmd.after": "s1" } } };
  t.equal(cycleThrough(view, first), null);
  const closing = { id: "x", spec: { Name: `s${last}`, Labels: { "swarmd.after": "s0" } } };
  t.equal(cycleThrough(view, closing)?.length, last + 2);
});

t.test("all templates of a service share one budget", async t => {
  const rig = controlRig();
  const wide = '{{len (printf "%500000d" 1)}}';
  const withEnv = (count: number, Name = "web") =>
    aSpec(Name, {
      TaskTemplate: { ContainerSpec: { Image: "app:1", Env: many(count, i => `V${i}=${wide}`) } },
    });
  await create(rig, withEnv(2));
  t.match(
    await refused(create(rig, withEnv(20, "b"))),
    /makes more than 8000000 characters together with the service's other templates/,
  );

  const Templating = { Name: "golang" };
  const Data = Buffer.from(wide).toString("base64");
  const spec = { Name: "conf", Data, Templating };
  rig.store.put({ op: "create", table: "configs", row: { id: "c1", spec } });
  const Configs = many(100, i => ({
    ConfigID: "c1",
    ConfigName: "conf",
    File: { Name: `/f${i}`, UID: "0", GID: "0", Mode: 0o444 },
  }));
  const reader = aSpec("c", { TaskTemplate: { ContainerSpec: { Image: "app:1", Configs } } });
  t.equal(
    await refused(create(rig, reader)),
    "done",
    "a config that is mounted 100 times is evaluated once",
  );

  // An older release accepted this service.
  rig.store.put(...createService(aService({ id: "old", spec: withEnv(20, "old") })));
  const scaled = { ...withEnv(20, "old"), Mode: { Replicated: { Replicas: 0 } } };
  t.equal(
    await refused(update(rig, "old", scaled)),
    "done",
    "a stored service above the limit can be scaled",
  );
});
