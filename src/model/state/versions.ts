import { PRODUCT_VERSION } from "../../base/version.ts";
import { isFromPreviousRelease } from "../previous-release/abilities.ts";
import { type Cluster, hostnameOf, type Node } from "./rows.ts";
import type { StateView } from "./view.ts";

/**
 * The versions of nodes and of the cluster. Only minor releases count, since patches change neither what
 * is stored nor what is sent. docs/design/state.md has the rules.
 */

/** A minor release, such as `0.9`. */
export type MinorVersion = `${number}.${number}`;

/** The minor release of a version such as `0.9.1` or `0.9`. Null if the text is not a version. */
export function minorOf(version: string): MinorVersion | null {
  const [, major, minor] = /^(\d{1,4})\.(\d{1,4})(?:$|\.\d)/.exec(version) ?? [];
  return major === undefined ? null : `${Number(major)}.${Number(minor)}`;
}

function numbersOf(version: MinorVersion): { readonly major: number; readonly minor: number } {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return { major, minor };
}

/** Negative if `a` is the older release, positive if it is the newer one. */
export function compareVersions(a: MinorVersion, b: MinorVersion): number {
  const [first, second] = [numbersOf(a), numbersOf(b)];
  return first.major - second.major || first.minor - second.minor;
}

export const OWN_VERSION = minorOf(PRODUCT_VERSION) as MinorVersion;

/** The release before this one: the oldest whose daemons work together with this one. */
export const PREVIOUS_VERSION: MinorVersion = "0.8";

/** Stands for every release before 0.8, since their nodes cannot be told apart. */
export const UNNUMBERED_VERSION: MinorVersion = "0.7";

/** Whether daemons of the release work together with this one: it is the same, or a neighbour. */
export function isNeighbour(version: MinorVersion): boolean {
  if (version === OWN_VERSION) return true;
  const { major, minor } = numbersOf(OWN_VERSION);
  return [PREVIOUS_VERSION, `${major}.${minor + 1}`, `${major + 1}.0`].includes(version);
}

/** The version for messages and tables. */
export function versionText(version: MinorVersion): string {
  return version === UNNUMBERED_VERSION ? `${version} or older` : version;
}

/** The release that the node ran in its last session. Null before the first one. */
export function nodeVersion({ description }: Pick<Node, "description">): MinorVersion | null {
  if (description === null) return null;
  // The scheduler asks this for each node and task, so the usual case is not parsed.
  if (description.version === PRODUCT_VERSION) return OWN_VERSION;
  if (description.version !== undefined) return minorOf(description.version);
  return isFromPreviousRelease(description) ? PREVIOUS_VERSION : UNNUMBERED_VERSION;
}

/** The node's version as exactly as it is known, such as `0.9.1`. Empty before its first session. */
export function nodeVersionText(node: Pick<Node, "description">): string {
  const minor = nodeVersion(node);
  return node.description?.version ?? (minor === null ? "" : versionText(minor));
}

/** Whether the node is known to run this release or a later one. */
export function runsAtLeast(node: Pick<Node, "description">, version: MinorVersion): boolean {
  const own = nodeVersion(node);
  return own !== null && compareVersions(own, version) >= 0;
}

/**
 * Whether the node may be given work. A node of a distant release keeps its session, because its tasks
 * would otherwise be replaced, but it may misunderstand whatever it is asked to do.
 */
export function isSupported(node: Pick<Node, "description">): boolean {
  const version = nodeVersion(node);
  return version === null || isNeighbour(version);
}

/** The version in a cluster's row. STORED(0.8): that release and earlier ones stored none. */
export function storedVersion(cluster: Pick<Cluster, "clusterVersion"> | undefined): MinorVersion {
  return cluster?.clusterVersion ?? "0.8";
}

/** The cluster's version. Every manager runs at least this release, and it never falls. */
export function clusterVersion(view: StateView): MinorVersion {
  const [cluster] = view.table("cluster").all();
  return storedVersion(cluster);
}

/** Whether behaviour that came with the release may be used. */
export function isAtLeast(view: StateView, version: MinorVersion): boolean {
  return compareVersions(clusterVersion(view), version) >= 0;
}

/**
 * The nodes that keep the cluster's version below `version`. A member of the Raft group always does, since
 * it must read the log when it returns. A worker does so only while it is not down.
 */
export function nodesHoldingBack(view: StateView, version: MinorVersion): readonly Node[] {
  const members = new Set([...view.table("members").all()].map(({ nodeId }) => nodeId));
  const counts = ({ id, description, status }: Node): boolean =>
    members.has(id) || (description !== null && status.state !== "down");
  return [...view.table("nodes").all()].filter(node => counts(node) && !runsAtLeast(node, version));
}

/** The reason for a refusal during an upgrade. `who` is, for example, `node n1`. */
export function runsOlder(who: string): string {
  return `${who} runs an older swarmd: upgrade it first (swarmd upgrade)`;
}

/** Why behaviour that came with the release cannot be used yet, with the cure. Null if it can. */
export function whyNotYet(view: StateView, version: MinorVersion): string | null {
  if (isAtLeast(view, version)) return null;
  const [node] = nodesHoldingBack(view, version);
  return node === undefined
    ? `the cluster is about to finish its upgrade to swarmd ${version}: try again in a moment`
    : runsOlder(`node ${hostnameOf(node) || node.id}`);
}
