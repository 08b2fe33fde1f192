import type { OverlayChange } from "../../model/state/overlay.ts";
import type { NetworkUpdate } from "./network-tables.ts";

const NO_TASKS: ReadonlySet<string> = new Set();

/** Changes that are sent to the nodes together. They may come from several commits. */
export interface Round {
  /** Changed tasks of a node, including tasks that have left it. */
  readonly tasksOf: (nodeId: string) => ReadonlySet<string>;
  readonly network: NetworkUpdate;
  /** Whether a host name or a certificate may have changed. */
  readonly edge: boolean;
  /** The nodes that have changed tasks; null if the round concerns all nodes. */
  readonly nodeIds: readonly string[] | null;
  /**
   * Tasks that must end. Their own nodes are told only after the others have stopped sending them
   * connections.
   */
  readonly ending: readonly string[];
}

/** The last change of each item, in the order of these changes. */
class Items {
  readonly #items = new Map<string, OverlayChange>();

  add(change: OverlayChange): void {
    const key = `${change.kind}:${change.action === "update" ? change.item.id : change.id}`;
    // Delete first, so that the item moves to the end of the map's order.
    this.#items.delete(key);
    this.#items.set(key, change);
  }

  get size(): number {
    return this.#items.size;
  }

  all(): readonly OverlayChange[] {
    return [...this.#items.values()];
  }
}

/**
 * Collects changes for nodes until they are sent. Of several changes of one item only the last is
 * kept, so the memory used depends on the state and not on the waiting time.
 */
export class PendingNodeUpdates {
  readonly #tasks = new Map<string, Set<string>>();
  readonly #hosts = new Items();
  readonly #networks = new Map<string, Items>();
  readonly #ending = new Set<string>();
  /** Whether the keys of encrypted networks may have changed. */
  #mesh = false;
  #edge = false;

  get isEmpty(): boolean {
    return this.#tasks.size === 0 && !this.#isShared && this.#ending.size === 0;
  }

  /** Whether there are changes for all nodes. */
  get #isShared(): boolean {
    return this.#edge || this.#mesh || this.#hosts.size > 0 || this.#networks.size > 0;
  }

  addTask(taskId: string, nodeId: string): void {
    this.#tasks.getOrInsertComputed(nodeId, () => new Set()).add(taskId);
  }

  addEnding(taskId: string): void {
    this.#ending.add(taskId);
  }

  addEdge(): void {
    this.#edge = true;
  }

  addNetwork({ hosts, changes, mesh }: NetworkUpdate): void {
    for (const change of hosts) this.#hosts.add(change);
    for (const [networkId, ofNetwork] of changes) {
      const items = this.#networks.getOrInsertComputed(networkId, () => new Items());
      for (const change of ofNetwork) items.add(change);
    }
    this.#mesh ||= mesh;
  }

  /** Returns all changes collected so far, without clearing them. */
  take(): Round {
    const tasks = new Map(this.#tasks);
    const changes = new Map<string, readonly OverlayChange[]>();
    for (const [networkId, items] of this.#networks) changes.set(networkId, items.all());
    const round: Round = {
      tasksOf: nodeId => tasks.get(nodeId) ?? NO_TASKS,
      network: { hosts: this.#hosts.all(), changes, mesh: this.#mesh },
      edge: this.#edge,
      nodeIds: this.#isShared ? null : [...tasks.keys()],
      ending: [...this.#ending],
    };
    return round;
  }
}
