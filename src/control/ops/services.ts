import { deepEqual } from "../../base/deep-equal.ts";
import { SwarmError } from "../../base/errors.ts";
import type { ServicePlan } from "../../model/answers/service-plan.ts";
import { validateServiceUpdate } from "../../model/api/validate-service.ts";
import { withRegistryAuth } from "../../model/service/edit-spec.ts";
import { hostAccess } from "../../model/service/options/container-options.ts";
import { findPortConflict, portConflictMessage } from "../../model/service/published-ports.ts";
import { readService } from "../../model/service/read-service.ts";
import { scheduleIn } from "../../model/service/schedule.ts";
import type { ServiceSpec } from "../../model/service/service-spec.ts";
import { servicesAfter } from "../../model/service/start-order.ts";
import type { Service } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { hopelessStatus } from "../../orchestrator/core/outlook.ts";
import { readDueTimes } from "../../orchestrator/due-times.ts";
import {
  checkNewService,
  checkRollback,
  checkServiceUpdate,
  checkVersion,
} from "../access/services.ts";
import { sees, shownPlan, shownService } from "../access/sight.ts";
import { ofAnyProject, ofService } from "../access/subjects.ts";
import type { OperationContext } from "../context.ts";
import { checkNewPorts } from "../core/cluster-ports.ts";
import { checkCompanions } from "../core/companions.ts";
import { outOfSequence, rpcError } from "../core/errors.ts";
import { serviceTest } from "../core/filters.ts";
import { checkFixedAddresses } from "../core/fixed-addresses.ts";
import { checkHostAccess } from "../core/host-access.ts";
import { checkHostNames } from "../core/host-names.ts";
import { checkImagePlatform } from "../core/image-platform.ts";
import { findService, visibleServices } from "../core/lookup.ts";
import { checkPayloads } from "../core/payloads.ts";
import { checkReferences } from "../core/references.ts";
import { refuseLarge, rehearse, rehearsedSpec } from "../core/rehearsal.ts";
import {
  checkNetworksKept,
  createServiceChanges,
  rollbackOf,
  updateServiceChanges,
} from "../core/service-rows.ts";
import { checkSlotVolumes } from "../core/slot-volumes.ts";
import { checkStartOrder } from "../core/start-order.ts";
import { serviceStatus } from "../core/status.ts";
import { operation } from "../operation.ts";
import { readSpec } from "../read-spec.ts";
import type { Create, Filters, None, Ref, ServiceView, Versioned } from "../views.ts";
import { createOnce } from "./creation.ts";
import { HOST_NAMES_LOCK } from "./edge.ts";
import { lookForRequirements } from "./host-requirements.ts";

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
  const update = hopelessStatus(ctx.view, service, ctx.nowMs);
  return update === null ? service : { ...service, startWait: null, updateStatus: update };
}

/** Names that no other write may use while this service is checked and written. */
function lockKeys(spec: ServiceSpec): readonly string[] {
  const service = readService(spec);
  return [
    ...(service.ports.length > 0 ? ["ports"] : []),
    ...(service.fixedAddresses.length > 0 ? ["addresses"] : []),
    ...(service.startsAfter.length > 0 ? ["start order"] : []),
    ...(service.hostRoutes.length > 0 ? [HOST_NAMES_LOCK] : []),
    ...(service.stateful ? ["volumes"] : []),
    ...(hostAccess(service.hostOptions).length > 0 ? ["privileged"] : []),
    ...service.secrets.map(ref => `secret/${ref.SecretID}`),
    ...service.configs.map(ref => `config/${ref.ConfigID}`),
    ...service.networks.map(ref => `network/${ref.Target}`),
  ];
}

function checkPorts(view: StateView, spec: ServiceSpec, serviceId: string): void {
  const others = [...visibleServices(view)].filter(other => other.id !== serviceId);
  const conflict = findPortConflict(readService(spec).ports, others);
  if (conflict !== null) throw rpcError("invalid_argument", portConflictMessage(conflict));
}

/**
 * Refuses a spec that conflicts with other objects of the cluster. `present` is the spec before an
 * update.
 */
function checkConflicts(
  view: StateView,
  { id, spec }: Pick<Service, "id" | "spec">,
  present?: ServiceSpec,
): void {
  checkHostAccess(view, spec, present);
  checkImagePlatform(view, spec, present);
  if (!deepEqual(spec.EndpointSpec, present?.EndpointSpec)) checkPorts(view, spec, id);
  checkHostNames(view, { id, spec }, present);
  checkNewPorts(view, spec, present);
  checkReferences(view, spec);
  checkPayloads(view, spec, present);
  checkFixedAddresses(view, spec, id);
  checkSlotVolumes(view, spec, id);
}

/** Refuses an update that the cluster, or the service as it is, does not allow. */
function checkUpdate(view: StateView, service: Service, spec: ServiceSpec): void {
  checkConflicts(view, { id: service.id, spec }, service.spec);
  checkStartOrder(view, spec, service.id);
  checkNetworksKept(service.spec, spec);
  checkCompanions(view, service, spec);
  validateServiceUpdate(service.spec, spec);
}

interface CreateServiceArgs extends Create {
  /** Used when the spec has no name. */
  readonly fallbackName: string;
  /** Docker's X-Registry-Auth; empty for none. */
  readonly registryAuth: string;
}

async function createService(
  ctx: OperationContext,
  args: CreateServiceArgs,
): Promise<{ readonly id: string }> {
  const spec = withRegistryAuth(readSpec(ctx.view, args), args.registryAuth);
  const name = spec.Name ?? "";
  await lookForRequirements(ctx, spec);
  const { id } = args;
  await ctx.exclusive(lockKeys(spec), () =>
    createOnce(ctx, { table: "services", id, name }, () => {
      checkConflicts(ctx.view, { id, spec });
      checkStartOrder(ctx.view, spec, id);
      return createServiceChanges(id, spec, ctx);
    }),
  );
  return { id };
}

interface UpdateServiceArgs extends Versioned {
  readonly fallbackName: string;
  readonly registryAuth: string;
  readonly registryAuthFrom: string;
  /** "", "none" or "previous". */
  readonly rollback: string;
}

async function updateService(ctx: OperationContext, args: UpdateServiceArgs): Promise<None> {
  const given = readSpec(ctx.view, args, args.ref);
  const isBack = isRollback(args.rollback);
  const previous = isBack ? findService(ctx.view, args.ref).previousSpec : null;
  await lookForRequirements(ctx, given);
  await ctx.exclusive([...lockKeys(given), ...lockKeys(previous ?? {})], async () => {
    const service = findService(ctx.view, args.ref);
    const auth = args.registryAuth || inheritedAuth(service, args.registryAuthFrom);
    const spec = withRegistryAuth(given, auth);
    checkUpdate(ctx.view, service, spec);
    const update = isBack ? rollbackOf(service, ctx.nowMs) : { spec, updateStatus: null };
    if (service.version !== args.version) throw outOfSequence();
    if (isBack) {
      // The rest of the cluster may have changed since the previous spec was in use.
      checkConflicts(ctx.view, { id: service.id, spec: update.spec }, service.spec);
      checkCompanions(ctx.view, service, update.spec);
    }
    await ctx.submit(updateServiceChanges(service, update, ctx));
  });
  return {};
}

interface PlanServiceArgs extends Create {
  /** The service to update; empty for a new one. */
  readonly ref: string;
  /** Used when the spec has no name. */
  readonly fallbackName: string;
}

/** Plans run one at a time, because each copies the state. */
async function planService(ctx: OperationContext, args: PlanServiceArgs): Promise<ServicePlan> {
  return ctx.exclusive(["plan"], () => planAlone(ctx, args));
}

/** When the next run of the schedule would start; nothing for other services. */
function nextRunOf(
  { view, nowMs }: OperationContext,
  spec: ServiceSpec,
  service: Service | null,
): Pick<ServicePlan, "nextRunMs"> {
  const schedule = scheduleIn(view, spec);
  if (schedule === null) return {};
  if (service?.schedule?.suspended === true) return { nextRunMs: null };
  return { nextRunMs: readDueTimes(schedule.expression, schedule.timezone).next(nowMs) };
}

/** Checks the spec like a write, and then runs the planners instead of writing. */
async function planAlone(ctx: OperationContext, args: PlanServiceArgs): Promise<ServicePlan> {
  const { view } = ctx;
  const spec = readSpec(view, args, args.ref);
  const service = args.ref === "" ? null : findService(view, args.ref);
  if (service === null) {
    checkConflicts(view, { id: args.id, spec });
    checkStartOrder(view, spec, args.id);
  } else checkUpdate(view, service, spec);
  refuseLarge(spec);
  await lookForRequirements(ctx, spec);
  if (service === null) {
    const plan = await rehearse(ctx, args.id, createServiceChanges(args.id, spec, ctx));
    return { ...plan, ...nextRunOf(ctx, spec, null) };
  }
  refuseLarge(service.spec);
  const rehearsed = rehearsedSpec(spec, view.tasksOfService(service.id).length);
  const update = { spec: rehearsed, updateStatus: null };
  const plan = await rehearse(ctx, service.id, updateServiceChanges(service, update, ctx));
  return { ...plan, ...nextRunOf(ctx, spec, service) };
}

function authOf(spec: ServiceSpec): string {
  return readService(spec).container.PullOptions?.RegistryAuth ?? "";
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
 * Hides the service at once. Its row is deleted after its last task has stopped. Its tasks run on
 * while services that start after it are being removed.
 */
async function removeService(ctx: OperationContext, args: Ref): Promise<None> {
  const service = findService(ctx.view, args.ref);
  const isNeeded = servicesAfter(ctx.view, service).length > 0;
  const fields = { pendingDelete: true, ...(isNeeded ? { isNeeded } : {}) };
  await ctx.submit([{ op: "patch", table: "services", id: service.id, fields }]);
  return {};
}

export const SERVICE_OPERATIONS = {
  "service.list": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofAnyProject,
      show: (asked, views) =>
        views
          .filter(view => sees(asked, view.service.spec.Name ?? ""))
          .map(view => ({ ...view, service: shownService(asked, view.service) })),
    },
    run: listServices,
  }),
  "service.get": operation({
    kind: "read",
    access: { role: "view", on: ofService, show: shownService },
    run: getService,
  }),
  "service.create": operation({
    kind: "write",
    repeatable: true,
    access: {
      role: "deploy",
      on: ofAnyProject,
      check: (asked, args) => {
        checkNewService(asked, args);
        return args;
      },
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
        checkVersion(asked, args);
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
      check: (asked, args) => {
        if (args.ref !== "") return checkServiceUpdate(asked, args);
        checkNewService(asked, args);
        return args;
      },
      show: shownPlan,
    },
    run: planService,
  }),
};
