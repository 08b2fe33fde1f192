import type { Clock } from "../../../src/base/clock.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { createIngress } from "../../../src/control/core/networks/network-plan.ts";
import type { ProblemChanges } from "../../../src/features/status/notify/core/problem-changes.ts";
import type { CallWebhook } from "../../../src/features/status/notify/webhook.ts";
import { needsAttention, type Problem } from "../../../src/model/answers/problem.ts";
import type { StateView } from "../../../src/model/state/view.ts";
import { DRIVER_DEFAULTS } from "../../../src/raft/driver/options.ts";
import type { Command, Report, Restore } from "../../chaos/project/core/history.ts";
import { aCluster } from "../../support/rows.ts";
import { Chance } from "../chance.ts";
import { Cluster } from "../cluster.ts";
import { GOOD_NETWORK } from "../network.ts";
import { nodeOf, Operator } from "../operator.ts";
import { drawPlan, type Plan } from "../plan.ts";
import { SimProcess } from "../process.ts";
import { SimClient } from "./api.ts";
import { SimBucket } from "./bucket.ts";
import type { Container } from "./engine.ts";
import { Machine } from "./machine.ts";
import { INGRESS } from "./routes.ts";
import { behaviourOf } from "./shop.ts";

/** Raft has its own simulation. Here its faults are left out, and longer ticks save time. */
const CALM: Partial<Plan> = {
  managers: 3,
  spares: 0,
  workers: 0,
  tuning: { ...DRIVER_DEFAULTS, tickMs: 1_000, heartbeatTicks: 1, electionTicks: 3 },
  network: GOOD_NETWORK,
  disk: { syncMs: 5, stallRate: 0, stallMs: 0, errorRate: 0 },
  maxSkewMs: 0,
  drift: 0,
};
const ADDRESSES = { id: "cluster", defaultAddrPool: ["10.128.0.0/16"], subnetSize: 24 };
/** Longer than the longest fault, and the deadline of a release after it. */
export const PATIENCE_MS = 15 * 60_000;

/** Three servers, a bucket and a receiver of notifications, with what has happened to them. */
export class Scene {
  readonly cluster: Cluster;
  readonly chance: Chance;
  /** The true time. */
  readonly clock: Clock;
  readonly machines: Machine[];
  readonly bucket = new SimBucket();
  /** Each sends a signal to a command that runs. */
  readonly running = new Set<(signal: "SIGINT" | "SIGKILL") => void>();
  /** Those of forks are left out. */
  readonly containers: Container[] = [];
  readonly messages: Report[] = [];
  /** Both since the last rest. */
  readonly commands: Command[] = [];
  readonly restores: Restore[] = [];
  /** What the programs in the containers do. */
  readonly behaviourOf: typeof behaviourOf;
  /** Whether hosts report free memory. Forks need that. Without it, replicas change one by one. */
  knowsMemory = false;
  readonly #operator: Operator;

  constructor(seed: number, isTraced: boolean, programs = behaviourOf) {
    this.behaviourOf = programs;
    this.chance = new Chance(new SeededRng(seed));
    const trace = { full: isTraced, maxLines: Number.MAX_SAFE_INTEGER };
    this.cluster = new Cluster({ seed, plan: { ...drawPlan(this.chance), ...CALM }, trace });
    this.clock = this.newProcess().clock;
    this.machines = this.cluster.managers.map(host => new Machine(host, this));
    this.#operator = new Operator(this.cluster);
  }

  get sound(): readonly Machine[] {
    return this.machines.filter(({ isClaimed }) => !isClaimed);
  }

  /** The state of a leader that has begun its work. */
  get view(): StateView | null {
    const manager = this.cluster.leader?.manager;
    return manager?.dispatcher ? manager.store.view : null;
  }

  readonly receiver: CallWebhook = async ({ body }) => {
    const { begun, ended }: ProblemChanges = JSON.parse(body);
    const open = new Set(this.messages.at(-1)?.problems);
    for (const { key } of ended) open.delete(key);
    for (const { key } of begun) open.add(key);
    this.say(`the receiver knows of: ${[...open].join(", ") || "nothing"}`);
    this.messages.push({ atMs: this.clock.nowMs(), problems: [...open] });
    return { status: 200, retryAfter: "" };
  };

  say(text: string): void {
    this.cluster.trace.note(text);
  }

  sleep(delayMs: number): Promise<void> {
    return this.cluster.world.sleep(delayMs);
  }

  newProcess(): SimProcess {
    return new SimProcess({ name: "", skewMs: 0, rate: 1 }, this.cluster.world);
  }

  client(process: SimProcess | null = null): SimClient {
    return new SimClient(this.chance.pick(this.sound).host, process, this);
  }

  async problems(): Promise<readonly Problem[]> {
    return (await this.client().own("GET /swarmd/v1/problems")).filter(needsAttention);
  }

  /** Repeats `step` until it does not throw. */
  async eventually<T>(step: () => T | Promise<T>): Promise<T> {
    for (const untilMs = this.clock.nowMs() + PATIENCE_MS; ; await this.sleep(2_000)) {
      try {
        return await step();
      } catch (error) {
        if (this.clock.nowMs() > untilMs) throw new Error(`for too long: ${errorMessage(error)}`);
      }
    }
  }

  async found(): Promise<void> {
    const [first] = this.cluster.managers;
    if (first === undefined) throw new Error("a plan has managers");
    first.provision(this.cluster.newRaftId());
    first.start("bootstrap");
    await this.#operator.submit([
      { op: "create", table: "cluster", row: aCluster(ADDRESSES) },
      nodeOf(first),
    ]);
    if (first.manager === null) throw new Error("the first manager runs");
    await this.#operator.submit(createIngress(first.manager.store.view, ADDRESSES, INGRESS));
    for (const { host } of this.machines) await this.#operator.join(host);
  }

  /** A new server with the name of a lost one joins. */
  async replace(lost: Machine): Promise<void> {
    lost.host.retire();
    const fresh = new Machine(lost.host, this);
    this.machines[this.machines.indexOf(lost)] = fresh;
    fresh.isClaimed = true;
    await this.#operator.join(fresh.host);
    fresh.isClaimed = false;
  }
}
