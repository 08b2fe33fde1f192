import type { Problem } from "../../../model/answers/problem.ts";
import type { StackRequest } from "../../../model/answers/stack-request.ts";
import type { Release } from "../../../model/state/release-rows.ts";
import { currentOf, releasesOf } from "../../../model/state/releases.ts";
import type { StateView } from "../../../model/state/view.ts";
import { composeCommand } from "../../../model/text/compose-commands.ts";

/**
 * An *open* network is one that the file calls `internal`, although it was created without that. A network
 * cannot change while containers use it. So a deployment may not add one, and `status` reports those that
 * were deployed before releases recorded them.
 */

function recordedOf(view: StateView, stack: string): Release["openNetworks"] {
  return currentOf(releasesOf(view, stack))?.openNetworks;
}

function isNotInternal(view: StateView, name: string): boolean {
  return view
    .table("networks")
    .unordered()
    .some(({ spec }) => spec.Name === name && spec.Internal !== true);
}

/** The project's open networks after a deployment. Its request lacks those that no chosen service uses. */
export function openNetworksOf(
  view: StateView,
  stack: string,
  { Networks = [] }: StackRequest,
): readonly string[] {
  const others = (recordedOf(view, stack) ?? []).filter(
    name => !Networks.some(({ Name }) => Name === name),
  );
  const asked = Networks.flatMap(({ Name, Internal }) => (Internal && Name) || []);
  return [...others, ...asked].filter(name => isNotInternal(view, name)).sort();
}

export function newOpenNetworks(
  view: StateView,
  stack: string,
  request: StackRequest,
): readonly string[] {
  const recorded = recordedOf(view, stack);
  if (recorded === undefined) return [];
  return openNetworksOf(view, stack, request).filter(name => !recorded.includes(name));
}

export function openNetworkProblems(view: StateView, stack: string): readonly Problem[] {
  return (recordedOf(view, stack) ?? [])
    .filter(name => isNotInternal(view, name))
    .map(name => ({
      key: `open-network/${name}`,
      kind: "port",
      level: "warning",
      text: `Network ${name} is not internal, although the file says so`,
      detail: "it changes only with down and up. If that is intended, remove `internal: true`",
      command: composeCommand(stack, "down"),
      link: `#/stacks/${stack}`,
      owner: stack,
    }));
}
