import { createPublicKey } from "node:crypto";
import { hostname } from "node:os";
import type { Clock } from "../../base/clock.ts";
import { timeoutSignal } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rng } from "../../base/rng.ts";
import { NS_PER_MS } from "../../base/units.ts";
import { nodeHostname } from "../../control/core/lookup.ts";
import type { BucketAccess } from "../../model/state/bucket-rows.ts";
import { externalCaUrls } from "../../model/state/external-ca.ts";
import type { Availability, Cluster, Node } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { signNodeCertificate } from "../../pki/ca.ts";
import { makeCsr } from "../../pki/csr.ts";
import { newKeyPair } from "../../pki/keys.ts";
import type { LoadedBackup } from "../../recovery/backup.ts";
import { firstIndexOfGroup, imageOfNewGroup } from "../../recovery/core/new-group.ts";
import type { Credentials } from "../../rpc/ports.ts";
import { ExternalCa, type OwnCertificate } from "../../tls/external-ca.ts";
import type { IdentityStore } from "../../tls/identity-store.ts";
import { prepareNewGroup, readOldGroup } from "../disk/group-logs.ts";
import type { NodeState } from "../disk/node-state.ts";
import { askAllMembers, type GroupAnswer, type LogEnd } from "../group/ask-group.ts";
import { hostPart } from "../node/addresses.ts";
import type { Manager } from "../node/manager.ts";
import { newRaftId } from "../node/manager-side.ts";
import { nodeRow, receivedCluster } from "../node/member-rows.ts";

/**
 * Prepares a new Raft group of this node alone, either from its own log (`--force-new-cluster`) or from a
 * backup, and checks first that the old group is really lost. `new-cluster.ts` then switches the node to
 * it.
 */

/** Time for all external CAs of the cluster together. */
const EXTERNAL_CA_TIMEOUT_MS = 20_000;

export interface RecoverDeps {
  readonly identity: IdentityStore;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly ids: IdSource;
  readonly logger: Logger;
}

/** A prepared group. The node switches to it by writing `credentials`, and then `state` to `node.json`. */
export interface PreparedGroup {
  readonly credentials: Credentials;
  readonly state: NodeState;
}

/**
 * Throws failed_precondition unless a new cluster may be forced: this is the only manager, or the
 * managers that answer, including this one, are not a majority. None of them may have a newer log.
 */
export async function checkQuorumLost(
  manager: Manager,
  deps: RecoverDeps,
  signal: AbortSignal,
): Promise<void> {
  const { raftId } = manager.raft;
  const { conf, commit } = manager.raft.status();
  const others = manager.store
    .members()
    .filter(member => member.raftId !== raftId && conf.voters.includes(member.raftId));
  const addrs = others.map(member => member.addr);
  const answers = await askAllMembers(addrs, { raftId, commit }, deps, signal);
  const retiredBy = answers.find(answer => answer.verdict === "retired");
  if (retiredBy !== undefined) {
    throw new SwarmError(
      "failed_precondition",
      `this node is no longer a manager, according to the manager at ${retiredBy.addr}: it becomes ` +
        "a worker automatically; promote it there",
    );
  }
  const needed = Math.floor(conf.voters.length / 2) + 1;
  const alive = 1 + answers.length;
  if (others.length === 0 || alive < needed) return checkNewestLog(manager, answers);
  const where = answers.map(answer => answer.addr).join(", ");
  throw new SwarmError(
    "failed_precondition",
    `the quorum is not lost: ${alive} of the ${conf.voters.length} managers answer (this one and ` +
      `${where}) and ${needed} are enough. A new cluster would lose their further writes. Remove ` +
      "managers that are gone with `swarmd node demote` and `swarmd node rm`",
    { alive, needed },
  );
}

/**
 * Throws if a manager that answered has a newer log. Logs are compared as in an election, not by commit
 * index, because a log may hold acknowledged writes beyond its commit index.
 */
function checkNewestLog({ raft, store }: Manager, answers: readonly GroupAnswer[]): void {
  const compare = (a: LogEnd, b: LogEnd): number =>
    a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
  const newest = answers.toSorted(compare).at(-1);
  if (newest === undefined || compare(newest, raft.status()) <= 0) return;
  const nodeId = store.members().find(({ addr }) => addr === newest.addr)?.nodeId ?? "";
  throw new SwarmError(
    "failed_precondition",
    `manager ${nodeHostname(store.view, nodeId)} (${newest.addr}) has a newer state than this one: run ` +
      "this command there. To give up its last changes instead, stop swarmd there first",
  );
}

/**
 * Prepares a group of this node alone from the log of its stopped member `raftId`. `state` has the
 * node's addresses.
 */
export async function prepareForcedGroup(
  options: { readonly dataDir: string; readonly raftId: number; readonly state: NodeState },
  deps: RecoverDeps,
): Promise<PreparedGroup> {
  const { dataDir, raftId, state } = options;
  const { nodeId, clusterId } = deps.identity.current();
  const old = await readOldGroup(dataDir, { raftId, clusterId }, deps);
  const cluster = receivedCluster(old.view);
  const credentials = await ownCredentials(cluster, nodeId, deps.identity.current(), deps);
  const known = old.view.table("nodes").get(nodeId) !== undefined;
  const row = known
    ? null
    : founderRow({ nodeId, availability: "active", state, credentials }, deps);
  const next = await prepare({ dataDir, clusterId, nodeId, state, old, row }, deps);
  deps.logger.warn("creating a new Raft group from this manager's log", {
    lastIndex: old.lastIndex,
    term: old.term,
  });
  return { credentials, state: next };
}

/** Prepares a group of this node alone from a backup. The node gets a new id. */
export async function prepareRestoredGroup(
  options: {
    readonly dataDir: string;
    readonly state: NodeState;
    readonly availability: Availability;
    readonly backup: LoadedBackup;
    readonly access?: BucketAccess | undefined;
  },
  deps: RecoverDeps,
): Promise<PreparedGroup> {
  const { dataDir, state, availability, backup, access } = options;
  const { view, header } = backup;
  const cluster = receivedCluster(view);
  const nodeId = deps.ids.newId();
  const credentials = await ownCredentials(cluster, nodeId, null, deps);
  const row = founderRow({ nodeId, availability, state, credentials }, deps);
  const old = { view, lastIndex: header.index, term: header.term };
  const next = await prepare(
    { dataDir, clusterId: cluster.id, nodeId, state, old, row, isRestored: true, access },
    deps,
  );
  return { credentials, state: next };
}

/** Throws failed_precondition if managers of the backup's cluster answer and have a leader. */
export async function checkClusterGone(
  backup: LoadedBackup,
  deps: RecoverDeps,
  signal: AbortSignal,
): Promise<void> {
  const cluster = receivedCluster(backup.view);
  const identity = { caPem: cluster.rootCa.certPem, clusterId: cluster.id };
  const ask = { identity: { current: () => identity }, clock: deps.clock };
  const members = [...backup.view.table("members").all()];
  const addrs = members.map(member => member.addr);
  // This node is not a member, so it has no id to ask about. Only `hasLeader` matters in the answers.
  const answers = await askAllMembers(addrs, { raftId: 0, commit: 0 }, ask, signal);
  const alive = answers.filter(answer => answer.hasLeader);
  if (alive.length === 0) return;
  const where = alive.map(answer => answer.addr).join(", ");
  throw new SwarmError(
    "failed_precondition",
    `the cluster of this backup is alive: its managers answer at ${where}. Join this node to it ` +
      "instead; a restore takes them out of their cluster as soon as they meet (use --force to " +
      "restore anyway)",
  );
}

interface NewGroupParts {
  readonly dataDir: string;
  readonly clusterId: string;
  readonly nodeId: string;
  readonly state: NodeState;
  /** The state that the new group starts with, and where its log ended. */
  readonly old: { readonly view: StateView; readonly lastIndex: number; readonly term: number };
  /** The row to add for this node; null if the old state has one. */
  readonly row: Node | null;
  readonly isRestored?: true;
  readonly access?: BucketAccess | undefined;
}

/** Writes the log of the new group, and returns the node's state as its only member. */
async function prepare(parts: NewGroupParts, deps: RecoverDeps): Promise<NodeState> {
  const { dataDir, clusterId, nodeId, state, old, row, isRestored = false, access } = parts;
  const raftId = newRaftId(deps.rng);
  const nowMs = deps.clock.nowMs();
  const index = firstIndexOfGroup(old.lastIndex, nowMs);
  const founder = { raftId, nodeId, addr: state.advertiseAddr };
  const image = imageOfNewGroup(old.view, { index, nowMs, founder, isRestored, access }, row);
  const group = { identity: { raftId, clusterId }, term: old.term + 1, image };
  await prepareNewGroup(dataDir, group, deps);
  return { ...state, raftId, raftJoined: true, managers: [state.advertiseAddr] };
}

/**
 * Issues a new key and certificate, because the old certificate may have expired while the cluster was
 * down. If the cluster lacks its root's key, the external CA signs, and `own` is the client certificate
 * for that request.
 */
async function ownCredentials(
  cluster: Cluster,
  nodeId: string,
  own: OwnCertificate,
  { clock, rng, logger }: RecoverDeps,
): Promise<Credentials> {
  const { rootCa } = cluster;
  const pair = await newKeyPair();
  const publicKey = createPublicKey(pair.privateKey);
  const name = { nodeId, clusterId: cluster.id, role: "manager" as const };
  const { keyPem } = pair;
  const caPem = rootCa.certPem;
  if (rootCa.keyPem === "") {
    const request = { csrPem: makeCsr(pair.privateKey), publicKey, name };
    const urls = externalCaUrls(cluster.spec.CAConfig.ExternalCAs, caPem, caPem);
    const external = new ExternalCa({ own: () => own, clock, logger });
    const limit = timeoutSignal(clock, "signing by the external CA", EXTERNAL_CA_TIMEOUT_MS);
    const certPem = await external.signNode(request, caPem, { urls, caPem }, limit);
    return { certPem, keyPem, caPem };
  }
  const expiryMs = cluster.spec.CAConfig.NodeCertExpiry / NS_PER_MS;
  const request = { publicKey, name, expiryMs, nowMs: clock.nowMs() };
  return { certPem: signNodeCertificate(request, rootCa, rng), keyPem, caPem };
}

/** The node's row in the new group's state. The "founder" is the group's first and only member. */
function founderRow(
  parts: {
    readonly nodeId: string;
    readonly availability: Availability;
    readonly state: NodeState;
    readonly credentials: Credentials;
  },
  { clock }: RecoverDeps,
): Node {
  const { nodeId, availability, state, credentials } = parts;
  const row = nodeRow({
    nodeId,
    role: "manager",
    availability,
    advertiseAddr: state.advertiseAddr,
    remoteIp: hostPart(state.advertiseAddr),
    hostname: hostname(),
    certificatePem: credentials.certPem,
    // Generation 0 makes the node renew its certificate if the root was ever rotated.
    rootGeneration: 0,
  });
  const nowMs = clock.nowMs();
  return {
    ...row,
    version: 0,
    createdAtMs: nowMs,
    updatedAtMs: nowMs,
  };
}
