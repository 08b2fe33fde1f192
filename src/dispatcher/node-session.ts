import type { Logger } from "../base/logger.ts";
import type { AssignmentChange } from "../model/node/assignment.ts";
import type { StateView } from "../model/state/view.ts";
import type { ManagerMessage } from "../rpc/gen/swarmd/v1/dispatcher.ts";
import { chunkChanges, NodeAssignments } from "./core/assignments.ts";
import type { ChangeEncoder } from "./core/change-encoder.ts";
import { type EdgeSites, NodeSites } from "./core/edge-sites.ts";
import type { NetworkTables, NetworkUpdate } from "./core/network-tables.ts";
import { NodeNetworks } from "./core/node-networks.ts";

/** Encoded changes in one message; well below the transport's message limit. */
const MAX_MESSAGE_BYTES = 1024 * 1024;
/** Messages that may wait for a slow node. Beyond that its session ends, and it reconnects. */
const MAX_BACKLOG_MESSAGES = 4_096;

/** The connection to one node. */
export interface NodeConnection {
  readonly nodeId: string;
  /** The address from which the connection comes; empty if unknown. */
  readonly remoteIp: string;
  send(message: ManagerMessage): void;
  /** Messages that `send` accepted and the network has not taken yet. */
  readonly backlog: number;
  close(error?: unknown): void;
}

export interface NodeSessionDeps {
  readonly logger: Logger;
  readonly tables: NetworkTables;
  readonly sites: EdgeSites;
  /** Whether the task's own node must not yet learn that the task must end. */
  readonly draining: (taskId: string) => boolean;
  /** Shared by all sessions. */
  readonly encoder: ChangeEncoder;
}

/** The session of one node. It numbers the assignment messages and remembers what was sent. */
export class NodeSession {
  readonly id: string;
  readonly nodeId: string;
  readonly remoteIp: string;
  readonly #connection: NodeConnection;
  readonly #logger: Logger;
  readonly #assignments: NodeAssignments;
  readonly #networks: NodeNetworks;
  readonly #tables: NetworkTables;
  readonly #sites: EdgeSites;
  readonly #ownSites = new NodeSites();
  readonly #draining: (taskId: string) => boolean;
  readonly #encoder: ChangeEncoder;
  /** The random id of the node's daemon process; null before its hello, or if it sends none. */
  process: string | null = null;
  /** The node is leaving or restarts: its further messages do not count as signs of life. */
  leaving = false;
  /** How far the node's clock is behind the one of this manager. */
  clockBehindMs = 0;
  /** The sequence number up to which the node has applied the network changes to its kernel. */
  programmed = 0;
  /** The sequence number of the last assignment message. */
  #sequence = 0;
  #networkSequence = 0;
  #completeSent = false;
  #closed = false;

  constructor(id: string, connection: NodeConnection, deps: NodeSessionDeps) {
    this.id = id;
    this.nodeId = connection.nodeId;
    this.remoteIp = connection.remoteIp;
    this.#connection = connection;
    this.#logger = deps.logger;
    this.#tables = deps.tables;
    this.#sites = deps.sites;
    this.#draining = deps.draining;
    this.#encoder = deps.encoder;
    this.#networks = new NodeNetworks(connection.nodeId);
    this.#assignments = new NodeAssignments(connection.nodeId);
  }

  /** The sequence number of the last assignments that changed the node's networks. */
  get sent(): number {
    return this.#networkSequence;
  }

  get closed(): boolean {
    return this.#closed;
  }

  send(message: ManagerMessage): void {
    if (this.#closed) return;
    if (this.#connection.backlog > MAX_BACKLOG_MESSAGES) {
      this.#logger.warn("node does not keep up with its assignments", { node: this.nodeId });
      this.close();
      return;
    }
    this.#connection.send(message);
  }

  /** Sends everything that the node needs: networks, tasks, and the sites of its reverse proxy (`edge`). */
  sendComplete(view: StateView): void {
    const networks = this.#networks.complete(view, this.#tables);
    const edge = this.#ownSites.complete(
      this.#sites.itemsFor(view.table("nodes").get(this.nodeId)),
    );
    const changes = [...networks, ...this.#assignments.complete(view, this.#draining), ...edge];
    this.#completeSent = true;
    this.#sendAssignments(changes, { complete: true });
    this.#networkSequence = this.#sequence;
  }

  /**
   * Sends what a commit changes for the node. Returns the sequence number of the last message, or null
   * if no network changes were sent.
   */
  sendIncremental(
    view: StateView,
    taskIds: ReadonlySet<string>,
    update: NetworkUpdate,
    edgeChanged = false,
  ): number | null {
    if (!this.#completeSent) return null;
    const networks = this.#networks.incremental(view, this.#tables, update, taskIds.size > 0);
    const tasks = this.#assignments.incremental(view, taskIds, this.#draining);
    const node = view.table("nodes").get(this.nodeId);
    const edge = edgeChanged ? this.#ownSites.incremental(this.#sites.itemsFor(node)) : [];
    if (networks.length + tasks.length + edge.length === 0) return null;
    this.#sendAssignments([...networks, ...tasks, ...edge], { complete: false });
    if (networks.length === 0) return null;
    this.#networkSequence = this.#sequence;
    return this.#sequence;
  }

  /**
   * Sends the changes in one or more messages. Each has its own sequence number (`resultsIn`) and that of
   * the one before it (`appliesTo`), so that the node notices a gap. A complete set follows no message, and
   * has 0 there.
   */
  #sendAssignments(
    changes: readonly AssignmentChange[],
    { complete }: { readonly complete: boolean },
  ): void {
    const chunks = chunkChanges(
      changes.map(change => this.#encoder.encode(change)),
      MAX_MESSAGE_BYTES,
    );
    chunks.forEach((changesJson, i) => {
      const appliesTo = complete ? 0 : this.#sequence;
      this.#sequence += 1;
      const resultsIn = this.#sequence;
      const last = i === chunks.length - 1;
      this.send({
        body: {
          $case: "assignments",
          value: { complete, appliesTo, resultsIn, last, changesJson },
        },
      });
    });
  }

  /** Idempotent. */
  close(error?: unknown): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#connection.close(error);
  }
}
