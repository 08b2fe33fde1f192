import { newAllocators } from "../../../src/allocator/core/allocator.ts";
import type { IdSource } from "../../../src/base/ids.ts";
import { statusAfter } from "../../../src/control/core/services/service-rows.ts";
import { DEFAULT_SWARM_SPEC } from "../../../src/model/service/defaults.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { nextScheduleState, suspend } from "../../../src/model/service/schedule-state.ts";
import { nextStartWait, servicesAfter } from "../../../src/model/service/start-order.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../../src/model/state/change.ts";
import { type Planner, PlannerCaches } from "../../../src/model/state/planner.ts";
import {
  type ScheduleState,
  type Service,
  type StartWait,
  specRowId,
  type Task,
} from "../../../src/model/state/rows.ts";
import {
  compareTaskStates,
  INTERRUPTED_TEXT,
  isTerminal,
  isWanted,
  TASK_STATES,
} from "../../../src/model/state/task-state.ts";
import { isWait } from "../../../src/model/state/wait-reasons.ts";
import { companionPlanner } from "../../../src/orchestrator/core/companions.ts";
import { constraintEnforcer } from "../../../src/orchestrator/core/constraint-enforcer.ts";
import { newCronPlanner } from "../../../src/orchestrator/core/cron-planner.ts";
import { nodeHealthPlanner } from "../../../src/orchestrator/core/node-health.ts";
import { checkPlan } from "../../../src/orchestrator/core/plan-check.ts";
import { reaperPlanner } from "../../../src/orchestrator/core/reaper.ts";
import { RemovalOrderPlanner } from "../../../src/orchestrator/core/removal-order-planner.ts";
import { servicePlanner } from "../../../src/orchestrator/core/service-planner.ts";
import { releaseChanges } from "../../../src/orchestrator/core/slot-release.ts";
import { StartOrderPlanner } from "../../../src/orchestrator/core/start-order-planner.ts";
import { volumeRecorder } from "../../../src/orchestrator/core/volume-records.ts";
import { readDueTimes } from "../../../src/orchestrator/due-times.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aCluster, aNetwork, aNode, aService, aStatus, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { durationMs, specOf, type Words, wordsOf } from "./spec-words.ts";

const EPOCH_MS = 1_000_000;

const ALLOCATORS = newAllocators();

const PLANNERS: ReadonlyMap<string, Planner> = new Map([
  ["tick", newCronPlanner(readDueTimes)],
  ["order", new StartOrderPlanner()],
  ["removals", new RemovalOrderPlanner()],
  ["plan", servicePlanner],
  ["pair", companionPlanner],
  ["reap", reaperPlanner],
  ["orphans", nodeHealthPlanner],
  ["enforce", constraintEnforcer],
  ["allocate", ALLOCATORS.services],
  ["admit", ALLOCATORS.tasks],
]);

/** Ids in order of creation, so that the output of scripts is always the same. */
class CountingIds implements IdSource {
  #next = 0;

  newId(): string {
    this.#next += 1;
    return `t${String(this.#next).padStart(6, "0")}`;
  }
}

/**
 * A cluster that a script describes. Commands change it, planner commands print and apply the
 * decided changes, and `show` prints tasks. README.md in this folder has the commands.
 */
class PlannerScript {
  readonly #clock = new VirtualClock(EPOCH_MS);
  readonly store = new MemoryStore(this.#clock);
  readonly #ids = new CountingIds();
  #watchedFromMs = 0;
  readonly #words = new Map<string, Words>();
  /** The names of tasks in scripts by their id: service.slot#ordinal. */
  readonly #names = new Map<string, string>();
  readonly #ordinals = new Map<string, number>();
  readonly #commands: ReadonlyMap<string, (args: readonly string[]) => string[]> = new Map([
    ["node", args => this.#node(args)],
    ["rmnode", ([id = ""]) => this.#put({ op: "delete", table: "nodes", id })],
    ["history", ([limit]) => this.#history(Number(limit))],
    ["service", args => this.#service(args)],
    ["update", args => this.#update(args)],
    ["rollback", ([name = ""]) => this.#rollback(name)],
    ["rerun", ([name = ""]) => this.#rerun(name)],
    ["suspend", ([name = ""]) => this.#suspend(name, true)],
    ["resume", ([name = ""]) => this.#suspend(name, false)],
    ["release", ([name = "", slot]) => this.#release(name, Number(slot))],
    ["remove", ([name = ""]) => this.#remove(name)],
    ["assign", ([name = "", nodeId = ""]) => this.#assign(name, nodeId)],
    ["status", args => this.#status(args)],
    ["run", ([name = ""]) => this.#run(name)],
    ["advance", ([time = ""]) => this.#advance(time)],
    ["absent", ([time = ""]) => this.#absent(time)],
    ["show", ([name = ""]) => this.#show(name)],
  ]);

  /** Runs a line and returns its output lines. */
  constructor() {
    const spec = { Name: "ingress", Ingress: true };
    this.store.put({ op: "create", table: "networks", row: aNetwork({ id: "ingress", spec }) });
  }

  execute(line: string): string[] {
    const [command = "", ...args] = line.trim().split(/\s+/);
    const planner = PLANNERS.get(command);
    if (planner !== undefined) {
      const records = planner === servicePlanner ? this.#plan(volumeRecorder) : [];
      const out = [...records, ...this.#plan(planner)];
      return out.length === 0 ? ["nothing"] : out;
    }
    const run = this.#commands.get(command);
    if (run === undefined) throw new Error(`unknown command: ${line}`);
    return run(args);
  }

  /** Runs `swarmd service release NAME.SLOT --force`. */
  #release(name: string, slot: number): string[] {
    const { view } = this.store;
    const changes = releaseChanges(view, this.#serviceRow(name), slot, this.#clock.nowMs());
    this.store.put(...changes);
    return changes.map(change => this.#describe(change));
  }

  #put(...changes: readonly Change[]): string[] {
    this.store.put(...changes);
    return [];
  }

  #node(args: readonly string[]): string[] {
    const [id = "", ...rest] = args;
    const words = wordsOf(rest);
    const labels: Record<string, string> = {};
    for (const [key, value] of words) {
      if (key.startsWith("label.")) labels[key.slice("label.".length)] = value;
    }
    const availability = ["drain", "pause"].find(word => words.has(word)) ?? "active";
    const state = ["down", "unknown", "disconnected"].find(word => words.has(word)) ?? "ready";
    const base = aNode({ id });
    const fields = {
      spec: { Role: "worker", Availability: availability as "active", Labels: labels },
      status: { state: state as "ready", message: "", addr: "10.0.0.1" },
      description: base.description && {
        ...base.description,
        resources: {
          ...base.description.resources,
          memoryBytes: Number(words.get("memory") ?? "8192") * 2 ** 20,
        },
      },
    } as const;
    if (this.store.view.table("nodes").get(id) !== undefined) {
      return this.#put({ op: "patch", table: "nodes", id, fields });
    }
    return this.#put({ op: "create", table: "nodes", row: { ...base, ...fields } });
  }

  #history(limit: number): string[] {
    const spec = {
      ...DEFAULT_SWARM_SPEC,
      Orchestration: { TaskHistoryRetentionLimit: limit },
    };
    return this.#put({ op: "create", table: "cluster", row: aCluster({ spec }) });
  }

  #service(args: readonly string[]): string[] {
    const [name = "", ...rest] = args;
    const words = wordsOf(rest);
    this.#words.set(name, words);
    const allocated = !words.has("unallocated");
    const spec = specOf(name, words);
    const schedule = nextScheduleState(this.store.view, null, { spec }, this.#clock.nowMs());
    const startWait = this.#startWait(null, spec);
    const more = { ...(schedule === null ? {} : { schedule }), startWait };
    return this.#put(...createService(aService({ id: name, spec, allocated, ...more })));
  }

  #startWait(service: Service | null, spec: Service["spec"]): StartWait | null {
    const runsAsJob = readService(spec).isJob;
    return nextStartWait(service, { spec }, { nowMs: this.#clock.nowMs(), runsAsJob });
  }

  /** Updates a service like the control service. The new spec replaces an open update. */
  #update(args: readonly string[]): string[] {
    const [name = "", ...rest] = args;
    const words = new Map([...(this.#words.get(name) ?? []), ...wordsOf(rest)]);
    this.#words.set(name, words);
    return this.#setSpec(name, specOf(name, words), null);
  }

  #rollback(name: string): string[] {
    const { previousSpec } = this.#serviceRow(name);
    if (previousSpec === null) throw new Error(`${name} has no previous spec`);
    return this.#setSpec(name, previousSpec, {
      state: "rollback_started",
      startedAtMs: this.#clock.nowMs(),
      completedAtMs: 0,
      message: "manually requested rollback",
    });
  }

  /** Runs a job again by an update with ForceUpdate, like the control service. */
  #rerun(name: string): string[] {
    const { jobIteration } = this.#serviceRow(name);
    return this.#patchService(name, { jobIteration: jobIteration + 1 });
  }

  #suspend(name: string, suspended: boolean): string[] {
    const { schedule } = this.#serviceRow(name);
    if (!schedule) throw new Error(`${name} has no schedule`);
    return this.#patchService(name, {
      schedule: suspend(schedule, suspended, this.#clock.nowMs()),
    });
  }

  #remove(name: string): string[] {
    const isNeeded = servicesAfter(this.store.view, this.#serviceRow(name)).length > 0;
    return this.#patchService(name, { pendingDelete: true, isNeeded });
  }

  #setSpec(
    serviceId: string,
    spec: Service["spec"],
    updateStatus: Service["updateStatus"],
  ): string[] {
    const old = this.#serviceRow(serviceId);
    const schedule = nextScheduleState(this.store.view, old, { spec }, this.#clock.nowMs());
    const specVersion = old.specVersion + 1;
    const kept = updateStatus === null ? statusAfter(old, { spec }) : null;
    const id = specRowId(serviceId, specVersion);
    return this.#put(
      { op: "create", table: "serviceSpecs", row: { id, serviceId, specVersion, spec } },
      {
        op: "patch",
        table: "services",
        id: serviceId,
        fields: {
          spec,
          specVersion,
          ...(kept === null && { previousSpec: old.spec, previousSpecVersion: old.specVersion }),
          updateStatus: updateStatus ?? kept,
          ...(schedule === null ? {} : { schedule }),
          startWait: updateStatus === null ? this.#startWait(old, spec) : null,
        },
      },
    );
  }

  #patchService(id: string, fields: Partial<Omit<Service, "id">>): string[] {
    return this.#put({ op: "patch", table: "services", id, fields });
  }

  #assign(name: string, nodeId: string): string[] {
    const task = this.#taskNamed(name);
    const status = { ...task.status, state: "assigned" } as const;
    const fields = { nodeId, status, assignedAtMs: this.#clock.nowMs() };
    return this.#put({ op: "patch", table: "tasks", id: task.id, fields });
  }

  #status(args: readonly string[]): string[] {
    const [name = "", text = "", detail = ""] = args;
    const state = TASK_STATES.find(known => known === text);
    if (state === undefined) throw new Error(`unknown state ${text}`);
    const task = this.#taskNamed(name);
    const more = new Map<string, Parameters<typeof aStatus>[1]>([
      ["notReady", { health: "notReady" }],
      ["interrupted", { err: INTERRUPTED_TEXT, isInterrupted: true }],
    ]).get(detail);
    const status = aStatus(state, more);
    return this.#put({ op: "taskStatus", id: task.id, status });
  }

  /** Lets the agents work: live tasks get nodes and run, the others stop. */
  #run(name: string): string[] {
    const nodes = [...this.store.view.table("nodes").all()].filter(
      node => node.status.state === "ready" && node.spec.Availability === "active",
    );
    let turn = 0;
    for (const task of this.store.view.tasksOfService(name)) {
      if (isTerminal(task.status.state)) continue;
      if (task.mainTaskId !== undefined && task.nodeId === "") continue;
      if (isWanted(task.desiredState) && task.nodeId === "") {
        const nodeId = nodes[turn % nodes.length]?.id;
        if (nodeId === undefined) continue;
        turn += 1;
        this.#put({ op: "patch", table: "tasks", id: task.id, fields: { nodeId } });
      }
      this.#step(task);
    }
    return [];
  }

  #step(task: Task): void {
    const node = this.store.view.table("nodes").get(task.nodeId);
    if (node?.status.state === "down") return;
    // The scheduler does not move a task whose node was chosen before. It waits until that node
    // accepts tasks.
    const waits = compareTaskStates(task.status.state, "assigned") < 0 && task.nodeId !== "";
    if (waits && node?.spec.Availability !== "active") return;
    const { desiredState: desired, id } = task;
    const state = desired === "ready" ? "ready" : isWanted(desired) ? "running" : "shutdown";
    this.#put({ op: "taskStatus", id, status: aStatus(state) });
  }

  #advance(time: string): string[] {
    this.#clock.advance(durationMs(time));
    return [];
  }

  #absent(time: string): string[] {
    this.#advance(time);
    this.#watchedFromMs = this.#clock.nowMs();
    return [];
  }

  #plan(planner: Planner): string[] {
    const out: string[] = [];
    new PlannerCaches([planner]).reset(this.store.view);
    for (const key of planner.allKeys(this.store.view)) {
      const nowMs = this.#clock.nowMs();
      const ctx = { nowMs, ids: this.#ids, watchedForMs: () => nowMs - this.#watchedFromMs };
      const plan = planner.plan(this.store.view, key, ctx);
      const faults = checkPlan(this.store.view, plan.changes);
      if (faults.length > 0) throw new Error(`bad plan: ${faults.join("; ")}`);
      for (const change of plan.changes) out.push(this.#describe(change));
      for (let i = 0; i < plan.changes.length; i += MAX_CHANGES_PER_TRANSACTION) {
        this.store.put(...plan.changes.slice(i, i + MAX_CHANGES_PER_TRANSACTION));
      }
      for (const note of plan.notes) out.push(`note: ${note.text}`);
      if (plan.wakeAtMs !== null) out.push(`wake ${key} in ${seconds(plan.wakeAtMs - ctx.nowMs)}`);
      const again = planner.plan(this.store.view, key, ctx);
      if (again.changes.length > 0) {
        const more = again.changes.map(change => this.#describe(change));
        throw new Error(`planning again is not idle: ${more.join("; ")}`);
      }
    }
    return out;
  }

  #describe(change: Change): string {
    if (change.op === "taskStatus") {
      const { err, message } = change.status;
      const why = err !== "" ? ` (${err})` : isWait(message) ? ` and ${message}` : "";
      return `${this.#nameOf(change.id)} is ${change.status.state}${why}`;
    }
    if (change.op === "create" && change.table === "tasks") {
      const { row } = change;
      this.#register(row);
      const delay = row.startAfterMs - this.#clock.nowMs();
      const later = row.startAfterMs === 0 ? "" : ` start in ${seconds(delay)}`;
      const on = row.nodeId === "" ? "" : ` on ${row.nodeId}`;
      const main = row.mainTaskId === undefined ? "" : ` with ${this.#nameOf(row.mainTaskId)}`;
      const name = this.#nameOf(row.id);
      return `+ ${name} ${row.desiredState}${on}${main} v${row.specVersion}${later}`;
    }
    if (change.op === "patch" && change.table === "tasks") {
      const { networks, desiredState, nodeId } = change.fields;
      if (change.fields.hasLeftVolumes) return `${this.#nameOf(change.id)} has left its volumes`;
      const goals = [nodeId && `goes to ${nodeId}`, desiredState && `-> ${desiredState}`];
      if (goals.some(Boolean)) return [this.#nameOf(change.id), ...goals.filter(Boolean)].join(" ");
      const addresses = (networks ?? []).map(net => `${net.networkId} ${net.addresses.join()}`);
      return `${this.#nameOf(change.id)} gets ${addresses.join(", ")}`;
    }
    if (change.op === "patch" && change.table === "services") return this.#describeService(change);
    const id = "row" in change ? change.row.id : change.id;
    return `${change.op} ${change.table} ${change.table === "tasks" ? this.#nameOf(id) : id}`;
  }

  #describeService(change: { readonly id: string; readonly fields: Partial<Service> }): string {
    const { updateStatus, specVersion, endpoint, allocated, schedule, startWait, spec } =
      change.fields;
    const parts = [change.id];
    if (change.fields.isNeeded === false) parts.push("is not needed any more");
    if (startWait !== undefined) parts.push(startWait?.reason ?? "may start");
    const { Replicated, Global } = spec?.Mode ?? {};
    if (specVersion === undefined && Replicated) parts.push(`replicas ${Replicated.Replicas}`);
    if (specVersion === undefined && Global) parts.push("global");
    if (schedule) parts.push(describeSchedule(schedule));
    if (specVersion !== undefined) parts.push(`v${specVersion}`);
    if (updateStatus) {
      const message = updateStatus.message.replace(/t\d{6}/g, id => this.#nameOf(id));
      parts.push(`${updateStatus.state} "${message}"`);
    }
    if (updateStatus === null && startWait === undefined) parts.push("has no update");
    if (endpoint) parts.push(`ports ${endpoint.ports.map(port => port.PublishedPort).join()}`);
    if (allocated) parts.push("allocated");
    return parts.join(" ");
  }

  #show(name: string): string[] {
    const tasks = [...this.store.view.tasksOfService(name)];
    const lines = tasks.map(task => {
      const on = task.nodeId === "" ? "" : ` on ${task.nodeId}`;
      const version = `v${task.specVersion}`;
      return `${this.#nameOf(task.id)} ${version} ${task.desiredState}/${task.status.state}${on}`;
    });
    return lines.length === 0 ? ["no tasks"] : lines.sort();
  }

  #register(task: { id: string; serviceName: string; slot: number; nodeId: string }): void {
    const slot = `${task.serviceName}.${task.slot === 0 ? task.nodeId || "0" : task.slot}`;
    const ordinal = (this.#ordinals.get(slot) ?? 0) + 1;
    this.#ordinals.set(slot, ordinal);
    this.#names.set(task.id, `${slot}#${ordinal}`);
  }

  #nameOf(id: string): string {
    return this.#names.get(id) ?? id;
  }

  #serviceRow(id: string): Service {
    const row = this.store.view.table("services").get(id);
    if (row === undefined) throw new Error(`no service ${id}`);
    return row;
  }

  /** Finds a task by `web.1#2`, or the newest live one of the slot by `web.1`. */
  #taskNamed(name: string): Task {
    const matches = [...this.#names].filter(([id, known]) => {
      const task = this.store.view.table("tasks").get(id);
      if (task === undefined) return false;
      if (known === name) return true;
      return known.startsWith(`${name}#`) && isWanted(task.desiredState);
    });
    const task = this.store.view.table("tasks").get(matches.at(-1)?.[0] ?? "");
    if (task === undefined) throw new Error(`no task ${name}`);
    return task;
  }
}

function seconds(ms: number): string {
  return `${ms / 1000}s`;
}

/** Runs a script. Lines that begin with spaces are expected output, which is written again. */
export function runScript(text: string): string {
  const script = new PlannerScript();
  const out: string[] = [];
  for (const line of text.split("\n")) {
    if (line.startsWith("  ")) continue;
    out.push(line);
    if (line === "" || line.startsWith("#")) continue;
    for (const printed of script.execute(line)) out.push(`  ${printed}`);
  }
  return out.join("\n");
}

function timeOfDay(ms: number): string {
  return new Date(ms).toISOString().slice(11, 19);
}

function describeSchedule({ runs, skipped }: ScheduleState): string {
  const [run] = runs;
  if (skipped !== null) return `skips ${timeOfDay(skipped.dueMs)}: ${skipped.reason}`;
  if (run === undefined) return "waits";
  const what = run.dueMs === 0 ? `run ${run.iteration}` : `run of ${timeOfDay(run.dueMs)}`;
  if (run.endedAtMs === 0) return `${what} begins`;
  return `${what} ${run.failed ? "failed" : "is complete"}`;
}
