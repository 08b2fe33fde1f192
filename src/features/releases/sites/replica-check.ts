import { sleep } from "../../../base/clock.ts";
import { Semaphore } from "../../../base/semaphore.ts";
import { siteChecks } from "../../../model/service/site-checks.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { answerText, CLOSED, isAnswer } from "../../../model/state/site-check.ts";
import { isTerminal } from "../../../model/state/task-state.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import { askTask, type SitesDeps } from "./answers.ts";
import { ejectionsOf, type ReplicaResult } from "./core/ejections.ts";

const ASKED_AT_ONCE = 8;
const POLL_MS = 5_000;

/**
 * Checks each replica of a site, and ejects those that fail: the reverse proxy then sends them no traffic.
 * Repeats until no replica is ejected.
 */
export async function watchReplicas(
  deps: SitesDeps,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = deps;
  for (;;) {
    const service = store.view.table("services").get(id);
    if (service !== undefined) await checkReplicas(deps, service, signal);
    if (!hasEjected(store.view, id)) return;
    await sleep(clock, POLL_MS, signal);
  }
}

export function hasEjected(view: StateView, serviceId: string): boolean {
  return view
    .tasksOfService(serviceId)
    .some(task => task.ejection && !isTerminal(task.status.state));
}

async function checkReplicas(
  deps: SitesDeps,
  service: Service,
  signal: AbortSignal,
): Promise<void> {
  const { store } = deps;
  const { view } = store;
  const tasks = view
    .tasksOfService(service.id)
    .filter(task => isServing(view, task) && !task.isSpare);
  // A closed connection counts as a failure only if all replicas run the same version. If that version
  // closes connections on purpose, all replicas fail, and so none is ejected.
  const isOneVersion = tasks.every(task =>
    sameTasks(specOfTask(view, task)?.spec ?? service.spec, service.spec),
  );
  const turns = new Semaphore({ slots: ASKED_AT_ONCE });
  const ask = async (task: Task): Promise<ReplicaResult> => {
    // Tasks of two versions need not have the same ports.
    const own = specOfTask(view, task)?.spec ?? service.spec;
    const checks = siteChecks(view, sameTasks(own, service.spec) ? service.spec : own);
    // A single replica is never ejected, so it is not asked.
    if (tasks.length < 2 || checks.length === 0) return { state: "answers" };
    const answers = await turns.use(signal, () => askTask(deps, task, checks, signal));
    if (answers === null) return { state: "unknown" };
    const failed = answers.find(
      ({ status }) => !isAnswer(status) || (status === CLOSED && isOneVersion),
    );
    if (failed === undefined) return { state: "answers" };
    return { state: "fails", reason: answerText(failed.check, failed.status) };
  };
  const replicas = await Promise.all(
    tasks.map(async task => {
      const ejection = task.ejection || null;
      const first = await ask(task);
      const needsSecondTry = first.state === "fails" && ejection === null;
      return { taskId: task.id, ejection, result: needsSecondTry ? await ask(task) : first };
    }),
  );
  const changes = [...ejectionsOf(replicas)].flatMap(([id, ejection]): Change[] => {
    const task = view.table("tasks").get(id);
    if (task === undefined || (task.ejection || null) === ejection) return [];
    return [{ op: "patch", table: "tasks", id, fields: { ejection: ejection ?? "" } }];
  });
  if (changes.length > 0) await store.submit(changes, signal);
}
