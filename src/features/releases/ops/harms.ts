import type { OperationContext } from "../../../control/context.ts";
import { servicesOfStack } from "../../../control/core/lookup.ts";
import { serviceHarms } from "../../../control/ops/services/harms.ts";
import type { Harm } from "../../../model/answers/harm.ts";
import type { NamedRequest } from "../../../model/answers/stack-request.ts";
import { specsOf } from "../../../model/harms/specs.ts";
import { harmsOfProject } from "../../../model/harms/table.ts";
import { removedByDown } from "../../../model/state/releases.ts";
import { newOpenNetworks } from "../core/open-networks.ts";
import type { Predecessors } from "./old-containers.ts";
import type { FoundData } from "./old-directories.ts";

interface Judged {
  readonly stack: string;
  readonly request: NamedRequest;
  readonly found: FoundData;
  readonly old: Predecessors;
  readonly isForeign: boolean;
  readonly isPlan: boolean;
}

/** The harmful changes of a deployment to which its request has not consented. */
export async function harmsOf(
  ctx: OperationContext,
  { stack, request, found, old, isForeign, isPlan }: Judged,
): Promise<readonly Harm[]> {
  // The fork of a rehearsal has nothing to lose. Production's own plan asks for the consents.
  if (request.Rehearses) return [];
  const { Services, Remove = [], Known, Consents = [] } = request;
  const { directories, volumes } = found;
  const { blockers, returning } = old;
  const present = servicesOfStack(ctx.view, stack).map(({ spec }) => spec);
  const orphans = present.map(({ Name }) => Name).filter(name => Known?.includes(name) === false);
  // After its plan, `compose up` copies the directories. `compose run` does not.
  const uncopied = isPlan ? [] : directories.filter(({ volume }) => volumes[volume] === "");
  const openNetworks = newOpenNetworks(ctx.view, stack, request);
  const facts = { stack, isForeign, orphans, blockers, returning, uncopied, openNetworks };
  // The data of a service outlives `compose down`, so its next version must not lose it either.
  const removed = removedByDown(ctx.view, stack);
  const gone = removed.map(({ Name }) => Name).filter(name => Known?.includes(name) === false);
  const withRemoved = specsOf([...present, ...removed], Services, [...Remove, ...gone]);
  const copied = directories.map(({ volume }) => volume);
  return [
    ...harmsOfProject({ ...specsOf(present, Services, Remove), ...facts }),
    ...(await serviceHarms(ctx, withRemoved, copied)),
  ].filter(({ kind }) => !Consents.includes(kind));
}
