import type { Labels, PortConfig, ServiceSpec } from "../../src/model/api/service-spec.ts";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { addressesAt } from "../../src/model/service/options/publish-address.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { isHostPort, targetKey } from "../../src/model/service/service-port.ts";
import { type DesiredState, isWanted } from "../../src/model/state/task-state.ts";
import { isWait, waitReason } from "../../src/model/state/wait-reasons.ts";
import { SPARE_MESSAGE } from "../../src/model/text/spare-task.ts";
import type { ApiInfo, ApiNode, ApiService, ApiTask } from "../types.ts";
import { ago, capitalize, replicasText, shortId } from "./human.ts";
import type { Column } from "./list.ts";

/** `*:8080->80/tcp`, or `127.0.0.1:8080->80/tcp` for a port that answers only there. */
export function formatPorts(ports: readonly PortConfig[], labels?: Labels): string {
  const { publishAddresses } = readService({ Labels: labels ?? {} });
  return ports
    .filter(port => !isHostPort(port) && port.PublishedPort)
    .flatMap(port => portTexts(port, addressesAt(publishAddresses, port)))
    .sort()
    .join(", ");
}

function portTexts(port: PortConfig, addresses: readonly string[]): readonly string[] {
  return (addresses.length === 0 ? ["*"] : addresses).map(address => {
    const host = address.includes(":") ? `[${address}]` : address;
    return `${host}:${port.PublishedPort}->${targetKey(port)}`;
  });
}

function portsOf({ Endpoint, Spec }: ApiService): string {
  return formatPorts(Endpoint?.Ports ?? [], Spec.Labels);
}

function withoutDigest(image: string): string {
  return image.split("@")[0] ?? image;
}

export function imageOf(spec: { readonly ContainerSpec?: { readonly Image?: string } }): string {
  return withoutDigest(spec.ContainerSpec?.Image ?? "");
}

function modeName(service: ApiService): string {
  return readService(service.Spec).mode.replace("-", " ");
}

/** `2/3`, with the completed tasks of jobs, and with the limit per node if there is one. */
export function formatReplicas(service: ApiService): string {
  const status = service.ServiceStatus ?? { RunningTasks: 0, DesiredTasks: 0, CompletedTasks: 0 };
  const running = replicasText(status.RunningTasks, status.DesiredTasks, status.NotReadyTasks);
  const { mode, completions, placement } = readService(service.Spec);
  if (mode === "replicated-job") {
    return `${running} (${status.CompletedTasks}/${completions} completed)`;
  }
  if (mode === "global-job") {
    const all = status.DesiredTasks + status.CompletedTasks;
    return `${running} (${status.CompletedTasks}/${all} completed)`;
  }
  const { maxReplicas: max } = placement;
  return max > 0 ? `${running} (max ${max} per node)` : running;
}

export const SERVICE_COLUMNS: readonly Column<ApiService>[] = [
  { name: "ID", title: "ID", of: service => shortId(service.ID) },
  { name: "Name", title: "NAME", of: service => service.Spec.Name },
  { name: "Mode", title: "MODE", of: modeName },
  { name: "Replicas", title: "REPLICAS", of: formatReplicas },
  {
    name: "Image",
    title: "IMAGE",
    of: ({ Spec }) => withoutDigest(readService(Spec).image),
    inTable: ({ Spec }) => listedImage(readService(Spec).image, Spec.Name),
  },
  { name: "Ports", title: "PORTS", of: portsOf },
];

function engineVersion(node: ApiNode): string {
  return node.Description?.Engine?.EngineVersion ?? "";
}

/** The column of the Engine's version tells of an Engine that has stopped. */
function stateWithConditions({ Status: { State, Message } }: ApiNode): string {
  const isSick = State === "ready" && Message && Message !== waitReason("engineLost", {});
  return `${capitalize(State)}${isSick ? ` (${Message})` : ""}`;
}

function managerStatus(node: ApiNode): string {
  if (node.ManagerStatus === undefined) return "";
  return node.ManagerStatus.Leader === true
    ? "Leader"
    : capitalize(node.ManagerStatus.Reachability ?? "");
}

/** As in docker: whether the node's certificate is of the cluster's present root. */
function tlsStatus({ Description }: ApiNode, { Cluster }: ApiInfo["Swarm"]): string {
  const [own, root] = [Description?.TLSInfo?.TrustRoot, Cluster?.TLSInfo?.TrustRoot];
  if (own === undefined || root === undefined) return "Unknown";
  return own === root ? "Ready" : "Needs Rotation";
}

/** `swarm` is what this node's daemon says about its cluster. */
export function nodeColumns(swarm: ApiInfo["Swarm"]): readonly Column<ApiNode>[] {
  const isSelf = ({ ID }: ApiNode): boolean => ID === swarm.NodeID;
  return [
    {
      name: "ID",
      title: "ID",
      of: ({ ID }) => ID,
      inTable: node => `${node.ID}${isSelf(node) ? " *" : ""}`,
    },
    { name: "Self", of: isSelf },
    { name: "TLSStatus", of: node => tlsStatus(node, swarm) },
    { name: "Hostname", title: "HOSTNAME", of: node => node.Description?.Hostname ?? "" },
    {
      name: "Status",
      title: "STATUS",
      of: node => capitalize(node.Status.State),
      inTable: stateWithConditions,
    },
    { name: "Availability", title: "AVAILABILITY", of: node => capitalize(node.Spec.Availability) },
    { name: "ManagerStatus", title: "MANAGER STATUS", of: managerStatus },
    {
      name: "EngineVersion",
      title: "ENGINE VERSION",
      of: engineVersion,
      inTable: node =>
        node.Status.Message === waitReason("engineLost", {}) ? "no answer" : engineVersion(node),
    },
  ];
}

/** A task with readable names. */
export interface NamedTask {
  readonly task: ApiTask;
  readonly name: string;
  /** The name in a table, where earlier tasks of the slot have ` \_ ` before it. */
  readonly indentedName: string;
  readonly nodeName: string;
  /** The current spec of its service. Only that has the addresses of ports. */
  readonly spec: ServiceSpec | undefined;
}

function hostPorts({ task, spec }: NamedTask): string {
  const { publishAddresses } = readService(spec);
  return (task.Status.PortStatus?.Ports ?? [])
    .flatMap(port => portTexts(port, addressesAt(publishAddresses, port)))
    .join(",");
}

export interface TaskColumnOptions {
  readonly nowMs: number;
  readonly noTrunc: boolean;
}

export function taskColumns(options: TaskColumnOptions): readonly Column<NamedTask>[] {
  const id = (text: string): string => (options.noTrunc ? text : shortId(text));
  return [
    { name: "ID", title: "ID", of: ({ task }) => id(task.ID) },
    {
      name: "Name",
      title: "NAME",
      of: ({ name }) => name,
      inTable: ({ indentedName }) => indentedName,
    },
    {
      name: "Image",
      title: "IMAGE",
      of: ({ task }) =>
        options.noTrunc ? (task.Spec.ContainerSpec?.Image ?? "") : imageOf(task.Spec),
      inTable: ({ task, name }) => {
        const image = task.Spec.ContainerSpec?.Image ?? "";
        return options.noTrunc ? image : listedImage(image, name.split(".")[0] ?? "");
      },
    },
    { name: "Node", title: "NODE", of: ({ nodeName }) => nodeName },
    {
      name: "DesiredState",
      title: "DESIRED STATE",
      of: ({ task }) => capitalize(task.DesiredState),
    },
    {
      name: "CurrentState",
      title: "CURRENT STATE",
      of: ({ task }) =>
        `${capitalize(task.Status.State)} ${ago(options.nowMs, task.Status.Timestamp).toLowerCase()}`,
    },
    {
      name: "Error",
      title: "ERROR",
      isLong: true,
      of: ({ task: { Status } }) => ((Status.Err ?? "") === "" ? "" : `"${Status.Err}"`),
      inTable: ({ task }) => {
        const text = task.Status.Err || routineWaitOf(task);
        return text === "" ? "" : `"${text}"`;
      },
    },
    { name: "Ports", title: "PORTS", of: hostPorts },
  ];
}

/** A routine wait is not an error, so only the task's message has it. Empty if there is none. */
function routineWaitOf({ DesiredState, Status: { Message = "" } }: ApiTask): string {
  const isShown = isWait(Message) || Message === SPARE_MESSAGE;
  return isWanted(DesiredState as DesiredState) && isShown ? Message : "";
}
