import { Backoff, type BackoffOptions, backoffMs } from "../base/backoff.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import { LinkedController } from "../base/linked-controller.ts";
import type { Logger } from "../base/logger.ts";
import type { Rng } from "../base/rng.ts";
import type { NodeRole } from "../model/state/rows.ts";
import { checkBundle, type Validity } from "../pki/certificate.ts";
import { makeCsr } from "../pki/csr.ts";
import { newKeyPair } from "../pki/keys.ts";
import type { Credentials, Identity } from "../rpc/ports.ts";
import { planRenewal } from "./core/renewal.ts";

/** Backoff between attempts. It is short: a certificate may last only an hour, and a new role is urgent. */
const RETRY = { baseMs: 5_000, maxMs: 60_000 };
/**
 * Bounds on one sleep until the renewal is due. Timers reach at most 24 days, and the wall clock may
 * change. The first sleeps are shorter, because clocks are corrected soon after a host has started.
 */
const SLEEP: BackoffOptions = { baseMs: 60_000, maxMs: 3_600_000 };
/**
 * If this clock and the leader's differ much, even a new certificate looks due for renewal. The next
 * renewal then waits this long, so that the node does not renew in a loop.
 */
const STILL_DUE_DELAY_MS = 600_000;

export interface RenewedCertificate {
  readonly certPem: string;
  readonly caPem: string;
}

export interface RenewerDeps {
  readonly store: {
    current(): Identity;
    validity(): Validity;
    replace(credentials: Credentials): Promise<void>;
  };
  /**
   * Sends the request to the managers at `through`, or to the known ones. The daemon uses
   * `renewThroughManagers`.
   */
  readonly renew: (
    csrPem: string,
    signal: AbortSignal,
    through?: readonly string[],
  ) => Promise<RenewedCertificate>;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
}

/**
 * Renews this node's certificate with a new key: at a random time after 50 to 80 % of its lifetime,
 * or at once if the manager reports another role for the node, or if the certificate is not valid
 * yet.
 */
export class Renewer {
  readonly #deps: RenewerDeps;
  #wake = Promise.withResolvers<void>();
  /** The role that a manager last reported; null before the first report. */
  #wantedRole: NodeRole | null = null;
  /** Whether `renewSoon` has asked for a renewal that is still to be made. */
  #isRequested = false;
  #problem: string | null = null;
  #lastRenewal: Promise<void> = Promise.resolve();
  /** Before this monotonic time, the dates of the certificate are not a reason to renew it. */
  #notBeforeMonoMs = Number.NEGATIVE_INFINITY;

  constructor(deps: RenewerDeps) {
    this.#deps = deps;
  }

  /** Why the last renewal failed; null if no renewal is outstanding. */
  get problem(): string | null {
    return this.#problem;
  }

  /**
   * Called with the role that the manager reports. Renews the certificate if it has another role.
   */
  roleIs(role: NodeRole): void {
    this.#wantedRole = role;
    if (role === this.#deps.store.current().role) return;
    this.#wake.resolve();
  }

  /** Called when a manager wants this node to renew, for example after a change of the root. */
  renewSoon(): void {
    this.#isRequested = true;
    this.#wake.resolve();
  }

  /** Runs until the signal aborts. A failed renewal is repeated, and never thrown. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, rng } = this.#deps;
    const backoff = new Backoff(RETRY, rng);
    let renewAtMs = planRenewal(store.validity(), rng);
    while (!signal.aborted) {
      try {
        await this.#untilDue(renewAtMs, signal);
        // Clear the request first, so that one that arrives meanwhile is kept. A failure restores it.
        const wasRequested = this.#isRequested;
        this.#isRequested = false;
        await this.renewNow(signal).catch((error: unknown) => {
          this.#isRequested ||= wasRequested;
          throw error;
        });
        renewAtMs = planRenewal(store.validity(), rng);
        if (this.#isDue(renewAtMs))
          this.#notBeforeMonoMs = this.#deps.clock.monoMs() + STILL_DUE_DELAY_MS;
        this.#checkRole();
        backoff.reset();
      } catch (error) {
        if (signal.aborted) return;
        await this.#afterFailure(error, backoff.nextMs(), signal);
      }
    }
  }

  /**
   * Renews the certificate now. Rejects if the manager refuses or its answer is invalid. Concurrent
   * renewals run one after another, so that the latest role wins.
   */
  renewNow(signal: AbortSignal, through?: readonly string[]): Promise<void> {
    const renewed = this.#lastRenewal.then(() => this.#renew(signal, through));
    this.#lastRenewal = renewed.catch(() => undefined);
    return renewed;
  }

  async #renew(signal: AbortSignal, through?: readonly string[]): Promise<void> {
    const { store, logger } = this.#deps;
    const before = store.current();
    const pair = await newKeyPair();
    const { certPem, caPem } = await this.#deps.renew(makeCsr(pair.privateKey), signal, through);
    const parts = { cert: "the new certificate", key: "the new key", ca: "the new root" };
    const { name } = checkBundle({ certPem, caPem }, pair.privateKey, parts);
    if (name.nodeId !== before.nodeId || name.clusterId !== before.clusterId) {
      throw new SwarmError("data_loss", "the manager answered with another node's certificate");
    }
    await store.replace({ certPem, keyPem: pair.keyPem, caPem });
    logger.info("renewed node certificate", { role: name.role, was: before.role });
  }

  /**
   * Throws if the new certificate lacks the role that was last reported, for example because the role
   * changed again during the renewal. `run` then retries after a backoff.
   */
  #checkRole(): void {
    const { role } = this.#deps.store.current();
    if (this.#wantedRole === null || this.#wantedRole === role) return;
    throw new SwarmError("unavailable", `the new certificate still says ${role}`);
  }

  /**
   * Whether the planned time has come, or the certificate is not valid yet. The latter happens if the
   * leader's clock was ahead at the time of issue, and has been corrected. Other hosts then refuse it.
   */
  #isDue(renewAtMs: number): boolean {
    const { store, clock } = this.#deps;
    const nowMs = clock.nowMs();
    return renewAtMs <= nowMs || store.validity().notBeforeMs > nowMs;
  }

  /**
   * Resolves when a renewal is needed: at the planned time, or earlier if `renewSoon` was called, the
   * certificate has the wrong role, or it is not valid yet.
   */
  async #untilDue(renewAtMs: number, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    for (let sleeps = 0; ; sleeps += 1) {
      signal.throwIfAborted();
      if (this.#isRequested) return;
      if (this.#wantedRole !== null && this.#wantedRole !== store.current().role) return;
      const isDue = this.#isDue(renewAtMs);
      // A renewal that is due still waits out `STILL_DUE_DELAY_MS` after the last one.
      const waitMs = isDue ? this.#notBeforeMonoMs - clock.monoMs() : renewAtMs - clock.nowMs();
      if (waitMs <= 0) return;
      // No renewal is needed, so clear any old failure: the change of role may have been undone.
      this.#problem = null;
      await this.#sleepOrWake(Math.min(waitMs, backoffMs(SLEEP, sleeps)), signal);
    }
  }

  /** Sleeps, but ends early if `roleIs` or `renewSoon` has woken the renewer since the last sleep. */
  async #sleepOrWake(delayMs: number, signal: AbortSignal): Promise<void> {
    const limit = new LinkedController(signal);
    try {
      await firstOf([sleep(this.#deps.clock, delayMs, limit.signal), this.#wake.promise]);
    } finally {
      this.#wake = Promise.withResolvers();
      limit.abort(new SwarmError("canceled", "woken"));
    }
  }

  async #afterFailure(error: unknown, delayMs: number, signal: AbortSignal): Promise<void> {
    const { clock, logger, store } = this.#deps;
    const leftMs = store.validity().notAfterMs - clock.nowMs();
    this.#problem = `cannot renew this node's certificate: ${errorMessage(error)}`;
    const log = leftMs > 0 ? logger.warn.bind(logger) : logger.error.bind(logger);
    log("certificate renewal failed", { error: errorMessage(error), delayMs, leftMs });
    await this.#sleepOrWake(delayMs, signal).catch(() => undefined);
  }
}
