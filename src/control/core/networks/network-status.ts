import type {
  EndpointStatus,
  NodeOnNetwork,
  ServiceStatusOnNetwork,
} from "../../../model/answers/data-path-status.ts";
import type { NetworkReport, TableSummary } from "../../../model/node/data-path.ts";
import { isHostPort, targetKey } from "../../../model/service/service-port.ts";
import { taskName } from "../../../model/service/task-context.ts";
import type { Network, Node, Service, Task } from "../../../model/state/rows.ts";
import { isServing } from "../../../model/state/serving.ts";
import { compareTaskStates, isTerminal } from "../../../model/state/task-state.ts";
import type { StateView } from "../../../model/state/view.ts";
import { isIngress } from "../conflicts/references.ts";

/** Compares what the state says about a network with what the nodes report of their kernels. */

export function servicesOn(view: StateView, network: Network): readonly ServiceStatusOnNetwork[] {
  const tasks = tasksOn(view, network);
  return [...view.table("services").all()].flatMap(service => {
    const own = tasks.filter(task => task.serviceId === service.id);
    const vips = service.endpoint.virtualIps.filter(({ networkId }) => networkId === network.id);
    const ports = isIngress(network) ? portsOf(service) : [];
    if (own.length === 0 && vips.length === 0 && ports.length === 0) return [];
    const serving = own.filter(task => isServing(view, task) && !task.isSpare).length;
    const name = service.spec.Name;
    const vip = vips.map(({ addr }) => addr).join(", ");
    return [{ id: service.id, name, vip, ports, serving }];
  });
}

function portsOf({ endpoint }: Service): readonly string[] {
  return endpoint.ports
    .filter(port => !isHostPort(port))
    .map(port => `${port.PublishedPort ?? 0}->${targetKey(port)}`);
}

/** The assigned tasks on the network that have not ended. Their nodes need the network. */
export function tasksOn(view: StateView, { id }: Network): readonly Task[] {
  return [...view.table("tasks").all()].filter(
    task =>
      task.nodeId !== "" &&
      !isTerminal(task.status.state) &&
      compareTaskStates(task.status.state, "assigned") >= 0 &&
      task.networks.some(({ networkId }) => networkId === id),
  );
}

/** All nodes use the ingress network. Other networks are used by the nodes of their tasks. */
export function nodesOn(view: StateView, network: Network): readonly Node[] {
  const nodes = [...view.table("nodes").all()].filter(node => node.status.state === "ready");
  const nodeIdsWithTasks = new Set(tasksOn(view, network).map(({ nodeId }) => nodeId));
  if (isIngress(network)) return nodes;
  return [...view.table("nodes").all()].filter(({ id }) => nodeIdsWithTasks.has(id));
}

export function endpointsOn(
  view: StateView,
  network: Network,
  nodeId: string,
): readonly EndpointStatus[] {
  return tasksOn(view, network)
    .filter(task => task.nodeId === nodeId)
    .map(task => ({
      taskId: task.id,
      name: task.serviceId === "" ? task.serviceName : taskName(task),
      addresses: task.networks.find(({ networkId }) => networkId === network.id)?.addresses ?? [],
      state: task.status.state,
      serving: task.serviceId !== "" && isServing(view, task) && !task.isSpare,
    }));
}

/**
 * The faults on one node. `report` is its report, or why there is none. `sequence` numbers the leader's
 * messages to it. `told` is what it received, `wanted` what its kernel should have, `programmed` what it has.
 */
export function dataPathProblems(
  sequence: NodeOnNetwork["sequence"],
  expected: TableSummary | null,
  report: NetworkReport | string,
): readonly string[] {
  if (sequence === null) return ["the node has no session with the leader"];
  if (typeof report === "string") return [report];
  const problems: string[] = [];
  if (report.problem !== "") problems.push(report.problem);
  if (sequence.programmed < sequence.sent) {
    const text = `its kernel has applied assignments up to ${sequence.programmed}`;
    problems.push(`${text} of ${sequence.sent}`);
  }
  const { told, wanted, programmed } = report;
  if (told === null) problems.push("it has not received this network");
  else if (expected !== null && told.digest !== expected.digest) {
    const [actual, intended] = [told, expected].map(
      ({ services, endpoints, serving }) =>
        `${services} services, ${endpoints} endpoints, ${serving} serving`,
    );
    problems.push(`its state differs from the leader's: ${actual} instead of ${intended}`);
  }
  if (wanted !== null && programmed === null) problems.push("its namespace is not programmed");
  if (wanted !== null && programmed !== null) {
    for (const [what, intended] of Object.entries(wanted)) {
      const actual: unknown = programmed[what as keyof typeof wanted];
      if (actual !== intended)
        problems.push(`${String(actual)} ${what} are programmed instead of ${intended}`);
    }
  }
  return problems;
}
