import { deepEqual } from "../../base/deep-equal.ts";
import { isIn } from "../../base/lookups.ts";
import { containerHolder, tasksOfReplica } from "../../model/service/kept-containers.ts";
import { readService } from "../../model/service/read-service.ts";
import { isHeldBack } from "../../model/service/start-order.ts";
import { addressOwner, slotMates } from "../../model/service/stateful.ts";
import type { Change, RowEvent } from "../../model/state/change.ts";
import { patchOf } from "../../model/state/change.ts";
import { withoutPrefix } from "../../model/state/overlay.ts";
import {
  EMPTY_PLAN,
  type Plan,
  type PlanContext,
  type Planner,
  type PlannerCache,
} from "../../model/state/planner.ts";
import type {
  NetworkAttachment,
  Service,
  Task,
  TaskStatus,
  VirtualIp,
} from "../../model/state/rows.ts";
import { compareTaskStates, isTerminal, isWanted } from "../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../model/state/view.ts";
import { PENDING_MESSAGE, waitReason } from "../../model/state/wait-reasons.ts";
import { canonicalIp, familyOf } from "../../model/text/ip.ts";
import { AddressBook } from "./address-book.ts";
import { type FixedAddress, fixedMacs, fixedOf, fixedOn } from "./fixed-addresses.ts";
import {
  type Allocation,
  type Attachment,
  attachmentsOf,
  familiesOf,
  vipFamiliesOf,
} from "./networks.ts";
import { allocateEdgePorts, allocatePorts, EDGE_PORTS, edgePortsGivingWay } from "./ports.ts";

/**
 * A service or task without ports or addresses is tried again after this time, even without a
 * change.
 */
const RETRY_MS = 30_000;

const NO_EDGE_PORT = waitReason("noPort", { range: EDGE_PORTS });

/**
 * The allocator's planners, which share the address book. In this file, a "fixed" address is one that a label
 * of the service asks for. The "edge" is the reverse proxy for host names, which reaches a service through
 * published ports of its own. An "attachment" is a task's membership in one network.
 */
export interface Allocators {
  readonly services: Planner;
  readonly tasks: Planner;
  readonly attachments: Planner;
}

/**
 * Creates the planners for one term of leadership. In the loop, the one for services runs first.
 */
export function newAllocators(): Allocators {
  const book = new AddressBook();
  return {
    services: new ServiceAllocator(book),
    tasks: new TaskAllocator(book),
    attachments: attachmentAllocator(book),
  };
}

/**
 * Gives services the published ports and virtual addresses that their spec requests. Until then,
 * `allocated` is false and the tasks stay NEW. Keys are service ids. A plan reads the ports of all
 * services, so plans run one after another.
 */
class ServiceAllocator implements Planner {
  readonly name = "service-allocator";
  readonly caches: readonly PlannerCache[];
  readonly #book: AddressBook;

  constructor(book: AddressBook) {
    this.#book = book;
    this.caches = [book];
  }

  /**
   * Returns the services to plan after this change:
   * - a changed service that is not allocated;
   * - all unallocated services, if ports or addresses have become free;
   * - an unallocated service that has got a new task, because the task must show why it waits.
   */
  keysOf(event: RowEvent, view: StateView): Iterable<string> {
    const freed = this.#book.hasFreed(event);
    if (!freed && event.table === "tasks" && event.before === null) {
      const service = view.table("services").get(event.after?.serviceId ?? "");
      return service === undefined || service.allocated ? [] : [service.id];
    }
    if (event.table !== "services") return freed ? idsOf(unallocated(view)) : [];
    const { before, after } = event;
    if (after !== null && !after.allocated && !after.pendingDelete) return [event.id];
    return freed || releasesPorts(before, after) ? idsOf(unallocated(view)) : [];
  }

  allKeys(view: StateView): Iterable<string> {
    return idsOf(unallocated(view));
  }

  plan(view: StateView, key: string, ctx: PlanContext): Plan {
    const service = view.table("services").get(key);
    if (service === undefined || service.allocated || service.pendingDelete) return EMPTY_PLAN;
    const ports = allocatePorts(view, service);
    if (!ports.ok) return refused(view, key, ports.message, ctx);
    const virtualIps = this.#virtualIps(view, service);
    if (!virtualIps.ok) return refused(view, key, virtualIps.message, ctx);
    const edge = allocateEdgePorts(view, service);
    if (edge === null) return refused(view, key, NO_EDGE_PORT, ctx);
    const spec = service.spec.EndpointSpec ?? {};
    const endpoint = {
      spec,
      ports: ports.ports,
      virtualIps: virtualIps.value,
      ...(edge.length > 0 && { edge }),
    };
    const fields = { endpoint, allocated: true };
    const change = patchOf("services", service, fields);
    const changes = [change, ...edgePortsGivingWay(view, service)];
    return { changes, wakeAtMs: null, notes: [] };
  }

  /**
   * The service's virtual addresses: existing ones on the networks that it keeps, then new ones in order
   * of its spec.
   */
  #virtualIps(view: StateView, service: Service): Allocation<Service["endpoint"]["virtualIps"]> {
    const wanted = attachmentsOf(view, service.spec);
    if (!wanted.ok) return wanted;
    const { usesVips } = readService(service.spec);
    const ids = usesVips ? wanted.value.map(({ networkId }) => networkId) : [];
    const had = service.endpoint.virtualIps;
    // Release what an earlier plan has taken on networks that the service neither has nor wants.
    this.#book.keepNetworks(service.id, new Set([...ids, ...had.map(vip => vip.networkId)]));
    const fixed = fixedOf(view, service.spec).filter(({ isVip }) => isVip);
    const value = had.filter(vip => isIn(ids, vip.networkId) && matchesLabels(vip, fixed));
    const kept = Map.groupBy(value, vip => vip.networkId);
    for (const networkId of ids) {
      for (const family of vipFamiliesOf(view.table("networks").get(networkId))) {
        if (kept.get(networkId)?.some(vip => familyOf(vip.addr) === family)) continue;
        const exactly = fixedOn(fixed, networkId).find(
          address => address.family === family,
        )?.address;
        const request = { networkId, family, exactly, serviceId: service.id };
        const taken = this.#book.take(view, service.id, request);
        if (!taken.ok) return taken;
        value.push({ networkId, addr: taken.value });
      }
    }
    return { ok: true, value };
  }
}

/** Whether the address is the one that a label fixes on its network. Without such a label it may stay. */
function matchesLabels(vip: VirtualIp, fixed: readonly FixedAddress[]): boolean {
  const rule = fixedOn(fixed, vip.networkId).find(address => address.family === familyOf(vip.addr));
  return rule === undefined || canonicalIp(withoutPrefix(vip.addr)) === rule.address;
}

function idsOf(services: readonly Service[]): string[] {
  return services.map(service => service.id);
}

/** The plan for a service that must wait: it writes the reason to the new tasks, and retries later. */
function refused(view: StateView, key: string, text: string, ctx: PlanContext): Plan {
  const changes = view
    .tasksOfService(key)
    .filter(task => isNew(task) && task.status.err !== text)
    .map(task => statusChange(task, { timestampMs: ctx.nowMs, err: text }));
  const notes = [{ kind: "service", id: key, text } as const];
  return { changes, wakeAtMs: ctx.nowMs + RETRY_MS, notes };
}

function unallocated(view: StateView): Service[] {
  return [...view.table("services").all()].filter(
    service => !service.allocated && !service.pendingDelete,
  );
}

function releasesPorts(before: Service | null, after: Service | null): boolean {
  if (before === null || before.endpoint.ports.length === 0) return false;
  return after === null || after.pendingDelete || after.endpoint !== before.endpoint;
}

/**
 * Gives the tasks of allocated services an address on each of their networks, and moves them from
 * NEW to PENDING for the scheduler. Keys are service ids.
 */
class TaskAllocator implements Planner {
  readonly name = "task-allocator";
  readonly keysAreIndependent = true;
  readonly caches: readonly PlannerCache[];
  readonly #book: AddressBook;
  /** Services with tasks that found no free address. */
  readonly #waiting = new Set<string>();

  constructor(book: AddressBook) {
    this.#book = book;
    this.caches = [book];
  }

  /**
   * Returns the services to plan after this change: those in `#waiting` if addresses may have become free,
   * and a service whose own tasks may be able to get addresses now.
   */
  keysOf(event: RowEvent, view: StateView): Iterable<string> {
    if (event.table === "networks") return [...this.#waiting];
    // A node that goes down lets other tasks take the fixed addresses of its tasks (`#takeFromLostTasks`).
    if (event.table === "nodes") {
      const isSame = event.before?.status.state === event.after?.status.state;
      return isSame ? [] : [...this.#waiting];
    }
    if (event.table === "services") {
      // `startWait` is set while the service waits for the services that it depends on.
      const isNewlyAllocated = event.after?.allocated === true && event.before?.allocated !== true;
      const hasStoppedWaiting =
        (event.after?.startWait ?? null) === null && event.before?.startWait;
      if (isNewlyAllocated || hasStoppedWaiting) return [event.id];
      return event.after === null ? [...this.#waiting] : [];
    }
    if (event.table !== "tasks") return [];
    const { before, after } = event;
    // When a task ends or is deleted, its successor may be able to inherit addresses.
    const heirsOf = (task: Task | null): readonly string[] =>
      task !== null && readService(specOfTask(view, task)?.spec).keepsContainer
        ? [task.serviceId]
        : [];
    if (after === null) return [...this.#waiting, ...heirsOf(before)];
    if (before !== null && mayFreeAddresses(before, after))
      return [...this.#waiting, ...(isTerminal(after.status.state) ? heirsOf(after) : [])];
    return before === null && after.serviceId !== "" ? [after.serviceId] : [];
  }

  allKeys(view: StateView): Iterable<string> {
    return [...view.table("services").all()].map(service => service.id);
  }

  plan(view: StateView, key: string, ctx: PlanContext): Plan {
    this.#waiting.delete(key);
    const service = view.table("services").get(key);
    if (service === undefined || !service.allocated) return EMPTY_PLAN;
    const changes = view.tasksOfService(key).flatMap(task => {
      if (!isNew(task)) return this.#inheritLater(view, task);
      return isHeldBack(service, task) ? [] : this.#admit(view, task, ctx.nowMs);
    });
    if (!this.#waiting.has(key)) {
      return changes.length === 0 ? EMPTY_PLAN : { changes, wakeAtMs: null, notes: [] };
    }
    return { changes, wakeAtMs: ctx.nowMs + RETRY_MS, notes: [] };
  }

  /** Gives a new task its addresses and makes it PENDING, or records why it must wait. */
  #admit(view: StateView, task: Task, nowMs: number): Change[] {
    const takenOver = this.#takeFromLostTasks(view, task);
    const networks = this.#attach(view, task);
    if (!networks.ok) {
      this.#waiting.add(task.serviceId);
      if (task.status.err === networks.message) return takenOver;
      return [...takenOver, statusChange(task, { timestampMs: nowMs, err: networks.message })];
    }
    const message = PENDING_MESSAGE;
    const admitted = statusChange(task, { state: "pending", timestampMs: nowMs, message, err: "" });
    if (networks.value.length === 0 || task.networks.length > 0) return [...takenOver, admitted];
    const hasInterimAddresses = hasLivePredecessor(view, task);
    const fields = {
      networks: networks.value,
      ...(hasInterimAddresses && { hasInterimAddresses }),
    };
    return [...takenOver, { op: "patch", table: "tasks", id: task.id, fields }, admitted];
  }

  /**
   * Gives a pending task the addresses of the container that it will reuse. The task got other addresses at
   * first, because its predecessor was still running in that container.
   */
  #inheritLater(view: StateView, task: Task): Change[] {
    if (task.status.state !== "pending" || !isWanted(task.desiredState)) return [];
    if (endedHolder(view, task) === null) return [];
    const networks = this.#inherit(view, task) ?? task.networks;
    const isDone = !task.hasInterimAddresses && deepEqual(networks, task.networks);
    return isDone ? [] : [patchOf("tasks", task, { networks, hasInterimAddresses: false })];
  }

  /**
   * The addresses of the stopped container that the task will reuse. Null if there is no such container, or
   * if its networks differ or its addresses have another owner now.
   */
  #inherit(view: StateView, task: Task): readonly NetworkAttachment[] | null {
    const holder = task.stateful === true ? null : endedHolder(view, task);
    if (holder === null) return null;
    const wanted = attachmentsOf(view, specOfTask(view, task)?.spec ?? {});
    const idsOf = (all: readonly Attachment[]): string[] => all.map(({ networkId }) => networkId);
    if (!wanted.ok || !deepEqual(idsOf(wanted.value), idsOf(holder.networks))) return null;
    return this.#book.inherit(view, task, holder) ? holder.networks : null;
  }

  /**
   * Frees the task's fixed addresses if a lost task (`isLost`) still has them, and returns the changes that
   * remove them from that task's row. The lost task may also belong to a removed service of the same name.
   * Stateful services do not need this, because their addresses belong to the slot.
   */
  #takeFromLostTasks(view: StateView, task: Task): Change[] {
    const spec = specOfTask(view, task)?.spec;
    const fixed = spec === undefined ? [] : fixedOf(view, spec);
    if (fixed.length === 0 || task.stateful === true) return [];
    const changes: Change[] = [];
    const namesakes = view.departingServices(task.serviceName).map(({ id }) => id);
    const others = [task.serviceId, ...namesakes].flatMap(id => view.tasksOfService(id));
    for (const other of others) {
      if (other.id === task.id || !isLost(view, other)) continue;
      const isFixed = (networkId: string, cidr: string): boolean =>
        fixedOn(fixed, networkId).some(address => address.address === withoutPrefix(cidr));
      const networks = other.networks.map(attachment => ({
        ...attachment,
        addresses: attachment.addresses.filter(cidr => !isFixed(attachment.networkId, cidr)),
      }));
      const gone = other.networks.flatMap(({ networkId, addresses }) =>
        addresses.filter(cidr => isFixed(networkId, cidr)).map(cidr => ({ networkId, cidr })),
      );
      for (const { networkId, cidr } of gone) this.#book.takeFrom(other.id, networkId, cidr);
      if (gone.length === 0) continue;
      changes.push({ op: "patch", table: "tasks", id: other.id, fields: { networks } });
    }
    return changes;
  }

  /** Releases the addresses of the replica's stopped containers, because the task gets a new container. */
  #releaseEnded(view: StateView, task: Task): void {
    for (const other of tasksOfReplica(view, task)) {
      if (isTerminal(other.status.state)) this.#book.release(other);
    }
  }

  /** Releases the slot's addresses on networks that none of its tasks uses any more. */
  #leaveNetworks(view: StateView, task: Task, wanted: readonly Attachment[]): void {
    const live = slotMates(task, view.tasksOfService(task.serviceId)).filter(
      ({ status }) => !isTerminal(status.state),
    );
    const used = [...wanted, ...live.flatMap(({ networks }) => networks)];
    this.#book.keepNetworks(addressOwner(task), new Set(used.map(({ networkId }) => networkId)));
  }

  /** The task's addresses on each of its networks: those of its predecessor's container, or new ones. */
  #attach(view: StateView, task: Task): Allocation<readonly NetworkAttachment[]> {
    const spec = specOfTask(view, task)?.spec;
    if (task.networks.length > 0 || spec === undefined) return { ok: true, value: task.networks };
    const inherited = this.#inherit(view, task);
    if (inherited !== null) return { ok: true, value: inherited };
    this.#releaseEnded(view, task);
    const wanted = attachmentsOf(view, spec);
    if (!wanted.ok) return wanted;
    const fixed = fixedOf(view, spec).filter(({ isVip }) => !isVip);
    if (task.stateful === true) this.#leaveNetworks(view, task, wanted.value);
    const macs = fixedMacs(view, spec);
    const value: NetworkAttachment[] = [];
    for (const { networkId, aliases } of wanted.value) {
      const addresses: string[] = [];
      for (const family of familiesOf(view.table("networks").get(networkId))) {
        const exactly = fixedOn(fixed, networkId).find(
          address => address.family === family,
        )?.address;
        const request = { networkId, family, exactly, serviceId: task.serviceId };
        const taken = this.#book.take(view, addressOwner(task), request);
        if (!taken.ok) return taken;
        addresses.push(taken.value);
      }
      const mac = macs.get(networkId);
      value.push({ networkId, addresses, aliases, ...(mac !== undefined && { mac }) });
    }
    return { ok: true, value };
  }
}

/** The task whose stopped container this one will reuse. Null if there is none, or if it has not ended. */
function endedHolder(view: StateView, task: Task): Task | null {
  const holder = containerHolder(view, task);
  return holder !== null && isTerminal(holder.status.state) ? holder : null;
}

/** Whether an earlier task of the replica has not ended yet, and may pass its container on to this one. */
function hasLivePredecessor(view: StateView, task: Task): boolean {
  if (!readService(specOfTask(view, task)?.spec).keepsContainer || endedHolder(view, task) !== null)
    return false;
  return tasksOfReplica(view, task).some(
    other => other.id !== task.id && !isTerminal(other.status.state),
  );
}

/** Whether the task should end, but its node is down or removed, so nobody can tell when it has ended. */
function isLost(view: StateView, task: Task): boolean {
  if (isWanted(task.desiredState) || isTerminal(task.status.state)) return false;
  const node = view.table("nodes").get(task.nodeId);
  return node === undefined ? task.nodeId !== "" : node.status.state === "down";
}

function mayFreeAddresses(before: Task, after: Task): boolean {
  const hasNewState = before.status.state !== after.status.state;
  return before.networks.length > 0 && (hasNewState || before.desiredState !== after.desiredState);
}

function isNew(task: Task): boolean {
  return isWanted(task.desiredState) && compareTaskStates(task.status.state, "pending") < 0;
}

function statusChange(task: Task, fields: Partial<TaskStatus>): Change {
  return { op: "taskStatus", id: task.id, status: { ...task.status, ...fields } };
}

/**
 * Gives an address to standalone containers on attachable networks. Each is a task row without a service.
 * The node's request waits for the address, and deletes the row if there is none
 * (src/dispatcher/leases.ts).
 */
function attachmentAllocator(book: AddressBook): Planner {
  return {
    name: "attachment-allocator",
    caches: [book],
    keysOf: event =>
      event.table === "tasks" && event.after !== null && lacksAddress(event.after)
        ? [event.id]
        : [],
    allKeys: view => [...view.table("tasks").all()].filter(lacksAddress).map(task => task.id),
    plan: (view, key) => {
      const task = view.table("tasks").get(key);
      const [attachment] = task?.networks ?? [];
      if (task === undefined || attachment === undefined || !lacksAddress(task)) return EMPTY_PLAN;
      const { networkId, asked } = attachment;
      const family = asked?.family ?? "ipv4";
      const taken = book.take(view, task.id, { networkId, family, exactly: asked?.address });
      if (!taken.ok) return failedLease(task, taken.message);
      const fields = { networks: [{ ...attachment, addresses: [taken.value] }] };
      const change: Change = { op: "patch", table: "tasks", id: key, fields };
      return { changes: [change], wakeAtMs: null, notes: [] };
    },
  };
}

/** Stores the reason in the row. The waiting request reads it and deletes the row. */
function failedLease(task: Task, err: string): Plan {
  if (task.status.err === err) return EMPTY_PLAN;
  return { changes: [statusChange(task, { err })], wakeAtMs: null, notes: [] };
}

function lacksAddress(task: Task): boolean {
  return task.serviceId === "" && task.networks[0]?.addresses.length === 0;
}
