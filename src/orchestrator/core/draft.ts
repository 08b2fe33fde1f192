import { assert } from "../../base/errors.ts";
import { compareText } from "../../base/text.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import { mayLeaveContainer } from "../../model/service/relocation.ts";
import type { Change } from "../../model/state/change.ts";
import type { ClientWait } from "../../model/state/client-wait.ts";
import { isUnder } from "../../model/state/conditions.ts";
import { newTask } from "../../model/state/new-task.ts";
import { earliest, type Plan, type PlanContext, type PlanNote } from "../../model/state/planner.ts";
import { type Service, specRowId, type Task, type TaskStatus } from "../../model/state/rows.ts";
import type { SiteCheck } from "../../model/state/site-check.ts";
import { asYoungest, compareByAge } from "../../model/state/task-age.ts";
import {
  compareTaskStates,
  type DesiredState,
  isTerminal,
  isWanted,
} from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { type FormerWriter, formerWriter, givesUpVolume } from "./handover.ts";
import type { HeldVersions } from "./held-versions.ts";
import { besideJoined, besideMain } from "./main-task.ts";
import { awaitsEnds, isEnding, mayRun } from "./nodes.ts";

/** A stored time may be this far in the future before it counts as set by a clock that was ahead. */
const SLEW_MS = 1_000;

/**
 * The tasks of one replica. They have the same slot number, for global services the same node, and
 * for companions the same main task. A *companion* is a sidecar service, which has one task beside each task
 * of its main service. A task is *wanted* while its desired state is before "shutdown".
 */
export interface Slot {
  /** Slot number in decimal, node id, or id of the main task. */
  readonly key: string;
  readonly slot: number;
  /** The node for global services and companions. Otherwise empty, as in `Task.nodeId`. */
  readonly nodeId: string;
  readonly mainTaskId?: string;
  /** Oldest first, without tasks that will be removed. */
  readonly tasks: readonly Task[];
  /** The tasks that should be alive. */
  readonly wanted: readonly Task[];
}

export interface NewTask {
  readonly specVersion: number;
  readonly slot: number;
  readonly nodeId: string;
  readonly mainTaskId?: string;
  readonly desiredState: DesiredState;
  readonly startAfterMs: number;
  readonly fastFailures?: number;
  readonly hostLosses?: number;
  readonly isRollback?: true;
  readonly knownVolumes?: readonly string[];
  readonly seeksVolumes?: true;
  readonly awaitsFirstRun?: true;
  readonly awaitedPorts?: readonly number[];
  readonly awaitedAnswers?: readonly SiteCheck[];
}

/** What identifies a slot: its number, its node, or its main task. */
export type SlotKind = "number" | "node" | "main";

export function slotKindOf({ spec }: Service): SlotKind {
  if (readService(spec).main !== null) return "main";
  return readService(spec).isGlobal ? "node" : "number";
}

/**
 * A service and its tasks as they will be after the plan. The stages of planning change the draft
 * one after another, and each sees the decisions of the earlier ones. `finish` returns the
 * difference as changes.
 */
export class ServiceDraft {
  readonly view: StateView;
  readonly nowMs: number;
  readonly kind: SlotKind;
  /** Whether tasks take over the identity of their slot. Then only one of them may run. */
  readonly isStateful: boolean;
  /**
   * Set while an update has not yet shown that its spec works. It chooses the earlier spec that a restarted
   * task gets meanwhile. Null if all new tasks get the current spec.
   */
  held: HeldVersions | null = null;
  readonly #ctx: PlanContext;
  readonly #before: Service;
  /** New and changed tasks, in the order of their first change. */
  readonly #changed = new Map<string, Task>();
  readonly #specRows: Change[] = [];
  readonly #notes: PlanNote[] = [];
  /** By task id. */
  readonly #reasons = new Map<string, TaskStatus>();
  readonly #slots = new Map<string, Slot>();
  /** Tasks of earlier executions of a job. */
  readonly earlier: readonly Task[];
  /**
   * By slot: tasks that have left the slot but may still run. They are being removed, or belong to an
   * earlier job run, to a removed service of the same name or to an earlier main task.
   */
  readonly #departing = new Map<string, Task[]>();
  #list: readonly Slot[] | null = null;
  #service: Service;
  #wakeAtMs: number | null = null;
  /** Undefined until it is first needed. */
  #formerWriter: FormerWriter | null | undefined;
  #givesUpVolume: boolean | undefined;
  #awaitsEnds: boolean | undefined;

  constructor(view: StateView, service: Service, ctx: PlanContext) {
    this.view = view;
    this.nowMs = ctx.nowMs;
    this.kind = slotKindOf(service);
    this.isStateful = readService(service.spec).stateful;
    this.#ctx = ctx;
    this.#before = service;
    this.#service = service;
    const tasks = view.tasksOfService(service.id);
    this.earlier = tasks.filter(task => this.#isEarlier(task));
    const present = tasks.filter(task => !this.#isEarlier(task));
    groupBySlot(present, this.kind, this.#slots);
    for (const task of tasks) {
      if (this.#hasLeft(task) || this.#isEarlier(task)) this.#depart(task);
    }
    // A removed service of the same name may still have running tasks, for which the same slots must wait.
    for (const namesake of view.departingServices(service.spec.Name)) {
      if (namesake.id === service.id || slotKindOf(namesake) !== this.kind) continue;
      for (const task of view.tasksOfService(namesake.id)) this.#depart(task);
    }
  }

  get service(): Service {
    return this.#service;
  }

  /** The stored spec of this version. Falls back to the current spec. */
  specOf(specVersion: number): NamedSpec {
    const { id, spec } = this.#service;
    return this.view.table("serviceSpecs").get(specRowId(id, specVersion))?.spec ?? spec;
  }

  /** All slots with tasks, by slot number or node id. Tasks that will be removed do not count. */
  slots(): readonly Slot[] {
    this.#list ??= [...this.#slots.values()].sort(compareSlots);
    return this.#list;
  }

  slot(key: string): Slot | undefined {
    return this.#slots.get(key);
  }

  /** The tasks of the slot, and those that no longer belong to it but may still run. */
  allInSlot(key: string): readonly Task[] {
    return [...(this.#slots.get(key)?.tasks ?? []), ...this.#departingFrom(key)];
  }

  /** The task of another service that must end before this service may use its volumes. */
  get formerWriter(): FormerWriter | null {
    if (this.#formerWriter === undefined)
      this.#formerWriter = formerWriter(this.view, this.#service);
    return this.#formerWriter;
  }

  /** Whether other services may wait for a volume of this service's old tasks. */
  get givesUpVolume(): boolean {
    this.#givesUpVolume ??= givesUpVolume(this.view, this.#service);
    return this.#givesUpVolume;
  }

  /**
   * Whether an earlier container of the slot may still be stopping. One on a node that is down counts only if
   * the service is stateful or keeps its data (`awaitsEnds`), because two containers must never write to that
   * data.
   */
  isEnding(key: string): boolean {
    const unwanted = (this.#slots.get(key)?.tasks ?? []).filter(
      task => !isWanted(task.desiredState),
    );
    this.#awaitsEnds ??= awaitsEnds(this.view, this.#service);
    const mayStillRun = this.#awaitsEnds ? mayRun : isEnding;
    return [...unwanted, ...this.#departingFrom(key)].some(
      task => mayStillRun(this.view, task) && !this.#isLeftBehind(task, key),
    );
  }

  /**
   * Whether the slot need not wait for the task: its host cannot stop containers (a condition with the effect
   * "skip"), its successor is on another node, and the service has no data that both could write to.
   */
  #isLeftBehind(task: Task, key: string): boolean {
    if (!isUnder(this.view, task.nodeId, "skip")) return false;
    const { spec } = this.#service;
    // A job must not run twice, and from "ready" on its container may have started.
    if (readService(spec).isJob && compareTaskStates(task.status.state, "ready") >= 0) return false;
    const wanted = this.#slots.get(key)?.wanted ?? [];
    const hasMoved = wanted.some(({ nodeId }) => nodeId !== "" && nodeId !== task.nodeId);
    return hasMoved && mayLeaveContainer(this.view, spec);
  }

  /** Tasks of the slot that no longer belong to it but may still run. */
  #departingFrom(key: string): readonly Task[] {
    const main = this.kind === "main" ? this.view.table("tasks").get(key) : undefined;
    return this.#departing.get(main === undefined ? key : replicaKey(main)) ?? [];
  }

  /** Sets the desired state. It only moves forward: an earlier state is ignored. */
  setDesired(task: Task, desiredState: DesiredState): void {
    const current = this.#changed.get(task.id) ?? this.#original(task.id);
    assert(current !== undefined, `task ${task.id} is not of service ${this.#service.id}`);
    if (compareTaskStates(desiredState, current.desiredState) <= 0) return;
    // The wait that an earlier stage has explained is over.
    if (current.desiredState === "ready") this.#reasons.delete(task.id);
    // A task that this plan has created and now ends is never stored.
    if (isWanted(desiredState) || this.#original(task.id) !== undefined) {
      this.#put({ ...current, desiredState });
    } else this.#drop(current);
  }

  /** Clears the task's relocation mark, so that the task stays on its node. */
  cancelRelocation(task: Task): void {
    this.#put({ ...(this.#changed.get(task.id) ?? task), relocation: null });
  }

  /** Assigns a companion, which the scheduler does not place. */
  setNode(task: Task, nodeId: string): void {
    this.#put({ ...(this.#changed.get(task.id) ?? task), nodeId });
  }

  setClientWait(task: Task, clientWait: ClientWait | null): void {
    this.#put({ ...(this.#changed.get(task.id) ?? task), clientWait });
  }

  setSpare(task: Task, isSpare: boolean): void {
    const current = this.#changed.get(task.id) ?? task;
    if (isSpare !== (current.isSpare ?? false)) this.#put({ ...current, isSpare });
  }

  create(task: NewTask): Task {
    const { id: serviceId, spec, jobIteration } = this.#service;
    const first = newTask(this.nowMs, {
      id: this.#ctx.ids.newId(),
      serviceId,
      serviceName: spec.Name,
      ...task,
      jobIteration,
      ...(this.isStateful && { stateful: true as const }),
    });
    const placed = besideJoined(this.view, besideMain(this.view, first), spec);
    const row = asYoungest(placed, this.#slots.get(slotKey(placed, this.kind))?.tasks ?? []);
    this.#put(row);
    return row;
  }

  setService(fields: Partial<Service>): void {
    this.#service = { ...this.#service, ...fields };
  }

  /** Stores a new version of the spec. */
  setSpec(spec: NamedSpec, fields: Partial<Service>): void {
    const specVersion = this.#service.specVersion + 1;
    const serviceId = this.#service.id;
    this.setService({ ...fields, spec, specVersion });
    this.held = null;
    this.#specRows.push({
      op: "create",
      table: "serviceSpecs",
      row: { id: specRowId(serviceId, specVersion), serviceId, specVersion, spec },
    });
  }

  /** Writes the reason for a wait to the task's status. */
  explain({ id, status }: Task, err: string, message = status.message): void {
    const timestampMs = status.err === err ? status.timestampMs : this.nowMs;
    if (status.err === err && status.message === message) this.#reasons.delete(id);
    else this.#reasons.set(id, { ...status, timestampMs, err, message });
  }

  /**
   * The start of a period that is measured from `stampMs`. Only time that this leader has watched counts
   * (watch.ts), so the result is never before the start of the watch. For example, if a task started at
   * 12:00 and this leader was elected at 12:03, its monitor period begins at 12:03. A stamp in the future is
   * replaced by the start of the watch.
   */
  watchedFromMs(stampMs: number, nodeId = ""): number {
    const sinceMs = Math.max(0, this.nowMs - (this.#ctx.watchedForMs?.(nodeId) ?? Infinity));
    return stampMs > this.nowMs + SLEW_MS ? sinceMs : Math.max(stampMs, sinceMs);
  }

  /**
   * The start of a deadline that begins anew at each of these events, such as the creation of a task and its
   * assignment to a node. This is the latest of the times, each corrected by `watchedFromMs`. If the caller
   * measures no watched time, the times are used as stored, even if they are in the future.
   */
  deadlineFromMs(stamps: readonly number[]): number {
    const isWatched = this.#ctx.watchedForMs !== undefined;
    return stamps.reduce(
      (latestMs, ms) => Math.max(latestMs, isWatched ? this.watchedFromMs(ms) : ms),
      0,
    );
  }

  wakeAt(atMs: number): void {
    if (Number.isFinite(atMs)) this.#wakeAtMs = earliest(this.#wakeAtMs, atMs);
  }

  note(kind: PlanNote["kind"], id: string, text: string): void {
    this.#notes.push({ kind, id, text });
  }

  finish(): Plan {
    const changes: Change[] = [...this.#specRows, ...this.#serviceChange()];
    for (const [id, task] of this.#changed) {
      const original = this.#original(id);
      if (original === undefined) changes.push({ op: "create", table: "tasks", row: task });
      else {
        const { desiredState, nodeId, relocation, clientWait = null, isSpare = false } = task;
        const newNode = nodeId !== original.nodeId && { nodeId };
        const clearsRelocation = relocation !== original.relocation && { relocation: null };
        const newClientWait = task.clientWait !== original.clientWait && { clientWait };
        const newSide = task.isSpare !== original.isSpare && { isSpare };
        const fields = {
          desiredState,
          ...newNode,
          ...clearsRelocation,
          ...newClientWait,
          ...newSide,
        };
        // The desired state "complete" starts a job's task. Do that only if its row is unchanged: a
        // concurrent deployment may be replacing the job, and would then stop it half-way (running-jobs.ts).
        const versionCheck = desiredState === "complete" && { ifVersion: original.version };
        changes.push({ op: "patch", table: "tasks", id, fields, ...versionCheck });
      }
    }
    for (const [id, status] of this.#reasons) changes.push({ op: "taskStatus", id, status });
    return { changes, wakeAtMs: this.#wakeAtMs, notes: this.#notes };
  }

  #serviceChange(): Change[] {
    if (this.#service === this.#before) return [];
    const { id, version, createdAtMs, updatedAtMs, ...fields } = this.#service;
    const changed = Object.fromEntries(
      Object.entries(fields).filter(([key, value]) => !Object.is(value, field(this.#before, key))),
    );
    if (Object.keys(changed).length === 0) return [];
    const ifVersion = this.#before.version;
    return [{ op: "patch", table: "services", id, fields: changed, ifVersion }];
  }

  #original(id: string): Task | undefined {
    return this.view.table("tasks").get(id);
  }

  /**
   * Whether the task has left its slot, so that the next task may start. A companion leaves as soon as
   * its main task should stop, although its desired state changes only after that task has ended.
   */
  #hasLeft({ desiredState, mainTaskId = "" }: Task): boolean {
    if (desiredState === "remove") return true;
    if (this.kind !== "main") return false;
    const main = this.view.table("tasks").get(mainTaskId);
    const isMainAlive =
      main !== undefined && isWanted(main.desiredState) && !isTerminal(main.status.state);
    return !isWanted(desiredState) || !isMainAlive;
  }

  /**
   * Records the task in `#departing`. A companion is filed under the replica of its main task, because the
   * next main task of that replica has another id.
   */
  #depart(task: Task): void {
    const key = this.kind === "main" ? replicaKey(task) : slotKey(task, this.kind);
    // The task of a removed service may still have the desired state "running". Count it as ending already.
    const ending = this.isStateful ? task : ({ ...task, desiredState: "remove" } as const);
    this.#departing.getOrInsert(key, []).push(ending);
  }

  #isEarlier(task: Task): boolean {
    return task.jobIteration !== this.#service.jobIteration;
  }

  #put(task: Task): void {
    this.#changed.set(task.id, task);
    if (this.#isEarlier(task)) return;
    if (this.#hasLeft(task)) this.#depart(task);
    this.#reslot(task, { stays: task.desiredState !== "remove" });
  }

  /** Removes a task that an earlier stage of this plan has created. */
  #drop(task: Task): void {
    this.#changed.delete(task.id);
    this.#reslot(task, { stays: false });
  }

  /** Rebuilds the slot of the task, with its new version or without it. */
  #reslot(task: Task, { stays }: { readonly stays: boolean }): void {
    const key = slotKey(task, this.kind);
    const old = this.#slots.get(key);
    const others = old?.tasks.filter(other => other.id !== task.id) ?? [];
    const tasks = stays ? [...others, task].sort(compareByAge) : others;
    if (tasks.length === 0) this.#slots.delete(key);
    else this.#slots.set(key, newSlot(key, tasks, this.kind));
    this.#list = null;
  }
}

function field(row: Service, key: string): unknown {
  return new Map<string, unknown>(Object.entries(row)).get(key);
}

type SlotPart = Pick<Task, "slot" | "nodeId" | "mainTaskId">;

export function slotKey({ slot, nodeId, mainTaskId = "" }: SlotPart, kind: SlotKind): string {
  if (kind === "main") return mainTaskId;
  return kind === "number" ? String(slot) : nodeId;
}

/** The key of the slot that a main task has in its own service. Its companions give the same key. */
function replicaKey({ slot, nodeId }: SlotPart): string {
  return slot === 0 ? nodeId : String(slot);
}

function newSlot(key: string, tasks: readonly Task[], kind: SlotKind): Slot {
  const wanted = tasks.filter(task => isWanted(task.desiredState));
  if (kind === "number") return { key, slot: Number(key), nodeId: "", tasks, wanted };
  if (kind === "main") {
    const { slot, nodeId } = tasks.at(-1) ?? { slot: 0, nodeId: "" };
    return { key, slot, nodeId, mainTaskId: key, tasks, wanted };
  }
  return { key, slot: 0, nodeId: key, tasks, wanted };
}

function compareSlots(a: Slot, b: Slot): number {
  return a.slot - b.slot || compareText(a.key, b.key);
}

/** Adds the slots of `tasks` to `into`. */
export function groupBySlot(tasks: Iterable<Task>, kind: SlotKind, into: Map<string, Slot>): void {
  const staying = [...tasks].filter(({ desiredState }) => desiredState !== "remove");
  for (const [key, group] of Map.groupBy(staying, task => slotKey(task, kind))) {
    if (group.length > 1) group.sort(compareByAge);
    into.set(key, newSlot(key, group, kind));
  }
}

/** The tasks of a slot that should be alive. */
export function wantedOf(slot: Slot | undefined): readonly Task[] {
  return slot?.wanted ?? [];
}
