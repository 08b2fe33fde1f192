import type { Person } from "../../../../model/access/person.ts";
import { hideServices, roleOn } from "../../../../model/access/projects.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import type { StateView } from "../../../../model/state/view.ts";

/**
 * The problems that a user may see: those of the user's projects, with the names of other services hidden.
 */
export function problemsFor(
  view: StateView,
  person: Person,
  problems: readonly Problem[],
): readonly Problem[] {
  const isService = (name: string): boolean => view.serviceByName(name) !== undefined;
  return problems
    .filter(({ owner }) => roleOn(person, owner) !== null)
    .map(problem => ({ ...problem, detail: hideServices(person, problem.detail, isService) }));
}
