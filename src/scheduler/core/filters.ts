import { hasFeature } from "../../model/service/engine-features.ts";
import type { Node, NodeDescription } from "../../model/state/rows.ts";
import { isSupported, runsAtLeast } from "../../model/state/versions.ts";
import { waitReason } from "../../model/state/wait-reasons.ts";
import { type Demand, type PluginDemand, platformKey } from "./demand.ts";
import { hasGeneric } from "./generic.ts";
import { type NodeInfo, serviceTasks } from "./node-info.ts";

/** One reason why a node cannot run a task. */
export interface Filter {
  readonly name: string;
  /** Whether the filter is needed for this demand. */
  readonly applies: (demand: Demand) => boolean;
  readonly accepts: (info: NodeInfo, demand: Demand, serviceId: string) => boolean;
  /** Swarm mode's text for `count` refused nodes. */
  readonly phrase: (count: number) => string;
}

export function nodesText(count: number): string {
  return count === 1 ? "1 node" : `${count} nodes`;
}

/** Whether a node that is ready cannot start containers at present. */
export function isInterrupted({ status, description }: Node): boolean {
  return status.restarts === true || description?.isEngineLost === true;
}

export function takesTasks(node: Node): boolean {
  return (
    node.status.state === "ready" && !isInterrupted(node) && node.spec.Availability === "active"
  );
}

/**
 * The filters, in swarm mode's order. A node is counted under the first filter that refuses it. Swarm
 * mode has no filter for the Engine's version.
 */
export const FILTERS: readonly Filter[] = [
  {
    name: "ready",
    applies: () => true,
    accepts: ({ node }) => takesTasks(node),
    phrase: count => waitReason("unavailable", { nodes: nodesText(count) }),
  },
  {
    name: "resources",
    applies: demand =>
      demand.nanoCpus !== 0 || demand.memoryBytes !== 0 || demand.generic.size !== 0,
    accepts: hasResources,
    phrase: count => waitReason("resources", { nodes: nodesText(count) }),
  },
  {
    name: "plugins",
    applies: demand => demand.plugins.length > 0,
    accepts: ({ node }, demand) =>
      demand.plugins.every(plugin => hasPlugin(node.description, plugin)),
    phrase: count => waitReason("plugin", { nodes: nodesText(count) }),
  },
  {
    name: "constraints",
    // Also applies if the constraints are null: they could not be parsed, and no node meets them.
    applies: demand => demand.constraints?.length !== 0,
    accepts: ({ node }, demand) => demand.meets(node),
    phrase: count => waitReason("constraints", { nodes: nodesText(count) }),
  },
  {
    name: "platform",
    applies: demand => demand.platforms.length > 0,
    accepts: ({ node }, demand) =>
      // `parts` has the demands of the task and its sidecars. Each image must fit the platform.
      (demand.parts ?? [demand]).every(({ platformKeys }) =>
        fitsAny(node.description, platformKeys),
      ),
    phrase: count => waitReason("platform", { nodes: nodesText(count) }),
  },
  {
    name: "host ports",
    applies: demand => demand.hostPorts.length > 0,
    accepts: (info, demand) => !demand.hostPorts.some(port => info.usedPorts?.has(port)),
    phrase: count => waitReason("hostPort", { nodes: nodesText(count) }),
  },
  {
    name: "max replicas",
    applies: demand => demand.maxReplicas > 0,
    accepts: (info, demand, serviceId) => serviceTasks(info, serviceId) < demand.maxReplicas,
    phrase: () => waitReason("maxReplicas", {}),
  },
  {
    name: "engine",
    applies: demand => demand.engineFeatures.length > 0,
    accepts: ({ node }, demand) =>
      demand.engineFeatures.every(feature =>
        hasFeature(node.description?.engineVersion ?? "", feature),
      ),
    phrase: count => waitReason("engine", { nodes: nodesText(count) }),
  },
  {
    name: "version",
    applies: () => true,
    accepts: ({ node }, demand) =>
      isSupported(node) && demand.versions.every(version => runsAtLeast(node, version)),
    phrase: count => waitReason("version", { nodes: nodesText(count) }),
  },
  {
    name: "requirements",
    applies: demand => demand.requirements.length > 0,
    accepts: ({ node }, demand) => !lacksAny(node, demand.requirements),
    phrase: count => waitReason("device", { nodes: nodesText(count) }),
  },
  {
    name: "cluster volumes",
    applies: demand => demand.clusterVolumes,
    accepts: () => false,
    phrase: count => waitReason("clusterVolume", { nodes: nodesText(count) }),
  },
];

/** The filters that a demand needs. */
export function filtersFor(demand: Demand): readonly Filter[] {
  return FILTERS.filter(filter => filter.applies(demand));
}

/** The first filter that refuses the node; null if the node can run the task. */
export function refusedBy(
  filters: readonly Filter[],
  info: NodeInfo,
  demand: Demand,
  serviceId: string,
): Filter | null {
  for (const filter of filters) {
    if (!filter.accepts(info, demand, serviceId)) return filter;
  }
  return null;
}

/** Whether the host is known to lack a device or another requirement. */
function lacksAny({ description }: Node, requirements: readonly string[]): boolean {
  const missing = new Set(description?.missing);
  return requirements.some(requirement => missing.has(requirement));
}

function hasResources(info: NodeInfo, demand: Demand): boolean {
  if (demand.nanoCpus !== 0 && demand.nanoCpus > info.freeNanoCpus) return false;
  if (demand.memoryBytes !== 0 && demand.memoryBytes > info.freeMemoryBytes) return false;
  return hasGeneric(info.generic, demand.generic);
}

/** Whether the node has the plugin. A node that reports no log drivers at all is assumed to have any. */
export function hasPlugin(description: NodeDescription | null, wanted: PluginDemand): boolean {
  if (description === null) return true;
  const ofType = description.plugins.filter(plugin => plugin.type === wanted.type);
  if (wanted.type === "Log" && ofType.length === 0) return true;
  return ofType.some(({ name }) => name === wanted.name || name === `${wanted.name}:latest`);
}

/** Whether the node matches one of the keys, such as "linux/amd64". An empty part matches any value. */
export function fitsAny(
  description: NodeDescription | null,
  platforms: ReadonlySet<string>,
): boolean {
  if (platforms.size === 0) return true;
  if (description === null) return false;
  const { os: OS, architecture: Architecture } = description;
  const accepted = [{ OS, Architecture }, { OS }, { Architecture }, {}];
  return accepted.some(platform => platforms.has(platformKey(platform)));
}
