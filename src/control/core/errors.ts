import { type ErrorCode, SwarmError } from "../../base/errors.ts";
import type { Refusal } from "../../model/api/answer-notes.ts";

/** gRPC code names as Docker prints them. Codes that are missing here print as "Unknown". */
const RPC_NAMES: Partial<Record<ErrorCode, string>> = {
  invalid_argument: "InvalidArgument",
  not_found: "NotFound",
  already_exists: "AlreadyExists",
  failed_precondition: "FailedPrecondition",
  permission_denied: "PermissionDenied",
  unauthenticated: "Unauthenticated",
  unavailable: "Unavailable",
  resource_exhausted: "ResourceExhausted",
  deadline_exceeded: "DeadlineExceeded",
  canceled: "Canceled",
  unimplemented: "Unimplemented",
  data_loss: "DataLoss",
  internal: "Internal",
};

/**
 * An error whose text comes from Docker's control API. Clients see it after `rpc error: code = …`
 * (SwarmKit manager/controlapi). Only the HTTP edge adds that prefix.
 */
export function rpcError(code: ErrorCode, message: string, refusal?: Refusal): SwarmError {
  return new SwarmError(code, message, {
    rpc: RPC_NAMES[code] ?? "Unknown",
    ...(refusal && { refusal }),
  });
}

/** Docker's error for an outdated version. Clients look for its text. */
export function outOfSequence(): SwarmError {
  return rpcError("out_of_sequence", "update out of sequence", "outdated");
}

/** Docker's text if no manager leads, because the quorum is lost or an election is going on. */
export const NO_LEADER_TEXT =
  "The swarm does not have a leader. It's possible that too few managers are online. " +
  "Make sure more than half of the managers are online.";

export function noLeader(cause?: unknown): SwarmError {
  return new SwarmError(
    "unavailable",
    NO_LEADER_TEXT,
    { rpc: "Unknown", refusal: "no-leader" },
    cause,
  );
}

/** Refuses a request that the present state does not allow. */
export function refuse(text: string): never {
  throw rpcError("failed_precondition", text);
}

/** Like `refuse`, without Docker's prefix. */
export function refusePlainly(text: string): never {
  throw new SwarmError("failed_precondition", text);
}
