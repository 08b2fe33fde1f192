import { type ErrorCode, toSwarmError } from "../base/errors.ts";
import { withoutClusterDigests } from "../model/service/options/cluster-image.ts";

/** An error as the client gets it, with Docker's status and text. */
export interface HttpError {
  readonly status: number;
  readonly message: string;
  /**
   * A code for the kind of refusal, which is sent in a header for swarmd's own clients
   * (`answer-notes.ts`).
   */
  readonly refusal?: string;
}

/**
 * The status of each error (moby daemon/server/httpstatus). docs/design/errors.md has the same table with
 * advice.
 */
const HTTP_STATUS: Readonly<Record<ErrorCode, number>> = {
  invalid_argument: 400,
  not_found: 404,
  already_exists: 409,
  failed_precondition: 400,
  out_of_sequence: 500,
  permission_denied: 403,
  unauthenticated: 401,
  not_leader: 503,
  unavailable: 503,
  unknown_outcome: 503,
  resource_exhausted: 503,
  deadline_exceeded: 500,
  canceled: 499,
  unimplemented: 501,
  data_loss: 500,
  internal: 500,
};

/** The status by the name of the gRPC code in Docker's text. The others are 500. */
const RPC_STATUS: Readonly<Record<string, number>> = {
  InvalidArgument: 400,
  FailedPrecondition: 400,
  OutOfRange: 400,
  Unauthenticated: 401,
  PermissionDenied: 403,
  NotFound: 404,
  AlreadyExists: 409,
  Aborted: 409,
  Unimplemented: 501,
  Unavailable: 503,
};

/**
 * Converts all errors to Docker's form. `details.rpc` adds Docker's gRPC prefix and decides the
 * status. `details.http` is the status where Docker's differs from its own rules.
 */
export function toHttpError(thrown: unknown): HttpError {
  const error = toSwarmError(thrown);
  const { rpc, http, refusal } = error.details;
  const refusalField = typeof refusal === "string" ? { refusal } : {};
  // The digests of images that only the managers store mean nothing to clients.
  const text = withoutClusterDigests(error.message);
  if (typeof rpc === "string") {
    const status = typeof http === "number" ? http : (RPC_STATUS[rpc] ?? 500);
    return { status, message: `rpc error: code = ${rpc} desc = ${text}`, ...refusalField };
  }
  const status = typeof http === "number" ? http : HTTP_STATUS[error.code];
  return { status, message: text, ...refusalField };
}
