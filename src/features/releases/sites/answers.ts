import { servicesOfStack } from "../../../control/core/lookup.ts";
import { askAll, type QuestionCarrier } from "../../../model/node/ask.ts";
import {
  judgedSites,
  siteChecks,
  siteKeys,
  sitesOfSpec,
} from "../../../model/service/site-checks.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { ANSWER_MS } from "../../../model/sites/thresholds.ts";
import type { Service, Task } from "../../../model/state/rows.ts";
import {
  isAnswer,
  NO_ANSWER,
  type SiteAnswer,
  type SiteCheck,
  UNAVAILABLE,
} from "../../../model/state/site-check.ts";
import { isSupported } from "../../../model/state/versions.ts";
import { type StateView, specOfTask } from "../../../model/state/view.ts";
import type { DutyDeps } from "../../../state/on-changes.ts";
import { sitesBehindPage } from "./core/maintenance.ts";

/**
 * Has nodes send HTTP requests (*checks*) to their tasks, and returns the statuses. A *site* is a host
 * name, optionally with a path, that the reverse proxy routes to a service. The leader uses these answers
 * to judge releases, updates and replicas (docs/design/sites.md).
 */

/** Only this many tasks of a large service are asked. */
const TASKS_ASKED = 3;
/** For the round trip between the leader and the node. */
const NETWORK_ALLOWANCE_MS = 3_000;

export type SitesDeps = DutyDeps & AskDeps;

interface AskDeps {
  readonly store: { readonly view: StateView };
  readonly carrier: QuestionCarrier;
  /** How long a task may take for its answer, if longer than usual. */
  readonly limitMs?: number;
}

export interface CheckResult extends SiteAnswer {
  readonly check: SiteCheck;
}

/** Whether the task's node can check its sites now. */
export function canBeAsked(view: StateView, { nodeId }: Task): boolean {
  const node = view.table("nodes").get(nodeId);
  return node?.status.state === "ready" && isSupported(node);
}

/**
 * What the task answers to the checks. Null if its node does not reply, which says nothing about the task.
 */
export async function askTask(
  { store, carrier, limitMs = ANSWER_MS }: AskDeps,
  task: Task,
  checks: readonly SiteCheck[],
  signal: AbortSignal,
): Promise<readonly CheckResult[] | null> {
  if (!canBeAsked(store.view, task) || checks.length === 0) return null;
  const question = { kind: "site-answers", taskId: task.id, checks, limitMs } as const;
  const { answers } = await askAll(
    carrier,
    [task.nodeId],
    question,
    signal,
    limitMs + NETWORK_ALLOWANCE_MS,
  );
  const { statuses = [], locations = [] } = answers.get(task.nodeId) ?? {};
  if (statuses.length !== checks.length) return null;
  return checks.map((check, i) => {
    const location = locations[i];
    return { check, status: statuses[i] ?? NO_ANSWER, ...(location && { location }) };
  });
}

/**
 * Asks some tasks of the service that have its traffic, each on the ports of its own version, and returns
 * the best answer for each site. Null if there are such tasks, but none of their nodes answers.
 */
export async function askService(
  deps: AskDeps,
  service: Service,
  isAsked: (task: Task) => boolean,
  signal: AbortSignal,
): Promise<readonly CheckResult[] | null> {
  const { view } = deps.store;
  const asked = view
    .tasksOfService(service.id)
    .filter(task => task.status.state === "running" && !task.isSpare)
    .filter(task => canBeAsked(view, task) && isAsked(task))
    .slice(0, TASKS_ASKED)
    .map(task => {
      const spec = specOfTask(view, task)?.spec ?? service.spec;
      // A service can get other host names without new tasks. So if the task's spec differs from the
      // current one only in such settings, the current one says which sites the task serves.
      const own = sameTasks(spec, service.spec) ? service.spec : spec;
      // Of the sites that this task's version serves, ask those that the current spec still checks.
      const wanted = siteChecks(view, service.spec, siteKeys(view, own)).map(({ site }) => site);
      return { task, checks: siteChecks(view, own, wanted) };
    })
    .filter(({ checks }) => checks.length > 0);
  const all = await Promise.all(
    asked.map(({ task, checks }) => askTask(deps, task, checks, signal)),
  );
  if (all.length > 0 && all.every(answers => answers === null)) return null;
  const bySite = Map.groupBy(
    all.flatMap(answers => answers ?? []),
    ({ check }) => check.site,
  );
  return [...bySite.values()].flatMap(
    own => own.find(({ status }) => isAnswer(status)) ?? own.slice(0, 1),
  );
}

/**
 * The sites that count as answered. Host names of a service that lead to the same port and path share one
 * check, so its answer counts for all of them.
 */
export function answeredSites(
  view: StateView,
  { spec }: Service,
  answers: readonly CheckResult[],
): readonly string[] {
  const asked = answers.filter(({ status }) => isAnswer(status)).map(({ check }) => check.site);
  const alike = Map.groupBy(sitesOfSpec(view, spec), ({ target, path }) => `${target}${path}`);
  return [...alike.values()]
    .map(routes => routes.map(({ key }) => key))
    .filter(sites => sites.some(site => asked.includes(site)))
    .flat();
}

export function sitesOfStack(view: StateView, stack: string): readonly Service[] {
  return servicesOfStack(view, stack).filter(({ spec }) => judgedSites(view, spec).length > 0);
}

export interface ServiceAnswers {
  readonly service: Service;
  readonly answers: readonly CheckResult[];
}

/** The answers of all sites of a stack. Null while a node does not answer, until that node counts as down. */
export async function askStack(
  deps: AskDeps,
  stack: string,
  signal: AbortSignal,
): Promise<readonly ServiceAnswers[] | null> {
  const services = sitesOfStack(deps.store.view, stack);
  const all = await Promise.all(
    services.map(service => askService(deps, service, () => true, signal)),
  );
  return all.includes(null)
    ? null
    : services.map((service, i) => ({ service, answers: all[i] ?? [] }));
}

/** The sites that are in maintenance now, and those of `earlier` that have given no good answer yet. */
export function sitesInMaintenance(
  view: StateView,
  all: readonly ServiceAnswers[],
  earlier: readonly string[],
): readonly string[] {
  const isPending = ({ check, status }: CheckResult): boolean =>
    status === UNAVAILABLE || (!isAnswer(status) && earlier.includes(check.site));
  return all.flatMap(({ service, answers }) => {
    // Another name of the same program may have answered.
    const answered = answeredSites(view, service, answers);
    return [
      ...answers.filter(isPending).map(({ check }) => check.site),
      ...sitesBehindPage(view, service).filter(site => !answered.includes(site)),
    ];
  });
}
