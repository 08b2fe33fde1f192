import { checkOperation } from "../../../control/access/rules.ts";
import { ofService } from "../../../control/access/subjects.ts";
import { againIfStale, type OperationContext, submitInParts } from "../../../control/context.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import {
  restartChanges,
  startChanges,
  stopChanges,
} from "../../../control/core/services/run-state.ts";
import { dryRunContext } from "../../../control/dry-run.ts";
import { dataWarnings } from "../../../control/ops/services/data-warnings.ts";
import { isLimited, roleOn } from "../../../model/access/projects.ts";
import type {
  LifecycleAction,
  LifecycleRequest,
  ProjectPlan,
} from "../../../model/answers/project-plan.ts";
import { readService } from "../../../model/service/read-service.ts";
import { isStopped } from "../../../model/service/stopping.ts";
import type { Change } from "../../../model/state/change.ts";
import type { Service } from "../../../model/state/rows.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";
import { validateServiceSpec } from "../../../model/validation/service.ts";
import { partialRestoreOf } from "../../../model/volumes/project-restores.ts";
import { idleStarts } from "../core/idle-replicas.ts";
import { type Choice, choiceOf, type Edit, LIFECYCLE_RULES } from "../core/lifecycle.ts";
import { lossesOf } from "../core/losses.ts";
import { guardedAgainstJobs, jobWarnings } from "../core/running-jobs.ts";
import { idsFrom } from "../derived-ids.ts";
import { checkedChanges, checkNotRestoring, STEPS_MAX, withLocks } from "./apply-steps.ts";
import { giveGrace } from "./grace.ts";
import { recordConsent } from "./restore.ts";
import { refuseUnkeptVolumes } from "./unkept-volumes.ts";

/** The operation that stops, starts, restarts or scales the services of a project. It makes no release. */

export interface LifecycleArgs {
  readonly name: string;
  /** Random. New tasks get their ids from it. */
  readonly id: string;
  readonly action: LifecycleAction;
  readonly request: LifecycleRequest;
  readonly isPlan?: boolean;
  /** Stops containers even while a job of the stack runs. */
  readonly interruptsJobs?: boolean;
}

export function operateProject(ctx: OperationContext, args: LifecycleArgs): Promise<ProjectPlan> {
  const specs = servicesOfStack(ctx.view, args.name).map(({ spec }) => spec);
  return withLocks(ctx, args.name, specs, () => againIfStale(() => attempt(ctx, args)));
}

async function attempt(ctx: OperationContext, args: LifecycleArgs): Promise<ProjectPlan> {
  const { view, person } = ctx;
  const { name: stack, action, request } = args;
  const all = servicesOfStack(view, stack).filter(
    ({ spec }) => !isLimited(person) || roleOn(person, spec.Name) !== null,
  );
  const named = action === "scale" ? { Services: Object.keys(request.Replicas ?? {}) } : request;
  const choice = choiceOf(stack, all, named);
  const { edits, awaited } = LIFECYCLE_RULES[action](ctx, choice, request);
  const changed = edits.map(({ before }) => before);
  for (const { id } of changed)
    checkOperation(ctx, { role: "operate", on: ofService }, { ref: id });
  const endsTasks = action === "stop" || action === "restart";
  const ending = endsTasks ? withTheirCompanions(view, changed) : [];
  await refuseUnkeptVolumes(ctx, stack, ending);
  const ofRestore =
    action === "start" || edits.some(startsStopped) ? restoreWarnings(view, choice, action) : [];
  // A migration must not lose its database.
  const waitsForJobs = endsTasks && args.interruptsJobs !== true;
  const plan = {
    changes: edits.map(({ text }) => text),
    losses: lossesOf(view, stack, edits),
    warnings: [
      ...ofRestore,
      ...(action === "scale" ? await checkScales(ctx, edits, args.id) : []),
      ...(waitsForJobs ? jobWarnings(view, stack) : []),
    ],
    services: awaited.map(({ spec }) => spec.Name),
  };
  if (args.isPlan === true) return plan;
  if (waitsForJobs) guardedAgainstJobs(view, stack, []);
  if (ofRestore.length > 0)
    await recordConsent(ctx, { name: stack, mixedData: true, interruptJobs: false });
  if (request.Grace !== undefined) {
    const services = ending.map(({ spec }) => spec.Name);
    await giveGrace(ctx, { name: stack, services, seconds: request.Grace });
  }
  await apply(ctx, args, edits, waitsForJobs);
  return plan;
}

/** Changes the services in one transaction, unless they are too many. */
async function apply(
  ctx: OperationContext,
  { name: stack, id }: LifecycleArgs,
  edits: readonly Edit[],
  waitsForJobs: boolean,
): Promise<void> {
  const ids = idsFrom(id);
  const changesOf = ({ before, effect, after }: Edit): readonly Change[] => {
    if (effect === "stop") return stopChanges(before, ctx);
    if (effect === "restart") return restartChanges(before, ctx);
    return effect === "start" ? startChanges(before, ctx, after) : idleStarts(ctx, before, ids);
  };
  for (let at = 0; at < edits.length; at += STEPS_MAX) {
    const changes = edits.slice(at, at + STEPS_MAX).flatMap(changesOf);
    const isGuarded = waitsForJobs && at === 0;
    await submitInParts(ctx, isGuarded ? guardedAgainstJobs(ctx.view, stack, changes) : changes);
  }
}

function withTheirCompanions(view: StateView, services: readonly Service[]): readonly Service[] {
  return services.flatMap(service => [service, ...view.companionsOf(service.spec.Name)]);
}

function startsStopped({ before, effect, after }: Edit): boolean {
  const { mode, replicas } = readService(after);
  return effect === "start" && isStopped(before) && (mode !== "replicated" || replicas > 0);
}

/**
 * Refuses to start services during a restore. After one that has failed half-way, a start of all stopped
 * services accepts the data as it is, with a warning.
 */
function restoreWarnings(
  view: StateView,
  { stack, all, chosen }: Choice,
  action: LifecycleAction,
): readonly string[] {
  checkNotRestoring(view, stack);
  if (partialRestoreOf(view, stack) === undefined) return [];
  const problem = `a restore of ${stack} has failed half-way, so its volumes may not fit each other`;
  const stopped = all.filter(isStopped);
  if (action !== "scale" && stopped.every(service => chosen.includes(service))) return [problem];
  // Names also reach the services of other files and profiles.
  const names = stopped.map(({ spec }) => unscoped(stack, spec.Name));
  return refusePlainly(
    `${problem}. To finish it, see swarmd status. ` +
      `To accept the data as it is: ${composeCommand(stack, `start ${names.join(" ")}`)}`,
  );
}

/** Tries the new numbers on a copy of the state. Returns what the user must know about their volumes. */
async function checkScales(
  ctx: OperationContext,
  edits: readonly Edit[],
  id: string,
): Promise<readonly string[]> {
  for (const { before, after } of edits) validateServiceSpec(after, before.spec);
  const dryRun = await dryRunContext(ctx);
  const steps = edits.map(edit => ({ ...edit, isStopped: false }));
  await dryRun.submit(await checkedChanges(ctx, steps, { ids: idsFrom(id) }));
  const warnings = edits.map(({ before }) => dataWarnings(dryRun, before.id, before.spec));
  return (await Promise.all(warnings)).flat();
}
