import { keyValue } from "../../../src/base/text.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import type { Project } from "./project.ts";

/** Env files are not in git. A release records what they have supplied, so that no checkout empties it. */

type Specs = Readonly<Record<"wanted" | "deployed", readonly ServiceSpec[]>>;

export function isFileInput(input: string): boolean {
  return input.startsWith("./");
}

/**
 * Returns what the new release records. Throws if the checkout lacks a file that the last one had.
 *
 * @param earlier - the record of the last release.
 */
export function checkedInputs(
  project: Project,
  earlier: readonly string[] | undefined,
  specs: Specs,
): readonly string[] {
  const { inputs, envFiles } = project;
  const lost = earlier?.filter(input => inputs.missing.includes(input)) ?? emptied(project, specs);
  const file = lost.find(isFileInput);
  if (file !== undefined)
    throw composeError(
      `the last release had the variables of ${file}, which this checkout lacks. Copy that file here. ` +
        "To deploy without its variables, create it empty",
    );
  if (envFiles.length > 0) return inputs.supplied;
  // CI may have the variables in its environment. The next checkout needs them all the same.
  if (lost.length === 0) return [...new Set([...inputs.supplied, ...(earlier ?? [])])];
  throw composeError(
    `the last release had a value for ${lost.join(", ")}, and this checkout has no env file. Copy .env ` +
      "here, add --env-file, or set the variables. To deploy without them, create an empty .env",
  );
}

/** COMPAT(0.5): its releases have no record. The deployed variables show what would become empty. */
function emptied({ inputs }: Project, { wanted, deployed }: Specs): readonly string[] {
  const names = wanted.flatMap(spec => {
    const now = new Map(readService(spec).env.map(keyValue));
    const before = readService(deployed.find(({ Name }) => Name === spec.Name)).env.map(keyValue);
    return before.flatMap(([name, old]) => {
      const value = now.get(name);
      if (old !== "" && !value && inputs.missing.includes(name)) return name;
      return value !== undefined && isCutFrom(old, value) ? inputs.unset : [];
    });
  });
  return [...new Set(names)];
}

/** Whether `text` is `whole` without some parts, as a URL without its password. */
function isCutFrom(whole: string, text: string): boolean {
  let at = 0;
  for (const char of whole) if (text.startsWith(char, at)) at += char.length;
  return at === text.length && text !== whole;
}
