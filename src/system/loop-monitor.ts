import { createHistogram, PerformanceObserver, type RecordableHistogram } from "node:perf_hooks";
import type { Clock, Timer } from "../base/clock.ts";
import type { LogFields, Logger } from "../base/logger.ts";
import type { LoopHealth } from "../base/loop-health.ts";
import { US_PER_MS } from "../base/units.ts";
import { toFullSecond } from "./real.ts";

/** Sampling interval while the process is busy. */
const BUSY_SAMPLE_MS = 50;
/**
 * Sampling interval while idle. Other timers wake the process once a second, so this adds no wake-up. It
 * still catches a delay that is long enough to cause an election.
 */
const QUIET_SAMPLE_MS = 1_000;
/**
 * The process counts as busy from this share of a core. CPU time is used because an overloaded host
 * makes even an idle event loop look active.
 */
const BUSY_SHARE = 0.1;
/** The process counts as idle after this long without being busy. */
const QUIET_AFTER_MS = 1_000;
const WINDOW_MS = 60_000;
/**
 * A delay from this length on is a stall, which holds up heartbeats. It is a tenth of an election
 * timeout.
 */
export const STALL_WARNING_MS = 100;
/** There is at most one warning in this time. */
const WARN_EVERY_MS = 10_000;
/** The histogram's upper limit. A longer delay, as on a suspended host, is recorded as one hour. */
const LONGEST_US = 3_600_000 * US_PER_MS;

export interface LoopMonitorDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Counters of the daemon's work. The log shows how much each grew during a delay. */
  readonly counters: () => Readonly<Record<string, number>>;
}

interface Stall {
  /** How long the event loop was blocked. */
  readonly heldMs: number;
  readonly fields: LogFields;
}

/**
 * Measures the delay of the event loop. Logs long delays with their cause: a lack of processor
 * time, garbage collection, or the daemon's own work.
 */
export class LoopMonitor {
  readonly #deps: LoopMonitorDeps;
  /** The delays of the current window of `WINDOW_MS`, in microseconds. */
  #delays: RecordableHistogram = newHistogram();
  #previousDelays: RecordableHistogram | null = null;
  #sampledAtMs = 0;
  #busyAtMs = 0;
  readonly #gc: PerformanceObserver;
  #gcMs = 0;
  #cpu = process.cpuUsage();
  #counters: Readonly<Record<string, number>> = {};
  #timer: Timer | null = null;
  #windowAtMs = 0;
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  /** The longest of the stalls that are not logged yet, and their number. */
  #worst: Stall | null = null;
  #unlogged = 0;
  #stalls = 0;
  #longestMs = 0;

  constructor(deps: LoopMonitorDeps) {
    this.#deps = deps;
    this.#gc = new PerformanceObserver(list => {
      for (const entry of list.getEntries()) this.#gcMs += entry.duration;
    });
  }

  start(): void {
    this.#gc.observe({ entryTypes: ["gc"] });
    this.#windowAtMs = this.#deps.clock.monoMs();
    this.#busyAtMs = this.#windowAtMs;
    this.#sampledAtMs = this.#windowAtMs;
    this.#counters = this.#deps.counters();
    this.#scheduleSample();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#gc.disconnect();
  }

  /** The mean, p99 and maximum are each the worse of the current and the previous window. */
  health(): LoopHealth {
    const windows =
      this.#previousDelays === null ? [this.#delays] : [this.#delays, this.#previousDelays];
    const most = (pick: (window: RecordableHistogram) => number): number =>
      round(Math.max(0, ...windows.filter(window => window.count > 0).map(pick)) / US_PER_MS);
    return {
      meanMs: most(window => window.mean),
      p99Ms: most(window => window.percentile(99)),
      maxMs: most(window => window.max),
      stalls: this.#stalls,
      longestStallMs: round(this.#longestMs),
    };
  }

  #scheduleSample(): void {
    const nowMs = this.#deps.clock.monoMs();
    const isQuiet = nowMs - this.#busyAtMs >= QUIET_AFTER_MS;
    const waitMs = isQuiet
      ? toFullSecond(QUIET_SAMPLE_MS, this.#deps.clock.nowMs())
      : BUSY_SAMPLE_MS;
    const dueMs = nowMs + waitMs;
    this.#timer = this.#deps.clock.setTimer("loop monitor", waitMs, () => this.#sample(dueMs));
  }

  /** Records how late its timer has fired, which is the delay of the event loop. */
  #sample(dueMs: number): void {
    const nowMs = this.#deps.clock.monoMs();
    const heldMs = Math.max(0, nowMs - dueMs);
    const heldUs = Math.round(heldMs * US_PER_MS);
    this.#delays.record(Math.min(Math.max(1, heldUs), LONGEST_US));
    const cpu = process.cpuUsage();
    const counters = this.#deps.counters();
    const cpuMs = (cpu.user + cpu.system - this.#cpu.user - this.#cpu.system) / US_PER_MS;
    if (cpuMs >= BUSY_SHARE * (nowMs - this.#sampledAtMs)) this.#busyAtMs = nowMs;
    if (heldMs >= STALL_WARNING_MS) {
      this.#busyAtMs = nowMs;
      this.#recordStall({
        heldMs,
        fields: { cpuMs: round(cpuMs), ...counterChanges(this.#counters, counters) },
      });
    } else this.#logWorst(nowMs);
    this.#sampledAtMs = nowMs;
    this.#cpu = cpu;
    this.#counters = counters;
    if (nowMs - this.#windowAtMs >= WINDOW_MS) this.#nextWindow(nowMs);
    this.#scheduleSample();
  }

  #recordStall(stall: Stall): void {
    this.#stalls += 1;
    this.#unlogged += 1;
    this.#longestMs = Math.max(this.#longestMs, stall.heldMs);
    if (this.#worst === null || stall.heldMs > this.#worst.heldMs) this.#worst = stall;
  }

  /**
   * Logs the worst stall since the last warning. It runs at a later sample than the stall, because the
   * time of garbage collection is reported only afterwards.
   */
  #logWorst(nowMs: number): void {
    const worst = this.#worst;
    if (worst !== null && nowMs - this.#warnedAtMs >= WARN_EVERY_MS) {
      const gcMs = round(this.#gcMs);
      this.#deps.logger.warn("the event loop was blocked", {
        heldMs: round(worst.heldMs),
        times: this.#unlogged,
        why: reasonOf(worst, gcMs),
        ...worst.fields,
        gcMs,
      });
      this.#warnedAtMs = nowMs;
      this.#worst = null;
      this.#unlogged = 0;
    }
    // The time of garbage collection adds up only while a stall waits to be logged.
    if (this.#worst === null) this.#gcMs = 0;
  }

  #nextWindow(nowMs: number): void {
    this.#previousDelays = this.#delays;
    this.#delays = newHistogram();
    this.#windowAtMs = nowMs;
  }
}

/** Creates a bounded, coarse histogram. The default one takes 360 KB. */
function newHistogram(): RecordableHistogram {
  return createHistogram({ highest: LONGEST_US, figures: 2 });
}

/** The cause that took most of the time. */
function reasonOf({ heldMs, fields }: Stall, gcMs: number): string {
  if (Number(fields["cpuMs"]) < heldMs / 2) return "this process got no CPU time, or was suspended";
  return gcMs > heldMs / 2 ? "garbage collection" : "work of this process";
}

function counterChanges(
  before: Readonly<Record<string, number>>,
  after: Readonly<Record<string, number>>,
): Record<string, number> {
  const changes = Object.entries(after).map(([name, value]) => {
    return [name, value - (before[name] ?? value)] as const;
  });
  return Object.fromEntries(changes.filter(([, change]) => change !== 0));
}

function round(ms: number): number {
  return Math.round(ms * 10) / 10;
}
