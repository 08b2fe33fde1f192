import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import {
  homeNamespace,
  type Subscription,
  subscribe,
} from "../../system/sockets/network-namespace.ts";
import { inodeOf, NETNS_DIR } from "./host-facts.ts";

/** The host's own namespace. */
export const HOST_NAMESPACE = "";

/** Constants of Linux: rtnetlink.h, nfnetlink.h and neighbour.h. */
const [NETLINK_ROUTE, NETLINK_NETFILTER] = [0, 12];
/** The numbers of netlink's multicast groups. Where there are two, they are for IPv4 and IPv6. */
const GROUPS = {
  links: [1],
  neighbours: [3],
  addresses: [5, 9],
  routes: [7, 11],
  settings: [24, 25],
  nftables: [7],
};
/** RTM_NEWNEIGH and RTM_DELNEIGH. */
const NEIGHBOUR_MESSAGES = [28, 29];
const [NUD_FAILED, NUD_PERMANENT] = [0x20, 0x80];
/** Offsets of the type and the neighbour state in a netlink message, in units of 16 bits. */
const [TYPE_AT, STATE_AT] = [2, 12];

/** How many audits read a new or changed namespace. The first may see the change half done. */
export const READS_AFTER_CHANGE = 2;

interface Monitored {
  readonly inode: number;
  /** None if the kernel has refused them. */
  readonly subscriptions: readonly Subscription[];
  /** Number of audits that must still read the namespace. */
  reads: number;
}

export interface ChangeMonitorsDeps {
  readonly logger: Logger;
  /** For tests. Default: looks the namespace up in NETNS_DIR. */
  readonly inodeOf?: typeof inodeOf;
  /** For tests. Absent: the kernel's reports. */
  readonly subscribe?: typeof subscribe;
}

/**
 * Tells which network namespaces may have changed, from netlink notifications. An *audit* is the regular
 * comparison of the kernel with the plan. Reading a namespace runs several programs, so an audit skips those
 * for which the kernel has reported nothing.
 */
export class ChangeMonitors {
  readonly #deps: ChangeMonitorsDeps;
  /** By namespace, in the order in which `recheck` takes them. */
  readonly #monitored = new Map<string, Monitored>();
  #isClosed = false;

  constructor(deps: ChangeMonitorsDeps) {
    this.#deps = deps;
  }

  /** Whether the next audit must read the namespace. Ask once for each audit. */
  async mayHaveChanged(namespace: string): Promise<boolean> {
    await this.#ensureSubscribed(namespace);
    const monitored = this.#monitored.get(namespace);
    // Without a subscription nothing is known, so the namespace is read every time.
    if (monitored === undefined || monitored.subscriptions.length === 0) return true;
    for (const { next } of monitored.subscriptions) {
      for (let report = next(); report !== null; report = next())
        if (!isDynamicNeighbour(report)) monitored.reads = READS_AFTER_CHANGE;
    }
    if (monitored.reads === 0) return false;
    monitored.reads -= 1;
    return true;
  }

  /** Makes the next audit read everything. */
  recheckAll(): void {
    this.recheck(this.#monitored.size);
  }

  /**
   * Makes the next audit read the host and `count` other namespaces, round robin. Also drops failed
   * subscriptions, so that they are retried, and those of namespaces that are gone.
   */
  recheck(count: number): void {
    const others = [...this.#monitored.keys()].filter(name => name !== HOST_NAMESPACE);
    const due = new Set([HOST_NAMESPACE, ...others.slice(0, count)]);
    for (const [namespace, monitored] of [...this.#monitored].filter(([name]) => due.has(name))) {
      monitored.reads = Math.max(monitored.reads, 1);
      // Move the namespace to the end of the queue.
      this.#monitored.delete(namespace);
      this.#monitored.set(namespace, monitored);
    }
    for (const [namespace, monitored] of [...this.#monitored]) {
      const hasNoSubscription = monitored.subscriptions.length === 0;
      if (hasNoSubscription || this.#inodeOf(namespace) !== monitored.inode) this.forget(namespace);
    }
  }

  /** Ends the subscriptions, because the kernel keeps a namespace as long as it has a socket. */
  forget(namespace: string): void {
    for (const { close } of this.#monitored.get(namespace)?.subscriptions ?? []) close();
    this.#monitored.delete(namespace);
  }

  close(): void {
    this.#isClosed = true;
    for (const namespace of this.#monitored.keys()) this.forget(namespace);
  }

  #inodeOf(namespace: string): number | null {
    return namespace === HOST_NAMESPACE ? 0 : (this.#deps.inodeOf ?? inodeOf)(namespace);
  }

  /** Subscribes to a namespace. Compares inodes, because a new namespace may reuse an old name. */
  async #ensureSubscribed(namespace: string): Promise<void> {
    const inode = this.#inodeOf(namespace);
    if (this.#monitored.get(namespace)?.inode === inode) return;
    this.forget(namespace);
    if (inode === null) return;
    const subscriptions = await this.#subscribe(namespace);
    this.#monitored.set(namespace, { inode, subscriptions, reads: READS_AFTER_CHANGE });
    if (this.#isClosed) this.forget(namespace);
  }

  async #subscribe(namespace: string): Promise<readonly Subscription[]> {
    const { subscribe: open = subscribe, logger } = this.#deps;
    const isHost = namespace === HOST_NAMESPACE;
    const path = isHost ? homeNamespace() : `${NETNS_DIR}/${namespace}`;
    // Neighbours of the host come and go all the time, and no audit looks at them.
    const groups = [
      GROUPS.links,
      GROUPS.addresses,
      GROUPS.routes,
      isHost ? GROUPS.settings : GROUPS.neighbours,
    ];
    const opened: Subscription[] = [];
    try {
      opened.push(await open(path, NETLINK_ROUTE, groups.flat()));
      opened.push(await open(path, NETLINK_NETFILTER, GROUPS.nftables));
      return opened;
    } catch (error) {
      for (const { close } of opened) close();
      logger.info("cannot follow the changes of a network", {
        namespace,
        error: errorMessage(error),
      });
      return [];
    }
  }
}

/**
 * Whether the message is about a neighbour entry that the kernel has learned by itself. Those change all the
 * time and are ignored. swarmd's own entries are permanent, and are reported as "failed" when deleted.
 */
function isDynamicNeighbour({ [TYPE_AT]: type = 0, [STATE_AT]: state = 0 }: Uint16Array): boolean {
  if (!NEIGHBOUR_MESSAGES.includes(type)) return false;
  const mayBeOwn = state === 0 || (state & (NUD_FAILED | NUD_PERMANENT)) !== 0;
  return !mayBeOwn;
}
