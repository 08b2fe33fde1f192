import { LineSplitter } from "../src/base/lines.ts";
import { type FeedLine, Picture } from "../src/state/feed/core/picture.ts";
import { openStream, SILENCE_MS, SILENT_TEXT, whyRefused } from "./access.ts";
import { TaskLives } from "./core/life.ts";
import { Throttle } from "./throttle.ts";

/** Shortest time between two renders of the page. */
const DRAW_EVERY_MS = 200;
const RETRY_MS = 1_000;
const PATH = "/swarmd/v1/watch";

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
  readonly #drawing = new Throttle(DRAW_EVERY_MS, () => this.#listener());
  #silence = 0;
  #isExplaining = false;

  /** Calls `listener` after changes of `picture` or `trouble`. */
  start(listener: () => void): void {
    this.#listener = listener;
    this.#connect();
  }

  #connect(): void {
    this.#next = this.picture;
    const query = new URLSearchParams(this.picture.continuation);
    const socket = openStream(`${PATH}?${query}`);
    const splitter = new LineSplitter();
    const end = (trouble: string): void => {
      clearTimeout(this.#silence);
      socket.onmessage = null;
      socket.onclose = null;
      socket.close();
      this.#fail(trouble);
      setTimeout(() => this.#connect(), RETRY_MS);
    };
    const hear = (): void => {
      clearTimeout(this.#silence);
      this.#silence = window.setTimeout(() => end(SILENT_TEXT), SILENCE_MS);
    };
    hear();
    socket.onmessage = ({ data }) => {
      hear();
      const lines = splitter.push(new Uint8Array(data as ArrayBuffer));
      for (const line of lines) this.#apply(JSON.parse(line) as FeedLine);
    };
    socket.onclose = () => {
      end(this.trouble || "The connection was lost.");
      void this.#explain();
    };
  }

  /** Replaces `trouble` with the reason, unless the feed is back by then. */
  async #explain(): Promise<void> {
    if (this.#isExplaining) return;
    this.#isExplaining = true;
    const reason = await whyRefused(PATH);
    this.#isExplaining = false;
    if (reason !== "" && this.trouble !== "") this.#fail(reason);
  }

  #fail(trouble: string): void {
    this.trouble = trouble;
    this.#drawing.ask();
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
    this.#drawing.ask();
  }
}
