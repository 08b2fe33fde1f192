import { TaskGroup } from "../base/async.ts";
import { sleep } from "../base/clock.ts";
import { errorMessage } from "../base/errors.ts";
import type { Release } from "../model/state/release-rows.ts";
import type { Service } from "../model/state/rows.ts";
import { firstVersionOfUpdate } from "../model/state/rows.ts";
import type { SitesDeps } from "./answers.ts";
import { checkLockout } from "./lockout-check.ts";
import { awaitsJudgement, judgeRelease } from "./release-judge.ts";
import { hasEjected, watchReplicas } from "./replica-check.ts";
import { TrafficWatch } from "./traffic-watch.ts";
import { hasNewVersion, UpdateJudge } from "./update-judge.ts";

const RETRY_MS = 1_000;

/**
 * Runs on the leader, and judges sites by their answers (docs/design/sites.md). The old version must be asked
 * before its tasks stop, so each judgement begins with the commit of its change.
 */
export async function watchSites(deps: SitesDeps, signal: AbortSignal): Promise<void> {
  const { store, clock, logger } = deps;
  const { view } = store;
  const group = new TaskGroup(signal);
  const running = new Set<string>();

  /** One run for each key at a time. A run that fails is repeated. */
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
  const traffic = new TrafficWatch({
    ...deps,
    checkReplicas,
    checkLockout: ({ id }, responses) =>
      start(`lockout ${id}`, inner => checkLockout(deps, id, responses, inner)),
  });
  const onService = (service: Service | undefined): void => {
    if (service === undefined) return;
    const key = `update ${service.id} ${firstVersionOfUpdate(service)}`;
    if (running.has(key) || !hasNewVersion(view, service)) return;
    const judge = new UpdateJudge(service, { ...deps, traffic });
    start(key, inner => judge.run(inner));
  };
  const onRelease = (release: Release | null): void => {
    if (release === null || !awaitsJudgement(view, release)) return;
    start(`release ${release.id}`, inner => judgeRelease({ ...deps, traffic }, release.id, inner));
  };

  const stop = store.onCommit(({ events }) => {
    for (const event of events) {
      if (event.table === "releases") onRelease(event.after);
      if (event.table === "tasks" && event.before === null && event.after?.awaitedAnswers)
        onService(view.table("services").get(event.after.serviceId));
      if (event.table !== "services" || event.before?.spec === event.after?.spec) continue;
      onService(view.table("services").get(event.id));
    }
  });
  group.start("traffic", inner => traffic.run(inner));
  for (const release of view.table("releases").all()) onRelease(release);
  for (const service of view.table("services").all()) {
    onService(service);
    if (hasEjected(view, service.id)) checkReplicas(service);
  }
  try {
    await group.ended();
  } finally {
    stop();
    await group.close();
  }
}
