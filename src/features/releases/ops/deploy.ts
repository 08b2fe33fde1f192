import { SwarmError } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import { checkOperation } from "../../../control/access/rules.ts";
import { againIfStale, type OperationContext, submitInParts } from "../../../control/context.ts";
import { resolveNetworks } from "../../../control/core/conflicts/references.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { withClosedPorts } from "../../../control/core/services/closed-ports.ts";
import { dryRunContext } from "../../../control/dry-run.ts";
import { checkForkVolumes } from "../../../control/ops/services/fork-volumes.ts";
import { refuseHarms } from "../../../control/ops/services/harms.ts";
import { probeRequirements } from "../../../control/ops/services/host-requirements.ts";
import { SERVICE_OPERATIONS } from "../../../control/ops/services/services.ts";
import { readSpec, type SentSpec } from "../../../control/read-spec.ts";
import type { NamedRequest, StackRequest } from "../../../model/answers/stack-request.ts";
import type {
  DeployOutcome,
  ServiceStep,
  StackOutcome,
} from "../../../model/answers/stack-views.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { affinityWarnings } from "../../../model/service/affinity.ts";
import { isUndone } from "../../../model/service/code.ts";
import {
  authOf,
  recreated,
  withForceUpdateOf,
  withLabel,
  withoutAuth,
  withRegistryAuth,
  withTargets,
} from "../../../model/service/edit-spec.ts";
import { imagesOf } from "../../../model/service/images.ts";
import { EXPOSE_LABEL } from "../../../model/service/options/exposed-ports.ts";
import { readService } from "../../../model/service/read-service.ts";
import { roleOf } from "../../../model/service/role.ts";
import { withFullNamesOf } from "../../../model/service/short-names.ts";
import { usersWarnings } from "../../../model/service/site-users.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { apiSpecOf, type Intent, intentOf } from "../../../model/service/stopped-spec.ts";
import { isStopped, sameIntent, sameVersion } from "../../../model/service/stopping.ts";
import { stopsByHand } from "../../../model/service/stops-by-hand.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import { stackOf, unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { bucketOf } from "../../../model/volumes/backups.ts";
import { withSharedFiles } from "../../../model/volumes/shared-files.ts";
import { standbyNotes } from "../../standby/core/plan-notes.ts";
import { roomWarnings } from "../../standby/room-warnings.ts";
import { volumeWarnings } from "../../volumes/core/warnings.ts";
import { concerning } from "../core/concerning.ts";
import { changesSinceDown } from "../core/down.ts";
import { amendFiles, appendRelease, stoppedNames } from "../core/history.ts";
import { asHook, hooksLast } from "../core/hook-steps.ts";
import { idleShare, idleStarts } from "../core/idle-replicas.ts";
import { openNetworksOf } from "../core/open-networks.ts";
import { releaseProgressOf } from "../core/progress.ts";
import { guardedAgainstJobs } from "../core/running-jobs.ts";
import {
  changeLines,
  isUpdate,
  replacesTasks,
  type Step,
  shownSpecs,
  stepChanges,
} from "../core/steps.ts";
import { idsFrom } from "../derived-ids.ts";
import {
  checkDatabasesAreComplete,
  checkDataIsWhole,
  checkedChanges,
  withLocks,
} from "./apply-steps.ts";
import { backupPlan, dataBeforeRelease, recordRuns } from "./backups.ts";
import {
  amendContainerNames,
  type ForeignContainer,
  findForeignContainers,
  grantContainerNames,
} from "./container-names.ts";
import { separateFailoverNotes, unmountedNotes } from "./data-notes.ts";
import { backupNotes, checkOwners } from "./data-places.ts";
import { watcherNotes } from "./engine-watchers.ts";
import { harmsOf } from "./harms.ts";
import { putObjects, withNewestObjects } from "./objects.ts";
import { findPredecessors, leftoversOf, retirePredecessors } from "./old-containers.ts";
import { locateData } from "./old-directories.ts";
import { chooseHost, createPaths, onHost, pathNotes } from "./one-host.ts";
import { openPortsOf, portNotes } from "./ports.ts";
import { provenanceFields } from "./provenance.ts";
import { requestToDeploy } from "./sealing.ts";
import { servicesToSwitch } from "./switch.ts";
import { lackOfRoom } from "./switch-room.ts";

/**
 * The operation behind `swarmd compose up` and `compose run`. The client calls it twice: first with
 * `isPlan`, to show what would change, and then to deploy. A `Step` is the change of one service
 * (core/steps.ts).
 */

export interface DeployArgs extends Provenance {
  readonly name: string;
  /** Random. New objects get their ids from it. */
  readonly id: string;
  readonly request: StackRequest;
  /** Only checks, and returns what would happen. */
  readonly isPlan: boolean;
  /** Whether a plan also returns the specs that change. */
  readonly withSpecs?: boolean;
  /** Deploys even if another command has made the stack. */
  readonly takesOver: boolean;
  /** Deploys even while a job of the stack runs. */
  readonly interruptsJobs?: boolean;
  /** The `moment` (the id) of the project's backup that precedes the release, or 0 if there is none. */
  readonly backup?: number;
}

/**
 * Deploys a whole project. Everything is tried on a copy of the state first. Then all services change in
 * one transaction, together with the record of the release.
 */
export async function deployProject(
  ctx: OperationContext,
  args: DeployArgs,
): Promise<DeployOutcome> {
  const { name: stack, id, isPlan } = args;
  const fork = ctx.view.table("forks").get(stack);
  const { request: sent, notes: ofSeal } = requestToDeploy(ctx.view, stack, args.request);
  const present = servicesOfStack(ctx.view, stack);
  const needsTakeOver = present.some(({ spec }) => !readService(spec).isCompose);
  const { Remounts = [] } = sent;
  const isRun =
    Remounts.length === 0 && sent.Services.every(spec => readService(spec).oneOff !== null);
  const leftOut = present.flatMap(({ spec }) =>
    sent.Services.some(({ Name }) => Name === spec.Name) ? [] : spec,
  );
  const remounted = withSharedFiles(leftOut, [], Remounts);
  // The plan names new volumes by itself, so the warnings are not needed.
  for (const spec of [...sent.Services, ...remounted]) await checkForkVolumes(ctx, spec);
  const found = await locateData(ctx, stack, {
    ...sent,
    Services: [...sent.Services, ...remounted],
  });
  const { volumes, directories } = found;
  const old = await findPredecessors(ctx, stack, sent, found);
  const place = await chooseHost(ctx, sent, volumes);
  const Services = sent.Services.map(spec =>
    sent.OnOneHost?.includes(spec.Name) ? onHost(spec, place.host) : spec,
  );
  const request = { ...sent, Services };
  const ids = idsFrom(id);
  const foreignContainers = await findForeignContainers(ctx, request, old.containers);
  const deployment = {
    foreignContainers,
    stack,
    request,
    ids,
    isRun,
    provenance: args,
    live: ctx,
    backup: isPlan ? 0 : (args.backup ?? 0),
  };
  const dryRun = await dryRunContext(ctx);
  const { objects, warnings } = await putObjects(dryRun, request, ids);
  const { writes, steps, outcome: plan, noRoom } = await planRelease(dryRun, deployment);
  const isForeign = needsTakeOver && !args.takesOver && !isRun;
  const judged = { stack, request, found, old, isForeign, isPlan };
  const harms = await harmsOf(ctx, judged);
  if (!isPlan) refuseHarms(harms);
  await dryRun.submit(writes);
  const ofServices = servicesOfStack(dryRun.view, stack).flatMap(service => [
    ...volumeWarnings(dryRun.view, service, ctx.view.serviceByName(service.spec.Name)?.spec),
    ...standbyNotes(dryRun.view, service, ctx.nowMs),
    ...usersWarnings(dryRun.view, service.spec),
    ...affinityWarnings(dryRun.view, service.spec),
  ]);
  const ofBackups = fork ? [] : backupNotes(ctx.view, volumes);
  const advice = [
    ...portNotes(dryRun.view, Services),
    ...watcherNotes(dryRun.view, stack),
    ...separateFailoverNotes(dryRun.view, stack),
  ];
  const facts = {
    objects,
    volumes,
    directories,
    inputs: lastRecorded(ctx.view, stack, "inputs"),
    advice: lastRecorded(ctx.view, stack, "advice"),
    standingWarnings: [...(bucketOf(ctx.view) ? [] : ofBackups), ...advice],
    ...place,
    takesOver: needsTakeOver,
    ...(fork && { forkOf: fork.of }),
    openPorts: openPortsOf(dryRun.view, Services),
    warnings: [
      ...ofSeal,
      ...warnings,
      ...found.notes,
      ...old.notes,
      ...(noRoom ? [`${noRoom}, so the replicas change one by one`] : []),
      ...grantContainerNames(ctx.view, stack, request, foreignContainers).notes,
      ...ofServices,
      ...(await roomWarnings(ctx, dryRun.view, servicesOfStack(dryRun.view, stack))),
      ...ofBackups,
      ...unmountedNotes(ctx.view, dryRun.view, stack),
      ...pathNotes(ctx, sent, place),
      ...advice,
    ],
  };
  if (isPlan) {
    const shown = args.withSpecs === true ? steps.map(step => shownStep(dryRun, step)) : [];
    const { notes, ...backup } = backupPlan(ctx.view, stack, steps);
    const warnings = [...facts.warnings, ...(fork ? [] : notes)];
    const left = await leftoversOf(ctx, old, found);
    const finished = present.flatMap(one => (isFinishedScript(ctx, one) ? one.spec.Name : []));
    return { ...facts, ...plan, ...left, warnings, harms, steps: shown, finished, ...backup };
  }
  const guardJobs = ({ changes }: StackOutcome, writes: readonly Change[]): readonly Change[] =>
    changes.length > 0 && !isRun && args.interruptsJobs !== true
      ? guardedAgainstJobs(ctx.view, stack, writes)
      : writes;
  // Fail now if a job is running, before networks and secrets are created.
  guardJobs(plan, []);
  await putObjects(ctx, request, ids);
  await createPaths(ctx, place);
  for (const spec of Services) await probeRequirements(ctx, spec);
  await retirePredecessors(ctx, old);
  const attempt = async (): Promise<StackOutcome> => {
    // Another user may have deployed since the first look, which held no lock.
    refuseHarms(await harmsOf(ctx, judged));
    const { writes, steps, outcome } = await planRelease(ctx, deployment);
    const changes = guardJobs(outcome, writes);
    if (writes.length > 0) await ctx.submit(changes);
    for (const service of partlyIdle(deployment, steps))
      await submitInParts(ctx, idleStarts(ctx, service, ids));
    return outcome;
  };
  const specs = Services.map(spec => withNewestObjects(ctx.view, resolveNetworks(ctx.view, spec)));
  return {
    ...facts,
    ...(await withLocks(ctx, stack, [...specs, ...remounted], () => againIfStale(attempt))),
  };
}

interface Deployment {
  readonly stack: string;
  readonly request: NamedRequest;
  readonly ids: IdSource;
  /** The request has only a one-off job. */
  readonly isRun: boolean;
  readonly foreignContainers: readonly ForeignContainer[];
  readonly provenance: Provenance;
  readonly backup: number;
  /**
   * The context of the real state, also while the deployment is planned on a copy. The copy lacks the tasks
   * that have failed, which decide whether a service needs a restart.
   */
  readonly live: OperationContext;
}

interface PlannedRelease {
  readonly outcome: StackOutcome;
  readonly steps: readonly Step[];
  readonly writes: readonly Change[];
  /** Why the old tasks cannot stay beside the new ones. */
  readonly noRoom?: string;
}

/** Computes the steps and the writes of the deployment, without submitting them. */
async function planRelease(ctx: OperationContext, deployment: Deployment): Promise<PlannedRelease> {
  const { stack, ids, isRun, live, backup } = deployment;
  checkDataIsWhole(live.view, stack);
  if (!isRun) checkDatabasesAreComplete(live.view, deployment.request.Services);
  checkOwners(ctx.view, stack, deployment.request);
  const { steps, services, stopped } = await stepsOf(ctx, deployment);
  // After an automatic rollback, a release is recorded even if nothing changes. By deploying the old
  // version, the user acknowledges the rollback, and `swarmd status` stops reporting it.
  const wasRolledBack = releasesOf(live.view, stack).at(-1)?.state === "rolled back";
  const { names } = grantContainerNames(
    live.view,
    stack,
    deployment.request,
    deployment.foreignContainers,
  );
  const { Compose: compose = [], Env: env = [], Directory = "" } = deployment.request.Files ?? {};
  const ofFiles = {
    ...(compose.length > 0 && { files: { compose, env, directory: Directory } }),
    ...(!isRun && { openNetworks: openNetworksOf(live.view, stack, deployment.request) }),
    ...restartsToRecord(deployment),
  };
  const renames = [
    ...amendContainerNames(ctx.view, stack, names),
    ...amendFiles(ctx.view, stack, ofFiles),
  ];
  const starts = partlyIdle(deployment, steps).map(
    ({ spec }) => `${unscoped(stack, spec.Name)}: start`,
  );
  const changes = [...changeLines(stack, steps), ...starts].sort();
  if (steps.length === 0 && !wasRolledBack)
    return { outcome: { release: 0, changes }, steps, writes: renames };
  const writes = await checkedChanges(ctx, steps, { ids });
  // A `compose run`, or the mere start of stopped services, makes no release.
  if (isRun || (!wasRolledBack && steps.every(step => isStart(live, step)))) {
    const runs = recordRuns(ctx, stack, steps, backup);
    return { outcome: { release: 0, changes }, steps, writes: [...writes, ...runs, ...renames] };
  }
  const watched = steps.flatMap(({ after }) => (after === undefined ? [] : after.Name));
  const inputs = deployment.request.Inputs ?? lastRecorded(live.view, stack, "inputs");
  const { Advice: advice, AwaitedHealthy: awaitedHealthy } = deployment.request;
  const switching = servicesToSwitch(live, stack, deployment.request, services);
  const noRoom = await lackOfRoom(live, switching);
  const history = appendRelease(live, stack, {
    ...ofFiles,
    ...(inputs && { inputs }),
    ...(advice && { advice }),
    ...(awaitedHealthy && { awaitedHealthy }),
    ...(names && { containerNames: names }),
    origin: "compose up",
    ...provenanceFields(ctx, deployment.provenance),
    services,
    stopped,
    watched,
    ...(switching.length > 0 &&
      noRoom === null && { switch: { services: switching, serves: "old" } }),
    changes: changesSinceDown(ctx.view, stack, steps.map(shownSpecs)),
    dataBefore: backup === 0 ? undefined : dataBeforeRelease(live.view, stack, backup),
  });
  const outcome = { release: history.number, changes };
  return { outcome, steps, writes: [...writes, ...history.changes], ...(noRoom && { noRoom }) };
}

/** The field's value in the newest release that has it and was not rolled back. */
function lastRecorded(
  view: StateView,
  stack: string,
  field: "inputs" | "advice",
): readonly string[] | undefined {
  return releasesOf(view, stack).findLast(
    release => release[field] && release.state !== "rolled back",
  )?.[field];
}

/** The dependencies with `restart: true`. Services that the request leaves out keep theirs. */
function restartsToRecord({ live, stack, request }: Deployment): Pick<Release, "restartsWith"> {
  const earlier = currentOf(releasesOf(live.view, stack))?.restartsWith;
  if (request.OnlyCreates || (earlier ?? request.RestartsWith) === undefined) return {};
  const kept = Object.entries(earlier ?? {}).filter(([name]) =>
    request.Services.every(({ Name }) => Name !== name),
  );
  return { restartsWith: { ...Object.fromEntries(kept), ...request.RestartsWith } };
}

/** Whether the step only starts a service that is stopped or idle, which needs no new release. */
function isStart(live: OperationContext, { before, after }: Step): boolean {
  if (before === undefined || after === undefined || !sameVersion(before.spec, after)) return false;
  if (isStopped(before)) return true;
  return idleShare(live, before) === "all" && !needsRestart(live, before);
}

/**
 * Whether the service has done its work like a job, although it is not declared as one. A deployment must be
 * safe to repeat, so it does not run an import again. Its plan names the service instead.
 */
function isFinishedScript(live: OperationContext, service: Service): boolean {
  return idleShare(live, service) === "all" && roleOf(live.view, service) === "step";
}

/**
 * The services of the request of which only some replicas are idle. Not those whose step replaces all tasks:
 * their old version must not start while the new one waits, as for a migration.
 */
function partlyIdle({ live, request }: Deployment, steps: readonly Step[]): readonly Service[] {
  const replaced = new Set(steps.filter(replacesTasks).map(({ after }) => after?.Name));
  return (request.OnlyCreates ? [] : request.Services)
    .filter(({ Name }) => !replaced.has(Name))
    .flatMap(({ Name }) => live.view.serviceByName(Name) ?? [])
    .filter(service => idleShare(live, service) === "some");
}

/** A step as users see it: without credentials, and with network names instead of ids, as in a file. */
function shownStep({ view }: OperationContext, step: Step): ServiceStep {
  const { before, after } = shownSpecs(step);
  const named = (id: string): string => view.table("networks").get(id)?.spec.Name ?? id;
  const shown = (spec: NamedSpec | undefined): NamedSpec | null =>
    spec === undefined ? null : withTargets(withoutAuth(spec), named);
  const name = (after ?? before)?.Name ?? "";
  return { name, before: shown(before), after: shown(after) };
}

/** The steps of the deployment, and the stack's specs and stopped services after them. */
async function stepsOf(
  ctx: OperationContext,
  deployment: Deployment,
): Promise<{
  readonly steps: readonly Step[];
  readonly services: readonly NamedSpec[];
  readonly stopped: readonly string[];
}> {
  const { stack, request, ids } = deployment;
  // Apply each step to a copy of the state before the next is made. A *companion*, a service that runs
  // beside the tasks of a `main` service, must be checked against that service's new spec.
  const dryRun = await dryRunContext(ctx);
  const steps: Step[] = [];
  const addStep = async (step: Step | null): Promise<void> => {
    if (step === null) return;
    if (step.before !== undefined && !isUpdate(step)) {
      checkOperation(dryRun, SERVICE_OPERATIONS["service.remove"].access, { ref: step.before.id });
    }
    steps.push(step);
    await dryRun.submit(stepChanges(step, dryRun, { ids, all: [] }));
  };
  for (const before of servicesOfStack(ctx.view, stack)) {
    if (request.Remove?.includes(before.spec.Name)) await addStep({ before });
  }
  const names = new Set<string>();
  const mustRun = (job: Service): boolean =>
    request.Recreate?.includes(job.spec.Name) || needsRestart(deployment.live, job);
  for (const spec of hooksLast(request.Services)) {
    const name = spec.Name;
    await concerning(`service ${name}`, () => {
      if (names.has(name)) throw new SwarmError("invalid_argument", "it occurs twice");
      const present = dryRun.view.serviceByName(name)?.spec ?? spec;
      if ([spec, present].some(({ Labels }) => stackOf(Labels) !== stack))
        refusePlainly(`a service of this name does not belong to stack ${stack}`);
      const own = (): Step | null => stepFor(dryRun, spec, deployment);
      return addStep(
        asHook(own, spec, { planned: dryRun.view, earlier: steps, all: request.Services }, mustRun),
      );
    });
    names.add(name);
  }
  // Services that the request leaves out change too, if they share project files with a changed one.
  const leftOut = servicesOfStack(dryRun.view, stack)
    .map(apiSpecOf)
    .filter(spec => !deployment.isRun && !names.has(spec.Name));
  const changed = steps.flatMap(({ after }) => after ?? []);
  for (const spec of withSharedFiles(leftOut, changed, request.Remounts)) {
    await concerning(`service ${spec.Name}`, () => addStep(stepFor(dryRun, spec, deployment)));
  }
  const services = servicesOfStack(dryRun.view, stack).map(({ spec }) => spec);
  return { steps, services, stopped: stoppedNames(dryRun.view, stack) };
}

/** The step for one service of the request. Null if the service is unchanged. */
function stepFor(dryRun: OperationContext, sent: NamedSpec, deployment: Deployment): Step | null {
  const { request, live } = deployment;
  const { view } = dryRun;
  const name = sent.Name;
  const before = view.serviceByName(name);
  const named = withFullNamesOf(withNewestObjects(view, sent), before?.spec);
  const wasExposed = readService(before?.spec).labels[EXPOSE_LABEL];
  const exposed = request.Exposed?.[name] ?? wasExposed ?? "";
  const spec = withExposed(withForceUpdateOf(named, before?.spec), exposed);
  const registryAuth = request.RegistryAuth?.[name] ?? "";
  const args = { spec: withoutReplicaCount(spec), fallbackName: name, registryAuth };
  const read = (allowed: SentSpec, ref: string | null = null): Intent<NamedSpec> =>
    intentOf(withClosedPorts(view, readSpec(view, allowed, ref)));
  const isNew = before === undefined || !isUpdate({ before, after: withMode(view, spec) });
  if (isNew) {
    const { access } = SERVICE_OPERATIONS["service.create"];
    const { spec: after, isStopped } = read(checkOperation(dryRun, access, { ...args, id: "" }));
    return {
      before,
      isStopped,
      after: withRegistryAuth(after, registryAuth || authForRun(deployment, after)),
    };
  }
  const { id: ref, version } = before;
  const update = { ...args, ref, version, registryAuthFrom: "", rollback: "" };
  const allowed = checkOperation(dryRun, SERVICE_OPERATIONS["service.update"].access, update);
  const next = read(allowed, ref);
  const after = withRegistryAuth(next.spec, allowed.registryAuth || authOf(before.spec));
  const step = { before, after, isStopped: next.isStopped };
  if (readService(after).isCompose && sameTasks(before.spec, after)) {
    if (request.Recreate?.includes(name)) return { ...step, after: recreated(after) };
    const isIdle = !request.OnlyCreates && idleShare(live, before) === "all";
    if (
      (isIdle && !isFinishedScript(live, before)) ||
      needsRestart(live, before) ||
      hasRestartingDependency(view, name, deployment)
    )
      return readService(after).keepsContainer
        ? { ...step, isRestart: true }
        : { ...step, after: recreated(after) };
  }
  // STORED(0.3): services of that release lack the label, and get it only with another change.
  const compared = wasExposed === undefined ? withLabel(after, EXPOSE_LABEL, undefined) : after;
  const isSame =
    sameIntent(before, { ...next, spec: compared }) && authOf(after) === authOf(before.spec);
  return isSame ? null : step;
}

/**
 * Borrows registry credentials for a one-off job from a service with the same images, so that a
 * colleague without a login can run them.
 */
function authForRun({ isRun, live, stack }: Deployment, job: NamedSpec): string {
  const specs = isRun ? servicesOfStack(live.view, stack).map(({ spec }) => spec) : [];
  const images = imagesOf(readService(job));
  const hasThem = (spec: NamedSpec): boolean =>
    images.every(image => imagesOf(readService(spec)).includes(image));
  return specs.filter(hasThem).map(authOf).find(Boolean) ?? "";
}

/** Records the image's exposed ports in a label. Only start-first updates need them. */
function withExposed(spec: NamedSpec, ports: string): NamedSpec {
  const isNeeded = ports !== "" && readService(spec).startsFirst;
  return isNeeded ? withLabel(spec, EXPOSE_LABEL, ports) : spec;
}

/**
 * Whether the service must restart although its spec is unchanged. Like docker compose, a deployment
 * restarts a service that has failed.
 */
function needsRestart({ view, nowMs }: OperationContext, service: Service): boolean {
  // A restore has undone the job's work.
  if (isUndone(service)) return true;
  // `idleStarts` starts those replicas, and leaves the others running.
  if (stopsByHand(view, service.id).length > 0) return false;
  return !service.startWait && releaseProgressOf(view, service, nowMs).state === "failed";
}

/**
 * Whether a dependency with `restart: true` gets new tasks. As with docker compose, that does not
 * cascade.
 */
function hasRestartingDependency(
  planned: StateView,
  name: string,
  { request, live }: Deployment,
): boolean {
  return (request.RestartsWith?.[name]?.split(",") ?? []).some(other => {
    const before = live.view.serviceByName(other)?.spec;
    const after = planned.serviceByName(other)?.spec;
    if (before === undefined || after === undefined) return false;
    if (!hasContainers(before) || !hasContainers(after)) return false;
    return !sameTasks(before, withForceUpdateOf(after, before));
  });
}

/** Whether docker compose would have containers for the service. A stopped service has them too. */
function hasContainers(spec: NamedSpec): boolean {
  const { mode, replicas } = readService(spec);
  return mode !== "replicated" || replicas > 0;
}

/** A companion gets the mode of its main service. */
function withMode(view: StateView, spec: NamedSpec): NamedSpec {
  const { Mode } = view.serviceByName(readService(spec).main ?? "")?.spec ?? spec;
  return { ...spec, ...(Mode && { Mode }) };
}

/** A companion gets the replica count of its main service, so any default in its spec is removed. */
function withoutReplicaCount(spec: NamedSpec): NamedSpec {
  const { main, mode } = readService(spec);
  return main === null || mode !== "replicated" ? spec : { ...spec, Mode: { Replicated: {} } };
}
