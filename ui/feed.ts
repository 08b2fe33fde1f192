import { LineSplitter } from "../src/base/lines.ts";
import { type FeedLine, Picture } from "../src/state/feed/core/picture.ts";
import { call, openStream } from "./access.ts";
import { TaskLives } from "./core/life.ts";

/** Shortest time between two renders of the page. */
const DRAW_EVERY_MS = 200;
/** The manager sends its status every 10 s. After a longer silence the connection is dead. */
const SILENCE_MS = 25_000;
const RETRY_MS = 1_000;

/** Reads the change feed and keeps the cluster's state for the page. Reconnects after a break. */
export class ClusterFeed {
  /** The state that the page shows. */
  picture = new Picture();
  /** Increases with each change of `picture`. */
  changes = 0;
  readonly lives = new TaskLives();
  /** Why the feed is interrupted, or an empty string. */
  trouble = "";
  /** The state being read. It replaces `picture` when it is complete. */
  #next = this.picture;
  #listener: () => void = () => undefined;
  #clockAheadMs = 0;
  #drawing = 0;
  #drawnAtMs = -DRAW_EVERY_MS;
  #silence = 0;

  /** Calls `listener` after changes of `picture` or `trouble`. */
  start(listener: () => void): void {
    this.#listener = listener;
    this.#connect();
  }

  #connect(): void {
    this.#next = this.picture;
    const query = new URLSearchParams(this.picture.continuation);
    const socket = openStream(`/swarmd/v1/watch?${query}`);
    const splitter = new LineSplitter();
    const hear = (): void => {
      clearTimeout(this.#silence);
      this.#silence = window.setTimeout(() => socket.close(), SILENCE_MS);
    };
    hear();
    socket.onmessage = ({ data }) => {
      hear();
      const lines = splitter.push(new Uint8Array(data as ArrayBuffer));
      for (const line of lines) this.#apply(JSON.parse(line) as FeedLine);
    };
    socket.onclose = ({ reason }) => {
      clearTimeout(this.#silence);
      setTimeout(() => this.#connect(), RETRY_MS);
      this.#explain(reason);
    };
  }

  /**
   * Browsers hide the reason of a refused WebSocket, and that of a closed one is cut after 123 bytes.
   * So this asks by a plain request that only managers answer.
   */
  #explain(reason: string): void {
    call("GET", "/nodes/self").then(
      () => this.#fail(reason || "The connection was lost."),
      (error: Error) => {
        const isAway = error instanceof TypeError;
        this.#fail(isAway ? "`swarmd ui` does not answer: is it still running?" : error.message);
      },
    );
  }

  #fail(trouble: string): void {
    this.trouble = trouble;
    this.#draw();
  }

  /** The time by the manager's clock, which may differ from the browser's. */
  nowMs(): number {
    return Date.now() + this.#clockAheadMs;
  }

  #apply(line: FeedLine): void {
    if (line.kind === "status") this.#clockAheadMs = line.atMs - Date.now();
    if (line.kind === "reset") this.#next = new Picture();
    const change = this.#next.apply(line);
    if (change !== null) this.lives.note(change);
    if (!this.#next.isWhole) return;
    this.picture = this.#next;
    this.changes += 1;
    this.trouble = "";
    this.#draw();
  }

  #draw(): void {
    if (this.#drawing !== 0) return;
    const waitMs = Math.max(0, this.#drawnAtMs + DRAW_EVERY_MS - performance.now());
    this.#drawing = window.setTimeout(() => {
      this.#drawing = 0;
      this.#drawnAtMs = performance.now();
      this.#listener();
    }, waitMs);
  }
}
