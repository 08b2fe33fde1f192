import type { Clock, Timer } from "../../base/clock.ts";
import type { TaskState } from "../../model/state/task-state.ts";
import type { NodeMessage } from "../../rpc/gen/swarmd/v1/dispatcher.ts";
import type { SessionTimers } from "./session-timers.ts";
import type { StatusOutbox } from "./status-outbox.ts";

/** States that are reported within this time share one message. */
const GATHER_MS = 5;
/** Intermediate states that nobody waits for. They are delayed, to share a message with the next state. */
const TRANSIENT_STATES: ReadonlySet<TaskState> = new Set(["accepted", "preparing", "starting"]);
const TRANSIENT_GATHER_MS = 50;
/** In large clusters, states are batched for this share of `spreadMs`, to spare the manager messages. */
const GATHER_SHARE = 0.005;
const TRANSIENT_GATHER_SHARE = 0.1;

export interface StatusSenderDeps {
  readonly outbox: StatusOutbox;
  readonly timers: SessionTimers;
  readonly clock: Clock;
  readonly write: (message: NodeMessage) => void;
}

/**
 * Sends states from the outbox over one session. States that somebody waits for are sent soon, and
 * the others share a message, because each write costs all managers.
 */
export class StatusSender {
  readonly #deps: StatusSenderDeps;
  #spreadMs = 0;
  #timer: Timer | null = null;
  #dueMs = 0;

  constructor(deps: StatusSenderDeps) {
    this.#deps = deps;
  }

  /** Sets the jitter from the manager's welcome, which grows with the size of the cluster. */
  setSpread(spreadMs: number): void {
    this.#spreadMs = spreadMs;
  }

  /** Sends states that are due, and from now on new ones. */
  start(): void {
    this.#deps.outbox.onReport(({ status }) => {
      const isTransient = TRANSIENT_STATES.has(status.state);
      const leastMs = isTransient ? TRANSIENT_GATHER_MS : GATHER_MS;
      const share = isTransient ? TRANSIENT_GATHER_SHARE : GATHER_SHARE;
      this.#schedule(Math.max(leastMs, this.#spreadMs * share));
    });
    this.#flush();
  }

  stop(): void {
    this.#deps.outbox.onReport(() => undefined);
    this.#timer?.cancel();
  }

  #schedule(withinMs: number): void {
    const { clock, timers } = this.#deps;
    const dueMs = clock.monoMs() + withinMs;
    if (this.#timer !== null && this.#dueMs <= dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = timers.after("status-flush", withinMs, () => {
      this.#timer = null;
      this.#flush();
    });
  }

  #flush(): void {
    const { outbox, write } = this.#deps;
    for (let batch = outbox.take(); batch !== null; batch = outbox.take()) {
      const { sequence, updatesJson } = batch;
      write({ body: { $case: "statuses", value: { sequence, updatesJson: [...updatesJson] } } });
    }
  }
}
