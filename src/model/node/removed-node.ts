import { SwarmError } from "../../base/errors.ts";

const REASON = "node_removed";

/** The error for a node that was removed from the cluster. The node then ends all its tasks. */
export function nodeRemoved(message: string): SwarmError {
  return new SwarmError("permission_denied", message, { reason: REASON });
}

/** COMPAT(0.1): managers of release 0.1 give no reason, and end their message like this. */
const FIRST_RELEASE = / was removed from the (?:swarm|cluster)$/;

export function isNodeRemoved({ code, details, message }: SwarmError): boolean {
  if (code !== "permission_denied") return false;
  const { reason } = details;
  return reason === undefined ? FIRST_RELEASE.test(message) : reason === REASON;
}
