import { listed } from "../../../../base/text.ts";
import { nodeHostname } from "../../../../control/core/lookup.ts";
import type { SiteView } from "../../../../model/answers/edge-view.ts";
import { needsAttention, type Problem } from "../../../../model/answers/problem.ts";
import { errorShare, NO_TRAFFIC, type SeenTraffic } from "../../../../model/node/edge-traffic.ts";
import { routeKey } from "../../../../model/service/options/host-names.ts";
import { siteKeys } from "../../../../model/service/site-checks.ts";
import { isStopped } from "../../../../model/service/stopping.ts";
import { CONSEQUENCES } from "../../../../model/sites/consequences.ts";
import { nextHealth } from "../../../../model/sites/health.ts";
import {
  HANDOVER_MS,
  LASTING_ERRORS_MS,
  PAUSE_MS,
  SETTLING_MS,
  SUSPECTED_MS,
  SUSPECTED_SHARE,
  TRAFFIC_MINUTES,
  TRAFFIC_MS,
} from "../../../../model/sites/thresholds.ts";
import {
  commonPaths,
  errorsSince,
  recentErrors,
  remainingErrors,
  shareOf,
} from "../../../../model/sites/visitor-errors.ts";
import { hasCondition } from "../../../../model/state/conditions.ts";
import type { Release } from "../../../../model/state/release-rows.ts";
import { awaitsProof, releasesOf } from "../../../../model/state/releases.ts";
import type { Service, Task } from "../../../../model/state/rows.ts";
import { isServing } from "../../../../model/state/serving.ts";
import {
  answerText,
  BAD_REQUEST,
  CLOSURE_ADVICE,
  isClosure,
  REDIRECT_LOOP,
} from "../../../../model/state/site-check.ts";
import { stackOf } from "../../../../model/state/stack-names.ts";
import { isTerminal, isWanted } from "../../../../model/state/task-state.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { plural } from "../../../../model/text/amounts.ts";
import { rollbackCommand } from "../../../../model/text/compose-commands.ts";
import { isDisturbed, lastStartMs } from "../../../edge/core/disturbance.ts";
import {
  joinTraffic,
  type TrafficBySite,
  trafficAt,
  trafficOf,
} from "../../../edge/core/site-traffic.ts";
import { type Suspect, suspectFor, undoNotes } from "../../../releases/core/problems.ts";

/**
 * The problems of *sites*, the host names that the reverse proxy routes to services. There are five
 * causes: an *outage* in which no task runs, a fault of the site itself, an *ejected* replica that fails its
 * checks and gets no traffic, a *lockout* in which the checked page is closed or nearly all visitors get 400
 * or an endless redirect, and server errors.
 */

/** One problem for each service and cause, however many host names it has. */
export function siteProblems(
  view: StateView,
  {
    sites,
    traffic = new Map(),
    nowMs,
  }: {
    readonly sites: readonly SiteView[];
    readonly traffic?: TrafficBySite;
    readonly nowMs: number;
  },
  ofServices: readonly Problem[],
): readonly Problem[] {
  const explained = new Set(ofServices.filter(needsAttention).map(({ key }) => key));
  const stackAt = (name: string): string => stackOf(view.serviceByName(name)?.spec.Labels) || name;
  // Tracks whole stacks, because a stack's sites also fail when only its database is on a host that is down.
  const stacksOnDownHosts = new Set(
    ofServices
      .filter(({ cause, level }) => cause === "down" && level === "urgent")
      .map(({ owner }) => stackAt(owner)),
  );
  return [...Map.groupBy(sites, ({ serviceId }) => serviceId)].flatMap(([id, own]) => {
    const service = view.table("services").get(id);
    // If the service already has a problem with its tasks, the other problems of its sites are only notes.
    const isExplained = explained.has(`tasks/${id}`);
    const faulty = own.filter(({ problem }) => problem !== "");
    const faults = [
      ...Map.groupBy(faulty, site => `${site.isInMaintenance} ${site.problem}`).values(),
    ];
    const open = own.filter(({ problem, isInMaintenance }) => problem === "" && !isInMaintenance);
    const seen = joinTraffic(open.map(site => trafficAt(site, traffic)));
    const ejected = service === undefined ? [] : ejectionProblems(view, service);
    const lockouts = service === undefined ? [] : lockoutProblems(service, open);
    // Server errors are reported only if neither an ejection nor a lockout accounts for them.
    const checksErrors = service !== undefined && ejected.length === 0 && lockouts.length === 0;
    const ofVisitors = checksErrors ? errorProblems(view, service, seen, nowMs) : lockouts;
    // If the stack lacks tasks because a host is down, the visitors' errors are marked as a consequence of
    // that. So are the other problems, if this service itself has a problem with its tasks.
    const withCause = (problem: Problem): Problem => {
      const mayBeConsequence = isExplained || ofVisitors.includes(problem);
      const isConsequence = mayBeConsequence && stacksOnDownHosts.has(stackAt(problem.owner));
      return isConsequence ? { ...problem, cause: "down" } : problem;
    };
    const isDown = (site: SiteView): boolean =>
      lacksTasks(site) && (isExplained || !isRoutineStart(view.tasksOfService(id)));
    const outages = faults.flatMap(alike => outageProblem(alike.filter(isDown)));
    const ofSites = faults
      .filter(alike => !alike.some(isDown))
      .flatMap(alike => faultProblem(view, alike, nowMs));
    const others = [...ofSites, ...ejected, ...ofVisitors].map(withCause);
    return [
      ...outages,
      ...(isExplained ? others.map(problem => ({ ...problem, level: "note" as const })) : others),
    ];
  });
}

/** Whether the site needs a running task, and has none. */
function lacksTasks({ running, wanted, isInMaintenance, redirect }: SiteView): boolean {
  return running === 0 && wanted > 0 && !isInMaintenance && redirect === undefined;
}

/**
 * Whether the site starts for the first time, or the reverse proxy holds its visitors' requests until a
 * replacement task is ready (`clientWait`).
 */
function isRoutineStart(tasks: readonly Task[]): boolean {
  const isAlive = (task: Task): boolean =>
    isWanted(task.desiredState) && !isTerminal(task.status.state);
  const isFirst = (task: Task): boolean =>
    isAlive(task) && task.runningSinceMs === 0 && !task.fastFailures;
  return tasks.every(isFirst) || tasks.some(task => isAlive(task) && task.clientWait);
}

/** It has the key of the site's other faults, so that receivers get no "Resolved" when it begins. */
function outageProblem([site, ...others]: readonly SiteView[]): readonly Problem[] {
  if (site === undefined) return [];
  const name = routeKey(site);
  const more = others.length === 0 ? "is" : `and ${plural(others.length, "other name")} are`;
  return [
    {
      key: `site/${name}`,
      kind: "outage",
      level: "urgent",
      text: `${name} ${more} down`,
      detail: site.problem,
      command: `swarmd ps ${site.service}`,
      link: `#/services/${site.serviceId}`,
      owner: site.service,
    },
  ];
}

/** Whether a service's visitors may still get errors, although that is no longer listed as a problem. */
export function mayStillFail(
  view: StateView,
  serviceId: string,
  traffic: TrafficBySite,
  nowMs: number,
): boolean {
  const service = view.table("services").get(serviceId);
  if (service === undefined || isStopped(service) || view.table("edge").size === 0) return false;
  if (siteKeys(view, service.spec).length === 0) return false;
  // During maintenance, redirects and static files succeed, whether or not the program works.
  if (awaitsProof(releasesOf(view, stackOf(service.spec.Labels)).at(-1))) return true;
  const visitors = remainingErrors(trafficOf(view, service, traffic));
  const { state } = nextHealth(undefined, { atMs: nowMs, visitors });
  // `resolve` means that the site is well enough to tell receivers that its problem has ended.
  return CONSEQUENCES[state].receivers !== "resolve";
}

/**
 * Whether the errors date from when the service was stopped: it was just started, and none has occurred
 * since.
 */
function isFromStop(
  view: StateView,
  service: Service,
  { failures }: SeenTraffic,
  nowMs: number,
): boolean {
  if (!service.wasStopped || nowMs - service.updatedAtMs >= TRAFFIC_MS) return false;
  // Errors are expected for `SETTLING_MS` after a start. `ageMs` is how long ago that time ended.
  const ageMs = nowMs - lastStartMs(view, service) - SETTLING_MS;
  return failures.length > 0 && failures.every(({ agoMs }) => agoMs >= ageMs);
}

/** The release that may have ended the errors: they began before it, and its tasks have given none so far. */
function correctionOf(
  view: StateView,
  service: Service,
  { failures }: SeenTraffic,
  nowMs: number,
): Release | null {
  const release = releasesOf(view, stackOf(service.spec.Labels)).at(-1);
  if (release?.state !== "deployed" || awaitsProof(release)) return null;
  // Only the first start of each service counts, or each restart of a worker would excuse more errors.
  const firstStarts = release.watched.flatMap(name => {
    const starts = view
      .tasksOfService(view.serviceByName(name)?.id ?? "")
      .filter(task => task.createdAtMs >= release.createdAtMs && task.runningSinceMs > 0)
      .map(task => task.runningSinceMs);
    return starts.length === 0 ? [] : starts.reduce((a, b) => Math.min(a, b));
  });
  const startedAtMs = Math.max(release.createdAtMs, ...firstStarts);
  const quietMs = Math.max(PAUSE_MS, nowMs - startedAtMs - HANDOVER_MS);
  const wereEarlier = failures.some(({ agoMs }) => agoMs > nowMs - release.createdAtMs);
  return wereEarlier && failures.every(({ agoMs }) => agoMs >= quietMs) ? release : null;
}

/**
 * Whether visitors are waiting for a replacement task. The old task still counts as running while it
 * stops.
 */
function isBeingReplaced(view: StateView, { serviceId }: SiteView): boolean {
  const wanted = view.tasksOfService(serviceId).filter(task => isWanted(task.desiredState));
  return wanted.some(task => task.clientWait) && !wanted.some(task => isServing(view, task));
}

/** Only a note if the site is not expected to work now, unless its start takes longer than usual. */
function levelOfFault(view: StateView, site: SiteView, nowMs: number): Problem["level"] {
  if (site.isInMaintenance) return "note";
  if (site.running > 0) return isBeingReplaced(view, site) ? "note" : "urgent";
  const tasks = view.tasksOfService(site.serviceId);
  const starting = tasks.find(({ status }) => status.state === "starting");
  if (starting === undefined) return "note";
  // Count from the end of the last old task if that is later: a new task may have waited long while the old
  // one still served, and visitors noticed nothing then.
  const sinceMs = Math.max(starting.createdAtMs, ...tasks.map(({ endedAtMs }) => endedAtMs));
  return nowMs - sinceMs >= LASTING_ERRORS_MS ? "warning" : "note";
}

/** One problem for sites with the same fault. */
function faultProblem(
  view: StateView,
  [site, ...others]: readonly SiteView[],
  nowMs: number,
): readonly Problem[] {
  if (site === undefined) return [];
  const name = routeKey(site);
  const more = others.length === 0 ? "has" : `and ${plural(others.length, "other name")} have`;
  return [
    {
      key: `site/${name}`,
      kind: "site",
      level: levelOfFault(view, site, nowMs),
      text: `${name} ${more} a problem`,
      detail: site.problem,
      command: "swarmd edge ls",
      link: `#/services/${site.serviceId}`,
      owner: site.service,
    },
  ];
}

function ejectionProblems(view: StateView, { id, spec }: Service): readonly Problem[] {
  const tasks = view.tasksOfService(id).filter(task => task.ejection && isServing(view, task));
  if (tasks.length === 0) return [];
  // If a host loses packets, suggests the network doctor: a new task would have the same trouble.
  const losesPackets = view
    .table("nodes")
    .unordered()
    .some(node => hasCondition(node, "network"));
  const names = tasks.map(
    ({ slot, nodeId }) => `${spec.Name}${slot ? `.${slot}` : ""} on ${nodeHostname(view, nodeId)}`,
  );
  return [
    {
      key: `replica/${id}`,
      kind: "replica",
      level: "warning",
      text: `${listed(names)} ${tasks.length === 1 ? "gets" : "get"} no visitors`,
      detail: `${tasks[0]?.ejection} there, while other replicas answer`,
      command: losesPackets
        ? "swarmd network doctor"
        : `swarmd service update --force ${spec.Name}`,
      link: `#/services/${id}`,
      owner: spec.Name,
    },
  ];
}

const LOCKOUT_ADVICE: Readonly<Record<number, string>> = {
  [BAD_REQUEST]: ". Check that the program accepts this host name",
  [REDIRECT_LOOP]: ". Check that X-Forwarded-Proto reaches the program",
};

/**
 * Reports a lockout. It uses the same key as the site's errors, so that receivers get no "Resolved"
 * when a 500 turns into a 400.
 */
function lockoutProblems(
  { id, spec, lockout }: Service,
  open: readonly SiteView[],
): readonly Problem[] {
  if (!lockout || !open.some(site => routeKey(site) === lockout.site)) return [];
  // 400 is a closure too, but usually comes from a setting that concerns all pages.
  const isPageClosed =
    isClosure(lockout.status) && (lockout.status !== BAD_REQUEST || lockout.isOnlyPage === true);
  const advice = isPageClosed ? `. ${CLOSURE_ADVICE}` : (LOCKOUT_ADVICE[lockout.status] ?? "");
  const { status: level, receivers: kind } = CONSEQUENCES[isPageClosed ? "degraded" : "broken"];
  return [
    {
      key: `errors/${id}`,
      kind,
      level,
      text: isPageClosed
        ? `The checked page of ${spec.Name} is closed`
        : `${spec.Name} serves almost none of its visitors`,
      detail: `${answerText(lockout, lockout.status)}${advice}`,
      command: `swarmd logs --since ${TRAFFIC_MINUTES}m ${spec.Name}`,
      link: `#/services/${id}`,
      owner: spec.Name,
    },
  ];
}

/** Reports server errors. `CONSEQUENCES` has the level for the site's health, or null if it is no problem. */
function errorProblems(
  view: StateView,
  service: Service,
  seen: SeenTraffic,
  nowMs: number,
): readonly Problem[] {
  const { state } = nextHealth(undefined, { atMs: nowMs, visitors: recentErrors(seen) });
  const { status: level, receivers: kind } = CONSEQUENCES[state];
  if (level === null || isFromStop(view, service, seen, nowMs)) return [];
  const { id, spec } = service;
  const blamed = releaseToBlame(view, service, seen, nowMs);
  const paths = commonPaths(seen.failures);
  const logs = `swarmd logs --since ${TRAFFIC_MINUTES}m ${spec.Name}`;
  const facts = [
    `${errorShare(seen)} of its ${plural(seen.requests, "request")} in the last ${TRAFFIC_MINUTES} minutes ` +
      `got 5xx or no answer${paths && `, most at ${paths}`}`,
    ...(blamed ? [`See ${logs}, or go back to release ${blamed.before.number}`] : []),
    ...failedReturnNotes(view, service, seen, nowMs),
  ];
  const correction = correctionOf(view, service, seen, nowMs);
  const since = blamed ? ` since release ${blamed.release.number}` : "";
  return [
    {
      key: `errors/${id}`,
      kind,
      level: correction ? "note" : level,
      text: correction
        ? `Visitors of ${spec.Name} got errors, but none since release ${correction.number}`
        : `Visitors of ${spec.Name} get errors${since}`,
      detail: facts.join(". "),
      command: blamed ? rollbackCommand(blamed.before) : logs,
      link: `#/services/${id}`,
      owner: spec.Name,
    },
  ];
}

/**
 * Advice for errors that continue after an automatic rollback: the old code may fail on data that the
 * new code has written.
 */
function failedReturnNotes(
  view: StateView,
  service: Service,
  seen: SeenTraffic,
  nowMs: number,
): readonly string[] {
  const release = releasesOf(view, stackOf(service.spec.Labels)).at(-1);
  if (release?.state !== "rolled back") return [];
  // Only errors younger than `ageMs` count: they came after the rolled-back tasks had time to settle.
  const ageMs = nowMs - Math.max(release.updatedAtMs, lastStartMs(view, service)) - SETTLING_MS;
  if (!seen.failures.some(({ agoMs }) => agoMs < ageMs)) return [];
  return [
    `If the old code cannot read the data, deploy release ${release.number} again: ` +
      rollbackCommand(release),
    ...undoNotes(release),
  ];
}

/** The current release and the last good one, if the errors began with the current release. */
function releaseToBlame(
  view: StateView,
  service: Service,
  seen: SeenTraffic,
  nowMs: number,
): Suspect | null {
  const suspect = suspectFor(view, service);
  if (suspect === null) return null;
  const { release } = suspect;
  if (release.sites === undefined) return null;
  // A recent release is always a suspect. An older one is only if its share of errors since its deployment
  // is comparable to the present share, so that the errors are not new.
  const isSuspect =
    nowMs - release.createdAtMs < SUSPECTED_MS ||
    shareOf(release.traffic ?? NO_TRAFFIC) >= SUSPECTED_SHARE * shareOf(seen);
  // A stack is disturbed if a troubled host or another starting service may explain the errors.
  if (!isSuspect || isDisturbed(view, service)) return null;
  const ageMs = nowMs - Math.max(release.createdAtMs, lastStartMs(view, service)) - SETTLING_MS;
  const shareBefore = release.sites.errorShares[service.spec.Name] ?? 0;
  const errors = errorsSince(seen, { ageMs, shareBefore });
  return errors.extent === "new" && errors.isProven ? suspect : null;
}
