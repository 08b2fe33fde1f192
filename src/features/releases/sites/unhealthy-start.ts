import { sleep } from "../../../base/clock.ts";
import { siteChecks } from "../../../model/service/site-checks.ts";
import { CONSEQUENCES } from "../../../model/sites/consequences.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import type { Task } from "../../../model/state/rows.ts";
import { answerText, conditionOf, NOT_FOUND } from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { mayExcuseUnhealthy } from "../../../orchestrator/core/migrations.ts";
import { askTask, canBeAsked } from "./answers.ts";
import type { JudgeDeps } from "./update-judge.ts";

const POLL_MS = 2_000;

/**
 * Watches a new task that fails its health check, possibly because it is migrating its data. If its site
 * gives errors too, the task gets `siteFailure`, which fails the update. Otherwise it gets
 * `awaitsMigration` and keeps running, because stopping a migration half-way could damage the data.
 */
export async function judgeUnhealthy(
  deps: JudgeDeps,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock } = deps;
  const health = new Map<string, SiteHealth>();
  for (;;) {
    const task = store.view.table("tasks").get(id);
    // `health` is set only while the task fails its health check.
    if (task?.status.health === undefined || !mayExcuseUnhealthy(store.view, task)) return;
    const fields = await findingOf(deps, task, health, signal);
    if (fields !== null && store.view.table("tasks").get(id) !== undefined)
      await store.submit([{ op: "patch", table: "tasks", id, fields }], signal);
    await sleep(clock, POLL_MS, signal);
  }
}

/** The fields to record for the task. Null if there is nothing new. */
async function findingOf(
  deps: JudgeDeps,
  task: Task,
  health: Map<string, SiteHealth>,
  signal: AbortSignal,
): Promise<Pick<Task, "siteFailure" | "awaitsMigration"> | null> {
  const { store, clock, pages } = deps;
  const spec = store.view.table("services").get(task.serviceId)?.spec;
  if (spec === undefined) return null;
  const checks = canBeAsked(store.view, task) ? siteChecks(store.view, spec) : [];
  const answers = checks.length === 0 ? [] : await askTask(deps, task, checks, signal);
  if (answers === null) return null;
  for (const { check, status } of answers) {
    const hasSucceeded = pages.hasSucceeded(stackOf(spec.Labels), check.site);
    const next = nextHealth(health.get(check.site), {
      atMs: clock.monoMs(),
      check: {
        condition: conditionOf(status),
        status,
        // Of the closures, only 404 suggests an application that has failed to start. The others may be
        // intended, and a failed update would reopen the site.
        baseline: hasSucceeded && status === NOT_FOUND ? "succeeded" : "answered",
        deadlineMs: Number.POSITIVE_INFINITY,
        // Once the task has been given time to migrate, errors need confirming: they may come from a
        // start that the health check has not seen yet.
        isConfirmed: !task.awaitsMigration,
      },
    });
    health.set(check.site, next);
    if (CONSEQUENCES[next.state].update === "fail")
      return { siteFailure: `it is unhealthy, and ${answerText(check, status)}` };
  }
  return task.awaitsMigration ? null : { awaitsMigration: true };
}
