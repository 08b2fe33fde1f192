import { SwarmError } from "../../base/errors.ts";

const REASON = "node_removed";

/** The error for a node that was removed from the cluster. The node then ends all its tasks. */
export function nodeRemoved(message: string): SwarmError {
  return new SwarmError("permission_denied", message, { reason: REASON });
}

export function isNodeRemoved({ code, details }: SwarmError): boolean {
  return code === "permission_denied" && details["reason"] === REASON;
}
