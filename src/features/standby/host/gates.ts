import { withSignal } from "../../../base/async.ts";
import type { Clock } from "../../../base/clock.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { isSwarmError, SwarmError } from "../../../base/errors.ts";
import { withLinked } from "../../../base/linked-controller.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import type { Question } from "../../../model/node/questions.ts";
import type { GateOrder, GateReport, Ticket } from "../../../model/node/standby-work.ts";
import {
  LATE,
  LEASE_MS,
  PROMOTE_LIVING_AFTER_MS,
  ROUND_MS,
  STARTING,
} from "../../../model/volumes/standbys.ts";

/** With less than this left of its lease, the home asks to be disarmed. */
const MARGIN_MS = 10_000;
/** How long a container's start, or the daemon's end, waits for the leader to disarm the standby. */
const OPEN_WAIT_MS = 10_000;
/**
 * A gate that no leader has asked about for this long does not delay the daemon's end: either its volume
 * has another home, or nobody can open it.
 */
const FORGOTTEN_MS = 2 * LEASE_MS;
/** How long a shutdown waits for the last rounds. The node may first need a new session. */
const LAST_ROUND_WAIT_MS = 60_000;
/**
 * How long a leader's request for a *last round* stays valid, which is longer than an election. A last
 * round is the snapshot that the home sends while its host shuts down.
 */
const ASKED_MS = 8_000;
const SHUTS_DOWN = "its host shuts down";

/** A running container that mounts one of the volumes. */
export interface Writer {
  readonly id: string;
  readonly pid: number;
  /** Why a gate cannot block the container's traffic. Null if it can. */
  readonly blocker: string | null;
}

/** The gates' rules in the kernel, and their record on the node's disk. */
export interface GateRules {
  writersOf(names: readonly string[], signal: AbortSignal): Promise<readonly Writer[]>;
  /** Blocks the writers' output after `untilMs` on the monotonic clock. Null removes the limit. */
  set(writers: readonly Writer[], untilMs: number | null, signal: AbortSignal): Promise<void>;
  /** The volumes whose gates were limited when the last daemon ended. */
  load(): Promise<readonly string[]>;
  save(names: readonly string[], isLimited: boolean): Promise<void>;
}

interface GatesDeps {
  readonly rules: GateRules;
  readonly clock: Clock;
  /** Whether a process has one of the volumes mounted. It needs no Engine. */
  readonly isMounted: (names: readonly string[], signal: AbortSignal) => Promise<boolean>;
}

interface Gate {
  /** When the gate closes, on the monotonic clock. */
  untilMs: number;
  /** When a leader last asked about the gate. */
  askedAtMs: number;
  /** The value of `#limits` after this gate was last limited. */
  limits: number;
  /** Null after a restart of the daemon. */
  writers: readonly Writer[] | null;
  /** False until the Engine has listed the writers. */
  hasAllWriters: boolean;
}

/**
 * The gates of the volumes whose home is this node (docs/design/standby.md). A gate keeps a home that is
 * cut off from answering clients after its standby has taken over. A standby is *armed* if it may take over
 * by itself, and a *round* sends it one snapshot. A gate has three states:
 *
 * - *open*: nothing is blocked, and the standby is not armed. Containers start only in this state.
 * - *limited*: the traffic of the *writers* (the containers that mount the volumes) is blocked as soon as
 *   the *lease* of `LEASE_MS` runs out. Each round that the leader has recorded renews the lease. The
 *   standby may be armed only in this state.
 * - *sealed*: closed permanently at a shutdown, so that the last round has all acknowledged writes.
 *
 * The leader's orders are `limit`, `renew` and `open`. Each answer to the leader has a *ticket* with this
 * node's time, which the leader returns with its next order. A lease counts from the ticket's time, so a
 * delayed order cannot extend it.
 */
export class Gates {
  readonly #process: string;
  readonly #deps: GatesDeps;
  readonly #lock = new Semaphore({ slots: 1 });
  /** The limited gates, by volume. A volume without an entry has an open gate. */
  readonly #gates = new Map<string, Gate>();
  /** The volumes of each container that is starting, or waiting to start. */
  readonly #starts = new Set<{ readonly names: readonly string[] }>();
  /** The standbys for which the leader wants a last round, by their first volume. */
  readonly #asked = new Map<string, { readonly names: readonly string[]; readonly atMs: number }>();
  /**
   * During a shutdown: `#sealed` volumes acknowledge no more writes, and those in `#saved` have also had
   * their last round.
   */
  readonly #sealed = new Set<string>();
  readonly #saved = new Set<string>();
  /** Aborts at a shutdown, to end requests to an Engine that will not answer any more. */
  readonly #shutdown = new AbortController();
  #loading: Promise<void> | undefined;
  /** How often any gate has been limited. Tickets have this count, which exposes outdated orders. */
  #limits = 0;
  #isStopping = false;
  #changed = Promise.withResolvers<void>();

  /** @param process - an id that differs for each start of the daemon. */
  constructor(process: string, deps: GatesDeps) {
    this.#process = process;
    this.#deps = deps;
  }

  /** Carries out the leader's order, if there is one, and reports the gate's state. */
  async answer(
    { names, order, wantsLast }: Question<"gate">,
    signal: AbortSignal,
  ): Promise<GateReport> {
    await this.#load();
    const refused = order
      ? await this.#lock.use(signal, () => this.#carryOut(names, order, signal))
      : null;
    const atMs = Math.floor(this.#deps.clock.monoMs());
    for (const gate of this.#gatesOf(names)) gate.askedAtMs = atMs;
    if (wantsLast) this.#asked.set(names[0] ?? "", { names, atMs });
    else this.#asked.delete(names[0] ?? "");
    this.#forgetUnasked();
    const ticket: Ticket = {
      process: this.#process,
      limits: this.#limits,
      atMs,
      ...(this.#isSealed(names) && { isLast: true }),
    };
    const isLimited = this.#gatesOf(names).length > 0;
    const objection = isLimited ? this.#objection(names) : null;
    const isLate =
      objection === LATE && this.#gatesOf(names).every(({ writers }) => writers !== null);
    const refusal = refused ?? "";
    return { ticket, isLimited, mustOpen: objection !== null, refusal, ...(isLate && { isLate }) };
  }

  /** Runs `start` once the gates are open. A new container has no gate, so its standby must not be armed. */
  async whileOpen(
    names: readonly string[],
    start: () => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const entry = { names };
    this.#starts.add(entry);
    try {
      const isOpen = await this.#until(
        () => this.#gatesOf(names).length === 0,
        OPEN_WAIT_MS,
        signal,
      );
      this.#shutdown.signal.throwIfAborted();
      if (isOpen) return await start();
      throw new SwarmError(
        "unavailable",
        "the leader has not paused the failover for this start yet",
      );
    } finally {
      this.#starts.delete(entry);
    }
  }

  /** Seals the gates, and waits for their last rounds. Returns the volumes that got no last round. */
  async shutDown(): Promise<readonly string[]> {
    this.#shutdown.abort(new SwarmError("unavailable", SHUTS_DOWN));
    const { clock } = this.#deps;
    this.#forgetUnasked();
    const groups = [...this.#asked.values()];
    const { signal } = new AbortController();
    await withDeadline(clock, "sealing the gates", OPEN_WAIT_MS, signal, async inner => {
      for (const { names } of groups)
        await withSignal(
          this.#lock.use(inner, () => this.#seal(names, inner)),
          inner,
        );
    });
    await this.#until(() => this.#saved.size === this.#sealed.size, LAST_ROUND_WAIT_MS, signal);
    return groups.flatMap(({ names }) => names).filter(name => !this.#saved.has(name));
  }

  /** Waits until all gates are open, before the daemon ends. Returns false if some stay limited. */
  openForGood(): Promise<boolean> {
    this.#isStopping = true;
    const sinceMs = this.#deps.clock.monoMs() - FORGOTTEN_MS;
    const isOpen = (): boolean =>
      [...this.#gates].every(([name, gate]) => gate.askedAtMs < sinceMs || this.#saved.has(name));
    return this.#until(isOpen, OPEN_WAIT_MS, new AbortController().signal);
  }

  /**
   * Forgets stale requests for a last round. Those of limited gates are kept longer: a host that shuts down
   * can be too busy to keep its session with the leader, but its armed standby will fail over all the same,
   * and needs the last writes.
   */
  #forgetUnasked(): void {
    for (const [key, { names, atMs }] of this.#asked) {
      const keptMs = this.#gatesOf(names).length > 0 ? PROMOTE_LIVING_AFTER_MS : ASKED_MS;
      if (atMs < this.#deps.clock.monoMs() - keptMs) this.#asked.delete(key);
    }
  }

  /**
   * Closes the gate permanently, if that provably stops all writers. Containers may outlive their
   * Engine, and without the Engine only those behind a gate are known.
   */
  async #seal(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { rules, clock } = this.#deps;
    const gates = this.#gatesOf(names);
    const areAllGated =
      gates.length === names.length && gates.every(({ hasAllWriters }) => hasAllWriters);
    // Block all writers now. If they are not all known, seal only volumes that nothing uses.
    if (areAllGated)
      await rules.set(
        [...new Set(gates.flatMap(({ writers }) => writers ?? []))],
        clock.monoMs(),
        signal,
      );
    else if (this.#isStarting(names) || (await this.#deps.isMounted(names, signal))) return;
    for (const gate of gates) gate.writers = [];
    for (const name of names) this.#sealed.add(name);
  }

  #isStarting(names: readonly string[]): boolean {
    return [...this.#starts].some(start => start.names.some(name => names.includes(name)));
  }

  #isSealed(names: readonly string[]): boolean {
    return names.length > 0 && names.every(name => this.#sealed.has(name));
  }

  /** The writers of the volumes. Those behind a sealed gate are left out, so that it stays closed. */
  async #writersOf(names: readonly string[], signal: AbortSignal): Promise<readonly Writer[]> {
    if (this.#isSealed(names)) return [];
    this.#shutdown.signal.throwIfAborted();
    return withLinked([signal, this.#shutdown.signal], both =>
      this.#deps.rules.writersOf(names, both),
    );
  }

  #notifyWaiters(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  async #until(condition: () => boolean, limitMs: number, signal: AbortSignal): Promise<boolean> {
    await this.#load();
    try {
      await withDeadline(this.#deps.clock, "the gate", limitMs, signal, async inner => {
        while (!condition()) await withSignal(this.#changed.promise, inner);
      });
      return true;
    } catch (error) {
      if (isSwarmError(error, "deadline_exceeded")) return false;
      throw error;
    }
  }

  #load(): Promise<void> {
    this.#loading ??= this.#deps.rules.load().then(names => {
      const askedAtMs = this.#deps.clock.monoMs();
      for (const name of names)
        this.#gates.set(name, {
          untilMs: 0,
          askedAtMs,
          limits: 0,
          writers: null,
          hasAllWriters: false,
        });
    });
    return this.#loading.catch((error: unknown) => {
      this.#loading = undefined;
      throw error;
    });
  }

  #gatesOf(names: readonly string[]): readonly Gate[] {
    return names.flatMap(name => this.#gates.get(name) ?? []);
  }

  /** Why the volumes must not be armed now. Null if they may. */
  #objection(names: readonly string[]): string | null {
    // After the last round, the copy has all writes, so even a stopping daemon may stay armed.
    if (names.every(name => this.#saved.has(name))) return null;
    if (this.#isStopping) return "the daemon of its node is stopping";
    if (this.#isSealed(names)) return null;
    if (this.#isStarting(names)) return STARTING;
    const soonMs = this.#deps.clock.monoMs() + MARGIN_MS;
    return this.#gatesOf(names).some(({ untilMs }) => untilMs < soonMs) ? LATE : null;
  }

  /** Carries out the order and returns null, or returns the reason for refusing it. */
  async #carryOut(
    names: readonly string[],
    { action, ticket }: GateOrder,
    signal: AbortSignal,
  ): Promise<string | null> {
    if (ticket.process !== this.#process) return "the daemon of its node has restarted";
    if (action === "limit") return this.#limit(names, ticket, signal);
    const { rules } = this.#deps;
    const gates = this.#gatesOf(names);
    const isKnown = gates.every(({ writers }) => writers !== null);
    // Use the known writers, because the Engine may be down while its containers run.
    const known = [...new Set(gates.flatMap(({ writers }) => writers ?? []))];
    if (action === "renew") {
      if (ticket.isLast) {
        for (const name of names) this.#saved.add(name);
        this.#notifyWaiters();
      }
      const untilMs = ticket.atMs + LEASE_MS;
      // Nothing is renewed if the writers are unknown since a restart, or the lease would not get longer.
      if (!isKnown || gates.some(gate => gate.untilMs >= untilMs)) return null;
      await rules.set(known, untilMs, signal);
      for (const gate of gates) gate.untilMs = untilMs;
      return null;
    }
    // The order is `open`, which the leader sends after it has committed "not armed". Refuse it if a
    // `limit` has come since its ticket, because the standby may have been armed again after that commit.
    if (gates.some(({ limits }) => limits > ticket.limits)) return "the gate was limited meanwhile";
    await rules.set(isKnown ? known : await this.#writersOf(names, signal), null, signal);
    await rules.save(names, false);
    for (const name of names) this.#gates.delete(name);
    this.#notifyWaiters();
    return null;
  }

  /** Limits the gate and returns null, or returns why the standby must not be armed. */
  async #limit(
    names: readonly string[],
    ticket: Ticket,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { rules, clock } = this.#deps;
    // A round that began before the seal would be promoted without the last writes.
    if (this.#isSealed(names) && !ticket.isLast) return SHUTS_DOWN;
    const added = names.filter(name => !this.#gates.has(name));
    if (added.length > 0) {
      // Do not arm after a slow round, because the next round would come too late as well.
      if (!ticket.isLast && clock.monoMs() - ticket.atMs > ROUND_MS) return LATE;
      const blocker = firstBlocker(await this.#writersOf(names, signal));
      if (blocker !== null) return blocker;
    }
    const objection = this.#objection(names);
    if (objection !== null) return objection;
    // From here on no container starts, so the list of writers will be complete.
    this.#limits += 1;
    // Limiting never extends a lease: only a recorded round does.
    const untilMs = Math.min(
      ticket.atMs + LEASE_MS,
      ...this.#gatesOf(names).map(present => present.untilMs),
    );
    const writersBefore = this.#gatesOf(names).flatMap(({ writers }) => writers ?? []);
    const gate = {
      untilMs,
      askedAtMs: clock.monoMs(),
      limits: this.#limits,
      writers: [...new Set(writersBefore)],
      hasAllWriters:
        added.length === 0 && this.#gatesOf(names).every(present => present.hasAllWriters),
    };
    for (const name of names) this.#gates.set(name, gate);
    if (added.length > 0) await rules.save(added, true);
    const writers = await this.#writersOf(names, signal);
    gate.hasAllWriters = firstBlocker(writers) === null;
    if (!gate.hasAllWriters) return firstBlocker(writers);
    gate.writers = [...writers];
    await rules.set(writers, untilMs, signal);
    return null;
  }
}

function firstBlocker(writers: readonly Writer[]): string | null {
  return writers.find(({ blocker }) => blocker !== null)?.blocker ?? null;
}
