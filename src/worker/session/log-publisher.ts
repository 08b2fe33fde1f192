import { type Clock, sleep } from "../../base/clock.ts";
import { toSwarmError } from "../../base/errors.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import type { AgentPort, LogSubscription } from "../../model/node/assignment.ts";
import type { DispatcherClient, LogChunk } from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import { encodeLines, resized } from "../../rpc/log-lines.ts";
import { writeOne } from "../../rpc/streams.ts";

const MAX_LOG_SUBSCRIPTIONS = 200;
/** The Engine sends each line by itself, so a message waits this long for more of them. */
const BATCH_MS = 10;

/** Sends logs of the node's tasks to subscribers, over the client of one session. */
export class LogPublisher {
  readonly #agent: Pick<AgentPort, "readLogs">;
  readonly #client: DispatcherClient;
  readonly #clock: Clock;
  /** By subscription id: the controller that ends all calls of `#publish` for that subscription. */
  readonly #readers = new Map<string, AbortController>();

  constructor(deps: {
    readonly agent: Pick<AgentPort, "readLogs">;
    readonly client: DispatcherClient;
    readonly clock: Clock;
  }) {
    this.#agent = deps.agent;
    this.#client = deps.client;
    this.#clock = deps.clock;
  }

  stop(subscriptionId: string): void {
    this.#readers.get(subscriptionId)?.abort();
    // With `follow`, the entry stays after its logs have ended, for tasks that start later. So delete it
    // here.
    this.#readers.delete(subscriptionId);
  }

  close(): void {
    for (const reader of this.#readers.values()) reader.abort();
  }

  /**
   * Starts sending the logs of the listed tasks. The leader sends a subscription again when further tasks
   * come to this node. It then lists only those, and they get a stream of their own.
   */
  start(subscription: LogSubscription): void {
    const known = this.#readers.get(subscription.id);
    if (known === undefined && this.#readers.size >= MAX_LOG_SUBSCRIPTIONS) {
      this.#refuse(subscription.id);
      return;
    }
    const controller = known ?? new AbortController();
    this.#readers.set(subscription.id, controller);
    void this.#publish(subscription, controller.signal);
  }

  /** Tells the subscriber that this node sends nothing. */
  #refuse(subscriptionId: string): void {
    const upstream = this.#client.publishLogs(() => undefined);
    upstream.on("error", () => undefined);
    upstream.write(lastChunk(subscriptionId, "too many readers of logs on this node"));
    upstream.end();
  }

  async #publish(subscription: LogSubscription, signal: AbortSignal): Promise<void> {
    const ended = new LinkedController(signal);
    const upstream = this.#client.publishLogs(() => ended.abort());
    upstream.on("error", () => ended.abort());
    // Aborts if the subscription is stopped, or if the stream to the leader ends.
    const both = ended.signal;
    let problem = "";
    try {
      const batches = this.#agent.readLogs(subscription, both);
      for await (const batch of resized(batches, () => sleep(this.#clock, BATCH_MS))) {
        const chunk = { subscriptionId: subscription.id, ...encodeLines(batch, subscription) };
        await writeOne(upstream, { ...chunk, done: false, error: "" }, both);
      }
    } catch (error) {
      problem = toSwarmError(error).message;
    }
    if (!both.aborted) upstream.write(lastChunk(subscription.id, problem));
    upstream.end();
    ended.unlink();
    if (signal.aborted || !subscription.options.follow) this.#readers.delete(subscription.id);
  }
}

function lastChunk(subscriptionId: string, error: string): LogChunk {
  return { subscriptionId, done: true, error, lines: [], packed: undefined };
}
