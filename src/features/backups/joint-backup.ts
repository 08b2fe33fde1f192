import type { Clock } from "../../base/clock.ts";
import { waitAtMost } from "../../base/deadline.ts";
import { MS_PER_MINUTE } from "../../base/units.ts";
import type { PauseCue } from "../../model/node/backup-work.ts";
import {
  type Cue,
  HOLD_MS,
  type JointReport,
  type JointStage,
} from "../../model/node/backup-work.ts";
import type { ProjectWork } from "./core/projects.ts";

/** Parts that are ready wait this long for the others. Their containers run meanwhile. */
const READY_MS = 2 * MS_PER_MINUTE;
/**
 * A backup may be started ahead of a release, and then waits this long for the release to *claim* it. A
 * longer wait would leave more changes to copy during the pause.
 */
const CLAIM_MS = 20_000;
/** A waiting node is polled this often, so that it knows that its leader is still there. */
const ASK_EVERY_MS = 5_000;

/**
 * Makes the parts wait for each other. It opens when all have arrived, when one drops out, or at a
 * timeout that starts with the first arrival. Only the first case counts as success.
 */
class Barrier {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #opened = Promise.withResolvers<void>();
  #missing: number;
  #untilMs: number | null = null;
  /** Null while the barrier is closed. */
  #haveAllArrived: boolean | null = null;

  constructor(parts: number, timeoutMs: number, clock: Clock) {
    this.#missing = parts;
    this.#timeoutMs = timeoutMs;
    this.#clock = clock;
  }

  /**
   * Waits at the barrier, calling `meanwhile` periodically. Returns whether all parts have arrived in
   * time.
   */
  async pass(meanwhile: () => Promise<unknown>, signal: AbortSignal): Promise<boolean> {
    this.#untilMs ??= this.#clock.monoMs() + this.#timeoutMs;
    this.#missing -= 1;
    if (this.#missing === 0) this.open(true);
    while (this.#haveAllArrived === null) {
      const leftMs = this.#untilMs - this.#clock.monoMs();
      await waitAtMost(this.#clock, Math.min(leftMs, ASK_EVERY_MS), this.#opened.promise, signal);
      if (leftMs <= ASK_EVERY_MS) this.open(false);
      if (this.#haveAllArrived === null) await meanwhile();
    }
    return this.#haveAllArrived;
  }

  open(haveAllArrived: boolean): void {
    this.#haveAllArrived ??= haveAllArrived;
    this.#opened.resolve();
  }
}

/**
 * Sends a `joint-backup` request to the node of a part. The node answers as soon as its stage differs from
 * `stage`, or else after a short wait.
 */
type Ask = (stage: JointStage, cue?: Cue) => Promise<JointReport>;

/**
 * The leader's side of a project's backup (docs/design/undo.md). Each *part* copies some volumes on one
 * node (host/joint-part.ts), and the leader tells it by *cues* when to pause and resume its containers.
 * No part resumes before all parts have paused. So there is an instant at which nothing could write, and
 * every copy shows the data of that instant.
 */
export class JointBackup {
  /** The time at which the backup began. It is also its id, which the snapshots of all parts carry. */
  readonly moment: number;
  readonly work: ProjectWork;
  /** Opens when a release asks for a backup that was prepared for it. No container is paused before. */
  readonly #claimed: Barrier;
  readonly #ready: Barrier;
  readonly #paused: Barrier;
  #isDropped = false;

  constructor(work: ProjectWork, clock: Clock) {
    this.moment = Math.floor(clock.nowMs());
    this.work = work;
    this.#ready = new Barrier(work.parts.length, READY_MS, clock);
    this.#paused = new Barrier(work.parts.length, HOLD_MS, clock);
    // No number of arrivals opens this barrier: only `claim` or the timeout does.
    this.#claimed = new Barrier(Number.POSITIVE_INFINITY, CLAIM_MS, clock);
    if (!work.needsClaim) this.claim();
  }

  /** Whether the parts were told to end without a copy, because no release has claimed the backup in time. */
  get isDropped(): boolean {
    return this.#isDropped;
  }

  claim(): void {
    this.#claimed.open(true);
  }

  /** Gives one part its cues, until it has its local copy. */
  async conduct(
    ask: Ask,
    projectNow: () => Pick<PauseCue, "release" | "record">,
    signal: AbortSignal,
  ): Promise<JointReport> {
    const untilPast = async (stage: JointStage, cue?: Cue): Promise<JointReport> => {
      for (;;) {
        const report = await ask(stage, cue);
        if (report.stage !== stage) return report;
      }
    };
    const pause = (areAllReady: boolean): Promise<JointReport> => {
      const way = this.#wayToPause(areAllReady);
      const dropped = this.#isDropped && { isDropped: true as const };
      return untilPast("ready", {
        kind: "pause",
        moment: this.moment,
        ...projectNow(),
        way,
        ...dropped,
      });
    };
    let report = await untilPast("preparing");
    if (report.stage === "ready") {
      // The node stops waiting for a cue if it is not polled. This poll names a stage that the node has
      // left, so it is answered at once.
      const keepAlive = (): Promise<JointReport> => ask("preparing");
      const areAllReady = await this.#ready.pass(keepAlive, signal);
      this.#isDropped = !(await this.#claimed.pass(keepAlive, signal));
      report = await pause(areAllReady);
    }
    if (report.stage === "paused") {
      const isTogether = await this.#paused.pass(async () => undefined, signal);
      report = await untilPast("paused", { kind: "resume", isTogether });
    }
    this.leave();
    // Wait for the copy. If the node's daemon has restarted, its part begins again and becomes `ready` once
    // more. It would wait for a cue as long as it is polled, so tell it to pause by itself.
    while (report.stage !== "copied")
      report = await (report.stage === "ready" ? pause(false) : untilPast(report.stage));
    return report;
  }

  /**
   * How a part pauses. `hold`: until all parts have paused. `only`: by itself, because it is the whole
   * project. `apart`: by itself, so that the copies do not show one instant.
   */
  #wayToPause(areAllReady: boolean): PauseCue["way"] {
    const { parts, isPartial } = this.work;
    if (parts.length === 1) return isPartial ? "apart" : "only";
    return areAllReady ? "hold" : "apart";
  }

  /** Called when a part drops out. From then on, no part waits for the others. */
  leave(): void {
    this.#ready.open(false);
    this.#paused.open(false);
  }
}
