import type { Clock } from "../base/clock.ts";
import type { ContainerView } from "./core/container-view.ts";
import type { EngineRun } from "./executor.ts";

/**
 * An outage may have begun this long before it was noticed. A clean shutdown first stops the
 * containers and waits for them (dockerd's `shutdown-timeout`, 15 s by default).
 */
const ENGINE_STOP_WINDOW_MS = 20_000;
/** The exit code that a starting Engine assigns to containers that died while it was down. */
const LOST_EXIT_CODE = 255;
/** Several are remembered, because an Engine may fail again before all containers are inspected. */
const MAX_OUTAGES = 16;

interface Outage {
  readonly lostAtMs: number;
  /** Infinity while the outage lasts. */
  readonly backAtMs: number;
}

/** Records Engine outages, to tell whether a container exited by itself or was ended by an outage. */
export class EngineOutage {
  readonly #clock: Clock;
  /** Boot time on the monotonic clock, because the wall clock may be corrected after boot. */
  readonly #bootedAtMonoMs: number;
  /** When swarmd started. */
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

  /** Whether the Engine is unreachable now. */
  get ongoing(): boolean {
    return this.#outages.at(-1)?.backAtMs === Number.POSITIVE_INFINITY;
  }

  /** Whether the Engine may have `live-restore`, so that containers can complete without it. */
  get mayKeepContainers(): boolean {
    return this.#keepsContainers !== false;
  }

  /** Records the start time and `live-restore` setting of the Engine that has just connected. */
  recordEngine({ startedAtMs, keepsContainers }: EngineRun): void {
    const runningMs = this.#clock.nowMs() - startedAtMs;
    const isKnown = startedAtMs > 0 && runningMs >= 0;
    this.#engineSinceMonoMs = isKnown ? this.#clock.monoMs() - runningMs : Number.NEGATIVE_INFINITY;
    this.#keepsContainers = keepsContainers;
  }

  /** Records that the Engine is unreachable. Returns true if this starts a new outage. */
  recordLost(): boolean {
    if (this.ongoing) return false;
    const outage = { lostAtMs: this.#clock.nowMs(), backAtMs: Number.POSITIVE_INFINITY };
    this.#outages = [...this.#outages, outage].slice(-MAX_OUTAGES);
    return true;
  }

  /** Records that the Engine answers, which ends an ongoing outage. */
  recordBack(): void {
    const nowMs = this.#clock.nowMs();
    this.#firstAnswerAtMs = Math.min(this.#firstAnswerAtMs, nowMs);
    const last = this.#outages.at(-1);
    if (last === undefined || !this.ongoing) return;
    this.#outages = [...this.#outages.slice(0, -1), { ...last, backAtMs: nowMs }];
  }

  /**
   * Whether an outage of the Engine or the host ended the container. `finishedAtMs` is 0 if it has not
   * ended. That is assumed if the container ended:
   * - before the host booted,
   * - before the present Engine started,
   * - with `LOST_EXIT_CODE` around the start of swarmd, or
   * - during a recorded outage, or just before it.
   */
  hasInterrupted({
    finishedAtMs,
    exitCode,
  }: Pick<ContainerView, "finishedAtMs" | "exitCode">): boolean {
    if (finishedAtMs === 0) return false;
    const endedMonoMs = this.#clock.monoMs() - (this.#clock.nowMs() - finishedAtMs);
    if (endedMonoMs < this.#bootedAtMonoMs) return true;
    // With `live-restore`, containers outlive the Engine, so the other cases need `LOST_EXIT_CODE` as
    // proof.
    if (this.#keepsContainers && exitCode !== LOST_EXIT_CODE) return false;
    // The previous Engine probably stopped it. The exit code cannot tell: many programs exit with 0 on
    // SIGTERM.
    if (endedMonoMs < this.#engineSinceMonoMs) return true;
    // After a power loss, swarmd starts together with the Engine and so has recorded no outage.
    if (exitCode === LOST_EXIT_CODE && isWithin(this.#startedAtMs, this.#firstAnswerAtMs)) {
      return true;
    }
    return this.#outages.some(({ lostAtMs, backAtMs }) => isWithin(lostAtMs, backAtMs));

    function isWithin(fromMs: number, untilMs: number): boolean {
      return finishedAtMs >= fromMs - ENGINE_STOP_WINDOW_MS && finishedAtMs <= untilMs;
    }
  }
}
