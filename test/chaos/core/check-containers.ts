import { drains, type Interval, losses, RECOVERY_MS, silences } from "./disturbances.ts";
import {
  type Blow,
  type ChaosHistory,
  type ContainerEnd,
  type ContainerRecord,
  type FaultRecord,
  LEDGER_MODES,
  type ServiceMode,
  type Violation,
  type WriteRecord,
} from "./history.ts";

/**
 * Explains the end of each container by a request, or by a fault of its own node. The daemons'
 * reasons do not count, because this must find managers that wrongly mark a node as down.
 */

export type EndCause =
  | "service removed"
  | "service updated"
  | "service scaled down"
  | "engine or host down"
  | "node lost"
  | "node drained"
  | "volume moved"
  | "completed elsewhere"
  | "ended by itself";

export interface ExplainedEnd {
  readonly container: ContainerRecord;
  readonly cause: EndCause | null;
}

/** The time from an Engine's return until its containers are known. */
const ENGINE_SETTLES_MS = 10_000;
/**
 * The time from a node's return until it has learned which tasks must stop, and has stopped them.
 */
const LOST_STOPS_WITHIN_MS = 90_000;
/** The time from a node's activation until the remaining tasks have stopped. */
const DRAIN_STOPS_MS = 30_000;
const ENDS_CONTAINERS: readonly Blow["kind"][] = ["poweroff", "engine-restart", "rejoin"];
/** Engine and client use one clock. The order of events within this time is uncertain. */
const SLACK_MS = 250;

/** The tasks of these services end by themselves. */
const ENDING_MODES: readonly unknown[] = ["mortal", "scheduled"] satisfies ServiceMode[];

const CONTAINER_RULE = "G4 no healthy container is stopped without a cause";

export function explainEnds(history: ChaosHistory): readonly ExplainedEnd[] {
  const byService = writesByService(history);
  const budgets = new Map<string, number>();
  for (const [service, writes] of byService) budgets.set(service, scaleDownBudget(writes));
  const ended = history.containers
    .filter(container => container.end !== null)
    .sort((a, b) => (a.end?.toMs ?? 0) - (b.end?.toMs ?? 0));
  return ended.map(container => {
    const writes = byService.get(container.service) ?? [];
    const cause = causeOf(container, writes, history) ?? scaled(container, writes, budgets);
    return { container, cause };
  });
}

export function checkContainers(history: ChaosHistory): readonly Violation[] {
  return explainEnds(history)
    .filter(({ cause }) => cause === null)
    .map(({ container }) => ({
      rule: CONTAINER_RULE,
      text: describeEnd(container),
      atMs: container.end?.toMs ?? 0,
    }));
}

function describeEnd({ host, name, service, taskId, generation, end }: ContainerRecord): string {
  const how = end?.asked === true ? "was stopped" : "ended";
  const code = end?.exitCode === null ? "unseen" : `exit code ${end?.exitCode}`;
  return (
    `container ${name} (service ${service}, task ${taskId}, generation ${generation}) on ${host} ` +
    `${how}, ${code}, and nothing explains it`
  );
}

/** Returns the writes that may have happened, by the service's name. */
export function writesByService({ requests }: ChaosHistory): Map<string, WriteRecord[]> {
  const found = new Map<string, WriteRecord[]>();
  for (const request of requests) {
    if (request.what !== "write" || !request.key.startsWith("service/")) continue;
    if (request.outcome === "refused") continue;
    const service = request.key.slice("service/".length);
    found.set(service, [...(found.get(service) ?? []), request]);
  }
  return found;
}

function causeOf(
  container: ContainerRecord,
  writes: readonly WriteRecord[],
  history: ChaosHistory,
): EndCause | null {
  const { faults, requests, moves } = history;
  const { end } = container;
  if (end === null) return null;
  const before = writes.filter(write => write.startMs <= end.toMs + SLACK_MS);
  if (before.some(write => write.action === "remove")) return "service removed";
  const newer = before.some(({ shape }) => (shape?.generation ?? 0) > container.generation);
  if (newer) return "service updated";
  if (faults.some(fault => engineWasDown(container.host, end, fault))) return "engine or host down";
  if (losses(container.host, history).some(loss => wasLost(container, end, loss))) {
    return "node lost";
  }
  if (drains(container.host, requests).some(span => wasDrained(container, end, span))) {
    return "node drained";
  }
  const isMoved = moves.some(
    ({ outcome, startMs }) => outcome !== "refused" && startMs <= end.toMs,
  );
  if (isMoved && before.some(({ shape }) => LEDGER_MODES.includes(shape?.mode)))
    return "volume moved";
  const mayEnd = before.some(({ shape }) => ENDING_MODES.includes(shape?.mode));
  if (mayEnd && !end.asked) return "ended by itself";
  const isJob = before.some(({ shape }) => shape?.mode === "scheduled");
  return isJob && wasNeedless(container, history) ? "completed elsewhere" : null;
}

/**
 * The container repeats a job that had completed on a host which could not report it. It is stopped
 * when the report arrives.
 */
function wasNeedless(container: ContainerRecord, history: ChaosHistory): boolean {
  const { service, startedMs } = container;
  const earlier = history.containers
    .filter(other => other.service === service && other.startedMs < startedMs)
    .sort((a, b) => a.startedMs - b.startedMs)
    .at(-1);
  if (!earlier?.end || earlier.end.asked) return false;
  const { fromMs } = earlier.end;
  return silences(earlier.host, history).some(
    silence => silence.fromMs <= startedMs && silence.toMs >= fromMs,
  );
}

function engineWasDown(host: string, end: ContainerEnd, fault: FaultRecord): boolean {
  const hit = fault.blows.some(blow => blow.host === host && ENDS_CONTAINERS.includes(blow.kind));
  return hit && fault.startMs <= end.toMs && fault.endMs + ENGINE_SETTLES_MS >= end.fromMs;
}

/**
 * The task was replaced before the container ended, and the container started before the node
 * returned.
 */
function wasLost(
  container: ContainerRecord,
  end: ContainerEnd,
  loss: Interval & { readonly downMs: number },
): boolean {
  return (
    loss.downMs <= end.toMs + SLACK_MS &&
    container.startedMs <= loss.toMs + RECOVERY_MS &&
    end.fromMs <= loss.toMs + LOST_STOPS_WITHIN_MS
  );
}

function wasDrained({ startedMs }: ContainerRecord, end: ContainerEnd, span: Interval): boolean {
  const within = span.fromMs <= end.toMs + SLACK_MS && end.fromMs <= span.toMs + DRAIN_STOPS_MS;
  return within && startedMs <= span.toMs + DRAIN_STOPS_MS;
}

/** The maximum number of replicas that scaling may have removed. */
export function scaleDownBudget(writes: readonly WriteRecord[]): number {
  let possible: readonly number[] = [];
  let budget = 0;
  for (const { shape, outcome } of writes) {
    if (shape === null) continue;
    budget += Math.max(0, Math.max(0, ...possible) - shape.replicas);
    possible = outcome === "acknowledged" ? [shape.replicas] : [...possible, shape.replicas];
  }
  return budget;
}

/** Each removed replica of a service explains one end. */
function scaled(
  container: ContainerRecord,
  writes: readonly WriteRecord[],
  budgets: Map<string, number>,
): EndCause | null {
  const toMs = (container.end?.toMs ?? 0) + SLACK_MS;
  const left = budgets.get(container.service) ?? 0;
  const soFar = scaleDownBudget(writes.filter(write => write.startMs <= toMs));
  const used = scaleDownBudget(writes) - left;
  if (left <= 0 || used >= soFar) return null;
  budgets.set(container.service, left - 1);
  return "service scaled down";
}
