import { SwarmError } from "../../base/errors.ts";
import { keyValue } from "../../base/text.ts";
import { readService } from "../../model/service/read-service.ts";
import { apiSpecOf } from "../../model/service/stopped-spec.ts";
import { taskName } from "../../model/service/task-context.ts";
import { hostnameOf, type Node, type Service, type Task } from "../../model/state/rows.ts";
import { TASK_STATES } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { findNode, findService } from "./lookup.ts";

type Filters = Readonly<Record<string, readonly string[]>>;
export type Test<Row> = (row: Row) => boolean;

export type LabelMap = Readonly<Record<string, string>> | undefined;

const SERVICE_FILTERS = ["name", "id", "label", "mode", "runtime"];
const NODE_FILTERS = ["name", "id", "label", "node.label", "role", "membership"];
const SECRET_FILTERS = ["names", "name", "id", "label"];
const CONFIG_FILTERS = ["name", "id", "label"];
const TASK_FILTERS = [
  "name",
  "id",
  "label",
  "service",
  "node",
  "desired-state",
  "_up-to-date",
  "runtime",
];

/** Refuses filters that the resource does not have, in Docker's words. */
function acceptFilters(filters: Filters, accepted: readonly string[]): void {
  for (const name of Object.keys(filters)) {
    if (!accepted.includes(name)) {
      throw new SwarmError("invalid_argument", `Invalid filter '${name}'`);
    }
  }
}

export function valuesOf(filters: Filters, name: string): readonly string[] {
  return Object.hasOwn(filters, name) ? (filters[name] ?? []) : [];
}

/** Without prefixes everything matches. Otherwise the text must begin with one of them. */
function hasPrefix(text: string, prefixes: readonly string[]): boolean {
  return prefixes.length === 0 || prefixes.some(prefix => text.startsWith(prefix));
}

/** All wanted labels must exist: `key` with any value, `key=value` with that value. */
export function hasLabels(labels: LabelMap, wanted: readonly string[]): boolean {
  return wanted.every(text => {
    const [key, value] = keyValue(text);
    if (labels === undefined || !Object.hasOwn(labels, key)) return false;
    return value === "" || labels[key] === value;
  });
}

export function serviceTest(filters: Filters): Test<Service> {
  const isNamed = labelledTest(filters, SERVICE_FILTERS);
  const modes = valuesOf(filters, "mode");
  const runtimes = valuesOf(filters, "runtime");
  return service =>
    isNamed({ id: service.id, spec: apiSpecOf(service) }) &&
    (modes.length === 0 || modes.includes(readService(service.spec).mode)) &&
    hasPrefix("container", runtimes);
}

export function nodeTest(filters: Filters): Test<Node> {
  acceptFilters(filters, NODE_FILTERS);
  const names = valuesOf(filters, "name");
  const ids = valuesOf(filters, "id");
  const engineLabels = valuesOf(filters, "label");
  const labels = valuesOf(filters, "node.label");
  const roles = oneOf("role", valuesOf(filters, "role"), ["worker", "manager"]);
  const memberships = oneOf("membership", valuesOf(filters, "membership"), ["pending", "accepted"]);
  // Every node in the state is accepted: swarmd has no pending members.
  return node =>
    hasPrefix(hostnameOf(node), names) &&
    hasPrefix(node.id, ids) &&
    hasLabels(node.description?.engineLabels, engineLabels) &&
    hasLabels(node.spec.Labels, labels) &&
    (roles.length === 0 || roles.includes(node.spec.Role)) &&
    (memberships.length === 0 || memberships.includes("accepted"));
}

export interface TaskFilter {
  /** Full ids; null for all services. */
  readonly serviceIds: readonly string[] | null;
  readonly nodeIds: readonly string[] | null;
  readonly upToDate: boolean;
  readonly test: (task: Task, labels: LabelMap, runtime: string) => boolean;
}

/** Services and nodes may be given by name. As in Docker, an unknown one is an error. */
export function taskFilter(view: StateView, filters: Filters): TaskFilter {
  acceptFilters(filters, TASK_FILTERS);
  const services = new Set(valuesOf(filters, "service").map(ref => findService(view, ref).id));
  const nodes = new Set(valuesOf(filters, "node").map(ref => findNode(view, ref).id));
  const names = valuesOf(filters, "name");
  const ids = valuesOf(filters, "id");
  const labels = valuesOf(filters, "label");
  const asked = valuesOf(filters, "runtime");
  // Addresses of standalone containers are stored as tasks. They are shown only if requested.
  const runtimes = asked.length > 0 ? asked : ["container", "plugin"];
  const states = oneOf("desired-state", valuesOf(filters, "desired-state"), TASK_STATES);
  return {
    serviceIds: services.size === 0 ? null : [...services],
    nodeIds: nodes.size === 0 ? null : [...nodes],
    upToDate: valuesOf(filters, "_up-to-date").length > 0,
    test: (task, taskLabels, runtime) =>
      (names.length === 0 || hasPrefix(taskName(task), names)) &&
      hasPrefix(task.id, ids) &&
      hasLabels(taskLabels, labels) &&
      hasPrefix(runtime, runtimes) &&
      (states.length === 0 || states.includes(task.desiredState) || matchesAccepted(task, states)),
  };
}

/** As in Docker, `desired-state=accepted` also shows tasks that wait for their restart delay (`ready`). */
function matchesAccepted(task: Task, states: readonly string[]): boolean {
  return task.desiredState === "ready" && states.includes("accepted");
}

interface Labelled {
  readonly id: string;
  readonly spec: { readonly Name: string; readonly Labels?: LabelMap };
}

function labelledTest(filters: Filters, accepted: readonly string[]): Test<Labelled> {
  acceptFilters(filters, accepted);
  const exact = valuesOf(filters, "names");
  const names = valuesOf(filters, "name");
  const ids = valuesOf(filters, "id");
  const labels = valuesOf(filters, "label");
  return row =>
    (exact.length === 0 || exact.includes(row.spec.Name)) &&
    hasPrefix(row.spec.Name, names) &&
    hasPrefix(row.id, ids) &&
    hasLabels(row.spec.Labels, labels);
}

export const secretTest = (filters: Filters): Test<Labelled> =>
  labelledTest(filters, SECRET_FILTERS);
export const configTest = (filters: Filters): Test<Labelled> =>
  labelledTest(filters, CONFIG_FILTERS);

/** The values in lower case. Empty values are ignored, unknown ones refused. */
function oneOf(
  name: string,
  values: readonly string[],
  known: readonly string[],
): readonly string[] {
  return values
    .filter(value => value !== "")
    .map(value => {
      const lower = value.toLowerCase();
      if (known.includes(lower)) return lower;
      // Docker answers this error with status 500.
      throw new SwarmError("invalid_argument", `Invalid ${name} filter: '${value}'`, { http: 500 });
    });
}
