import type { Dependency, StartCondition } from "../../../src/model/service/options/start-order.ts";
import { AFTER_LABEL, formatDependencies } from "../../../src/model/service/options/start-order.ts";
import { cycleText, neverMeets } from "../../../src/model/service/start-order.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import type { ApiObject } from "./api-object.ts";
import { mainServiceOf } from "./companions.ts";
import { byText, type Dict, dictOf, isDict, listOf, textOf } from "./dict.ts";
import { composeError, quoted } from "./errors.ts";
import { type ComposeFile, serviceOf } from "./model.ts";

/**
 * `depends_on` is a list of names, or a mapping with a condition for each name. The mapping is
 * newer than version 3 of the format. The service gets the label `swarmd.after`.
 */
const CONDITIONS: Readonly<Record<string, StartCondition>> = {
  service_started: "started",
  service_healthy: "healthy",
  service_completed_successfully: "completed",
};
const CONDITION_NAMES = Object.keys(CONDITIONS);
const KEYS = ["condition", "required", "restart"];

/** Throws if a mapping has an invalid form. */
export function checkDependsOn(service: string, value: Dict): void {
  for (const [name, entry] of Object.entries(value)) {
    const where = `services.${service}.depends_on.${name}`;
    if (!isDict(entry)) throw composeError(`${where} must be a mapping`);
    const unknown = Object.keys(entry).find(key => !KEYS.includes(key) && !key.startsWith("x-"));
    if (unknown !== undefined) {
      throw composeError(`${where} Additional property ${unknown} is not allowed`);
    }
    const condition = textOf(entry["condition"] ?? "");
    if (!CONDITION_NAMES.includes(condition)) {
      const names = CONDITION_NAMES.map(quoted).join(", ");
      throw composeError(`${where}.condition must be one of the following: ${names}`);
    }
    for (const key of ["required", "restart"]) {
      if (!["undefined", "boolean"].includes(typeof entry[key])) {
        throw composeError(`${where}.${key} must be a boolean`);
      }
    }
  }
}

/** Reads both forms. They were checked before. */
export function readDependsOn(value: unknown): readonly Dependency[] {
  if (!isDict(value)) {
    const names = Array.isArray(value) ? value.map(textOf) : [];
    return names.map(name => ({ name, condition: "started", optional: false }));
  }
  return Object.entries(value).map(([name, entry]) => {
    const said = dictOf(entry);
    const condition = CONDITIONS[textOf(said["condition"] ?? "")] ?? "started";
    return { name, condition, optional: said["required"] === false };
  });
}

/** Returns the mapping if `depends_on` is one. The validation gets a list of names instead. */
export function longDependsOn(file: Dict, service: string): Dict {
  const { depends_on: said } = dictOf(dictOf(file["services"])[service]);
  return isDict(said) ? { depends_on: said } : {};
}

/** For the same name, the condition in the later file wins. */
export function joinDependsOn(base: unknown, over: unknown): readonly unknown[] {
  const nameOf = (dependency: unknown): unknown => dictOf(dependency)["name"];
  const replaced = new Set(listOf(over).map(nameOf));
  return [...listOf(base).filter(dependency => !replaced.has(nameOf(dependency))), ...listOf(over)];
}

/** Writes the value for a file: a list of names if that is enough, else the mapping. */
export function sayDependsOn(value: unknown): readonly string[] | Dict {
  const dependencies = listOf(value) as readonly Dependency[];
  if (dependencies.every(({ condition, optional }) => condition === "started" && !optional)) {
    return dependencies.map(({ name }) => name);
  }
  return Object.fromEntries(
    dependencies.map(({ name, condition, optional }) => {
      const said = CONDITION_NAMES.find(word => CONDITIONS[word] === condition);
      return [name, { condition: said, required: !optional }];
    }),
  );
}

function dependsOn(file: ComposeFile, service: string): readonly Dependency[] {
  return serviceOf(dictOf(file.services[service])).depends_on ?? [];
}

/**
 * Whether another service waits until this one has completed. Then it is a job, unless it has a
 * mode.
 */
export function isStep(file: ComposeFile, service: string): boolean {
  return Object.keys(file.services).some(other =>
    dependsOn(file, other).some(
      ({ name, condition }) => name === service && condition === "completed",
    ),
  );
}

/**
 * Throws if a service would wait for a condition that can never be met. `specs` returns the specs
 * that the cluster will get.
 */
export function checkConditions(file: ComposeFile, specs: (service: string) => ApiObject): void {
  for (const service of Object.keys(file.services)) {
    for (const { name, condition, optional } of dependsOn(file, service)) {
      if (condition === "started" || optional) continue;
      const why = neverMeets(normalizeServiceSpec(specs(name)), condition);
      if (why !== null)
        throw composeError(`service ${service}: depends_on: service ${name} ${why}`);
    }
  }
}

/** The label with the start order of the service. */
export function afterLabel(file: ComposeFile, service: string): Readonly<Record<string, string>> {
  const { depends_on: dependencies = [], deploy } = serviceOf(dictOf(file.services[service]));
  if (dependencies.length === 0) return {};
  if (deploy?.labels?.[AFTER_LABEL] !== undefined) {
    throw composeError(`depends_on and the label ${AFTER_LABEL} conflict: use one of them`);
  }
  const present = dependencies.filter(
    ({ name, optional }) => !optional || Object.hasOwn(file.services, name),
  );
  return present.length === 0 ? {} : { [AFTER_LABEL]: formatDependencies(present) };
}

/**
 * The names of all services. Each comes after its dependencies and its main service, and otherwise
 * they are in order of name. Throws if a service depends on an unknown one or on itself.
 */
export function startOrder(file: ComposeFile): readonly string[] {
  const ordered = new Set<string>();
  const visit = (name: string, path: readonly string[]): void => {
    if (path.includes(name)) {
      throw composeError(`depends_on: ${cycleText([...path.slice(path.indexOf(name)), name])}`);
    }
    if (ordered.has(name)) return;
    for (const { name: other, optional } of dependsOn(file, name)) {
      if (Object.hasOwn(file.services, other)) visit(other, [...path, name]);
      else if (!optional) {
        const [profile] = file.inactive?.get(other) ?? [];
        const how = profile === undefined ? "" : `: it needs --profile ${profile}`;
        throw composeError(`service ${name}: depends_on: undefined service ${quoted(other)}${how}`);
      }
    }
    const main = mainServiceOf(dictOf(file.services[name]));
    const isOther = main !== null && main !== name && Object.hasOwn(file.services, main);
    if (isOther) visit(main, [...path, name]);
    ordered.add(name);
  };
  for (const name of Object.keys(file.services).sort(byText)) visit(name, []);
  return [...ordered];
}
