import { deepEqual } from "../../../base/deep-equal.ts";
import type { LinkProbe } from "../../../model/node/data-path.ts";
import type { Change } from "../../../model/state/change.ts";
import type { LinkFault } from "../../../model/state/host-faults.ts";
import { isOnTrial } from "../../../model/state/mesh.ts";
import { MTU_OPTION, parseMtu } from "../../../model/state/overlay.ts";
import { isEncrypted, type Node } from "../../../model/state/rows.ts";
import { networksInUse } from "../../../model/state/serving.ts";
import { isSupported } from "../../../model/state/versions.ts";
import type { StateView } from "../../../model/state/view.ts";
import { clusterOf } from "../lookup.ts";
import type { HostAnswers } from "./doctor.ts";

/**
 * Plans the regular probes between hosts, and records which links are broken. A link is one direction
 * between two hosts by one `way`: "control" (to a manager), "plain" (VXLAN) or "sealed" (WireGuard).
 */

const FAULTS_OF_NODE_MAX = 20;
/** In each round, a host probes the peers at this many distances in the ring of hosts, both ways. */
const DISTANCES = 2;
/** Connections to managers are probed only once in this many rounds, because they cost more. */
const CONTROL_EVERY = 15;

export interface Link extends LinkFault {
  readonly toId: string;
}

export interface ProbedLink extends Link {
  readonly works: boolean;
}

export function linkKey({ fromId, toId, way }: Link): string {
  return `${fromId} ${toId} ${way}`;
}

function waysInUse(view: StateView): ReadonlySet<LinkFault["way"]> {
  const networks = view.table("networks").unordered();
  return new Set([
    "control",
    ...networks.map(network => (isEncrypted(network) ? "sealed" : "plain")),
  ] as const);
}

/** The largest MTU for each way, among networks with tasks. Other networks send no packets. */
function mtusInUse(view: StateView): Pick<LinkProbe, "mtus"> {
  const networks = networksInUse(view, view.table("tasks").unordered());
  const mtus = { plain: 0, sealed: 0 };
  for (const network of networks) {
    const mtu = parseMtu(network.spec.Options?.[MTU_OPTION] ?? "");
    // A network without its own MTU uses the largest that the hosts allow, so the probes get no limit.
    if (mtu === null) return {};
    const way = isEncrypted(network) ? "sealed" : "plain";
    mtus[way] = Math.max(mtus[way], mtu);
  }
  return networks.length === 0 ? {} : { mtus };
}

/** The recorded faults between ready nodes. A node that is down is reported separately. */
export function brokenLinks(view: StateView): readonly Link[] {
  const nodes = view.table("nodes");
  const isReady = (id: string): boolean => nodes.get(id)?.status.state === "ready";
  return [...nodes.all()]
    .flatMap(({ id, linkFaults = [] }) => linkFaults.map(fault => ({ ...fault, toId: id })))
    .filter(({ fromId, toId }) => isReady(fromId) && isReady(toId));
}

function takesPart(node: Node): boolean {
  const { status, description, overlayIndex } = node;
  if (isOnTrial(node)) return false;
  const hasTunnels = description?.overlay?.problem === "" && overlayIndex !== undefined;
  return status.state === "ready" && isSupported(node) && hasTunnels;
}

/**
 * The probe request for each host. The distances rotate with each round, so a round costs a host the same
 * in any cluster, and every link is probed in turn. The `suspects` are probed in every round.
 */
export function planRound(
  view: StateView,
  round: number,
  suspects: readonly Link[],
): ReadonlyMap<string, LinkProbe> {
  const ring = [...view.table("nodes").all()].filter(takesPart);
  if (ring.length < 2) return new Map();
  const ways = waysInUse(view);
  const tunnels = { plain: ways.has("plain"), encrypted: ways.has("sealed"), ...mtusInUse(view) };
  const { dataPathPort } = clusterOf(view);
  const members = [...view.table("members").all()].map(({ nodeId, addr }) => ({ nodeId, addr }));
  const offsets = Array.from({ length: DISTANCES }, (_, i) => {
    const distance = 1 + ((round * DISTANCES + i) % Math.floor(ring.length / 2));
    return [distance, ring.length - distance];
  }).flat();
  const suspectsFrom = Map.groupBy(suspects, ({ fromId }) => fromId);
  return new Map(
    ring.map(({ id }, at) => {
      const suspectIds = (suspectsFrom.get(id) ?? []).map(({ toId }) => toId);
      const others = [
        ...offsets.map(step => ring[(at + step) % ring.length]),
        ...suspectIds.map(toId => view.table("nodes").get(toId)),
      ];
      const targets = [...new Set(others.flatMap(node => node?.overlayIndex ?? []))];
      const managers = members.filter(
        ({ nodeId }) =>
          nodeId !== id && ((round + at) % CONTROL_EVERY === 0 || suspectIds.includes(nodeId)),
      );
      return [id, { targets, managers, dataPathPort, ...tunnels }];
    }),
  );
}

/** The results for links whose two hosts both answered. A link that carries only small packets is broken. */
export function probedLinks(
  view: StateView,
  answers: ReadonlyMap<string, HostAnswers>,
): readonly ProbedLink[] {
  const nodes = view.table("nodes");
  const idByIndex = new Map(nodes.unordered().map(node => [node.overlayIndex, node.id]));
  const links: ProbedLink[] = [];
  for (const [fromId, { probe }] of answers) {
    // A string says why the host could not probe.
    if (typeof probe === "string") continue;
    const ownIndex = nodes.get(fromId)?.overlayIndex ?? 0;
    const tried = { plain: probe.triedBytes, sealed: probe.sealedTriedBytes };
    for (const way of ["plain", "sealed"] as const) {
      for (const { index, reachedBytes } of probe[way] ?? []) {
        const toId = idByIndex.get(index) ?? "";
        const { probe: theirs, heard } = answers.get(toId) ?? {};
        const hasReceiverListened = typeof theirs === "object" && theirs[way] !== null;
        if (!hasReceiverListened || !heard) continue;
        // If no acknowledgement came back, the fault may be in the opposite direction, so ask the receiver.
        const works =
          reachedBytes === 0 ? heard[way].includes(ownIndex) : reachedBytes >= tried[way];
        links.push({ fromId, toId, way, passingBytes: reachedBytes, works });
      }
    }
    for (const { nodeId: toId, problem } of probe.control) {
      if (answers.has(toId))
        links.push({ fromId, toId, way: "control", passingBytes: 0, works: problem === "" });
    }
  }
  return links;
}

/** The changes that record these results. A link that was not probed keeps its fault while it is in use. */
export function linkChanges(view: StateView, probed: readonly ProbedLink[]): readonly Change[] {
  const ways = waysInUse(view);
  const managers = new Set(
    view
      .table("members")
      .unordered()
      .map(({ nodeId }) => nodeId),
  );
  const broken = new Map(brokenLinks(view).map(link => [linkKey(link), link]));
  for (const { works, ...link } of probed) {
    if (works) broken.delete(linkKey(link));
    else broken.set(linkKey(link), link);
  }
  const links = [...broken.values()].filter(({ way, toId }) =>
    way === "control" ? managers.has(toId) : ways.has(way),
  );
  const culprits = hostsToBlame(links.filter(({ way }) => way !== "control"));
  const byTarget = Map.groupBy(links, ({ toId }) => toId);
  return view
    .table("nodes")
    .unordered()
    .flatMap(({ id, linkFaults = [], losesPackets = false }): Change[] => {
      const own = (byTarget.get(id) ?? []).slice(0, FAULTS_OF_NODE_MAX);
      const fields = {
        linkFaults: own.map(({ toId: _, ...fault }) => fault),
        losesPackets: culprits.has(id),
      };
      return deepEqual(fields, { linkFaults, losesPackets })
        ? []
        : [{ op: "patch", table: "nodes", id, fields }];
    });
}

/** The hosts to blame: each has broken links to more hosts than any of those has. One link blames nobody. */
function hostsToBlame(links: readonly Link[]): ReadonlySet<string> {
  const peers = new Map<string, Set<string>>();
  for (const { fromId, toId } of links) {
    peers.getOrInsertComputed(fromId, () => new Set()).add(toId);
    peers.getOrInsertComputed(toId, () => new Set()).add(fromId);
  }
  const isWorst = (own: ReadonlySet<string>): boolean =>
    [...own].every(id => (peers.get(id)?.size ?? 0) < own.size);
  return new Set([...peers].filter(([, own]) => isWorst(own)).map(([id]) => id));
}
