import type { Clock } from "../base/clock.ts";
import type { ContainerView } from "./core/container-view.ts";
import type { EngineRun } from "./executor.ts";

/**
 * An outage may have begun this long before it was noticed. A clean shutdown first stops the
 * containers and waits for them (dockerd's `shutdown-timeout`, 15 s by default).
 */
const ENGINE_STOP_WINDOW_MS = 20_000;
/** The exit code that an Engine gives at its start to containers that ended without it. */
const LOST_EXIT_CODE = 255;
/** Several are remembered, because an Engine may fail again before all containers are inspected. */
const MAX_OUTAGES = 16;

interface Outage {
  readonly lostAtMs: number;
  /** Infinity while it goes on. */
  readonly backAtMs: number;
}

/** Remembers when the Engine was away, to tell whether a container ended by itself. */
export class EngineOutage {
  readonly #clock: Clock;
  /** By the monotonic clock, because the other one may be corrected after the start. */
  readonly #bootedAtMonoMs: number;
  readonly #startedAtMs: number;
  #firstAnswerAtMs = Number.POSITIVE_INFINITY;
  /** When the present Engine started, by the monotonic clock. */
  #engineSinceMonoMs = Number.NEGATIVE_INFINITY;
  /** Null until an Engine has answered. */
  #keepsContainers: boolean | null = null;
  /** The newest is the last. */
  #outages: readonly Outage[] = [];

  /** `bootedAtMs`: when this host started, epoch ms; 0 = unknown. */
  constructor(
    { bootedAtMs }: { readonly bootedAtMs: number },
    { clock }: { readonly clock: Clock },
  ) {
    this.#clock = clock;
    this.#startedAtMs = clock.nowMs();
    const isKnown = bootedAtMs > 0;
    const upMs = isKnown ? this.#startedAtMs - bootedAtMs : Number.POSITIVE_INFINITY;
    this.#bootedAtMonoMs = clock.monoMs() - upMs;
  }

  /** Whether the Engine is away now. */
  get ongoing(): boolean {
    return this.#outages.at(-1)?.backAtMs === Number.POSITIVE_INFINITY;
  }

  /** Whether the Engine may have `live-restore`, so that containers can complete without it. */
  get mayKeepContainers(): boolean {
    return this.#keepsContainers !== false;
  }

  /** An Engine answers, perhaps another one than before. */
  answeredBy({ startedAtMs, keepsContainers }: EngineRun): void {
    const runningMs = this.#clock.nowMs() - startedAtMs;
    const isKnown = startedAtMs > 0 && runningMs >= 0;
    this.#engineSinceMonoMs = isKnown ? this.#clock.monoMs() - runningMs : Number.NEGATIVE_INFINITY;
    this.#keepsContainers = keepsContainers;
  }

  /** Returns true at the start of an outage. */
  lost(): boolean {
    if (this.ongoing) return false;
    const outage = { lostAtMs: this.#clock.nowMs(), backAtMs: Number.POSITIVE_INFINITY };
    this.#outages = [...this.#outages, outage].slice(-MAX_OUTAGES);
    return true;
  }

  back(): void {
    const nowMs = this.#clock.nowMs();
    this.#firstAnswerAtMs = Math.min(this.#firstAnswerAtMs, nowMs);
    const last = this.#outages.at(-1);
    if (last === undefined || !this.ongoing) return;
    this.#outages = [...this.#outages.slice(0, -1), { ...last, backAtMs: nowMs }];
  }

  /**
   * Whether the Engine or the host ended a container that stopped at this time. 0 means that it has
   * not stopped.
   */
  covers({ finishedAtMs, exitCode }: Pick<ContainerView, "finishedAtMs" | "exitCode">): boolean {
    if (finishedAtMs === 0) return false;
    const endedMonoMs = this.#clock.monoMs() - (this.#clock.nowMs() - finishedAtMs);
    if (endedMonoMs < this.#bootedAtMonoMs) return true;
    // Such an Engine ends no container when it stops. It only finds some that are lost.
    if (this.#keepsContainers && exitCode !== LOST_EXIT_CODE) return false;
    // The Engine stopped while swarmd did not run. Many programs end without an error then.
    if (endedMonoMs < this.#engineSinceMonoMs) return true;
    // After a loss of power this daemon starts together with the Engine, and misses no answer.
    if (exitCode === LOST_EXIT_CODE && isWithin(this.#startedAtMs, this.#firstAnswerAtMs)) {
      return true;
    }
    return this.#outages.some(({ lostAtMs, backAtMs }) => isWithin(lostAtMs, backAtMs));

    function isWithin(fromMs: number, untilMs: number): boolean {
      return finishedAtMs >= fromMs - ENGINE_STOP_WINDOW_MS && finishedAtMs <= untilMs;
    }
  }
}
