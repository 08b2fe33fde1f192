import type { Clock } from "../../base/clock.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import { SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { askAll, askNode, type QuestionCarrier } from "../../model/node/ask.ts";
import type { GateOrder, GateReport, Ticket } from "../../model/node/standby-work.ts";
import { patchOf } from "../../model/state/change.ts";
import type { Standby, StandbyCopy } from "../../model/state/standby-rows.ts";
import { isCurrent, LATE, PROMOTE_LIVING_AFTER_MS, sentTo } from "../../model/volumes/standbys.ts";
import { isGone, nodeOf } from "../../orchestrator/core/nodes.ts";
import type { RaftNode } from "../../raft/ports.ts";
import type { StateStore } from "../../state/ports.ts";
import {
  AFTER_OUTAGE,
  type ArmingFacts,
  isInQuestion,
  mayBeLifted,
  PROMOTE_AFTER_MS,
  promoteAfterMs,
  promotion,
  whyNotArmed,
} from "./core/arming.ts";
import { Places } from "./core/places.ts";

/**
 * A home that fails requests for this long counts as lost. One that can send but not receive keeps
 * reconnecting, so it is never marked as down for long.
 */
const NO_ANSWER_MS = 15_000;
const REACH_MS = 500;
/** A host that was reached this recently counts as on, because a single probe may be lost. */
const STILL_ON_MS = 10_000;

export interface StandbyDeps {
  readonly store: StateStore;
  readonly raft: Pick<RaftNode, "reachable">;
  readonly carrier: QuestionCarrier;
  readonly clock: Clock;
  readonly ids: IdSource;
  readonly logger: Logger;
  /** The leader's own node. */
  readonly nodeId: string;
  /** How long this manager knew no leader before this term. Infinite if it has known none since its start. */
  readonly leaderlessMs: number;
}

/** A round that has arrived on the standby's disk. */
export interface ArrivedRound {
  readonly homeId: string;
  readonly names: readonly string[];
  readonly copy: StandbyCopy;
  /** The home's ticket from before the snapshot was taken. */
  readonly ticket: Ticket;
  /** Says which image of the services the standby's node lacks. Null if it has all. */
  readonly missingImage: string | null;
}

export function standbyRow({ store }: Pick<StandbyDeps, "store">, id: string): Standby {
  const row = store.view.table("standbys").get(id);
  if (row === undefined) throw new SwarmError("not_found", "the standby was removed");
  return row;
}

/**
 * The leader's side of one standby's gate: it arms, disarms and promotes the standby. An *armed* standby
 * takes over by itself, and a *round* sends it one snapshot from the volumes' home.
 *
 * The home's *gate* (host/gates.ts) is *open*, or *limited*: it then blocks the containers' traffic when
 * the lease runs out. At a shutdown it is *sealed*, and the home waits to send a last round. Each answer of
 * the home has a *ticket* with its time, from which a lease counts.
 *
 * The gate is limited before the row is armed, and opened only after the row is disarmed. Each write is
 * conditional on the row version that the decision was based on. docs/design/standby.md shows why two homes
 * can never both answer.
 */
export class Lease {
  readonly #id: string;
  readonly #deps: StandbyDeps;
  /** Without this lock, `check` would open the gate that `record` has just limited. */
  readonly #lock = new Semaphore({ slots: 1 });
  /** When this leader first saw the last round's record. The commit happened before that time. */
  #seen: { record: string | null; atMs: number } = { record: null, atMs: 0 };
  /** Since when all requests to the home have failed. */
  #failingSinceMs: number | null = null;
  #reachedAtMs = Number.NEGATIVE_INFINITY;
  /** The last round before an outage of the managers. It must not be promoted: see `mayBeLifted`. */
  readonly #outdated: string | undefined;

  #onSealed = (): void => undefined;

  constructor(id: string, deps: StandbyDeps) {
    this.#id = id;
    this.#deps = deps;
    const copy = deps.store.view.table("standbys").get(id)?.copy;
    if (copy && mayBeLifted(copy, deps.leaderlessMs, deps.clock.nowMs()))
      this.#outdated = copy.round;
  }

  /** Resolves when a check finds the home waiting for its last round. Only the latest call is resolved. */
  whenSealed(): Promise<void> {
    return new Promise(resolve => {
      this.#onSealed = resolve;
    });
  }

  async ticket(signal: AbortSignal): Promise<Ticket> {
    return (await this.#ask(this.#row, undefined, signal)).ticket;
  }

  /** Commits the round, and renews the home's lease with it if the standby may be armed. */
  record(arrived: ArrivedRound, signal: AbortSignal): Promise<void> {
    const { homeId, names, ticket, missingImage } = arrived;
    // `isLast` says that the copy has all writes, because the home is shutting down. Take it only from the
    // new ticket: an unchanged snapshot is recorded again, and may still have the flag from before a
    // reboot.
    const { isLast: _, ...snapshot } = arrived.copy;
    const copy = { ...snapshot, ...(ticket.isLast && { isLast: ticket.isLast }) };
    return this.#lock.use(signal, async () => {
      const { store, raft } = this.#deps;
      if (!deepEqual(names, this.#row.names)) await this.#disarm(signal);
      const row = this.#row;
      if (row.homeId !== homeId || !this.#isSettled(row))
        throw new SwarmError("canceled", "the volumes are getting another home");
      const next = { ...row, names, copy };
      const blocker =
        this.#whyNotArmed(next, id => raft.reachable(id)) ??
        new Places(store.view, names).objection(copy.nodeId) ??
        missingImage;
      // A *blocker* is a reason not to arm. Even with one, ask the home before the commit: if it has died
      // meanwhile, this throws, so the row stays armed and can still fail over.
      const order = blocker === null ? ({ action: "limit", ticket } as const) : undefined;
      const gate = await this.#ask(next, order, signal);
      const reason = blocker ?? gate.refusal;
      const isArmed = reason === "";
      const sent = sentTo(store.view, row, [homeId, copy.nodeId], copy.round);
      await store.submit(
        [patchOf("standbys", row, { names, copy, isArmed, reason, ...sent })],
        signal,
      );
      this.#msSinceRound(); // Notes when the new record was first seen.
      if (isArmed || ticket.isLast) await this.#ask(next, { action: "renew", ticket }, signal);
      else if (gate.isLimited)
        await this.#ask(next, { action: "open", ticket: gate.ticket }, signal);
    });
  }

  /**
   * Runs every second. Promotes the copy if the home is lost. If the home answers but its gate is about
   * to close, disarms the standby and opens the gate.
   */
  check(signal: AbortSignal): Promise<void> {
    return this.#lock.use(signal, async () => {
      const { store, clock } = this.#deps;
      const row = this.#row;
      const sinceMs = this.#msSinceRound();
      if (!this.#isSettled(row)) return;
      if (row.isArmed && row.copy?.round === this.#outdated) {
        const fields = { isArmed: false, reason: AFTER_OUTAGE };
        await store.submit([patchOf("standbys", row, fields)], signal);
        return;
      }
      const mayPromote = sinceMs >= promoteAfterMs(store.view, row);
      if (isGone(nodeOf(store.view, row.homeId))) {
        if (mayPromote) await this.#promote(row, signal);
        // The result is not needed yet, but `#isHostOn` remembers when it last reached the host. So the
        // first attempt to promote does not depend on a single probe.
        else if (row.isArmed && sinceMs < PROMOTE_AFTER_MS) await this.#isHostOn(row, signal);
        return;
      }
      const gate = await this.#ask(row, undefined, signal).catch(async (error: unknown) => {
        this.#failingSinceMs ??= clock.monoMs();
        if (mayPromote && clock.monoMs() - this.#failingSinceMs >= NO_ANSWER_MS)
          await this.#promote(row, signal);
        throw error;
      });
      this.#failingSinceMs = null;
      if (gate.ticket.isLast) this.#onSealed();
      // Assume here that all managers can vote. A leader that no longer hears the others could otherwise
      // send them "not armed" and never learn of the commit. If it is the home itself, its gate would
      // then close, and no failover would follow.
      const reason = row.isArmed ? this.#whyNotArmed(row, () => true) : null;
      // A limited gate needs a row that is armed and may stay so. An open gate needs an unarmed row.
      const isConsistent = gate.isLimited
        ? row.isArmed && !gate.mustOpen && reason === null
        : !row.isArmed;
      if (isConsistent) return;
      const whyLate = gate.isLate ? row.reason || LATE : null;
      await this.#open(row, gate, reason ?? whyLate, signal);
    });
  }

  /** Writes other fields of the row, under the lock so that no round fails. `fieldsOf` must not arm it. */
  write(fieldsOf: (row: Standby) => Partial<Standby>, signal: AbortSignal): Promise<void> {
    return this.#lock.use(signal, async () => {
      const row = this.#row;
      await this.#deps.store.submit([patchOf("standbys", row, fieldsOf(row))], signal);
    });
  }

  /** Disarms the standby and opens its gate. */
  disarm(signal: AbortSignal): Promise<void> {
    return this.#lock.use(signal, () => this.#disarm(signal));
  }

  get #row(): Standby {
    return standbyRow(this.#deps, this.#id);
  }

  /** Whether the row's home is the volumes' home, and nothing is about to change that. */
  #isSettled(row: Standby): boolean {
    const { view } = this.#deps.store;
    return isCurrent(view, row) && !isInQuestion(view, row);
  }

  #whyNotArmed(row: Standby, votes: ArmingFacts["votes"]): string | null {
    const { store, clock } = this.#deps;
    return whyNotArmed(store.view, row, { nowMs: clock.nowMs(), votes });
  }

  /** The time since this leader first saw the record of the last round. */
  #msSinceRound(): number {
    const { copy } = this.#row;
    // While nothing is written, the same snapshot is recorded again with a later time.
    const record = copy === null ? null : `${copy.round} ${copy.atMs}`;
    const nowMs = this.#deps.clock.monoMs();
    if (record !== this.#seen.record) this.#seen = { record, atMs: nowMs };
    return nowMs - this.#seen.atMs;
  }

  async #disarm(signal: AbortSignal): Promise<void> {
    const row = this.#row;
    if (!this.#isSettled(row))
      throw new SwarmError("canceled", "the volumes are getting another home");
    const gate = await this.#ask(row, undefined, signal);
    if (gate.isLimited || row.isArmed) await this.#open(row, gate, null, signal);
  }

  /**
   * Disarms and opens the gate. It commits even if the row is not armed: that changes the row's version, so
   * a write of an earlier leader that would arm it fails.
   */
  async #open(
    row: Standby,
    { ticket }: GateReport,
    reason: string | null,
    signal: AbortSignal,
  ): Promise<void> {
    const fields = { isArmed: false, ...(reason !== null && { reason }) };
    await this.#deps.store.submit([patchOf("standbys", row, fields)], signal);
    const { refusal } = await this.#ask(row, { action: "open", ticket }, signal);
    if (refusal !== "") throw new SwarmError("unavailable", refusal);
  }

  /** Starts the failover. It waits longer while the host is on, because its daemon may come back. */
  async #promote(row: Standby, signal: AbortSignal): Promise<void> {
    const { store, clock, ids, logger } = this.#deps;
    if (
      row.isArmed &&
      this.#msSinceRound() < PROMOTE_LIVING_AFTER_MS &&
      (await this.#isHostOn(row, signal))
    )
      return;
    const changes = promotion(store.view, row, { moveId: ids.newId(), nowMs: clock.nowMs() });
    if (changes.length === 0) return;
    await store.submit(changes, signal);
    // Restart the timer, so that after a failed failover the next attempt waits just as long.
    this.#seen.atMs = clock.monoMs();
    logger.warn("volumes fail over to their standby", {
      volumes: row.names,
      node: row.copy?.nodeId,
    });
  }

  /** Whether the home's host is reachable. Then only its daemon may be down, and it may have later writes. */
  async #isHostOn({ homeId, copy }: Standby, signal: AbortSignal): Promise<boolean> {
    const { store, carrier, clock, nodeId } = this.#deps;
    const witnesses = [...new Set([nodeId, copy?.nodeId ?? nodeId])].filter(id => id !== homeId);
    const { addr = "" } = nodeOf(store.view, homeId)?.status ?? {};
    const { answers } = await askAll(
      carrier,
      witnesses,
      { kind: "reach", addr, timeoutMs: REACH_MS },
      signal,
    );
    if ([...answers.values()].some(({ reached }) => reached)) this.#reachedAtMs = clock.monoMs();
    return clock.monoMs() - this.#reachedAtMs < STILL_ON_MS;
  }

  #ask(
    { homeId, names, copy, isHomeEmpty }: Standby,
    order: GateOrder | undefined,
    signal: AbortSignal,
  ): Promise<GateReport> {
    // Ask for a last round at a shutdown only if the home has its data, and the standby's node is up.
    const wantsLast = !isHomeEmpty && !isGone(nodeOf(this.#deps.store.view, copy?.nodeId ?? ""));
    const question = { kind: "gate", names, wantsLast, ...(order && { order }) } as const;
    return askNode(this.#deps.carrier, homeId, question, signal);
  }
}
