import type { Clock, Timer } from "../base/clock.ts";
import { deepEqual } from "../base/deep-equal.ts";
import { errorMessage } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import type { ServiceSpec } from "../model/api/service-spec.ts";
import { reportsListening } from "../model/service/listening.ts";
import { readService } from "../model/service/read-service.ts";
import { nextReadingMs, type PortWaiter, stillAwaited, undeclaredWaitMs } from "./core/start-up.ts";
import type { Executor } from "./executor.ts";

export interface PortWatchDeps {
  readonly executor: Pick<Executor, "listeningPorts">;
  readonly waiter: () => PortWaiter;
  readonly onChange: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Reads on which TCP ports a task listens, for as long as its process lives. */
export class PortWatch {
  readonly #spec: ServiceSpec;
  readonly #deps: PortWatchDeps;
  #process = { pid: 0, sinceMs: 0 };
  #timer: Timer | undefined;
  #ports: readonly number[] | null = null;
  #isWaitOver = false;

  constructor(spec: ServiceSpec, deps: PortWatchDeps) {
    this.#spec = spec;
    this.#deps = deps;
  }

  /** Null until they have been read for the present process. */
  get ports(): readonly number[] | null {
    return this.#ports;
  }

  /** Those of a task's awaited ports that it must still open, or keep open, to become ready. */
  stillAwaited(awaited: readonly number[]): readonly number[] {
    return stillAwaited(this.#spec, awaited, this.#ports, this.#isWaitOver);
  }

  /** Watches this process from now on. With 0 it stops. */
  follow(pid: number): void {
    if (pid === this.#process.pid) return;
    this.#process = { pid, sinceMs: this.#deps.clock.monoMs() };
    this.#ports = null;
    this.#isWaitOver = false;
    this.readNow();
  }

  /** Reads the ports now instead of at the next scheduled time. */
  readNow(): void {
    this.#timer?.cancel();
    // Replacing the object makes `#read` discard a result that is in flight.
    this.#process = { ...this.#process };
    if (this.#process.pid !== 0 && reportsListening(readService(this.#spec))) void this.#read();
  }

  async #read(): Promise<void> {
    const { executor, clock, logger, waiter, onChange } = this.#deps;
    const followed = this.#process;
    const ports = await executor.listeningPorts(followed.pid).catch((error: unknown) => {
      logger.info("cannot read the ports of a task", { error: errorMessage(error) });
      return this.#ports;
    });
    if (followed !== this.#process) return;
    const watchedMs = clock.monoMs() - followed.sinceMs;
    const isWaitOver = watchedMs >= undeclaredWaitMs(ports ?? []);
    const hasChanged = !deepEqual(ports, this.#ports) || isWaitOver !== this.#isWaitOver;
    this.#ports = ports;
    this.#isWaitOver = isWaitOver;
    const delayMs = nextReadingMs(this.#spec, ports ?? [], watchedMs, waiter());
    this.#timer = clock.setTimer("listening ports", delayMs, () => void this.#read());
    if (hasChanged) onChange();
  }
}
