import type { Clock, Timer } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { Commit, RowEvent } from "../model/state/change.ts";
import type { StateView } from "../model/state/view.ts";
import { concernsNodes, renamedTasks } from "./core/assignments.ts";
import type { EdgeSites } from "./core/edge-sites.ts";
import type { NetworkTables } from "./core/network-tables.ts";
import { PendingNodeUpdates, type Round } from "./core/pending-updates.ts";
import type { NodeSession } from "./node-session.ts";
import type { TaskEnds } from "./task-ends.ts";

/**
 * A *round* sends the changes of one or more commits to all nodes that they concern. It yields to the event
 * loop after this long.
 */
const MAX_SLICE_MS = 10;
/** After a round, the feed waits this multiple of its duration, so that the next covers more commits. */
const PAUSE_PER_WORK = 2;
/** Upper limit of that wait. SwarmKit always waits this long (dispatcher.go, batchingWaitTime). */
const MAX_PAUSE_MS = 100;

export interface AssignmentFeedDeps {
  readonly view: StateView;
  readonly clock: Clock;
  readonly logger: Logger;
  /** By node id. */
  readonly sessions: ReadonlyMap<string, NodeSession>;
  readonly tables: NetworkTables;
  readonly sites: EdgeSites;
  /** Delays the end of a task until the other nodes have stopped sending it connections. */
  readonly ends: TaskEnds;
}

/**
 * Sends each node the changes that commits make to its assignments. Under light load it sends at once.
 * Under heavy load it batches commits into rounds, to leave time for other work. Each message contains
 * the difference between the state and what the node knows at that moment.
 */
export class AssignmentFeed {
  readonly #deps: AssignmentFeedDeps;
  #pending = new PendingNodeUpdates();
  #timer: Timer | null = null;
  #isSending = false;
  /** The working time of the present round, without the times in which it has yielded. */
  #tookMs = 0;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(deps: AssignmentFeedDeps) {
    this.#deps = deps;
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  onCommit(commit: Commit): void {
    const { ends, tables, sites, view } = this.#deps;
    for (const event of commit.events) {
      // A release names the containers of its project, so its change may rename those of existing tasks.
      if (event.table === "releases") {
        for (const { id, nodeId } of renamedTasks(view, event.before, event.after))
          if (nodeId !== "") this.#pending.addTask(id, nodeId);
      }
      if (event.table !== "tasks") continue;
      if (concernsNodes(event.before, event.after)) this.#addTask(event);
      if (ends.observe(event.before, event.after)) this.#pending.addEnding(event.id);
    }
    this.#pending.addNetwork(tables.observe(commit, view));
    if (sites.observe(commit, view)) this.#pending.addEdge();
    this.#scheduleRound();
  }

  /** Adds a task for its previous and its present node. */
  #addTask({ id, before, after }: Extract<RowEvent, { table: "tasks" }>): void {
    for (const row of [before, after]) {
      if (row !== null && row.nodeId !== "") this.#pending.addTask(id, row.nodeId);
    }
  }

  #scheduleRound(): void {
    if (this.#isSending || this.#timer !== null || this.#stopped || this.#pending.isEmpty) return;
    const waitMs = this.#notBeforeMs - this.#deps.clock.monoMs();
    if (waitMs <= 0) this.#begin();
    else this.#after(waitMs, () => this.#begin());
  }

  #begin(): void {
    const round = this.#pending.take();
    this.#pending = new PendingNodeUpdates();
    this.#isSending = true;
    this.#tookMs = 0;
    // A round without node ids concerns all nodes.
    this.#sendRound(round, round.nodeIds ?? [...this.#deps.sessions.keys()], 0);
  }

  /** Sends to the nodes from index `from` on. */
  #sendRound(round: Round, nodeIds: readonly string[], from: number): void {
    const { clock } = this.#deps;
    const startMs = clock.monoMs();
    let at = from;
    while (at < nodeIds.length) {
      this.#sendToNode(round, nodeIds[at] ?? "");
      at += 1;
      if (clock.monoMs() - startMs >= MAX_SLICE_MS) break;
    }
    this.#tookMs += clock.monoMs() - startMs;
    if (at < nodeIds.length) this.#after(0, () => this.#sendRound(round, nodeIds, at));
    else this.#end(round);
  }

  /** If sending fails, the session ends. The node reconnects and gets everything again. */
  #sendToNode({ tasksOf, network, edge, ending }: Round, nodeId: string): void {
    const { sessions, view, ends, logger } = this.#deps;
    const session = sessions.get(nodeId);
    if (session === undefined) return;
    try {
      const sequence = session.sendIncremental(view, tasksOf(nodeId), network, edge);
      // The node was sent network changes. The tasks in `ending` keep running until it has confirmed them.
      if (sequence !== null) ends.sent(ending, session.id, sequence);
    } catch (error) {
      logger.error("could not send a node its tasks", {
        node: nodeId,
        error: errorMessage(error),
      });
      session.close(error);
    }
  }

  #end({ ending }: Round): void {
    this.#isSending = false;
    const pauseMs = Math.min(MAX_PAUSE_MS, this.#tookMs * PAUSE_PER_WORK);
    this.#notBeforeMs = this.#deps.clock.monoMs() + pauseMs;
    if (ending.length > 0) this.#deps.ends.sentToAll(ending);
    this.#scheduleRound();
  }

  #after(delayMs: number, fn: () => void): void {
    if (this.#stopped) return;
    this.#timer = this.#deps.clock.setTimer("assignments", delayMs, () => {
      this.#timer = null;
      fn();
    });
  }
}
