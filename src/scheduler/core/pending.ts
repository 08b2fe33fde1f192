import { deepEqual } from "../../base/deep-equal.ts";
import { compareText } from "../../base/text.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { readService } from "../../model/service/read-service.ts";
import type { RowEvent } from "../../model/state/change.ts";
import type { Node, Service, Task } from "../../model/state/rows.ts";
import { occupiesNode } from "../../model/state/serving.ts";
import { isWanted } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { togglesHold } from "../../model/volumes/holds.ts";
import { changesInterruption } from "../../model/volumes/moves.ts";
import { mayHaveLocalVolumes } from "../../model/volumes/slot-volumes.ts";
import { awaitsScheduler, ServiceQueue } from "./service-queue.ts";

interface Entry {
  /** Whether the service must be planned. Cleared by a plan that finishes and changes nothing. */
  dirty: boolean;
  /** When a delayed explanation may be written; null if there is none. */
  refreshAtMs: number | null;
  readonly queue: ServiceQueue;
  /**
   * Whether it is a companion: a sidecar, which can only run on the node of its main task. Companions are
   * planned first, before other tasks take the resources of that node.
   */
  readonly isFirst: boolean;
}

/** The result of planning one service. */
export interface ServiceProgress {
  /** Tasks of the service still wait for a node. */
  readonly waiting: boolean;
  /** The plan reached its limit, and the next plan continues. */
  readonly unfinished: boolean;
  readonly changed: boolean;
  /** Whether the places of other services' tasks decide where these may run. */
  readonly hasAffinity: boolean;
  /** When a delayed explanation may be written; null if there is none. */
  readonly refreshAtMs: number | null;
}

/**
 * The limit of consecutive plans for one service while others wait. Continuing is cheaper than starting
 * with another service, but the others must get their turn.
 */
const PLANS_IN_A_ROW_MAX = 10;

/**
 * An index of the services that may have waiting tasks. It only says where to look: the tasks themselves
 * are always read from the state.
 *
 * Each waiting task stores an "explanation" of why it has no node. If only the numbers in it change, the
 * scheduler delays the write, and the service is due again at `refreshAtMs`.
 */
export class PendingServices {
  readonly #entries = new Map<string, Entry>();
  /** The waiting services that have affinity rules. */
  readonly #withAffinity = new Set<string>();
  /**
   * The service planned last. The next round starts after it, so that every service gets its turn.
   */
  #cursor = "";
  /** The service to continue with before the others; null if there is none. */
  #continuing: string | null = null;
  #plansInARow = 0;

  /** Marks all services for planning. */
  reset(view: StateView): void {
    this.#entries.clear();
    this.#withAffinity.clear();
    for (const { id, spec } of view.table("services").all())
      this.#mark(id, { isFirst: isCompanion(spec) });
  }

  /** Applies one change. Returns true if something must be planned. */
  observe(event: RowEvent): boolean {
    const mayUnblockAffinity = this.#withAffinity.size > 0 && changesAffinity(event);
    if (mayUnblockAffinity)
      for (const serviceId of this.#withAffinity) this.#mark(serviceId, { isFirst: false });
    return this.#observe(event) || mayUnblockAffinity;
  }

  #observe(event: RowEvent): boolean {
    if (event.table === "tasks") {
      const serviceId = (event.after ?? event.before)?.serviceId ?? "";
      this.#entries.get(serviceId)?.queue.observe(event.id, event.before, event.after);
      return this.#observeTask(event.before, event.after);
    }
    if (event.table === "nodes") return nodeMatters(event.before, event.after) && this.#markAll();
    if (event.table === "services") {
      return concernsOthers(event.before, event.after) && this.#markAll();
    }
    if (event.table === "volumes" || togglesHold(event)) return this.#markAll();
    // An armed standby holds room for its failover, which becomes free when it is disarmed.
    if (event.table === "standbys")
      return event.before?.isArmed === true && !event.after?.isArmed && this.#markAll();
    // Tasks no longer have to wait for a restore of the volume.
    if (event.table === "backups")
      return event.before?.isAwaited === true && !event.after?.isAwaited && this.#markAll();
    if (event.table === "moves")
      return changesInterruption(event.before, event.after) && this.#markAll();
    if (event.table !== "serviceSpecs" || event.after === null) return false;
    const known = this.#entries.has(event.after.serviceId);
    if (known) this.#mark(event.after.serviceId, { isFirst: isCompanion(event.after.spec) });
    return known;
  }

  #observeTask(before: Task | null, after: Task | null): boolean {
    if (after !== null && awaitsScheduler(after)) {
      // A new explanation of a task is not a reason to plan it again.
      const isOnlyNewMessage =
        before !== null &&
        awaitsScheduler(before) &&
        before.nodeId === after.nodeId &&
        before.hasInterimAddresses === after.hasInterimAddresses &&
        before.desiredState === after.desiredState;
      if (!isOnlyNewMessage)
        this.#mark(after.serviceId, { isFirst: after.mainTaskId !== undefined });
      return true;
    }
    // A task that frees its resources, or stops counting as a replica on its node, may make room for any
    // other.
    if (before === null || !occupiesNode(before)) return false;
    const released = after === null || !occupiesNode(after);
    const unwanted =
      after !== null && isWanted(before.desiredState) !== isWanted(after.desiredState);
    return (released || unwanted) && this.#markAll();
  }

  /** Marks the service for planning. `isFirst` applies only if it has no entry yet. */
  #mark(serviceId: string, { isFirst }: Pick<Entry, "isFirst">): void {
    const entry = this.#entries.get(serviceId);
    if (entry !== undefined) entry.dirty = true;
    else {
      const queue = new ServiceQueue();
      this.#entries.set(serviceId, { dirty: true, refreshAtMs: null, queue, isFirst });
    }
  }

  /** Marks all waiting services for planning. Returns whether there are any. */
  #markAll(): boolean {
    for (const entry of this.#entries.values()) entry.dirty = true;
    return this.#entries.size > 0;
  }

  /** The queue of a service that is due. */
  queueOf(serviceId: string): ServiceQueue {
    return this.#entries.get(serviceId)?.queue ?? new ServiceQueue();
  }

  /** The services to plan now: companions, then the others, starting after the one planned last. */
  due(nowMs: number): readonly string[] {
    const due: string[] = [];
    for (const [serviceId, { dirty, refreshAtMs }] of this.#entries) {
      if (dirty || (refreshAtMs !== null && refreshAtMs <= nowMs)) due.push(serviceId);
    }
    due.sort(compareText);
    const continuing = this.#continuing === null ? -1 : due.indexOf(this.#continuing);
    const start =
      continuing >= 0 ? continuing : due.findIndex(serviceId => serviceId > this.#cursor);
    const inTurn = start <= 0 ? due : [...due.slice(start), ...due.slice(0, start)];
    const isFirst = (serviceId: string): boolean => this.#entries.get(serviceId)?.isFirst === true;
    const first = inTurn.filter(isFirst);
    return first.length === 0 ? inTurn : [...first, ...inTurn.filter(id => !isFirst(id))];
  }

  /**
   * Records the result of planning a service. A service with changes stays due, in case the changes
   * are not committed.
   */
  planned(serviceId: string, progress: ServiceProgress): void {
    const { waiting, unfinished, changed, refreshAtMs, hasAffinity } = progress;
    if (waiting && hasAffinity) this.#withAffinity.add(serviceId);
    else this.#withAffinity.delete(serviceId);
    this.#cursor = serviceId;
    this.#plansInARow = this.#continuing === serviceId ? this.#plansInARow + Number(changed) : 0;
    this.#continuing = unfinished && this.#plansInARow < PLANS_IN_A_ROW_MAX ? serviceId : null;
    const entry = this.#entries.get(serviceId);
    if (!waiting || entry === undefined) {
      this.#entries.delete(serviceId);
      return;
    }
    entry.dirty = changed || unfinished;
    entry.refreshAtMs = refreshAtMs;
  }

  /** The earliest time at which a delayed explanation may be written. */
  nextRefreshMs(): number | null {
    let next: number | null = null;
    for (const { refreshAtMs } of this.#entries.values()) {
      if (refreshAtMs !== null && (next === null || refreshAtMs < next)) next = refreshAtMs;
    }
    return next;
  }
}

/** Whether the change can affect other services' tasks, because it concerns a companion or local volumes. */
function concernsOthers(before: Service | null, after: Service | null): boolean {
  const isSame = before?.spec === after?.spec && before?.pendingDelete === after?.pendingDelete;
  const specs = isSame ? [] : [before, after].flatMap(row => row?.spec ?? []);
  return specs.some(spec => isCompanion(spec) || mayHaveLocalVolumes(spec));
}

/** Whether the event can unblock an affinity rule: a rule may have changed, or a task has got a node. */
function changesAffinity(event: RowEvent): boolean {
  if (event.table === "services") {
    const { before, after } = event;
    return before?.spec !== after?.spec || before?.pendingDelete !== after?.pendingDelete;
  }
  // The table `access` defines projects, and another service's rule applies only within the same project.
  if (event.table !== "tasks") return event.table === "access";
  const { before, after } = event;
  return after !== null && occupiesNode(after) && (before === null || !occupiesNode(before));
}

function isCompanion(spec: ServiceSpec): boolean {
  return readService(spec).main !== null;
}

/** Whether a change of a node can matter for placing tasks. */
function nodeMatters(before: Node | null, after: Node | null): boolean {
  if (before === null || after === null) return true;
  return (
    before.status.state !== after.status.state ||
    before.status.restarts !== after.status.restarts ||
    before.status.mayBeBooting !== after.status.mayBeBooting ||
    before.status.addr !== after.status.addr ||
    before.certRole !== after.certRole ||
    !deepEqual(before.spec, after.spec) ||
    !deepEqual(before.description, after.description)
  );
}
