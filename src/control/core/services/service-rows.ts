import { SERVICE_SPEC_SHAPE } from "../../../model/api/api-shapes.ts";
import type { NamedSpec, PortConfig } from "../../../model/api/service-spec.ts";
import { refillingFiles } from "../../../model/project-files/overwritten-files.ts";
import { hasCallers } from "../../../model/service/callers.ts";
import { withNewestAuth } from "../../../model/service/edit-spec.ts";
import { onNewestHosts } from "../../../model/service/host-tie.ts";
import { withKeptImageVolumes } from "../../../model/service/image-volumes.ts";
import { readService } from "../../../model/service/read-service.ts";
import { scaledAfter } from "../../../model/service/replicas.ts";
import { isScheduled, nextScheduleState } from "../../../model/service/schedule-state.ts";
import {
  changesOldNetworks,
  samePlacement,
  sameService,
  sameSpec,
  sameTasks,
} from "../../../model/service/spec-equality.ts";
import { nextStartWait } from "../../../model/service/start-order.ts";
import type { Intent } from "../../../model/service/stopped-spec.ts";
import { completionsOf, isStopped, isStoppedOnNodes } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Service, UpdateStatus } from "../../../model/state/rows.ts";
import { firstVersionOfUpdate, specRowId } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { outcomeOfJob } from "../../../orchestrator/core/job-outcome.ts";
import { isUpdating } from "../../../orchestrator/core/update.ts";
import { rpcError } from "../errors.ts";
import { asPrevious, previousSpecAfter } from "./previous-spec.ts";

/** Builds the changes that create, update or roll back a service. The callers have validated the spec. */

type ServiceFields = Omit<Service, "version" | "createdAtMs" | "updatedAtMs">;

export const FIRST_SPEC_VERSION = 1;

/** The state, the leader's time, and who requests the change (as in `Transaction`). */
export interface Moment {
  readonly view: StateView;
  readonly nowMs: number;
  readonly by?: string;
}

/** Creates a service and the first version of its spec. `ports` are ports that it already publishes. */
export function createServiceChanges(
  id: string,
  spec: NamedSpec,
  { view, nowMs, by }: Moment,
  { ports = [], isStopped = false }: Pick<ServiceUpdate, "ports" | "isStopped"> = {},
): readonly Change[] {
  const schedule = nextScheduleState(view, null, { spec, isStopped }, nowMs);
  const startWait = nextStartWait(null, { spec, isStopped }, { nowMs, runsAsJob: false });
  const row: ServiceFields = {
    id,
    spec,
    ...(isStopped && { isStopped }),
    specVersion: FIRST_SPEC_VERSION,
    ...(by && { author: { specVersion: FIRST_SPEC_VERSION, by, atMs: nowMs } }),
    previousSpec: null,
    previousSpecVersion: 0,
    updateStatus: null,
    ...firstEndpoint(spec),
    ...(ports.length > 0 && { endpoint: { ...NO_ENDPOINT, ports } }),
    jobIteration: 0,
    jobLastExecutionMs: readService(spec).isJob && schedule === null ? nowMs : 0,
    ...(schedule === null ? {} : { schedule }),
    ...(startWait === null ? {} : { startWait }),
    pendingDelete: false,
  };
  return [{ op: "create", table: "services", row }, specRow(id, FIRST_SPEC_VERSION, spec)];
}

const NO_ENDPOINT: Service["endpoint"] = { spec: {}, ports: [], virtualIps: [] };

/** Whether the allocator must assign ports or addresses to the service. */
function needsAllocation(spec: NamedSpec): boolean {
  const service = readService(spec);
  return service.networks.length > 0 || hasCallers(service);
}

/** A service that needs no ports or addresses starts as allocated, so the allocator does not rewrite it. */
function firstEndpoint(spec: NamedSpec): Pick<Service, "endpoint" | "allocated"> {
  if (needsAllocation(spec)) return { endpoint: NO_ENDPOINT, allocated: false };
  return { endpoint: NO_ENDPOINT, allocated: true };
}

/** The service keeps its ports and addresses until the allocator has examined the new spec. */
function nextEndpoint(service: Service, spec: NamedSpec): Partial<Service> {
  const { ports, virtualIps } = service.endpoint;
  const mayHaveAllocations = !service.allocated || ports.length > 0 || virtualIps.length > 0;
  return mayHaveAllocations || needsAllocation(spec) ? { allocated: false } : firstEndpoint(spec);
}

function specRow(serviceId: string, specVersion: number, spec: NamedSpec): Change {
  const id = specRowId(serviceId, specVersion);
  return { op: "create", table: "serviceSpecs", row: { id, serviceId, specVersion, spec } };
}

/** Refuses a change of only the `Networks` outside the task template (SwarmKit controlapi UpdateService). */
export function checkNetworksKept(current: NamedSpec, next: NamedSpec): void {
  if (!changesOldNetworks(current, next)) return;
  throw rpcError("unimplemented", "changing network in service is not supported");
}

/** A number that no spec version of the service has used. */
function nextSpecVersion(view: StateView, service: Service): number {
  let version = Math.max(service.specVersion, service.previousSpecVersion) + 1;
  while (view.table("serviceSpecs").get(specRowId(service.id, version)) !== undefined) version += 1;
  return version;
}

export interface ServiceUpdate {
  readonly spec: NamedSpec;
  /** Absent: a stopped service stays stopped, and a started one started. */
  readonly isStopped?: boolean | undefined;
  readonly updateStatus: UpdateStatus | null;
  /** All tasks start again in their containers, although the spec may be the same. */
  readonly isRestart?: boolean;
  /** The ports to have at once. Absent: the present ones, until the allocator has run. */
  readonly ports?: readonly PortConfig[];
}

/** A manual rollback: an update to the previous spec. The present spec becomes the previous one. */
export function rollbackOf(service: Service, nowMs: number): ServiceUpdate {
  if (service.previousSpec === null) {
    throw rpcError("failed_precondition", `service ${service.id} does not have a previous spec`);
  }
  const [earlier = service.previousSpec] = onNewestHosts([service.previousSpec], [[service.spec]]);
  return {
    spec: withNewestAuth(withKeptImageVolumes(earlier, service.spec), [service.spec]),
    isStopped: service.wasStopped === true,
    updateStatus: {
      state: "rollback_started",
      startedAtMs: nowMs,
      completedAtMs: 0,
      message: "manually requested rollback",
    },
  };
}

/**
 * Whether an update executes a job again: its tasks or their number change, or it has failed. So a
 * stack that is deployed again does not repeat its one-off steps.
 */
function repeatsJob(service: Service, next: Intent, { view, nowMs }: Moment): boolean {
  const { spec } = next;
  if (!readService(spec).isJob) return false;
  const isSame =
    !isScheduled(service) &&
    sameTasks(service.spec, spec) &&
    completionsOf(service) === completionsOf(next) &&
    sameSpec(SERVICE_SPEC_SHAPE, { Mode: service.spec.Mode }, { Mode: spec.Mode });
  return !isSame || outcomeOfJob(view, service, nowMs) === "failed";
}

/**
 * The update status that carries over to `next`. Null if the change starts a new update, which also
 * resumes a paused one. A running update or rollback survives every change that keeps the tasks, and a
 * pause survives scaling.
 */
export function statusAfter(service: Service, next: Intent): UpdateStatus | null {
  const { updateStatus: status, spec: present } = service;
  const { spec } = next;
  if (status === null || !sameTasks(present, spec) || !samePlacement(present, spec)) return null;
  if (isStopped(next) || isStoppedOnNodes(service)) return null;
  const { replicas } = readService(spec);
  const isScaling =
    !isStopped(service) &&
    replicas !== readService(present).replicas &&
    sameService(present, { ...spec, Mode: present.Mode ?? {} });
  const continues = isUpdating(service) || (status.state === "paused" && isScaling);
  // Without replicas, the update would complete although no task has proven it.
  if (!continues || replicas === 0) return null;
  // The planner finds out again whether the update is late, because the deadline may have changed.
  const { isOverdue: _wasOverdue, ...record } = status;
  return { ...record, firstVersion: firstVersionOfUpdate(service) };
}

/** Stores a new spec version. A rollback swaps the present spec and the previous one. */
export function updateServiceChanges(
  service: Service,
  asked: ServiceUpdate,
  moment: Moment,
): readonly Change[] {
  const { view, nowMs, by } = moment;
  const { isRestart = false } = asked;
  const spec = refillingFiles(view, service, asked.spec);
  const update = { ...asked, spec, isStopped: asked.isStopped ?? isStopped(service) };
  const specVersion = nextSpecVersion(view, service);
  const schedule = nextScheduleState(view, service, update, nowMs);
  const runsNow = schedule === null && repeatsJob(service, update, moment);
  const runsAsJob = schedule !== null || readService(spec).isJob;
  // Only a rollback brings its own status. It repairs something, so it does not wait for dependencies.
  const isRollback = update.updateStatus !== null;
  const startWait = isRollback
    ? null
    : nextStartWait(service, update, { nowMs, runsAsJob, isRestart });
  const previous = isRollback ? asPrevious(service) : previousSpecAfter(service, update, moment);
  return [
    patchOf("services", service, {
      spec,
      isStopped: update.isStopped,
      specVersion,
      ...(by && { author: { specVersion, by, atMs: nowMs } }),
      ...previous,
      ...scaledAfter(service, update),
      updateStatus: update.updateStatus ?? (isRestart ? null : statusAfter(service, update)),
      // A rollback ends a restart that is still in progress.
      ...(isRollback && service.restartedInVersion ? { restartedInVersion: 0 } : {}),
      ...(isRestart && { restartedInVersion: specVersion }),
      ...nextEndpoint(service, spec),
      ...(update.ports && { endpoint: { ...service.endpoint, ports: update.ports } }),
      ...(schedule === null && !isScheduled(service) ? {} : { schedule }),
      ...(startWait === null && !service.startWait ? {} : { startWait }),
      ...(runsNow ? { jobIteration: service.jobIteration + 1, jobLastExecutionMs: nowMs } : {}),
    }),
    specRow(service.id, specVersion, spec),
  ];
}
