import { deepEqual } from "../../../base/deep-equal.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { recreated } from "../../../model/service/edit-spec.ts";
import { sameContainers } from "../../../model/service/kept-containers.ts";
import { readService } from "../../../model/service/read-service.ts";
import { sameTasks } from "../../../model/service/spec-equality.ts";
import { apiSpecOf } from "../../../model/service/stopped-spec.ts";
import type { Service } from "../../../model/state/rows.ts";
import type { StateView } from "../../../model/state/view.ts";
import type { Step } from "./steps.ts";

/** The steps of jobs that are `pre_start` hooks depend on those of their services, so they come last. */
export function hooksLast(specs: readonly NamedSpec[]): readonly NamedSpec[] {
  const rank = (spec: NamedSpec): number => Number(readService(spec).preStartOf !== null);
  return specs.toSorted((a, b) => rank(a) - rank(b));
}

interface Progress {
  /** The state after the `earlier` steps. */
  readonly planned: StateView;
  readonly earlier: readonly Step[];
  /** The specs of the request. */
  readonly all: readonly NamedSpec[];
}

/**
 * As in docker compose, a `pre_start` hook runs whenever its service gets new containers.
 *
 * @param ownStep - makes the step that the job would get by itself, and checks the user's right to it. For
 * other services, that step is the result.
 * @param mustRun - whether the job must run again even if it is unchanged.
 */
export function asHook(
  ownStep: () => Step | null,
  sent: NamedSpec,
  { planned, earlier, all }: Progress,
  mustRun: (job: Service) => boolean,
): Step | null {
  const { preStartOf: owner } = readService(sent);
  const before = planned.serviceByName(sent.Name);
  if (owner === null || before === undefined) return ownStep();
  if (earlier.some(step => step.after?.Name === owner && renewsContainers(step))) {
    const own = ownStep();
    const after = own?.after ?? before.spec;
    return sameTasks(before.spec, after) ? { ...own, before, after: recreated(after) } : own;
  }
  const isKept = onlyInherits(
    apiSpecOf(before),
    sent,
    all.find(({ Name }) => Name === owner),
  );
  return isKept && !mustRun(before) ? null : ownStep();
}

function renewsContainers({ before, after }: Step): boolean {
  if (before === undefined || after === undefined) return true;
  return !sameTasks(before.spec, after) && !sameContainers(before.spec, after);
}

/** What a hook of 0.8 had of its own. A value that it had there must not give way to that of its service. */
const OWN_KEYS: readonly string[] = ["Image", "Command", "Args", "Env", "User", "Dir"];

/**
 * STORED(0.8): its hooks have no label, and inherit less of their service. That alone must not run one
 * again, so it keeps its spec until the file changes the hook or its service.
 */
function onlyInherits(before: NamedSpec, after: NamedSpec, owner: NamedSpec | undefined): boolean {
  const [old, next, service] = [readService(before), readService(after), readService(owner)];
  if (old.preStartOf !== null || old.completions !== next.completions) return false;
  const targets = new Set([...old.mounts, ...service.mounts].map(({ Target }) => Target));
  const { Mounts: _mounts, Labels: _labels, Healthcheck: _check, ...settings } = next.container;
  const byKey = (container: object): Map<string, unknown> => new Map(Object.entries(container));
  const [had, has, ofService] = [byKey(old.container), byKey(settings), byKey(service.container)];
  const isUnchanged = (key: string): boolean => {
    const [was, is] = [had.get(key), has.get(key)];
    const mayInherit = was === undefined || !OWN_KEYS.includes(key);
    return deepEqual(was, is) || (mayInherit && deepEqual(is, ofService.get(key)));
  };
  const keys = [...OWN_KEYS, ...Object.keys(settings)];
  return keys.every(isUnchanged) && next.mounts.every(({ Target }) => targets.has(Target));
}
