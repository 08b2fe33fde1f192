import { SwarmError } from "../base/errors.ts";
import { nodeRemoved } from "../model/node/removed-node.ts";
import type { Access, PeerIdentity } from "./ports.ts";

/** What the server knows about a caller when it checks a call against the access rule of its method. */
export interface CallerFacts {
  readonly peer: PeerIdentity | null;
  /** The node was removed from the cluster. */
  readonly removed: boolean;
  /** The certificate says manager, but the node is no longer a manager. */
  readonly demoted: boolean;
  /** The certificate has expired or is not valid yet. */
  readonly expired: boolean;
  /** The certificate is the latest one issued to the node, which may renew it even if it has expired. */
  readonly isLast: boolean;
}

/**
 * Returns why a call is refused, or null if it is allowed. A method without an access rule is refused
 * to everybody. A caller with a revoked or expired certificate is refused even the methods open to
 * anyone, so that it learns the reason.
 */
export function refusalOf(access: Access | undefined, caller: CallerFacts): SwarmError | null {
  if (access === undefined) {
    return new SwarmError("permission_denied", "this method is open to no one");
  }
  const { peer } = caller;
  if (peer === null) {
    if (access === "anyone") return null;
    return new SwarmError("unauthenticated", "a certificate of this cluster is necessary");
  }
  if (caller.removed) {
    return nodeRemoved(`node ${peer.nodeId} was removed from the swarm`);
  }
  // The two "known" rules admit a node's latest certificate whatever its dates, so that it can be renewed.
  const isExpiryExcused = (access === "known node" || access === "known manager") && caller.isLast;
  if (caller.expired && !isExpiryExcused) {
    return new SwarmError("unauthenticated", `the certificate of ${peer.nodeId} has expired`);
  }
  if (isForManagers(access) && (peer.role !== "manager" || caller.demoted)) {
    return new SwarmError("permission_denied", `node ${peer.nodeId} is not a manager`);
  }
  return null;
}

export function isForManagers(access: Access | undefined): boolean {
  return access === "manager" || access === "known manager";
}
