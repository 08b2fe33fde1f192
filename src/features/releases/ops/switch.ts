import type { OperationContext } from "../../../control/context.ts";
import type { StackRequest } from "../../../model/answers/stack-request.ts";
import type { NamedSpec } from "../../../model/api/service-spec.ts";
import { openSwitchOf, releasesOf } from "../../../model/state/releases.ts";
import { maySwitch } from "../../../orchestrator/core/switch.ts";

/**
 * The services of a new release that keep their old tasks until it ends (docs/design/switch.md). A service
 * that the request leaves out stays in the switch of the release that is being replaced.
 */
export function servicesToSwitch(
  { view, nowMs }: OperationContext,
  stack: string,
  { MaySwitch = [], Services = [] }: StackRequest,
  specs: readonly NamedSpec[],
): readonly string[] {
  const earlier = new Set(openSwitchOf(releasesOf(view, stack).at(-1))?.services);
  const leftOut = earlier.difference(new Set(Services.map(({ Name }) => Name)));
  const allowed = leftOut.union(new Set(MaySwitch));
  return specs.flatMap(spec => {
    const service = allowed.has(spec.Name) ? view.serviceByName(spec.Name) : undefined;
    return service !== undefined && maySwitch(view, service, spec, nowMs) ? spec.Name : [];
  });
}
