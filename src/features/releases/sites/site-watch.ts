import { TaskGroup } from "../../../base/async.ts";
import { sleep } from "../../../base/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isScheduled } from "../../../model/service/schedule-state.ts";
import { siteKeys } from "../../../model/service/site-checks.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { firstVersionOfUpdate, type Service, type Task } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { mayExcuseUnhealthy } from "../../../orchestrator/core/migrations.ts";
import type { SitesDeps } from "./answers.ts";
import { checkLockout } from "./lockout-check.ts";
import { PageWatch } from "./page-watch.ts";
import { awaitsJudgement, judgeRelease } from "./release-judge.ts";
import { hasEjected, watchReplicas } from "./replica-check.ts";
import { isSteered, SwitchSteering } from "./switch-steering.ts";
import { TrafficWatch } from "./traffic-watch.ts";
import { judgeUnhealthy } from "./unhealthy-start.ts";
import { hasNewVersion, UpdateJudge } from "./update-judge.ts";

const RETRY_MS = 1_000;

/**
 * Runs on the leader, and starts all checks of sites: for releases, updates, unhealthy tasks, replicas and
 * traffic (docs/design/sites.md). A check starts as soon as its change is committed, because the old
 * version must be asked before its tasks stop.
 *
 * A *site* is a host name that the reverse proxy routes to a service. A replica is *ejected* if it gets no
 * traffic because it fails its checks. In a *lockout*, a site answers but serves almost none of its
 * visitors.
 */
export async function watchSites(deps: SitesDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  const { view } = store;
  const group = new TaskGroup(signal);
  const running = new Set<string>();

  /** Starts `work`, unless it is already running for this key. It is retried until it succeeds. */
  const start = (key: string, work: (signal: AbortSignal) => Promise<void>): void => {
    if (running.has(key) || group.signal.aborted) return;
    running.add(key);
    group.start(key, async inner => {
      while (running.has(key)) {
        try {
          await work(inner);
          running.delete(key);
        } catch (error) {
          inner.throwIfAborted();
          logger.info("cannot judge a site", { what: key, error: errorMessage(error) });
          await sleep(clock, RETRY_MS, inner);
        }
      }
    });
  };
  const checkReplicas = ({ id }: Service): void =>
    start(`replicas ${id}`, inner => watchReplicas(deps, id, inner));
  const pages = new PageWatch(deps);
  const traffic = new TrafficWatch({
    ...deps,
    checkReplicas,
    checkLockout: ({ id }, responses) =>
      start(`lockout ${id}`, inner => checkLockout({ ...deps, pages }, id, responses, inner)),
  });
  const judgeDeps = { ...deps, traffic, pages };
  const checkPages = ({ id, spec }: Service): void => {
    if (view.table("edge").size === 0 || siteKeys(view, spec).length === 0) return;
    start(`pages ${id}`, inner => pages.check(id, inner));
  };
  const onTask = (task: Task, before: Task | null): void => {
    const service = view.table("services").get(task.serviceId);
    if (service === undefined) return;
    // A new task that is held back until its sites answer needs a judge for its update.
    if (before === null && task.awaitedAnswers) onService(service);
    const isUnhealthy = task.status.health !== undefined;
    if (isUnhealthy && mayExcuseUnhealthy(view, task))
      start(`unhealthy ${task.id}`, inner => judgeUnhealthy(judgeDeps, task.id, inner));
    const hasJustStarted = before?.runningSinceMs === 0 && task.runningSinceMs > 0;
    if (hasJustStarted) for (const site of affectedBy(view, service)) checkPages(site);
  };
  const onService = (service: Service | undefined): void => {
    if (service === undefined) return;
    const key = `update ${service.id} ${firstVersionOfUpdate(service)}`;
    if (running.has(key) || !hasNewVersion(view, service)) return;
    const judge = new UpdateJudge(service, judgeDeps);
    start(key, inner => judge.run(inner));
  };
  const onRelease = (release: Release | null): void => {
    if (release === null) return;
    const { id } = release;
    if (awaitsJudgement(view, release))
      start(`release ${id}`, inner => judgeRelease(judgeDeps, id, inner));
    if (isSteered(release))
      start(`switch ${id}`, inner => new SwitchSteering(judgeDeps).run(id, inner));
  };

  const stop = store.onCommit(({ events }) => {
    for (const event of events) {
      if (event.table === "releases") onRelease(event.after);
      if (event.table === "tasks" && event.after !== null) onTask(event.after, event.before);
      if (event.table !== "services" || event.before?.spec === event.after?.spec) continue;
      onService(view.table("services").get(event.id));
      if (event.after !== null) checkPages(event.after);
    }
  });
  group.start("traffic", inner => traffic.run(inner));
  // A new leader also takes up the checks that are due from before its term.
  for (const release of view.table("releases").all()) onRelease(release);
  for (const service of view.table("services").all()) {
    onService(service);
    checkPages(service);
    if (hasEjected(view, service.id)) checkReplicas(service);
  }
  for (const task of view.table("tasks").unordered()) onTask(task, task);
  try {
    await group.ended();
  } finally {
    stop();
    await group.close();
  }
}

/** The services whose sites may answer differently after a task of this service has started. */
function affectedBy(view: StateView, service: Service): readonly Service[] {
  if (view.table("edge").size === 0 || readService(service.spec).isJob || isScheduled(service))
    return [];
  const stack = stackOf(service.spec.Labels);
  return stack === "" ? [service] : servicesOfStack(view, stack);
}
