import { isId } from "../../base/ids.ts";
import type { NodeRole } from "../../model/state/rows.ts";

/** Swarm mode's certificate names (SwarmKit ca/certificates.go). */
export const CA_COMMON_NAME = "swarm-ca";
const MANAGER_UNIT = "swarm-manager";
const WORKER_UNIT = "swarm-worker";

/** The OU of a node's certificate. It is also one of its DNS names. */
export function unitOfRole(role: NodeRole): string {
  return role === "manager" ? MANAGER_UNIT : WORKER_UNIT;
}

/** The role for an OU. Null for any other OU, including `swarm-ca`: a CA's certificate names no node. */
export function roleOfUnit(unit: string): NodeRole | null {
  if (unit === MANAGER_UNIT) return "manager";
  return unit === WORKER_UNIT ? "worker" : null;
}

/** A node's identity, as the subject of its certificate holds it. */
export interface NodeName {
  /** The common name (CN). */
  readonly nodeId: string;
  /** The organizational unit (OU). */
  readonly role: NodeRole;
  /** The organization (O). */
  readonly clusterId: string;
}

/**
 * Reads a node's identity from a certificate's subject as node:tls gives it, where a repeated attribute
 * is an array. Null unless CN, OU and O each appear once and are well formed.
 */
export function nodeNameOf(subject: object): NodeName | null {
  const { CN, OU, O } = subject as { CN?: unknown; OU?: unknown; O?: unknown };
  if (typeof CN !== "string" || typeof OU !== "string" || typeof O !== "string") return null;
  const role = roleOfUnit(OU);
  if (role === null || !isId(CN) || !isId(O)) return null;
  return { nodeId: CN, role, clusterId: O };
}
