import { deepEqual } from "../../../base/deep-equal.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { recreated } from "../../../model/service/edit-spec.ts";
import { sameContainers } from "../../../model/service/kept-containers.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { Step } from "./steps.ts";

/** The steps of jobs that are `pre_start` hooks depend on those of their services, so they come last. */
export function hooksLast(specs: readonly NamedSpec[]): readonly NamedSpec[] {
  const rank = (spec: NamedSpec): number => Number(readService(spec).preStartOf !== null);
  return specs.toSorted((a, b) => rank(a) - rank(b));
}

/**
 * As in docker compose, a `pre_start` hook runs whenever its service gets new containers.
 *
 * @param ownStep - makes the step that the job would get by itself, and checks the user's right to it. For
 * other services, that step is the result.
 * @param planned - the state after the `earlier` steps.
 * @param mustRun - whether the job must run again even if it is unchanged.
 */
export function asHook(
  ownStep: () => Step | null,
  sent: NamedSpec,
  { planned, earlier }: { readonly planned: StateView; readonly earlier: readonly Step[] },
  mustRun: (job: Service) => boolean,
): Step | null {
  const { preStartOf: owner } = readService(sent);
  const before = planned.serviceByName(sent.Name);
  if (owner === null || before === undefined) return ownStep();
  if (earlier.some(step => step.after?.Name === owner && renewsContainers(step))) {
    const own = ownStep();
    const after = own?.after ?? before.spec;
    return sameTasks(before.spec, after) ? { before, after: recreated(after) } : own;
  }
  const isKept = onlyInherits(before.spec, sent, planned.serviceByName(owner)?.spec);
  return isKept && !mustRun(before) ? null : ownStep();
}

function renewsContainers({ before, after }: Step): boolean {
  if (before === undefined || after === undefined) return true;
  return !sameTasks(before.spec, after) && !sameContainers(before.spec, after);
}

/**
 * STORED(0.8): its hooks have no label, and inherit less of their service. That alone must not run one
 * again, so it keeps its spec until its command or its service changes.
 */
function onlyInherits(before: NamedSpec, after: NamedSpec, owner: NamedSpec | undefined): boolean {
  const [old, next, service] = [readService(before), readService(after), readService(owner)];
  if (old.preStartOf !== null || old.completions !== next.completions) return false;
  return (["Image", "Command", "Args", "Env", "User", "Dir"] as const).every(key => {
    const [was, is] = [old.container[key], next.container[key]];
    return deepEqual(was, is) || (was === undefined && deepEqual(is, service.container[key]));
  });
}
