import { labels, masked } from "../../model/access/masks.ts";
import { hideServices, isAtLeast, roleInCluster, roleOn } from "../../model/access/projects.ts";
import type { EndpointStatus, NetworkStatus } from "../../model/answers/data-path-status.ts";
import type { ServicePlan } from "../../model/answers/service-plan.ts";
import type { NamedSpec } from "../../model/api/service-spec.ts";
import { withoutValues } from "../../model/service/hidden-values.ts";
import { readService } from "../../model/service/read-service.ts";
import {
  type Config,
  type Network,
  type Node,
  type Service,
  taskError,
} from "../../model/state/rows.ts";
import { findTaskContainer } from "../core/tasks/task-containers.ts";
import type { ManagerInfo, NetworkView, NodeView, TaskContainer, TaskView } from "../views.ts";
import { isShared } from "./networks.ts";
import { type Asked, powersIn, powersOfTask, roleWith } from "./powers.ts";

/**
 * Filters results for a user with limited rights. `seesX` tests whether the user may see an object, and
 * `shownX` returns it without other projects' names and without values that the user may not read.
 */

export function sees({ person }: Asked, name: string): boolean {
  return roleOn(person, name) !== null;
}

function seesCluster({ person }: Asked): boolean {
  return roleInCluster(person) !== null;
}

/** Hides services that the user may not see in a message, except those in `known`, which the user sent. */
export function shownText(
  { view, person }: Asked,
  text: string,
  known?: ReadonlySet<string>,
): string {
  return hideServices(
    person,
    text,
    name => !known?.has(name) && view.serviceByName(name) !== undefined,
  );
}

export function shownSpec({ view, person }: Asked, spec: NamedSpec): NamedSpec {
  const role = roleWith(powersIn(view, spec), roleOn(person, readService(spec).name));
  return isAtLeast(role, "deploy") ? spec : withoutValues(spec);
}

export function shownService(asked: Asked, service: Service): Service {
  const { spec, previousSpec, updateStatus } = service;
  return {
    ...service,
    updateStatus: updateStatus && {
      ...updateStatus,
      message: shownText(asked, updateStatus.message),
    },
    spec: shownSpec(asked, spec),
    previousSpec: previousSpec === null ? null : shownSpec(asked, previousSpec),
  };
}

export function shownTask(asked: Asked, view: TaskView): TaskView {
  const { task, spec, siteProblem } = view;
  const err = shownText(asked, taskError({ status: task.status }));
  return {
    ...view,
    task: { ...task, status: { ...task.status, err } },
    spec: spec === null ? null : shownSpec(asked, spec),
    ...(siteProblem !== undefined && { siteProblem: shownText(asked, siteProblem) }),
  };
}

export function shownContainer(asked: Asked, found: TaskContainer): TaskContainer {
  const { view, person } = asked;
  const task = findTaskContainer(view, found.containerId);
  const powers = task === null ? [] : powersOfTask(view, task);
  const role = roleWith(powers, roleOn(person, task?.serviceName ?? ""));
  return isAtLeast(role, "deploy") ? found : { ...found, hidesValues: true };
}

export function shownPlan(asked: Asked, plan: ServicePlan): ServicePlan {
  const waiting = plan.waiting.map(wait => ({ ...wait, reason: shownText(asked, wait.reason) }));
  return { ...plan, waiting };
}

/** Hides a config's data from roles below `deploy`, who may not read the files of containers either. */
export function shownConfig(asked: Asked, config: Config): Config {
  if (isAtLeast(roleOn(asked.person, config.spec.Name), "deploy")) return config;
  return shownLabels(asked, { ...config, spec: { ...config.spec, Data: "" } });
}

/** Hides the labels of a secret, config or network like those of a service. */
export function shownLabels<Row extends { readonly spec: { readonly Name: string } }>(
  { person }: Asked,
  row: Row,
): Row {
  if (isAtLeast(roleOn(person, row.spec.Name), "deploy")) return row;
  return masked({ spec: { Labels: labels } }, row);
}

/** Whether the user may see the network: it is their own, shared or ingress, or their services use it. */
export function seesNetwork(asked: Asked, network: Network): boolean {
  const { id, spec } = network;
  if (sees(asked, spec.Name) || isShared(network) || spec.Ingress === true) return true;
  return [...asked.view.table("services").all()]
    .filter(service => sees(asked, service.spec.Name))
    .some(service => readService(service.spec).networks.some(({ Target }) => Target === id));
}

export function shownNetwork(asked: Asked, whole: NetworkView): NetworkView {
  const view = { ...whole, network: shownLabels(asked, whole.network) };
  if (seesCluster(asked)) return view;
  return { ...view, services: view.services.filter(({ name }) => sees(asked, name)), peers: [] };
}

/** On another project's network, shows only the person's own services and tasks. */
export function shownNetworkStatus(asked: Asked, status: NetworkStatus): NetworkStatus {
  if (sees(asked, status.name)) return status;
  const isOwn = ({ taskId }: EndpointStatus): boolean =>
    sees(asked, asked.view.table("tasks").get(taskId)?.serviceName ?? "");
  const nodes = status.nodes.flatMap(node => {
    const endpoints = node.endpoints.filter(isOwn);
    return endpoints.length === 0 ? [] : [{ ...node, endpoints, report: null }];
  });
  return { ...status, services: status.services.filter(({ name }) => sees(asked, name)), nodes };
}

/** Without a role in the cluster, shows only what `docker service ps` needs: names and states. */
export function shownNode(asked: Asked, { node }: NodeView): NodeView {
  const roots = { rootCertPem: "", nextRootCertPem: "" };
  return { ...roots, node: seesCluster(asked) ? node : withNameOnly(node) };
}

function withNameOnly(node: Node): Node {
  const { Name, Role, Availability } = node.spec;
  return {
    ...node,
    spec: { ...(Name !== undefined && { Name }), Role, Availability },
    description: node.description && {
      ...node.description,
      resources: { nanoCpus: 0, memoryBytes: 0, generic: [] },
      engineLabels: {},
      plugins: [],
      certificatePem: "",
    },
    status: { ...node.status, addr: "" },
    seenFrom: [],
    certificatePem: "",
  };
}

export function shownManagers(
  asked: Asked,
  managers: readonly ManagerInfo[],
): readonly ManagerInfo[] {
  return seesCluster(asked) ? managers : [];
}
