import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { scoped, unscoped } from "../../src/model/state/stack-names.ts";
import { CliError } from "../errors.ts";
import { type Deployed, servicesInFile } from "./selection.ts";

/**
 * Throws if a service that was just started needs one that `down` has removed, because the command
 * would wait for ever. Only the file tells the project's own services from those of other stacks.
 */
export function failOnMissingDependencies(
  { stack, project, all }: Deployed,
  starting: readonly NamedSpec[],
): void {
  const isMissing = (name: string): boolean =>
    project !== null &&
    servicesInFile(project).includes(name) &&
    !all.some(({ Name }) => Name === scoped(stack, name));
  for (const spec of starting) {
    const { startsAfter } = readService(spec);
    const missing = startsAfter.find(({ name, optional }) => !optional && isMissing(name));
    if (missing === undefined) continue;
    throw new CliError(
      `${unscoped(stack, spec.Name)} waits for ${missing.name}, which is not deployed: ` +
        `swarmd compose up ${missing.name}`,
    );
  }
}
