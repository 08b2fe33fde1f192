import { checkStarted } from "../../../control/core/conflicts/forks.ts";
import { refusePlainly } from "../../../control/core/errors.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import type { NamedRequest, StackRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { sealRequest } from "../../../model/forks/seal.ts";
import { withTargets } from "../../../model/service/edit-spec.ts";
import { unscoped } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";
import { normalizeServiceSpec } from "../../../model/validation/service.ts";

/** Normalizes the request that a client has sent, and seals it if its project is a fork. */
export function requestToDeploy(
  view: StateView,
  stack: string,
  sent: StackRequest,
): { readonly request: NamedRequest; readonly notes: readonly string[] } {
  const specs = (sent.Services ?? []).map(normalizeServiceSpec);
  const fork = view.table("forks").get(stack);
  if (fork === undefined) {
    if (sent.Rehearses) refusePlainly(`nothing can be rehearsed in ${stack}, which is not a fork`);
    return { request: { ...sent, Services: specs }, notes: [] };
  }
  checkStarted(fork);
  const specsOf = (project: string): readonly NamedSpec[] =>
    servicesOfStack(view, project).map(({ spec }) => spec);
  const Services = specs.map(spec =>
    withTargets(spec, target => view.table("networks").get(target)?.spec.Name ?? target),
  );
  const { request, leftOut } = sealRequest({ ...sent, Services }, fork, {
    deployed: specsOf(stack),
    production: specsOf(fork.of),
  });
  const notes = leftOut.map(
    ({ service, why }) => `${unscoped(stack, service)} is left out of the fork, because it ${why}`,
  );
  if (notes.length > 0 && request.Services.length === 0) refusePlainly(notes.join("\n"));
  return { request, notes };
}
