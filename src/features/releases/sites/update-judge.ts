import { sleep } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isOutdated, oldServers } from "../../../model/service/restarts.ts";
import { siteChecks, siteKeys } from "../../../model/service/site-checks.ts";
import { CONSEQUENCES } from "../../../model/sites/consequences.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import { BURST_MS, SETTLING_MS } from "../../../model/sites/thresholds.ts";
import {
  commonPaths,
  errorsOfCanary,
  failuresWithin,
  knownShare,
} from "../../../model/sites/visitor-errors.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import { firstVersionOfUpdate, type Service, type Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import {
  answerText,
  CLOSED,
  CLOSURE_ADVICE,
  conditionOf,
  isAnswer,
  isClosure,
  isSuccessStatus,
  NO_ANSWER,
  type ReleaseSites,
  type SiteCheck,
} from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDisturbed, lastStartMs } from "../../edge/core/disturbance.ts";
import { answeredSites, askService, askTask, type CheckResult, type SitesDeps } from "./answers.ts";
import type { PageWatch } from "./page-watch.ts";
import type { TrafficWatch } from "./traffic-watch.ts";

/** The time between two checks of a task. */
const ROUND_MS = 2_000;
/** A short interval, because each new task waits until the checks that are not due have been dropped. */
const POLL_MS = 200;

/** What the old version has answered. */
type Baseline = Pick<ReleaseSites, "answered" | "succeeded">;

export interface JudgeDeps extends SitesDeps {
  readonly traffic: Pick<TrafficWatch, "of">;
  readonly pages: Pick<PageWatch, "hasSucceeded">;
}

/**
 * Whether a service needs a judge of its update: a new task is held back, or it has sites and its update runs
 * or is about to begin.
 */
export function hasNewVersion(view: StateView, service: Service): boolean {
  const { id, spec, updateStatus, pendingDelete } = service;
  if (pendingDelete) return false;
  const tasks = view.tasksOfService(id).filter(({ status }) => !isTerminal(status.state));
  if (tasks.some(isGated)) return true;
  if (siteKeys(view, spec).length === 0) return false;
  if (updateStatus !== null) return updateStatus.state === "updating";
  return tasks.some(task => isOutdated(view, service, task));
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
 * Watches one update of a site or a backend. A node holds a new task back until the task answers the
 * checks in its `awaitedAnswers`. This class drops the checks that the old version did not answer either,
 * and sets `siteFailure` on a task that keeps failing the others.
 */
export class UpdateJudge {
  readonly #deps: JudgeDeps;
  readonly #serviceAtStart: Service;
  /** By task and site. */
  readonly #health = new Map<string, SiteHealth>();
  /** Null until it is known. */
  #baseline: Baseline | null;
  /** The share of requests that failed before the update. */
  #shareBefore: number | undefined;
  /** Since when the canary has been ejected. */
  #ejectedAtMs: number | null = null;

  constructor(service: Service, deps: JudgeDeps) {
    this.#serviceAtStart = service;
    this.#deps = deps;
    // The *baseline* is how the sites behaved before the update. If a release is deploying, take the one
    // that it has recorded: asking now could be too late, because a migration may have broken the old
    // version since.
    const release = releasesOf(deps.store.view, stackOf(service.spec.Labels)).at(-1);
    const sites = release?.state === "deploying" ? release.sites : undefined;
    this.#baseline = (isBackend(deps.store.view, service) ? null : sites) ?? null;
    this.#shareBefore = sites?.errorShares[service.spec.Name];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    let askedAtMs = Number.NEGATIVE_INFINITY;
    for (;;) {
      const service = store.view.table("services").get(this.#serviceAtStart.id);
      if (service === undefined || !hasNewVersion(store.view, service)) return;
      if (firstVersionOfUpdate(service) !== firstVersionOfUpdate(this.#serviceAtStart)) return;
      const gated = (): readonly Task[] => store.view.tasksOfService(service.id).filter(isGated);
      const seen = this.#deps.traffic.of(service.id);
      if (seen !== null) this.#shareBefore ??= knownShare(seen);
      this.#baseline ??= await this.#askOld(service, gated()[0], signal);
      await Promise.all(gated().map(task => this.#dropUndue(service, task, signal)));
      if (clock.monoMs() - askedAtMs >= ROUND_MS) {
        await Promise.all(gated().map(task => this.#judgeStart(service, task, signal)));
        await this.#judgeCanary(service, signal);
        askedAtMs = clock.monoMs();
      }
      await sleep(clock, POLL_MS, signal);
    }
  }

  /** What the old version answers now. Null if that is not known yet. */
  async #askOld(
    service: Service,
    gated: Task | undefined,
    signal: AbortSignal,
  ): Promise<Baseline | null> {
    const { view } = this.#deps.store;
    if (!isBackend(view, service)) {
      const isOld = (task: Task): boolean => isOutdated(view, service, task);
      const answers = await askService(this.#deps, service, isOld, signal);
      return answers && baselineFrom(answers, some => answeredSites(view, service, some));
    }
    const [old] = oldServers(view, service);
    const answers = old && (await askTask(this.#deps, old, gated?.awaitedAnswers ?? [], signal));
    // Servers of other protocols close the connection, or say nothing. Nor is a backend held back for a host
    // that does not reply.
    const byHttp = (answers ?? []).filter(({ status }) => status !== CLOSED);
    return baselineFrom(byHttp, some => some.map(({ check }) => check.site));
  }

  /** Makes the task wait for no more than the old version has achieved, and the user still asks for. */
  async #dropUndue(service: Service, task: Task, signal: AbortSignal): Promise<void> {
    const { view } = this.#deps.store;
    if (this.#baseline === null) return;
    const { answered, succeeded = [] } = this.#baseline;
    const { awaitedAnswers = [] } = task;
    const isDue = ({ site }: SiteCheck): boolean =>
      isBackend(view, service)
        ? answered.includes(site) && readService(service.spec).hostCheck !== null
        : siteChecks(view, service.spec, answered).some(check => check.site === site);
    // Once the old tasks are gone, holding a closed page back would only end in reopening it.
    const open = oldServers(view, service).length > 0 ? succeeded : [];
    const checks = awaitedAnswers
      .filter(isDue)
      .map(({ mustStayOpen, ...check }) =>
        mustStayOpen && open.includes(check.site) ? { ...check, mustStayOpen } : check,
      );
    if (!deepEqual(checks, awaitedAnswers))
      await this.#patch(task, { awaitedAnswers: checks }, signal);
  }

  async #judgeStart(service: Service, task: Task, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    if (this.#baseline === null || !task.status.isAwaitingSites) return;
    const answers = await askTask(this.#deps, task, task.awaitedAnswers ?? [], signal);
    for (const { check, status } of answers ?? []) {
      // A backend that has passed its own checks without opening a port has given that port up.
      const isPortClosed = status === NO_ANSWER && !task.status.listening?.includes(check.port);
      if (isPortClosed && isBackend(store.view, service)) {
        const awaitedAnswers = (task.awaitedAnswers ?? []).filter(other => other !== check);
        return this.#patch(task, { awaitedAnswers }, signal);
      }
      const key = `${task.id} ${check.site}`;
      const health = nextHealth(this.#health.get(key), {
        atMs: clock.monoMs(),
        check: {
          condition: conditionOf(status),
          status,
          baseline: check.mustStayOpen ? "succeeded" : "answered",
          // The orchestrator ends an update at its deadline, with or without sites.
          deadlineMs: Number.POSITIVE_INFINITY,
          isDisturbed: isDisturbed(store.view, service),
        },
      });
      this.#health.set(key, health);
      if (CONSEQUENCES[health.state].update === "continue") continue;
      // If the old version has closed the page too, something else than the update has done that.
      if (isClosure(status) && !(await this.#isStillOpen(service, task, check, signal))) return;
      const advice = isClosure(status) ? `. ${CLOSURE_ADVICE}` : "";
      const siteFailure = `${answerText(check, status)}, unlike the previous version${advice}`;
      return this.#patch(task, { siteFailure }, signal);
    }
  }

  async #isStillOpen(
    service: Service,
    task: Task,
    { site }: SiteCheck,
    signal: AbortSignal,
  ): Promise<boolean> {
    const now = await this.#askOld(service, task, signal);
    if (now === null || this.#baseline === null) return false;
    const succeeded = (this.#baseline.succeeded ?? []).filter(one => now.succeeded?.includes(one));
    this.#baseline = { ...this.#baseline, succeeded };
    return succeeded.includes(site);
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
    const isJudged = canary !== undefined && !canary.siteFailure && !isDisturbed(view, service);
    this.#ejectedAtMs = isJudged && canary.ejection ? (this.#ejectedAtMs ?? clock.monoMs()) : null;
    if (!isJudged) return;
    const ageMs = clock.nowMs() - lastStartMs(view, service) - SETTLING_MS;
    const visitors = errorsOfCanary(seen, { ageMs, shareBefore: this.#shareBefore });
    const { state } = nextHealth(undefined, { atMs: clock.monoMs(), visitors });
    const paths = commonPaths(failuresWithin(seen, ageMs));
    // The canary also fails if it stays ejected from the reverse proxy's rotation for failing its checks. A
    // shorter time could be due to a backend whose lost host is not noticed yet.
    const ejectedMs = clock.monoMs() - (this.#ejectedAtMs ?? clock.monoMs());
    const siteFailure =
      CONSEQUENCES[state].update === "fail"
        ? `several visitors have got errors since it started, most at ${paths}`
        : ejectedMs >= BURST_MS && canary.ejection;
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

function isBackend(view: StateView, { spec }: Service): boolean {
  return siteKeys(view, spec).length === 0;
}

function baselineFrom(
  answers: readonly CheckResult[],
  sitesOf: (answers: readonly CheckResult[]) => readonly string[],
): Baseline {
  return {
    answered: sitesOf(answers.filter(({ status }) => isAnswer(status))),
    succeeded: sitesOf(answers.filter(({ status }) => isSuccessStatus(status))),
  };
}
