import type { Asked } from "../../../control/access/powers.ts";
import { sees, shownSpec, shownText } from "../../../control/access/sight.ts";
import { ofTask, type Subject } from "../../../control/access/subjects.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { operation } from "../../../control/operation.ts";
import type { ProjectData } from "../../../model/answers/project-data.ts";
import type { ProjectPlan } from "../../../model/answers/project-plan.ts";
import type {
  ReleaseView,
  StackHistory,
  StackOutcome,
  StackStatus,
} from "../../../model/answers/stack-views.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { withRegistryAuth } from "../../../model/service/edit-spec.ts";
import { seenPorts } from "../../../model/service/listening.ts";
import { sameService } from "../../../model/service/spec-equality.ts";
import { apiSpecOf } from "../../../model/service/stopped-spec.ts";
import { otherCodeText } from "../../../model/state/data-history.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { awaitsProof, currentOf, releasesOf } from "../../../model/state/releases.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isDirectory } from "../../../model/volumes/directories.ts";
import { DirtyCheck } from "../../../orchestrator/core/dirty.ts";
import { oldDumpsOf } from "../../backups/core/project-record.ts";
import { unsavedOfProject, volumesOfProject } from "../../backups/core/projects.ts";
import { ofVolume } from "../../volumes/ops/access.ts";
import { removedSpecs } from "../core/down.ts";
import { appendRelease, changesBetween, outsideChanges } from "../core/history.ts";
import { hasFailedSiteCheck, overdueOf, releaseProgressOf } from "../core/progress.ts";
import { restoresOf } from "../core/restore-progress.ts";
import { runningJobs } from "../core/running-jobs.ts";
import { listProjectBackups, projectVolumes, requestProjectBackup } from "./backups.ts";
import { deployProject } from "./deploy.ts";
import { directoryEditsOfStack } from "./directory-edits.ts";
import { forgetReleases, recordPull, takeDown } from "./down.ts";
import { giveGrace } from "./grace.ts";
import { operateProject } from "./lifecycle.ts";
import { lostImages } from "./lost-images.ts";
import { pathVolumesOf } from "./path-volumes.ts";
import { provenanceFields } from "./provenance.ts";
import { recordConsent, restoreProject } from "./restore.ts";
import { rollBackStack } from "./rollback.ts";
import { writesOfTask } from "./task-writes.ts";

/** The operations on whole stacks, with their access rules. */

/** Long, because a deployment asks nodes for volumes, paths and devices. */
const DEPLOY_TIMEOUT_MS = 60_000;
/** For operations that read the bucket. */
const BUCKET_TIMEOUT_MS = 120_000;

interface Named {
  readonly name: string;
}

export function ofStack(_asked: Asked, { name }: Named): readonly Subject[] {
  return [{ noun: "stack", ref: null, name }];
}

function ofStackData(asked: Asked, args: Named): readonly Subject[] {
  // A backup reveals nothing of a directory, and precedes the releases of the role `deploy` too. The restore
  // checks the right to its directories itself.
  const names = volumesOfProject(asked.view, args.name).filter(name => !isDirectory(name));
  return [...ofStack(asked, args), ...names.flatMap(name => ofVolume(asked, { name }))];
}

function dataOf({ view }: OperationContext, { name }: Named): ProjectData {
  return {
    volumes: projectVolumes(view, name),
    restores: restoresOf(view, name),
    oldDumps: oldDumpsOf(view, name),
    unsaved: unsavedOfProject(view, name),
  };
}

const UNPROVEN_NOTE = "the release is not proven: swarmd judges it when the maintenance ends";

function viewOf(view: StateView, release: Release, nowMs: number): ReleaseView {
  const overdue = overdueOf(view, release, nowMs);
  const { number, origin, by, changes, state, returnsTo, failure, createdAtMs: atMs } = release;
  const lacksProof = awaitsProof(release);
  const siteNotes = [...(release.sites?.notes ?? []), ...(lacksProof ? [UNPROVEN_NOTE] : [])];
  const others = release.dataBefore?.history?.others ?? [];
  return {
    number,
    origin,
    by,
    changes,
    state,
    atMs,
    ...(release.commit && { commit: release.commit }),
    ...(returnsTo && { returnsTo }),
    ...(release.keptFrom && { keptFrom: release.keptFrom }),
    ...(failure && { failure }),
    ...(overdue && { overdue }),
    ...(release.traffic && { traffic: release.traffic }),
    ...(siteNotes.length > 0 && { siteNotes }),
    ...(lacksProof && { isUnproven: true }),
    ...(release.sites?.blame && { blame: release.sites.blame }),
    ...(release.dataBefore && { hasDataOf: release.dataBefore.release }),
    ...(release.dataBefore && { savedAtMs: release.dataBefore.atMs }),
    ...(others.length > 0 && { otherCode: otherCodeText(others) }),
    ...(release.restored && { dataAtMs: release.restored.atMs }),
  };
}

/** The release as this user may see it. The other `shown` functions filter in the same way. */
function shownRelease(asked: Asked, release: ReleaseView): ReleaseView {
  const { failure, overdue } = release;
  return {
    ...release,
    ...(failure && { failure: { ...failure, reason: shownText(asked, failure.reason) } }),
    ...(overdue && { overdue: { ...overdue, reason: shownText(asked, overdue.reason) } }),
  };
}

function historyOf({ view, nowMs }: OperationContext, { name }: Named): StackHistory {
  const releases = releasesOf(view, name);
  const outside = releases.length === 0 ? null : outsideChanges(view, name);
  return {
    releases: releases.map(release => viewOf(view, release, nowMs)),
    current: currentOf(releases)?.number ?? 0,
    outside,
  };
}

/**
 * The services that may have broken a site, which is a host name of the reverse proxy. These are all that
 * the release has changed (`watched`), because the site's own service may only pass on the errors of a
 * backend.
 */
function suspectsOf(view: StateView, release: Release): Pick<ReleaseView, "suspects"> {
  const { failure, sites, watched } = release;
  // `blame`: a site has broken, but not in a way that causes a rollback.
  if (sites?.blame && watched.length > 0) return { suspects: watched };
  // There are no further suspects if only the failed service has changed.
  if (failure === undefined || watched.every(name => name === failure.service)) return {};
  const hasFailedCheck = hasFailedSiteCheck(view, release, failure.service);
  return sites?.failure || hasFailedCheck ? { suspects: watched } : {};
}

function statusOf(
  { view, nowMs }: OperationContext,
  args: Named & { readonly release: number; readonly withSpecs: boolean },
): StackStatus {
  const release = releasesOf(view, args.name).findLast(
    ({ number }) => args.release === 0 || number === args.release,
  );
  const services = servicesOfStack(view, args.name);
  return {
    release:
      release === undefined
        ? null
        : { ...viewOf(view, release, nowMs), ...suspectsOf(view, release) },
    services: services.map(service => {
      const { state, text } = releaseProgressOf(view, service, nowMs);
      const listening = args.withSpecs && seenPorts(view.tasksOfService(service.id), nowMs);
      return { name: service.spec.Name, state, text, ...(listening && { listening }) };
    }),
    runningJobs: runningJobs(view, args.name),
    files: currentOf(releasesOf(view, args.name))?.files,
    forkOf: view.table("forks").get(args.name)?.of,
    outdatedTasks: args.withSpecs
      ? services.flatMap(service => outdatedTasksOf(view, service))
      : [],
    specs: args.withSpecs ? services.map(one => withRegistryAuth(apiSpecOf(one), "")) : [],
    removedSpecs: args.withSpecs
      ? removedSpecs(view, args.name).map(spec => withRegistryAuth(spec, ""))
      : [],
  };
}

function shownStatus(asked: Asked, status: StackStatus): StackStatus {
  const { release, services, runningJobs: jobs, outdatedTasks } = status;
  const shown = (specs: readonly NamedSpec[]): readonly NamedSpec[] =>
    specs.filter(spec => sees(asked, spec.Name)).map(spec => shownSpec(asked, spec));
  return {
    outdatedTasks,
    files: status.files,
    forkOf: status.forkOf,
    release: release && shownRelease(asked, release),
    services: services
      .filter(({ name }) => sees(asked, name))
      .map(progress => ({ ...progress, text: shownText(asked, progress.text) })),
    runningJobs: jobs.filter(name => sees(asked, name)),
    specs: shown(status.specs),
    removedSpecs: shown(status.removedSpecs),
  };
}

function shownPlan<Plan extends ProjectPlan>(asked: Asked, plan: Plan): Plan {
  return { ...plan, warnings: plan.warnings.map(line => shownText(asked, line)) };
}

/** Records the current specs as a release. This is for `stack deploy`, which changes services one by one. */
function recordRelease(
  ctx: OperationContext,
  { name: stack, ...provenance }: Named & Provenance,
): Promise<StackOutcome> {
  const { view } = ctx;
  const attempt = async (): Promise<StackOutcome> => {
    const services = servicesOfStack(view, stack).map(({ spec }) => spec);
    const before = currentOf(releasesOf(view, stack))?.services ?? [];
    const changes = changesBetween(stack, before, services);
    if (changes.length === 0 || services.length === 0) return { release: 0, changes };
    const watched = services
      .filter(spec => !before.some(old => sameService(old, spec)))
      .map(spec => spec.Name);
    const history = appendRelease(ctx, stack, {
      origin: "stack deploy",
      ...provenanceFields(ctx, provenance),
      services,
      watched,
      changes,
    });
    await ctx.submit(history.changes);
    return { release: history.number, changes };
  };
  return ctx.exclusive([`stack/${stack}`], () => againIfStale(attempt));
}

export const STACK_OPERATIONS = {
  "stack.history": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofStack,
      show: (asked, history) => ({
        ...history,
        releases: history.releases.map(release => shownRelease(asked, release)),
      }),
    },
    run: historyOf,
  }),
  "stack.lostImages": operation({
    kind: "leader",
    access: { role: "view", on: ofStack },
    timeoutMs: DEPLOY_TIMEOUT_MS,
    run: (ctx: OperationContext, { name }: Named) => lostImages(ctx, releasesOf(ctx.view, name)),
  }),
  "stack.status": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofStack,
      show: shownStatus,
    },
    run: statusOf,
  }),
  "stack.paths": operation({
    kind: "leader",
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: { role: "deploy", on: ofStack },
    run: pathVolumesOf,
  }),
  "stack.directoryEdits": operation({
    kind: "leader",
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: { role: "deploy", on: ofStackData },
    run: directoryEditsOfStack,
  }),
  "task.writes": operation({
    kind: "leader",
    access: { role: "deploy", on: ofTask },
    run: writesOfTask,
  }),
  /** Each object of the request also needs the rights of its own operation. */
  "stack.deploy": operation({
    kind: "write",
    repeatable: true,
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: {
      role: "deploy",
      on: ofStack,
      show: (asked, outcome) => ({
        ...outcome,
        steps: (outcome.steps ?? []).map(({ name, before, after }) => ({
          name,
          before: before && shownSpec(asked, before),
          after: after && shownSpec(asked, after),
        })),
      }),
    },
    run: deployProject,
  }),
  "stack.record": operation({
    kind: "write",
    repeatable: true,
    access: { role: "operate", on: ofStack },
    run: recordRelease,
  }),
  "stack.rollback": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: { role: "operate", on: ofStack },
    run: rollBackStack,
  }),
  "stack.operate": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: { role: "operate", on: ofStack, show: shownPlan },
    run: operateProject,
  }),
  /** Each service and network also needs the rights of its own removal. */
  "stack.down": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: DEPLOY_TIMEOUT_MS,
    access: {
      role: "deploy",
      on: ofStack,
      show: (asked, outcome) => ({
        ...shownPlan(asked, outcome),
        failures: outcome.failures.map(line => shownText(asked, line)),
      }),
    },
    run: takeDown,
  }),
  "stack.grace": operation({
    kind: "write",
    repeatable: true,
    access: { role: "operate", on: ofStack },
    run: giveGrace,
  }),
  "stack.forget": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStack },
    run: forgetReleases,
  }),
  "stack.pulled": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStack },
    run: recordPull,
  }),
  /** Reports the progress of the project's backup and restores. */
  "stack.data": operation({
    kind: "read",
    access: {
      role: "view",
      on: ofStackData,
      show: (asked, { volumes, restores, oldDumps, unsaved }) => ({
        unsaved: unsaved
          .filter(({ service }) => sees(asked, service))
          .map(data => ({ ...data, reason: shownText(asked, data.reason) })),
        oldDumps: oldDumps.filter(name => sees(asked, name)),
        volumes: volumes.map(volume => ({ ...volume, failure: shownText(asked, volume.failure) })),
        restores: restores.map(restore => ({ ...restore, text: shownText(asked, restore.text) })),
      }),
    },
    run: dataOf,
  }),
  "stack.backups": operation({
    kind: "leader",
    timeoutMs: BUCKET_TIMEOUT_MS,
    access: { role: "view", on: ofStackData },
    run: listProjectBackups,
  }),
  "stack.backUp": operation({
    kind: "write",
    repeatable: true,
    access: { role: "deploy", on: ofStackData },
    run: requestProjectBackup,
  }),
  /** Needs the same role as starting the services, or interrupting jobs for a rollback. */
  "stack.consent": operation({
    kind: "write",
    repeatable: true,
    access: { role: "operate", on: ofStack },
    run: recordConsent,
  }),
  "stack.restore": operation({
    kind: "write",
    repeatable: false,
    timeoutMs: BUCKET_TIMEOUT_MS,
    access: { role: "deploy", on: ofStackData },
    run: restoreProject,
  }),
};

/** The ids of the tasks that should be running, but no longer match the spec of their service. */
function outdatedTasksOf(view: StateView, service: Service): readonly string[] {
  const check = new DirtyCheck(view, service);
  return view
    .tasksOfService(service.id)
    .filter(task => task.desiredState === "running" && check.isDirty(task))
    .map(({ id }) => id);
}
