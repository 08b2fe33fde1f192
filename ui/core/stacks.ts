import type { ServiceView } from "./cluster.ts";
import { byName } from "./text.ts";

export interface StackView {
  /** Empty for the services that belong to no stack. */
  readonly name: string;
  readonly services: readonly ServiceView[];
}

/** Groups services by their stack. Those without one are the last group. */
export function stacksOf(services: Iterable<ServiceView>): StackView[] {
  const groups = Map.groupBy([...services], ({ service }) => service.stack);
  return [...groups]
    .map(([name, some]) => ({ name, services: some }))
    .sort((a, b) => Number(a.name === "") - Number(b.name === "") || byName(a.name, b.name));
}
