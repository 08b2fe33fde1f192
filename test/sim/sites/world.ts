import { setImmediate } from "node:timers/promises";
import { SwarmError } from "../../../src/base/errors.ts";
import { fnvHash } from "../../../src/base/hash.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { randomInt } from "../../../src/base/rng.ts";
import type { SampledRequest } from "../../../src/features/edge/core/request-log.ts";
import { askTraffic, type TrafficBySite } from "../../../src/features/edge/core/site-traffic.ts";
import { SLICE_MS, TrafficWindow } from "../../../src/features/edge/core/traffic-window.ts";
import { prepareRollbacks } from "../../../src/features/releases/ops/way-back.ts";
import { watchSites } from "../../../src/features/releases/sites/site-watch.ts";
import { mayLastUnlisted } from "../../../src/features/status/core/problems/kinds.ts";
import { findProblems } from "../../../src/features/status/problems.ts";
import type { Problem, ProblemKind } from "../../../src/model/answers/problem.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import type { QuestionCarrier } from "../../../src/model/node/ask.ts";
import type { NodeQuestion } from "../../../src/model/node/questions.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { EDGE_ID, NO_FRONT } from "../../../src/model/state/edge.ts";
import type { Release } from "../../../src/model/state/release-rows.ts";
import { openSwitchOf, releasesOf } from "../../../src/model/state/releases.ts";
import type { Task, TaskStatus } from "../../../src/model/state/rows.ts";
import { isServing } from "../../../src/model/state/serving.ts";
import { CLOSED, isAnswer, isRedirect, NO_ANSWER } from "../../../src/model/state/site-check.ts";
import { isTerminal, isWanted } from "../../../src/model/state/task-state.ts";
import { specOfTask } from "../../../src/model/state/view.ts";
import { passes } from "../../../src/worker/site-gate.ts";
import { ProjectCluster, projectSpec, type ServiceForm } from "../../support/project-cluster.ts";
import { aStatus } from "../../support/rows.ts";

export const HOSTS = ["n1", "n2", "n3"] as const;
export const SITE = "shop.example.com";
export const ELSEWHERE = "https://typo.invalid/";
const START_PERIOD_MS = 20_000;
/** The leader notices a lost host after this time. */
const DOWN_AFTER_MS = 15_000;
const DATABASE_START_MS = 8_000;
/** The step of time while a release switches. Hosts learn of a change of sides one step late. */
const SWITCH_STEP_MS = 200;
const BACKEND_PORT = 9000;
const NETWORK = "shop_default";

/** The status with which a version of the site answers. */
export type Program = (request: {
  readonly path: string;
  readonly ageMs: number;
  readonly slot: number;
}) => number;

interface HostProxy {
  readonly window: TrafficWindow;
  /** The requests of the slice that has not ended. */
  readonly log: SampledRequest[];
  readAtMs: number;
}

/**
 * A project with a site, its database and perhaps a backend, in virtual time. The leader's planners and judges are the real ones,
 * and so are the hosts' windows of traffic. Agents, programs and proxies are imitated.
 */
export class SiteWorld extends ProjectCluster {
  /** By image. Any other one always answers. */
  readonly programs = new Map<string, Program>();
  /** By image: whether its health check passes at this age. Failures count after the start period. */
  readonly healthChecks = new Map<string, (ageMs: number) => boolean>();
  /** What the backend speaks. Only HTTP can be tested in private. */
  protocol: "http" | "fastcgi" = "http";
  /** Runs in each step of time, which is shorter than a second during a switch. */
  eachStep: (stepMs: number) => void = () => undefined;
  /** Runs in each second. */
  visitors: () => void = () => undefined;
  readonly statuses: number[] = [];
  /** By node id: how long a host takes to answer the leader. */
  readonly delaysMs = new Map<string, number>();
  readonly #startedAtMs = new Map<string, number>();
  readonly #lostAtMs = new Map<string, number>();
  readonly #proxies = new Map<string, HostProxy>();
  readonly #carrier: QuestionCarrier = {
    ask: async (nodeId, question, timeoutMs) => {
      if ((this.delaysMs.get(nodeId) ?? 0) > timeoutMs)
        throw new SwarmError("deadline_exceeded", "the node has not answered");
      return this.#reply(nodeId, question);
    },
  };
  /** The ids of the spare tasks, as the hosts know them. */
  #spares: ReadonlySet<string> = new Set();
  #leadership = new AbortController();

  static async start(seed = 1): Promise<SiteWorld> {
    const world = new SiteWorld(seed);
    const authority = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
    const front = { ...NO_FRONT, noCertificates: true };
    const row = { id: EDGE_ID, ...authority, email: "", constraints: [], thumbprint: "", front };
    world.store.put({ op: "create", table: "edge", row });
    for (const { id, description } of world.store.view.table("nodes").unordered()) {
      const fields = { description: description && { ...description, edge: "" } };
      world.store.put({ op: "patch", table: "nodes", id, fields });
    }
    const spec = { Name: "ingress", Driver: "overlay", Ingress: true };
    await world.call("network.create", { id: world.newId(), spec });
    world.elect();
    return world;
  }

  /** Another manager leads, and knows only the state. */
  elect(): void {
    this.#leadership.abort();
    this.#leadership = new AbortController();
    this.changeLeader();
    const { signal } = this.#leadership;
    const deps = {
      store: this.store,
      clock: this.clock,
      logger: silentLogger,
      carrier: this.#carrier,
    };
    const duties = [watchSites(deps, signal), prepareRollbacks({ ...deps, ids: this }, signal)];
    Promise.all(duties).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  lose(nodeId: string): void {
    this.#lostAtMs.set(nodeId, this.clock.nowMs());
    this.#proxies.delete(nodeId);
  }

  regain(nodeId: string): void {
    this.#lostAtMs.delete(nodeId);
  }

  async deploy(
    web: ServiceForm,
    database: string | ServiceForm = "db:1",
    backend?: ServiceForm,
    more: StackRequest = {},
  ): Promise<void> {
    const labels = { "swarmd.host": `${SITE}:80`, ...web.labels };
    const db = typeof database === "string" ? { image: database } : database;
    const Services = [
      projectSpec("web", { replicas: web.volume ? 1 : 3, ...web, labels }),
      projectSpec("db", db),
      ...(backend ? [backendSpec(backend)] : []),
    ];
    const Networks = backend ? [{ Name: NETWORK, Driver: "overlay" }] : [];
    const MaySwitch = Services.map(({ Name = "" }) => Name);
    await this.up({}, { Services, Networks, MaySwitch, ...more });
  }

  /** The images of the service's tasks that run, and of those among them that have its traffic. */
  imagesOf(name: string): Record<"running" | "serving", readonly string[]> {
    const images = (tasks: readonly Task[]) => tasks.map(task => this.#imageOf(task)).sort();
    const running = this.#serving(`shop_${name}`);
    return { running: images(running), serving: images(running.filter(task => !task.isSpare)) };
  }

  get release(): Release | undefined {
    return releasesOf(this.store.view, "shop").at(-1);
  }

  async run(seconds: number): Promise<void> {
    for (let i = 0; i < seconds; i += 1) {
      const stepMs = openSwitchOf(this.release) ? SWITCH_STEP_MS : 1_000;
      for (let passedMs = 0; passedMs < 1_000; passedMs += stepMs) {
        // The leader's first questions are faster than any container.
        await setImmediate();
        this.#noticeHosts();
        this.settle();
        const tasks = this.store.view.table("tasks").unordered();
        this.#spares = new Set(tasks.filter(task => task.isSpare).map(({ id }) => id));
        for (const task of tasks) this.#advance(task);
        if (passedMs === 0) this.visitors();
        this.eachStep(stepMs);
        this.clock.advance(stepMs);
      }
    }
  }

  /** Returns the seconds until the release has its result. */
  async finish(): Promise<number> {
    for (let seconds = 0; seconds < 3_600; seconds += 1) {
      if (this.release?.state !== "deploying") return seconds;
      await this.run(1);
    }
    throw new Error(`release ${this.release?.number} does not end`);
  }

  /** `forced`: the status that any version gives to this request. */
  visit(client: string, path: string, forced?: number): void {
    const hosts = HOSTS.filter(id => !this.#lostAtMs.has(id));
    const tasks = this.#targets("shop_web", false).filter(({ ejection }) => !ejection);
    const task = tasks[randomInt(this.rng, Math.max(1, tasks.length))];
    const isReached = task !== undefined && !this.#lostAtMs.has(task.nodeId);
    const status = isReached ? (forced ?? this.#statusOf(task, path)) : 503;
    const kind = status === NO_ANSWER ? "abandoned" : "program";
    const failure = isAnswer(status) ? null : isReached ? kind : "proxy";
    const rest = { atMs: this.clock.nowMs(), method: "GET", bytes: 0, durationMs: 1, problem: "" };
    // A client stays with one of the name's addresses.
    const nodeId = hosts[(fnvHash(client) >>> 0) % hosts.length] ?? "";
    this.#proxy(nodeId).log.push({ ...rest, host: SITE, client, path, status, failure });
    this.statuses.push(status);
  }

  async problems(
    kinds: readonly ProblemKind[] = ["site", "errors", "replica"],
  ): Promise<readonly Problem[]> {
    const { view } = this.store;
    const facts = { nowMs: this.clock.nowMs(), managers: [] };
    return findProblems(view, facts, await this.#traffic()).filter(({ kind }) =>
      kinds.includes(kind),
    );
  }

  /** Whether receivers that were sent this problem may hear that it has ended. */
  async hasEnded(problem: Problem): Promise<boolean> {
    const [{ view }, listed, traffic] = [this.store, await this.problems(), await this.#traffic()];
    return !mayLastUnlisted(
      { view, nowMs: this.clock.nowMs(), managers: [], listed, traffic },
      problem,
    );
  }

  protected override answer(nodeId: string, question: NodeQuestion): unknown {
    const isOfSites = question.kind === "site-answers" || question.kind === "edge-traffic";
    return isOfSites ? this.#reply(nodeId, question) : super.answer(nodeId, question);
  }

  #traffic(): Promise<TrafficBySite> {
    return askTraffic(this.store.view, this.#carrier, this.#leadership.signal);
  }

  #proxy(nodeId: string): HostProxy {
    return this.#proxies.getOrInsertComputed(nodeId, () => ({
      window: new TrafficWindow(),
      log: [],
      readAtMs: -Infinity,
    }));
  }

  #reply(nodeId: string, question: NodeQuestion): unknown {
    if (this.#lostAtMs.has(nodeId))
      throw new SwarmError("unavailable", "the node is not connected");
    if (question.kind === "site-answers") {
      const task = this.store.view.table("tasks").get(question.taskId);
      const runs = task !== undefined && this.#startedAtMs.has(task.id);
      const statuses = runs
        ? question.checks.map(({ path }) => this.#httpStatusOf(task, path))
        : [];
      return { statuses, locations: statuses.map(status => (isRedirect(status) ? ELSEWHERE : "")) };
    }
    const [proxy, nowMs] = [this.#proxy(nodeId), this.clock.monoMs()];
    const isUpToNow = question.kind === "edge-traffic" && question.isUpToNow;
    if (isUpToNow || nowMs - proxy.readAtMs >= SLICE_MS) {
      const sample = proxy.log.splice(0);
      const errors = sample.filter(({ failure }) => failure !== null).length;
      proxy.window.add(
        { requests: sample.length, errors, sample, open: 0, endedAtMs: this.clock.nowMs() },
        nowMs,
      );
      proxy.readAtMs = nowMs;
    }
    return { sites: [{ site: SITE, ...proxy.window.report(nowMs) }] };
  }

  #serving(name: string): readonly Task[] {
    const { view } = this.store;
    return view
      .table("tasks")
      .unordered()
      .filter(task => task.serviceName === name && isServing(view, task));
  }

  /** The tasks to which the load balancer sends a connection. Spare tasks call their own side. */
  #targets(name: string, isFromSpare: boolean): readonly Task[] {
    const all = this.#serving(name);
    const own = all.filter(({ id }) => this.#spares.has(id) === isFromSpare);
    return own.length > 0 ? own : all;
  }

  #httpStatusOf(task: Task, path: string): number {
    const isOtherProtocol = task.serviceName === "shop_api" && this.protocol !== "http";
    return isOtherProtocol ? CLOSED : this.#statusOf(task, path);
  }

  #backendStatus(front: Task, path: string): number {
    const tasks = this.#targets("shop_api", this.#spares.has(front.id));
    const task = tasks[randomInt(this.rng, Math.max(1, tasks.length))];
    if (task === undefined || this.#lostAtMs.has(task.nodeId)) return 502;
    return this.#statusOf(task, path) || 502;
  }

  #imageOf(task: Task): string {
    return readService(specOfTask(this.store.view, task)?.spec).image;
  }

  #ageMs({ id }: Task): number {
    return this.clock.nowMs() - (this.#startedAtMs.get(id) ?? this.clock.nowMs());
  }

  #statusOf(task: Task, path: string): number {
    const status =
      this.programs.get(this.#imageOf(task))?.({
        path,
        ageMs: this.#ageMs(task),
        slot: task.slot,
      }) ?? 200;
    const hasDatabase = this.#serving("shop_db").some(
      one =>
        !this.#lostAtMs.has(one.nodeId) &&
        this.#ageMs(one) >= DATABASE_START_MS &&
        this.#imageOf(one) !== "db:incompatible",
    );
    if (status !== 200) return status;
    const hasBackend = task.serviceName === "shop_web" && this.store.view.serviceByName("shop_api");
    if (hasBackend) return this.#backendStatus(task, path);
    return hasDatabase ? 200 : 500;
  }

  #noticeHosts(): void {
    for (const { id, status } of this.store.view.table("nodes").unordered()) {
      const isDown = this.clock.nowMs() - (this.#lostAtMs.get(id) ?? Infinity) >= DOWN_AFTER_MS;
      const state = isDown ? "down" : "ready";
      if (state !== status.state)
        this.store.put({
          op: "patch",
          table: "nodes",
          id,
          fields: { status: { ...status, state }, troubledUntilMs: this.clock.nowMs() },
        });
    }
  }

  #advance(task: Task): void {
    const { id, status, desiredState, nodeId, awaitedAnswers = [] } = task;
    if (
      isTerminal(status.state) ||
      ["new", "pending"].includes(status.state) ||
      this.#lostAtMs.has(nodeId)
    )
      return;
    const report = (next: TaskStatus): void => {
      const fields = ["state", "health", "isAwaitingSites"] as const;
      if (fields.some(field => next[field] !== status[field]))
        this.store.put({ op: "taskStatus", id, status: next });
    };
    if (!isWanted(desiredState)) {
      this.#startedAtMs.delete(id);
      report(aStatus("shutdown"));
    } else if (desiredState === "ready") report(aStatus("ready"));
    else if (this.crashing.has(this.#imageOf(task)) && this.#ageMs(task) >= 1_000) {
      this.#startedAtMs.delete(id);
      report(aStatus("failed", { containerId: id, err: "task: non-zero exit (1)" }));
    } else if (status.state !== "running") {
      this.#startedAtMs.getOrInsertComputed(id, () => this.clock.nowMs());
      const answers = awaitedAnswers.every(check =>
        passes(check, this.#httpStatusOf(task, check.path)),
      );
      const listens = task.serviceName === "shop_api" && { listening: [BACKEND_PORT] };
      const process = { containerId: id, pid: 1, ...listens };
      const ageMs = this.#ageMs(task);
      if (this.healthChecks.get(this.#imageOf(task))?.(ageMs) === false) {
        const unhealthy = { health: "notReady", err: "not ready: unhealthy" } as const;
        report(aStatus("starting", { ...process, ...(ageMs >= START_PERIOD_MS && unhealthy) }));
        return;
      }
      report(
        answers
          ? aStatus("running", process)
          : aStatus("starting", { ...process, isAwaitingSites: true }),
      );
    }
  }
}

function backendSpec(form: ServiceForm): ServiceSpec {
  const spec = projectSpec("api", { startsFirst: true, after: "db", ...form });
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks: [{ Target: NETWORK }] } };
}
