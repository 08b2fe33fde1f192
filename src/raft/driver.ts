import { aborted } from "../base/async.ts";
import { sleep } from "../base/clock.ts";
import { errorMessage, SwarmError } from "../base/errors.ts";
import { firstOf } from "../base/first-of.ts";
import { newMessage } from "./core/message.ts";
import { isOnlyVoter } from "./core/only-voter.ts";
import {
  type ConfState,
  type Message,
  NO_ID,
  type RaftCoreApi,
  type RaftId,
  type RaftStatus,
  type Ready,
} from "./core/types.ts";
import { type AppliedBatch, Applier } from "./driver/applier.ts";
import { Attendance } from "./driver/attendance.ts";
import { unknownOutcome } from "./driver/errors.ts";
import { Failover } from "./driver/failover.ts";
import { Handover } from "./driver/handover.ts";
import { LogWriter } from "./driver/log-writer.ts";
import { Membership } from "./driver/membership.ts";
import {
  type DriverContext,
  type DriverDeps,
  type DriverOptions,
  electionMs,
} from "./driver/options.ts";
import { PendingEntries } from "./driver/pending.ts";
import { Proposals } from "./driver/proposals.ts";
import { Reads } from "./driver/reads.ts";
import { Snapshots } from "./driver/snapshots.ts";
import { type LoadedMember, loadMember } from "./driver/start.ts";
import { type DriverStats, driverStats } from "./driver/stats.ts";
import { Ticker } from "./driver/ticker.ts";
import type { LeadershipEvent, PeerInfo, RaftNode } from "./ports.ts";

export { DRIVER_DEFAULTS, type DriverDeps, type DriverOptions } from "./driver/options.ts";

/** At shutdown: how long to wait for proposals in flight, and then for a successor to take over. */
const SHUTDOWN_DRAIN_MS = 500;
const SHUTDOWN_TRANSFER_MS = 1500;
/** A leader whose state machine is stuck tries to transfer leadership at most this often. */
const WATCHDOG_EVERY_MS = 60_000;
/**
 * A member counts as stalled if a disk write takes longer than this many election timeouts. Its core then
 * gets no ticks and hardly any messages, because it could not answer them. A stalled leader steps down. Two
 * other delays are handled apart from this: a blocked event loop (`#onPause`) and a state machine that
 * applies nothing (`#watchApplier`).
 */
const MAX_STUCK_ELECTIONS = 2;

/**
 * One member of the Raft group. It connects the pure core with a disk, a network, a clock and a state
 * machine. The core hands out its work in batches called `Ready` (see `core/types.ts`). One loop takes a
 * Ready, sends the messages that need not wait, writes to disk, sends the rest, and tells the core that
 * it is done. The state machine applies entries concurrently with that loop.
 */
export class RaftDriver implements RaftNode {
  readonly #options: DriverOptions;
  readonly #deps: DriverDeps;
  readonly #core: RaftCoreApi;
  readonly #pending: PendingEntries;
  readonly #proposals: Proposals;
  readonly #reads: Reads;
  readonly #applier: Applier;
  readonly #snapshots: Snapshots;
  readonly #handover: Handover;
  readonly #membership: Membership;
  readonly #failover: Failover;
  readonly #ticker: Ticker;
  readonly #attendance: Attendance;
  readonly #writer: LogWriter | null;
  readonly #stopping = new AbortController();
  readonly #failed = Promise.withResolvers<never>();
  readonly #listeners = new Set<(event: LeadershipEvent) => void>();
  readonly #initialCommit: number;
  #failure: unknown = null;
  #leadership: LeadershipEvent;
  /** Set while the loop sleeps. It resolves with the reason to wake up. */
  #wakeup: PromiseWithResolvers<"message" | "other"> | null = null;
  /** Whether work has arrived during the current pass of the loop, which must then not sleep. */
  #woken = false;
  #hasCheckedOnlyVoter = false;
  #isHandlingReady = false;
  /** Ticks since the current Ready was taken. */
  #ticksStuck = 0;
  #watchdogAtMs = Number.NEGATIVE_INFINITY;
  #readies = 0;

  private constructor(options: DriverOptions, deps: DriverDeps, loaded: LoadedMember) {
    const { core, initial } = loaded;
    this.#options = options;
    this.#deps = deps;
    this.#core = core;
    this.#failed.promise.catch(() => undefined);
    const { role, term, leaderId } = core.status();
    this.#leadership = { role, term, leaderId };
    this.#initialCommit = initial.hardState.commit;
    const context: DriverContext = {
      ...deps,
      options,
      core,
      leadership: () => this.#leadership,
      reachable: raftId => this.reachable(raftId),
      wake: () => this.#wake(),
      fatal: error => this.#failed.reject(error),
    };
    const { signal } = this.#stopping;
    const pending = new PendingEntries(deps);
    this.#pending = pending;
    this.#proposals = new Proposals(context, { pending });
    this.#applier = new Applier(
      context,
      {
        pending,
        onApplied: batch => this.#onApplied(batch),
        onMembers: () => this.#setPeers(),
      },
      initial.snapshot,
    );
    this.#reads = new Reads(context, { appliedIndex: () => this.#applier.index });
    this.#snapshots = new Snapshots(context, { applier: this.#applier, signal }, initial.snapshot);
    this.#handover = new Handover(context);
    this.#membership = new Membership(context, { pending, handover: this.#handover, signal });
    this.#attendance = new Attendance(context);
    this.#failover = new Failover(context);
    this.#writer = options.readOnly ? null : new LogWriter(deps, initial.hardState);
    this.#ticker = new Ticker(
      { tickMs: options.tickMs, pausedAfterMs: electionMs(options) },
      {
        clock: deps.clock,
        onTick: () => this.#onTick(),
        onPause: pausedMs => this.#onPause(pausedMs),
        ticksAhead: () => this.#core.ticksAhead,
      },
    );
  }

  /**
   * Opens the storage and restores the state machine from the snapshot. Throws SwarmError:
   * data_loss (damaged, or gone), failed_precondition (in use, of another member or cluster).
   */
  static async open(options: DriverOptions, deps: DriverDeps): Promise<RaftDriver> {
    return new RaftDriver(options, deps, await loadMember(options, deps));
  }

  get raftId(): RaftId {
    return this.#core.id;
  }

  get readOnly(): SwarmError | null {
    return this.#options.readOnly ?? null;
  }

  get failure(): unknown {
    return this.#failure;
  }

  get stalledMs(): number {
    const { electionTicks, tickMs } = this.#options;
    const isStalled =
      this.#isHandlingReady && this.#ticksStuck > MAX_STUCK_ELECTIONS * electionTicks;
    return isStalled ? this.#ticksStuck * tickMs : 0;
  }

  propose(data: Uint8Array, signal: AbortSignal): Promise<unknown> {
    return this.#proposals.propose(data, signal);
  }

  readBarrier(signal: AbortSignal): Promise<void> {
    if (this.#stopping.signal.aborted) return Promise.reject(shuttingDown());
    return this.#reads.barrier(signal);
  }

  addMember(peer: PeerInfo, signal: AbortSignal): Promise<void> {
    return this.#membership.add(peer, signal);
  }

  removeMember(raftId: RaftId, signal: AbortSignal): Promise<void> {
    return this.#membership.remove(raftId, signal);
  }

  transferLeadership(signal: AbortSignal, to?: RaftId): Promise<void> {
    return this.#handover.transfer(signal, to);
  }

  status(): RaftStatus & { readonly conf: ConfState } {
    return this.#core.status();
  }

  reachable(raftId: RaftId): boolean {
    return this.#attendance.isPresent(raftId);
  }

  onLeadership(listener: (event: LeadershipEvent) => void): () => void {
    this.#listeners.add(listener);
    listener(this.#leadership);
    return () => this.#listeners.delete(listener);
  }

  /** Counters for diagnostics and metrics. */
  stats(): DriverStats {
    return driverStats({
      readies: this.#readies,
      appliedIndex: this.#applier.index,
      pending: this.#pending,
      proposals: this.#proposals,
      reads: this.#reads,
      snapshots: this.#snapshots,
      membership: this.#membership,
      failover: this.#failover,
      ticker: this.#ticker,
      storage: this.#deps.storage,
      transport: this.#deps.transport,
    });
  }

  #connect(): void {
    this.#deps.transport.start({
      onMessage: message => {
        this.#ticker.catchUp();
        this.#attendance.heard(message.from);
        // Even a stalled member takes a snapshot: it is on disk already, and would have to be sent again.
        const isNeeded = message.kind === "snap" || this.stalledMs === 0;
        if (!isNeeded && !this.#namesNewLeader(message)) return;
        this.#guarded(() => {
          this.#core.step(message);
          this.#membership.messageArrived();
        }, "message");
      },
      onPeerLost: raftId => this.#guarded(() => this.#failover.peerLost(raftId)),
      onUnreachable: raftId => this.#core.reportUnreachable(raftId),
      openSnapshot: message => this.#snapshots.open(message),
      lastIndex: () => this.#core.status().lastIndex,
    });
    this.#setPeers();
  }

  /**
   * Whether the message is a heartbeat from a leader that this member does not know yet. A member whose disk
   * hangs still needs such messages, because it must tell nodes and requests where the leader is.
   */
  #namesNewLeader({ kind, term }: Message): boolean {
    const own = this.#core.status();
    return (
      kind === "heartbeat" && (term > own.term || (term === own.term && own.leaderId === NO_ID))
    );
  }

  async run(signal: AbortSignal): Promise<void> {
    if (this.readOnly === null) this.#connect();
    this.#ticker.start();
    const loop = this.#runLoop();
    this.#wake();
    try {
      await firstOf([aborted(signal), this.#failed.promise]);
      await firstOf([this.#resign(), this.#failed.promise]);
    } catch (error) {
      this.#failure = error;
      this.#pending.rejectAll(unknownOutcome(errorMessage(error)));
      throw error;
    } finally {
      await this.#stop(loop);
    }
  }

  /** At shutdown, a leader waits briefly for its proposals in flight and then transfers leadership. */
  async #resign(): Promise<void> {
    const { clock, log } = this.#deps;
    this.#proposals.close();
    if (this.#leadership.role !== "leader") return;
    const timeout = new AbortController();
    const drain = sleep(clock, SHUTDOWN_DRAIN_MS, timeout.signal).catch(() => undefined);
    await firstOf([this.#pending.drained(), drain]);
    timeout.abort();
    if (this.#handover.bestSuccessor() === null) return;
    const limit = new AbortController();
    using _timer = clock.setTimer("raft shutdown", SHUTDOWN_TRANSFER_MS, () => limit.abort());
    try {
      await this.#handover.transfer(limit.signal);
    } catch (error) {
      log.warn("leadership was not handed over", { error: errorMessage(error) });
    }
  }

  async #stop(loop: Promise<void>): Promise<void> {
    const { storage, transport } = this.#deps;
    this.#proposals.close();
    this.#ticker.stop();
    this.#failover.stop();
    this.#stopping.abort(shuttingDown());
    this.#wake();
    await loop;
    this.#pending.rejectAll(unknownOutcome("this manager stopped before a quorum confirmed it"));
    this.#reads.rejectAll(shuttingDown());
    await transport.close();
    await this.#applier.settle();
    await this.#snapshots.settle();
    await storage.close();
  }

  /**
   * Runs a step of the core and wakes the loop. If the step throws, because a message proves this log
   * wrong or an invariant is broken, `run` fails with that error.
   */
  #guarded(step: () => void, reason: "message" | "other" = "other"): void {
    if (this.#stopping.signal.aborted) return;
    try {
      step();
      // While a disk write hangs, the loop cannot announce that this member has lost its leadership. Do it
      // here: that news need not be on disk first.
      const isWriteSlow = this.#ticksStuck > 0 && this.#isHandlingReady;
      if (isWriteSlow && this.#core.status().role === "follower") this.#announceLeadership();
      this.#wake(reason);
    } catch (error) {
      this.#failed.reject(error);
    }
  }

  #wake(reason: "message" | "other" = "other"): void {
    this.#woken = true;
    this.#wakeup?.resolve(reason);
    this.#wakeup = null;
  }

  async #runLoop(): Promise<void> {
    try {
      while (!this.#stopping.signal.aborted) {
        this.#woken = false;
        this.#proposals.flush();
        this.#reads.flush();
        const ready = this.#core.ready();
        if (ready !== null) await this.#handle(ready);
        else if (!this.#woken) await this.#sleepUntilWoken();
      }
      await this.#writer?.flush();
    } catch (error) {
      this.#failed.reject(error);
    }
  }

  /**
   * Sleeps until there may be work, then waits one more turn of the event loop. That batches proposals,
   * reads and a leader's incoming answers, which saves messages and disk writes. A follower handles the
   * leader's message at once, because a commit waits for the follower's write.
   */
  async #sleepUntilWoken(): Promise<void> {
    this.#wakeup = Promise.withResolvers();
    const reason = await this.#wakeup.promise;
    const isLeader = this.#leadership.role === "leader";
    if (isLeader || reason !== "message") await this.#deps.nextTurn();
  }

  /** Processes a Ready in the order that the comment on `Ready` prescribes. */
  async #handle(ready: Ready): Promise<void> {
    this.#readies += 1;
    this.#isHandlingReady = true;
    this.#ticksStuck = 0;
    this.#announceLeadership();
    this.#send(ready.sendNow);
    // The transport sends at the end of this turn of the event loop. Yield to it first, so that the followers
    // can write the entries while this member does.
    if (ready.sendNow.length > 0 && ready.entries.length > 0) await this.#deps.nextTurn();
    await this.#writer?.write(ready);
    this.#send(ready.sendAfterPersist);
    if (ready.snapshot !== null) {
      this.#snapshots.installed(ready.snapshot);
      this.#applier.snapshot(ready.snapshot);
    }
    this.#core.advance(ready);
    this.#isHandlingReady = false;
    this.#applier.entries(ready.committed);
    this.#reads.confirmed(ready.readStates);
    this.#campaignIfOnlyVoter();
  }

  #send(messages: readonly Message[]): void {
    if (this.readOnly !== null) return;
    for (const message of messages) {
      if (message.kind === "snap") this.#snapshots.send(message);
      else this.#deps.transport.send(message);
    }
  }

  /** Reports a change of role, term or leader. */
  #announceLeadership(): void {
    const before = this.#leadership;
    const { role, term, leaderId } = this.#core.status();
    if (role === before.role && term === before.term && leaderId === before.leaderId) return;
    this.#leadership = { role, term, leaderId };
    this.#ticker.rearm();
    this.#attendance.reset();
    const wasLeader = before.role === "leader";
    if (wasLeader && (role !== "leader" || term !== before.term)) {
      this.#pending.leadershipLost(before.term);
      this.#handover.leadershipLost();
    }
    if (leaderId !== before.leaderId) this.#reads.leaderChanged();
    this.#deps.log.info("raft role", { role, term, leader: leaderId });
    for (const listener of [...this.#listeners]) listener(this.#leadership);
  }

  #onApplied(batch: AppliedBatch): void {
    this.#reads.applied();
    this.#snapshots.applied(batch);
    this.#campaignIfOnlyVoter();
  }

  /** If this member is the only voter, elects it at startup, as soon as its committed log is applied. */
  #campaignIfOnlyVoter(): void {
    if (this.#hasCheckedOnlyVoter || this.#applier.index < this.#initialCommit) return;
    this.#hasCheckedOnlyVoter = true;
    if (!isOnlyVoter(this.#core.status())) return;
    this.#core.campaign();
    this.#wake();
  }

  #onTick(): void {
    this.#ticksStuck += 1;
    this.#guarded(() => {
      if (this.stalledMs === 0) this.#core.tick();
      else if (this.#isReplaceableLeader) this.#stepDown();
      this.#reads.tick();
      this.#handover.tick();
      this.#membership.tick();
      this.#watchApplier();
    });
  }

  /**
   * Steps down and campaigns again after the event loop was blocked for an election timeout. The others
   * may have elected a new leader meanwhile, and if not, this leader is too slow. If they were paused
   * too and know no other leader, they re-elect this member at once. The only voter stays leader,
   * because nobody could replace it.
   */
  #onPause(pausedMs: number): void {
    if (!this.#isReplaceableLeader) return;
    this.#deps.log.warn("this manager stalled and gives up leadership", {
      pausedMs: Math.round(pausedMs),
    });
    this.#guarded(() => {
      this.#stepDown();
      this.#core.campaign();
    });
  }

  get #isReplaceableLeader(): boolean {
    const status = this.#core.status();
    return status.role === "leader" && !isOnlyVoter(status);
  }

  /** Steps down by running two quorum checks: the first marks all members inactive, so the second fails. */
  #stepDown(): void {
    this.#core.step(newMessage("check-quorum", {}));
    this.#core.step(newMessage("check-quorum", {}));
  }

  /**
   * Transfers leadership if applying has stalled. A leader that sends heartbeats but applies nothing is
   * worse than no leader (swarmkit#1658).
   */
  #watchApplier(): void {
    if (this.#leadership.role !== "leader") return;
    const nowMs = this.#deps.clock.monoMs();
    if (this.#applier.stalledMs(nowMs) < electionMs(this.#options)) return;
    if (isOnlyVoter(this.#core.status())) return;
    if (nowMs - this.#watchdogAtMs < WATCHDOG_EVERY_MS) return;
    this.#watchdogAtMs = nowMs;
    this.#deps.log.error("applying has stalled: handing leadership over", {});
    this.#handover.transfer(this.#stopping.signal).catch((error: unknown) => {
      this.#deps.log.warn("leadership was not handed over: stepping down", {
        error: errorMessage(error),
      });
      this.#guarded(() => this.#stepDown());
    });
  }

  #setPeers(): void {
    if (this.readOnly !== null) return;
    const members = this.#deps.stateMachine.members();
    this.#deps.transport.setPeers(members.length > 0 ? members : this.#options.knownPeers);
  }
}

function shuttingDown(): SwarmError {
  return new SwarmError("unavailable", "this manager is shutting down");
}
