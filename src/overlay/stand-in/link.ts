import { spawn } from "node:child_process";
import { connect, type Socket } from "node:net";
import type { Clock } from "../../base/clock.ts";
import { errnoOf, errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import { unprotected } from "../../system/files/oom-score.ts";

/**
 * The shell waits until its stdin closes, which also happens if the daemon is killed. It then starts the
 * stand-in, unless its script (`$0`) is gone because swarmd was uninstalled.
 */
const WAIT_AND_START = 'read -r _; [ -e "$0" ] && exec "$@"';
const HANDOVER_LIMIT_MS = 10_000;

export interface StandInLinkOptions {
  readonly script: string;
  readonly args: readonly string[];
  readonly socketPath: string;
}

export interface StandInLinkDeps {
  readonly clock: Clock;
  readonly logger: Logger;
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

/**
 * The daemon's side of the *stand-in*, a small process that answers the DNS queries of containers while
 * the daemon is stopped (stand-in.ts). At its start, the daemon takes over from the running stand-in, and
 * leaves a shell waiting that starts the next one when the daemon ends.
 */
export class StandInLink {
  readonly #options: StandInLinkOptions;
  readonly #deps: StandInLinkDeps;
  /** The connection to the stand-in that the previous daemon left. That stand-in runs while this is open. */
  #connection: Socket | null = null;
  #isReleased = false;
  /** Starts the next stand-in and waits until it is ready. Null until `takeOver` has prepared its shell. */
  #startNext: (() => Promise<unknown>) | null = null;
  #connected: Promise<void> | null = null;

  constructor(options: StandInLinkOptions, deps: StandInLinkDeps) {
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Opens one of the daemon's name servers with `open`. A running stand-in keeps serving the same port
   * meanwhile, so no query is lost. The first call also prepares the stand-in for this daemon's end.
   */
  async takeOver<T>(open: () => Promise<T>): Promise<T> {
    this.#startNext ??= this.#prepareNext();
    this.#connected ??= this.keep();
    await this.#connected;
    try {
      return await open();
    } catch (error) {
      // STORED(0.6): its stand-in does not share the port. A newline asks it to close its name servers, and
      // the caller then tries again.
      if (error instanceof Error && errnoOf(error.cause) === "EADDRINUSE")
        this.#connection?.write("\n");
      throw error;
    }
  }

  /** Keeps a running stand-in alive, which would otherwise end as soon as the plugin's socket is open. */
  async keep(): Promise<void> {
    try {
      this.#connection ??= await connectIfServed(this.#options.socketPath);
    } catch (error) {
      this.#warn(error);
    }
    if (this.#isReleased) this.#connection?.destroy();
  }

  /**
   * Lets the stand-in end once `programmed` says that the kernel has the leader's current routes. If that
   * takes too long, it ends anyway, because it answers from saved tables that become more and more outdated.
   */
  releaseAfter(programmed: Promise<void>): void {
    if (this.#isReleased) return;
    void this.#isInTime(programmed).then(() => {
      this.#isReleased = true;
      this.#connection?.destroy();
    });
  }

  /**
   * Starts the next stand-in as the daemon stops. Resolves when it answers names, or has found that it is not
   * needed.
   */
  async handOver(): Promise<void> {
    this.#connection?.destroy();
    if (this.#startNext === null || (await this.#isInTime(this.#startNext()))) return;
    this.#warn(new Error(`it has not started within ${HANDOVER_LIMIT_MS} ms`));
  }

  #isInTime(work: Promise<unknown>): Promise<boolean> {
    return new Promise(resolve => {
      const timer = this.#deps.clock.setTimer("stand-in", HANDOVER_LIMIT_MS, () => resolve(false));
      void Promise.allSettled([work]).then(() => {
        timer.cancel();
        resolve(true);
      });
    });
  }

  /** Starts the waiting shell. Returns a function that starts the stand-in and waits until it is ready. */
  #prepareNext(): () => Promise<unknown> {
    const { script, args } = this.#options;
    const command = [process.execPath, ...process.execArgv, script, ...args];
    // `unprotected`: the shell does not inherit the daemon's protection from the OOM killer.
    const shell = unprotected(() =>
      spawn("sh", ["-c", WAIT_AND_START, script, ...command], {
        stdio: ["pipe", "pipe", "inherit"],
        detached: true,
      }),
    );
    shell.on("error", this.#warn).stdin.on("error", this.#warn);
    shell.unref();
    const ready = new Promise(resolve => shell.stdout.once("data", resolve).once("close", resolve));
    return () => {
      shell.stdin.end();
      return ready.finally(() => shell.stdout.destroy());
    };
  }

  readonly #warn = (error: unknown): void => {
    const facts = { error: errorMessage(error) };
    this.#deps.logger.warn("the stand-in for overlay networks does not work", facts);
  };
}
