import { crc32c } from "node:zlib";
import { status } from "@grpc/grpc-js";
import type { Clock, Timer } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { SnapshotChunk } from "../../rpc/gen/swarmd/v1/raft.ts";
import type { Message, SnapshotMeta } from "../core/types.ts";
import { decodeMessage } from "./codec.ts";
import type { SnapshotSink } from "./raft-transport.ts";
import { Refusal } from "./refusal.ts";

/** How long the received part of a broken transfer is kept. */
const SNAPSHOT_KEPT_MS = 60_000;

/** How many bytes of a snapshot the receiver has, and their CRC32C. */
export interface SnapshotPart {
  readonly bytes: number;
  readonly crc: number;
}

const NOTHING: SnapshotPart = { bytes: 0, crc: 0 };

interface Kept extends SnapshotPart {
  readonly meta: SnapshotMeta;
  readonly sink: SnapshotSink;
  readonly timer: Timer;
}

/**
 * Keeps the beginning of one snapshot whose transfer broke, so that the next transfer can continue.
 */
export class PartialSnapshotStore {
  readonly #clock: Clock;
  readonly #log: Logger;
  #kept: Kept | null = null;

  constructor(deps: { readonly clock: Clock; readonly log: Logger }) {
    this.#clock = deps.clock;
    this.#log = deps.log;
  }

  /** The part of this snapshot that is kept; empty if nothing, or part of another snapshot, is kept. */
  of(meta: SnapshotMeta): SnapshotPart {
    return this.#kept !== null && isSame(this.#kept.meta, meta) ? this.#kept : NOTHING;
  }

  /**
   * Hands the kept part over to a transfer that wants to continue after `bytes` bytes. If the part has
   * another length or belongs to another snapshot, it is deleted and the result is null.
   */
  claim(
    meta: SnapshotMeta,
    bytes: number,
  ): (SnapshotPart & { readonly sink: SnapshotSink }) | null {
    const kept = this.#kept;
    if (kept !== null && bytes > 0 && kept.bytes === bytes && isSame(kept.meta, meta)) {
      this.#forget();
      return kept;
    }
    this.drop();
    return null;
  }

  keep(meta: SnapshotMeta, sink: SnapshotSink, part: SnapshotPart): void {
    this.drop();
    const timer = this.#clock.setTimer("raft snapshot remains", SNAPSHOT_KEPT_MS, () =>
      this.drop(),
    );
    this.#kept = { meta, sink, timer, ...part };
  }

  drop(): void {
    const kept = this.#forget();
    kept?.sink.abort().catch((error: unknown) => {
      this.#log.warn("part of a snapshot was not removed", { error: errorMessage(error) });
    });
  }

  #forget(): Kept | null {
    const kept = this.#kept;
    kept?.timer.cancel();
    this.#kept = null;
    return kept;
  }
}

function isSame(a: SnapshotMeta, b: SnapshotMeta): boolean {
  return a.index === b.index && a.term === b.term;
}

export interface SnapshotReceiverDeps {
  /** What an earlier, broken transfer has left. */
  readonly remains: PartialSnapshotStore;
  /** Throws a Refusal if the Raft message in the transfer's header has a wrong sender or receiver. */
  readonly check: (message: Message) => void;
  /** Opens the "sink", which writes the snapshot to disk. */
  readonly open: (message: Message) => Promise<SnapshotSink>;
}

/** Receives one transfer: header, data and trailer. It checks the order and each part. */
export class SnapshotReceiver {
  readonly #clusterId: string;
  readonly #deps: SnapshotReceiverDeps;
  #message: Message | null = null;
  #sink: SnapshotSink | null = null;
  #bytes = 0;
  #crc = 0;
  #complete = false;
  /** Whether a chunk was invalid or could not be stored. If so, nothing of this transfer is kept. */
  #isInvalid = false;

  constructor(options: { readonly clusterId: string }, deps: SnapshotReceiverDeps) {
    this.#clusterId = options.clusterId;
    this.#deps = deps;
  }

  async take(chunk: SnapshotChunk): Promise<void> {
    try {
      await this.#take(chunk);
    } catch (error) {
      this.#isInvalid = true;
      throw error;
    }
  }

  checkComplete(): void {
    if (!this.#complete) throw new Refusal(status.ABORTED, "the snapshot was truncated");
  }

  /** Cleans up after a failed call. If only the connection broke, the received part is kept for a retry. */
  async fail(): Promise<void> {
    const sink = this.#sink;
    const meta = this.#message?.snapshot ?? null;
    if (sink === null || this.#complete) return;
    if (this.#isInvalid || meta === null || this.#bytes === 0) await sink.abort();
    else this.#deps.remains.keep(meta, sink, { bytes: this.#bytes, crc: this.#crc });
  }

  async #take({ body }: SnapshotChunk): Promise<void> {
    if (body === undefined || this.#complete) throw malformed();
    if (body.$case === "header") {
      const message = body.value.message === undefined ? null : decodeMessage(body.value.message);
      if (this.#sink !== null || message === null) throw malformed();
      if (body.value.clusterId !== this.#clusterId) {
        throw new Refusal(status.FAILED_PRECONDITION, "this node belongs to another cluster");
      }
      await this.#begin(message, body.value.fromBytes);
      return;
    }
    if (this.#sink === null || this.#message === null) throw malformed();
    if (body.$case === "data") {
      await this.#sink.write(body.value);
      this.#bytes += body.value.length;
      this.#crc = crc32c(body.value, this.#crc);
      return;
    }
    // This is the trailer, with the size and checksum of the whole snapshot.
    if (body.value.bytes !== this.#bytes || body.value.crc32c !== this.#crc) {
      throw new Refusal(status.DATA_LOSS, "the snapshot's checksum is wrong");
    }
    await this.#sink.commit(this.#message);
    this.#complete = true;
  }

  async #begin(message: Message, fromBytes: number): Promise<void> {
    this.#deps.check(message);
    const meta = message.snapshot;
    if (meta === null) throw malformed();
    const remains = this.#deps.remains.claim(meta, fromBytes);
    if (remains === null && fromBytes > 0) {
      throw new Refusal(status.ABORTED, "the data of an earlier call is gone");
    }
    this.#message = message;
    this.#bytes = remains?.bytes ?? 0;
    this.#crc = remains?.crc ?? 0;
    this.#sink = remains?.sink ?? (await this.#deps.open(message));
  }
}

function malformed(): Refusal {
  return new Refusal(status.INVALID_ARGUMENT, "not a snapshot stream");
}
