import { hostname } from "node:os";
import type { JoinRequest } from "../../api/ports.ts";
import type { Clock } from "../../base/clock.ts";
import { timeoutSignal } from "../../base/deadline.ts";
import { errorMessage, SwarmError, toSwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { TRIAL_TIMEOUT_MS } from "../../model/state/mesh.ts";
import { RpcClients } from "../../rpc/clients.ts";
import { MembershipService } from "../../rpc/gen/swarmd/v1/membership.ts";
import { callLeader } from "../../rpc/leader-call.ts";
import type { Identity } from "../../rpc/ports.ts";
import { type Joined, type JoinOptions, joinRequest } from "../../tls/join.ts";
import { LEAVE_GROUP_TIMEOUT_MS, leaveThrough } from "../group/group-calls.ts";

/** The time in which a leader must be found for the trial. */
const LEADER_WAIT_MS = 20_000;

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
  host: Required<Pick<JoinOptions, "advertiseAddr" | "dataPathAddr" | "allowed">>,
  signal: AbortSignal,
  deps: AdmissionDeps,
): Promise<Joined> {
  // Avoid an unhandled rejection if the request fails before it awaits `allowed`.
  host.allowed.catch(() => undefined);
  let failure = new SwarmError("invalid_argument", "at least 1 RemoteAddr is required to join");
  for (const addr of request.remoteAddrs) {
    try {
      const { joinToken: token, availability } = request;
      const asked = { addr, token, availability, ...host, hostname: hostname(), signal };
      return await joinRequest(asked, deps);
    } catch (error) {
      failure = toSwarmError(error);
      if (failure.code !== "unavailable") break;
    }
  }
  throw failure;
}

/** Has the leader test the encrypted tunnels of this running node. Throws what is missing. */
export async function passTrial(
  addrs: readonly string[],
  admitted: Identity,
  signal: AbortSignal,
  deps: AdmissionDeps,
): Promise<void> {
  using clients = clientsOf(admitted, deps);
  const options = { signal, timeoutMs: TRIAL_TIMEOUT_MS };
  await callLeader(
    addr => clients.unary(MembershipService.admit, addr, {}, options),
    { addrs, signal, timeoutMs: LEADER_WAIT_MS, idempotent: true },
    deps,
  );
}

/** Uses the credentials in memory: a join may fail because they cannot be written to disk. */
function clientsOf(admitted: Identity, deps: AdmissionDeps): RpcClients {
  const identity = { current: () => admitted, onChange: () => () => undefined };
  return new RpcClients({}, { ...deps, identity });
}

/** Asks the cluster to remove a node whose join failed. Best effort. Call it after the node has stopped. */
export async function undoJoin(
  addrs: readonly string[],
  admitted: Identity,
  deps: AdmissionDeps,
): Promise<void> {
  using clients = clientsOf(admitted, deps);
  const signal = timeoutSignal(deps.clock, "leaving the group", LEAVE_GROUP_TIMEOUT_MS);
  try {
    await leaveThrough(clients, { addrs, forget: true, signal }, deps);
  } catch (error) {
    deps.logger.warn("the cluster still lists this node", { error: errorMessage(error) });
  }
}
