import { owns } from "../../../src/model/access/projects.ts";
import { isFileInput } from "../../../src/model/harms/inputs.ts";
import { CRON_LABEL } from "../../../src/model/service/options/schedule.ts";
import { dictOf, textOf } from "../../compose-file/core/dict.ts";
import { hostPathsOf } from "./host-ties.ts";
import type { Project } from "./project.ts";
import { shownPath } from "./project-paths.ts";
import { servicesOf } from "./services.ts";

/** What a copy of a project, such as staging, has in common with the project of the same directory. */
export interface Shares {
  readonly original: string;
  readonly lines: readonly string[];
}

const CREDENTIAL = /PASS|SECRET|TOKEN|KEY|CREDENTIAL|DSN/i;

/** All that another project could have too: a line for users, and what must be equal besides it. */
function thingsOf(project: Project): ReadonlyMap<string, string> {
  const { file, resolved, inputs, envFiles } = project;
  const files = [...envFiles, ...inputs.supplied.filter(isFileInput).map(path => path.slice(2))];
  const objects = ["volume", "network", "secret", "config"].flatMap(kind =>
    Object.entries(dictOf(resolved[`${kind}s`])).flatMap(([key, object]) => {
      const { name, external, file: path, driver_opts: options } = dictOf(object);
      const { device } = dictOf(options);
      if (name || (external && String(external) !== "false"))
        return `${kind} ${textOf(name || key)}`;
      if (textOf(device ?? "").includes(":")) return `the storage ${textOf(device)}`;
      return kind === "secret" && path
        ? `the secret in ${shownPath(project, textOf(path)) ?? textOf(path)}`
        : [];
    }),
  );
  const ofServices = servicesOf(file).flatMap(([name, service]) => [
    ...hostPathsOf(file, service).flatMap(path =>
      shownPath(project, path) === null ? `the host's ${path}` : [],
    ),
    ...(CRON_LABEL in { ...service.labels, ...service.deploy?.labels }
      ? [`the schedule of ${name}, which runs in both`]
      : []),
  ]);
  const values = Object.values(dictOf(resolved["services"]))
    .flatMap(service => Object.entries(dictOf(dictOf(service)["environment"])))
    .filter(([name, value]) => value && CREDENTIAL.test(name) && !name.endsWith("_FILE"))
    .map(([name, value]) => [`the value of ${name}`, textOf(value)] as const);
  const lines = [...files.map(path => `the variables in ${path}`), ...objects, ...ofServices];
  return new Map([...lines.map(line => [line, ""] as const), ...values]);
}

/** @param original - null if it cannot be read here, as without its env file. */
export function sharesOf(copy: Project, original: Project | null): Shares {
  const name = original?.name ?? copy.defaultName;
  const theirs = original && thingsOf(original);
  const lines = [...thingsOf(copy)].flatMap(([line, value]) => {
    if (theirs === null) return `perhaps ${line}`;
    return theirs.get(line) === value ? line : [];
  });
  const keys = owns(name, copy.name) ? [`the keys, because its name begins with ${name}_`] : [];
  return { original: name, lines: [...lines, ...keys] };
}
