import {
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerUnaryCall,
  status,
} from "@grpc/grpc-js";
import type { Clock } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type {
  ProbeReply,
  ProbeRequest,
  RaftAck,
  RaftBatch,
  RaftHello,
  SnapshotChunk,
  RaftMessage as WireMessage,
} from "../../rpc/gen/swarmd/v1/raft.ts";
import type { Message, RaftId } from "../core/types.ts";
import type { PeerInfo } from "../ports.ts";
import { decodeMessage, metaFromWire } from "./codec.ts";
import type { TransportHandler } from "./raft-transport.ts";
import { Refusal } from "./refusal.ts";
import { PartialSnapshotStore, SnapshotReceiver } from "./snapshot-receiver.ts";
import { SNAPSHOT_IDLE_MS } from "./snapshot-sender.ts";

/** Any incoming call of the Raft service. Its certificate identifies the peer. */
export type AnyCall =
  | ServerDuplexStream<RaftBatch, RaftAck>
  | ServerReadableStream<SnapshotChunk, unknown>
  | ServerUnaryCall<ProbeRequest, ProbeReply>;

export interface InboundOptions {
  readonly clusterId: string;
  readonly self: PeerInfo;
}

export interface InboundDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /**
   * Returns the node id in the caller's certificate. Null in tests, where connections have no
   * certificate.
   */
  readonly nodeIdOf: ((call: AnyCall) => string) | null;
  /** Called when a peer opens its stream, which shows that the peer is running at `peer.addr`. */
  readonly onHello: (peer: PeerInfo) => void;
  /** Called for each batch from a peer. */
  readonly onHeard: (raftId: RaftId) => void;
}

interface InboundStream {
  readonly peer: PeerInfo;
  readonly call: ServerDuplexStream<RaftBatch, RaftAck>;
  batches: number;
}

/**
 * The receiving side of the transport. It checks cluster, sender and receiver of every message.
 *
 * Each peer keeps one stream open, on which it sends batches of messages. The first batch has a "hello",
 * with the ids and the address of the peer. Snapshots and probes are separate calls.
 */
export class Inbound {
  readonly #options: InboundOptions;
  readonly #deps: InboundDeps;
  readonly #streams = new Map<RaftId, InboundStream>();
  readonly #partialSnapshots: PartialSnapshotStore;
  #handler: TransportHandler | null = null;
  received = 0;
  refused = 0;

  constructor(options: InboundOptions, deps: InboundDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#partialSnapshots = new PartialSnapshotStore(deps);
  }

  start(handler: TransportHandler): void {
    this.#handler = handler;
  }

  close(): void {
    this.#handler = null;
    this.#partialSnapshots.drop();
    for (const { call } of this.#streams.values()) call.end();
    this.#streams.clear();
  }

  stream(call: ServerDuplexStream<RaftBatch, RaftAck>): void {
    let stream: InboundStream | null = null;
    const closed = (): void => this.#onClosed(stream);
    call.on("error", closed);
    call.on("cancelled", closed);
    call.on("close", closed);
    call.on("end", () => {
      call.end();
      closed();
    });
    call.on("data", (batch: RaftBatch) => {
      try {
        stream ??= this.#open(call, batch.hello);
        this.#receive(stream, batch);
      } catch (error) {
        this.refused += 1;
        call.emit("error", this.#refuse(error));
      }
    });
  }

  async installSnapshot(call: ServerReadableStream<SnapshotChunk, unknown>): Promise<void> {
    const watchdog = this.#startIdleWatchdog(call);
    const receiver = new SnapshotReceiver(this.#options, {
      remains: this.#partialSnapshots,
      check: message => this.#checkSnapshot(call, message),
      open: message => this.#requireHandler().openSnapshot(message),
    });
    try {
      for await (const chunk of call) {
        watchdog.feed();
        await receiver.take(chunk);
        watchdog.feed();
      }
      receiver.checkComplete();
    } catch (error) {
      this.refused += 1;
      await receiver.fail();
      throw this.#refuse(error);
    } finally {
      watchdog.stop();
    }
  }

  /**
   * Says which member runs here. If the request names a snapshot, the reply also says how much of it a
   * broken transfer has left here, so that the sender can continue from there.
   */
  probe(call: ServerUnaryCall<ProbeRequest, ProbeReply>): ProbeReply {
    const handler = this.#requireHandler();
    if (call.request.clusterId !== this.#options.clusterId) throw this.#otherCluster();
    const { raftId, nodeId } = this.#options.self;
    const { clusterId } = this.#options;
    const { snapshot } = call.request;
    const { bytes, crc } =
      snapshot === undefined
        ? { bytes: 0, crc: 0 }
        : this.#partialSnapshots.of(metaFromWire(snapshot));
    const lastIndex = handler.lastIndex();
    return { raftId, nodeId, clusterId, lastIndex, snapshotBytes: bytes, snapshotCrc32c: crc };
  }

  #requireHandler(): TransportHandler {
    if (this.#handler === null) throw new Refusal(status.UNAVAILABLE, "Raft is not running here");
    return this.#handler;
  }

  #otherCluster(): Refusal {
    return new Refusal(status.FAILED_PRECONDITION, "this node belongs to another cluster");
  }

  #open(call: ServerDuplexStream<RaftBatch, RaftAck>, hello: RaftHello | undefined): InboundStream {
    this.#requireHandler();
    const from = hello?.from;
    if (hello === undefined || from === undefined || from.raftId === 0) {
      throw new Refusal(status.INVALID_ARGUMENT, "a stream begins with a hello");
    }
    if (hello.clusterId !== this.#options.clusterId) throw this.#otherCluster();
    const { self } = this.#options;
    if (hello.to !== self.raftId) {
      throw new Refusal(status.NOT_FOUND, `member ${self.raftId} runs here, not ${hello.to}`);
    }
    if (this.#deps.nodeIdOf !== null && this.#deps.nodeIdOf(call) !== from.nodeId) {
      throw new Refusal(status.PERMISSION_DENIED, "the certificate is another node's");
    }
    const stream: InboundStream = { peer: { ...from }, call, batches: 0 };
    const old = this.#streams.get(from.raftId);
    this.#streams.set(from.raftId, stream);
    old?.call.end();
    this.#deps.onHello(stream.peer);
    return stream;
  }

  #receive(stream: InboundStream, batch: RaftBatch): void {
    const handler = this.#requireHandler();
    stream.batches += 1;
    this.#deps.onHeard(stream.peer.raftId);
    for (const wire of batch.messages) {
      const message = this.#check(stream.peer.raftId, wire);
      if (message === null) this.refused += 1;
      else {
        this.received += 1;
        handler.onMessage(message);
      }
    }
    // An empty batch is a hello or a ping, and only those are acknowledged.
    if (batch.messages.length === 0) stream.call.write({ batches: stream.batches });
  }

  /**
   * Decodes a message. Returns null if it is malformed, has the wrong sender or receiver, or is a
   * snapshot, which has a separate call.
   */
  #check(from: RaftId, wire: WireMessage): Message | null {
    const message = decodeMessage(wire);
    if (message === null || message.kind === "snap") return null;
    const addressed = message.to === this.#options.self.raftId && message.from === from;
    return addressed ? message : null;
  }

  #onClosed(stream: InboundStream | null): void {
    if (stream === null) return;
    const { raftId } = stream.peer;
    // If a newer stream has replaced this one, the peer is not lost.
    if (this.#streams.get(raftId) !== stream) return;
    this.#streams.delete(raftId);
    this.#handler?.onPeerLost(raftId);
  }

  #checkSnapshot(call: AnyCall, message: Message): void {
    this.#requireHandler();
    if (message.kind !== "snap" || message.snapshot === null) {
      throw new Refusal(status.INVALID_ARGUMENT, "a snapshot is announced by a snap message");
    }
    if (message.to !== this.#options.self.raftId) {
      throw new Refusal(status.NOT_FOUND, `member ${message.to} does not run here`);
    }
    // A snapshot's call has no hello, so the sender's node id comes from the hello of its open stream.
    const known = this.#streams.get(message.from);
    if (this.#deps.nodeIdOf !== null && known?.peer.nodeId !== this.#deps.nodeIdOf(call)) {
      throw new Refusal(status.PERMISSION_DENIED, "the snapshot is not from the peer it names");
    }
  }

  #startIdleWatchdog(call: ServerReadableStream<SnapshotChunk, unknown>): {
    feed(): void;
    stop(): void;
  } {
    const arm = () =>
      this.#deps.clock.setTimer("raft snapshot", SNAPSHOT_IDLE_MS, () => {
        call.destroy(new Refusal(status.DEADLINE_EXCEEDED, "the sender stopped sending"));
      });
    let timer = arm();
    return {
      feed: () => {
        timer.cancel();
        timer = arm();
      },
      stop: () => timer.cancel(),
    };
  }

  #refuse(error: unknown): Refusal {
    if (error instanceof Refusal) {
      this.#deps.log.debug("raft call refused", { reason: error.message });
      return error;
    }
    this.#deps.log.warn("raft call failed", { error: errorMessage(error) });
    return new Refusal(status.INTERNAL, errorMessage(error));
  }
}
