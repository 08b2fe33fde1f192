import { deepEqual } from "../../../base/deep-equal.ts";
import { errorMessage } from "../../../base/errors.ts";
import { MS_PER_MINUTE } from "../../../base/units.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import { needsAttention, type Problem } from "../../../model/answers/problem.ts";
import type { QuestionCarrier } from "../../../model/node/ask.ts";
import { patchOf } from "../../../model/state/change.ts";
import {
  type DeliveryFailure,
  type Receiver,
  type ToldProblem,
  unknownTo,
} from "../../../model/state/receiver-rows.ts";
import { type DutyDeps, onChanges } from "../../../state/on-changes.ts";
import { askTraffic, type TrafficBySite } from "../../edge/core/site-traffic.ts";
import type { ManagerHealth } from "../core/problems/hosts.ts";
import { mayLastUnlisted } from "../core/problems/kinds.ts";
import { findProblems } from "../problems.ts";
import { Damper } from "./core/damper.ts";
import { requestFor } from "./core/messages.ts";
import { changesFor } from "./core/problem-changes.ts";
import { type CallWebhook, deliver, type Refusal, Retries } from "./webhook.ts";

export const ROUND_MS = 10_000;
const HEARTBEAT_MS = MS_PER_MINUTE;
/**
 * How often traffic is read. Less often than problems, since every node is asked and the counts span
 * minutes.
 */
const TRAFFIC_MS = 20_000;

export interface NotifyDeps extends DutyDeps {
  readonly nodeId: string;
  readonly managers: () => readonly ManagerHealth[];
  readonly call: CallWebhook;
}

interface NotifierDeps extends NotifyDeps {
  readonly carrier: QuestionCarrier;
  readonly raft: { readBarrier(signal: AbortSignal): Promise<void> };
}

/** What the leader knows about a receiver besides its row. */
interface Delivery {
  readonly createdAtMs: number;
  readonly retries: Retries;
  /** The request in progress. Each receiver gets one at a time, independently of the others. */
  work: Promise<void> | null;
  heartbeatDueMs: number;
  /** Results that are not yet in the receiver's row. Nothing more is sent until they are saved. */
  unsaved: { readonly fields: Partial<Receiver>; readonly before: Receiver } | null;
}

/**
 * Runs on the leader, and tells the *receivers*, which are webhooks, when problems begin and end. It looks
 * for problems once per round. A receiver can also have a *heartbeat* URL, which is called every minute so
 * that an outside monitor notices if the whole cluster fails.
 */
export class Notifier {
  readonly #deps: NotifierDeps;
  readonly #damper: Damper;
  readonly #deliveries = new Map<string, Delivery>();
  /** The current problems that have lasted long enough to be sent. */
  #lasting: readonly Problem[] = [];
  /**
   * The problems that receivers had been *told* of, as of the last round. Each receiver's row lists in
   * `told` the problems that were sent to it and not yet resolved.
   */
  #told: readonly ToldProblem[] = [];
  #roundDueMs = Number.NEGATIVE_INFINITY;
  #traffic: TrafficBySite = new Map();
  #trafficDueMs = Number.NEGATIVE_INFINITY;

  constructor(deps: NotifierDeps) {
    this.#deps = deps;
    this.#damper = new Damper(deps.clock.monoMs());
  }

  async run(signal: AbortSignal): Promise<void> {
    const step = (): Promise<number | null> => this.#step(signal);
    try {
      const failure = "cannot look for problems";
      await onChanges({ tables: ["receivers"], failure, step }, this.#deps, signal);
    } finally {
      await Promise.all([...this.#deliveries.values()].map(({ work }) => work));
    }
  }

  async #step(signal: AbortSignal): Promise<number | null> {
    const { store, clock, logger } = this.#deps;
    const table = store.view.table("receivers");
    for (const [name, { createdAtMs }] of this.#deliveries) {
      // Forgets a receiver that was removed, or replaced by another one of the same name.
      if (table.get(name)?.createdAtMs !== createdAtMs) this.#deliveries.delete(name);
    }
    if (table.size === 0) return null;
    const isRound = clock.monoMs() >= this.#roundDueMs;
    if (isRound) await this.#poll(signal);
    for (const receiver of table.all()) {
      const delivery = this.#deliveryOf(receiver);
      const isDue = isRound || receiver.isTestRequested;
      if (delivery.work !== null || !isDue) continue;
      delivery.work = this.#serve(receiver, delivery, signal)
        .catch((error: unknown) => {
          if (signal.aborted) return;
          logger.warn("cannot record a notification", { error: errorMessage(error) });
        })
        .finally(() => {
          delivery.work = null;
        });
    }
    return Math.max(0, this.#roundDueMs - clock.monoMs());
  }

  #deliveryOf({ id, createdAtMs }: Receiver): Delivery {
    const heartbeatDueMs = Number.NEGATIVE_INFINITY;
    const fresh = {
      createdAtMs,
      retries: new Retries(),
      work: null,
      heartbeatDueMs,
      unsaved: null,
    };
    const delivery = this.#deliveries.get(id) ?? fresh;
    this.#deliveries.set(id, delivery);
    return delivery;
  }

  /** Finds the current problems, and lets the damper decide which have lasted long enough to be sent. */
  async #poll(signal: AbortSignal): Promise<void> {
    const { store, clock, carrier, managers } = this.#deps;
    // The first reading is repeated after one round, because nodes are still connecting to a new leader.
    if (clock.monoMs() >= this.#trafficDueMs) {
      const isFirst = this.#trafficDueMs === Number.NEGATIVE_INFINITY;
      this.#traffic = await askTraffic(store.view, carrier, signal);
      this.#trafficDueMs = clock.monoMs() + (isFirst ? ROUND_MS : TRAFFIC_MS);
    }
    const facts = { nowMs: clock.nowMs(), managers: managers() };
    const listed = findProblems(store.view, facts, this.#traffic);
    const problems = listed.filter(needsAttention);
    const told = store.view
      .table("receivers")
      .unordered()
      .flatMap(receiver => receiver.told);
    // Problems that were sent and may still exist unlisted, such as the full disk of a host that is down.
    const hidden = told.filter(problem =>
      mayLastUnlisted({ ...facts, view: store.view, listed, traffic: this.#traffic }, problem),
    );
    // While there was no leader, another manager may have sent that problem, and has only now recorded it.
    // Count it as present once, so that the damper's wait before "Resolved" begins now.
    const recorded = unknownTo(this.#told, told).filter(({ kind }) => kind === "quorum");
    this.#told = told;
    this.#damper.observe(problems, [...hidden, ...recorded], clock.monoMs());
    this.#lasting = problems.filter(problem => this.#damper.hasBegun(problem));
    this.#roundDueMs = clock.monoMs() + ROUND_MS;
  }

  async #serve(receiver: Receiver, delivery: Delivery, signal: AbortSignal): Promise<void> {
    if (delivery.unsaved !== null) return this.#save(delivery, signal);
    const [sent, heartbeat] = await Promise.all([
      this.#send(receiver, delivery, signal),
      this.#sendHeartbeat(receiver, delivery, signal),
    ]);
    const fields = {
      ...sent,
      ...heartbeat,
      ...(receiver.isTestRequested && { isTestRequested: false }),
    };
    if (Object.keys(fields).length > 0) delivery.unsaved = { fields, before: receiver };
    await this.#save(delivery, signal);
  }

  /**
   * Writes unsaved results to the row, unless the receiver was replaced meanwhile. Keeps what another
   * manager has added to `told`.
   */
  async #save(delivery: Delivery, signal: AbortSignal): Promise<void> {
    if (delivery.unsaved === null) return;
    const { store } = this.#deps;
    const { fields, before } = delivery.unsaved;
    const row = store.view.table("receivers").get(before.id);
    if (row?.createdAtMs !== before.createdAtMs) return;
    const told = fields.told?.concat(unknownTo([...before.told, ...fields.told], row.told));
    await store.submit([patchOf("receivers", row, { ...fields, ...(told && { told }) })], signal);
    delivery.unsaved = null;
  }

  /** Sends the receiver's next message, if any. Returns the fields of its row that change. */
  async #send(
    receiver: Receiver,
    delivery: Delivery,
    signal: AbortSignal,
  ): Promise<Partial<Receiver>> {
    const { store, clock, nodeId } = this.#deps;
    const { url, format, isTestRequested } = receiver;
    // The URL is empty if the receiver has only a heartbeat.
    if (url === "") return {};
    if (!isTestRequested && !delivery.retries.isDue(clock.monoMs())) return {};
    const moment = { damper: this.#damper, nowMs: clock.monoMs() };
    const { told, ...changes } = isTestRequested
      ? { begun: [], ended: [], told: receiver.told }
      : changesFor(store.view, receiver, this.#lasting, moment);
    // There is nothing to send. `told` can still change, if a problem has become less severe.
    if (!isTestRequested && changes.begun.length + changes.ended.length === 0)
      return deepEqual(told, receiver.told) ? {} : { told };
    // Confirms leadership first. A cut-off leader would report the other hosts as down but could not
    // record that, so nobody would send "Resolved".
    await this.#deps.raft.readBarrier(signal);
    const origin = { from: nodeHostname(store.view, nodeId), atMs: clock.nowMs() };
    const message = { ...changes, ...origin, ...(isTestRequested && { isTest: isTestRequested }) };
    const refusal = await deliver(requestFor(format, url, message), this.#deps, signal);
    delivery.retries.record(refusal, clock.monoMs());
    if (refusal === null) return { told, sentAtMs: origin.atMs, failure: null };
    const failure = this.#failureAfter(receiver, receiver.failure, refusal);
    return failure === receiver.failure ? {} : { failure };
  }

  async #sendHeartbeat(
    receiver: Receiver,
    delivery: Delivery,
    signal: AbortSignal,
  ): Promise<Partial<Receiver>> {
    const { heartbeatUrl: url, heartbeatFailure: before, isTestRequested } = receiver;
    const nowMs = this.#deps.clock.monoMs();
    if (url === "" || !(isTestRequested || nowMs >= delivery.heartbeatDueMs)) return {};
    // Due half a round early, so that the heartbeat does not slip by a whole round.
    delivery.heartbeatDueMs = nowMs + HEARTBEAT_MS - ROUND_MS / 2;
    const refusal = await deliver(
      { method: "GET", url, headers: {}, body: "" },
      this.#deps,
      signal,
    );
    const heartbeatFailure = refusal && this.#failureAfter(receiver, before, refusal);
    return heartbeatFailure === before ? {} : { heartbeatFailure };
  }

  /**
   * The failure to store. Returns `before` if the error is the same, so that it is not written or
   * logged again.
   */
  #failureAfter(
    { id }: Receiver,
    before: DeliveryFailure | null,
    { message }: Refusal,
  ): DeliveryFailure {
    if (before?.message === message) return before;
    this.#deps.logger.warn("cannot notify a receiver", { receiver: id, error: message });
    return { sinceMs: before?.sinceMs ?? this.#deps.clock.nowMs(), message };
  }
}
