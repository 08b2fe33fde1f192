import * as fc from "fast-check";
import t, { type Test } from "tap";
import { serviceDto } from "../../../src/api/dto/service.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Labels } from "../../../src/model/api/service-spec.ts";
import type { QuestionCarrier } from "../../../src/model/node/ask.ts";
import { activeScale, replicasOf, replicasWarnings } from "../../../src/model/service/replicas.ts";
import {
  measureLoads,
  runAutoscaler,
  SCALING_INTERVAL_MS,
} from "../../../src/orchestrator/autoscaler.ts";
import { AdviceHistory, advise, QUIET_MS } from "../../../src/orchestrator/core/scaling.ts";
import { exactly } from "../../support/exactly.ts";
import { PoolCluster, type ServiceSketch } from "../../support/pool-cluster.ts";
import { assertProperty } from "../../support/properties.ts";
import { elapse } from "../../support/virtual-run.ts";

const BY_CPU = { "swarmd.scale": "2..10", "swarmd.scale.cpu": "50" };
const WEB: ServiceSketch = { replicas: 2, cpus: 1, labels: BY_CPU };
const QUIET_ROUNDS = QUIET_MS / SCALING_INTERVAL_MS;

/** A leader's autoscaler, and a service whose tasks share a load. */
class Rig implements QuestionCarrier {
  readonly pool: PoolCluster;
  readonly silent = new Set<string>();
  /** Busy processors, or the sum of the metric. */
  load = 0;
  isStarting = false;
  questions = 0;
  #term = new AbortController();

  constructor(t: Test, sketch: ServiceSketch, nodes = 3) {
    this.pool = new PoolCluster(1, nodes);
    this.pool.put("web", sketch);
    this.pool.rest();
    this.lead();
    t.teardown(() => this.#term.abort());
  }

  lead(): void {
    const { store, clock } = this.pool.sim;
    this.#term.abort();
    this.#term = new AbortController();
    const { signal } = this.#term;
    runAutoscaler({ store, clock, carrier: this, logger: silentLogger }, signal).catch(error => {
      if (!signal.aborted) throw error;
    });
  }

  async ask(nodeId: string): Promise<unknown> {
    this.questions += 1;
    if (this.silent.has(nodeId)) throw new SwarmError("unavailable", "no session");
    const all = this.pool.tasksOf("web");
    const value = this.load / all.length;
    const tasks = all
      .filter(task => task.nodeId === nodeId)
      .map(({ id }) => ({
        taskId: id,
        cpus: value,
        memoryBytes: 0,
        value,
        isStarting: this.isStarting,
      }));
    return { host: {}, tasks, values: tasks };
  }

  /** Returns the replicas after each round. */
  async rounds(count: number): Promise<readonly number[]> {
    const { sim } = this.pool;
    const replicas: number[] = [];
    for (let round = 0; round < count; round += 1) {
      await elapse(sim.clock, SCALING_INTERVAL_MS);
      sim.settle();
      sim.step(1);
      sim.settle();
      replicas.push(replicasOf(this.pool.service("web")));
    }
    return replicas;
  }

  /** The numbers of replicas in these rounds, without repetitions. */
  async steps(count: number): Promise<readonly number[]> {
    return (await this.rounds(count)).filter((replicas, i, all) => replicas !== all[i - 1]);
  }

  async text(): Promise<string> {
    const { store, clock } = this.pool.sim;
    const [service, nowMs] = [this.pool.service("web"), clock.nowMs()];
    const scale = activeScale(service.spec);
    const loads = await measureLoads(
      { view: store.view, nowMs },
      [service],
      this,
      this.#term.signal,
    );
    return scale === null ? "" : advise(store.view, service, scale, { loads, nowMs }).text;
  }
}

t.test("a service that cannot follow its load is refused with the reason", t => {
  const pool = new PoolCluster(1, 1);
  const refuses = (labels: Labels, why: RegExp, sketch: ServiceSketch = {}): void => {
    t.throws(() => pool.put("web", { cpus: 1, labels, ...sketch }), why);
  };
  for (const range of ["0..3", "5..2", "3", "1..1001", "2..x"]) {
    refuses({ "swarmd.scale": range }, /invalid value/);
  }
  refuses(BY_CPU, /has neither: set --reserve-cpu/, { cpus: 0 });
  refuses({ ...BY_CPU, "swarmd.scale.memory": "70" }, /set --reserve-memory/);
  refuses({ ...BY_CPU, "swarmd.data": "keep" }, /keeps data/);
  refuses({ ...BY_CPU, "swarmd.stateful": "true" }, /keeps data/);
  refuses(BY_CPU, /its mode is global/, { spec: { Mode: { Global: {} } } });
  refuses({ "swarmd.scale.cpu": "70" }, /no effect without label swarmd.scale/);
  refuses({ ...BY_CPU, "swarmd.scale.metric": "http://:80/q" }, /without label .*metric.target/);
  refuses({ ...BY_CPU, "swarmd.scale.metric": "http://example.com/q" }, /invalid value/);
  const Resources = { Limits: { NanoCPUs: 1e9 } };
  const spec = { TaskTemplate: { ContainerSpec: { Image: "v1" }, Resources } };
  t.doesNotThrow(() => pool.put("web", { labels: BY_CPU, spec }), "a limit is enough");
  t.end();
});

t.test("replicas come at once, and go after five quiet minutes", async t => {
  const rig = new Rig(t, WEB);
  rig.load = 1.08;
  t.strictSame(await rig.steps(3), [2], "close to the target");
  rig.load = 3.9;
  t.strictSame(await rig.steps(8), [6, 8]);
  t.equal(rig.pool.tasksOf("web").length, 8);
  t.equal(await rig.text(), "8 of 2..10: CPU at 49 %, target 50 %");
  rig.load = 0.2;
  t.strictSame(await rig.steps(QUIET_ROUNDS - 1), [8]);
  t.match(await rig.text(), /fewer after five quiet minutes$/);
  t.strictSame(await rig.steps(1), [2]);
});

t.test("replicas that fail their check are scaled up, and never down", async t => {
  const rig = new Rig(t, { ...WEB, replicas: 3 });
  await rig.rounds(1);
  for (const { id, status } of rig.pool.tasksOf("web")) {
    rig.pool.sim.store.put({ op: "taskStatus", id, status: { ...status, health: "notReady" } });
  }
  t.strictSame(await rig.steps(QUIET_ROUNDS + 2), [3]);
  rig.load = 3;
  t.strictSame(await rig.steps(1), [6]);
});

t.test("a start-up is not load", async t => {
  const rig = new Rig(t, WEB);
  Object.assign(rig, { load: 2, isStarting: true });
  t.strictSame(await rig.steps(6), [2]);
  rig.isStarting = false;
  t.strictSame(await rig.steps(1), [4]);
});

t.test("a new leader waits the five minutes again", async t => {
  const rig = new Rig(t, { ...WEB, replicas: 6 });
  await rig.rounds(QUIET_ROUNDS - 1);
  rig.lead();
  t.strictSame(await rig.steps(QUIET_ROUNDS), [6]);
  t.strictSame(await rig.steps(1), [2]);
});

t.test("silent nodes change nothing", async t => {
  const rig = new Rig(t, { ...WEB, replicas: 6 });
  rig.load = 3;
  rig.silent.add("n1");
  t.strictSame(await rig.steps(QUIET_ROUNDS + 2), [6]);
  t.match(await rig.text(), /CPU at 50 % \(4 measured\)/);
  rig.silent.add("n2").add("n3");
  t.strictSame(await rig.steps(QUIET_ROUNDS + 2), [6]);
  t.match(await rig.text(), /CPU not measured/);
});

t.test("replicas stop at the room of the cluster", async t => {
  const rig = new Rig(t, WEB, 1);
  rig.load = 9;
  t.strictSame(await rig.steps(6), [4]);
  t.strictSame(rig.pool.waiting("web"), []);
  t.match(await rig.text(), /no node has room for more$/);
});

t.test("a deployment keeps the number, and no replica goes during its update", async t => {
  const rig = new Rig(t, WEB);
  const { pool } = rig;
  rig.load = 2;
  await rig.rounds(4);
  rig.load = 0;
  const UpdateConfig = { Parallelism: 1, Delay: 150e9 };
  pool.put("web", { ...WEB, image: "v2", spec: { UpdateConfig } });
  t.strictSame(await rig.steps(QUIET_ROUNDS + 5), [4]);
  t.match(await rig.text(), /fewer after the update$/);
  const service = pool.service("web");
  t.equal(service.spec.Mode?.Replicated?.Replicas, 2);
  t.match(serviceDto({ service, status: null }), {
    Spec: { Mode: { Replicated: { Replicas: 4 } } },
  });
  const asked = { ...service.spec, Mode: { Replicated: { Replicas: 7 } } };
  t.match(replicasWarnings(service, asked), exactly([/change label swarmd.scale/]));
  t.strictSame(replicasWarnings(service, service.spec), []);
  t.strictSame(await rig.steps(3 * QUIET_ROUNDS), [4, 2]);
});

t.test("the label can come and go, and 0 stops the service", async t => {
  const rig = new Rig(t, { replicas: 5, cpus: 1 });
  rig.load = 2.5;
  t.strictSame(await rig.steps(3), [5]);
  t.equal(rig.questions, 0, "no node is asked without a service that scales");
  rig.pool.put("web", { ...WEB, replicas: 1 });
  t.strictSame(await rig.steps(3), [5]);
  t.ok(rig.questions > 0);
  rig.pool.put("web", { ...WEB, replicas: 0 });
  t.strictSame(await rig.steps(3), [0]);
  t.strictSame(rig.pool.tasksOf("web"), []);
  rig.pool.put("web", { replicas: 3, cpus: 1 });
  t.strictSame(await rig.steps(3), [3]);
});

t.test("a companion shows the replicas of its main service", async t => {
  const rig = new Rig(t, WEB);
  rig.pool.put("log", { replicas: 2, labels: { "swarmd.with": "web" } });
  rig.load = 2;
  await rig.rounds(4);
  t.equal(rig.pool.tasksOf("log").length, 4);
  t.equal(replicasOf(rig.pool.service("log")), 4);
  t.equal(rig.pool.service("log").spec.Mode?.Replicated?.Replicas, 2);
});

t.test("a number that the tasks serve is a load, too", async t => {
  const metric = { "swarmd.scale.metric": "http://:80/queue", "swarmd.scale.metric.target": "20" };
  const rig = new Rig(t, { labels: { "swarmd.scale": "1..4", ...metric } });
  rig.load = 50;
  t.strictSame(await rig.steps(4), [3]);
  t.equal(await rig.text(), "3 of 1..4: metric at 16.67, target 20");
});

t.test("no step down goes below an advice of the last five minutes", async t => {
  const advice = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 30, maxLength: 80 });
  const property = fc.property(advice, all => {
    const history = new AdviceHistory();
    let present = 5;
    return all.every((advised, i) => {
      present = history.next(present, advised, i * SCALING_INTERVAL_MS);
      const recent = all.slice(Math.max(0, i - QUIET_ROUNDS + 1), i + 1);
      return present === Math.max(...recent, i < QUIET_ROUNDS ? 5 : 0);
    });
  });
  await t.resolves(assertProperty(property));
});
