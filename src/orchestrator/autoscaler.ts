import { withSignal } from "../base/async.ts";
import { type Clock, sleep } from "../base/clock.ts";
import { errorMessage, isSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { askAll, type QuestionCarrier } from "../model/node/ask.ts";
import type { Question } from "../model/node/questions.ts";
import { replicasOf, scaleOf } from "../model/service/replicas.ts";
import { patchOf } from "../model/state/change.ts";
import type { Service } from "../model/state/rows.ts";
import type { StateView } from "../model/state/view.ts";
import type { StateStore } from "../state/ports.ts";
import { AdviceHistory, advise, type Loads, measuredTasks } from "./core/scaling.ts";

export const SCALING_INTERVAL_MS = 15_000;

export interface AutoscalerDeps {
  readonly store: StateStore;
  readonly carrier: QuestionCarrier;
  readonly clock: Clock;
  readonly logger: Logger;
}

function isScaled(service: Service): boolean {
  return !service.pendingDelete && scaleOf(service) !== null;
}

/** The services whose replicas follow their load. */
export function scaledServices(view: StateView): readonly Service[] {
  return view.table("services").unordered().filter(isScaled);
}

/**
 * Measures the load of the services' tasks. Only their nodes are asked: for CPU and memory (`usage`) if a
 * goal needs them, and for the value that the task itself serves (`metrics`) if it has a metric.
 */
export async function measureLoads(
  { view, nowMs }: { readonly view: StateView; readonly nowMs: number },
  services: readonly Service[],
  carrier: QuestionCarrier,
  signal: AbortSignal,
): Promise<Loads> {
  const tasks = services.flatMap(service => {
    const scale = scaleOf(service);
    return measuredTasks(view, service, nowMs).map(({ id, nodeId }) => ({ id, nodeId, scale }));
  });
  const needingUsage = tasks.filter(({ scale }) =>
    scale?.goals.some(({ kind }) => kind !== "metric"),
  );
  const metricTasksByNode = Map.groupBy(
    tasks.flatMap(({ id, nodeId, scale }) =>
      scale?.metric ? { id, nodeId, source: scale.metric } : [],
    ),
    ({ nodeId }) => nodeId,
  );
  const questionFor = (nodeId: string): Question<"task-metrics"> => ({
    kind: "task-metrics",
    tasks: (metricTasksByNode.get(nodeId) ?? []).map(({ id, source }) => ({ taskId: id, source })),
  });
  const [usage, metrics] = await Promise.all([
    askAll(
      carrier,
      [...new Set(needingUsage.map(({ nodeId }) => nodeId))],
      { kind: "usage" },
      signal,
    ),
    askAll(carrier, [...metricTasksByNode.keys()], questionFor, signal),
  ]);
  // Ignore values that a node reports for tasks of other nodes.
  const ownOf = <T extends { readonly taskId: string }>(nodeId: string, items: readonly T[]) =>
    items.filter(({ taskId }) => view.table("tasks").get(taskId)?.nodeId === nodeId);
  const used = [...usage.answers].flatMap(([nodeId, answer]) => ownOf(nodeId, answer.tasks));
  const served = [...metrics.answers].flatMap(([nodeId, answer]) => ownOf(nodeId, answer.values));
  return {
    usage: new Map(used.filter(task => !task.isStarting).map(task => [task.taskId, task])),
    metrics: new Map(served.map(({ taskId, value }) => [taskId, value])),
  };
}

/** Sets the replicas of services by their load, until the signal aborts. Runs on the leader. */
export async function runAutoscaler(deps: AutoscalerDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, carrier } = deps;
  const histories = new Map<string, AdviceHistory>();
  while (!signal.aborted) {
    await sleep(clock, SCALING_INTERVAL_MS, signal);
    const services = scaledServices(store.view);
    const ids = new Set(services.map(({ id }) => id));
    for (const id of histories.keys()) if (!ids.has(id)) histories.delete(id);
    if (services.length === 0) {
      await untilScaled(store, signal);
      continue;
    }
    const moment = { view: store.view, nowMs: clock.nowMs() };
    const loads = await measureLoads(moment, services, carrier, signal);
    for (const id of ids) {
      const history = histories.getOrInsertComputed(id, () => new AdviceHistory());
      await scaleService(deps, id, { loads, history }, signal);
    }
  }
}

/** Resolves when a service has autoscaling. Reads only changed rows, so the wait costs almost nothing. */
async function untilScaled(store: StateStore, signal: AbortSignal): Promise<void> {
  const found = Promise.withResolvers<void>();
  const stop = store.onCommit(({ events }) => {
    if (events.some(event => event.table === "services" && event.after && isScaled(event.after))) {
      found.resolve();
    }
  });
  await withSignal(found.promise, signal).finally(stop);
}

async function scaleService(
  { store, clock, logger }: AutoscalerDeps,
  id: string,
  { loads, history }: { readonly loads: Loads; readonly history: AdviceHistory },
  signal: AbortSignal,
): Promise<void> {
  const service = store.view.table("services").get(id);
  const scale = service === undefined ? null : scaleOf(service);
  if (service === undefined || scale === null) return;
  const present = replicasOf(service);
  const advice = advise(store.view, service, scale, { loads, nowMs: clock.nowMs() });
  const scaledTo = history.next(present, advice.replicas, clock.monoMs());
  if (scaledTo === present) return;
  const fields = { service: service.spec.Name, replicas: scaledTo, before: advice.text };
  try {
    await store.submit([patchOf("services", service, { scaledTo })], signal);
    logger.info("service scaled", fields);
  } catch (error) {
    signal.throwIfAborted();
    // The next round decides again. "out_of_sequence" means that the service has just changed.
    if (isSwarmError(error, "out_of_sequence")) return;
    logger.warn("cannot scale a service", { ...fields, error: errorMessage(error) });
  }
}
