import { type Clock, sleep } from "../base/clock.ts";
import { SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import { findNetwork } from "../control/core/lookup.ts";
import type { Change } from "../model/state/change.ts";
import type { AskedAddress, NetworkAttachment, Task, TaskStatus } from "../model/state/rows.ts";
import type { IpFamily } from "../model/text/ip.ts";
import type { StateStore } from "../state/ports.ts";

/** Time for the allocator to give out an address. */
const ALLOCATION_TIMEOUT_MS = 5_000;
const POLL_MS = 20;
/**
 * The most leases that one node may have in each IP family, so that a single worker cannot use up the
 * addresses of a network.
 */
export const LEASES_PER_NODE_MAX = 256;

export interface Lease {
  readonly taskId: string;
  readonly networkId: string;
  /** CIDR. */
  readonly address: string;
}

export interface LeasesDeps {
  readonly store: StateStore;
  readonly clock: Clock;
  readonly ids: IdSource;
}

/**
 * Gives standalone containers (`docker run --network`) addresses on attachable networks. Such a *lease* is
 * stored as a task without a service, on the container's node. So the allocator gives it an address as for
 * any task, and every node that has the network learns of it.
 */
export class Leases {
  readonly #deps: LeasesDeps;
  /** Number of lease rows that are being written, by node and family. */
  readonly #writing = new Map<string, number>();

  constructor(deps: LeasesDeps) {
    this.#deps = deps;
  }

  /**
   * `networkRef` is the id or name of a network: a worker does not know the cluster's networks.
   * Throws not_found, permission_denied (the network is not attachable), or resource_exhausted: no
   * address is free, the requested one is in use, or the node has too many.
   */
  async take(
    nodeId: string,
    networkRef: string,
    asked: AskedAddress,
    signal: AbortSignal,
  ): Promise<Lease> {
    const { store, clock, ids } = this.#deps;
    const { id: networkId, spec } = findNetwork(store.view, networkRef);
    const name = spec.Name;
    if (spec.Attachable !== true) {
      throw new SwarmError("permission_denied", `network ${name} not manually attachable`);
    }
    const taskId = ids.newId();
    const row = attachmentRow(taskId, nodeId, { networkId, asked }, clock.nowMs());
    await this.#write(row, asked.family, signal);
    try {
      return { taskId, networkId, address: await this.#awaitAddress(taskId, name, signal) };
    } catch (error) {
      // Release the address even if the caller is gone: nobody else would.
      await this.release(nodeId, taskId, new AbortController().signal);
      throw error;
    }
  }

  async #write(row: NewTask, family: IpFamily, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const { nodeId } = row;
    const key = `${nodeId}/${family}`;
    const writing = this.#writing.get(key) ?? 0;
    const held = store.view.tasksOfNode(nodeId).filter(task => isLease(task, family));
    if (held.length + writing >= LEASES_PER_NODE_MAX) {
      const text = `this node has ${LEASES_PER_NODE_MAX} ${family} addresses for standalone containers`;
      const advice = "swarmd network leases lists them";
      throw new SwarmError("resource_exhausted", `${text}, which is the limit: ${advice}`);
    }
    this.#writing.set(key, writing + 1);
    try {
      await store.submit([{ op: "create", table: "tasks", row }], signal);
    } finally {
      const left = (this.#writing.get(key) ?? 1) - 1;
      if (left > 0) this.#writing.set(key, left);
      else this.#writing.delete(key);
    }
  }

  async #awaitAddress(taskId: string, name: string, signal: AbortSignal): Promise<string> {
    const { store, clock } = this.#deps;
    const untilMs = clock.monoMs() + ALLOCATION_TIMEOUT_MS;
    while (clock.monoMs() < untilMs) {
      const row = store.view.table("tasks").get(taskId);
      const address = row?.networks[0]?.addresses[0];
      if (address !== undefined) return address;
      if (row?.status.err) throw new SwarmError("resource_exhausted", row.status.err);
      await sleep(clock, POLL_MS, signal);
    }
    const text = `no address was allocated on network ${name} in time`;
    throw new SwarmError("resource_exhausted", text);
  }

  /** Releases only addresses of this node. An address that is free already is not an error. */
  async release(nodeId: string, taskId: string, signal: AbortSignal): Promise<void> {
    const task = this.#deps.store.view.table("tasks").get(taskId);
    if (task === undefined) return;
    if (task.nodeId !== nodeId || task.serviceId !== "") {
      throw new SwarmError("permission_denied", `${taskId} holds no address of this node`);
    }
    const change: Change = { op: "delete", table: "tasks", id: taskId };
    await this.#deps.store.submit([change], signal);
  }
}

function isLease({ serviceId, networks }: Task, family: IpFamily): boolean {
  return serviceId === "" && (networks[0]?.asked?.family ?? "ipv4") === family;
}

type NewTask = Omit<Task, "version" | "createdAtMs" | "updatedAtMs">;

/** The task that stands for a lease. It counts as running from the start, and has no address yet. */
function attachmentRow(
  id: string,
  nodeId: string,
  attachment: Pick<NetworkAttachment, "networkId" | "asked">,
  nowMs: number,
): NewTask {
  const status: TaskStatus = {
    state: "running",
    timestampMs: nowMs,
    message: "attached",
    err: "",
    containerId: "",
    pid: 0,
    exitCode: 0,
    ports: [],
  };
  return {
    id,
    serviceId: "",
    serviceName: "",
    specVersion: 0,
    slot: 0,
    nodeId,
    desiredState: "running",
    status,
    runningSinceMs: 0,
    endedAtMs: 0,
    startAfterMs: 0,
    jobIteration: 0,
    assignedGeneric: [],
    networks: [{ ...attachment, addresses: [], aliases: [] }],
  };
}
