import { type Readable, Transform } from "node:stream";
import { formatBytes } from "../../src/model/service/resources.ts";
import type { CliContext } from "../context.ts";
import { Progress } from "./progress.ts";

const BAR_CHARS = 30;
const DRAW_EVERY_MS = 100;

/** Shows how much of all archives has gone to the manager: as a bar at a terminal, else in reminders. */
export class SendMeter {
  readonly #context: CliContext;
  readonly #progress: Progress;
  readonly #archives: { sent: number; expected: number }[] = [];
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(context: CliContext, isQuiet: boolean) {
    this.#context = context;
    this.#progress = new Progress(context, isQuiet);
  }

  /** Passes an archive on. `expected` stands for its size until its end shows the real one. */
  count(archive: Readable, expected: number): Readable {
    const own = { sent: 0, expected };
    this.#archives.push(own);
    const counted = new Transform({
      transform: (bytes: Buffer, _, done) => {
        own.sent += bytes.length;
        if (this.#context.nowMs() >= this.#dueMs) this.#show();
        done(null, bytes);
      },
      flush: done => {
        own.expected = own.sent;
        this.#show();
        done();
      },
    });
    this.#show();
    return archive.on("error", error => counted.destroy(error)).pipe(counted);
  }

  /** Says what happens before an archive can be sent. */
  waitsFor(reason: string): void {
    this.#progress.draw([`Waiting: ${reason}`]);
    this.#progress.remind(reason);
  }

  /** Prints a line that the bar does not overwrite. */
  warn(line: string): void {
    this.#progress.erase();
    this.#context.warn(line);
  }

  end(): void {
    this.#progress.erase();
  }

  #show(): void {
    this.#dueMs = this.#context.nowMs() + DRAW_EVERY_MS;
    const sent = this.#archives.reduce((sum, archive) => sum + archive.sent, 0);
    const all = this.#archives.reduce(
      (sum, archive) => sum + Math.max(archive.sent, archive.expected),
      0,
    );
    const bar = "=".repeat(Math.floor((BAR_CHARS * sent) / Math.max(all, 1))).padEnd(BAR_CHARS);
    const amount = `${formatBytes(sent)} of ${formatBytes(all)}`;
    this.#progress.draw([`Sending [${bar}] ${amount}`]);
    this.#progress.remind(`the manager must load the images and files (${amount} sent)`);
  }
}
