import { SwarmError } from "../../base/errors.ts";

/**
 * An error of Docker's control API (SwarmKit manager/controlapi). For clients, the HTTP API adds
 * "rpc error: code = InvalidArgument desc = ".
 */
export function refusal(message: string): SwarmError {
  return new SwarmError("invalid_argument", message, { rpc: "InvalidArgument" });
}

/** An error that Docker reports before it calls its control API, without that prefix. */
export function badRequest(message: string): SwarmError {
  return new SwarmError("invalid_argument", message);
}

/** A client error that Docker nevertheless answers with status 500. */
export function badRequestAs500(message: string): SwarmError {
  return new SwarmError("invalid_argument", message, { http: 500 });
}
