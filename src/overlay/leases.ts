import type { Clock } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { addressesOf, type OverlayEndpoint, withoutPrefix } from "../model/state/overlay.ts";
import type { AskedAddress } from "../model/state/rows.ts";
import { canonicalIp, familyOf } from "../model/text/ip.ts";
import type { OverlayTable } from "./core/table.ts";
import type { LocalState } from "./local-state.ts";
import { addressKey } from "./names/naming.ts";
import { PersistenceTracker } from "./upkeep/persistence-tracker.ts";

/** A lease that no container uses, or that only one side knows of, is repaired after this time. */
export const IDLE_LEASE_MS = 60_000;

export interface Lease {
  readonly taskId: string;
  readonly networkId: string;
  /** CIDR. */
  readonly address: string;
}

/**
 * Leases from the managers, who find a network by its id or name. Both methods throw `unavailable`
 * while no manager answers.
 */
export interface LeaseSource {
  lease(networkRef: string, asked: AskedAddress): Promise<Lease>;
  release(taskId: string): Promise<void>;
}

/** A row that reserves an address for a standalone container of this node. */
export type LeaseRow = Pick<OverlayEndpoint, "taskId" | "networkId" | "addr" | "addr6">;

export interface LocalLeasesDeps {
  readonly state: LocalState;
  /** All such rows; null until managers have sent them. */
  readonly rows: () => readonly LeaseRow[] | null;
  /** Reports a difference that was repaired, or could not be. */
  readonly onFound: (networkId: string, what: string) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Addresses of this node's standalone containers on overlay networks. Each is a *lease* from the cluster's
 * allocator, which reserves it with a task row in the cluster's state. The node stores the row's id, and
 * `audit` repairs cases in which only one side knows of a lease.
 */
export class LocalLeases {
  readonly #deps: LocalLeasesDeps;
  /**
   * By network: addresses that were leased before any container asked for one. Managers send a network to a
   * node only once it has an address there (see `reserve`). The next container gets such an address.
   */
  readonly #spare = new Map<string, Lease[]>();
  /** Tracks for how long each leased address has been unused. */
  readonly #idle = new PersistenceTracker({ leastMs: IDLE_LEASE_MS });
  /** Tracks for how long a row has lacked a container, or a container's lease has lacked a row. */
  readonly #mismatches = new PersistenceTracker({ leastMs: IDLE_LEASE_MS });
  /** The connection to the managers. Null until the overlay has started. */
  source: LeaseSource | null = null;

  constructor(deps: LocalLeasesDeps) {
    this.#deps = deps;
  }

  /**
   * Leases a spare address, which makes the managers send the network to this node. Returns the network's id.
   */
  async reserve(networkRef: string): Promise<string> {
    if ((this.#spare.get(networkRef) ?? []).length > 0) return networkRef;
    const lease = await this.#lease(networkRef, { family: "ipv4" });
    const { networkId } = lease;
    this.#spare.set(networkId, [...(this.#spare.get(networkId) ?? []), lease]);
    return networkId;
  }

  /** Releases what was reserved for containers that have not started. */
  async releaseSpare(networkId: string): Promise<void> {
    for (const { address } of [...(this.#spare.get(networkId) ?? [])]) {
      await this.release(networkId, withoutPrefix(address));
    }
  }

  /** Leases an address (CIDR) for a container that will join. */
  async take(networkId: string, asked: AskedAddress): Promise<string> {
    const spares = this.#spare.get(networkId) ?? [];
    const at = spares.findIndex(({ address }) => matchesRequest(asked, address));
    const [spare] = at < 0 ? [] : spares.splice(at, 1);
    return (spare ?? (await this.#lease(networkId, asked))).address;
  }

  async #lease(networkRef: string, asked: AskedAddress): Promise<Lease> {
    if (this.source === null) throw new SwarmError("unavailable", "no manager answers yet");
    const lease = await this.source.lease(networkRef, asked);
    const key = addressKey(lease.networkId, withoutPrefix(lease.address));
    this.#deps.state.leases.set(key, lease.taskId);
    // Drop the name servers of a task that had this address before.
    this.#deps.state.nameservers.delete(key);
    await this.#deps.state.save();
    return lease;
  }

  /** Releases an address. Without a manager, `audit` tries again. */
  async release(networkId: string, addr: string): Promise<void> {
    const key = addressKey(networkId, addr);
    const taskId = this.#deps.state.leases.get(key);
    if (taskId === undefined) return;
    const spares = this.#spare.get(networkId) ?? [];
    const others = spares.filter(lease => lease.taskId !== taskId);
    if (others.length > 0) this.#spare.set(networkId, others);
    else this.#spare.delete(networkId);
    try {
      await this.source?.release(taskId);
    } catch (error) {
      this.#deps.logger.info("cannot release an address yet", { error: errorMessage(error) });
      return;
    }
    this.#deps.state.leases.delete(key);
    this.#idle.restart(key);
    await this.#deps.state.save();
  }

  /**
   * Repairs leases that have been wrong for `IDLE_LEASE_MS`:
   * - No container uses a leased address: it is released.
   * - The cluster has a row of which this node has no record: the row is released. If a container here has
   *   its address, the record is restored instead, at once.
   * - A container's lease has no row in the cluster: the address is leased again.
   *
   * The calls to the managers run concurrently, because each may take 10 s while other audits wait.
   */
  async audit(): Promise<void> {
    const { state, clock } = this.#deps;
    const used = new Set(
      [...state.endpoints.values()].flatMap(endpoint =>
        addressesOf(endpoint).map(addr => addressKey(endpoint.networkId, addr)),
      ),
    );
    await this.#releaseIdle(used, clock.monoMs());
    const rows = this.#deps.rows();
    if (rows === null || this.source === null) return;
    const known = new Set(state.leases.values());
    const unknown = rows.filter(({ taskId }) => !known.has(taskId));
    // A row without a local record is an orphan, unless a container here has its address.
    const orphanRows = unknown.filter(row => !this.#recover(row, used));
    const hasRecoveredSome = orphanRows.length < unknown.length;
    if (hasRecoveredSome) await state.save();
    const rowTaskIds = new Set(rows.map(({ taskId }) => taskId));
    const leasesWithoutRow = [...state.leases].filter(
      ([key, id]) => used.has(key) && !rowTaskIds.has(id),
    );
    const mismatches = new Set([
      ...orphanRows.map(({ taskId }) => taskId),
      ...leasesWithoutRow.map(([, id]) => id),
    ]);
    const overdue = this.#mismatches.of(mismatches, clock.monoMs());
    await Promise.all([
      ...orphanRows
        .filter(({ taskId }) => overdue.has(taskId))
        .map(row => this.#releaseOrphan(row)),
      ...leasesWithoutRow
        .filter(([, taskId]) => overdue.has(taskId))
        .map(([key]) => this.#leaseAgain(key)),
    ]);
  }

  /** Restores the lost local record of a lease if a container has its address. Returns whether it did. */
  #recover({ networkId, taskId, ...row }: LeaseRow, used: ReadonlySet<string>): boolean {
    const key = addressesOf(row)
      .map(addr => addressKey(networkId, addr))
      .find(place => used.has(place) && !this.#deps.state.leases.has(place));
    if (key !== undefined) this.#deps.state.leases.set(key, taskId);
    return key !== undefined;
  }

  /** Releases addresses that have long been unused: the container failed to start, or its end was missed. */
  async #releaseIdle(used: ReadonlySet<string>, nowMs: number): Promise<void> {
    const idle = [...this.#deps.state.leases.keys()].filter(key => !used.has(key));
    const overdue = [...this.#idle.of(new Set(idle), nowMs)];
    await Promise.all(
      overdue.map(key => {
        const [networkId = "", addr = ""] = key.split("/");
        return this.release(networkId, addr);
      }),
    );
  }

  /**
   * Releases an address whose lease never arrived here, because the call was cancelled or the
   * daemon killed.
   */
  async #releaseOrphan({ taskId, networkId, addr, addr6 = "" }: LeaseRow): Promise<void> {
    const what = `${addr || addr6} was held for a container that is not here`;
    try {
      await this.source?.release(taskId);
      this.#deps.onFound(networkId, `${what}: it is released`);
    } catch (error) {
      this.#deps.onFound(networkId, `${what}, and cannot be released: ${errorMessage(error)}`);
    }
    this.#mismatches.restart(taskId);
  }

  /** Leases a container's address again after its row was lost, so that no other container gets it. */
  async #leaseAgain(key: string): Promise<void> {
    const [networkId = "", address = ""] = key.split("/");
    this.#mismatches.restart(this.#deps.state.leases.get(key) ?? "");
    try {
      await this.#lease(networkId, { family: familyOf(address), address });
      this.#deps.onFound(networkId, `${address} was not leased for its container: it is now`);
    } catch (error) {
      const why = errorMessage(error);
      this.#deps.onFound(networkId, `${address} is not leased for its container: ${why}`);
    }
  }
}

/** The lease rows of a node: its endpoints that belong to no service. */
export function leaseRowsOf(table: OverlayTable, nodeId: string): readonly LeaseRow[] {
  const networks = table.networkIds().flatMap(id => table.network(id) ?? []);
  const all = networks.flatMap(({ endpoints }) => [...endpoints.values()]);
  return all.filter(endpoint => endpoint.nodeId === nodeId && endpoint.serviceId === "");
}

function matchesRequest({ family, address }: AskedAddress, cidr: string): boolean {
  if (address !== undefined) return canonicalIp(address) === withoutPrefix(cidr);
  return familyOf(cidr) === family;
}
