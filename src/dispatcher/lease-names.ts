import { deepEqual } from "../base/deep-equal.ts";
import { askAll, type QuestionCarrier } from "../model/node/ask.ts";
import type { Change } from "../model/state/change.ts";
import { patchOf } from "../model/state/change.ts";
import { withoutPrefix } from "../model/state/overlay.ts";
import type { Task } from "../model/state/rows.ts";
import { type DutyDeps, onChanges } from "../state/on-changes.ts";

/** Polling interval. A lease precedes its container's start, so polling begins soon and then backs off. */
const INTERVAL_MS = { least: 200, most: 60_000 } as const;

/**
 * Runs on the leader. Polls nodes for the names of their standalone containers, which only the local
 * Engine knows, and stores them in the leases. From there, all nodes of the network learn them. A *lease*
 * is a task without a service that holds the address of such a container.
 */
export async function nameLeases(
  deps: DutyDeps & { readonly carrier: QuestionCarrier },
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, carrier } = deps;
  /** By node id: when the node is polled next, and the current interval. */
  const polls = new Map<string, { readonly dueMs: number; readonly intervalMs: number }>();
  let wake = (): void => undefined;
  const pollSoon = (task: Task | null): void => {
    if (task === null || !isLease(task) || addrOf(task) === "") return;
    polls.set(task.nodeId, {
      dueMs: clock.monoMs() + INTERVAL_MS.least,
      intervalMs: INTERVAL_MS.least,
    });
    wake();
  };
  /** Polls the nodes that are due. Returns the delay until the next poll; null if no node has a lease. */
  const step = async (): Promise<number | null> => {
    const due = [...polls].filter(([, { dueMs }]) => dueMs <= clock.monoMs());
    const leases = Map.groupBy(
      due.flatMap(([id]) => store.view.tasksOfNode(id).filter(isLease)),
      ({ nodeId }) => nodeId,
    );
    for (const [id, poll] of due) {
      const intervalMs = Math.min(poll.intervalMs * 1.5, INTERVAL_MS.most);
      if (leases.has(id)) polls.set(id, { dueMs: clock.monoMs() + intervalMs, intervalMs });
      else polls.delete(id);
    }
    const question = (id: string) =>
      ({ kind: "container-names", addrs: leases.get(id)?.map(addrOf) ?? [] }) as const;
    // If a node does not answer, its leases keep their stored names.
    const { answers } = await askAll(carrier, [...leases.keys()], question, signal);
    for (const [id, { containers }] of answers) {
      const changes = (leases.get(id) ?? []).flatMap(lease => {
        const container = containers.find(({ addr }) => addr === addrOf(lease));
        return aliasChanges(lease, container?.names ?? []);
      });
      if (changes.length > 0) await store.submit(changes, signal);
    }
    const nextMs = Math.min(...[...polls.values()].map(({ dueMs }) => dueMs));
    return polls.size === 0 ? null : Math.max(0, nextMs - clock.monoMs());
  };
  const stop = store.onCommit(({ events }) => {
    for (const { table, after } of events) if (table === "tasks") pollSoon(after);
  });
  for (const task of store.view.table("tasks").unordered()) pollSoon(task);
  const onWake = (run: () => void): void => {
    wake = run;
  };
  const failure = "cannot store the names of standalone containers";
  await onChanges({ tables: [], failure, step, onWake }, deps, signal).finally(stop);
}

function isLease({ serviceId }: Task): boolean {
  return serviceId === "";
}

/** The leased address; empty until it is allocated. */
function addrOf({ networks }: Task): string {
  return withoutPrefix(networks[0]?.addresses[0] ?? "");
}

function aliasChanges(
  { id, networks, version }: Task,
  aliases: readonly string[],
): readonly Change[] {
  const [attachment] = networks;
  if (attachment === undefined || deepEqual(attachment.aliases, aliases)) return [];
  return [patchOf("tasks", { id, version }, { networks: [{ ...attachment, aliases }] })];
}
