import { errorMessage } from "../../../base/errors.ts";
import { nodeHostname } from "../../../control/core/lookup.ts";
import type { ControlClient } from "../../../control/operations.ts";
import type { Problem } from "../../../model/answers/problem.ts";
import { type Receiver, type ToldProblem, unknownTo } from "../../../model/state/receiver-rows.ts";
import { onChanges } from "../../../state/on-changes.ts";
import { quorumProblem } from "../core/problems/hosts.ts";
import type { RECEIVER_OPERATIONS } from "../ops/receivers.ts";
import { Damper } from "./core/damper.ts";
import { requestFor } from "./core/messages.ts";
import { changesFor } from "./core/problem-changes.ts";
import { type NotifyDeps, ROUND_MS } from "./notifier.ts";
import { deliver, Retries } from "./webhook.ts";

/** How often a manager that has reported a problem checks whether it can record that in the state. */
const RECORD_MS = 1_000;

/** What this manager has sent to a receiver, and could not record in its row yet. */
export interface Delivery {
  readonly retries: Retries;
  told: readonly ToldProblem[];
}

/**
 * Tells the receivers of notifications that there is no leader, or that this manager's disk is full. Runs
 * on every manager, but among those that reach each other, only the one with the lowest id sends. The
 * state cannot be written then, so the manager remembers what it has sent, and records it as soon as it
 * can.
 *
 * @param deliveries - owned by the caller, because a manager is reopened after a full disk, and must still
 * know what it has sent.
 */
export async function watchQuorum(
  deps: NotifyDeps & {
    readonly control: Pick<ControlClient<typeof RECEIVER_OPERATIONS>, "call">;
    readonly isClone?: () => boolean;
  },
  signal: AbortSignal,
  deliveries = new Map<string, Delivery>(),
): Promise<void> {
  const { store, clock, logger, nodeId } = deps;
  const damper = new Damper(clock.monoMs());

  // Writes what this manager has sent into the receiver's row, so that the leader sends the end of the
  // problem. If that fails, `tell` sends the end itself.
  const record = async ({ id: name }: Receiver): Promise<void> => {
    const delivery = deliveries.get(name);
    if (delivery === undefined || delivery.told.length === 0) return;
    try {
      await deps.control.call("receiver.record", { name, told: delivery.told }, signal);
      delivery.told = [];
    } catch (error) {
      signal.throwIfAborted();
      logger.warn("cannot record a notification", { receiver: name, error: errorMessage(error) });
    }
  };

  // Sends the difference between the lasting problems and what this manager has sent. Leaves out problems
  // that the receiver's row already lists.
  const tell = async (receiver: Receiver, lasting: readonly Problem[]): Promise<void> => {
    const delivery = deliveries.getOrInsertComputed(receiver.id, () => ({
      retries: new Retries(),
      told: [],
    }));
    const moment = { damper, nowMs: clock.monoMs() };
    const untold = unknownTo(receiver.told, lasting);
    const changes = changesFor(store.view, { ...receiver, told: delivery.told }, untold, moment);
    if (
      changes.begun.length + changes.ended.length === 0 ||
      !delivery.retries.isDue(clock.monoMs())
    )
      return;
    const message = { ...changes, from: nodeHostname(store.view, nodeId), atMs: clock.nowMs() };
    const refusal = await deliver(requestFor(receiver.format, receiver.url, message), deps, signal);
    delivery.retries.record(refusal, clock.monoMs());
    if (refusal === null) delivery.told = changes.told;
    else logger.warn("cannot notify a receiver", { receiver: receiver.id, error: refusal.message });
  };

  const step = async (): Promise<number | null> => {
    const table = store.view.table("receivers");
    // Forgets removed receivers, unless something that was sent to them is still unrecorded. The row may
    // only seem to be gone, on a manager that has just opened its log.
    for (const [name, { told }] of deliveries) {
      if (told.length === 0 && table.get(name) === undefined) deliveries.delete(name);
    }
    const receivers = [...table.all()].filter(({ url }) => url !== "");
    if (receivers.length === 0) return null;
    const managers = deps.managers();
    const problems = [quorumProblem(store.view, managers)].filter(problem => problem !== null);
    damper.observe(problems, [], clock.monoMs());
    // A clone of a manager stays silent: it sees no leader only because the leader ignores it.
    const isSpeaker =
      !deps.isClone?.() &&
      managers.every(manager => !manager.reachable || manager.nodeId >= nodeId);
    const lasting = problems.filter(problem => isSpeaker && damper.hasBegun(problem));
    if (problems.length === 0) await Promise.all(receivers.map(record));
    await Promise.all(receivers.map(receiver => tell(receiver, lasting)));
    return lasting.length > 0 ? RECORD_MS : ROUND_MS;
  };
  await onChanges(
    { tables: ["receivers"], failure: "cannot watch the quorum", step },
    deps,
    signal,
  );
}
