import { shortened } from "../../base/text.ts";
import { type Constraint, compileConstraint } from "../../model/service/constraint.ts";
import { hasFeature, missingFeatureText } from "../../model/service/engine-features.ts";
import { formatBytes, formatCpus } from "../../model/service/resources.ts";
import type { TaskBlocker } from "../../model/state/rows.ts";
import type { Demand, PluginDemand } from "./demand.ts";
import { type Filter, hasPlugin } from "./filters.ts";
import { genericAvailable, hasNamed } from "./generic.ts";
import type { NodeInfo } from "./node-info.ts";

/** Why a task has no node: swarm mode's sentence, and the numbers behind it. */
export interface Explanation {
  /** "insufficient resources on 2 nodes; 1 node not available for new tasks"; may be empty. */
  readonly phrase: string;
  /** "64 GiB memory requested, at most 12.3 GiB free on w2"; may be empty. */
  readonly detail: string;
  /** "unavailable" if some node was refused as not ready for tasks, before any other test. */
  readonly blocker: TaskBlocker;
}

/** Names listed for each filter. More are left out. */
const NAMES_MAX = 3;
/** The text is limited because every waiting task stores it. */
const DETAIL_LENGTH_MAX = 1_000;
/** Only this many constraints are examined for an explanation. */
const EXPLAINED_CONSTRAINTS_MAX = 100;

/** The first items that pass the test, up to NAMES_MAX. The rest is not examined. */
function firstOf<T>(items: Iterable<T>, test: (item: T) => boolean): readonly T[] {
  const found: T[] = [];
  for (const item of items) {
    if (found.length === NAMES_MAX) break;
    if (test(item)) found.push(item);
  }
  return found;
}

/**
 * Explains why no node fits. `refused` has the nodes by the filter that refuses them, in order of id. The
 * filter with the most nodes comes first in the text.
 */
export function explain(
  refused: ReadonlyMap<Filter, readonly NodeInfo[]>,
  demand: Demand,
): Explanation {
  const ranked = [...refused]
    .filter(([, infos]) => infos.length > 0)
    .sort(([, a], [, b]) => b.length - a.length);
  const details = ranked
    .map(([filter, infos]) => DETAILS.get(filter.name)?.(infos, demand) ?? "")
    .filter(text => text !== "");
  return {
    phrase: ranked.map(([filter, infos]) => filter.phrase(infos.length)).join("; "),
    detail: shortened(details.join("; "), DETAIL_LENGTH_MAX),
    blocker: ranked.some(([{ name }]) => name === "ready") ? "unavailable" : "other",
  };
}

/** The error of a task that could run on any node. It begins with swarm mode's text. */
export function noSuitableNode({ phrase, detail }: Explanation): string {
  const text = phrase === "" ? "no suitable node" : `no suitable node (${phrase})`;
  return detail === "" ? text : `${text}: ${detail}`;
}

/** The error of a task with a preset node (global services). */
export function nodeUnsuitable({ phrase, detail }: Explanation): string {
  return detail === "" ? phrase : `${phrase}: ${detail}`;
}

type Detail = (infos: readonly NodeInfo[], demand: Demand) => string;

/** By name of the filter. The phrase of the filter "ready" needs no details. */
const DETAILS: ReadonlyMap<string, Detail> = new Map([
  ["resources", resourceDetail],
  ["plugins", pluginDetail],
  ["constraints", constraintDetail],
  ["platform", platformDetail],
  ["host ports", portDetail],
  ["max replicas", replicasDetail],
  ["engine", engineDetail],
  ["requirements", requirementDetail],
]);

/** One kind of resource that a task asks for, such as memory. */
interface Dimension {
  readonly asked: number;
  readonly what: string;
  readonly free: (info: NodeInfo) => number;
  readonly format: (amount: number) => string;
}

function dimensionsOf(demand: Demand): readonly Dimension[] {
  const dimensions: Dimension[] = [
    {
      asked: demand.memoryBytes,
      what: "memory",
      free: info => info.freeMemoryBytes,
      format: formatBytes,
    },
    { asked: demand.nanoCpus, what: "", free: info => info.freeNanoCpus, format: formatCpus },
  ];
  for (const [kind, wish] of demand.generic) {
    const free = (info: NodeInfo): number => genericAvailable(info.generic, kind, wish);
    dimensions.push({ asked: wish.count, what: kind, free, format: String });
    for (const name of wish.named) {
      const has = (info: NodeInfo): number => (hasNamed(info.generic, kind, name) ? 1 : 0);
      dimensions.push({ asked: 1, what: `${kind}=${name}`, free: has, format: String });
    }
  }
  return dimensions.filter(({ asked }) => asked > 0);
}

/** The free amount on a node, which is 0 if the node is overcommitted. */
function freeOn(dimension: Dimension, info: NodeInfo): number {
  return Math.max(0, dimension.free(info));
}

/** Names the resources of which no node has enough, each with the node that has the most of it. */
function resourceDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const dimensions = dimensionsOf(demand);
  const bestFor = (dimension: Dimension): NodeInfo =>
    bestOf(infos, info => freeOn(dimension, info));
  const short = firstOf(
    dimensions,
    dimension => dimension.asked > freeOn(dimension, bestFor(dimension)),
  );
  if (short.length === 0) return combinedDetail(infos, dimensions);
  const texts = short.map(dimension => {
    const best = bestFor(dimension);
    const asked = amount(dimension, dimension.asked);
    const free = dimension.format(freeOn(dimension, best));
    return `${asked} ${askedText(demand)}, at most ${free} free on ${nodeName(best)}`;
  });
  return texts.join("; ");
}

/** The detail for resources that are each free on some node, but not all on the same node. */
function combinedDetail(infos: readonly NodeInfo[], dimensions: readonly Dimension[]): string {
  const best = bestOf(infos, info =>
    Math.min(...dimensions.map(dimension => freeOn(dimension, info) / dimension.asked)),
  );
  // `best` is the node that comes closest: it covers the largest share of its scarcest resource.
  const list = (of: (dimension: Dimension) => number) =>
    dimensions.map(dimension => amount(dimension, of(dimension))).join(" and ");
  const free = list(dimension => freeOn(dimension, best));
  return `${list(({ asked }) => asked)} requested together, ${nodeName(best)} has ${free} free`;
}

/** Says that the amount includes companions, which must fit on the same node. */
function askedText({ parts }: Demand): string {
  return parts === undefined ? "requested" : "requested with companions";
}

function amount(dimension: Dimension, value: number): string {
  return `${dimension.format(value)} ${dimension.what}`.trimEnd();
}

/** The first info with the highest score. The infos are in order of id. */
function bestOf(infos: readonly NodeInfo[], score: (info: NodeInfo) => number): NodeInfo {
  return infos.reduce((best, info) => (score(info) > score(best) ? info : best));
}

function nodeName(info: NodeInfo): string {
  return info.node.description?.hostname ?? info.node.id;
}

function pluginDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const isMissing = (plugin: PluginDemand): boolean =>
    infos.some(({ node }) => !hasPlugin(node.description, plugin));
  return firstOf(demand.plugins, isMissing)
    .map(({ type, name }) => `${type === "Log" ? "log driver" : "volume driver"} ${name} not found`)
    .join("; ");
}

function constraintDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const constraints = demand.constraints ?? [];
  const unmet = firstOf(constraints.slice(0, EXPLAINED_CONSTRAINTS_MAX), constraint => {
    const meets = compileConstraint(constraint);
    return !infos.some(({ node }) => meets(node));
  });
  if (unmet.length > 0) return `none of them has ${unmet.map(constraintText).join(", ")}`;
  return constraints.length > 1 ? `none of them has all ${constraints.length} constraints` : "";
}

function constraintText({ key, operator, value }: Constraint): string {
  return `${key}${operator}${value}`;
}

function platformDetail(_infos: readonly NodeInfo[], demand: Demand): string {
  const platforms = demand.platforms
    .slice(0, NAMES_MAX)
    .map(({ OS: os, Architecture: arch }) => `${os ?? "any"}/${arch ?? "any"}`);
  return `the image is for ${platforms.join(", ")}`;
}

function portDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const ports = firstOf(demand.hostPorts, port => infos.some(info => info.usedPorts?.has(port)));
  return `${ports.length === 1 ? "port" : "ports"} ${ports.join(", ")}`;
}

function replicasDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const nodes = infos.length === 1 ? "1 node" : `${infos.length} nodes`;
  return `limit of ${demand.maxReplicas} reached on ${nodes}`;
}

function engineDetail(infos: readonly NodeInfo[], demand: Demand): string {
  return infos
    .slice(0, NAMES_MAX)
    .flatMap(info => {
      const version = info.node.description?.engineVersion ?? "";
      const missing = demand.engineFeatures.find(feature => !hasFeature(version, feature));
      return missing === undefined ? [] : [missingFeatureText(missing, nodeName(info), version)];
    })
    .join("; ");
}

/** Names missing requirements, such as "/dev/ttyUSB0 not found on w1, w2". */
function requirementDetail(infos: readonly NodeInfo[], demand: Demand): string {
  const nodesWithout = (requirement: string): readonly NodeInfo[] =>
    infos.filter(({ node }) => node.description?.missing?.includes(requirement) === true);
  return firstOf(demand.requirements, requirement => nodesWithout(requirement).length > 0)
    .map(requirement => {
      const nodes = nodesWithout(requirement);
      const others = nodes.length > NAMES_MAX ? " and others" : "";
      const names = nodes.slice(0, NAMES_MAX).map(nodeName);
      return `${requirement} not found on ${names.join(", ")}${others}`;
    })
    .join("; ");
}
