import { addTo } from "../../base/lookups.ts";
import { holdsKeptContainer } from "../../model/service/kept-containers.ts";
import { addressOwner, slotMates } from "../../model/service/stateful.ts";
import type { RowEvent } from "../../model/state/change.ts";
import type { PlannerCache } from "../../model/state/planner.ts";
import type { Network, Service, Task } from "../../model/state/rows.ts";
import { isTerminal } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { familyOf, type IpFamily } from "../../model/text/ip.ts";
import { AddressPool, addressOf } from "./address-pool.ts";
import { type FixedAddress, fixedOf } from "./fixed-addresses.ts";
import { type Allocation, FAMILIES } from "./networks.ts";

/** An address that an owner has. */
interface Held {
  readonly networkId: string;
  /** CIDR. */
  readonly cidr: string;
}

/** A request for an address on a network. */
export interface AddressRequest {
  readonly networkId: string;
  readonly family: IpFamily;
  /** The requested address. Absent: any free one. */
  readonly exactly?: string | undefined;
  /**
   * The owner's service, for which a label may have reserved an address. Absent for standalone containers.
   */
  readonly serviceId?: string;
}

type Pools = Readonly<Record<IpFamily, AddressPool>>;

/**
 * Knows the owner of each address on each network. The allocator's planners share it. An owner is the id of a
 * service (for its virtual addresses), the id of a task, or `SERVICE_ID.SLOT` for a stateful replica, whose
 * addresses pass from each task of the slot to the next.
 *
 * A task owns its addresses until it ends, or longer if the replica's next task will reuse its stopped
 * container. "Take" assigns an address for a plan, and "hold" records one that a stored row already lists. An
 * address is taken before the plan is committed, so a repeated plan assigns the same one.
 *
 * A label of a service can ask for a fixed address. That address is "reserved": no other service gets it,
 * even while it has no owner.
 */
export class AddressBook implements PlannerCache {
  readonly #pools = new Map<string, Pools>();
  /** By owner, and then by network. */
  readonly #owners = new Map<string, Map<string, Held[]>>();
  /** By network: the addresses that labels reserve. Null after a change: read when needed. */
  #reserved: ReadonlyMap<string, readonly Reserved[]> | null = null;
  /** Changes that have freed addresses. */
  readonly #freeing = new WeakSet<RowEvent>();

  reset(view: StateView): void {
    this.#pools.clear();
    this.#owners.clear();
    this.#reserved = null;
    // The first owner to hold an address keeps it. The row of an ended task may list an address that was
    // assigned again, so live tasks come before ended ones.
    for (const service of view.table("services").all()) this.#holdService(view, service);
    const tasks = [...view.table("tasks").all()];
    for (const task of tasks) if (!isTerminal(task.status.state)) this.#holdTask(view, task);
    for (const task of tasks) if (keepsAddresses(view, task)) this.#holdTask(view, task);
    const ended = tasks.filter(
      ({ stateful, status, networks }) =>
        stateful && isTerminal(status.state) && networks.length > 0,
    );
    ended.sort((a, b) => a.endedAtMs - b.endedAtMs);
    // A slot keeps the addresses of its last task.
    const last = new Map(ended.map(task => [addressOwner(task), task]));
    for (const task of last.values()) this.#holdTask(view, task);
  }

  observe(event: RowEvent, view: StateView): void {
    if (this.#apply(event, view)) this.#freeing.add(event);
  }

  /** Whether the change has freed addresses. */
  hasFreed(event: RowEvent): boolean {
    return this.#freeing.has(event);
  }

  /** Returns true if addresses became free. */
  #apply(event: RowEvent, view: StateView): boolean {
    if (event.table === "services") return this.#observeService(event.before, event.after, view);
    if (event.table === "tasks") return this.#observeTask(event.before, event.after, view);
    if (event.table !== "networks") return false;
    // A change of a network counts as freeing addresses, because something may wait for that network.
    this.#pools.delete(event.id);
    this.#reserved = null;
    return true;
  }

  /**
   * Returns an address (CIDR) for the owner: the one it has if that satisfies the request, else a new one.
   */
  take(view: StateView, owner: string, request: AddressRequest): Allocation<string> {
    const { networkId, family, exactly } = request;
    const network = view.table("networks").get(networkId);
    if (network === undefined)
      return { ok: false, message: waitReason("noNetwork", { network: networkId }) };
    const known = this.#known(owner, request);
    if (known !== undefined) return { ok: true, value: known };
    const pool = this.#poolsOf(view, network)[family];
    const given =
      exactly === undefined
        ? pool.take(owner)
        : pool.claim(exactly, owner, request.serviceId ?? null);
    if (given === null) return { ok: false, message: exhausted(network, family, pool.held) };
    if (typeof given !== "string") {
      return { ok: false, message: refusal(view, network, exactly ?? "", given.owner) };
    }
    this.#record(owner, { networkId, cidr: given });
    return { ok: true, value: given };
  }

  /** Why a service cannot have the address that its label requests. Null if it can. */
  whyUnavailable(view: StateView, serviceId: string, fixed: FixedAddress): string | null {
    const { networkId, family, address, isVip } = fixed;
    const network = view.table("networks").get(networkId);
    if (network === undefined) return waitReason("noNetwork", { network: networkId });
    const found = this.#poolsOf(view, network)[family].lookUp(address);
    if (found === null) return refusal(view, network, address, null);
    // Two things make the address unavailable: an owner of another service, unless that service is being
    // removed, and a reservation for another service.
    const { owner, reservedFor } = found;
    const isOwn = owner !== null && (isVip ? owner : serviceOf(view, owner)) === serviceId;
    const isBusy = owner !== null && !isLeaving(view, owner);
    if (isBusy && !isOwn) return refusal(view, network, address, owner);
    if (reservedFor === null || reservedFor === serviceId) return null;
    return refusal(view, network, address, reservedFor);
  }

  /** Gives the task the addresses of an ended task. Returns false if any of them has another owner now. */
  inherit(view: StateView, task: Task, ended: Task): boolean {
    const isFree = (networkId: string, cidr: string): boolean => {
      const network = view.table("networks").get(networkId);
      const found = network && this.#poolsOf(view, network)[familyOf(cidr)].lookUp(cidr);
      if (!found || ![null, task.serviceId].includes(found.reservedFor)) return false;
      return [null, ended.id, task.id].includes(found.owner);
    };
    const areFree = ended.networks.every(
      ({ networkId, addresses }) =>
        addresses.length > 0 && addresses.every(cidr => isFree(networkId, cidr)),
    );
    if (!areFree) return false;
    this.#releaseAll(ended.id);
    this.#holdTask(view, { ...task, networks: ended.networks });
    return true;
  }

  /** Releases the addresses that an ended task has kept for its container. */
  release({ id }: Task): void {
    this.#releaseAll(id);
  }

  /** Releases an address of a task on a node that is down, which cannot report the task's end. */
  takeFrom(owner: string, networkId: string, cidr: string): void {
    this.#releaseExcept(owner, held => held.networkId !== networkId || held.cidr !== cidr);
  }

  /** Releases the owner's addresses on all networks except these. Returns whether there were any. */
  keepNetworks(owner: string, networkIds: ReadonlySet<string>): boolean {
    return this.#releaseExcept(owner, ({ networkId }) => networkIds.has(networkId));
  }

  /** Releases the owner's addresses that fail the test. Returns whether there were any. */
  #releaseExcept(owner: string, isKept: (held: Held) => boolean): boolean {
    const all = [...(this.#owners.get(owner)?.values() ?? [])].flat();
    const gone = all.filter(held => !isKept(held));
    for (const { networkId, cidr } of gone) {
      this.#pools.get(networkId)?.[familyOf(cidr)].release(cidr, owner);
    }
    if (gone.length > 0) {
      this.#owners.set(
        owner,
        Map.groupBy(all.filter(isKept), held => held.networkId),
      );
    }
    return gone.length > 0;
  }

  /** The address that the owner already has, if it satisfies the request. */
  #known(owner: string, { networkId, family, exactly }: AddressRequest): string | undefined {
    const own = this.#heldOn(owner, networkId).filter(held => familyOf(held.cidr) === family);
    const isRequested = (held: Held): boolean => addressOf(held.cidr) === addressOf(exactly ?? "");
    return (exactly === undefined ? own[0] : own.find(isRequested))?.cidr;
  }

  /** Updates the service's reservations and virtual addresses. Returns whether any may have become free. */
  #observeService(before: Service | null, after: Service | null, view: StateView): boolean {
    const id = after?.id ?? before?.id ?? "";
    const isSame = after?.spec === before?.spec && after?.pendingDelete === before?.pendingDelete;
    const freed = isSame ? false : this.#reserveFixed(view, id, after);
    if (after === null) return this.#releaseAll(id) || freed;
    if (after.endpoint === before?.endpoint) return freed;
    this.#holdService(view, after);
    const kept = new Set(after.endpoint.virtualIps.map(vip => `${vip.networkId} ${vip.addr}`));
    const isKept = (held: Held): boolean => kept.has(`${held.networkId} ${held.cidr}`);
    // Until the service is allocated, a plan may have taken addresses that its row does not show yet.
    const hasReleased = after.allocated && this.#releaseExcept(id, isKept);
    return hasReleased || freed;
  }

  /**
   * Reserves the addresses in the service's labels, from its creation to its removal. Returns whether
   * the service had any reservations before.
   */
  #reserveFixed(view: StateView, id: string, service: Service | null): boolean {
    this.#reserved = null;
    let freed = false;
    for (const pools of this.#pools.values()) {
      for (const family of FAMILIES) freed = pools[family].unreserve(id) || freed;
    }
    for (const { networkId, family, address } of reservedBy(view, service)) {
      this.#pools.get(networkId)?.[family].reserve(address, id);
    }
    return freed;
  }

  /**
   * Holds the addresses of a live task, and releases those of an ended one. Returns whether any became free.
   */
  #observeTask(before: Task | null, after: Task | null, view: StateView): boolean {
    const task = after ?? before;
    if (task === null) return false;
    if (after !== null && !isTerminal(after.status.state)) {
      this.#holdTask(view, after);
      return before !== null && this.#releaseExchanged(before, after);
    }
    if (after !== null && keepsAddresses(view, after)) return false;
    if (task.stateful !== true) return this.#releaseAll(task.id);
    // A stateful slot keeps its addresses between two tasks, until the row of its last task is deleted.
    const isLast =
      after === null &&
      !slotMates(task, view.tasksOfService(task.serviceId)).some(({ stateful }) => stateful);
    return isLast && this.#releaseAll(addressOwner(task));
  }

  /** Releases the addresses that a task had before it inherited others. Returns whether any became free. */
  #releaseExchanged(before: Task, { id, networks, stateful }: Task): boolean {
    if (before.networks === networks || before.networks.length === 0 || stateful) return false;
    return this.#releaseExcept(id, ({ networkId, cidr }) =>
      networks.some(own => own.networkId === networkId && own.addresses.includes(cidr)),
    );
  }

  #holdService(view: StateView, service: Service): void {
    for (const { networkId, addr } of service.endpoint.virtualIps) {
      this.#hold(view, service.id, { networkId, cidr: addr });
    }
  }

  #holdTask(view: StateView, task: Task): void {
    for (const { networkId, addresses } of task.networks) {
      for (const cidr of addresses) this.#hold(view, addressOwner(task), { networkId, cidr });
    }
  }

  /** Records an address that the owner's row lists, unless it has been assigned to another owner since. */
  #hold(view: StateView, owner: string, held: Held): void {
    if (this.#heldOn(owner, held.networkId).some(({ cidr }) => cidr === held.cidr)) return;
    const network = view.table("networks").get(held.networkId);
    const pool = network && this.#poolsOf(view, network)[familyOf(held.cidr)];
    const hasOtherOwner = pool !== undefined && !pool.hold(held.cidr, owner);
    if (!hasOtherOwner) this.#record(owner, held);
  }

  #record(owner: string, held: Held): void {
    const known = this.#owners.getOrInsertComputed(owner, () => new Map<string, Held[]>());
    addTo(known, held.networkId, held);
  }

  #heldOn(owner: string, networkId: string): readonly Held[] {
    return this.#owners.get(owner)?.get(networkId) ?? [];
  }

  #releaseAll(owner: string): boolean {
    const freed = this.#releaseExcept(owner, () => false);
    this.#owners.delete(owner);
    return freed;
  }

  /** The network's pools. They are built on first use, and again after the network has changed. */
  #poolsOf(view: StateView, network: Network): Pools {
    const known = this.#pools.get(network.id);
    if (known !== undefined) return known;
    const pools = {
      ipv4: new AddressPool(network, "ipv4"),
      ipv6: new AddressPool(network, "ipv6"),
    };
    for (const [owner, held] of this.#owners) {
      for (const { cidr } of held.get(network.id) ?? []) pools[familyOf(cidr)].hold(cidr, owner);
    }
    this.#reserved ??= reservedIn(view);
    for (const { family, address, serviceId } of this.#reserved.get(network.id) ?? []) {
      pools[family].reserve(address, serviceId);
    }
    this.#pools.set(network.id, pools);
    return pools;
  }
}

/** Whether the task has ended, and its stopped container still needs its addresses. */
function keepsAddresses(view: StateView, task: Task): boolean {
  if (!isTerminal(task.status.state) || task.stateful || task.networks.length === 0) return false;
  return holdsKeptContainer(view, task);
}

/** An owner that is a slot (`addressOwner`). */
const SLOT_OWNER = /^(.+)\.(\d+)$/;

const FAMILY_TEXT: Readonly<Record<IpFamily, string>> = { ipv4: "IPv4", ipv6: "IPv6" };

function exhausted({ spec }: Network, family: IpFamily, held: number): string {
  const values = { family: FAMILY_TEXT[family], network: spec.Name, count: held };
  return waitReason("noAddress", values);
}

/** Why the address cannot be assigned. A null `owner` means that the network never assigns it. */
function refusal(view: StateView, network: Network, address: string, owner: string | null): string {
  const { spec, subnets } = network;
  if (owner === null) {
    return (
      `address ${address} is not available for tasks on network ${spec.Name}: it is outside its ` +
      `subnets (${subnets.map(({ subnet }) => subnet).join(", ")}), or is a gateway, or is reserved`
    );
  }
  const values = { address, network: spec.Name, owner: ownerText(view, owner) };
  return waitReason("addressInUse", values);
}

/** The addresses that labels reserve for the service. None once the service is being removed. */
function reservedBy(view: StateView, service: Service | null): readonly FixedAddress[] {
  return service === null || service.pendingDelete ? [] : fixedOf(view, service.spec);
}

interface Reserved extends FixedAddress {
  readonly serviceId: string;
}

function reservedIn(view: StateView): ReadonlyMap<string, readonly Reserved[]> {
  const reserved = [...view.table("services").all()].flatMap(service => {
    return reservedBy(view, service).map(fixed => ({ ...fixed, serviceId: service.id }));
  });
  return Map.groupBy(reserved, ({ networkId }) => networkId);
}

/** Whether the owner belongs to a removed service, so that the address will be free soon. */
function isLeaving(view: StateView, owner: string): boolean {
  const services = view.table("services");
  const service = services.get(owner) ?? services.get(serviceOf(view, owner) ?? "");
  return service?.pendingDelete === true;
}

/** The id of the service to which a task or slot belongs. Undefined for other owners. */
function serviceOf(view: StateView, owner: string): string | undefined {
  return view.table("tasks").get(owner)?.serviceId ?? SLOT_OWNER.exec(owner)?.[1];
}

/** Names the owner of an address for users. */
function ownerText(view: StateView, owner: string): string {
  const service = view.table("services").get(owner);
  if (service !== undefined) return `service '${service.spec.Name}'`;
  const [, serviceId = "", slot] = SLOT_OWNER.exec(owner) ?? [];
  const name = view.table("services").get(serviceId)?.spec.Name;
  if (name !== undefined) return `replica ${slot} of service '${name}'`;
  const task = view.table("tasks").get(owner);
  if (task === undefined) return owner;
  const node = view.table("nodes").get(task.nodeId)?.description?.hostname ?? task.nodeId;
  return task.serviceId === ""
    ? `a container on node ${node}`
    : `task ${task.id} of service '${task.serviceName}'`;
}
