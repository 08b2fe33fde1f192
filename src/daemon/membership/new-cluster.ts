import type { InitRequest, RestoreRequest } from "../../api/ports.ts";
import { withDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { firstOf } from "../../base/first-of.ts";
import { PRODUCT_VERSION } from "../../base/version.ts";
import { loadBackup, takeBackup } from "../../recovery/backup.ts";
import type { NodeState, NodeStateFile } from "../disk/node-state.ts";
import type { AskedAddresses, NodeAddresses } from "../node/addresses.ts";
import type { ClusterNode } from "../node/cluster-node.ts";
import type { Manager } from "../node/manager.ts";
import type { RunningNode } from "../node/running-node.ts";
import {
  checkClusterGone,
  checkQuorumLost,
  type PreparedGroup,
  prepareForcedGroup,
  prepareRestoredGroup,
  type RecoverDeps,
} from "./recover.ts";

/**
 * Runs `init --force-new-cluster` and a restore from a backup. Both make this node the only member of a
 * new Raft group. `recover.ts` has the checks and writes the new log, and this file stops and starts the
 * node around that.
 */

/** A single manager is elected at once, so this time only allows for slow disks. */
const LEAD_WAIT_MS = 120_000;
/** Clients send this if the user gives no listen address. */
const DEFAULT_LISTEN_ADDR = "0.0.0.0:2377";

/** Controls the running node while its group is replaced. */
export interface NodeControl extends RecoverDeps {
  readonly dataDir: string;
  readonly stateFile: NodeStateFile;
  addresses(request: AskedAddresses): Promise<NodeAddresses>;
  /** Stops the node. Its containers keep running. */
  stop(): Promise<void>;
  /** Starts the node as an existing member. */
  start(state: NodeState): RunningNode;
}

/**
 * Replaces the Raft group with a new group of this manager alone. Resolves with the node id once the
 * manager leads. If preparing the new group fails, the manager restarts in the old group.
 */
export async function forceNewGroup(
  host: NodeControl,
  node: ClusterNode,
  request: InitRequest,
  signal: AbortSignal,
): Promise<string> {
  const { manager } = node;
  if (manager === null) {
    const why = node.problem === null ? "" : ` (${node.problem})`;
    throw new SwarmError(
      "failed_precondition",
      `only a running manager can force a new cluster, and this node is not one${why}`,
    );
  }
  const addresses = await requestedAddresses(host, request, node.state);
  await checkQuorumLost(manager, host, signal);
  const before = node.state;
  const state = { ...before, ...addresses };
  // The node is started again in any case: in the new group if all went well, else in the old one.
  await host.stop();
  let next = before;
  let running: RunningNode;
  try {
    const options = { dataDir: host.dataDir, raftId: before.raftId, state };
    const prepared = await prepareForcedGroup(options, host);
    await adopt(host, prepared);
    next = prepared.state;
  } finally {
    running = host.start(next);
  }
  return untilLeading(host, running, signal);
}

/** Reads a whole backup and checks that it may be restored here. Returns a function that restores it. */
export async function readRestorable(
  host: NodeControl,
  request: RestoreRequest,
  file: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<() => Promise<string>> {
  const addresses = await host.addresses(request);
  const backup = await loadBackup(file, request.passphrase, host);
  if (!request.force) await checkClusterGone(backup, host, signal);
  const managers = [addresses.advertiseAddr];
  // The Raft id is chosen when the new group is prepared.
  const state: NodeState = { format: 1, ...addresses, raftId: 0, raftJoined: false, managers };
  const { dataDir } = host;
  return async () => {
    const options = {
      dataDir,
      state,
      availability: "active" as const,
      backup,
      access: request.access,
    };
    const prepared = await prepareRestoredGroup(options, host);
    await adopt(host, prepared);
    return untilLeading(host, host.start(prepared.state), signal);
  };
}

/** Streams a backup of the cluster's state. */
export function stateBackupOf(
  manager: Manager,
  host: NodeControl,
  passphrase: string,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const { nodeId, clusterId } = host.identity.current();
  const options = { nodeId, clusterId, productVersion: PRODUCT_VERSION, passphrase };
  const { raft, store } = manager;
  return takeBackup(options, { raft, store, clock: host.clock }, signal);
}

/** Resolves the requested addresses. Those that the request leaves out keep their current values. */
async function requestedAddresses(
  host: NodeControl,
  request: InitRequest,
  present: NodeState,
): Promise<NodeAddresses> {
  const { listenAddr, advertiseAddr, dataPathAddr } = present;
  const { listening, advertised, dataPathInterface } = present;
  const asked = request.listenAddr === DEFAULT_LISTEN_ADDR ? "" : request.listenAddr;
  const addresses = await host.addresses({
    listenAddr: asked === "" ? listenAddr : asked,
    advertiseAddr: request.advertiseAddr === "" ? advertiseAddr : request.advertiseAddr,
    dataPathAddr: request.dataPathAddr === "" ? dataPathAddr : request.dataPathAddr,
  });
  // An address that is kept also keeps the record of how it was chosen.
  return {
    ...addresses,
    ...(asked === "" && listening !== undefined && { listening }),
    ...(request.advertiseAddr === "" && advertised !== undefined && { advertised }),
    ...(request.dataPathAddr === "" && dataPathInterface !== undefined && { dataPathInterface }),
  };
}

/**
 * Switches the node to the prepared group. The switch takes effect with the write of node.json: its Raft id
 * tells the next start to use the prepared log.
 */
async function adopt(
  { identity, stateFile }: NodeControl,
  { credentials, state }: PreparedGroup,
): Promise<void> {
  await identity.replace(credentials);
  await stateFile.save(state);
}

/** Resolves with this node's id when it leads its group and answers. */
async function untilLeading(
  { identity, clock }: NodeControl,
  { node, failed }: RunningNode,
  signal: AbortSignal,
): Promise<string> {
  await withDeadline(clock, "the first election", LEAD_WAIT_MS, signal, async limit => {
    await firstOf([node.whenManager(limit), failed]);
    await node.manager?.raft.readBarrier(limit);
  });
  return identity.current().nodeId;
}
