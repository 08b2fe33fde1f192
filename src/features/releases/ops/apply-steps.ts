import { SwarmError } from "../../../base/errors.ts";
import type { IdSource } from "../../../base/ids.ts";
import type { OperationContext } from "../../../control/context.ts";
import { checkConflicts, locksOf } from "../../../control/core/conflicts/conflicts.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import type { Lock } from "../../../control/core/locks.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { checkCompanions } from "../../../control/core/services/companions.ts";
import { dryRunContext } from "../../../control/dry-run.ts";
import type { NamedSpec, ServiceSpec } from "../../../model/api/service-spec.ts";
import type { Change } from "../../../model/state/change.ts";
import { MAX_CHANGES_PER_TRANSACTION } from "../../../model/state/change.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { failedInitOf, failedInitText } from "../../../model/volumes/failed-init.ts";
import { holdOnProject, holdText } from "../../../model/volumes/holds.ts";
import { whyRestoring } from "../../../model/volumes/project-restores.ts";
import { concerning } from "../core/concerning.ts";
import { checkHandover, handoversOf } from "../core/handover-check.ts";
import { isUpdate, type Step, stepChanges } from "../core/steps.ts";

/**
 * The checks and locks that deployments, rollbacks and restores share. A *step* is the change of one
 * service.
 */

/** The most steps that fit into a transaction: each needs two changes, and the history a few more. */
export const STEPS_MAX = MAX_CHANGES_PER_TRANSACTION / 2 - 10;

/**
 * The changes that apply all steps in one transaction. Each service is checked against the cluster as
 * it will be after all steps, so that services can exchange ports and host names.
 *
 * @param rollback - the message of a rollback.
 */
export async function checkedChanges(
  ctx: OperationContext,
  all: readonly Step[],
  options: { readonly ids: IdSource; readonly rollback?: string },
): Promise<readonly Change[]> {
  if (all.length > STEPS_MAX) {
    const text = `${all.length} services would change at once, and the limit is ${STEPS_MAX}`;
    throw new SwarmError("invalid_argument", text);
  }
  const changes = all.flatMap(step => stepChanges(step, ctx, { ...options, all }));
  const dryRun = await dryRunContext(ctx);
  await dryRun.submit(changes);
  const { view } = dryRun;
  for (const step of all) {
    const { before, after: spec } = step;
    const service = spec && view.serviceByName(spec.Name);
    if (spec === undefined || service === undefined) continue;
    const present = before !== undefined && isUpdate(step) && { present: before.spec };
    const isRollback = options.rollback !== undefined;
    await concerning(`service ${spec.Name}`, () => {
      checkConflicts(view, { id: service.id, spec, isRollback, ...present });
      checkCompanions(view, service, spec);
    });
  }
  // An earlier deployment may have left a giver waiting, so unchanged services count too.
  const stacks = new Set(all.flatMap(({ after }) => (after ? stackOf(after.Labels) : [])));
  const states = { before: ctx.view, after: view };
  const handovers = [...stacks]
    .flatMap(stack => servicesOfStack(view, stack))
    .flatMap(service => handoversOf(states, service));
  for (const handover of handovers)
    await concerning(`service ${handover.giver.spec.Name}`, () =>
      checkHandover(states, handover, handovers),
    );
  return changes;
}

/** Refuses a change during a restore, because only the restore may decide which code meets its data. */
export function checkNotRestoring(view: StateView, stack: string): void {
  const restoring = whyRestoring(view, stack);
  if (restoring !== null) refusePlainly(restoring);
}

/** Refuses to start services during a restore, or after one that has failed half-way. */
export function checkDataIsWhole(view: StateView, stack: string): void {
  checkNotRestoring(view, stack);
  const hold = holdOnProject(view, stack, "start");
  if (hold !== undefined) refusePlainly(holdText(hold));
}

/** Refuses a database whose initialization has failed: a corrected init script would not run again. */
export function checkDatabasesAreComplete(view: StateView, specs: readonly NamedSpec[]): void {
  for (const spec of specs) {
    const volume = failedInitOf(view, spec);
    if (volume !== null) refusePlainly(`${spec.Name}: ${failedInitText(view, spec, volume)}`);
  }
}

/** Runs `work` under the locks of the stack, and of everything that its services could conflict with. */
export async function withLocks<T>(
  ctx: OperationContext,
  stack: string,
  specs: readonly ServiceSpec[],
  work: () => Promise<T>,
): Promise<T> {
  const locks = new Set<Lock>([`stack/${stack}`, ...specs.flatMap(locksOf)]);
  return ctx.exclusive([...locks], work);
}
