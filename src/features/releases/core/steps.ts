import type { IdSource } from "../../../base/ids.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { withHostPortsRebound } from "../../../control/core/services/closed-ports.ts";
import {
  createServiceChanges,
  type Moment,
  updateServiceChanges,
} from "../../../control/core/services/service-rows.ts";
import { objectNamed } from "../../../control/core/services/versions.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { changeLine } from "../../../model/service/change-words.ts";
import {
  recreated,
  withConstraintsOf,
  withNewestAuth,
  withObjectIds,
} from "../../../model/service/edit-spec.ts";
import { onNewestHosts, tiedHost } from "../../../model/service/host-tie.ts";
import { withKeptImageVolumes } from "../../../model/service/image-volumes.ts";
import { readService } from "../../../model/service/read-service.ts";
import { declaredRole, roleOf } from "../../../model/service/role.ts";
import { publishedKey } from "../../../model/service/service-port.ts";
import { sameService, sameTasks } from "../../../model/service/spec-equality.ts";
import { apiSpecOf } from "../../../model/service/stopped-spec.ts";
import { isStopped, withStateOf } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { releasesOf } from "../../../model/state/releases.ts";
import type { Service, UpdateStatus } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { onPresentNetworks } from "./down.ts";

/**
 * A deployment or rollback as a list of `Step`s, one for each service that changes. The role `"step"` of a
 * service is something else: a service that does its work once, such as a migration.
 */

/** The mode of a job that exists but does not run. */
export const NO_RUNS = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 0 } } as const;

/** What happens to one service. Without `before` it is new, and without `after` it is removed. */
export interface Step {
  readonly before?: Service | undefined;
  readonly after?: NamedSpec;
  /** These two are as in `ServiceUpdate`. */
  readonly isStopped?: boolean | undefined;
  readonly isRestart?: true;
}

export function endsStopped({ before, isStopped }: Step): boolean {
  return isStopped ?? before?.isStopped ?? false;
}

/** The specs of the step in the form of the API. A restart shows as a forced update. */
export function shownSpecs(step: Step): Record<"before" | "after", NamedSpec | undefined> {
  const { before, after, isRestart } = step;
  const spec = after && isRestart ? recreated(after) : after;
  return {
    before: before && apiSpecOf(before),
    after: spec && apiSpecOf({ spec, isStopped: endsStopped(step) }),
  };
}

/** Whether an existing service gets new tasks. */
export function replacesTasks({ before, after, isRestart }: Step): boolean {
  if (before === undefined || after === undefined) return false;
  return isRestart === true || !sameTasks(before.spec, after);
}

export function changeLines(stack: string, steps: readonly Step[]): readonly string[] {
  return steps
    .map(shownSpecs)
    .map(({ before, after }) => changeLine(stack, before, after))
    .sort();
}

/** Whether the service is updated in place. A mode cannot change, so a new mode needs a new service. */
export function isUpdate({ before, after }: Step): boolean {
  if (before === undefined || after === undefined) return false;
  return readService(before.spec).mode === readService(after).mode;
}

export interface StepOptions {
  readonly ids: IdSource;
  /** All steps of the transaction, so that services can exchange their ports. */
  readonly all: readonly Step[];
  /** The message of the update status, if this is a rollback. */
  readonly rollback?: string;
}

/** The changes that carry out a step: an update in place, or else a removal, a creation or both. */
export function stepChanges(step: Step, moment: Moment, options: StepOptions): readonly Change[] {
  const { before, after, isRestart = false } = step;
  const state = { isStopped: endsStopped(step) };
  if (before !== undefined && after !== undefined && isUpdate(step)) {
    const { rollback: message } = options;
    const updateStatus: UpdateStatus | null =
      message === undefined
        ? null
        : { state: "rollback_started", startedAtMs: moment.nowMs, completedAtMs: 0, message };
    const others = options.all.filter(other => other !== step);
    const taken = new Set(
      others.flatMap(other => readService(other.after).ports).map(publishedKey),
    );
    // Release the published ports that another service gets in the same transaction.
    const ports = before.endpoint.ports.filter(port => !taken.has(publishedKey(port)));
    const releasesPorts = ports.length < before.endpoint.ports.length;
    const update = {
      spec: after,
      ...state,
      updateStatus,
      isRestart,
      ...(releasesPorts && { ports }),
    };
    return updateServiceChanges(before, update, moment);
  }
  const fields = { pendingDelete: true };
  return [
    ...(before === undefined
      ? []
      : [{ op: "patch", table: "services", id: before.id, fields } as const]),
    ...(after === undefined ? [] : createServiceChanges(options.ids.newId(), after, moment, state)),
  ];
}

/**
 * The release's specs, but with the hosts to which the services are tied now: a rollback does not undo a
 * move to another host. The exception is a move that the `failed` release itself has made, if the earlier
 * host still exists.
 */
function onPresentHosts(
  view: StateView,
  { stack, services }: Release,
  present: readonly NamedSpec[],
  failed: Release | undefined,
): readonly NamedSpec[] {
  const tried = new Map(failed?.services.map(spec => [spec.Name, tiedHost(spec)]));
  // The services whose present host does not come from the failed release.
  const settled = present.filter(spec => tried.get(spec.Name) !== tiedHost(spec));
  const past = releasesOf(view, stack)
    .filter(({ id, state }) => id !== failed?.id && state !== "rolled back")
    .map(release => release.services);
  const hasHost = (spec: NamedSpec): boolean => {
    const host = tiedHost(spec);
    return host !== null && view.nodesByHostname(host).length > 0;
  };
  return onNewestHosts(services, [settled, ...past.toReversed()]).map(spec => {
    if (tiedHost(spec) === null || hasHost(spec)) return spec;
    // The earlier host is gone, so the service stays on its present host.
    const own = present.find(other => other.Name === spec.Name);
    return own !== undefined && hasHost(own) ? withConstraintsOf(spec, own) : spec;
  });
}

/**
 * The specs with which a stack returns to a release. Hosts, network ids and registry credentials are the
 * present ones. A secret or config from outside the stack stays at its newest version, because it may have
 * been replaced after a leak.
 */
export function specsToRestore(
  view: StateView,
  target: Release,
  failed?: Release,
): readonly NamedSpec[] {
  const { stack } = target;
  const present = servicesOfStack(view, stack).map(({ spec }) => spec);
  const services = onPresentNetworks(view, target);
  return onPresentHosts(view, { ...target, services }, present, failed).map(spec => {
    const newest = withObjectIds(spec, (table, { id, name }) => {
      const row = objectNamed(view, table, name);
      return row === undefined || stackOf(row.spec.Labels) === stack ? id : row.id;
    });
    const own = present.find(other => other.Name === spec.Name);
    // A service that returns after its removal borrows the credentials of the others.
    if (own === undefined) return withNewestAuth(newest, present);
    const kept = withStateOf(withKeptImageVolumes(newest, own), own);
    return withNewestAuth(withHostPortsRebound(kept, own), [own]);
  });
}

/**
 * The steps that return a stack to the services of a release. No job runs again: a completed job is
 * left unchanged, and any other job gets zero runs.
 *
 * @param failed - the release whose failure causes an automatic rollback.
 */
export function stepsBackTo(
  view: StateView,
  target: Release,
  nowMs: number,
  failed?: Release,
): readonly Step[] {
  const present = new Map(
    servicesOfStack(view, target.stack).map(service => [service.spec.Name, service]),
  );
  const wanted = new Set(target.services.map(spec => spec.Name));
  const removals = [...present.values()]
    .filter(({ spec }) => !wanted.has(spec.Name))
    .map(before => ({ before }));
  const returns = specsToRestore(view, target, failed).flatMap((spec): Step | [] => {
    const before = present.get(spec.Name);
    const { mode, isJob } = readService(spec);
    const isSameMode = before !== undefined && isUpdate({ before, after: spec });
    if (isSameMode && roleOf(view, before) === "step") {
      // An ordinary service that runs once would run again with any change of its spec.
      if (!isJob) return [];
      // A completed job stays as it is. A stopped job counts as complete too, but has done nothing, so it
      // gets the release's spec.
      if (!isStopped(before) && outcomeOfJob(view, before, nowMs) === "complete") return [];
    }
    if (declaredRole(spec) !== "step") {
      return isSameMode && sameService(before.spec, spec) ? [] : { before, after: spec };
    }
    // A global job has no count of runs that could be set to 0.
    if (mode === "global-job") return [];
    // A stopped job keeps its runs for its start.
    return { before, after: before?.isStopped ? spec : { ...spec, Mode: NO_RUNS } };
  });
  return [...removals, ...returns];
}
