import { sleep } from "../../../base/clock.ts";
import { deepEqual } from "../../../base/deep-equal.ts";
import { isStuck } from "../../../control/core/services/status.ts";
import { isOutdated, oldServers } from "../../../model/service/restarts.ts";
import { startDependencies } from "../../../model/service/start-order.ts";
import { CONSEQUENCES } from "../../../model/sites/consequences.ts";
import { nextHealth, type SiteHealth } from "../../../model/sites/health.ts";
import {
  HANDOVER_MS,
  SETTLING_MS,
  SILENT_HOST_MS,
  SLOW_ANSWER_MS,
} from "../../../model/sites/thresholds.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release, Switch } from "../../../model/state/release-rows.ts";
import { openSwitchOf } from "../../../model/state/releases.ts";
import { firstVersionOfUpdate, type Service, type Task } from "../../../model/state/rows.ts";
import { isServing, isShuttingDown } from "../../../model/state/serving.ts";
import {
  answerText,
  CLOSURE_ADVICE,
  isClosure,
  NO_ANSWER,
  type ReleaseSites,
  UNAVAILABLE,
} from "../../../model/state/site-check.ts";
import type { StateView } from "../../../model/state/view.ts";
import { slotKey, slotKindOf } from "../../../orchestrator/core/draft.ts";
import { NO_NODE_AFTER_MS } from "../../../orchestrator/core/update.ts";
import { isDisturbed } from "../../edge/core/disturbance.ts";
import { releaseProgressOf } from "../core/progress.ts";
import { isWorking } from "../core/release-planner.ts";
import { askStack, type CheckResult, type SitesDeps, sitesOfStack } from "./answers.ts";
import {
  checkIntervalMs,
  ENDING_MS,
  firstSteering,
  nextSteering,
  type Steering,
} from "./core/steering.ts";
import { checkIn } from "./release-ending.ts";

/** A short interval, because visitors may be getting errors, and the user's command is waiting. */
const POLL_MS = 100;
/** nginx answers a client that exceeds its rate limit with 503. So that status is asked for again, later. */
const RATE_LIMIT_MS = 1_100;

/** A site that has answered worse than before the release. */
interface Fault {
  readonly service: string;
  readonly reason: string;
  readonly status: number;
  readonly health: SiteHealth;
}

/** Whether the release needs `SwitchSteering`. After a failure, the old tasks keep the traffic. */
export function isSteered(release: Release): boolean {
  return openSwitchOf(release) !== null && release.sites?.failure === undefined;
}

/**
 * Carries out the switch of one release (docs/design/switch.md). It collects the facts for `nextSteering`,
 * and writes the side that should serve into the release, where the planner of services reads it.
 */
export class SwitchSteering {
  readonly #deps: SitesDeps;
  /** The health of each site under the new tasks. */
  readonly #health = new Map<string, SiteHealth>();
  #askedAtMs = Number.NEGATIVE_INFINITY;
  /** When the hosts last told how the sites answer. */
  #heardAtMs: number;
  #wasSilent = false;

  constructor(deps: SitesDeps) {
    this.#deps = deps;
    this.#heardAtMs = deps.clock.monoMs();
  }

  async run(id: string, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    let steering: Steering | undefined;
    for (;;) {
      const release = store.view.table("releases").get(id);
      if (!release?.switch || !isSteered(release)) return;
      steering ??= firstSteering(release.switch.serves, clock.monoMs());
      // The old version must keep the traffic until `judgeRelease` has recorded how it answers.
      const lacksBaseline = !release.sites && sitesOfStack(store.view, release.stack).length > 0;
      if (!lacksBaseline || this.#areHostsSilent())
        steering = await this.#step(release, release.switch, steering, signal);
      await sleep(clock, POLL_MS, signal);
    }
  }

  async #step(
    release: Release,
    open: Switch,
    last: Steering,
    signal: AbortSignal,
  ): Promise<Steering> {
    const { store, clock } = this.#deps;
    const { view } = store;
    const faults = await this.#check(release, open, last, signal);
    const services = servicesNamed(view, open.services);
    const next = nextSteering(last, {
      atMs: clock.monoMs(),
      isPossible:
        services.some(service => oldServers(view, service).length > 0) &&
        !lacksRoom(view, release, clock.nowMs()),
      areAllReady: services.every(service => hasAllSuccessors(view, service)),
      isWorking: isWorkingBesideOld(view, release, open, clock.nowMs() + ENDING_MS),
      isDisturbed:
        sitesOfStack(view, release.stack).some(site => isDisturbed(view, site)) ||
        hasFreshDependency(view, services, clock.nowMs()),
      haveOldEnded: !services.some(service => hasOldProcess(view, service)),
      sites: faults && (faults.length > 0 ? "fail" : "work"),
    });
    const present = view.table("releases").get(release.id);
    if (present === undefined || !isSteered(present)) return last;
    const ofNew = last.serves === "new" && next.serves !== null ? faults : null;
    const sites =
      present.sites && withFaults(present.sites, next.serves === null ? [] : ofNew, clock.nowMs());
    const serves = sites?.failure ? "old" : next.serves;
    const fields = { switch: serves && { ...open, serves }, ...(sites && { sites }) };
    if (!deepEqual({ ...present, ...fields }, present)) {
      const failures = sites?.failure ? failedTasks(view, open, sites.failure.reason) : [];
      await store.submit(
        [{ op: "patch", table: "releases", id: release.id, fields }, ...failures],
        signal,
      );
    }
    return next;
  }

  #areHostsSilent(): boolean {
    return this.#deps.clock.monoMs() - this.#heardAtMs >= SILENT_HOST_MS;
  }

  /** Checks the sites, if that is due. Null if there is no result. */
  async #check(
    release: Release,
    open: Switch,
    steering: Steering,
    signal: AbortSignal,
  ): Promise<readonly Fault[] | null> {
    const { store, clock } = this.#deps;
    const { view } = store;
    const { stack, sites: before } = release;
    const startedAtMs = clock.monoMs();
    const isTry = steering.serves === "new";
    // Whether the old tasks fail matters only if new ones could take their place.
    const hasChoice = servicesNamed(view, open.services).some(({ id }) =>
      view.tasksOfService(id).some(task => task.isSpare && isServing(view, task)),
    );
    const isDue = startedAtMs - this.#askedAtMs >= checkIntervalMs(steering, startedAtMs);
    if (steering.serves === "ending" || !(isTry || hasChoice) || !isDue) return null;
    // A new version that has only become slower must not fail the release.
    const longerLimit = isTry && this.#wasSilent && { limitMs: SLOW_ANSWER_MS };
    const ask = (): ReturnType<typeof askStack> =>
      askStack({ ...this.#deps, ...longerLimit }, stack, signal);
    const isBusy = ({ check, status }: CheckResult): boolean =>
      status === UNAVAILABLE && before?.answered.includes(check.site) === true;
    const first = await ask();
    const mayBeLimited = first?.some(({ answers }) => answers.some(isBusy));
    const all = mayBeLimited ? await sleep(clock, RATE_LIMIT_MS, signal).then(ask) : first;
    this.#askedAtMs = clock.monoMs();
    // Hosts that stay silent do not hold the release up. Its last check warns of them.
    if (all === null) return this.#areHostsSilent() ? [] : null;
    this.#heardAtMs = this.#askedAtMs;
    const faults = all.flatMap(({ service, answers }) =>
      answers.flatMap(({ check, status }): Fault | [] => {
        const health = nextHealth(isTry ? this.#health.get(check.site) : undefined, {
          atMs: clock.monoMs(),
          check: checkIn(view, release, service, { check, status }),
        });
        const isFault = !["succeed", "warn"].includes(CONSEQUENCES[health.state].release);
        // A good answer at the beginning of a try may still be that of an old task.
        if (isTry && (isFault || startedAtMs - steering.sinceMs >= HANDOVER_MS))
          this.#health.set(check.site, health);
        const reason = answerText(check, status);
        return isFault ? { service: service.spec.Name, reason, status, health } : [];
      }),
    );
    if (isTry) this.#wasSilent ||= faults.some(({ status }) => status === NO_ANSWER);
    return faults;
  }
}

/** Records what the new tasks have answered. Null means that nothing new is known. */
function withFaults(
  sites: ReleaseSites,
  faults: readonly Fault[] | null,
  nowMs: number,
): ReleaseSites {
  if (faults === null) return sites;
  const { notes: _notes, overdue: _overdue, ...rest } = sites;
  const fault = faults.find(({ health }) => health.state !== "starting") ?? faults[0];
  if (fault === undefined) return rest;
  const { service, reason, status, health } = fault;
  if (health.state === "starting") {
    const note = `${reason} from the new version, which will be tried again`;
    const overdue = health.isOverdue && { overdue: { service, reason } };
    return { ...rest, notes: [note], failedTryAtMs: nowMs, ...overdue };
  }
  const advice = isClosure(status) ? `. ${CLOSURE_ADVICE}` : "";
  const failure = { service, reason: `${reason}, unlike before the release${advice}` };
  return { ...rest, isOpen: false, notes: [], failure };
}

/** Fails the updates as a failed private test would, so that the old tasks stay even without a rollback. */
function failedTasks(view: StateView, open: Switch, siteFailure: string): readonly Change[] {
  return servicesNamed(view, open.services).flatMap(service =>
    view
      .tasksOfService(service.id)
      .filter(task => task.specVersion >= firstVersionOfUpdate(service))
      .map(({ id }): Change => ({ op: "patch", table: "tasks", id, fields: { siteFailure } })),
  );
}

/** Whether the release would be ready if its updates did not wait for the end of the switch. */
function isWorkingBesideOld(
  view: StateView,
  release: Release,
  open: Switch,
  nowMs: number,
): boolean {
  const others = release.watched.filter(name => !open.services.includes(name));
  const isReady = (service: Service): boolean =>
    releaseProgressOf(view, { ...service, updateStatus: null }, nowMs).state === "ready";
  return (
    servicesNamed(view, open.services).every(isReady) &&
    isWorking(view, { ...release, watched: others }, nowMs)
  );
}

function servicesNamed(view: StateView, names: readonly string[]): readonly Service[] {
  return names.flatMap(name => view.serviceByName(name) ?? []);
}

function hasAllSuccessors(view: StateView, service: Service): boolean {
  const keyOf = (task: Task): string => slotKey(task, slotKindOf(service));
  const ready = view
    .tasksOfService(service.id)
    .filter(task => isServing(view, task) && !isOutdated(view, service, task));
  return new Set(oldServers(view, service).map(keyOf)).isSubsetOf(new Set(ready.map(keyOf)));
}

function hasOldProcess(view: StateView, service: Service): boolean {
  const isStopping = (task: Task): boolean => isShuttingDown(view, task);
  return oldServers(view, service).length > 0 || view.tasksOfService(service.id).some(isStopping);
}

/** Whether something that the services need, such as their database, has only just started again. */
function hasFreshDependency(view: StateView, services: readonly Service[], nowMs: number): boolean {
  return services
    .flatMap(service => startDependencies(view, service))
    .filter(({ service }) => !services.includes(service))
    .flatMap(({ service }) => view.tasksOfService(service.id))
    .some(task => nowMs - task.runningSinceMs < SETTLING_MS);
}

/** Whether a task of the release finds no node, so that the old tasks may have to make room for it. */
function lacksRoom(view: StateView, { watched }: Release, nowMs: number): boolean {
  return servicesNamed(view, watched)
    .flatMap(({ id }) => view.tasksOfService(id))
    .some(task => isStuck(task) && Math.abs(nowMs - task.status.timestampMs) >= NO_NODE_AFTER_MS);
}
