import type { ClientDuplexStream } from "@grpc/grpc-js";
import { Backoff } from "../../base/backoff.ts";
import type { Clock, Timer } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import type { RaftAck, RaftBatch, RaftClient } from "../../rpc/gen/swarmd/v1/raft.ts";
import type { Message } from "../core/types.ts";
import type { PeerInfo } from "../ports.ts";
import { type EntryPacker, encodeMessage, peerToWire } from "./codec.ts";
import { SendQueue } from "./send-queue.ts";

const RECONNECT_BASE_MS = 50;
const RECONNECT_MAX_MS = 1000;
/**
 * A "ping" is an empty batch, the only kind that the peer acknowledges. A peer from which nothing has
 * arrived for this long gets one.
 */
const PING_EVERY_MS = 1_000;
/**
 * A peer that sends messages gets a ping at this interval. Its messages use its own stream, so only an
 * acknowledgement proves that the stream to it works.
 */
const PROVE_EVERY_MS = 3_000;
/**
 * If a peer is silent for this long, its connection is replaced. Between two pings, a healthy peer may be
 * silent for 2 s, and a busy one may stall for longer. A false alarm is costly: followers that lose their
 * leader's connection start an election.
 */
const SILENT_AFTER_MS = 3_500;
/**
 * The connection is also replaced after this long without an acknowledgement, even if the peer sends
 * messages. Large appends may delay acknowledgements.
 */
const NO_ACK_AFTER_MS = 10_000;
/** A peer counts as reachable if it has answered within this time. */
const REACHABLE_WITHIN_MS = 3_000;
/** If a timer is late by more than this, this process was paused, so the peer's silence proves nothing. */
const PAUSED_AFTER_MS = 1000;
/**
 * A "commit notice" is an append without entries, which only tells the follower a new commit index. It
 * waits this long for a real append, which carries that index too and replaces it. In a series of writes,
 * that saves one message and its answer per write. Reads are not delayed, because their heartbeat also
 * carries the commit index.
 */
const COMMIT_NOTICE_WAIT_MS = 20;
/** Messages that are queued for a removed member are still sent within this time. */
const LINGER_MS = 500;

export interface SenderOptions {
  readonly clusterId: string;
  readonly self: PeerInfo;
  readonly peer: PeerInfo;
}

export interface SenderDeps {
  readonly dial: (peer: PeerInfo) => RaftClient;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly log: Logger;
  readonly packer: EntryPacker;
  readonly onUnreachable: () => void;
}

export interface SenderCounters {
  sentMessages: number;
  sentBatches: number;
  droppedMessages: number;
  connects: number;
}

interface Connection {
  readonly client: RaftClient;
  readonly stream: ClientDuplexStream<RaftBatch, RaftAck>;
  /** Whether the stream's buffer is full. Writes then wait for its `drain` event. */
  blocked: boolean;
  lastAckMs: number;
  /** Time of the last acknowledgement, or of any message on the peer's own stream. */
  lastHeardMs: number;
}

/** A permanent stream to one peer. It is opened again whenever it breaks. */
export class PeerSender {
  readonly #options: SenderOptions;
  readonly #deps: SenderDeps;
  readonly #counters: SenderCounters;
  readonly #queue = new SendQueue();
  readonly #backoff: Backoff;
  #connection: Connection | null = null;
  /** The next ping while connected, else the next reconnect; after `closeAfterFlush`, the final close. */
  #timer: Timer | null = null;
  #noticeTimer: Timer | null = null;
  #flushing = false;
  #closed = false;
  #lastHeardMs = Number.NEGATIVE_INFINITY;

  constructor(options: SenderOptions, deps: SenderDeps, counters: SenderCounters) {
    this.#options = options;
    this.#deps = deps;
    this.#counters = counters;
    this.#backoff = new Backoff({ baseMs: RECONNECT_BASE_MS, maxMs: RECONNECT_MAX_MS }, deps.rng);
    this.#connect();
  }

  get peer(): PeerInfo {
    return this.#options.peer;
  }

  get reachable(): boolean {
    return this.#deps.clock.monoMs() - this.#lastHeardMs <= REACHABLE_WITHIN_MS;
  }

  send(message: Message): void {
    if (this.#connection === null || !this.#queue.push(message)) {
      this.#counters.droppedMessages += 1;
      this.#deps.onUnreachable();
      return;
    }
    if (this.#queue.canWait) this.#flushLater();
    else this.#flushSoon();
  }

  /** Reconnects now, skipping the backoff. Called when the peer is known to be running. */
  reconnectNow(): void {
    if (this.#closed || this.#connection !== null) return;
    this.#timer?.cancel();
    this.#connect();
  }

  /** Records that the peer has sent something, which makes it count as reachable. */
  heard(): void {
    if (this.#connection === null) return;
    this.#lastHeardMs = this.#deps.clock.monoMs();
    this.#connection.lastHeardMs = this.#lastHeardMs;
  }

  /** Sends the queued messages and closes. A peer that does not accept them gets `LINGER_MS` to do so. */
  closeAfterFlush(): void {
    this.#closed = true;
    this.#flush();
    if (this.#connection === null || this.#queue.size === 0) {
      this.#endGracefully();
      return;
    }
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.setTimer("raft linger", LINGER_MS, () => this.close());
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#drop();
  }

  #endGracefully(): void {
    this.#timer?.cancel();
    const connection = this.#connection;
    this.#connection = null;
    this.#noticeTimer?.cancel();
    this.#noticeTimer = null;
    if (connection === null) return;
    connection.stream.end();
    this.#deps.clock.setTimer("raft linger", LINGER_MS, () => connection.client.close());
  }

  #connect(): void {
    const { self, clusterId, peer } = this.#options;
    this.#counters.connects += 1;
    const client = this.#dial();
    if (client === null) return;
    const stream = client.stream();
    const nowMs = this.#deps.clock.monoMs();
    const connection: Connection = {
      client,
      stream,
      blocked: false,
      lastAckMs: nowMs,
      lastHeardMs: nowMs,
    };
    this.#connection = connection;
    const broken = (error: unknown): void => this.#onBroken(connection, error);
    stream.on("data", () => this.#onAck(connection));
    stream.on("error", broken);
    stream.on("end", () => broken(new Error("the peer ended the stream")));
    stream.on("drain", () => {
      connection.blocked = false;
      this.#flush();
    });
    stream.write({
      hello: { clusterId, to: peer.raftId, from: peerToWire(self) },
      messages: [],
    });
    this.#armPing(connection);
  }

  #onAck(connection: Connection): void {
    if (this.#connection !== connection) return;
    connection.lastAckMs = this.#deps.clock.monoMs();
    this.#backoff.reset();
    this.heard();
  }

  #onBroken(connection: Connection, error: unknown): void {
    if (this.#connection !== connection) return;
    this.#deps.log.debug("raft stream broke", { error: errorMessage(error) });
    this.#drop();
    this.#deps.onUnreachable();
    this.#connectLater();
  }

  /** Creates a client. If that fails, for example during a shutdown, schedules a retry and returns null. */
  #dial(): RaftClient | null {
    try {
      return this.#deps.dial(this.#options.peer);
    } catch (error) {
      this.#deps.log.debug("raft peer cannot be dialled", { error: errorMessage(error) });
      this.#connectLater();
      return null;
    }
  }

  #connectLater(): void {
    if (this.#closed) return;
    this.#timer?.cancel();
    const delayMs = this.#backoff.nextMs();
    this.#timer = this.#deps.clock.setTimer("raft reconnect", delayMs, () => this.#connect());
  }

  /**
   * Closes the connection and empties its queue. Raft tolerates lost messages, and repeats what is needed.
   */
  #drop(): void {
    const connection = this.#connection;
    this.#connection = null;
    this.#noticeTimer?.cancel();
    this.#noticeTimer = null;
    this.#counters.droppedMessages += this.#queue.clear();
    this.#lastHeardMs = Number.NEGATIVE_INFINITY;
    if (connection === null) return;
    connection.stream.cancel();
    connection.client.close();
  }

  /**
   * Checks the connection every `PING_EVERY_MS`: replaces it if the peer is silent, or pings if that is
   * due.
   */
  #armPing(connection: Connection): void {
    const { clock } = this.#deps;
    const dueMs = clock.monoMs() + PING_EVERY_MS;
    const ping = (): void => {
      const nowMs = clock.monoMs();
      if (nowMs - dueMs > PAUSED_AFTER_MS) {
        connection.lastAckMs = nowMs;
        connection.lastHeardMs = nowMs;
      }
      if (isSilent(connection, nowMs)) {
        this.#onBroken(connection, new Error("the peer does not answer"));
        return;
      }
      const isHeard = nowMs - connection.lastHeardMs < PING_EVERY_MS;
      const isProven = nowMs - connection.lastAckMs < PROVE_EVERY_MS;
      const needsPing = !isHeard || !isProven;
      if (needsPing && !connection.blocked) this.#write(connection, []);
      this.#armPing(connection);
    };
    this.#timer?.cancel();
    this.#timer = clock.setTimer("raft ping", PING_EVERY_MS, ping, "routine");
  }

  #flushLater(): void {
    this.#noticeTimer ??= this.#deps.clock.setTimer(
      "raft commit notice",
      COMMIT_NOTICE_WAIT_MS,
      () => {
        this.#noticeTimer = null;
        this.#flush();
      },
    );
  }

  /** Flushes in a microtask, so that all messages of the same turn go into one batch. */
  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    queueMicrotask(() => {
      this.#flushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    this.#noticeTimer?.cancel();
    this.#noticeTimer = null;
    const connection = this.#connection;
    if (connection === null) return;
    while (!connection.blocked && this.#queue.size > 0) {
      this.#write(connection, this.#queue.take());
    }
  }

  #write(connection: Connection, messages: readonly Message[]): void {
    const encoded = messages
      .map(message => encodeMessage(message, this.#deps.packer))
      .filter(message => message !== null);
    this.#counters.sentMessages += encoded.length;
    this.#counters.sentBatches += 1;
    connection.blocked = !connection.stream.write({ hello: undefined, messages: encoded });
  }
}

function isSilent({ lastAckMs, lastHeardMs }: Connection, nowMs: number): boolean {
  return nowMs - lastHeardMs > SILENT_AFTER_MS || nowMs - lastAckMs > NO_ACK_AFTER_MS;
}
