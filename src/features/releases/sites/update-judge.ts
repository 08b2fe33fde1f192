import { sleep } from "../../../base/clock.ts";
import { isOutdated } from "../../../model/service/restarts.ts";
import { siteChecks, siteKeys } from "../../../model/service/site-checks.ts";
import { CONSEQUENCES } from "../../../model/sites/consequences.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import { SETTLING_MS } from "../../../model/sites/thresholds.ts";
import {
  errorsOfCanary,
  failingPaths,
  failuresWithin,
  knownShare,
} from "../../../model/sites/visitor-errors.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import { firstVersionOfUpdate, type Service, type Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { answerText, conditionOf } from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDisturbed, lastStartMs } from "../../edge/core/disturbance.ts";
import { answeredSites, askService, askTask, type SitesDeps } from "./answers.ts";
import type { PageWatch } from "./page-watch.ts";
import type { TrafficWatch } from "./traffic-watch.ts";

const ROUND_MS = 2_000;

export interface JudgeDeps extends SitesDeps {
  readonly traffic: Pick<TrafficWatch, "of">;
  readonly pages: Pick<PageWatch, "hasSucceeded">;
}

/**
 * Whether a service with sites is changing its version: its update runs, a new task is held back, or it has
 * tasks of another spec and the update has not begun yet.
 */
export function hasNewVersion(view: StateView, service: Service): boolean {
  const { id, spec, updateStatus, pendingDelete } = service;
  if (pendingDelete || siteKeys(view, spec).length === 0) return false;
  const tasks = view.tasksOfService(id).filter(({ status }) => !isTerminal(status.state));
  if (tasks.some(isGated) || updateStatus?.state === "updating") return true;
  return updateStatus === null && tasks.some(task => isOutdated(view, service, task));
}

/** Whether the task's node holds it back: the task does not count as running until its sites answer. */
function isGated({
  awaitedAnswers = [],
  runningSinceMs,
  desiredState,
  siteFailure,
}: Task): boolean {
  return (
    awaitedAnswers.length > 0 && runningSinceMs === 0 && isWanted(desiredState) && !siteFailure
  );
}

/**
 * Watches one update of a service that has sites. A node holds a new task back until the task answers the
 * checks in its `awaitedAnswers`. This class drops the checks that the old version did not answer either,
 * and sets `siteFailure` on a task that keeps failing the others.
 */
export class UpdateJudge {
  readonly #deps: JudgeDeps;
  readonly #serviceAtStart: Service;
  /** By task and site. */
  readonly #health = new Map<string, SiteHealth>();
  /** The sites that the old version has answered. Null until that is known. */
  #answered: readonly string[] | null;
  /** The share of requests that failed before the update. */
  #shareBefore: number | undefined;

  constructor(service: Service, deps: JudgeDeps) {
    this.#serviceAtStart = service;
    this.#deps = deps;
    // The *baseline* is how the sites behaved before the update. If a release is deploying, take the one
    // that it has recorded: asking now could be too late, because a migration may have broken the old
    // version since.
    const release = releasesOf(deps.store.view, stackOf(service.spec.Labels)).at(-1);
    const sites = release?.state === "deploying" ? release.sites : undefined;
    this.#answered = sites?.answered ?? null;
    this.#shareBefore = sites?.errorShares[service.spec.Name];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    for (;;) {
      const service = store.view.table("services").get(this.#serviceAtStart.id);
      if (service === undefined || !hasNewVersion(store.view, service)) return;
      if (firstVersionOfUpdate(service) !== firstVersionOfUpdate(this.#serviceAtStart)) return;
      await this.#learnBaseline(service, signal);
      const gated = store.view.tasksOfService(service.id).filter(isGated);
      await Promise.all(gated.map(task => this.#judgeStart(service, task, signal)));
      await this.#judgeCanary(service, signal);
      await sleep(clock, ROUND_MS, signal);
    }
  }

  async #learnBaseline(service: Service, signal: AbortSignal): Promise<void> {
    const seen = this.#deps.traffic.of(service.id);
    if (seen !== null) this.#shareBefore ??= knownShare(seen);
    if (this.#answered !== null) return;
    const answers = await askService(
      this.#deps,
      service,
      task => isOutdated(this.#deps.store.view, service, task),
      signal,
    );
    this.#answered = answers && answeredSites(this.#deps.store.view, service, answers);
  }

  async #judgeStart(service: Service, task: Task, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const answered = this.#answered;
    const { awaitedAnswers = [] } = task;
    if (answered === null) return;
    // Stop waiting for the sites that the old version did not answer, and for those that are no longer
    // checked because the user has turned the check off or closed the site.
    const due = siteChecks(store.view, service.spec, answered).map(({ site }) => site);
    const checks = awaitedAnswers.filter(({ site }) => due.includes(site));
    if (checks.length < awaitedAnswers.length)
      return this.#patch(task, { awaitedAnswers: checks }, signal);
    if (!task.status.isAwaitingSites) return;
    for (const { check, status } of (await askTask(this.#deps, task, checks, signal)) ?? []) {
      const key = `${task.id} ${check.site}`;
      const health = nextHealth(this.#health.get(key), {
        atMs: clock.monoMs(),
        check: {
          condition: conditionOf(status),
          baseline: "answered",
          // The orchestrator ends an update at its deadline, with or without sites.
          deadlineMs: Number.POSITIVE_INFINITY,
          isDisturbed: isDisturbed(store.view, service),
        },
      });
      this.#health.set(key, health);
      if (CONSEQUENCES[health.state].update === "continue") continue;
      return this.#patch(
        task,
        { siteFailure: `${answerText(check, status)}, unlike the previous version` },
        signal,
      );
    }
  }

  /**
   * Fails the canary, the only task with the new version, if visitors get errors. Their errors can fail an
   * update only during the canary phase, which users opt into.
   */
  async #judgeCanary(service: Service, signal: AbortSignal): Promise<void> {
    const { store, clock, traffic } = this.#deps;
    const seen = traffic.of(service.id);
    if (!service.updateStatus?.isOnTrial || seen === null || this.#shareBefore === undefined)
      return;
    const { view } = store;
    const canary = view
      .tasksOfService(service.id)
      .find(task => task.specVersion >= firstVersionOfUpdate(service) && isServing(view, task));
    if (canary === undefined || canary.siteFailure || isDisturbed(view, service)) return;
    const ageMs = clock.nowMs() - lastStartMs(view, service) - SETTLING_MS;
    const visitors = errorsOfCanary(seen, { ageMs, shareBefore: this.#shareBefore });
    const { state } = nextHealth(undefined, { atMs: clock.monoMs(), visitors });
    const paths = failingPaths(failuresWithin(seen, ageMs));
    // The canary also fails if it was ejected from the reverse proxy's rotation for failing its checks.
    const siteFailure =
      CONSEQUENCES[state].update === "fail"
        ? `several visitors have got errors since it started, most at ${paths}`
        : canary.ejection;
    if (siteFailure) await this.#patch(canary, { siteFailure }, signal);
  }

  async #patch(
    { id }: Task,
    fields: Pick<Task, "awaitedAnswers" | "siteFailure">,
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#deps;
    if (store.view.table("tasks").get(id) === undefined) return;
    await store.submit([{ op: "patch", table: "tasks", id, fields }], signal);
  }
}
