import { createHash } from "node:crypto";
import { aborted } from "../base/async.ts";
import type { Clock } from "../base/clock.ts";
import { errorMessage, isDiskRefusal, isSwarmError, SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import type { Logger } from "../base/logger.ts";
import type { TaskStatusUpdate } from "../model/node/assignment.ts";
import type { TableSummary } from "../model/node/data-path.ts";
import type { NodeQuestion } from "../model/node/questions.ts";
import { nodeRemoved } from "../model/node/removed-node.ts";
import type { Commit } from "../model/state/change.ts";
import type { Cluster, Node, Task } from "../model/state/rows.ts";
import { MISPLACED_TEXT } from "../model/state/task-state.ts";
import { canonicalIp } from "../model/text/ip.ts";
import type { Hello, ManagerMessage, NodeMessage } from "../rpc/gen/swarmd/v1/dispatcher.ts";
import type { StateStore } from "../state/ports.ts";
import { AssignmentFeed } from "./assignment-feed.ts";
import { mayBeClone, refuseClone } from "./clones.ts";
import { BeatPace, heartbeatPeriodMs } from "./core/beat-pace.ts";
import { ChangeEncoder } from "./core/change-encoder.ts";
import { EdgeSites } from "./core/edge-sites.ts";
import { NetworkTables, type NetworkUpdate } from "./core/network-tables.ts";
import { Leases } from "./leases.ts";
import { LogBroker } from "./log-broker.ts";
import { decodeAddr, decodeDescription, decodeStatusUpdates } from "./messages.ts";
import { NodePresence } from "./node-presence.ts";
import { NodeQuestions } from "./node-questions.ts";
import { type NodeConnection, NodeSession } from "./node-session.ts";
import { mayEndRenewal, Renewals } from "./renewals.ts";
import { StatusBatcher } from "./status-batcher.ts";
import { TaskEnds } from "./task-ends.ts";
import { Witnesses } from "./witnesses.ts";

const NO_UPDATE: NetworkUpdate = { hosts: [], changes: new Map(), mesh: false };

export interface DispatcherDeps {
  /** Whether the node must renew its certificate. Absent: no node must. */
  readonly needsRenewal?: (node: Node, cluster: Cluster) => boolean;
  readonly store: StateStore;
  readonly clock: Clock;
  readonly ids: IdSource;
  readonly logger: Logger;
}

export interface DispatcherOptions {
  /** Node id of this manager. */
  readonly nodeId: string;
  /** This manager has known no other leader since it started, as after a power cut of all hosts. */
  readonly isColdStart?: boolean;
}

/**
 * The leader's end of all node sessions. It sends assignments, receives states and heartbeats, and
 * notices silent nodes. There is one object for each term of leadership. When `run` ends, it closes
 * all sessions, and the nodes connect to the next leader.
 */
export class Dispatcher {
  readonly #deps: DispatcherDeps;
  readonly #self: string;
  /** Sessions that were welcomed, by node id. */
  readonly #sessions = new Map<string, NodeSession>();
  readonly #presence: NodePresence;
  readonly #tables = new NetworkTables();
  readonly #sites = new EdgeSites(text => createHash("sha256").update(text).digest("hex"));
  readonly #encoder = new ChangeEncoder();
  readonly #ends: TaskEnds;
  readonly #feed: AssignmentFeed;
  readonly #pace = new BeatPace();
  readonly #controller = new AbortController();
  readonly #batcher: StatusBatcher;
  readonly #renewals: Renewals;
  readonly logs: LogBroker;
  readonly leases: Leases;
  readonly #questions: NodeQuestions;

  constructor(options: DispatcherOptions, deps: DispatcherDeps) {
    this.#deps = deps;
    this.#self = options.nodeId;
    const { store, clock, ids, logger } = deps;
    const { signal } = this.#controller;
    const sessions = this.#sessions;
    const witnesses = new Witnesses({
      self: options.nodeId,
      sessions,
      clock,
      addrOf: nodeId => store.view.table("nodes").get(nodeId)?.status.addr ?? "",
      carrier: this,
    });
    this.#presence = new NodePresence({
      store,
      clock,
      logger,
      signal,
      witnesses,
      isColdStart: options.isColdStart === true,
      beatMs: () => this.#pace.beatMs(heartbeatPeriodMs(store.view)),
      onSilent: nodeId => this.#endSessionOf(nodeId),
    });
    this.#ends = new TaskEnds({
      clock,
      logger,
      sessions,
      release: (nodeId, taskIds) => {
        sessions.get(nodeId)?.sendIncremental(store.view, taskIds, NO_UPDATE);
      },
    });
    const tables = this.#tables;
    const { view } = store;
    this.#feed = new AssignmentFeed({
      view,
      clock,
      logger,
      sessions,
      tables,
      sites: this.#sites,
      ends: this.#ends,
    });
    this.#renewals = new Renewals({
      clock,
      needsRenewal: deps.needsRenewal,
      sessions,
      ask: nodeId => sessions.get(nodeId)?.send(this.#managersFor(nodeId)),
    });
    this.#batcher = new StatusBatcher({ store, signal });
    this.leases = new Leases(deps);
    const session = (nodeId: string): NodeSession | undefined => sessions.get(nodeId);
    this.logs = new LogBroker({ store, ids, session });
    this.#questions = new NodeQuestions({ ids, clock, session });
  }

  get sessionCount(): number {
    return this.#sessions.size;
  }

  /** Whether the term has ended. */
  get isOver(): boolean {
    return this.#controller.signal.aborted;
  }

  /** Works until the signal aborts, because leadership is lost or the daemon stops. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    this.#tables.reset(store.view);
    this.#sites.reset(store.view);
    this.#ends.start(store.view);
    const stopWatching = store.onCommit(commit => this.#onCommit(commit));
    this.#presence.start();
    await aborted(signal);
    this.#presence.stop();
    this.#ends.stop();
    this.#feed.stop();
    stopWatching();
    this.#controller.abort(new SwarmError("not_leader", "this manager is no longer the leader"));
    for (const session of [...this.#sessions.values()]) this.#end(session);
    this.logs.close();
    this.#questions.close();
  }

  /** How long this leader has been hearing the node; 0 if it has not yet, or the node is down. */
  heardForMs(nodeId: string): number {
    return this.#presence.heardForMs(nodeId);
  }

  /** Opens the session of an authenticated node. A newer session of a node replaces the older. */
  open(connection: NodeConnection): {
    onMessage(message: NodeMessage): void;
    onClose(): void;
  } {
    const session = new NodeSession(this.#deps.ids.newId(), connection, {
      logger: this.#deps.logger,
      tables: this.#tables,
      sites: this.#sites,
      draining: taskId => this.#ends.isDraining(taskId),
      encoder: this.#encoder,
    });
    return {
      onMessage: message => this.#onMessage(session, message),
      onClose: () => this.#end(session),
    };
  }

  /** Ends a session and everything that depends on it. Idempotent. */
  #end(session: NodeSession, error?: unknown): void {
    const { id, nodeId } = session;
    session.close(error);
    this.#ends.sessionEnded(id);
    if (this.#sessions.get(nodeId) !== session) return;
    this.#sessions.delete(nodeId);
    // Only a few nodes renew their certificates at a time. If this node was one, let another take its turn.
    if (!this.isOver && this.#renewals.has(nodeId)) this.#renewals.review(this.#deps.store.view);
    this.#updatePace();
    this.logs.onSessionEnd(nodeId);
    this.#questions.onSessionEnd(nodeId);
  }

  ask(
    nodeId: string,
    question: NodeQuestion,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<unknown> {
    return this.#questions.ask(nodeId, question, timeoutMs, signal);
  }

  /**
   * The sequence numbers of network changes that the node was sent and has applied; null without a
   * session.
   */
  progress(nodeId: string): { readonly sent: number; readonly programmed: number } | null {
    const session = this.#sessions.get(nodeId);
    return session === undefined ? null : session;
  }

  /** A summary of what a node with this network should know; null if it does not exist. */
  expected(networkId: string): TableSummary | null {
    return this.#tables.summaryOf(networkId);
  }

  /** The earliest time that the clock of this manager or of a connected node shows. */
  slowestClockMs(): number {
    let behindMs = 0;
    for (const session of this.#sessions.values()) {
      behindMs = Math.max(behindMs, session.clockBehindMs);
    }
    return this.#deps.clock.nowMs() - behindMs;
  }

  /** Tells every node the managers' addresses and its own role. */
  announceManagers(): void {
    for (const session of this.#sessions.values()) session.send(this.#managersFor(session.nodeId));
  }

  #onMessage(session: NodeSession, message: NodeMessage): void {
    const body = message.body;
    if (body === undefined || session.closed) return;
    const { nodeId } = session;
    // Any message is a sign of life, except for the hello that opens a session. That may come from a clone
    // of the node's server, which must not keep a dead node alive.
    if (!session.leaving && body.$case !== "hello") this.#presence.heard(nodeId);
    switch (body.$case) {
      case "hello":
        // The welcome must wait for a commit, so send a heartbeat first to show that this manager is alive.
        session.send(this.#heartbeat());
        this.#endOnFailure(session, this.#welcome(session, body.value));
        return;
      case "heartbeat":
        // A daemon that is about to restart says so in a heartbeat.
        if (body.value.restarts) {
          session.leaving = true;
          this.#endOnFailure(session, this.#restarts(session));
          return;
        }
        session.send(this.#heartbeat());
        session.clockBehindMs = this.#deps.clock.nowMs() - body.value.clockMs;
        this.#renewals.tick(this.#deps.store.view);
        if (session.leaving) return;
        this.#endOnFailure(session, this.#presence.revive(nodeId));
        return;
      case "description":
        this.#endOnFailure(session, this.#presence.describe(nodeId, body.value.descriptionJson));
        return;
      case "leaving":
        session.leaving = true;
        this.#endOnFailure(session, this.#presence.left(nodeId));
        return;
      case "programmed":
        // The node has applied the network changes up to this sequence number.
        session.programmed = body.value.sequence;
        this.#ends.programmed(session.id, body.value.sequence);
        return;
      case "answer":
        this.#questions.onAnswer(nodeId, body.value);
        return;
      case "statuses":
        this.#endOnFailure(
          session,
          this.#recordStatuses(session, body.value.sequence, body.value.updatesJson),
        );
        return;
    }
  }

  /** Records that the node's daemon restarts, and confirms that with a heartbeat. */
  async #restarts(session: NodeSession): Promise<void> {
    await this.#presence.restarts(session.nodeId);
    session.send(this.#heartbeat());
  }

  #heartbeat(): ManagerMessage {
    return { body: { $case: "heartbeat", value: { clockMs: this.#deps.clock.nowMs() } } };
  }

  /** Ends the session if `work` fails. The node reconnects and gets everything again. */
  #endOnFailure(session: NodeSession, work: Promise<void>): void {
    work.catch(unlessReadOnly).catch((error: unknown) => {
      if (!this.#controller.signal.aborted) {
        this.#deps.logger.warn("node session ended by an error", {
          node: session.nodeId,
          error: errorMessage(error),
        });
      }
      this.#end(session, error);
    });
  }

  /** Answers a hello: records the node as ready, replaces its older session, and sends all assignments. */
  async #welcome(session: NodeSession, hello: Hello): Promise<void> {
    const { view } = this.#deps.store;
    const { nodeId } = session;
    const { descriptionJson, addr, process, via } = hello;
    // A clone is a host with a copy of the node's data directory. One sign of it is a rival: another
    // daemon process that has a session as this node.
    const connectedProcess = this.#sessions.get(nodeId)?.process ?? null;
    const hasRival = connectedProcess !== null && connectedProcess !== process;
    // `via` is the address of a manager that relays the session, which hides the node's own address.
    const ip = via ? null : canonicalIp(session.remoteIp);
    const arrival = { nodeId, description: decodeDescription(descriptionJson), ip, hasRival };
    // `refuseClone` is awaited only in doubtful cases. Without an await, the node's arrival is submitted to
    // the log before its next message is handled.
    if (mayBeClone(view.table("nodes").get(nodeId), arrival)) {
      const { signal } = this.#controller;
      await refuseClone(arrival, { ...this.#deps, self: this.#self, carrier: this, signal });
    }
    if (!session.closed && !session.leaving) this.#presence.heard(nodeId);
    session.process = process || null;
    const relay = view
      .table("members")
      .unordered()
      .find(member => member.addr === via);
    const detour = relay && { detour: { leaderId: this.#self, viaId: relay.nodeId } };
    const route = { addr: decodeAddr(addr), ...detour };
    await this.#presence.arrived(session, descriptionJson, route).catch(unlessReadOnly);
    if (session.closed || this.#controller.signal.aborted) return;
    const older = this.#sessions.get(nodeId);
    if (older !== undefined) this.#end(older);
    this.#sessions.set(nodeId, session);
    this.#renewals.review(view);
    this.#updatePace();
    session.send(this.#welcomeOf(session));
    session.send(this.#managersFor(nodeId));
    session.sendComplete(view);
    this.logs.onSession(nodeId);
  }

  /** Sent at the start of a session, and again when the heartbeat period changes. */
  #welcomeOf(session: NodeSession): ManagerMessage {
    const heartbeatMs = this.#pace.beatMs(heartbeatPeriodMs(this.#deps.store.view));
    const { spreadMs } = this.#pace;
    return { body: { $case: "welcome", value: { sessionId: session.id, heartbeatMs, spreadMs } } };
  }

  /** Adapts the time between heartbeats to the number of sessions. */
  #updatePace(): void {
    if (this.isOver || !this.#pace.changedBy(this.#sessions.size)) return;
    this.#presence.paceChanged();
    this.#announcePace();
  }

  #announcePace(): void {
    for (const session of this.#sessions.values()) session.send(this.#welcomeOf(session));
  }

  /** Accepts only states of the node's own tasks. The certificate identifies the node. */
  async #recordStatuses(
    session: NodeSession,
    sequence: number,
    updatesJson: readonly string[],
  ): Promise<void> {
    const tasks = this.#deps.store.view.table("tasks");
    const own: TaskStatusUpdate[] = [];
    for (const update of decodeStatusUpdates(updatesJson)) {
      const task = tasks.get(update.taskId);
      if (task?.nodeId === session.nodeId) own.push(withReason(task, update));
    }
    await this.#batcher.submit(own);
    session.send({ body: { $case: "statusAck", value: { sequence } } });
  }

  #onCommit(commit: Commit): void {
    for (const event of commit.events) {
      if (event.table === "nodes") this.#onNode(event.id, event.before, event.after);
      // The cluster's row has the heartbeat period. Nodes that missed a shorter one would seem silent.
      else if (event.table === "cluster" && this.#presence.paceChanged()) this.#announcePace();
    }
    if (commit.events.some(mayEndRenewal)) this.#renewals.review(this.#deps.store.view);
    this.#feed.onCommit(commit);
    if (commit.events.some(({ table }) => table === "members")) this.announceManagers();
    this.logs.onCommit(commit);
  }

  #onNode(nodeId: string, before: Node | null, after: Node | null): void {
    if (after === null) {
      this.#presence.forget(nodeId);
      this.#endSessionOf(nodeId, nodeRemoved("this node was removed from the cluster"));
      return;
    }
    if (before === null) this.#presence.expect(after);
    if (before !== null && before.spec.Role !== after.spec.Role) {
      this.#sessions.get(nodeId)?.send(this.#managersFor(nodeId));
    }
  }

  #endSessionOf(nodeId: string, error?: unknown): void {
    const session = this.#sessions.get(nodeId);
    if (session !== undefined) this.#end(session, error);
  }

  #managersFor(nodeId: string): ManagerMessage {
    const view = this.#deps.store.view;
    const members = [...view.table("members").all()];
    // A demoted manager becomes a worker only when it is out of the Raft group.
    const isManager =
      view.table("nodes").get(nodeId)?.spec.Role === "manager" ||
      members.some(member => member.nodeId === nodeId);
    // The leader comes first, because a node that starts tries the managers in this order.
    const isLeader = (member: { readonly nodeId: string }): number =>
      Number(member.nodeId === this.#self);
    const addrs = members.sort((a, b) => isLeader(b) - isLeader(a)).map(member => member.addr);
    const role = isManager ? "manager" : "worker";
    return {
      body: { $case: "managers", value: { addrs, role, renew: this.#renewals.has(nodeId) } },
    };
  }
}

/**
 * Rethrows any error except a refusal for a full disk. So a single manager with a full disk keeps its
 * sessions, for logs, sites and the removal of images. The nodes repeat their reports in the next
 * session, which begins when the manager can write again.
 */
function unlessReadOnly(error: unknown): void {
  if (!isSwarmError(error, "resource_exhausted") || !isDiskRefusal(error)) throw error;
}

/**
 * Keeps the manager's reason for stopping a misplaced task. The node does not know it, and would erase
 * it.
 */
function withReason(task: Task, update: TaskStatusUpdate): TaskStatusUpdate {
  if (task.status.err !== MISPLACED_TEXT || update.status.err !== "") return update;
  return { ...update, status: { ...update.status, err: MISPLACED_TEXT } };
}
