import { type ChildProcess, spawn } from "node:child_process";
import { connect, type Socket } from "node:net";
import { errnoOf, errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { unprotected } from "../../files/oom-score.ts";

/** The shell waits for the end of its input. An ordinary restart of the daemon then needs no stand-in. */
const WAIT_AND_START = 'read -r _; sleep 2; [ -e "$0" ] && exec "$@"';
const HANDOVER_LIMIT_MS = 5_000;

export interface StandInLinkOptions {
  readonly script: string;
  readonly args: readonly string[];
  readonly socketPath: string;
}

/** Null if no program listens there. */
export function connectIfServed(path: string): Promise<Socket | null> {
  return new Promise((resolve, reject) => {
    const socket = connect(path, () => resolve(socket));
    socket.on("error", error => {
      if (["ENOENT", "ECONNREFUSED"].includes(errnoOf(error))) resolve(null);
      else reject(error);
    });
  });
}

/** The daemon's side of the stand-in (docs/design/overlay.md). */
export class StandInLink {
  readonly #options: StandInLinkOptions;
  readonly #logger: Logger;
  /** The stand-in ends with these connections. */
  readonly #held = new Set<Socket>();
  #isReleased = false;
  #starter: ChildProcess | null = null;

  constructor(options: StandInLinkOptions, { logger }: { readonly logger: Logger }) {
    this.#options = options;
    this.#logger = logger;
  }

  /** Makes a running stand-in close its name servers, and has the next one start after this daemon. */
  async takeNames(): Promise<void> {
    this.#starter ??= this.#newStarter();
    const socket = await connectIfServed(this.#options.socketPath);
    if (socket === null) return;
    await new Promise(resolve => {
      socket
        .once("data", resolve)
        .once("close", resolve)
        .once("timeout", () => resolve(null));
      socket.setTimeout(HANDOVER_LIMIT_MS).write("\n");
    });
    if (this.#isReleased) socket.destroy();
    else this.#held.add(socket);
  }

  /** The kernel has the leader's present routes, so the stand-in can remove its own. */
  release(): void {
    this.#isReleased = true;
    for (const socket of this.#held) socket.destroy();
    this.#held.clear();
  }

  /** The daemon answers no more names. */
  close(): void {
    this.release();
    this.#starter?.stdin?.end();
  }

  #newStarter(): ChildProcess {
    const { script, args } = this.#options;
    const command = [process.execPath, ...process.execArgv, script, ...args];
    const starter = unprotected(() =>
      spawn("sh", ["-c", WAIT_AND_START, script, ...command], {
        stdio: ["pipe", "ignore", "inherit"],
        detached: true,
      }),
    );
    const warn = (error: unknown): void =>
      this.#logger.warn("cannot prepare the stand-in for overlay networks", {
        error: errorMessage(error),
      });
    starter.on("error", warn).stdin.on("error", warn);
    starter.unref();
    return starter;
  }
}
