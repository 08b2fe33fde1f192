import type { ServiceSpec } from "../api/service-spec.ts";
import { type Fields, fieldsOf } from "../api/untrusted.ts";
import { withLabel } from "./edit-spec.ts";
import { HOOKS_LABEL } from "./options/hooks.ts";

/**
 * Replaces the values of variables, which are often passwords, for users who may not read them. Clients
 * read a spec and send all of it back, so this placeholder in a request stands for the stored value.
 */
const HIDDEN = "(hidden)";

const VARIABLE = /^([^=]*)=.*$/s;

function hidden(variable: string): string {
  return variable.replace(VARIABLE, (_all, name: string) => `${name}=${HIDDEN}`);
}

/** The names of variables without their values. */
export function hideVariables(variables: readonly string[]): readonly string[] {
  return variables.map(hidden);
}

/** The spec with the names of its variables, but without their values, and without its hooks' variables. */
export function withoutValues<S extends ServiceSpec>(given: S): S {
  const spec =
    given.Labels?.[HOOKS_LABEL] === undefined ? given : withLabel(given, HOOKS_LABEL, HIDDEN);
  const { TaskTemplate: task } = spec;
  const variables = task?.ContainerSpec?.Env;
  if (variables === undefined) return spec;
  const Env = hideVariables(variables);
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Env } } };
}

function withStoredHooks(sent: unknown, present: ServiceSpec): unknown {
  const labels = fieldsOf(fieldsOf(sent)["Labels"]);
  if (labels[HOOKS_LABEL] !== HIDDEN) return sent;
  return {
    ...fieldsOf(sent),
    Labels: { ...labels, [HOOKS_LABEL]: present.Labels?.[HOOKS_LABEL] ?? HIDDEN },
  };
}

/**
 * Puts the stored values of `present` in place of the hidden ones, in a client's spec that is not
 * validated yet.
 */
export function withStoredValues(given: unknown, present: ServiceSpec): unknown {
  const sent = withStoredHooks(given, present);
  const spec = fieldsOf(sent);
  const task = fieldsOf(spec["TaskTemplate"]);
  const container = fieldsOf(task["ContainerSpec"]);
  const variables = container["Env"];
  if (!Array.isArray(variables)) return sent;
  // The stored variables by their hidden form, `NAME=(hidden)`. A name may occur several times.
  const stored = Map.groupBy(present.TaskTemplate?.ContainerSpec?.Env ?? [], hidden);
  const Env = variables.map(
    (variable: unknown) => stored.get(String(variable))?.shift() ?? variable,
  );
  const ContainerSpec: Fields = { ...container, Env };
  return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
}
