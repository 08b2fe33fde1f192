import { scaleDownBudget, writesByService } from "./check-containers.ts";
import { losses, RECOVERY_MS } from "./disturbances.ts";
import type { ChaosHistory, ContainerRecord, Violation, WriteRecord } from "./history.ts";

export const COPIES_RULE = "G7 no extra copy runs";

/** The clocks are equal. The reports of two Engines may cross. */
export const SLACK_MS = 250;

/**
 * Two containers of a slot never run at the same time. Exceptions are a node that was cut off for
 * long enough or leaves, a service that starts the new task first, and a slot that was removed in
 * between.
 * Stateful services have no exception.
 */
export function checkCopies(history: ChaosHistory): readonly Violation[] {
  const writes = writesByService(history);
  return [...bySlot(history.containers).values()].flatMap(containers =>
    containers.flatMap((newer, i) =>
      containers
        .slice(0, i)
        .filter(older => endOf(older, history) > newer.startedMs + SLACK_MS)
        .filter(older => !mayOverlap(older, newer, writes.get(newer.service) ?? [], history))
        .map(older => ({
          rule: COPIES_RULE,
          text: `${older.name} on ${older.host} still ran when ${newer.name} started on ${newer.host}`,
          atMs: newer.startedMs,
        })),
    ),
  );
}

/**
 * The name of a container is `service.slot.task`. For a global service, the slot is the node's id.
 */
export function bySlot(
  containers: readonly ContainerRecord[],
): ReadonlyMap<string, ContainerRecord[]> {
  const slots = new Map<string, ContainerRecord[]>();
  for (const container of [...containers].sort((a, b) => a.startedMs - b.startedMs)) {
    const key = container.name.slice(0, container.name.lastIndexOf("."));
    slots.set(key, [...(slots.get(key) ?? []), container]);
  }
  return slots;
}

/** A host without power reports the end of its containers only when it is back. */
export function endOf({ host, end, startedMs }: ContainerRecord, { faults }: ChaosHistory): number {
  if (end === null) return Number.POSITIVE_INFINITY;
  const off = faults.filter(
    fault =>
      fault.startMs >= startedMs &&
      fault.startMs <= end.fromMs &&
      fault.blows.some(blow => blow.kind === "poweroff" && blow.host === host),
  );
  return Math.min(end.fromMs, ...off.map(fault => fault.injectedMs));
}

function mayOverlap(
  older: ContainerRecord,
  newer: ContainerRecord,
  writes: readonly WriteRecord[],
  history: ChaosHistory,
): boolean {
  if (writes.some(({ shape }) => shape?.mode === "stateful")) return false;
  // The leader replaces the tasks of a node that leaves while they still end.
  const left = history.faults.some(
    fault =>
      fault.blows.some(
        blow => blow.kind === "rejoin" && [older.host, newer.host].includes(blow.host),
      ) &&
      fault.startMs <= newer.startedMs &&
      fault.endMs >= newer.startedMs,
  );
  if (left) return true;
  const lost = losses(older.host, history).some(
    loss => loss.downMs <= newer.startedMs && loss.toMs + RECOVERY_MS >= older.startedMs,
  );
  if (lost) return true;
  // A returning node starts its earlier tasks until it learns otherwise.
  const unaware = losses(newer.host, history).some(
    loss => loss.fromMs <= newer.startedMs && loss.toMs + RECOVERY_MS >= newer.startedMs,
  );
  if (unaware && newer.end !== null) return true;
  const startFirst = writes.some(write => write.shape?.order === "start-first");
  if (startFirst && older.generation !== newer.generation) return true;
  const before = writes.filter(write => write.startMs <= newer.startedMs);
  const budgetThen = scaleDownBudget(before.filter(write => write.endMs < older.startedMs));
  return scaleDownBudget(before) > budgetThen;
}
