import { SwarmError } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import { checkReturn } from "../../../control/access/services.ts";
import { againIfStale, type OperationContext } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { dryRunContext } from "../../../control/dry-run.ts";
import { requireImages } from "../../../control/needed-images.ts";
import { NETWORK_OPERATIONS } from "../../../control/ops/networks/networks.ts";
import { needsOfRollback } from "../../../images/core/needs.ts";
import { isLimited } from "../../../model/access/projects.ts";
import type { RollbackOutcome } from "../../../model/answers/stack-views.ts";
import { isLaterCode, releaseCode } from "../../../model/service/code.ts";
import { keptHostNotes } from "../../../model/service/host-tie.ts";
import { declaredRole } from "../../../model/service/role.ts";
import { sameIntent } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Provenance, Release } from "../../../model/state/release-rows.ts";
import { currentOf, lastTargetOf, releasesOf } from "../../../model/state/releases.ts";
import { unseenText } from "../../backups/core/undone-jobs.ts";
import { concerning } from "../core/concerning.ts";
import { missingNetworks } from "../core/down.ts";
import { appendRelease, outsideChanges } from "../core/history.ts";
import { lossesOf } from "../core/losses.ts";
import { guardedAgainstJobs } from "../core/running-jobs.ts";
import { changeLines, type Step, specsToRestore, stepsBackTo } from "../core/steps.ts";
import { idsFrom } from "../derived-ids.ts";
import { checkDataIsWhole, checkedChanges, withLocks } from "./apply-steps.ts";
import { noServicesText } from "./down.ts";
import { reserveImages } from "./lost-images.ts";
import { provenanceFields } from "./provenance.ts";
import { earlierSecretNotes, jobsMissingFromData } from "./restore-notes.ts";

/**
 * The operation behind a rollback that a user asks for. It changes only specs, and leaves the data as it
 * is. Automatic rollbacks are in core/release-planner.ts.
 */

export interface RollbackArgs extends Pick<Provenance, "user"> {
  readonly name: string;
  /** Random. Services that return get their ids from it. */
  readonly id: string;
  /** The release to return to. 0 means the last release that has worked before the current specs. */
  readonly to: number;
  readonly isPlan: boolean;
  /** Rolls back even while a job of the stack runs. */
  readonly interruptsJobs?: boolean;
}

/**
 * The default target of a rollback, which takes back what has happened last. If another client has changed
 * a service since the current release (an *outside change*), the target is the current release. Otherwise
 * it is the last working release before it.
 */
function previousOf({ view, nowMs }: OperationContext, stack: string): Release | undefined {
  const releases = releasesOf(view, stack);
  const current = currentOf(releases);
  if (current === undefined) return undefined;
  // Changes of other clients that precede a release are recorded just before it, as a release with the
  // origin `outside`. Its `watched` names the services that did not work then.
  const outside = releases.find(
    release => release.origin === "outside" && release.number === current.number - 1,
  );
  // The *unproven* specs: those that did not work then, and that are still deployed unchanged.
  const unproven = (outside?.services ?? []).filter(spec => {
    const service = view.serviceByName(spec.Name);
    return outside?.watched.includes(spec.Name) && service && sameIntent(service, { spec });
  });
  // Whether there is an outside change for the rollback to take back. Not every one counts: a new version
  // of an external secret, for example, stays in any case.
  const isChanged =
    outsideChanges(view, stack) !== null &&
    stepsBackTo(view, current, nowMs).some(
      ({ after }) => !unproven.some(spec => spec.Name === after?.Name),
    );
  // Return to the `outside` release only if all its services that did not work still have those specs.
  // Otherwise the rollback would deploy a spec that has never worked.
  if (!isChanged && unproven.length === outside?.watched.length) return outside;
  // Skip restores, which have changed no service.
  const lastChange = releases.findLast(
    release =>
      release.number <= current.number &&
      release.origin !== "restore" &&
      release.state !== "rolled back",
  );
  const newest = isChanged ? current.number : (lastChange ?? current).number - 1;
  return lastTargetOf(
    releases.filter(({ number }) => number <= newest),
    current,
  );
}

function targetOf(ctx: OperationContext, { name, to }: RollbackArgs): Release {
  const target =
    to === 0
      ? previousOf(ctx, name)
      : releasesOf(ctx.view, name).find(({ number }) => number === to);
  if (target?.services.length === 0) refusePlainly(noServicesText(target));
  if (target !== undefined) return target;
  const what = to === 0 ? "earlier release" : `release ${to}`;
  throw new SwarmError("not_found", `stack ${name} has no ${what}: swarmd stack history ${name}`);
}

/** Warns if restored data lacks the work of the target's jobs, because a rollback runs no job. */
function dataWarnings({ view }: OperationContext, target: Release): readonly string[] {
  const { stack, services } = target;
  const releases = releasesOf(view, stack);
  // A deployment after the restore has run its own jobs.
  const { restored, began } =
    releases.findLast(release => release.restored || release.origin === "compose up") ?? {};
  if (!restored || isLaterCode(releases, began?.code ?? "", releaseCode(releases, target)))
    return [];
  const jobs = jobsMissingFromData(view, services, began);
  return jobs.length > 0 ? [unseenText(stack, jobs)] : [];
}

/** Warns of services whose image the automatic rollback has kept, but this rollback downgrades. */
function downgradeWarnings({ view }: OperationContext, target: Release): readonly string[] {
  const { number = 0, failure } = releasesOf(view, target.stack).at(-1) ?? {};
  if (target.number >= number) return [];
  return (failure?.keptImages ?? []).map(
    name =>
      `${name} gets an older image, which may not read the data that release ${number} has left`,
  );
}

interface PlannedRollback {
  readonly steps: readonly Step[];
  readonly writes: readonly Change[];
}

async function planRollback(
  ctx: OperationContext,
  target: Release,
  ids: IdSource,
): Promise<PlannedRollback> {
  const { view, nowMs, person } = ctx;
  checkDataIsWhole(view, target.stack);
  const steps = stepsBackTo(view, target, nowMs);
  for (const { before, after } of steps) {
    if (isLimited(person)) checkReturn({ view, nowMs, person }, before?.spec, after);
  }
  const rollback = `the stack returns to release ${target.number}`;
  return { steps, writes: await checkedChanges(ctx, steps, { ids, rollback }) };
}

/**
 * Recreates the networks that `compose down` has removed. They are a part of the release, so they need no
 * further right.
 */
async function restoreNetworks(
  ctx: OperationContext,
  { stack, services }: Release,
  ids: IdSource,
): Promise<void> {
  for (const spec of missingNetworks(ctx.view, stack, services))
    await concerning(`network ${spec.Name}`, () =>
      NETWORK_OPERATIONS["network.create"].run(ctx, { id: ids.newId(), spec }),
    );
}

/** Gives all services of a stack the specs of an earlier release, in one transaction. */
export async function rollBackStack(
  ctx: OperationContext,
  args: RollbackArgs,
): Promise<RollbackOutcome> {
  const { view } = ctx;
  const { name: stack, isPlan } = args;
  const target = targetOf(ctx, args);
  const returning = stepsBackTo(view, target, ctx.nowMs).flatMap(({ after }) => after ?? []);
  // Services that run once, such as migrations, do not run again, so their images are not needed.
  const services = returning.filter(spec => declaredRole(spec) !== "step");
  await reserveImages(ctx, { ...target, services });
  const returnsTo = target.number;
  const specs = specsToRestore(view, target);
  const warnings = [
    ...dataWarnings(ctx, target),
    ...downgradeWarnings(ctx, target),
    ...earlierSecretNotes(view, specs),
    ...specs.flatMap((spec, i) => keptHostNotes(target.services[i], spec)),
  ];
  const ids = idsFrom(args.id);
  const needsNetworks = missingNetworks(view, stack, target.services).length > 0;
  // Try the rollback first. Missing networks are created only in a copy of the state for that.
  const planCtx = needsNetworks ? await dryRunContext(ctx) : ctx;
  await restoreNetworks(planCtx, target, ids);
  const plan = await planRollback(planCtx, target, ids);
  const facts = { returnsTo, warnings, losses: lossesOf(view, stack, plan.steps) };
  if (isPlan) return { ...facts, release: 0, changes: changeLines(stack, plan.steps) };
  // The leader writes the ids of recreated networks into the releases, so `target` gets outdated.
  const presentTarget = (): Release => targetOf(ctx, { ...args, to: returnsTo });
  const attempt = async (): Promise<RollbackOutcome> => {
    const { steps, writes } = await planRollback(ctx, presentTarget(), ids);
    const changes = changeLines(stack, steps);
    if (steps.length === 0) return { ...facts, release: 0, changes };
    const changed = steps.flatMap(({ after }) => after ?? []);
    const kept = servicesOfStack(view, stack).filter(service =>
      steps.every(step => step.before !== service),
    );
    const services = [...kept.map(({ spec }) => spec), ...changed];
    const watched = changed.map(spec => spec.Name);
    const history = appendRelease(ctx, stack, {
      origin: "rollback",
      ...provenanceFields(ctx, { user: args.user ?? "", commit: target.commit ?? "" }),
      services,
      watched,
      changes,
      returnsTo,
    });
    const all = [...writes, ...history.changes];
    await ctx.submit(args.interruptsJobs === true ? all : guardedAgainstJobs(view, stack, all));
    return { ...facts, release: history.number, changes };
  };
  await requireImages(ctx, needsOfRollback(view, returning, ctx.nowMs), "continue");
  await restoreNetworks(ctx, target, ids);
  return withLocks(ctx, stack, specsToRestore(view, presentTarget()), () => againIfStale(attempt));
}
