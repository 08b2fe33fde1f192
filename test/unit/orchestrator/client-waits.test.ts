import * as fc from "fast-check";
import t from "tap";
import { NetworkTables } from "../../../src/dispatcher/core/network-tables.ts";
import { findProblems } from "../../../src/features/status/problems.ts";
import { withReplicas } from "../../../src/model/service/edit-spec.ts";
import { CLIENT_WAIT_MS } from "../../../src/model/state/client-wait.ts";
import { backendsAmong } from "../../../src/model/state/overlay.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { planWaits } from "../../../src/overlay/core/client-waits.ts";
import { UPLINK } from "../../../src/overlay/core/names.ts";
import { OverlayTable } from "../../../src/overlay/core/table.ts";
import { ProjectCluster, type ServiceForm } from "../../support/project-cluster.ts";
import { assertProperty } from "../../support/properties.ts";
import { aStatus } from "../../support/rows.ts";

/** Follows a new connection from the leader's planners through its tables to the plan of a node. */

const WEB = { port: 8080 } as const;
const LIMIT_S = CLIENT_WAIT_MS / 1_000;

type Fate = "served" | "waits" | "refused";

class World extends ProjectCluster {
  /** What has become of new connections, after each commit that has changed it. */
  readonly fates: Fate[] = [];
  readonly #leader = new NetworkTables();
  readonly #node = new OverlayTable();

  static async serving(web: ServiceForm = WEB): Promise<World> {
    const world = new World();
    const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
    await world.call("network.create", { id: world.newId(), spec });
    for (const image of ["app:1", "app:2"]) world.listening.set(image, [80]);
    await world.up({ web });
    world.pass(10).elect();
    world.store.onCommit(commit => {
      const { changes } = world.#leader.observe(commit, world.store.view);
      world.#node.apply([...changes.values()].flat(), false);
      world.#note();
    });
    return world;
  }

  elect(clockDiffersByMs = 0): void {
    this.changeLeader(clockDiffersByMs);
    this.#leader.reset(this.store.view);
    this.#node.apply(this.#leader.everythingOf(this.#leader.ingressId ?? ""), true);
    this.#note();
  }

  get task(): Task {
    const tasks = this.store.view.table("tasks").unordered();
    const task = tasks.find(({ desiredState }) => isWanted(desiredState));
    if (task === undefined) throw new Error("the service has no task");
    return task;
  }

  /** Begins a release whose task starts, and does not listen. */
  async stall(image = "app:slow"): Promise<this> {
    await this.up({ web: { ...WEB, image } });
    return this.pass(10);
  }

  #note(): void {
    const fate = this.#fate();
    if (fate !== this.fates.at(-1)) this.fates.push(fate);
  }

  #fate(): Fate {
    const rows = this.#node.network(this.#leader.ingressId ?? "");
    if (rows === undefined) return "refused";
    const [backend] = backendsAmong([...rows.endpoints.values()]);
    const [addr, port] = backend ? [backend.addr, 80] : [UPLINK.innerAddr, WEB.port];
    const { destinations } = planWaits(rows, "n1");
    if (destinations.some(one => one.addr === addr && one.port === port)) return "waits";
    const task = this.store.view.table("tasks").get(backend?.taskId ?? "");
    return task?.status.listening?.includes(80) ? "served" : "refused";
  }
}

const REPLACEMENTS = {
  update: world => world.up({ web: { ...WEB, image: "app:2" } }),
  rollback: world => world.rollBack(1),
  restart: world =>
    world.update("web", spec => {
      const ForceUpdate = (spec.TaskTemplate?.ForceUpdate ?? 0) + 1;
      return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate } };
    }),
  drain: async world => {
    const { nodeId } = world.task;
    for (const id of ["n1", "n2", "n3"])
      world.setNode(id, "ready", id === nodeId ? "drain" : "active");
  },
} satisfies Readonly<Record<string, (world: World) => Promise<unknown>>>;

t.test("clients wait during each kind of replacement", async t => {
  const world = await World.serving();
  for (const [name, replace] of Object.entries(REPLACEMENTS)) {
    await replace(world);
    t.strictSame(world.pass(20).fates.splice(1), ["waits", "served"], name);
  }
  t.notOk(world.pass(LIMIT_S).task.clientWait, "no wait is left");
});

t.test("nobody waits for a service that all its dependants can do without", async t => {
  const site = {
    ...WEB,
    labels: {
      "traefik.enable": "true",
      "traefik.http.routers.web.rule": "Host(`shop.test`)",
      "traefik.http.services.web.loadbalancer.server.port": "80",
    },
  };
  for (const [web, dependencies, fate] of [
    [WEB, ["web:started:optional"], "refused"],
    [WEB, ["web:started:optional", "web"], "waits"],
    [site, ["web:started:optional"], "waits"],
  ] as const) {
    const world = await World.serving(web);
    const users = Object.fromEntries(dependencies.map((after, i) => [`user${i}`, { after }]));
    await world.up({ web, ...users });
    await world.pass(10).up({ web: { ...web, image: "app:2" }, ...users });
    t.strictSame(world.pass(20).fates.slice(1), [fate, "served"], dependencies.join());
  }
});

t.test("nobody is refused while replacements and elections overlap", async t => {
  const step = fc.record({
    name: fc.constantFrom("update", "restart", "drain"),
    elects: fc.boolean(),
    seconds: fc.nat(6),
  });
  await assertProperty(
    fc.property(fc.array(step, { maxLength: 8 }), async steps => {
      const world = await World.serving();
      for (const { name, elects, seconds } of steps) {
        await REPLACEMENTS[name](world);
        world.pass(seconds);
        if (elects) world.elect();
      }
      const { fates } = world.pass(10);
      return fates.at(-1) === "served" && !fates.includes("refused");
    }),
    { numRuns: 25 },
  );
  t.pass();
});

t.test("a task gets connections as soon as it listens, before it is healthy", async t => {
  const world = await (await World.serving()).stall();
  const { id } = world.task;
  world.store.put({
    op: "taskStatus",
    id,
    status: aStatus("starting", { pid: 1, listening: [81] }),
  });
  t.strictSame(world.fates, ["served", "waits"], "another port does not count");
  world.store.put({
    op: "taskStatus",
    id,
    status: aStatus("starting", { pid: 1, listening: [80] }),
  });
  t.strictSame(world.fates, ["served", "waits", "served"]);
});

t.test("with start-first, the limit counts from the stop of the old task", async t => {
  const world = await World.serving();
  await world.up({ web: { ...WEB, image: "app:slow", startsFirst: true } });
  const tasks = world.pass(30).store.view.table("tasks");
  const { id = "", clientWait } = tasks.unordered().find(task => task.runningSinceMs === 0) ?? {};
  t.strictSame(clientWait?.ports, [80], "it refuses nobody beside the old task");
  world.store.put({ op: "taskStatus", id, status: aStatus("running", { pid: 1 }) });
  t.strictSame(world.pass(LIMIT_S - 5).fates, ["served", "waits"]);
});

t.test("a site whose old task is still stopping needs no attention", async t => {
  const world = await World.serving();
  await world.call("edge.on", { front: { noCertificates: true } });
  world.busy.add("app:1");
  await world.up({ web: { ...WEB, image: "app:2", labels: { "swarmd.host": "a.test:80" } } });
  const { store, clock } = world.pass(5);
  const problems = findProblems(store.view, { nowMs: clock.nowMs(), managers: [] }, new Map());
  t.strictSame(world.runs(), ["web app:1"]);
  t.match(
    problems.find(({ kind }) => kind === "site"),
    { level: "note", detail: /no task is ready/ },
  );
});

t.test("neither a new leader nor another release extends the limit", async t => {
  const world = await (await World.serving()).stall();
  world.elect();
  await world.stall("app:slower");
  t.strictSame(world.pass(LIMIT_S - 25).fates, ["served", "waits"]);
  t.strictSame(world.pass(10).fates, ["served", "waits", "refused"]);
});

t.test("the wait ends although the clock of the earlier leader was ahead", async t => {
  const world = await (await World.serving()).stall();
  world.elect(-3_600_000);
  t.strictSame(world.pass(LIMIT_S + 1).fates, ["served", "waits", "refused"]);
});

t.test("nobody waits for a service that crashes or is scaled to 0", async t => {
  const crash = async (world: World) => {
    const { id, status } = world.task;
    world.store.put({ op: "taskStatus", id, status: { ...status, state: "failed" } });
  };
  const stop = (world: World) => world.update("web", spec => withReplicas(spec, 0));
  for (const end of [crash, stop]) {
    const serving = await World.serving();
    await end(serving);
    t.strictSame(serving.pass(1).fates, ["served", "refused"], end.name);
    const replaced = await (await World.serving()).stall();
    await end(replaced);
    t.strictSame(
      replaced.pass(1).fates,
      ["served", "waits", "refused"],
      `${end.name} of the successor`,
    );
  }
});

t.test("nobody waits at a port on which the old task did not listen", async t => {
  const world = await World.serving({ ...WEB, image: "app:silent" });
  await REPLACEMENTS.update(world);
  t.strictSame(world.pass(20).fates, ["refused", "served"]);
});
