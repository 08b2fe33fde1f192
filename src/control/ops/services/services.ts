import { SwarmError } from "../../../base/errors.ts";
import { needsOfServiceRollback } from "../../../images/core/needs.ts";
import type { ServicePlan } from "../../../model/answers/service-plan.ts";
import type { NamedVerdict } from "../../../model/answers/verdict.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { specsOf } from "../../../model/harms/specs.ts";
import { affinityWarnings } from "../../../model/service/affinity.ts";
import { endedStopNamed, stoppedServiceNamed } from "../../../model/service/container-names.ts";
import { authOf, withRegistryAuth } from "../../../model/service/edit-spec.ts";
import { keptHostNotes } from "../../../model/service/host-tie.ts";
import { replicasWarnings } from "../../../model/service/replicas.ts";
import { scheduleIn } from "../../../model/service/schedule.ts";
import { usersWarnings } from "../../../model/service/site-users.ts";
import { servicesAfter } from "../../../model/service/start-order.ts";
import { apiSpecOf, intentOf } from "../../../model/service/stopped-spec.ts";
import { isStopped, sameIntent } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import { patchOf } from "../../../model/state/change.ts";
import type { Service } from "../../../model/state/rows.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { validateServiceUpdate } from "../../../model/validation/service.ts";
import { holdOnProject, holdText } from "../../../model/volumes/holds.ts";
import { whyRestoring } from "../../../model/volumes/project-restores.ts";
import { hopelessStatus, overdueStatus } from "../../../orchestrator/core/outlook.ts";
import { readDueTimes } from "../../../orchestrator/due-times.ts";
import {
  checkNewService,
  checkRollback,
  checkServiceUpdate,
  checkServiceVersion,
} from "../../access/services.ts";
import { sees, shownPlan, shownService, shownText } from "../../access/sight.ts";
import { ADMINS, ofAnyProject, ofService } from "../../access/subjects.ts";
import type { OperationContext } from "../../context.ts";
import { checkConflicts, locksOf } from "../../core/conflicts/conflicts.ts";
import { outOfSequence, refusePlainly } from "../../core/errors.ts";
import { serviceTest } from "../../core/filters.ts";
import { findService, visibleServices } from "../../core/lookup.ts";
import { refuseLarge, rehearse, rehearsedSpec } from "../../core/planning/rehearsal.ts";
import { closingNotes, withClosedPorts } from "../../core/services/closed-ports.ts";
import { checkCompanions } from "../../core/services/companions.ts";
import {
  checkComposeRollback,
  skippedHookNotes,
  underComposeRules,
} from "../../core/services/compose-rules.ts";
import { startChanges } from "../../core/services/run-state.ts";
import {
  checkNetworksKept,
  createServiceChanges,
  rollbackOf,
  updateServiceChanges,
} from "../../core/services/service-rows.ts";
import { serviceStatus } from "../../core/services/status.ts";
import { verdictOf } from "../../core/services/verdict.ts";
import { createWithPast, type ServicePast } from "../../core/tasks/past-tasks.ts";
import { requireImages } from "../../needed-images.ts";
import { operation } from "../../operation.ts";
import { readSpec } from "../../read-spec.ts";
import type { Create, Filters, None, Ref, ServiceView, Versioned, Written } from "../../views.ts";
import { createOnce } from "../creation.ts";
import { dataWarnings } from "./data-warnings.ts";
import { checkForkVolumes } from "./fork-volumes.ts";
import { refuseHarms, serviceHarms } from "./harms.ts";
import { probeRequirements } from "./host-requirements.ts";

/** The update of a service with 20,000 tasks takes seconds, and plans run one after another. */
const PLAN_TIMEOUT_MS = 60_000;

function listServices(
  ctx: OperationContext,
  args: { readonly filters: Filters; readonly status: boolean },
): readonly ServiceView[] {
  const wanted = serviceTest(args.filters);
  return [...visibleServices(ctx.view)].filter(wanted).map(service => ({
    service,
    status: args.status ? serviceStatus(ctx.view, service) : null,
  }));
}

function getService(ctx: OperationContext, args: Ref): Service {
  const service = findService(ctx.view, args.ref);
  // Show an update that cannot succeed or is overdue as paused, because only then do Docker's clients return.
  const update = hopelessStatus(ctx.view, service, ctx.nowMs) ?? overdueStatus(service);
  return update === null ? service : { ...service, startWait: null, updateStatus: update };
}

function listVerdicts({ view, nowMs }: OperationContext, { ref }: Ref): readonly NamedVerdict[] {
  return [...(ref === "" ? visibleServices(view) : [findService(view, ref)])].map(service => {
    const { state, reason, missing } = verdictOf(view, service, nowMs);
    return { id: service.id, name: service.spec.Name, state, reason, missing };
  });
}

/** Refuses an update that the cluster, or the service as it is, does not allow. */
function checkUpdate(view: StateView, service: Service, spec: NamedSpec): void {
  checkConflicts(view, { id: service.id, spec, present: service.spec });
  checkNetworksKept(service.spec, spec);
  checkCompanions(view, service, spec);
  validateServiceUpdate(service.spec, spec);
}

interface CreateServiceArgs extends Create {
  /** Used when the spec has no name. */
  readonly fallbackName: string;
  /** Docker's X-Registry-Auth; empty for none. */
  readonly registryAuth: string;
  /** Set for a service that is taken over from swarm mode. */
  readonly past?: ServicePast;
}

async function createService(
  ctx: OperationContext,
  args: CreateServiceArgs,
): Promise<Written & { readonly id: string }> {
  const { id, past } = args;
  const sent = withRegistryAuth(readSpec(ctx.view, args), args.registryAuth);
  // The ports of a service that is taken over are not new.
  const intent = intentOf(past ? sent : withClosedPorts(ctx.view, sent));
  const { spec } = intent;
  const name = spec.Name;
  // Ask the nodes for the devices that the service needs, so that no task goes to a node without them.
  await probeRequirements(ctx, spec);
  const ofFork = await checkForkVolumes(ctx, spec);
  if (past !== undefined && ctx.view.table("services").get(id)?.pendingDelete === true) {
    throw new SwarmError(
      "failed_precondition",
      `an earlier copy of ${name} is still being removed`,
    );
  }
  await ctx.exclusive(locksOf(spec), () =>
    createOnce(ctx, { table: "services", id, spec }, () => {
      checkConflicts(ctx.view, { id, spec });
      return past
        ? createWithPast(id, intent, past, ctx)
        : createServiceChanges(id, spec, ctx, intent);
    }),
  );
  const volumeWarnings = await dataWarnings(ctx, id);
  // Stacks get no affinity warnings, because their services are created in any order.
  const warnings = [
    ...closingNotes(sent, spec),
    ...ofFork,
    ...volumeWarnings,
    ...usersWarnings(ctx.view, spec),
    ...(stackOf(spec.Labels) ? [] : affinityWarnings(ctx.view, spec)),
  ];
  return { id, ...(warnings.length > 0 && { warnings }) };
}

interface UpdateServiceArgs extends Versioned {
  readonly fallbackName: string;
  readonly registryAuth: string;
  readonly registryAuthFrom: string;
  /** "", "none" or "previous". */
  readonly rollback: string;
  /** Refuses a rollback that would change nothing. Docker's clients expect that to succeed. */
  readonly mustChange?: boolean;
}

/** Stores the sent spec or, for a rollback, the previous one. The sent spec is checked in both cases. */
async function updateService(ctx: OperationContext, args: UpdateServiceArgs): Promise<Written> {
  const sent = readSpec(ctx.view, args, args.ref || null);
  const given = withClosedPorts(ctx.view, sent);
  const rollsBack = isRollback(args.rollback);
  const previous = rollsBack ? findService(ctx.view, args.ref).previousSpec : null;
  await probeRequirements(ctx, given);
  const ofFork = await checkForkVolumes(ctx, previous ?? given);
  // A stack comes from a file, in which a changed mount is easily overlooked. Other updates name it.
  if (!rollsBack && stackOf(given.Labels) !== "")
    refuseHarms(await serviceHarms(ctx, specsOf([findService(ctx.view, args.ref).spec], [given])));
  // A rollback is refused if nodes cannot get its images. A node that does not answer is ignored.
  if (previous !== null)
    await requireImages(
      ctx,
      needsOfServiceRollback(
        ctx.view,
        rollbackOf(findService(ctx.view, args.ref), ctx.nowMs).spec,
        ctx.nowMs,
      ),
      "continue",
    );
  const before = await ctx.exclusive([...locksOf(given), ...locksOf(previous ?? {})], async () => {
    const service = findService(ctx.view, args.ref);
    const auth = args.registryAuth || inheritedAuth(service, args.registryAuthFrom);
    const next = underComposeRules(ctx.view, service.spec, intentOf(withRegistryAuth(given, auth)));
    checkUpdate(ctx.view, service, next.spec);
    const asked = rollsBack ? rollbackOf(service, ctx.nowMs) : { ...next, updateStatus: null };
    const update = { ...asked, ...underComposeRules(ctx.view, service.spec, asked) };
    if (service.version !== args.version) throw outOfSequence();
    if (rollsBack) {
      checkComposeRollback(ctx.view, service);
      if (args.mustChange === true && sameIntent(service, update)) {
        refusePlainly(
          `a rollback would not change ${service.spec.Name}, because its last update changed nothing. ` +
            "Deploy the version that you want, for example with swarmd service update --image",
        );
      }
      // The rest of the cluster may have changed since the previous spec was in use.
      checkConflicts(ctx.view, {
        id: service.id,
        spec: update.spec,
        present: service.spec,
        isRollback: true,
      });
      checkCompanions(ctx.view, service, update.spec);
    }
    await ctx.submit(updateServiceChanges(service, update, ctx));
    return service;
  });
  const volumeWarnings = await dataWarnings(ctx, before.id, before.spec);
  const warnings = [
    ...(previous === null ? [] : keptHostNotes(previous, rollbackOf(before, ctx.nowMs).spec)),
    ...ofFork,
    ...volumeWarnings,
    ...usersWarnings(ctx.view, previous ?? given),
    ...(rollsBack ? [] : skippedHookNotes(ctx.view, before, given)),
    ...(rollsBack ? [] : replicasWarnings(before, given)),
    ...(rollsBack ? [] : closingNotes(sent, given, before.spec)),
  ];
  return warnings.length === 0 ? {} : { warnings };
}

interface PlanServiceArgs extends Create {
  /** The service to update; empty for a new one. */
  readonly ref: string;
  /** Used when the spec has no name. */
  readonly fallbackName: string;
}

/** Plans run one at a time, because each copies the state. */
async function planService(ctx: OperationContext, args: PlanServiceArgs): Promise<ServicePlan> {
  return ctx.exclusive(["plan"], () => checkAndRehearse(ctx, args));
}

/** When the schedule's next run would start: null while it is suspended, and absent without a schedule. */
function nextRunOf(
  { view, nowMs }: OperationContext,
  spec: NamedSpec,
  service: Service | null,
): Pick<ServicePlan, "nextRunMs"> {
  const schedule = scheduleIn(view, spec);
  if (schedule === null) return {};
  if (service?.schedule?.suspended === true) return { nextRunMs: null };
  return { nextRunMs: readDueTimes(schedule.expression, schedule.timezone).next(nowMs) };
}

/** Checks the spec like a write, and then runs the planners instead of writing. */
async function checkAndRehearse(
  ctx: OperationContext,
  args: PlanServiceArgs,
): Promise<ServicePlan> {
  const { view } = ctx;
  const given = intentOf(withClosedPorts(view, readSpec(view, args, args.ref || null)));
  const service = args.ref === "" ? null : findService(view, args.ref);
  const next = service === null ? given : underComposeRules(view, service.spec, given);
  const { spec } = next;
  if (service === null) checkConflicts(view, { id: args.id, spec });
  else checkUpdate(view, service, spec);
  refuseLarge(apiSpecOf(next));
  await probeRequirements(ctx, spec);
  if (service === null) {
    const plan = await rehearse(ctx, args.id, createServiceChanges(args.id, spec, ctx, next));
    return { ...plan, ...nextRunOf(ctx, spec, null) };
  }
  refuseLarge(apiSpecOf(service));
  const rehearsed = rehearsedSpec(spec, view.tasksOfService(service.id).length);
  const update = { ...next, spec: rehearsed, updateStatus: null };
  const plan = await rehearse(ctx, service.id, updateServiceChanges(service, update, ctx));
  return { ...plan, ...nextRunOf(ctx, spec, service) };
}

/** Credentials to keep if the update has none (Docker's `registryAuthFrom`). */
function inheritedAuth(service: Service, from: string): string {
  switch (from) {
    case "":
    case "spec":
      return authOf(service.spec);
    case "previous-spec":
      if (service.previousSpec === null) {
        throw new SwarmError("internal", "service does not have a previous spec");
      }
      return authOf(service.previousSpec);
    default:
      throw new SwarmError("internal", "unsupported registryAuthFrom value");
  }
}

function isRollback(option: string): boolean {
  if (option === "" || option === "none") return false;
  if (option === "previous") return true;
  throw new SwarmError("internal", `unrecognized rollback option ${option}`);
}

/**
 * Hides the service at once. Its row is deleted after its last task has stopped. If other services depend on
 * it (`isNeeded`), its tasks keep running while those services are being removed.
 */
export function removalOf(view: StateView, service: Service): Change {
  const isNeeded = servicesAfter(view, service).length > 0;
  const fields = { pendingDelete: true, ...(isNeeded ? { isNeeded } : {}) };
  return { op: "patch", table: "services", id: service.id, fields };
}

async function removeService(ctx: OperationContext, args: Ref): Promise<None> {
  await ctx.submit([removalOf(ctx.view, findService(ctx.view, args.ref))]);
  return {};
}

/** The stopped compose service with a container of this name, or null. Throws if it must not start. */
function findStartable({ view }: OperationContext, { ref }: Ref): { readonly id: string } | null {
  const service = stoppedServiceNamed(view, ref);
  if (service === undefined) return null;
  const stack = stackOf(service.spec.Labels);
  const hold = holdOnProject(view, stack, "start");
  const why = whyRestoring(view, stack) || (hold === undefined ? "" : holdText(hold));
  if (why !== "") refusePlainly(why);
  return { id: service.id };
}

/** Carries out `docker start NAME` for what `findStartable` finds. */
async function startByName(ctx: OperationContext, { ref }: Ref): Promise<void> {
  const service = ctx.view.table("services").get(findStartable(ctx, { ref })?.id ?? "");
  if (service === undefined) return;
  const task = endedStopNamed(ctx.view, service, ref);
  if (isStopped(service) || task === undefined) return ctx.submit(startChanges(service, ctx));
  // Without the flag, the planner gives the task a successor. The empty patch wakes it.
  const { isStoppedByHand: _stopped, ...status } = task.status;
  await ctx.submit([{ op: "taskStatus", id: task.id, status }, patchOf("services", service, {})]);
}

export const SERVICE_OPERATIONS = {
  /** For `docker start`, which must also work without a leader. */
  "service.startable": operation({ kind: "local", access: ADMINS, run: findStartable }),
  "service.startByName": operation({
    kind: "write",
    repeatable: true,
    access: ADMINS,
    run: startByName,
  }),
  "service.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, views) =>
        views
          .filter(view => sees(asked, view.service.spec.Name))
          .map(view => ({ ...view, service: shownService(asked, view.service) })),
    },
    run: listServices,
  }),
  "service.get": operation({
    kind: "read",
    access: { role: "view", on: ofService, show: shownService },
    run: getService,
  }),
  "service.verdicts": operation({
    kind: "read",
    access: {
      role: "view",
      on: (asked, args) => (args.ref === "" ? [] : ofService(asked, args)),
      show: (asked, verdicts) =>
        verdicts
          .filter(({ name }) => sees(asked, name))
          .map(verdict => ({ ...verdict, reason: shownText(asked, verdict.reason) })),
    },
    run: listVerdicts,
  }),
  "service.create": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: ofAnyProject,
      check: checkNewService,
    },
    run: createService,
  }),
  "service.update": operation({
    kind: "write",
    repeatable: false,
    access: {
      role: "operate",
      on: ofService,
      check: (asked, args) => {
        checkServiceVersion(asked, args);
        if (args.rollback === "previous") checkRollback(asked, args);
        return checkServiceUpdate(asked, args);
      },
    },
    run: updateService,
  }),
  "service.remove": operation({
    kind: "write",
    repeatable: false,
    access: { role: "deploy", on: ofService },
    run: removeService,
  }),
  /** Returns where the tasks of a new or updated service would go, and why some would wait. */
  "service.plan": operation({
    kind: "leader",
    timeoutMs: PLAN_TIMEOUT_MS,
    access: {
      role: ({ ref }) => (ref === "" ? "deploy" : "operate"),
      on: (asked, args) => (args.ref === "" ? [] : ofService(asked, args)),
      check: (asked, args) =>
        args.ref === "" ? checkNewService(asked, args) : checkServiceUpdate(asked, args),
      show: shownPlan,
    },
    run: planService,
  }),
};
