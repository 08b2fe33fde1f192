import type { Clock } from "../../base/clock.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import { firstOf } from "../../base/first-of.ts";
import { LinkedController } from "../../base/linked-controller.ts";
import type { Commit } from "../../model/state/change.ts";
import type { StateStore, WatchEvent } from "../ports.ts";
import { changesOf, snapshotOf } from "./core/changes.ts";

/**
 * The feed is the stream behind `GET /swarmd/v1/watch`, from which the command line and the web UI follow
 * the cluster (docs/design/feed.md).
 *
 * A new reader first gets a snapshot: a `reset` line, a line for each object, and a `ready` line. A reader
 * that reconnects gets a `resumed` line and the commits that it missed, if they are still kept.
 */

/** Number of recent commits to keep. A reader that missed no more can resume without a snapshot. */
const KEPT_COMMITS = 2_000;
/** Limit of commits that wait for a slow reader. Above it, the reader gets a new snapshot. */
const MAX_WAITING_COMMITS = 1_000;
const STATUS_EVERY_MS = 1_000;
/** Without changes, a line is sent at this interval to show that the manager runs. */
const ALIVE_EVERY_MS = 10_000;
/** A snapshot yields to the event loop after this many objects. */
const OBJECTS_PER_SLICE = 200;

/** The leader, and the managers that answer. */
export interface FeedStatus {
  /** Node id of the leader; empty if there is none. Then the state may be old. */
  readonly leader: string;
  readonly managers: readonly { readonly nodeId: string; readonly reachable: boolean }[];
}

export interface FeedDeps {
  readonly store: Pick<StateStore, "view" | "watch" | "onCommit" | "onRestore">;
  readonly status: () => FeedStatus;
  readonly clock: Clock;
  /** Yields to the event loop. */
  readonly pause: () => Promise<void>;
}

/** Sends the state of the cluster and then every change, as lines of JSON. */
export class Feed {
  readonly #deps: FeedDeps;
  readonly #recent: Commit[] = [];
  /** The text of each commit, which all readers share. */
  readonly #texts = new WeakMap<Commit, string>();
  readonly #stops: readonly (() => void)[];
  readonly #closed = new AbortController();

  constructor(deps: FeedDeps) {
    this.#deps = deps;
    this.#stops = [
      deps.store.onCommit(commit => {
        this.#recent.push(commit);
        if (this.#recent.length > KEPT_COMMITS) this.#recent.shift();
      }),
      deps.store.onRestore(() => {
        this.#recent.length = 0;
      }),
    ];
  }

  /**
   * Streams the feed until the signal aborts or this manager stops.
   *
   * @param since - `index` of the last line that the reader has seen; null for none.
   * @param cluster - id of the cluster that the reader has seen; empty if unknown.
   */
  async *open(
    since: number | null,
    signal: AbortSignal,
    cluster = "",
  ): AsyncGenerator<string, void> {
    const { store } = this.#deps;
    const watch = store.watch({ maxCommits: MAX_WAITING_COMMITS });
    const end = (): void => watch.close();
    const both = new LinkedController(signal, this.#closed.signal);
    both.signal.addEventListener("abort", end, { once: true });
    if (both.signal.aborted) end();
    try {
      const isOtherCluster = cluster !== "" && cluster !== this.#cluster;
      const missed = since === null || isOtherCluster ? null : this.#commitsAfter(since);
      // The watch is opened first, so that no commit is lost. The snapshot or the missed commits bring the
      // reader up to this index, so the watch's commits up to it are skipped.
      let index = store.view.index;
      if (missed === null) yield* this.#snapshot();
      else yield this.#readyLine("resumed", since ?? 0) + missed.map(this.#textOf).join("");
      for await (const event of this.#withStatus(watch)) {
        // A string is a status line. "resync" means that commits were lost, so the reader starts over.
        if (typeof event === "string") yield event;
        else if (event.kind === "resync") {
          index = store.view.index;
          yield* this.#snapshot();
        } else if (event.commit.index > index) yield this.#textOf(event.commit);
      }
    } finally {
      both.unlink();
      watch.close();
    }
  }

  /** Empty before the cluster is founded. */
  get #cluster(): string {
    const [cluster] = this.#deps.store.view.table("cluster").all();
    return cluster?.id ?? "";
  }

  #readyLine(kind: "ready" | "resumed", index: number): string {
    return line({ kind, index, ...(this.#cluster !== "" && { cluster: this.#cluster }) });
  }

  /** Closes the feed and ends all readers, which would otherwise see a state that never changes. */
  close(): void {
    this.#closed.abort();
    for (const stop of this.#stops) stop();
  }

  readonly #textOf = (commit: Commit): string => {
    return this.#texts.getOrInsertComputed(commit, () => {
      const { index, nowMs, by } = commit;
      return changesOf(commit)
        .map(change => line({ ...change, index, atMs: nowMs, by }))
        .join("");
    });
  };

  /** The commits after `index`. Null if some of them are no longer kept. */
  #commitsAfter(index: number): readonly Commit[] | null {
    const now = this.#deps.store.view.index;
    const [oldest] = this.#recent;
    if (index === now) return [];
    // The reader is ahead of this manager, or the commit after its index is not kept.
    if (index > now || oldest === undefined || oldest.index > index + 1) return null;
    return this.#recent.filter(commit => commit.index > index);
  }

  async *#snapshot(): AsyncGenerator<string, void> {
    const { store, pause } = this.#deps;
    const { index } = store.view;
    const changes = snapshotOf(store.view);
    let text = line({ kind: "reset", index });
    let objects = 0;
    for (const change of changes) {
      text += line(change);
      objects += 1;
      if (objects % OBJECTS_PER_SLICE !== 0) continue;
      yield text;
      text = "";
      await pause();
    }
    yield text + this.#readyLine("ready", index);
  }

  /** Adds a status line to the events whenever the status changes, and at least every `ALIVE_EVERY_MS`. */
  async *#withStatus(events: AsyncIterable<WatchEvent>): AsyncGenerator<WatchEvent | string, void> {
    const { clock, status } = this.#deps;
    const iterator = events[Symbol.asyncIterator]();
    let next = iterator.next();
    let sent: FeedStatus | null = null;
    let sentAtMs = 0;
    for (;;) {
      const now = status();
      if (!deepEqual(sent, now) || clock.monoMs() - sentAtMs >= ALIVE_EVERY_MS) {
        sent = now;
        sentAtMs = clock.monoMs();
        yield line({ kind: "status", atMs: clock.nowMs(), ...now });
      }
      const result = await nullAfter(next, clock, STATUS_EVERY_MS);
      if (result === null) continue;
      if (result.done === true) return;
      yield result.value;
      // The reader starts over after a resync, so send the status again.
      if (result.value.kind === "resync") sent = null;
      next = iterator.next();
    }
  }
}

function line(value: object): string {
  return `${JSON.stringify(value)}\n`;
}

/** Waits for the promise, or returns null after `waitMs`. The promise can then be awaited again. */
async function nullAfter<T>(promise: Promise<T>, clock: Clock, waitMs: number): Promise<T | null> {
  const passed = Promise.withResolvers<null>();
  using _timer = clock.setTimer("feed", waitMs, () => passed.resolve(null));
  return await firstOf([promise, passed.promise]);
}
