import { isIn } from "../../../base/lookups.ts";
import { fieldsOf, jsonOf } from "../../api/untrusted.ts";
import { labelsWith, OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

export const HOOKS_LABEL = "swarmd.compose.hooks";

/** A command that runs in a task's container. The fields are those of the Engine's exec. */
export interface Hook {
  readonly Cmd: readonly string[];
  readonly Env: readonly string[];
  readonly User: string;
  readonly WorkingDir: string;
  readonly Privileged: boolean;
}

export const HOOK_KINDS = ["post_start", "pre_stop"] as const;
export type HookKind = (typeof HOOK_KINDS)[number];
export type Hooks = Readonly<Partial<Record<HookKind, readonly Hook[]>>>;

const isString = (value: unknown): boolean => typeof value === "string";
const isStrings = (value: unknown): boolean => Array.isArray(value) && value.every(isString);

function isHook(value: unknown): value is Hook {
  const { Cmd, Env, User, WorkingDir, Privileged, ...others } = fieldsOf(value);
  return (
    [Cmd, Env].every(isStrings) &&
    [User, WorkingDir].every(isString) &&
    typeof Privileged === "boolean" &&
    Object.keys(others).length === 0
  );
}

/** Null if the value of the label is invalid. */
function parseHooks(text: string): Hooks | null {
  const value = fieldsOf(jsonOf(text));
  const isValid = ([kind, hooks]: [string, unknown]): boolean =>
    isIn(HOOK_KINDS, kind) && Array.isArray(hooks) && hooks.every(isHook);
  const entries = Object.entries(value);
  return entries.length > 0 && entries.every(isValid) ? (value as Hooks) : null;
}

/** The hooks that have power over the host. The cluster's setting `--allow-privileged` must allow them. */
export function hostAccessOfHooks(hooks: Hooks): readonly string[] {
  return HOOK_KINDS.filter(kind => hooks[kind]?.some(hook => hook.Privileged)).map(
    kind => `a privileged ${kind} hook`,
  );
}

export const HOOKS: ServiceOption<Hooks> = {
  ...OPTION_DEFAULTS,
  claims: hooks => hostAccessOfHooks(hooks).map(name => ({ kind: "power", name })),
  conflicts: hooks => (hostAccessOfHooks(hooks).length > 0 ? ["privileged"] : []),
  labels: [
    {
      key: HOOKS_LABEL,
      allowed: "lists of commands as JSON",
      effect: "The hooks post_start and pre_stop. Set by swarmd compose.",
      accepts: value => parseHooks(value) !== null,
    },
  ],
  read: ({ [HOOKS_LABEL]: text }) => (text === undefined ? null : parseHooks(text)) ?? {},
  ofTasks: labels => labelsWith(labels, key => key === HOOKS_LABEL),
};
