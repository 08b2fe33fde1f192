import { HOOK_KINDS, HOOKS_LABEL, type Hook } from "../../../src/model/service/options/hooks.ts";
import { PRE_START_LABEL } from "../../../src/model/service/options/pre-start.ts";
import { type Dict, dictOf, listOf, textOf } from "../../compose-file/core/dict.ts";
import { booleanOf } from "../../compose-file/core/interpolate.ts";
import type { ComposeFile } from "../../compose-file/core/model.ts";
import { commandWords } from "../../compose-file/core/project/command-words.ts";
import { ownerOfHook } from "../../compose-file/core/project/hooks.ts";
import { fullName, type Project } from "./project.ts";
import { withServices } from "./services.ts";

function hookOf({
  command,
  environment,
  user = "",
  working_dir = "",
  privileged = false,
}: Dict): Hook {
  return {
    Cmd: typeof command === "string" ? commandWords(command).words : listOf(command).map(textOf),
    Env: Object.entries(dictOf(environment)).map(([name, value]) =>
      value === null ? name : `${name}=${textOf(value)}`,
    ),
    User: textOf(user),
    WorkingDir: textOf(working_dir),
    Privileged: booleanOf(textOf(privileged)) === true,
  };
}

/**
 * Gives services the label from which their nodes run `post_start` and `pre_stop`, and the job of a
 * `pre_start` hook the name that its service has in the cluster.
 */
export function withHooks(file: ComposeFile, project: Project): ComposeFile {
  return withServices(file, (service, name) => {
    const written = dictOf(dictOf(project.resolved["services"])[name]);
    const hooks = HOOK_KINDS.map(
      kind => [kind, listOf(written[kind]).map(dictOf).map(hookOf)] as const,
    ).filter(([, list]) => list.length > 0);
    const owner = ownerOfHook(written);
    if (hooks.length === 0 && owner === undefined) return service;
    const labels = {
      ...service.deploy?.labels,
      ...(hooks.length > 0 && { [HOOKS_LABEL]: JSON.stringify(Object.fromEntries(hooks)) }),
      ...(owner !== undefined && { [PRE_START_LABEL]: fullName(project, owner) }),
    };
    return { ...service, deploy: { ...service.deploy, labels } };
  });
}
