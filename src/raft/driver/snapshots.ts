import { errorMessage } from "../../base/errors.ts";
import type { ConfState, Message, SnapshotMeta } from "../core/types.ts";
import type { SnapshotSink } from "../transport/raft-transport.ts";
import type { AppliedBatch, Applier } from "./applier.ts";
import type { DriverContext, LogLimits } from "./options.ts";

/** Maximum number of snapshots sent at the same time. Further ones are reported to the core as failed. */
const MAX_SENDING = 2;
/**
 * A new member can only use a snapshot that lists it as a member. This is how many new snapshots are tried to
 * get one.
 */
const MAX_FRESH_TRIES = 3;

/** Takes, sends and receives snapshots, concurrently with the driver's loop. */
export class Snapshots {
  readonly #context: DriverContext;
  readonly #applier: Applier;
  readonly #signal: AbortSignal;
  #latest: SnapshotMeta | null;
  #entriesSince = 0;
  #bytesSince = 0;
  #taking: Promise<void> | null = null;
  /** The transfers in progress, by the Raft id of their receiver. */
  readonly #sending = new Map<number, Promise<void>>();
  taken = 0;
  sent = 0;
  received = 0;
  failures = 0;

  constructor(
    context: DriverContext,
    deps: { readonly applier: Applier; readonly signal: AbortSignal },
    latest: SnapshotMeta | null,
  ) {
    this.#context = context;
    this.#applier = deps.applier;
    this.#signal = deps.signal;
    this.#latest = latest;
  }

  get #limits(): LogLimits {
    const { options, logLimits } = this.#context;
    return logLimits?.() ?? options;
  }

  /** Makes a snapshot if enough entries were applied since the last one. */
  applied(batch: AppliedBatch): void {
    this.#entriesSince += batch.entries;
    this.#bytesSince += batch.bytes;
    const { snapshotBytes } = this.#context.options;
    const { snapshotEntries } = this.#limits;
    const due = this.#entriesSince >= snapshotEntries || this.#bytesSince >= snapshotBytes;
    if (due && !this.#signal.aborted) void this.#take();
  }

  /** Called when a received snapshot has replaced the log. */
  installed(meta: SnapshotMeta): void {
    this.#latest = meta;
    this.#entriesSince = 0;
    this.#bytesSince = 0;
  }

  /** Sends the snapshot of a `snap` message, and reports the result to the core. */
  send(message: Message): void {
    const { core } = this.#context;
    if (this.#sending.has(message.to) || this.#sending.size >= MAX_SENDING) {
      core.reportSnapshot(message.to, false);
      return;
    }
    const job = this.#send(message).finally(() => this.#sending.delete(message.to));
    this.#sending.set(message.to, job);
  }

  /** Returns the destination of an incoming snapshot, for the transport. */
  async open(message: Message): Promise<SnapshotSink> {
    const { core, storage, log } = this.#context;
    const meta = message.snapshot;
    const status = core.status();
    const stale = meta === null || message.term < status.term || meta.index <= status.commit;
    if (stale) return this.#ignored(message);
    log.info("receiving a snapshot", { from: message.from, index: meta.index });
    const writer = await storage.newSnapshot(meta);
    return {
      write: chunk => writer.write(chunk),
      // If the transfer was interrupted and resumed, `latest` is the message with which it was announced
      // again.
      commit: async (latest = message) => {
        await writer.commit();
        this.received += 1;
        this.#deliver(latest);
      },
      abort: () => writer.abort(),
    };
  }

  async settle(): Promise<void> {
    await this.#taking;
    await Promise.all(this.#sending.values());
  }

  /**
   * A sink that discards a snapshot that is not needed. The core still gets the message and answers
   * with its position in the log, from which the leader continues.
   */
  #ignored(message: Message): SnapshotSink {
    return {
      write: () => Promise.resolve(),
      commit: (latest = message) => {
        this.#deliver(latest);
        return Promise.resolve();
      },
      abort: () => Promise.resolve(),
    };
  }

  #deliver(message: Message): void {
    this.#context.core.step(message);
    this.#context.wake();
  }

  async #send(message: Message): Promise<void> {
    const { core, storage, transport, log } = this.#context;
    let ok = false;
    try {
      const snapshot = await this.#snapshotWithReceiver(message);
      log.info("sending a snapshot", { to: message.to, index: snapshot.index });
      // The transport may iterate more than once, when it resumes a transfer. Each time, the file is read
      // anew from its beginning.
      const chunks = { [Symbol.asyncIterator]: () => iterate(storage.readSnapshot(snapshot)) };
      await transport.sendSnapshot({ ...message, snapshot }, chunks, this.#signal);
      this.sent += 1;
      ok = true;
    } catch (error) {
      this.failures += 1;
      log.warn("a snapshot was not delivered", { to: message.to, error: errorMessage(error) });
    }
    core.reportSnapshot(message.to, ok);
    this.#context.wake();
  }

  /** Returns a snapshot that lists the receiver as a member. Takes a new one if the latest does not. */
  async #snapshotWithReceiver(message: Message): Promise<SnapshotMeta> {
    for (let tries = 0; tries < MAX_FRESH_TRIES; tries += 1) {
      const latest = this.#latest;
      if (latest !== null && hasMember(latest.conf, message.to)) return latest;
      await this.#take();
    }
    throw new Error(`no snapshot names member ${message.to}`);
  }

  /**
   * Makes one snapshot at a time. A failure is not fatal, because the log is kept until a later
   * snapshot succeeds.
   */
  #take(): Promise<void> {
    this.#taking ??= this.#write().finally(() => {
      this.#taking = null;
    });
    return this.#taking;
  }

  async #write(): Promise<void> {
    const { core, storage, stateMachine, log, clock } = this.#context;
    const startMs = clock.monoMs();
    // State, index and membership must be captured together, so there is no await between them.
    const { index, term } = this.#applier;
    const meta: SnapshotMeta = { index, term, conf: core.status().conf };
    this.#entriesSince = 0;
    this.#bytesSince = 0;
    if (index <= (this.#latest?.index ?? 0)) return;
    const chunks = stateMachine.snapshot();
    try {
      const writer = await storage.newSnapshot(meta);
      try {
        for await (const chunk of chunks) await writer.write(chunk);
        await writer.commit();
      } catch (error) {
        await writer.abort();
        throw error;
      }
      const keepFrom = Math.max(1, index - this.#limits.logEntriesForSlowFollowers + 1);
      await storage.compact(meta, keepFrom);
      if (index > (this.#latest?.index ?? 0)) this.#latest = meta;
      core.compact(meta, keepFrom);
      this.taken += 1;
      const tookMs = clock.monoMs() - startMs;
      this.#context.onSnapshot?.(tookMs);
      log.info("took a snapshot", { index, term, tookMs: Math.round(tookMs) });
    } catch (error) {
      this.failures += 1;
      log.error("taking a snapshot failed", { index, error: errorMessage(error) });
    }
  }
}

function hasMember(conf: ConfState, raftId: number): boolean {
  return (
    conf.voters.includes(raftId) ||
    conf.learners.includes(raftId) ||
    conf.votersOutgoing.includes(raftId)
  );
}

function iterate<T>(values: AsyncIterable<T>): AsyncIterator<T> {
  return values[Symbol.asyncIterator]();
}
