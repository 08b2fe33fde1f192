import type { ProjectSummary } from "../../src/model/answers/project-summary.ts";
import type { ServiceView } from "./cluster.ts";
import { byName } from "./text.ts";

export interface StackView {
  /** Empty for the services that belong to no stack. */
  readonly name: string;
  /** Empty if the project is down. */
  readonly services: readonly ServiceView[];
  /** Absent until the daemon has sent it. */
  readonly summary: ProjectSummary | undefined;
}

/**
 * Groups services by their stack, and adds the projects that have none. The services without a stack are
 * the last group.
 */
export function stacksOf(
  services: Iterable<ServiceView>,
  projects: readonly ProjectSummary[] = [],
): StackView[] {
  const groups = Map.groupBy([...services], ({ service }) => service.stack);
  const summaries = new Map(projects.map(project => [project.name, project]));
  return [...new Set([...groups.keys(), ...summaries.keys()])]
    .map(name => ({ name, services: groups.get(name) ?? [], summary: summaries.get(name) }))
    .sort((a, b) => Number(a.name === "") - Number(b.name === "") || byName(a.name, b.name));
}

export function isDown({ summary }: StackView): boolean {
  return summary?.isDown === true;
}
