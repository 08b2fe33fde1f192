import type { Labels } from "../api/service-spec.ts";
import { FORK_LABEL } from "../service/options/fork.ts";
import type { Fork } from "../state/fork-rows.ts";
import { STACK_LABEL, scoped, stackOf } from "../state/stack-names.ts";

/** How the volumes of a fork are told from all others (docs/design/forks.md). */

export type ForkNames = Pick<Fork, "id" | "of">;

export function forkVolumeLabels({ id, of }: ForkNames): Readonly<Record<string, string>> {
  return { [STACK_LABEL]: id, [FORK_LABEL]: of };
}

/** The name alone proves nothing, because a user may have a volume of that name. */
export function isVolumeOfFork(
  { id, of }: ForkNames,
  { name, labels }: { readonly name: string; readonly labels: Labels },
): boolean {
  return name.startsWith(scoped(id, "")) && stackOf(labels) === id && labels[FORK_LABEL] === of;
}

/** The id of the stages in which nodes collect the fork's data. */
export function stageOfFork({ id }: Pick<Fork, "id">): string {
  return `fork-${id}`;
}
