import type { Clock } from "../../base/clock.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import { nodeRemoval } from "../../control/ops/nodes/nodes.ts";
import { knowsPreviousFeatures } from "../../model/previous-release/state-features.ts";
import type { Change } from "../../model/state/change.ts";
import type { NodeSpec } from "../../model/state/rows.ts";
import {
  isAtLeast,
  type MinorVersion,
  minorOf,
  OWN_VERSION,
  PREVIOUS_VERSION,
  UNNUMBERED_VERSION,
} from "../../model/state/versions.ts";
import type { StateView } from "../../model/state/view.ts";
import type { PeerInfo, RaftNode } from "../../raft/ports.ts";
import type { CallContext } from "../../rpc/call.ts";
import type { RpcClients } from "../../rpc/clients.ts";
import type {
  JoinGroupRequest,
  JoinGroupResponse,
  LeaveGroupRequest,
  LeaveGroupResponse,
  MembershipService,
} from "../../rpc/gen/swarmd/v1/membership.ts";
import { RaftService } from "../../rpc/gen/swarmd/v1/raft.ts";
import type { Handlers } from "../../rpc/handlers.ts";
import type { Access } from "../../rpc/ports.ts";
import type { StateStore } from "../../state/ports.ts";
import type { VersionGate } from "../../state/version-gate.ts";

export const MEMBERSHIP_ACCESS: Readonly<Record<string, Access>> = {
  admit: "node",
  join: "manager",
  leave: "node",
};

/**
 * The time in which a joining manager must answer the leader. It is long, because a slow host is busy
 * starting for several seconds, but shorter than the joining manager's own wait for `Join`.
 */
const DIAL_BACK_TIMEOUT_MS = 10_000;

export interface MembershipDeps {
  readonly clusterId: string;
  readonly clients: RpcClients;
  readonly raft: RaftNode;
  readonly store: StateStore;
  readonly gate: VersionGate;
  /** Runs the trial of a new node. */
  readonly admit: (nodeId: string, signal: AbortSignal) => Promise<object>;
  readonly clock: Clock;
}

/**
 * Serves `Admit`, which ends a new node's trial, and `Join` and `Leave`, which add and remove members of
 * the Raft group. Only the leader accepts them.
 */
export function membershipHandlers(deps: MembershipDeps): Handlers<typeof MembershipService> {
  return {
    admit: (_request, context) => deps.admit(callerOf(deps, context), context.signal),
    join: (request, context) => join(deps, request, context),
    leave: (request, context) => leave(deps, request, context),
  };
}

/** Adds the caller to the Raft group. A member also calls it to report a new address. */
async function join(
  deps: MembershipDeps,
  request: JoinGroupRequest,
  context: CallContext,
): Promise<JoinGroupResponse> {
  const nodeId = callerOf(deps, context);
  const node = deps.store.view.table("nodes").get(nodeId);
  if (node === undefined || node.spec.Role !== "manager") {
    throw new SwarmError("permission_denied", `node ${nodeId} is not a manager of this cluster`);
  }
  const member = deps.store.view.table("members").get(String(request.raftId));
  const changesAddress = member !== undefined && member.addr !== request.addr;
  // A clone of a manager's disk must not take over its address in the group. The dispatcher refuses the
  // sessions of clones, so a new address is accepted only once the node's session comes from there. This
  // works only for nodes that report `machine`, a digest of the hardware by which clones are recognized.
  if (changesAddress && node.description?.machine && node.status.addr !== request.addr) {
    throw new SwarmError("unavailable", `node ${nodeId} is not connected from ${request.addr} yet`);
  }
  // Until the caller is a member, the cluster's version does not rise beyond the caller's.
  using _admission = deps.gate.admit(versionOf(request));
  const peer = { raftId: request.raftId, nodeId, addr: request.addr };
  await dialBack(deps, peer, context.signal);
  // The next leader may be of the previous release, which reads this field.
  const { stateFeatures } = request;
  if (!isAtLeast(deps.store.view, OWN_VERSION) && !deepEqual(node.stateFeatures, stateFeatures)) {
    const change: Change = { op: "patch", table: "nodes", id: nodeId, fields: { stateFeatures } };
    await deps.store.submit([change], context.signal);
  }
  return await addToGroup(deps, peer, context.signal);
}

function versionOf({ version, stateFeatures }: JoinGroupRequest): MinorVersion {
  const unreported = knowsPreviousFeatures(stateFeatures) ? PREVIOUS_VERSION : UNNUMBERED_VERSION;
  return minorOf(version) ?? unreported;
}

async function addToGroup(
  { raft, store }: MembershipDeps,
  peer: PeerInfo,
  signal: AbortSignal,
): Promise<JoinGroupResponse> {
  const former = [...store.view.table("members").all()].filter(
    member => member.nodeId === peer.nodeId && member.raftId !== peer.raftId,
  );
  // A manager that lost its disk returns with a new id. Remove the old one from the quorum.
  for (const member of former) await raft.removeMember(member.raftId, signal);
  await raft.addMember(peer, signal);
  return { members: [...store.view.table("members").all()].map(toGroupMember) };
}

/** Checks that the leader can reach a new member at its address. An unreachable one weakens the quorum. */
async function dialBack(deps: MembershipDeps, peer: PeerInfo, signal: AbortSignal): Promise<void> {
  const { clients, clusterId } = deps;
  const options = { nodeId: peer.nodeId, signal, timeoutMs: DIAL_BACK_TIMEOUT_MS };
  try {
    const request = { clusterId, snapshot: undefined };
    const answer = await clients.unary(RaftService.probe, peer.addr, request, options);
    if (answer.raftId !== peer.raftId) throw new Error("another member of the group answers there");
  } catch (error) {
    throw new SwarmError(
      "failed_precondition",
      "could not connect to prospective new cluster member using its advertised address: " +
        `${errorMessage(error)}. Check its --advertise-addr, and that the leader can reach it`,
      { addr: peer.addr },
      error,
    );
  }
}

/** Removes the caller from the Raft group. With `forget`, its node is removed from the cluster too. */
async function leave(
  deps: MembershipDeps,
  request: LeaveGroupRequest,
  context: CallContext,
): Promise<LeaveGroupResponse> {
  const { raft, store, clock } = deps;
  const nodeId = callerOf(deps, context);
  for (const member of [...store.view.table("members").all()]) {
    if (member.nodeId === nodeId) await raft.removeMember(member.raftId, context.signal);
  }
  const node = store.view.table("nodes").get(nodeId);
  if (request.forget) {
    await store.submit(nodeRemoval(store.view, nodeId, clock.nowMs()), context.signal);
  } else if (node?.spec.Role === "manager") {
    // Demote the node, so that the user can remove it without doing that first.
    const spec: NodeSpec = { ...node.spec, Role: "worker" };
    const change: Change = { op: "patch", table: "nodes", id: nodeId, fields: { spec } };
    await store.submit([change], context.signal);
  }
  return {};
}

function toGroupMember(member: {
  readonly raftId: number;
  readonly nodeId: string;
  readonly addr: string;
}): JoinGroupResponse["members"][number] {
  return { raftId: member.raftId, nodeId: member.nodeId, addr: member.addr };
}

/**
 * Returns the caller's node id. Throws not_leader, with the leader's address, on other managers.
 */
function callerOf(deps: MembershipDeps, context: CallContext): string {
  if (deps.raft.status().role !== "leader") {
    const leader = leaderAddrOf(deps.raft, deps.store.view) ?? "";
    throw new SwarmError("not_leader", "this manager is not the leader", { leader });
  }
  if (context.peer === null) throw new SwarmError("unauthenticated", "no certificate");
  return context.peer.nodeId;
}

/** host:port of the leader's cluster port; null without a leader. */
export function leaderAddrOf(raft: RaftNode, view: StateView): string | null {
  const { leaderId } = raft.status();
  for (const member of view.table("members").all()) {
    if (member.raftId === leaderId) return member.addr;
  }
  return null;
}
