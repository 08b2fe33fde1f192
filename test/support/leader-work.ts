import { isSwarmError } from "../../src/base/errors.ts";
import { RngIdSource } from "../../src/base/ids.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { SeededRng } from "../../src/base/rng.ts";
import { newLeaderPlanners } from "../../src/daemon/leader/planners.ts";
import { ChangeEncoder } from "../../src/dispatcher/core/change-encoder.ts";
import { EdgeSites } from "../../src/dispatcher/core/edge-sites.ts";
import { NetworkTables } from "../../src/dispatcher/core/network-tables.ts";
import { NodeSession } from "../../src/dispatcher/node-session.ts";
import { bucketView } from "../../src/features/backups/core/bucket-view.ts";
import { dueWorkItems } from "../../src/features/backups/core/schedule.ts";
import { planSites } from "../../src/features/edge/core/site-plan.ts";
import { findProblems } from "../../src/features/status/problems.ts";
import {
  isSeeking,
  volumeChanges,
  volumeQuestions,
} from "../../src/features/volumes/core/search.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { BUCKET_ID } from "../../src/model/state/bucket-rows.ts";
import type { Change, Commit } from "../../src/model/state/change.ts";
import { EDGE_ID } from "../../src/model/state/edge.ts";
import { PlannerCaches } from "../../src/model/state/planner.ts";
import type { Task } from "../../src/model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../src/model/state/task-state.ts";
import { JSON_ENTRIES_MAX } from "../../src/model/validation/decode.ts";
import { normalizeServiceSpec, validateServiceSpec } from "../../src/model/validation/service.ts";
import { checkPlan } from "../../src/orchestrator/core/plan-check.ts";
import { newDueTimesReader } from "../../src/orchestrator/due-times.ts";
import { WorkQueue } from "../../src/orchestrator/work-queue.ts";
import { changesOf, snapshotOf } from "../../src/state/feed/core/changes.ts";
import { create, never, update } from "./control-calls.ts";
import { controlRig, SELF_ID } from "./control-rig.ts";
import { type ListRequest, objectId, specsOf, subnetPrefix } from "./long-lists.ts";
import { aNetwork, aNode, aStatus } from "./rows.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** What a part of the leader has done, in the unit of the meter. */
export interface Work {
  total: number;
  /** The most in one call, during which nothing else can run. */
  longest: number;
}

/** By stage and part, such as `pending: scheduler`. */
export type WorkByPart = ReadonlyMap<string, Work>;

const NODE_IDS = [SELF_ID, "2".repeat(25), "3".repeat(25)];
/** Fewer than a transaction allows, so that tasks with long lists fit into one. */
const BATCH_CHANGES = 100;
const ROUNDS_MAX = 1_000;
const DUE_TIMES = newDueTimesReader();

/** The parts of a leader that read specs, with nodes that obey at once. Nothing runs by itself. */
class Leader {
  readonly work = new Map<string, Work>();
  stage = "pending";
  readonly #clock = new VirtualClock();
  readonly rig = controlRig({ clock: this.#clock });
  readonly #view = this.rig.store.view;
  readonly #ids = new RngIdSource(new SeededRng(1));
  readonly #planners = newLeaderPlanners(DUE_TIMES);
  readonly #caches = new PlannerCaches(this.#planners);
  readonly #queue = new WorkQueue(this.#planners.length);
  readonly #tables = new NetworkTables();
  readonly #sites = new EdgeSites(text => text);
  readonly #sessions = NODE_IDS.map(nodeId => {
    const nothing = (): void => undefined;
    const connection = { nodeId, remoteIp: "", backlog: 0, send: nothing, close: nothing };
    const parts = { tables: this.#tables, sites: this.#sites, encoder: new ChangeEncoder() };
    return new NodeSession(nodeId, connection, {
      ...parts,
      logger: silentLogger,
      draining: () => false,
    });
  });
  readonly #meter: () => number;
  /** The work of all parts, so that a part does not count that of the parts that it calls. */
  #counted = 0;

  constructor(specs: readonly ServiceSpec[], meter: () => number) {
    this.#meter = meter;
    this.#put([...clusterRows(), ...objectRows(specs[0])]);
    this.setAvailability("pause");
    this.#takeOver();
    this.work.clear();
    this.rig.store.onCommit(commit => this.#onCommit(commit));
  }

  setAvailability(Availability: "active" | "pause"): void {
    const spec = { Role: "manager", Availability } as const;
    this.#put(NODE_IDS.map(id => ({ op: "patch", table: "nodes", id, fields: { spec } })));
  }

  async request(call: () => Promise<unknown>): Promise<void> {
    const end = this.#begin("request");
    await call();
    end();
  }

  /** Works until nothing is left to do. */
  settle(): void {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      this.#plan();
      this.#searchVolumes();
      this.#report();
      this.#queue.wake(this.#clock.nowMs());
      if (!this.#queue.hasDirty) return;
    }
    throw new Error(`the planners do not come to rest while tasks are ${this.stage}`);
  }

  /** Does what a new leader does, and answers those who read the whole state. */
  review(): void {
    this.#takeOver();
    this.settle();
    const [view, nowMs] = [this.#view, this.#clock.nowMs()];
    this.#do("feed", () => JSON.stringify([...snapshotOf(view)]));
    this.#do("problems", () => findProblems(view, { nowMs, managers: [] }, new Map()));
    this.#do("backups", () =>
      dueWorkItems(view, bucketView(view, nowMs, DUE_TIMES).backups, nowMs),
    );
    const items = [...this.#sites.itemsFor(view.table("nodes").get(SELF_ID)).values()];
    const sites = items.filter(item => "routes" in item);
    this.#do("proxy", () => planSites({ id: EDGE_ID, thumbprint: "" }, sites, new Map()));
  }

  #begin(part: string): () => void {
    const start = this.#meter() - this.#counted;
    return () => {
      const done = this.#meter() - this.#counted - start;
      this.#counted += done;
      const key = `${this.stage}: ${part}`;
      const { total = 0, longest = 0 } = this.work.get(key) ?? {};
      this.work.set(key, { total: total + done, longest: Math.max(longest, done) });
    };
  }

  #do<T>(part: string, work: () => T): T {
    const end = this.#begin(part);
    const result = work();
    end();
    return result;
  }

  #put(changes: readonly Change[]): void {
    for (let at = 0; at < changes.length; at += BATCH_CHANGES) {
      this.#do("state", () => this.rig.store.put(...changes.slice(at, at + BATCH_CHANGES)));
    }
  }

  #takeOver(): void {
    const view = this.#view;
    this.#do("caches", () => this.#caches.reset(view));
    for (const [i, planner] of this.#planners.entries()) this.#queue.mark(i, planner.allKeys(view));
    this.#do("dispatcher", () => {
      this.#tables.reset(view);
      this.#sites.reset(view);
    });
    for (const session of this.#sessions) this.#do("dispatcher", () => session.sendComplete(view));
  }

  #onCommit(commit: Commit): void {
    const [view, { events }] = [this.#view, commit];
    this.#do("caches", () => {
      for (const event of events) this.#caches.observe(event, view);
      for (const [i, planner] of this.#planners.entries()) {
        for (const event of events) this.#queue.mark(i, planner.keysOf(event, view));
      }
    });
    this.#do("feed", () => JSON.stringify(changesOf(commit)));
    this.#do("dispatcher", () => {
      const network = this.#tables.observe(commit, view);
      const isEdge = this.#sites.observe(commit, view);
      const taskIds = new Set(events.flatMap(({ table, id }) => (table === "tasks" ? id : [])));
      for (const session of this.#sessions) session.sendIncremental(view, taskIds, network, isEdge);
    });
  }

  #plan(): void {
    const ctx = { nowMs: this.#clock.nowMs(), ids: this.#ids };
    for (const [i, planner] of this.#planners.entries()) {
      for (const key of this.#queue.take(i)) {
        const { changes, wakeAtMs } = this.#do(planner.name, () => {
          const plan = planner.plan(this.#view, key, ctx);
          const [fault] = checkPlan(this.#view, plan.changes);
          if (fault !== undefined) throw new Error(fault);
          return plan;
        });
        this.#queue.setWake(i, key, wakeAtMs);
        this.#put(changes);
      }
    }
  }

  #searchVolumes(): void {
    const view = this.#view;
    const tasks = view.table("tasks").unordered().filter(isSeeking);
    const questions = this.#do("volume search", () => volumeQuestions(view, tasks));
    const answers = new Map(
      [...questions].map(([nodeId, asked]) => {
        const names = [...asked].filter(name => this.#exists(nodeId, name));
        return [nodeId, { asked, found: names.map(name => ({ name, changedAtMs: 1 })) }];
      }),
    );
    for (const task of tasks) {
      this.#put(this.#do("volume search", () => volumeChanges(view, task, answers)));
    }
  }

  /** The first node has one volume in two from the start, and nodes keep those that are recorded. */
  #exists(nodeId: string, name: string): boolean {
    const records = this.#view.volumesNamed(name);
    if (records.length > 0) return records.some(record => record.nodeId === nodeId);
    return nodeId === SELF_ID && /^e\d*[02468]\b/.test(name);
  }

  #report(): void {
    const timestampMs = this.#clock.nowMs();
    const changes = [...this.#view.table("tasks").all()].flatMap((task): Change[] => {
      const state = nextState(task);
      if (state === task.status.state) return [];
      const status = aStatus(state, { timestampMs, containerId: task.id });
      return [{ op: "taskStatus", id: task.id, status }];
    });
    this.#put(changes);
  }
}

function nextState({ desiredState, status: { state } }: Task): Task["status"]["state"] {
  if (isTerminal(state) || compareTaskStates(state, "assigned") < 0) return state;
  return isWanted(desiredState) ? desiredState : "shutdown";
}

function clusterRows(): readonly Change[] {
  const nodes = NODE_IDS.map((id): Change => {
    const node = aNode({ id });
    const plugins = [{ type: "Volume", name: "plugin" }];
    const more = { plugins, engineVersion: "28.0.0", missing: [], edge: "" };
    const description = node.description && { ...node.description, ...more };
    if (id !== SELF_ID) return { op: "create", table: "nodes", row: { ...node, description } };
    return {
      op: "patch",
      table: "nodes",
      id,
      fields: { description },
    };
  });
  const bucket = { id: BUCKET_ID, address: "/b", credentials: {}, password: "", isPaused: false };
  const account = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
  const edge = { id: EDGE_ID, ...account, email: "", constraints: [], thumbprint: "" };
  return [
    ...nodes,
    { op: "patch", table: "cluster", id: "cluster", fields: { foreignLabels: ["traefik"] } },
    { op: "create", table: "bucket", row: bucket },
    { op: "create", table: "edge", row: edge },
  ];
}

/** The secrets, configs and networks that the spec names. */
function objectRows(spec: ServiceSpec = {}): readonly Change[] {
  const { secrets, configs, networks } = readService(spec);
  const file = (i: number) => ({ id: objectId(i), spec: { Name: objectId(i), Data: "eA==" } });
  return [
    ...secrets.map((_, i): Change => ({ op: "create", table: "secrets", row: file(i) })),
    ...configs.map((_, i): Change => ({ op: "create", table: "configs", row: file(i) })),
    ...[...networks, ...(spec.Networks ?? [])].map((_, i): Change => {
      const subnets = [{ subnet: `${subnetPrefix(i)}.0/20`, gateway: `${subnetPrefix(i)}.1` }];
      const row = aNetwork({ id: objectId(i), vni: 5_000 + i, subnets });
      return { op: "create", table: "networks", row };
    }),
  ];
}

/**
 * Creates the services on paused nodes, lets them run, replaces their tasks and removes them. `meter`
 * returns the steps or the time so far. Returns the reason if the leader refuses the request.
 */
export async function workOf(
  request: ListRequest,
  meter: () => number,
): Promise<WorkByPart | string> {
  const specs = specsOf(request);
  try {
    // Most refusals need no cluster, which takes long to make.
    for (const spec of specs) validateServiceSpec(normalizeServiceSpec(spec));
    return await lifeOf(specs, new Leader(specs, meter));
  } catch (error) {
    if (isSwarmError(error, "invalid_argument")) return error.message;
    throw error;
  }
}

async function lifeOf(specs: readonly ServiceSpec[], leader: Leader): Promise<WorkByPart> {
  const { rig } = leader;
  for (const spec of specs) await leader.request(() => create(rig, spec));
  leader.settle();
  leader.stage = "placed";
  leader.setAvailability("active");
  leader.settle();
  // A stateful service replaces one task after the other, each with plans of its own.
  for (const spec of specs.filter(
    one => !readService(one).stateful || readService(one).replicas <= 3,
  )) {
    const forced = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } };
    await leader.request(() => update(rig, spec.Name ?? "", forced));
  }
  leader.settle();
  leader.review();
  for (const { Name: ref = "" } of specs) {
    await leader.request(() => rig.client.call("service.remove", { ref }, never));
  }
  leader.settle();
  return leader.work;
}

/** Each limit of a list is one of these, or less than twice as large. */
const SIZES = [JSON_ENTRIES_MAX, 5_000, 2_500, 2_000, 1_000, 500, 256, 200, 100, 64, 32, 20, 10];

export interface Largest {
  readonly entries: number;
  readonly work: WorkByPart;
}

/** The work of the longest list that is accepted, or the reason why even a short one is refused. */
export async function largestAccepted(
  request: Omit<ListRequest, "entries">,
  meter: () => number,
  atMost = Number.POSITIVE_INFINITY,
): Promise<Largest | string> {
  let refusal = "";
  for (const entries of SIZES.filter(size => size <= atMost)) {
    const work = await workOf({ ...request, entries }, meter);
    if (typeof work !== "string") return { entries, work };
    refusal = work;
  }
  return refusal;
}
