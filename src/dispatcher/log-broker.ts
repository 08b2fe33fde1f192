import { BoundedQueue } from "../base/async.ts";
import { SwarmError } from "../base/errors.ts";
import type { IdSource } from "../base/ids.ts";
import { addTo } from "../base/lookups.ts";
import { BIG_NS_PER_MS } from "../base/units.ts";
import { boundedText } from "../model/api/untrusted.ts";
import type { LogRequest, LogSubscription } from "../model/node/assignment.ts";
import type { LogBatch, LogMessage } from "../model/node/logs.ts";
import { IN_BATCHES } from "../model/previous-release/requests.ts";
import type { Commit } from "../model/state/change.ts";
import type { Task } from "../model/state/rows.ts";
import { compareTaskStates, isTerminal } from "../model/state/task-state.ts";
import type { LogChunk } from "../rpc/gen/swarmd/v1/dispatcher.ts";
import type { StateStore } from "../state/ports.ts";
import { decodeLogLines } from "./messages.ts";
import type { NodeSession } from "./node-session.ts";

/** The messages of nodes that wait for one reader. A full queue slows the nodes down. */
const MAX_QUEUED_BATCHES = 1;
const MAX_SUBSCRIPTIONS = 500;
/** The most errors that are reported to one reader. */
const MAX_PROBLEMS = 50;

/** A node's part of a subscription: the tasks requested from it, and its open streams. */
interface NodePart {
  readonly taskIds: Set<string>;
  /** Requests that the node has not finished answering. It sends each answer in a stream. */
  pending: number;
  /** How many of the node's streams are in `publish` now, where they may wait for room in the queue. */
  waiting: number;
}

/** One client that reads logs, such as `docker service logs`. Comments call that client the *reader*. */
interface Subscription {
  readonly id: string;
  readonly request: LogRequest;
  readonly queue: BoundedQueue<LogBatch>;
  /** By node id. */
  readonly parts: Map<string, NodePart>;
  /** The ids of the tasks whose logs were requested. */
  readonly asked: Set<string>;
  /** With `follow`: the time of the last line of each task. */
  readonly lastNs: Map<string, bigint>;
  /** For tasks that were resumed after a reconnect: lines up to this time are duplicates. */
  readonly resumedNs: Map<string, bigint>;
  readonly problems: string[];
  /** Resolves when the reader has taken a batch from the full queue. */
  room: ReturnType<typeof Promise.withResolvers<void>> | null;
}

export interface LogBrokerDeps {
  readonly store: StateStore;
  readonly ids: IdSource;
  readonly session: (nodeId: string) => NodeSession | undefined;
}

/**
 * Brings logs of tasks on any node to one reader. It asks the nodes over their sessions and passes
 * on what they send. With `follow` it also asks for tasks that appear later.
 */
export class LogBroker {
  readonly #deps: LogBrokerDeps;
  readonly #subscriptions = new Map<string, Subscription>();

  constructor(deps: LogBrokerDeps) {
    this.#deps = deps;
  }

  get size(): number {
    return this.#subscriptions.size;
  }

  /**
   * Yields the lines of all requested tasks, in order for each task. Ends when every node has
   * finished, and with `follow` only after the services are removed or the tasks have ended. If some
   * logs could not be read, it throws at the end and names the reasons.
   */
  async *subscribe(request: LogRequest, signal: AbortSignal): AsyncGenerator<LogBatch, void> {
    if (this.#subscriptions.size >= MAX_SUBSCRIPTIONS) {
      throw new SwarmError("resource_exhausted", "too many log readers; try again later");
    }
    const subscription: Subscription = {
      id: this.#deps.ids.newId(),
      request,
      queue: new BoundedQueue({ maxItems: MAX_QUEUED_BATCHES }),
      parts: new Map(),
      asked: new Set(),
      lastNs: new Map(),
      resumedNs: new Map(),
      problems: [],
      room: null,
    };
    this.#subscriptions.set(subscription.id, subscription);
    const onAbort = (): void => subscription.queue.close();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      this.#ask(subscription, this.#tasksOf(request));
      this.#finishIfDone(subscription);
      for await (const batch of subscription.queue) {
        subscription.room?.resolve();
        subscription.room = null;
        yield batch;
      }
      if (subscription.problems.length > 0 && !signal.aborted) {
        throw new SwarmError("unavailable", incompleteText(subscription.problems));
      }
    } finally {
      signal.removeEventListener("abort", onAbort);
      this.#drop(subscription);
    }
  }

  /**
   * Passes on the lines of a node's message. Waits while the reader is slow. Returns false if the
   * node should stop.
   */
  async publish(nodeId: string, chunk: LogChunk): Promise<boolean> {
    const subscription = this.#subscriptions.get(chunk.subscriptionId);
    const part = subscription?.parts.get(nodeId);
    if (subscription === undefined || part === undefined || part.pending === 0) return false;
    if (chunk.done) {
      if (chunk.error !== "")
        addProblem(subscription, `node ${nodeId}: ${boundedText(chunk.error)}`);
      part.pending -= 1;
      this.#finishIfDone(subscription);
      return true;
    }
    // Each request allows the node one stream. Refuse any more, because their waiting lines would fill the
    // memory.
    if (part.waiting >= part.pending) return false;
    part.waiting += 1;
    try {
      const { queue } = subscription;
      while (queue.isFull && !queue.closed) {
        subscription.room ??= Promise.withResolvers();
        await subscription.room.promise;
      }
      // The node has lost its session meanwhile. It sends these lines again over the next one.
      if (subscription.parts.get(nodeId) !== part) return false;
      const lines = decodeLogLines(nodeId, chunk);
      if (!lines.every(({ taskId }) => part.taskIds.has(taskId))) return false;
      return queue.push(lines.filter(line => !isRepeated(subscription, line)));
    } finally {
      part.waiting -= 1;
    }
  }

  /** Called when a node connects. Readers with `follow` resume the logs of its tasks. */
  onSession(nodeId: string): void {
    for (const subscription of this.#subscriptions.values()) {
      if (!subscription.request.options.follow) continue;
      const mine = this.#tasksOf(subscription.request).filter(
        task => task.nodeId === nodeId && !subscription.asked.has(task.id),
      );
      const isSeen = ({ id }: Task): boolean => subscription.lastNs.has(id);
      this.#resume(subscription, mine.filter(isSeen));
      this.#ask(
        subscription,
        mine.filter(task => !isSeen(task)),
      );
    }
  }

  /**
   * Continues the logs of tasks whose node has reconnected. One request has one start time, so it asks from
   * the task whose last line is the oldest. `isRepeated` drops the lines that the reader already has.
   */
  #resume(subscription: Subscription, tasks: readonly Task[]): void {
    const { request, lastNs, resumedNs } = subscription;
    let sinceMs = Number.POSITIVE_INFINITY;
    for (const { id } of tasks) {
      const untilNs = lastNs.get(id) ?? 0n;
      resumedNs.set(id, untilNs);
      sinceMs = Math.min(sinceMs, Number(untilNs / BIG_NS_PER_MS));
    }
    this.#ask(subscription, tasks, { ...request.options, tail: -1, sinceMs });
  }

  /** Called when a session ends. Gives up on the node's unfinished streams. */
  onSessionEnd(nodeId: string): void {
    for (const subscription of this.#subscriptions.values()) {
      const part = subscription.parts.get(nodeId);
      if (part === undefined || part.pending === 0) continue;
      // Drop the whole part, so that a line that still waits for room does not count against the next
      // session.
      subscription.parts.delete(nodeId);
      for (const taskId of part.taskIds) subscription.asked.delete(taskId);
      // A reader that follows gets the rest when the node connects again.
      if (!subscription.request.options.follow) {
        addProblem(subscription, `node ${this.#nameOf(nodeId)} disconnected`);
      }
      this.#finishIfDone(subscription);
    }
  }

  /** Ends subscriptions whose services or tasks are over, and requests the logs of followed new tasks. */
  onCommit(commit: Commit): void {
    if (this.#subscriptions.size === 0) return;
    for (const event of commit.events) {
      if (event.table === "services" && event.after === null) this.#finishFollowed(event.id);
      if (event.table !== "tasks") continue;
      if (event.after === null || isTerminal(event.after.status.state)) {
        this.#finishFollowed(event.id);
      }
      if (event.after === null) continue;
      const task = event.after;
      for (const subscription of this.#subscriptions.values()) {
        const { request } = subscription;
        if (!request.options.follow || !request.serviceIds.includes(task.serviceId)) continue;
        if (!subscription.asked.has(task.id) && hasLogs(task)) this.#ask(subscription, [task]);
      }
    }
  }

  close(): void {
    const error = new SwarmError("unavailable", "the leader changed while logs were being read");
    for (const subscription of this.#subscriptions.values()) {
      subscription.queue.close(error);
      subscription.room?.resolve();
    }
    this.#subscriptions.clear();
  }

  #nameOf(nodeId: string): string {
    const node = this.#deps.store.view.table("nodes").get(nodeId);
    return node?.description?.hostname || nodeId;
  }

  #tasksOf(request: LogRequest): Task[] {
    const { view } = this.#deps.store;
    const tasks = request.serviceIds.flatMap(id => [...view.tasksOfService(id)]);
    for (const id of request.taskIds) {
      const task = view.table("tasks").get(id);
      if (task !== undefined) tasks.push(task);
    }
    return tasks.filter(hasLogs);
  }

  /** Requests the logs of these tasks from their nodes. A node without a session is skipped. */
  #ask(
    subscription: Subscription,
    tasks: readonly Task[],
    options = subscription.request.options,
  ): void {
    const byNode = new Map<string, string[]>();
    for (const task of tasks) {
      addTo(byNode, task.nodeId, task.id);
    }
    for (const [nodeId, taskIds] of byNode) {
      const session = this.#deps.session(nodeId);
      if (session === undefined) {
        if (!options.follow) {
          addProblem(subscription, `node ${this.#nameOf(nodeId)} is not available`);
        }
        continue;
      }
      const part = subscription.parts.getOrInsertComputed(nodeId, () => ({
        taskIds: new Set(),
        pending: 0,
        waiting: 0,
      }));
      part.pending += 1;
      for (const id of taskIds) {
        part.taskIds.add(id);
        subscription.asked.add(id);
      }
      const asked: LogSubscription = { id: subscription.id, taskIds, options, ...IN_BATCHES };
      session.send({
        body: { $case: "logSubscribe", value: { subscriptionJson: JSON.stringify(asked) } },
      });
    }
  }

  /** Ends the subscriptions that were only waiting for this service or task, which has ended. */
  #finishFollowed(id: string): void {
    for (const subscription of this.#subscriptions.values()) {
      const { serviceIds, taskIds } = subscription.request;
      if (serviceIds.includes(id) || taskIds.includes(id)) this.#finishIfDone(subscription);
    }
  }

  /** Whether one of the services exists, or one of the tasks has not ended. */
  #mayHaveMoreLines({ serviceIds, taskIds }: LogRequest): boolean {
    const { view } = this.#deps.store;
    if (serviceIds.some(id => view.table("services").get(id) !== undefined)) return true;
    return taskIds.some(id => {
      const task = view.table("tasks").get(id);
      return task !== undefined && !isTerminal(task.status.state);
    });
  }

  #finishIfDone(subscription: Subscription): void {
    const { request } = subscription;
    if (request.options.follow && this.#mayHaveMoreLines(request)) return;
    for (const part of subscription.parts.values()) if (part.pending > 0) return;
    subscription.queue.close();
  }

  #drop(subscription: Subscription): void {
    this.#subscriptions.delete(subscription.id);
    subscription.queue.close();
    subscription.room?.resolve();
    for (const nodeId of subscription.parts.keys()) {
      this.#deps
        .session(nodeId)
        ?.send({ body: { $case: "logUnsubscribe", value: { id: subscription.id } } });
    }
  }
}

/** Whether the reader already has the line. Otherwise records its time as the task's latest. */
function isRepeated({ request, lastNs, resumedNs }: Subscription, line: LogMessage): boolean {
  const atNs = line.timestampNs;
  if (!request.options.follow || atNs === 0n) return false;
  if (atNs <= (resumedNs.get(line.taskId) ?? -1n)) return true;
  resumedNs.delete(line.taskId);
  lastNs.set(line.taskId, atNs);
  return false;
}

function addProblem({ problems }: Subscription, text: string): void {
  if (problems.length < MAX_PROBLEMS) problems.push(text);
}

/** Whether the task's node may have a container of it. */
function hasLogs(task: Task): boolean {
  return task.nodeId !== "" && compareTaskStates(task.status.state, "assigned") >= 0;
}

/** Docker's words for a partial answer (moby daemon/cluster/services.go). */
function incompleteText(problems: readonly string[]): string {
  return (
    "warning: incomplete log stream. some logs could not be retrieved for the following " +
    `reasons: ${problems.join(", ")}`
  );
}
