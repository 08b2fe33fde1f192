import { crc32c } from "node:zlib";
import { type ClientWritableStream, Metadata, status } from "@grpc/grpc-js";
import { withSignal } from "../../base/async.ts";
import { type Clock, sleep, type Timer } from "../../base/clock.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import type { RaftClient, SnapshotChunk } from "../../rpc/gen/swarmd/v1/raft.ts";
import type { Message } from "../core/types.ts";
import { encodeMessage, metaToWire } from "./codec.ts";
import type { SnapshotPart } from "./snapshot-receiver.ts";

/** If the receiver accepts nothing for this long, the transfer has failed. */
export const SNAPSHOT_IDLE_MS = 30_000;
/** Size of the messages, far below gRPC's default limit of 4 MiB. */
const CHUNK_BYTES = 256 << 10;

/** Delay before a broken transfer is resumed. */
const RETRY_MS = 500;
/** Attempts in a row without progress before the transfer has failed. */
const MAX_TRIES = 3;
/** The receiver must report what it has within this time. */
const ASK_TIMEOUT_MS = 5_000;
/** Refusals after which another attempt would have the same result. */
const PERMANENT_REFUSALS: ReadonlySet<unknown> = new Set([
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.FAILED_PRECONDITION,
  status.DATA_LOSS,
  status.UNIMPLEMENTED,
]);

export interface SnapshotJob {
  readonly clusterId: string;
  readonly message: Message;
  /** The snapshot's content. It may be iterated several times. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

export interface SnapshotSenderDeps {
  /** Returns a new connection for each attempt. */
  readonly dial: () => RaftClient;
  readonly clock: Clock;
}

/**
 * Streams one snapshot in a separate call, as fast as the receiver writes it. Resolves when the
 * receiver has it on disk. A broken transfer continues with the part that the receiver lacks.
 */
export async function sendSnapshot(
  job: SnapshotJob,
  deps: SnapshotSenderDeps,
  signal: AbortSignal,
): Promise<void> {
  let furthest = 0;
  for (let tries = 1; ; tries += 1) {
    const client = deps.dial();
    try {
      const part = await withSignal(askForPart(client, job, deps.clock), signal);
      // The receiver has more than ever before, so the last attempt made progress and the count restarts.
      if (part.bytes > furthest) tries = 1;
      furthest = Math.max(furthest, part.bytes);
      await sendRest(job, part, { client, clock: deps.clock, signal });
      return;
    } catch (error) {
      if (signal.aborted || tries >= MAX_TRIES || isPermanent(error)) {
        throw new SwarmError("unavailable", `snapshot not sent: ${errorMessage(error)}`, {}, error);
      }
    } finally {
      client.close();
    }
    await sleep(deps.clock, RETRY_MS, signal);
  }
}

/** Whether a retry is useless. Network errors come from gRPC, so a SwarmError is one of this side's own. */
function isPermanent(error: unknown): boolean {
  if (isSwarmError(error)) return true;
  return error instanceof Error && "code" in error && PERMANENT_REFUSALS.has(error.code);
}

/** Asks the receiver how much of this snapshot it has kept from an earlier attempt. */
function askForPart(client: RaftClient, job: SnapshotJob, clock: Clock): Promise<SnapshotPart> {
  const { clusterId, message } = job;
  const snapshot = message.snapshot === null ? undefined : metaToWire(message.snapshot);
  const deadline = clock.nowMs() + ASK_TIMEOUT_MS;
  return new Promise((resolve, reject) => {
    client.probe({ clusterId, snapshot }, new Metadata(), { deadline }, (error, reply) => {
      if (error !== null) reject(error);
      else if (reply.raftId === message.to) {
        resolve({ bytes: reply.snapshotBytes, crc: reply.snapshotCrc32c });
      } else {
        reject(new SwarmError("unavailable", `member ${reply.raftId} runs there now`));
      }
    });
  });
}

async function sendRest(
  job: SnapshotJob,
  part: SnapshotPart,
  deps: { readonly client: RaftClient; readonly clock: Clock; readonly signal: AbortSignal },
): Promise<void> {
  const fromBytes = part.bytes > 0 && (await beginsWith(job.chunks, part)) ? part.bytes : 0;
  const reply = Promise.withResolvers<void>();
  // The call may fail before anything awaits the reply, which must not count as an unhandled rejection.
  reply.promise.catch(() => undefined);
  const call = deps.client.installSnapshot(error => {
    if (error === null) reply.resolve();
    else reply.reject(error);
  });
  const transfer = new Transfer(call, reply, deps.clock);
  try {
    await withSignal(transfer.run(job, fromBytes), deps.signal);
  } catch (error) {
    call.cancel();
    throw error;
  } finally {
    transfer.stop();
  }
}

/**
 * Whether the bytes that the receiver has kept are the beginning of these chunks. Equal index and term do
 * not prove that: the bytes may come from an earlier leader, which encoded the same state differently.
 */
async function beginsWith(chunks: AsyncIterable<Uint8Array>, part: SnapshotPart): Promise<boolean> {
  let bytes = 0;
  let crc = 0;
  for await (const chunk of chunks) {
    const some = chunk.subarray(0, part.bytes - bytes);
    bytes += some.length;
    crc = crc32c(some, crc);
    if (bytes === part.bytes) return crc === part.crc;
  }
  return false;
}

class Transfer {
  readonly #call: ClientWritableStream<SnapshotChunk>;
  readonly #reply: PromiseWithResolvers<void>;
  readonly #clock: Clock;
  #watchdog: Timer | null = null;
  #drained: PromiseWithResolvers<void> | null = null;

  constructor(
    call: ClientWritableStream<SnapshotChunk>,
    reply: PromiseWithResolvers<void>,
    clock: Clock,
  ) {
    this.#call = call;
    this.#reply = reply;
    this.#clock = clock;
    call.on("drain", () => this.#drained?.resolve());
    call.on("error", error => reply.reject(error));
  }

  /** Sends header, data and trailer. Skips the first `fromBytes` of the data, which the receiver has. */
  async run({ clusterId, message, chunks }: SnapshotJob, fromBytes: number): Promise<void> {
    const wire = encodeMessage(message) ?? undefined;
    await this.#write({
      body: { $case: "header", value: { clusterId, message: wire, fromBytes } },
    });
    let bytes = 0;
    let crc = 0;
    for await (const chunk of chunks) {
      // The number of this chunk's bytes that the receiver has. They still count for the trailer's
      // checksum.
      const known = Math.min(chunk.length, Math.max(0, fromBytes - bytes));
      crc = crc32c(chunk, crc);
      bytes += chunk.length;
      for (let at = known; at < chunk.length; at += CHUNK_BYTES) {
        const length = Math.min(CHUNK_BYTES, chunk.length - at);
        const value = Buffer.from(chunk.buffer, chunk.byteOffset + at, length);
        await this.#write({ body: { $case: "data", value } });
      }
    }
    await this.#write({ body: { $case: "trailer", value: { bytes, crc32c: crc } } });
    this.#call.end();
    await this.#reply.promise;
  }

  stop(): void {
    this.#watchdog?.cancel();
  }

  async #write(chunk: SnapshotChunk): Promise<void> {
    this.#watchdog?.cancel();
    this.#watchdog = this.#clock.setTimer("raft snapshot", SNAPSHOT_IDLE_MS, () => {
      this.#reply.reject(new Error(`the receiver took nothing for ${SNAPSHOT_IDLE_MS} ms`));
    });
    if (this.#call.write(chunk)) return;
    this.#drained = Promise.withResolvers();
    await firstOf([this.#drained.promise, this.#reply.promise]);
  }
}
