import type { Labels } from "../../api/service-spec.ts";
import { OPTION_DEFAULTS, type ServiceOption } from "./option.ts";

/**
 * The order in which services start. The label `swarmd.after` names other services. New tasks of
 * the labelled service start when these services have reached a condition. This applies to a new
 * service and to updates. Tasks that replace failed ones do not wait.
 */
export const AFTER_LABEL = "swarmd.after";

const START_CONDITIONS = ["started", "healthy", "completed"] as const;
export type StartCondition = (typeof START_CONDITIONS)[number];

export interface Dependency {
  /** The name in the label. In a stack, it lacks the name of the stack. */
  readonly name: string;
  readonly condition: StartCondition;
  /** Whether to start even if the other service is missing or has failed for good. */
  readonly optional: boolean;
}

const OPTIONAL = "optional";
const DEPENDENCY = new RegExp(
  `^([a-zA-Z0-9][a-zA-Z0-9_.-]*)(?::(${START_CONDITIONS.join("|")}))?(:${OPTIONAL})?$`,
);

/** Reads `db:healthy,migrate:completed,cache:optional`. Null for other texts. */
export function parseDependencies(text: string): readonly Dependency[] | null {
  const dependencies = new Map<string, Dependency>();
  for (const word of text.split(",")) {
    const [, name, condition = "started", optional] = DEPENDENCY.exec(word.trim()) ?? [];
    if (name === undefined || dependencies.has(name)) return null;
    const known = START_CONDITIONS.find(candidate => candidate === condition) ?? "started";
    dependencies.set(name, { name, condition: known, optional: optional !== undefined });
  }
  return [...dependencies.values()];
}

export function formatDependencies(dependencies: readonly Dependency[]): string {
  const words = dependencies.map(({ name, condition, optional }) => [
    name,
    ...(condition === "started" ? [] : [condition]),
    ...(optional ? [OPTIONAL] : []),
  ]);
  return words.map(parts => parts.join(":")).join(",");
}

export function dependenciesOf(labels: Labels): readonly Dependency[] {
  const text = labels[AFTER_LABEL] ?? "";
  return text === "" ? [] : (parseDependencies(text) ?? []);
}

export const START_ORDER: ServiceOption<readonly Dependency[]> = {
  ...OPTION_DEFAULTS,
  claims: dependencies => dependencies.map(({ name }) => ({ kind: "dependency", name })),
  conflicts: dependencies => (dependencies.length > 0 ? ["start order"] : []),
  labels: [
    {
      key: AFTER_LABEL,
      allowed:
        "comma-separated services, each as NAME or NAME:CONDITION, where CONDITION is " +
        `${START_CONDITIONS.slice(0, -1).join(", ")} or ${START_CONDITIONS.at(-1)}`,
      effect:
        "The tasks of the service start when these services have started (the default), are healthy or " +
        "have completed. With :optional at the end, a service may also be missing or fail.",
      accepts: value => parseDependencies(value) !== null,
    },
  ],
  read: dependenciesOf,
};
