import * as fc from "fast-check";
import t from "tap";
import { isSwarmError } from "../../../src/base/errors.ts";
import { randomInt } from "../../../src/base/rng.ts";
import type { Task } from "../../../src/model/state/rows.ts";
import { isWanted } from "../../../src/model/state/task-state.ts";
import { exactly } from "../../support/exactly.ts";
import { PoolCluster } from "../../support/pool-cluster.ts";
import { assertProperty } from "../../support/properties.ts";

const APART = "swarmd.apart";
const NEAR = "swarmd.near";

t.test("invalid rules and contradictions are refused", t => {
  const pool = new PoolCluster(1, 2);
  const refuses = (name: string, labels: Record<string, string>, why: RegExp): void => {
    t.throws(() => pool.put(name, { labels }), why, JSON.stringify(labels));
  };
  for (const value of ["", "db,", "db@", "db:hard", "db:soft@zone", `${"a,".repeat(20)}a`]) {
    refuses("web", { [APART]: value }, /invalid value/);
  }
  refuses("web", { [NEAR]: "web" }, /would wait for its own tasks/);
  refuses("web", { [NEAR]: "db", [APART]: "db@zone" }, /keeps services web and db apart/);
  pool.put("web", { labels: { [NEAR]: "cache" } });
  refuses("cache", { [NEAR]: "web" }, /would wait for its own tasks/);
  refuses("cache", { [APART]: "web" }, /keeps services cache and web apart/);
  pool.put("db");
  pool.put("cache", { labels: { [NEAR]: "db" } });
  refuses("web", { [NEAR]: "cache", [APART]: "db" }, /keeps services web and db apart/);
  t.doesNotThrow(() => pool.put("api", { labels: { [NEAR]: "db@zone", [APART]: "db" } }));
  t.doesNotThrow(() => pool.put("api", { labels: { [NEAR]: "db", [APART]: "db:soft" } }));
  const global = { labels: { [APART]: "db" }, spec: { Mode: { Global: {} } } };
  t.throws(() => pool.put("agent", global), /a global service runs on every node/);
  t.end();
});

t.test("running tasks follow a new rule, and the new ones start first", t => {
  const pool = new PoolCluster(1, 3);
  pool.put("db");
  pool.put("web", { replicas: 3 });
  pool.rest();
  const db = pool.nodesOf("db");
  pool.put("web", { replicas: 3, labels: { [APART]: "db" } });
  pool.rest(() => t.ok(pool.nodesOf("web").length >= 3));
  t.strictSame(pool.nodesOf("db"), db, "the service without the label stays");
  t.notOk(pool.nodesOf("web").includes(db[0] ?? ""));
  t.equal(pool.nodesOf("web").length, 3);
  t.end();
});

t.test("a single task that must be alone stops before its successor starts", t => {
  const pool = new PoolCluster(1, 2);
  pool.put("cache");
  pool.put("web");
  pool.rest();
  t.strictNotSame(pool.nodesOf("web"), pool.nodesOf("cache"));
  pool.put("web", { labels: { [NEAR]: "cache" } });
  pool.rest(() => t.ok(pool.sim.containers.size <= 2));
  t.strictSame(pool.nodesOf("web"), pool.nodesOf("cache"));
  const [web] = pool.tasksOf("web");
  pool.put("cache", { image: "v2" });
  pool.rest();
  t.strictSame(
    pool.tasksOf("web"),
    [web],
    "the new task of the cache comes to the one that needs it",
  );
  pool.sim.setNode(web?.nodeId ?? "", "ready", "drain");
  pool.rest();
  t.strictSame(pool.nodesOf("web"), pool.nodesOf("cache"));
  t.end();
});

t.test("updates end although the rules leave no free node", t => {
  for (const rule of ["web", "web@zone"]) {
    for (const order of ["start-first", "stop-first"] as const) {
      const pool = new PoolCluster(1, rule === "web" ? 2 : 4);
      const settings = { replicas: 2, order, labels: { [APART]: rule } };
      pool.put("web", settings);
      pool.rest();
      pool.put("web", { ...settings, image: "v2" });
      pool.rest(() => t.ok(pool.nodesOf("web").length >= 1));
      t.equal(pool.service("web").updateStatus?.state, "completed", `${rule} ${order}`);
    }
  }
  t.end();
});

t.test("no rule makes a task leave its data", t => {
  const pool = new PoolCluster(1, 2);
  pool.sim.setNode("n2", "ready", "pause");
  pool.put("db", { volume: "db" });
  pool.put("copy", { volume: "copy" });
  pool.rest();
  pool.sim.setNode("n2", "ready", "active");
  t.throws(
    () => pool.put("copy", { volume: "copy", labels: { [APART]: "db" } }),
    /shares node n1 with one of db, and cannot leave because it has data on its nodes/,
  );
  pool.put("cache");
  pool.rest();
  pool.put("db", { volume: "db", image: "v2", labels: { [NEAR]: "cache" } });
  pool.rest();
  t.strictSame(pool.nodesOf("db"), []);
  t.match(pool.waiting("db"), exactly([/waits for node n1.*no task of service cache/]));
  t.end();
});

t.test("a task with a volume of its own is updated in its place", t => {
  const pool = new PoolCluster(1, 3);
  const labels = { [APART]: "db" };
  const settings = {
    replicas: 2,
    labels,
    volume: "db-{{.Task.Slot}}",
    order: "start-first" as const,
  };
  pool.put("db", settings);
  pool.rest();
  const before = pool.nodesOf("db");
  pool.put("db", { ...settings, image: "v2" });
  pool.rest();
  t.equal(pool.service("db").updateStatus?.state, "completed");
  t.strictSame(pool.nodesOf("db"), before);
  t.end();
});

t.test("a rule does not bind the services of another project", t => {
  const pool = new PoolCluster(1, 1);
  const row = {
    id: "key",
    name: "dev",
    role: "deploy",
    project: "shop",
    address: "",
    expiresAtMs: 0,
    usedAtMs: 0,
  } as const;
  pool.sim.store.put({ op: "create", table: "access", row });
  pool.put("shop_web", { labels: { [APART]: "blog_db,shop_db" } });
  pool.rest();
  pool.put("blog_db");
  pool.put("shop_db");
  pool.rest();
  t.strictSame(pool.nodesOf("blog_db"), ["n1"]);
  t.strictSame(pool.waiting("shop_db"), [
    "no suitable node (kept apart from service shop_web on 1 node)",
  ]);
  t.end();
});

const NAMES = ["a", "b", "c"] as const;
const EVENTS = ["put", "put", "step", "step", "step", "fail", "down", "up", "drain", "leader"];

/** The hard rules that the task breaks, read from the labels alone. */
function brokenBy(pool: PoolCluster, task: Task): readonly string[] {
  const { view } = pool.sim.store;
  const placeOf = ({ nodeId }: Task, unit: string | undefined): string | undefined =>
    unit === undefined ? nodeId : view.table("nodes").get(nodeId)?.spec.Labels?.[unit];
  const isBeside = (name: string, unit: string | undefined): boolean =>
    [...view.table("tasks").all()].some(
      other =>
        other.serviceName === name &&
        other.id !== task.id &&
        isWanted(other.desiredState) &&
        ["assigned", "ready", "running"].includes(other.status.state) &&
        view.table("nodes").get(other.nodeId)?.status.state === "ready" &&
        placeOf(other, unit) === placeOf(task, unit),
    );
  return [...view.table("services").all()].flatMap(({ spec: { Name = "", Labels = {} } }) =>
    Object.entries(Labels)
      .filter(([key, rule]) => {
        const [name = "", unit] = rule.split("@");
        if (rule.endsWith(":soft")) return false;
        if (Name === task.serviceName) return isBeside(name, unit) === (key === APART);
        return key === APART && name === task.serviceName && isBeside(Name, unit);
      })
      .map(([key, rule]) => `${task.serviceName} on ${task.nodeId}: ${Name} has ${key}=${rule}`),
  );
}

t.test(
  "in any history, no task is placed against a hard rule, and none stays if it can leave",
  async t => {
    const history = fc.array(fc.constantFrom(...EVENTS), { minLength: 15, maxLength: 50 });
    let placed = 0;
    const property = fc.property(fc.nat(), fc.boolean(), history, (seed, isCut, events) => {
      const pool = new PoolCluster(seed, 4);
      const { sim } = pool;
      sim.isInterrupted = isCut;
      const pick = <T>(...of: readonly [T, ...T[]]): T =>
        of[randomInt(sim.rng, of.length)] ?? of[0];
      const broken: string[] = [];
      sim.store.onCommit(({ events }) => {
        for (const event of events) {
          if (event.table !== "tasks" || event.after?.status.state !== "assigned") continue;
          if (event.before?.status.state !== "pending") continue;
          placed += 1;
          broken.push(...brokenBy(pool, event.after));
        }
      });
      const rule = (): string =>
        `${pick(...NAMES)}${pick("", "", "@zone")}${pick("", "", ":soft")}`;
      const put = (): void => {
        const labels = pick({}, { [APART]: rule() }, { [APART]: rule() }, { [NEAR]: rule() });
        const order = pick("start-first" as const, "stop-first" as const);
        try {
          pool.put(pick(...NAMES), {
            labels,
            order,
            replicas: pick(1, 2, 3),
            image: pick("1", "2"),
          });
        } catch (error) {
          if (!isSwarmError(error, "invalid_argument")) throw error;
        }
      };
      for (const event of events) {
        const node = pick("n1", "n2", "n3", "n4");
        sim.clock.advance(pick(1, 3_000));
        if (event === "put") put();
        else if (event === "step") sim.step(0.7);
        else if (event === "fail") sim.failOne();
        else if (event === "leader") sim.changeLeader(pick(-60_000, 0, 60_000));
        else
          sim.setNode(
            node,
            event === "down" ? "down" : "ready",
            event === "drain" ? "drain" : "active",
          );
        sim.settle();
      }
      for (const node of ["n1", "n2", "n3", "n4"]) sim.setNode(node, "ready", "active");
      pool.rest();
      const names = NAMES.filter(name => sim.store.view.serviceByName(name) !== undefined);
      const hasRoom = names.every(name => pool.waiting(name).length === 0);
      const isPaused = names.some(name => pool.service(name).updateStatus?.state === "paused");
      if (hasRoom && !isPaused && names.length === NAMES.length) {
        broken.push(
          ...names.flatMap(name => pool.tasksOf(name)).flatMap(task => brokenBy(pool, task)),
        );
      }
      if (broken.length > 0) throw new Error(broken.join("; "));
    });
    // A task fails while the leader's clock is ahead, and its successor has to leave later.
    const skewed = `step step step put put drain down leader step drain fail put step step step put
      down leader put drain put put drain put step put`.split(/\s+/) as (typeof EVENTS)[number][];
    await assertProperty(property, { numRuns: 40, examples: [[1084688909, false, skewed]] });
    t.ok(placed > 100, `${placed} tasks were placed`);
  },
);
