import { sleep } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import type { LastResponses } from "../../../model/node/edge-traffic.ts";
import { siteChecks, siteKeys } from "../../../model/service/site-checks.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { type Lockout, NO_ANSWER, SITE_CHECKS_MAX } from "../../../model/state/site-check.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { askTask, canBeAsked, type SitesDeps } from "./answers.ts";
import { isSuspicious, nextLockout } from "./core/lockout.ts";
import type { PageWatch } from "./page-watch.ts";

/** The interval between checks. A site that only redirects is always suspicious, and must not be flooded. */
const CHECK_INTERVAL_MS = 25_000;

/** What each host has last seen of a site, by route. */
export type ResponsesBySite = ReadonlyMap<string, readonly LastResponses[]>;

/**
 * Records whether a site of the service locks its visitors out, for `swarmd status`. A site does so if it
 * answers nearly all requests with 400 or an endless redirect (core/lockout.ts).
 */
export async function checkLockout(
  deps: SitesDeps & { readonly pages: PageWatch },
  id: string,
  responses: ResponsesBySite,
  signal: AbortSignal,
): Promise<void> {
  const { store, clock, pages } = deps;
  const service = store.view.table("services").get(id);
  if (service === undefined) return;
  const known = service.lockout ?? null;
  const found = await Promise.all(
    sitesToCheck(store.view, service, responses).map(async (site): Promise<Lockout | null> => {
      const checked = await askSite(deps, service, site, signal);
      const hosts = responses.get(site) ?? [];
      const wasOpen = pages.hasSucceeded(stackOf(service.spec.Labels), site);
      return nextLockout(known?.site === site ? known : null, { site, hosts, checked, wasOpen });
    }),
  );
  const lockout = found.find(result => result !== null) ?? null;
  if (!deepEqual(lockout, known))
    await store.submit([{ op: "patch", table: "services", id, fields: { lockout } }], signal);
  if (lockout === null) await sleep(clock, CHECK_INTERVAL_MS, signal);
}

function sitesToCheck(
  view: StateView,
  service: Service,
  responses: ResponsesBySite,
): readonly string[] {
  const { spec, lockout } = service;
  if (isStopped(service)) return [];
  // Only a site that has once served visitors is checked. Hosts forget a quiet site, so the records of
  // releases count too.
  const succeeded = releasesOf(view, stackOf(spec.Labels)).flatMap(
    ({ sites }) => sites?.succeeded ?? [],
  );
  const isDue = (site: string): boolean => {
    const hosts = responses.get(site) ?? [];
    const hasServed = succeeded.includes(site) || hosts.some(host => host.hasServed);
    return site === lockout?.site || (hasServed && isSuspicious(hosts) === true);
  };
  return siteKeys(view, spec).filter(isDue).slice(0, SITE_CHECKS_MAX);
}

/**
 * The status that a task returns for exactly this host name, because a program may refuse only one of its
 * names. Null if the site has no check.
 */
async function askSite(
  deps: SitesDeps,
  { id, spec }: Service,
  site: string,
  signal: AbortSignal,
): Promise<number | null> {
  const { view } = deps.store;
  const checks = siteChecks(view, spec, [site]);
  if (checks.length === 0) return null;
  const task = view
    .tasksOfService(id)
    .find(task => isServing(view, task) && canBeAsked(view, task));
  const results = task && (await askTask(deps, task, checks, signal));
  return results?.[0]?.status ?? NO_ANSWER;
}
