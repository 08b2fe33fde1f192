import { hostname } from "node:os";
import type { JoinRequest } from "../../api/ports.ts";
import type { Clock } from "../../base/clock.ts";
import { timeoutSignal } from "../../base/deadline.ts";
import { errorMessage, SwarmError, toSwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { RpcClients } from "../../rpc/clients.ts";
import type { Identity } from "../../rpc/ports.ts";
import { joinRequest } from "../../tls/join.ts";
import { LEAVE_GROUP_TIMEOUT_MS, leaveThrough } from "../group/group-calls.ts";

export interface AdmissionDeps {
  readonly clock: Clock;
  readonly rng: Rng;
  readonly logger: Logger;
}

/**
 * Requests a certificate with the join token, from the first address that answers. `host.allowed` is the
 * caller's check that this host may join, which runs concurrently. If it rejects, nothing is requested.
 */
export async function requestJoinCertificate(
  request: JoinRequest,
  host: { readonly advertiseAddr: string; readonly allowed: Promise<void> },
  signal: AbortSignal,
  deps: AdmissionDeps,
): Promise<Identity> {
  // Avoid an unhandled rejection if the request fails before it awaits `allowed`.
  host.allowed.catch(() => undefined);
  let failure = new SwarmError("invalid_argument", "at least 1 RemoteAddr is required to join");
  for (const addr of request.remoteAddrs) {
    try {
      const { joinToken: token, availability } = request;
      const asked = { addr, token, availability, ...host, hostname: hostname(), signal };
      return (await joinRequest(asked, deps)).identity;
    } catch (error) {
      failure = toSwarmError(error);
      if (failure.code !== "unavailable") break;
    }
  }
  throw failure;
}

/** Asks the cluster to remove a node whose join failed. Best effort. Call it after the node has stopped. */
export async function undoJoin(
  addrs: readonly string[],
  admitted: Identity,
  deps: AdmissionDeps,
): Promise<void> {
  // Use the credentials in memory: the join may have failed because they could not be written to disk.
  const identity = { current: () => admitted, onChange: () => () => undefined };
  const clients = new RpcClients({}, { ...deps, identity });
  const signal = timeoutSignal(deps.clock, "leaving the group", LEAVE_GROUP_TIMEOUT_MS);
  try {
    await leaveThrough(clients, { addrs, forget: true, signal }, deps);
  } catch (error) {
    deps.logger.warn("the cluster still lists this node", { error: errorMessage(error) });
  } finally {
    clients.close();
  }
}
